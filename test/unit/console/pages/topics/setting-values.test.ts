import { expect, test } from "bun:test";
import { explainValue } from "../../../../../src/console/pages/topics/setting-values.ts";

test.each([
  ["retention.ms", "30", "or 30ms if milliseconds are meant"],
  ["segment.ms", "30", 'A number alone counts milliseconds. You can add a unit, as in "3 days".'],
  ["retention.ms", "604800000", "so that is 7 days"],
  ["retention.ms", "3 days", "That is 259,200,000 ms."],
  ["retention.bytes", "-1", "No limit."],
  ["retention.bytes", "1G", "Write GB for powers of 1,000"],
])("%s=%s is explained", (name, text, words) => {
  expect(explainValue(name, text)).toContain(words);
});

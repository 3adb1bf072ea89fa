import { expect, test } from "bun:test";
import { parseSettings } from "../../../src/cli/setting-arguments.ts";

test.each([
  ["retention.ms=30", "30ms"],
  ["log.retention.ms=604800", "604800s"],
  ["retention.ms=7200", "7200s"],
  ["weir.table.retention.ms=6m", "6min"],
  ["retention.bytes=50", "50B"],
  ["cleanup.policy=compact cleanup.policy=delete", "several values"],
])("%s is rejected as ambiguous", (line, words) => {
  expect(() => parseSettings("--config", line.split(" "))).toThrow(words);
});

test.each(["30ms", "0", "-1", "1000", "90000", "3600000", "604800000", "1h30m"])("retention.ms=%s is taken as it is", (value) => {
  expect(parseSettings("--config", [`retention.ms=${value}`])).toEqual([["retention.ms", value]]);
});

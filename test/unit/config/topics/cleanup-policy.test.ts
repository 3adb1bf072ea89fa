import { expect, test } from "bun:test";
import { parseTopicValue } from "../../../../src/config/topic-settings.ts";
import { includesCompact } from "../../../../src/config/topics/cleanup-policy.ts";

test.each([
  ["compact", true],
  [" delete , compact ", true],
  ["delete", false],
  ["uncompacted", false],
  ["", false],
  [null, false],
])("whether the policy %p compacts: %p", (policy, isCompacted) => {
  expect(includesCompact(policy)).toBe(isCompacted);
  expect(parseTopicValue("cleanup.policy", policy)?.includes("compact") ?? false).toBe(isCompacted);
});

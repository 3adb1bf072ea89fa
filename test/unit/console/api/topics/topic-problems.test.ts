import { expect, test } from "bun:test";
import { MutationsThrottled } from "../../../../../src/client/admin/topic-changes.ts";
import { kafkaTrouble } from "../../../../../src/client/client-troubles.ts";
import { explain, findFaultySetting } from "../../../../../src/console/api/topics/topic-problems.ts";
import { ErrorCodes } from "../../../../../src/protocol/error-codes.ts";

test("a conflict belongs to the setting that the request has, and to no setting with a part of its name", () => {
  const conflict = "conflict topic config setting min.compaction.lag.ms (9) > max.compaction.lag.ms (1)";
  expect(findFaultySetting(conflict, ["lag.ms", "max.compaction.lag.ms"])).toBe("max.compaction.lag.ms");
  expect(findFaultySetting(conflict, ["retention.ms"])).toBeUndefined();
});

test("a user above the quota for mutations is told how long to wait", () => {
  const throttled = new MutationsThrottled(kafkaTrouble(ErrorCodes.THROTTLING_QUOTA_EXCEEDED, "topic a was not created"), 2_100);
  expect(explain(throttled, {})).toMatchObject({ status: 429, headers: { "retry-after": "3" } });
});

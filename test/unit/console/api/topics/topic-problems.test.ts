import { expect, test } from "bun:test";
import { keepTrouble } from "../../../../../src/base/trouble.ts";
import { toKafkaValue } from "../../../../../src/client/admin/setting-values.ts";
import { MutationsThrottled } from "../../../../../src/client/admin/topic-changes.ts";
import { kafkaTrouble } from "../../../../../src/client/client-troubles.ts";
import { findTopicConfigError } from "../../../../../src/config/topic-settings.ts";
import { explain } from "../../../../../src/console/api/topics/topic-problems.ts";
import { ErrorCodes } from "../../../../../src/protocol/error-codes.ts";
import { load } from "../../../config/config-rig.ts";

/** What the client makes of a broker's rejection of these settings. */
function reject(settings: Record<string, string>) {
  const said = findTopicConfigError(load({}).config, new Map(Object.entries(settings)));
  return kafkaTrouble(ErrorCodes.INVALID_CONFIG, "topic a was not created", said);
}

test("a conflict belongs to the setting that the request has, and to no setting with a part of its name", () => {
  const conflict = reject({ "min.compaction.lag.ms": "9", "max.compaction.lag.ms": "1" });
  expect(explain(conflict, { settings: ["lag.ms", "max.compaction.lag.ms"] })).toMatchObject({ field: "settings.max.compaction.lag.ms" });
  expect(explain(conflict, { settings: ["retention.ms"] })).toBe(conflict);
});

test("a rejected name or value belongs to its setting, whatever the message says", async () => {
  const troubles = [
    ["segment.ms", reject({ "retention.ms": "1", "segment.ms": "retention.ms" })],
    ["colour", reject({ "retention.ms": "1", colour: "red" })],
    ["flush.ms", await Promise.try(() => toKafkaValue("flush.ms", "1 month")).catch(keepTrouble)],
  ] as const;
  for (const [setting, trouble] of troubles) {
    Object.assign(trouble, { message: "other words about retention.ms" });
    expect(explain(trouble, { settings: ["retention.ms", setting] })).toMatchObject({ field: `settings.${setting}` });
  }
});

test("a user above the quota for mutations is told how long to wait", () => {
  const throttled = new MutationsThrottled(kafkaTrouble(ErrorCodes.THROTTLING_QUOTA_EXCEEDED, "topic a was not created"), 2_100);
  expect(explain(throttled, {})).toMatchObject({ status: 429, headers: { "retry-after": "3" } });
});

import { afterAll, expect, test } from "bun:test";
import { SystemClock } from "../../../../src/base/system/system-clock.ts";
import { judgeLifecycle } from "../../../../src/cli/doctor/doctor-lifecycle.ts";
import { GcsRuleReader } from "../../../../src/objectstore/gcs/gcs-rules.ts";
import { GoogleTokens } from "../../../support/clouds/google-tokens.ts";
import { StrictGcs } from "../../../support/clouds/strict-gcs.ts";

const tokens = new GoogleTokens();
const server = new StrictGcs(tokens);

afterAll(() => {
  server[Symbol.dispose]();
  tokens[Symbol.dispose]();
});

function open(settings: object, bucket = server.bucket): GcsRuleReader {
  server.settings = settings;
  const named = { bucket, prefix: "weir", endpoint: server.endpoint, userProject: undefined };
  return new GcsRuleReader(named, new SystemClock(), { GCE_METADATA_HOST: tokens.host });
}

async function listFaults(reader: GcsRuleReader, brokers = 3): Promise<string> {
  const faults = (await reader.inspect({ brokers, hasShortLivedObjects: true })).filter(({ verdict }) => verdict !== "ok");
  return faults.map(({ check, verdict, detail, remedy }) => `${check} ${verdict}: ${detail}; ${remedy}`).join("\n");
}

test.each([
  [{ softDeletePolicy: { retentionDurationSeconds: "0" }, storageClass: "STANDARD" }, /^$/],
  [
    { softDeletePolicy: { retentionDurationSeconds: "604800" } },
    /^soft delete warning: .* 7 days.*WAL.* gs:\/\/strict --clear-soft-delete$/,
  ],
  [{ retentionPolicy: { retentionPeriod: "60" } }, /^retention policy failed: .*--clear-retention-period$/],
  [{ retentionPolicy: { retentionPeriod: "60", isLocked: true } }, /^retention policy failed: .*another bucket/],
  [{ defaultEventBasedHold: true }, /^retention policy failed: .*hold$/],
  [{ storageClass: "NEARLINE" }, /^storage class warning: /],
])("doctor reports what is unsafe or costly in a bucket with the settings %j", async (settings, faults) => {
  expect(await listFaults(open(settings))).toMatch(faults);
});

test("doctor warns above 20 brokers, also when it cannot read the bucket", async () => {
  expect(await listFaults(open({}), 20)).toBe("");
  expect(await listFaults(open({}, "other"), 21)).toMatch(/^bucket settings unknown: .*HTTP 404.*\nwrite rate warning: /);
});

test.each([
  ["Delete", { age: 30 }, "failed", 30],
  ["Delete", { age: 30, isLive: true, matchesPrefix: ["logs/", "weir/a"] }, "failed", undefined],
  ["Delete", { age: 30, matchesPrefix: ["logs/"] }, "ok", 30],
  ["Delete", { daysSinceNoncurrentTime: 1 }, "ok", 1],
  ["Delete", { isLive: false }, "ok", 0],
  ["Delete", { numNewerVersions: 2 }, "ok", undefined],
  ["Delete", { daysSinceCustomTime: 2 }, "ok", undefined],
  ["SetStorageClass", { age: 30 }, "ok", undefined],
])("the lifecycle rule %s %j", async (type, condition, verdict, days) => {
  const reader = open({ lifecycle: { rule: [{ action: { type }, condition }] }, versioning: { enabled: true } });
  const rules = await reader.readLifecycleRules();
  const found: unknown = [judgeLifecycle(rules, "weir").verdict, rules[0]?.keepsVersionsDays, await reader.readIsVersioned()];
  expect(found).toEqual([verdict, days, true]);
});

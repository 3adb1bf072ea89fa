import { describe, expect, test } from "bun:test";
import { asksForRelaying } from "../../../../src/cli/doctor/doctor-cluster.ts";
import { checkBucketRules, judgeLifecycle } from "../../../../src/cli/doctor/doctor-lifecycle.ts";
import type { WalRemoteConfig } from "../../../../src/config/config.ts";
import { parseObjectStore } from "../../../../src/config/storage-urls.ts";
import type { LifecycleRule, RuleReader } from "../../../../src/objectstore/kinds/store-kind.ts";
import { ConfigResourceType } from "../../../../src/protocol/config-resource.ts";
import { makeImage } from "../../support/make-image.ts";

describe("lifecycle rules", () => {
  const rule = { id: "old", prefix: "", isEnabled: true, harms: true };
  test("one of the whole bucket, above or below our prefix is a failure", () => {
    for (const prefix of ["", "we", "weir/", "weir/x/"]) expect(judgeLifecycle([{ ...rule, prefix }], "weir").verdict).toBe("failed");
  });
  test("another prefix, a disabled rule, a harmless one are fine", () => {
    const rules = [
      { ...rule, prefix: "weird" },
      { ...rule, isEnabled: false },
      { ...rule, harms: false },
    ];
    expect(judgeLifecycle(rules, "weir").verdict).toBe("ok");
  });
});

describe("buckets that hold a WAL", () => {
  const CLUSTER: WalRemoteConfig = { kind: "bucket", store: "" };
  const expires = { id: "old", prefix: "side/", isEnabled: true, harms: true };
  const cleans = { id: "versions", prefix: "", isEnabled: true, harms: false, keepsVersionsDays: 1 };

  async function check(walRemote: WalRemoteConfig | undefined, rules: readonly LifecycleRule[], more: Partial<RuleReader> = {}) {
    const reader = { readLifecycleRules: async () => rules, readIsVersioned: async () => true, ...more };
    const rows = await checkBucketRules({ objectStore: parseObjectStore("s3://cluster/weir", ""), walRemote }, async () => reader);
    return rows.map((row) => `${row.check}: ${row.verdict}`);
  }

  test("versioning matters only with a remote side, and then also for peer:", async () => {
    expect(await check(undefined, [])).toEqual(["lifecycle rules: ok"]);
    expect(await check({ kind: "peer" }, [])).toEqual(["lifecycle rules: ok", "versioning: warning"]);
    expect(await check(CLUSTER, [], { readIsVersioned: async () => false })).toContain("versioning: ok");
    expect(await check(CLUSTER, [], { readIsVersioned: () => Promise.reject(new Error("denied")) })).toContain("versioning: unknown");
  });

  test("versioning is fine only if a rule soon removes the versions of the whole prefix", async () => {
    expect(await check(CLUSTER, [cleans])).toContain("versioning: ok");
    for (const change of [{ keepsVersionsDays: 30 }, { isEnabled: false }, { prefix: "weir/part/" }, { prefix: "other" }]) {
      expect(await check(CLUSTER, [{ ...cleans, ...change }])).toContain("versioning: warning");
    }
  });

  test("the bucket of the side has rows of its own, and a directory bucket none for versioning", async () => {
    const ofSide = async (store: string) => (await check({ kind: "bucket", store }, [expires])).slice(2);
    expect(await ofSide("s3://wals/side")).toEqual(["WAL bucket lifecycle rules: failed", "WAL bucket versioning: warning"]);
    expect(await ofSide("s3://wals--euc1-az1--x-s3/other")).toEqual(["WAL bucket lifecycle rules: ok"]);
  });
});

test("versioning matters if the broker or the cluster asks for relaying", async () => {
  const imageWith = (value: string) =>
    makeImage({ brokers: [], configs: [{ resourceType: ConfigResourceType.BROKER, resourceName: "", name: "zone.relay", value }] });
  expect(asksForRelaying({ get: () => "all" }, imageWith("none"))).toBe(false);
  expect(asksForRelaying({ get: () => "none" }, imageWith("reads"))).toBe(true);
  expect(asksForRelaying({ get: () => "all" }, undefined)).toBe(true);
  const reader = { readLifecycleRules: async () => [], readIsVersioned: async () => true };
  const rows = await checkBucketRules(
    { objectStore: parseObjectStore("s3://cluster/weir", ""), walRemote: undefined },
    async () => reader,
    true,
  );
  expect(rows[1]).toMatchObject({ verdict: "warning", detail: expect.stringContaining("keeps deleted parcels for ever") });
});

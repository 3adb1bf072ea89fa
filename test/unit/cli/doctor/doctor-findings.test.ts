import { expect, test } from "bun:test";
import { checkFindings } from "../../../../src/cli/doctor/doctor-findings.ts";
import { parseObjectStore } from "../../../../src/config/storage-urls.ts";
import type { StorePlace } from "../../../../src/objectstore/kinds/store-kind.ts";

type Arguments = Parameters<typeof checkFindings>;

function check(inspect: NonNullable<StorePlace["inspect"]>, walRemote: Arguments[0]["walRemote"], isRelaying = false) {
  const store = { ...parseObjectStore("memory:", "the test"), inspect };
  const config = { objectStore: store, walRemote, zoneBuckets: [], table: { store }, getStatic: () => "set" };
  return checkFindings(config as unknown as Arguments[0], { brokers: 21, isRelaying }, {} as Arguments[2]);
}

test("each bucket learns how it is used, and its findings are named after its setting", async () => {
  const inspect: StorePlace["inspect"] = async ({ brokers, hasShortLivedObjects }) => [
    { check: "soft delete", verdict: "ok", detail: `${brokers} ${hasShortLivedObjects}`, remedy: null },
  ];
  const list = async (rows: ReturnType<typeof check>) => (await rows).map(({ check, detail }) => `${check}: ${detail}`);
  const withShortLived = ["soft delete: 21 true", "table store soft delete: 21 false"];
  expect(await list(check(inspect, undefined))).toEqual(["soft delete: 21 false", "table store soft delete: 21 false"]);
  expect(await list(check(inspect, { kind: "bucket", store: "" }))).toEqual(withShortLived);
  expect(await list(check(inspect, undefined, true))).toEqual(withShortLived);
});

test("a store that cannot be inspected is unknown, and fails nothing", async () => {
  const [row] = await check(() => Promise.reject(new Error("no answer")), undefined);
  expect(row).toMatchObject({ verdict: "unknown", detail: "no answer" });
});

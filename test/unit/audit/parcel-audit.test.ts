import { expect, test } from "bun:test";
import type { Finding } from "../../../src/audit/findings.ts";
import { auditParcels, reportParcel, tryParseParcelPath } from "../../../src/audit/parcel-audit.ts";
import { parcelKey } from "../../../src/metadata/log/keys.ts";
import { PARCEL_BUCKETS } from "../../../src/metadata/maps/parcel-buckets.ts";
import { MemoryStore } from "../../../src/objectstore/memory-store.ts";
import { storeTrouble } from "../../../src/objectstore/troubles.ts";
import { DEADLINE_MS } from "../controller/cluster-harness.ts";
import { AuditedWorld } from "./audited-world.ts";

const CLUSTER = "qR8nUu0zT_Op3kCmdHmSuA";
/** The first broker of the world has ended. */
const ENDED = parcelKey(1, 4);
const openNone = () => Promise.reject(new Error("the log notes no other bucket"));

test("parcels of a running broker are counted, and all others are orphans", async () => {
  const world = await AuditedWorld.open(0);
  const findings: Finding[] = [];
  const audit = async () => world.drive(auditParcels(await world.openCluster(), (finding) => void findings.push(finding), openNone));
  expect(await audit()).toBeUndefined();
  for (const key of [ENDED, parcelKey(world.broker.brokerEpoch, 1), parcelKey(999_999, 1), "parcels/notes.txt"])
    await world.store.put(key, new Uint8Array(7));
  expect(await audit()).toEqual({ objects: 1, bytes: 7, unlisted: [] });
  expect(findings.map(({ finding, key, detail }) => [finding, key, detail])).toEqual([
    ["orphaned", ENDED, "it is a relay object (parcel) of a broker that has stopped; a running broker deletes it within about an hour"],
    ["orphaned", parcelKey(999_999, 1), "no broker of this cluster wrote it; it can be deleted"],
    ["orphaned", "parcels/notes.txt", "no broker of this cluster wrote it; it can be deleted"],
  ]);
});

test("the buckets of zones are listed too, and one that is down is named", async () => {
  const world = await AuditedWorld.open(0);
  const { broker } = world;
  const fast = new MemoryStore(world.clock);
  const live = parcelKey(broker.brokerEpoch, 1);
  for (const key of [ENDED, live]) await fast.put(`${broker.image.clusterId}/${key}`, new Uint8Array(7));
  const notes = PARCEL_BUCKETS.planChanges(broker.image, [
    [999, "s3://down"],
    [broker.brokerEpoch, "s3://fast"],
  ]);
  await world.drive(broker.alterConfigs(notes, DEADLINE_MS));
  const open = async (store: string) => {
    if (store === "s3://fast") return fast;
    throw storeTrouble("store-unavailable", { store, operation: "list", key: "parcels/", detail: "503" });
  };
  const cluster = await world.openCluster();
  const findings: Finding[] = [];
  const summary = await world.drive(auditParcels(cluster, (finding) => void findings.push(finding), open));
  expect(summary).toEqual({ objects: 1, bytes: 7, unlisted: [expect.stringContaining("s3://down")] });
  expect(findings).toMatchObject([{ finding: "orphaned", key: ENDED, detail: expect.stringMatching(/^in .* it can be deleted$/) }]);
  expect(await reportParcel(live, cluster, open)).toMatchObject({ sizeBytes: 7, use: "temporary" });
});

test("one parcel is explained", async () => {
  const world = await AuditedWorld.open(0);
  const live = parcelKey(world.broker.brokerEpoch, 1);
  for (const key of [ENDED, live]) await world.store.put(key, new Uint8Array(7));
  const cluster = await world.openCluster();
  expect(await reportParcel(live, cluster, openNone)).toMatchObject({ sizeBytes: 7, nodeId: 1, use: "temporary" });
  expect(await reportParcel(ENDED, cluster, openNone)).toMatchObject({ brokerEpoch: 1, nodeId: null, use: "orphaned" });
  await expect(reportParcel(parcelKey(1, 5), cluster, openNone)).rejects.toThrow("delete their relay objects (parcels) after a minute");
});

test("a parcel's key is understood with or without its folders", () => {
  for (const text of [ENDED, `s3://bucket/a/${CLUSTER}/${ENDED}`]) expect(tryParseParcelPath(text, CLUSTER)).toBe(ENDED);
  for (const text of ["parcels/1/4", "data/1-a"]) expect(tryParseParcelPath(text, CLUSTER)).toBeUndefined();
  expect(() => tryParseParcelPath(`${"x".repeat(22)}/${ENDED}`, CLUSTER)).toThrow("belongs to cluster");
});

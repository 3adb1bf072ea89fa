/** What release 0.4.0 has stored for the first time is read from its cluster in `test/fixtures`. */
import { expect, test } from "bun:test";
import { openAuditedCluster } from "../../../src/audit/audited-cluster.ts";
import { readStartNote } from "../../../src/cluster/takeover/start-notes.ts";
import { refuseStoredMode } from "../../../src/console/rest-proxy/stored-mode.ts";
import { EVENTS, FAILURES, listEventKeys } from "../../../src/metadata/maps/event-maps.ts";
import { MemoryStore } from "../../../src/objectstore/memory-store.ts";
import { ScopedStore } from "../../../src/objectstore/scoped-store.ts";
import { ACLS, OFFERED, readAcls } from "../../../src/security/acl-store.ts";
import { checkUnsealed } from "../../../src/storage/wal/sides/seal-check.ts";
import { SIDE_SEALED } from "../../../src/storage/wal/sides/wal-side.ts";
import { readBucket } from "../../support/fixture-archive.ts";
import { fill } from "../../unit/backup/vault.ts";
import { ManualClock } from "../../unit/support/manual-clock.ts";
import { Operator, startRegion } from "./restored-region.ts";

const FIXTURE = "release-ca43525f";
const [objects, zoneObjects] = await Promise.all([readBucket(FIXTURE), readBucket(FIXTURE, "zone-a/")]);
const operator = new Operator(startRegion());
const toStore = (stored: typeof objects) => fill(new MemoryStore(operator.vault.world.clock), stored);
const { image } = operator.run(({ world }) => openAuditedCluster(toStore(objects), world)).log;
const { walId } = image.getBroker(3)!;

test("a stored default of rest.proxy.mode=weir-0.2 stops the produce routes", () => {
  expect(() => refuseStoredMode(image)).toThrow("rest.proxy.mode=confluent");
});

test("an offered share is told from an accepted one", () => {
  const shares = [...readAcls(image)].filter(({ principal }) => principal.startsWith("User:pay."));
  const states = Object.fromEntries(shares.map((acl) => [acl.principal, ACLS.get(image, acl)]));
  expect(states).toEqual({ "User:pay.app": OFFERED, "User:pay.audit": true });
});

test("a failure has its witness, and a broker that has returned replaces a lost one", () => {
  expect(FAILURES.get(image, 4)).toMatchObject({ isWitnessed: true, status: "replaced", replacedBy: 3 });
  const events = listEventKeys(image).flatMap((key) => (key.nodeId === 3 ? [EVENTS.get(image, key)] : []));
  expect(events).toContainEqual(expect.objectContaining({ kind: "returned", replaces: 4 }));
});

test("the fence at the highest key tells a broker of its failover", () => {
  const store = new ScopedStore(toStore(zoneObjects), image.clusterId);
  const sideNumber = image.getRemoteWal(walId)!.side.number;
  // No object has this key, so the ordinary fence is not found.
  const check = { store, walId, sideNumber, description: "the replica", nextLsn: 1_000, openPuts: [] };
  expect(operator.run(() => checkUnsealed(check).catch((error: unknown) => error))).toMatchObject({ code: SIDE_SEALED });
});

test("the note of a start says why the recovery of its WAL waits", () => {
  const [, bytes] = objects.find(([key]) => key.endsWith(`/probe/recovery-${walId}`))!;
  const { atMs } = JSON.parse(Buffer.from(bytes).toString());
  const clock = Object.assign(new ManualClock(), { wallMs: () => atMs });
  const store = new ScopedStore(toStore(objects), image.clusterId);
  expect(operator.run(() => readStartNote(walId, { store, clock }))).toMatchObject({ cause: "failed", by: 3 });
});

// Slow: `npm test` leaves this file to CI.
/** What a long backlog does to consumers and takeovers. All times are virtual. */
import { expect, test } from "bun:test";
import { awaitTakeover, listEvents, TOPIC } from "../machines/failure-scripts.ts";
import { BacklogCluster } from "../overload/backlog-cluster.ts";
import { LimitedCluster } from "../overload/limited-cluster.ts";
import type { WalKindName } from "../world/sim-hosts.ts";
import { isOfSegment } from "../world/store-rules.ts";

const MEBIBYTE = 1024 * 1024;

test("a consumer of one partition that wants large responses catches up, although a window of the WAL has few of its records", () => {
  const cluster = new BacklogCluster("device");
  const partition = cluster.partitions[0]!;
  cluster.fill(6);
  let readBytes = 0;
  const count = (bytes: number): void => {
    readBytes += bytes;
  };
  cluster.loads.catchUp(partition, count, { minBytes: 16_000, maxWaitMs: 5_000 });
  const writtenBytes = 900 * cluster.loads.acknowledged.get(partition)!.size;
  cluster.run(3_000);
  expect(readBytes).toBeGreaterThanOrEqual(writtenBytes);
});

/** Broker 1 has 20 MiB in its WAL. The volumes then take 6 s to read 8 MiB, so a scan takes 18 s. */
function fillSlowly(kind: WalKindName): LimitedCluster {
  const cluster = new LimitedCluster(kind, 1, [], {
    sizes: { diskBytes: 32 * MEBIBYTE, uploadSizeBytes: 256 * MEBIBYTE, uploadIntervalMs: 1e6 },
  });
  const endOutage = cluster.addStoreRule((request) => (isOfSegment(request) ? { kind: "refuse" } : undefined));
  let writtenBytes = 0;
  const writing = { recordBytes: 40_000, depth: 1, pauseMs: 0 };
  cluster.loads.write(cluster.listOwners(TOPIC).indexOf(1), writing, () => {
    writtenBytes += writing.recordBytes;
  });
  cluster.runUntil("the WAL is filled", () => writtenBytes >= 20 * MEBIBYTE);
  cluster.loads.end();
  endOutage();
  cluster.faults.readMsPerMebibyte = 6_000 / 8;
  return cluster;
}

function countAttempts(cluster: LimitedCluster) {
  return { started: listEvents(cluster, "takeover.started").length, failed: listEvents(cluster, "takeover.failed").length };
}

test("a takeover whose scan takes longer than an attempt may be silent needs one attempt", () => {
  const cluster = fillSlowly("peer");
  cluster.brokers.lose(cluster.hosts[0]!);
  expect(awaitTakeover(cluster, 1)).toBeGreaterThan(15_000);
  expect({ ...countAttempts(cluster), lost: cluster.listLost() }).toEqual({ started: 1, failed: 0, lost: [] });
});

test("a broker that recovers its own long WAL at its start is not replaced by the others", () => {
  const cluster = fillSlowly("mirror-second");
  const first = cluster.hosts[0]!;
  cluster.kill(first);
  cluster.brokers.startBroker(first);
  expect(awaitTakeover(cluster, 1)).toBeGreaterThan(15_000);
  expect({ ...countAttempts(cluster), lost: cluster.listLost() }).toEqual({ started: 0, failed: 0, lost: [] });
});

test("a takeover whose volume stops in the middle of the scan is still given up", () => {
  const cluster = fillSlowly("peer");
  cluster.brokers.lose(cluster.hosts[0]!);
  cluster.run(6_000);
  cluster.faults.readMsPerMebibyte = 1e6;
  cluster.runUntil("the attempt has failed", () => countAttempts(cluster).failed === 1, 25_000);
  expect(listEvents(cluster, "takeover.failed")[0]!.fields.code).toBe("evacuator-stalled");
});

test("a takeover whose upload always reads damaged bytes is still given up", () => {
  const cluster = fillSlowly("peer");
  cluster.brokers.lose(cluster.hosts[0]!);
  const hasScanned = (): boolean => listEvents(cluster, "wal.recovered").some(({ process }) => cluster.evacuators.includes(process));
  cluster.runUntil("the WAL is scanned", hasScanned);
  cluster.faults.readMsPerMebibyte = 0;
  // The regions with replicas lie behind the broker's own WAL.
  for (const { disk } of cluster.hosts) disk!.bytes.fill(0, 32 * MEBIBYTE);
  cluster.runUntil("the attempt has failed", () => countAttempts(cluster).failed === 1, 20_000);
  expect(listEvents(cluster, "wal.unreadable").length).toBeGreaterThan(0);
});

test("a holder does not upload a replica any further once its own takeover has begun, late because the bucket was away", () => {
  const cluster = fillSlowly("peer");
  cluster.faults.readMsPerMebibyte = 200;
  const endOutage = cluster.addStoreRule(() => ({ kind: "refuse" }));
  cluster.kill(cluster.hosts[0]!);
  cluster.run(10_000);
  endOutage();
  const begun = Promise.withResolvers<void>();
  let heldCount = 0;
  cluster.addStoreRule(({ key }) => (key.includes("/copy.") && ++heldCount > 0 ? { kind: "hold-reply", until: begun.promise } : undefined));
  cluster.runUntil("the takeover begins", () => listEvents(cluster, "takeover.started").length > 0);
  cluster.run(1_000);
  begun.resolve();
  awaitTakeover(cluster, 1);
  cluster.run(30_000);
  expect(heldCount).toBeGreaterThan(0);
  const uploads = listEvents(cluster, "wal.copy-uploaded").filter(({ fields }) => fields.peer === 1);
  expect({ uploads: uploads.length, lost: cluster.listLost() }).toEqual({ uploads: 0, lost: [] });
});

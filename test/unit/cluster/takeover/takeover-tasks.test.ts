/** The reasons for a takeover of a remote side that need no suspicion, and the ranks. `test/sim/machines/` has the other rules. */
import { expect, test } from "bun:test";
import type { Contact, PeerReport } from "../../../../src/cluster/takeover/failure-detector.ts";
import { type SideReason, TakeoverTasks } from "../../../../src/cluster/takeover/takeover-tasks.ts";
import type { ProcessCondition } from "../../../../src/machine/neighbours.ts";
import { ClusterImage } from "../../../../src/metadata/image.ts";
import { EMPTY_WAL_NOTES } from "../../../../src/metadata/maps/broker-notes.ts";
import type { RecordBodies } from "../../../../src/metadata/records.ts";
import { NO_TAKEOVERS } from "../../../../src/metadata/takeovers/takeover-state.ts";
import { CLUSTER_STORE, type SideListing } from "../../../../src/storage/wal/sides/wal-side.ts";
import { makeImage } from "../../support/make-image.ts";

const FAILED = 9;
const SURVIVORS = [1, 2, 3, 4];

interface Failure {
  readonly contact?: Contact;
  /** Absent: it is on another machine. */
  readonly condition?: ProcessCondition;
  readonly hasSignedOff?: boolean;
  readonly holder?: number;
}

function findTask(nodeId: number, { contact = "lost", condition, hasSignedOff = false, holder }: Failure) {
  const brokers = [...SURVIVORS.map((id) => ({ nodeId: id })), { nodeId: FAILED, ...(hasSignedOff ? { listeners: [] } : {}) }];
  const place: SideListing["place"] = holder === undefined ? { kind: "bucket", store: CLUSTER_STORE } : { kind: "peer", nodeId: holder };
  const remoteWal = { walId: "wal-9", side: { number: 1, place }, listedSlot: 1, stores: [], attempt: undefined, retiredSlot: undefined };
  const takeovers = { ...NO_TAKEOVERS, remoteWals: new Map([[remoteWal.walId, remoteWal]]) };
  const image = new ClusterImage({ ...makeImage({ brokers }).parts, takeovers });
  const tasks = new TakeoverTasks({
    metadata: { image, brokerEpoch: 1 },
    fencer: {
      canReach: () => condition !== undefined,
      isGone: () => condition === "gone",
      assess: () => (condition === "running" ? "alive" : "fenceable"),
    },
    uploads: { isUploaded: () => false },
    suspicions: { findOpen: () => undefined },
    observer: { nowMs: 0, isOnTime: true },
    nodeId,
  });
  const reports = image
    .brokers()
    .filter((broker) => broker.nodeId !== nodeId)
    .map((broker): PeerReport => ({ broker, contact: broker.nodeId === FAILED ? contact : "answering", silentMs: 0, heardSlot: 1 }));
  tasks.update(reports);
  return tasks.find(reports.at(-1)!);
}

test.each<readonly [Failure, SideReason | undefined]>([
  [{}, undefined],
  [{ hasSignedOff: true, contact: "none" }, "signed-off"],
  [{ condition: "gone" }, "process-gone"],
  [{ condition: "unknown" }, "lock"],
  [{ condition: "unknown", contact: "unreached" }, undefined],
  [{ condition: "running" }, undefined],
  [{ condition: "stopped", contact: "silent" }, undefined],
])("without a suspicion, %j is the reason %p", (failure, reason) => {
  const task = findTask(1, failure);
  expect(task?.kind === "side" ? task.reason : task?.kind).toBe(reason);
  if (task?.kind === "side") expect(task.verdict.needsFreeLock === true).toBe(reason === "lock");
});

test("each broker has its own rank for a bucket side, and only the holder has one for a peer side", () => {
  const listWaits = (failure: Failure) => SURVIVORS.map((nodeId) => findTask(nodeId, { hasSignedOff: true, ...failure })?.waitMs);
  expect(new Set(listWaits({}))).toEqual(new Set([0, 500, 1_000, 1_500]));
  expect(listWaits({ holder: 3 })).toEqual([undefined, undefined, 0, undefined]);
});

test.each([
  ["is held after a notice", "alive", "adopt"],
  ["has ended", "fenceable", "device"],
] as const)("a neighbour with a device has stopped with an empty WAL, and its process %s", (_, verdict, kind) => {
  const image = makeImage({
    brokers: [{ nodeId: 1 }, { nodeId: FAILED, listeners: [] }],
    topics: { orders: [FAILED] },
    configs: [EMPTY_WAL_NOTES.record(FAILED, 1) as RecordBodies["config"]],
  });
  const tasks = new TakeoverTasks({
    metadata: { image, brokerEpoch: 1 },
    fencer: { canReach: () => true, isGone: () => verdict !== "alive", assess: () => verdict },
    uploads: { isUploaded: () => false },
    suspicions: { findOpen: () => undefined },
    observer: { nowMs: 0, isOnTime: true },
    nodeId: 1,
  });
  const report: PeerReport = { broker: image.getBroker(FAILED)!, contact: "none", silentMs: 0, heardSlot: 1 };
  tasks.update([report]);
  expect(tasks.find(report)?.kind).toBe(kind);
});

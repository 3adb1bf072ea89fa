import { expect, test } from "bun:test";
import { renderWalCells } from "../../../src/cli/remote/wal-cells.ts";
import type { BrokerReport } from "../../../src/cluster/cluster-admin.ts";
import { nameWal, type ReportedImage, reportWals } from "../../../src/cluster/wal-report.ts";
import { parseObjectStore } from "../../../src/config/storage-urls.ts";
import type { BrokerState } from "../../../src/metadata/entities.ts";
import type { RemoteWal } from "../../../src/metadata/takeovers/takeover-state.ts";
import { AMAZON } from "../../../src/objectstore/kinds/vendors.ts";
import type { SidePlace } from "../../../src/storage/wal/sides/wal-side.ts";

interface Spec
  extends Partial<Pick<BrokerReport, "condition" | "walRemote" | "inMemory">>,
    Partial<Pick<RemoteWal, "attempt" | "retiredSlot">> {
  readonly place?: string;
  readonly side?: SidePlace;
  readonly rack?: string;
  readonly machine?: string;
  readonly suspectedBy?: number;
  /** For each of its partitions, the WAL that it depends on. */
  readonly owns?: readonly string[];
}

const IN_CLUSTER_BUCKET = { kind: "bucket", store: "" } as const;
const ZONE_BUCKETS = ["a", "b"].map((zone) => ({ zone, store: `s3://${zone}${zone}/weir` }));
const ON_TWO = { kind: "peer", nodeId: 2 } as const;

const findWait = () => ({ cause: "due", by: 2, leftMs: 500 }) as const;

/** The columns WAL, SIDES, SURVIVES and NOTE of broker 1. */
function show(specs: readonly Spec[], store = "s3://bucket/weir?region=us-east-1") {
  const brokers = specs.map(({ rack }, index) => ({ nodeId: index + 1, walId: `wal-${index + 1}`, rack, listeners: [] }));
  const at = (nodeId: number): Spec => specs[nodeId - 1] ?? {};
  const partitions = specs.flatMap(({ owns = [] }, index) => owns.map((ownerWalId) => ({ ownerNodeId: index + 1, ownerWalId })));
  const image = {
    getBroker: (nodeId: number) => brokers[nodeId - 1],
    getMember: (nodeId: number) => ({ walPlace: at(nodeId).place ?? "block:/dev/wal", machineId: at(nodeId).machine ?? `boot-${nodeId}` }),
    getSuspicion: (nodeId: number) => at(nodeId).suspectedBy && { senderNodeId: at(nodeId).suspectedBy },
    getRemoteWal: (walId: string) => {
      const { side, attempt, retiredSlot } = at(Number(walId.slice("wal-".length)));
      return side && { side: { number: 3, place: side }, attempt, retiredSlot };
    },
    wals: () => new Map(partitions.map(({ ownerNodeId: nodeId, ownerWalId: walId }) => [walId, { nodeId, walId }])).values(),
    countPartitionsOf: (walId: string) => partitions.filter(({ ownerWalId }) => ownerWalId === walId).length,
  } as unknown as ReportedImage;
  const reports = brokers.map((broker) => {
    const { condition = "serving", walRemote, inMemory } = at(broker.nodeId);
    return {
      ...broker,
      condition,
      walRemote,
      inMemory,
      walPlace: nameWal(image, broker as unknown as BrokerState, AMAZON),
    } as unknown as BrokerReport;
  });
  return [
    reports[0]?.walPlace,
    ...Object.values(
      renderWalCells(
        {
          id: 1,
          marks: [],
          ...reportWals(image, parseObjectStore(store, "object.store"), reports, ZONE_BUCKETS, findWait).get(1),
        },
        true,
      ),
    ),
  ];
}

test("a device survives its process, and memory nothing", () => {
  expect(show([{ place: "file:/wal" }])).toEqual(["file:/wal", "device", "process", ""]);
  expect(show([{}])).toEqual(["block:/dev/wal", "device", "process", expect.stringContaining("a regional disk its zone")]);
  expect(show([{ place: "memory:" }])).toEqual(["memory:", "", "nothing", ""]);
});

test("a device or a folder in memory is named, unless a bucket has the records", () => {
  const [inMemory, note] = [{ wal: "zram" }, expect.stringContaining("the WAL's device is in memory (zram)")];
  expect(show([{ inMemory }]).slice(2)).toEqual(["process", note]);
  expect(show([{ inMemory, side: ON_TWO, rack: "a" }, { rack: "b" }]).slice(2)).toEqual(["zone", note]);
  expect(show([{ inMemory, side: IN_CLUSTER_BUCKET }]).slice(2)).toEqual(["all machines", ""]);
  const ofFolder = ["process", expect.stringContaining("object.store is in memory (tmpfs)")];
  expect(show([{ inMemory: { store: "tmpfs" }, side: IN_CLUSTER_BUCKET }], "file:/data").slice(2)).toEqual(ofFolder);
});

test("wal=s3: survives all machines, and is never called memory", () => {
  const broker = { place: "memory:", side: IN_CLUSTER_BUCKET, walRemote: IN_CLUSTER_BUCKET };
  expect(show([broker])).toEqual(["s3:", "#3 in s3://bucket/weir", "all machines", ""]);
  expect(show([{ ...broker, condition: "stopped", retiredSlot: 9 }])).toEqual(["s3:", "", undefined, ""]);
});

test("express: is degraded in the cluster's bucket, and a bucket of zone.buckets is in a zone whatever its name", () => {
  const broker = { place: "memory:", walRemote: { kind: "express" } } as const;
  expect(show([{ ...broker, side: IN_CLUSTER_BUCKET }])[3]).toContain("instead of a zone bucket of another zone");
  expect(show([{ ...broker, side: { kind: "bucket", store: "s3://bb/weir" } }])[3]).toBe("not the loss of the bucket's zone");
});

test("a mirror with express: has no caveat only if zone.buckets names its zone, and another one for its bucket", () => {
  const noteOf = (rack: string) => show([{ rack, walRemote: { kind: "express" }, side: { kind: "bucket", store: "s3://bb/weir" } }])[3];
  expect(["a", "b", "unlisted"].map((rack) => noteOf(rack) === "")).toEqual([true, false, false]);
});

test("a bucket's own limits are named", () => {
  const side = { kind: "bucket", store: "s3://fast--use1-az4--x-s3/wal?region=us-east-1" } as const;
  const name = "s3://fast--use1-az4--x-s3/wal";
  expect(show([{ place: "memory:", side }])).toEqual([name, `#3 in ${name}`, "all machines", "not the loss of the bucket's zone"]);
  expect(show([{ side: IN_CLUSTER_BUCKET }], "file:/srv/bucket")[3]).toBe("only if the directory of object.store survives");
});

test.each<[string, Spec, string, string]>([
  ["in another zone", { rack: "b" }, "zone", ""],
  ["in the same zone", { rack: "a" }, "machine", "degraded: its replica is in the same zone"],
  ["without a rack", {}, "machine", "the zones are unknown without broker.rack"],
  ["on the same machine", { rack: "b", machine: "boot-1" }, "process", "degraded: its replica is on the same machine"],
  ["that is silent", { rack: "b", condition: "silent" }, "process", "degraded: broker 2, which stores its replica, is down"],
  ["that has left", { rack: "b", condition: "left" }, "process", "degraded: broker 2, which stores its replica, is down"],
])("a mirror with a holder %s", (_, holder, survives, note) => {
  const sides = `device + #3 on broker 2${holder.rack === undefined ? "" : ` (${holder.rack})`}`;
  expect(show([{ rack: "a", side: ON_TWO }, holder])).toEqual(["block:/dev/wal", sides, survives, note]);
});

test("the copy of a silent broker does not count as a second side", () => {
  const shown = show([{ rack: "a", side: ON_TWO, condition: "silent" }, { rack: "b" }]);
  expect(shown.slice(2)).toEqual(["process", "degraded: only its replica may be left"]);
});

test("a mirror that has fallen back on the cluster's bucket is degraded, and survives no less", () => {
  const fallen = (walRemote: Spec["walRemote"]) => show([{ side: IN_CLUSTER_BUCKET, walRemote }]).slice(2);
  expect(fallen({ kind: "peer" })).toEqual(["all machines", "degraded: its replica is in the cluster's bucket instead of on a peer"]);
  expect(fallen({ kind: "bucket", store: "s3://other/wal" })[1]).toEndWith("instead of in s3://other/wal");
});

test("a takeover is shown in both phases, with the WAL that the partitions wait for", () => {
  const lost = { side: IN_CLUSTER_BUCKET, owns: ["wal-1", "wal-1"] };
  expect(show([{ ...lost, condition: "silent", suspectedBy: 2 }])[3]).toBe(
    "suspected by broker 2; 2 partitions wait for WAL wal-1: the takeover begins in 1 s",
  );
  const attempt = { count: 2, brokerEpoch: 8, recoveringBroker: { nodeId: 3, brokerEpoch: 4 } };
  expect(show([{ ...lost, condition: "stopped", attempt }])[3]).toStartWith("being taken over by broker 3 (attempt 2); 2 partitions");
});

test("a serving broker names the former WAL that some of its partitions wait for", () => {
  expect(show([{ place: "file:/wal", owns: ["wal-1", "former"] }])[3]).toBe("1 partition waits for WAL former: the takeover begins in 1 s");
});

test("a broker of Apache Kafka leaves the columns empty", () => {
  expect(renderWalCells({ id: 1, marks: [] }, false)).toEqual({ sides: "", survives: undefined, note: "" });
});

test("auto: is sound on a peer and in a zone bucket, and degraded only in the cluster's bucket", () => {
  const noteOf = (side: SidePlace) => show([{ rack: "a", walRemote: { kind: "auto" }, side }, { rack: "b" }])[3];
  expect([noteOf(ON_TWO), noteOf({ kind: "bucket", store: "s3://bb/weir" })]).toEqual(["", ""]);
  expect(noteOf(IN_CLUSTER_BUCKET)).toContain("instead of on a peer or in a zone bucket");
});

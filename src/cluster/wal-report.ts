/**
 * Describes each broker's WAL for operators: where its records are stored, and which failures they would survive now. It also lists the
 * partitions that are offline until a WAL is recovered.
 */
import type { WalRemoteConfig, ZoneBucket } from "../config/config.ts";
import { findSideStore, parseObjectStore } from "../config/storage-urls.ts";
import { tryWalKindAt } from "../config/wal-kinds.ts";
import { describeMemoryRisk } from "../machine/memory-storage.ts";
import { statusOf } from "../metadata/broker-status.ts";
import type { BrokerState } from "../metadata/entities.ts";
import type { ClusterImage } from "../metadata/image.ts";
import { isInUse } from "../metadata/takeovers/remote-wals.ts";
import type { StorePlace } from "../objectstore/kinds/store-kind.ts";
import type { Vendor } from "../objectstore/kinds/vendors.ts";
import type { Degradation, SideReport, Survival, WaitingWal, WalReport } from "../protocol/broker-report.ts";
import type { Takeover } from "../protocol/report-schemas.ts";
import type { WalWait } from "../protocol/waits/wal-wait.ts";
import { CLUSTER_STORE, type SideListing } from "../storage/wal/sides/wal-side.ts";
import type { BrokerReport } from "./cluster-admin.ts";

export type ReportedImage = Pick<ClusterImage, "getBroker" | "getMember" | "getRemoteWal" | "getSuspicion" | "wals" | "countPartitionsOf">;

interface Evidence {
  readonly image: ReportedImage;
  readonly objectStore: StorePlace;
  readonly zoneBuckets: readonly ZoneBucket[];
  /** The report of each broker, by node id. */
  readonly reports: ReadonlyMap<number, BrokerReport>;
}

type Protection = Pick<WalReport, "survives" | "caveat" | "degraded" | "degradation">;
type FindWait = (nodeId: number, walId: string) => WalWait;

/**
 * The note that is shown for a WAL without a remote replica. A broker cannot tell whether its disk is local or attached over the network.
 */
const MOVABLE_DISK = "a network disk also survives its machine, and a regional disk its zone";
const NO_RECORDS: Protection = { survives: null, caveat: null, degraded: null };

/** Describes the WAL of each of `brokers`, by node id. */
export function reportWals(
  image: ReportedImage,
  objectStore: StorePlace,
  brokers: readonly BrokerReport[],
  zoneBuckets: readonly ZoneBucket[],
  findWait: FindWait,
): ReadonlyMap<number, WalReport> {
  const evidence = { image, objectStore, zoneBuckets, reports: new Map(brokers.map((report) => [report.nodeId, report])) };
  const waiting = findWaiting(evidence, findWait);
  return new Map(brokers.map((report) => [report.nodeId, { ...reportWal(evidence, report), waiting: waiting.get(report.nodeId) ?? [] }]));
}

/**
 * Returns the location of a broker's WAL in the form of the setting `wal`, without options. That is normally its device. A broker whose WAL
 * is only in a bucket has no device, so the result names the bucket.
 */
export function nameWal(image: ReportedImage, { nodeId, walId }: BrokerState, { walName }: Vendor, isExpress = false): string {
  const registered = image.getMember(nodeId)?.walPlace ?? "";
  const place = image.getRemoteWal(walId)?.side.place;
  if (place?.kind !== "bucket" || tryWalKindAt(registered)?.path !== undefined) return registered;
  if (isExpress) return "express:";
  return place.store === CLUSTER_STORE ? walName : parseObjectStore(place.store, "wal").name;
}

function reportWal(evidence: Evidence, report: BrokerReport): Omit<WalReport, "waiting"> {
  const { image } = evidence;
  const remoteWal = image.getRemoteWal(report.walId);
  const takeover = findTakeover(image, report);
  if (report.condition === "left" || remoteWal?.retiredSlot !== undefined) return { sides: [], ...NO_RECORDS, takeover };
  const hasNoDevice = report.walPlace !== "" && tryWalKindAt(report.walPlace)?.path === undefined;
  const device: readonly SideReport[] = hasNoDevice ? [] : [{ kind: "device", place: report.walPlace }];
  if (remoteWal === undefined) {
    const caveat = tryWalKindAt(report.walPlace)?.canMove ? MOVABLE_DISK : null;
    return { sides: device, survives: hasNoDevice ? "nothing" : "process", caveat, degraded: null, ...judgeMemory(report), takeover };
  }
  const { side } = remoteWal;
  const protection =
    side.place.kind === "peer"
      ? judgeReplica(evidence, report, side.place.nodeId)
      : judgeBucket(evidence, report, side.place.store, hasNoDevice);
  const reason = report.sideReason === undefined ? {} : { reason: report.sideReason };
  const obstacle = report.sideObstacle === undefined ? {} : { obstacle: report.sideObstacle };
  const fallback = side.place.kind === "bucket" && protection.degraded !== null ? { degradation: "fallback" as const } : {};
  const sides = [...device, describeRemote(evidence, side)];
  return { sides, ...protection, ...judgeMemory(report, side.place), ...fallback, ...reason, ...obstacle, takeover };
}

/**
 * Returns a caveat if the broker's object store or WAL device is on an in-memory file system. An in-memory WAL device needs no caveat if
 * the WAL has a replica in a bucket. A replica on another broker is not enough, because that broker's device may be in memory too.
 */
function judgeMemory({ inMemory = {} }: BrokerReport, remote?: SideListing["place"]): Partial<WalReport> {
  const describe = (what: string, name: string) => ({ caveat: describeMemoryRisk(what, name), needsMemory: true }) as const;
  if (inMemory.store !== undefined) return { ...describe("object.store", inMemory.store), ...(remote && { survives: "process" }) };
  return inMemory.wal === undefined || remote?.kind === "bucket" ? {} : describe("the WAL's device", inMemory.wal);
}

function describeRemote({ image, objectStore }: Evidence, { number, place }: SideListing): SideReport {
  if (place.kind === "peer") return { kind: "peer", number, holder: place.nodeId, holderRack: image.getBroker(place.nodeId)?.rack ?? null };
  return { kind: "bucket", number, place: findSideStore(place.store, objectStore).name, isClusterBucket: place.store === CLUSTER_STORE };
}

function judgeReplica({ image, reports }: Evidence, report: BrokerReport, holderId: number): Protection {
  const weakened = (survives: Survival, degradation: Degradation, degraded: string): Protection => ({
    survives,
    caveat: null,
    degraded,
    degradation,
  });
  if (!isAnswered(reports.get(holderId)))
    return weakened("process", isAnswered(report) ? "holder-down" : "owner-down", `broker ${holderId}, which stores its replica, is down`);
  if (!isAnswered(report)) return weakened("process", "owner-down", "only its replica may be left");
  const [ownMachine, holderMachine] = [report.nodeId, holderId].map((nodeId) => image.getMember(nodeId)?.machineId ?? "");
  if (ownMachine !== "" && ownMachine === holderMachine) return weakened("process", "same-machine", "its replica is on the same machine");
  const [ownRack, holderRack] = [report.nodeId, holderId].map((nodeId) => image.getBroker(nodeId)?.rack);
  if (ownRack === undefined || holderRack === undefined) {
    return { survives: "machine", caveat: "the zones are unknown without broker.rack", degraded: null };
  }
  return ownRack === holderRack
    ? weakened("machine", "same-zone", "its replica is in the same zone")
    : { survives: "zone", caveat: null, degraded: null };
}

function judgeBucket({ image, objectStore, zoneBuckets }: Evidence, report: BrokerReport, store: string, isOnlySide: boolean): Protection {
  const isZoneBucket = (report.walRemote?.kind === "express" || report.walRemote?.kind === "auto") && store !== CLUSTER_STORE;
  const keptIn = isZoneBucket ? "zone" : findSideStore(store, objectStore).keptIn;
  const degraded = describeFallback(report.walRemote, store, objectStore);
  if (keptIn === "memory") return { survives: "nothing", caveat: "object.store is in memory", degraded };
  if (keptIn === "directory") return { survives: "all-machines", caveat: "only if the directory of object.store survives", degraded };
  if (keptIn === "region") return { survives: "all-machines", caveat: null, degraded };
  const rack = image.getBroker(report.nodeId)?.rack;
  const [own, used] = [zoneBuckets.find(({ zone }) => zone === rack), zoneBuckets.find((bucket) => bucket.store === store)];
  if (!isOnlySide && own !== undefined && used !== undefined && own !== used) return { survives: "all-machines", caveat: null, degraded };
  const caveat = isOnlySide ? "not the loss of the bucket's zone" : "the loss of the bucket's zone only if the device is in another one";
  return { survives: "all-machines", caveat, degraded };
}

/**
 * Returns a message if the WAL's replica has fallen back to the cluster's bucket. Returns null if `store` is a bucket that the broker is
 * configured for, or if the broker has not reported its configuration.
 */
function describeFallback(configured: WalRemoteConfig | undefined, store: string, objectStore: StorePlace): string | null {
  if (configured === undefined || (configured.kind === "bucket" && configured.store === store)) return null;
  if (configured.kind === "auto")
    return store === CLUSTER_STORE ? "its replica is in the cluster's bucket instead of on a peer or in a zone bucket" : null;
  if (configured.kind === "express")
    return store === CLUSTER_STORE ? "its replica is in the cluster's bucket instead of a zone bucket of another zone" : null;
  const wanted = configured.kind === "bucket" ? `in ${findSideStore(configured.store, objectStore).name}` : "on a peer";
  return `its replica is in the cluster's bucket instead of ${wanted}`;
}

function findTakeover(image: ReportedImage, { nodeId, walId }: BrokerReport): Takeover | null {
  const remoteWal = image.getRemoteWal(walId);
  if (isInUse(remoteWal) && remoteWal.attempt !== undefined) {
    return { phase: "evacuating", by: remoteWal.attempt.recoveringBroker?.nodeId ?? null, attempt: remoteWal.attempt.count };
  }
  const suspicion = image.getSuspicion(nodeId);
  if (suspicion === undefined) return null;
  return { phase: "suspected", by: suspicion.senderNodeId === nodeId ? null : suspicion.senderNodeId, attempt: 0 };
}

/** Counts the partitions that no broker serves, by their leader's node id and by the WAL that they depend on. */
function findWaiting({ image, reports }: Evidence, findWait: FindWait): ReadonlyMap<number, readonly WaitingWal[]> {
  const isServed = (owner: BrokerState | undefined, walId: string): boolean =>
    owner?.walId === walId && statusOf(owner) !== "left" && isAnswered(reports.get(owner.nodeId));
  const waiting = new Map<number, WaitingWal[]>();
  for (const { nodeId, walId } of image.wals()) {
    const partitions = image.countPartitionsOf(walId);
    if (partitions === 0) continue;
    const unserved = waiting.getOrInsert(nodeId, []);
    if (!isServed(image.getBroker(nodeId), walId)) unserved.push({ walId, partitions, wait: findWait(nodeId, walId) });
  }
  return waiting;
}

export function isAnswered(report: BrokerReport | undefined): boolean {
  return report?.condition === "serving" || report?.condition === "draining";
}

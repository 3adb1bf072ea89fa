/**
 * Decides what this broker must do for the failover of another broker, and after how long.
 * Several brokers may have the same task. Each has a *rank*, and waits longer the higher its rank is, so normally only rank 0 acts.
 *
 * - "device": The WAL has no remote replica, and its broker is silent or has stopped with partitions. The brokers on the same machine act,
 *   ranked by node id.
 * - "side": The WAL has a remote replica, and one of the `SideReason`s holds. If a broker stores the replica, that broker acts. If the
 *   replica is in a bucket, all brokers may act, ranked by a hash.
 * - "adopt": The broker has stopped with everything uploaded, so its partitions only need new leaders. All brokers may act, ranked by the
 *   same hash.
 */

import { longestPauseMs } from "../../base/backoff.ts";
import type { BrokerMetadata } from "../../controller/broker-metadata.ts";
import type { RecoveringBrokerVerdict } from "../../machine/evacuation-order.ts";
import type { Fencer } from "../../machine/fencer.ts";
import { isRunning, isServing } from "../../metadata/broker-status.ts";
import { allows } from "../../metadata/cluster-format.ts";
import type { BrokerState } from "../../metadata/entities.ts";
import { isEmptyWalNoted } from "../../metadata/maps/broker-notes.ts";
import type { MemberInfo } from "../../metadata/record-parts.ts";
import { getAttemptTimeoutMs, isGivenUp, isInUse } from "../../metadata/takeovers/remote-wals.ts";
import type { RemoteWal, TakeoverAttempt } from "../../metadata/takeovers/takeover-state.ts";
import { tryHolderId } from "../../storage/wal/sides/wal-side.ts";
import { countReached, isHeard, isMajority, type PeerReport } from "./failure-detector.ts";
import type { ObserverClock } from "./observer-clock.ts";
import { LONG_WAIT_MS, type Suspicions } from "./suspicions.ts";
import type { UploadWatch } from "./upload-watch.ts";

export interface TakeoverTasksOptions {
  readonly metadata: Pick<BrokerMetadata, "image" | "brokerEpoch">;
  readonly fencer: Pick<Fencer, "canReach" | "isGone" | "assess">;
  readonly suspicions: Pick<Suspicions, "findOpen">;
  readonly observer: Pick<ObserverClock, "nowMs" | "isOnTime">;
  readonly uploads: Pick<UploadWatch, "isUploaded">;
  readonly nodeId: number;
}

/**
 * Why a broker with a remote WAL replica is failed over. "lock" means that it is unreachable but on this machine. The failover then
 * proceeds only if its WAL device turns out to be unlocked.
 */
export type SideReason = "suspicion" | "signed-off" | "process-gone" | "lock" | "stalled-attempt";

/** What this broker must do about a failed broker. It begins `waitMs` after the first check that finds the task. */
export type TakeoverTask =
  | { readonly kind: "device"; readonly waitMs: number; readonly member: MemberInfo }
  | { readonly kind: "side"; readonly waitMs: number; readonly reason: SideReason; readonly verdict: RecoveringBrokerVerdict }
  | { readonly kind: "adopt"; readonly waitMs: number };

export const FAILURE_PAUSE = { firstPauseMs: 1_000, maxPauseMs: 30_000 };

const DEVICE_RANK_MS = 1_000;
const SIDE_RANK_MS = 500;
/** A broker whose attempt at a failover has failed lets two other brokers try first. */
const FAILED_RANK = 2;
/**
 * The broker that stores a failed broker's WAL replica gets a head start of 10 s (20 turns of 500 ms) for the failover, if it responds to
 * pings. Only then do other brokers try, using the copy of the replica that it has uploaded to the bucket.
 */
const BEHIND_HOLDER_RANK = 20;
/** A broker without a remote WAL replica must be silent for this long before the brokers on its machine inspect its process. */
const DEVICE_SILENCE_MS = 1_500;
/** The extra delay before failing over a broker to which there has never been a connection, because either broker may still be starting. */
const FIRST_CONTACT_MS = 1_500;
/** A broker that has stopped with partitions gets this long to return. It may have been the last one to stop, and be restarting now. */
const COMING_BACK_MS = 3_000;
/** The child process for a failover is started this long before the deadline by which a silent broker must show that it is alive. */
const PREPARE_MS = 2_000;

export class TakeoverTasks {
  readonly #options: TakeoverTasksOptions;
  /**
   * Maps a failed broker's node id to the time when the process that recovers its WAL last wrote to the metadata log. The clock for these
   * times stops while this broker is paused or cannot read the log.
   */
  #progress = new Map<number, { readonly broker: BrokerState; readonly atMs: number }>();
  #reports: readonly PeerReport[] = [];

  constructor(options: TakeoverTasksOptions) {
    this.#options = options;
  }

  /** Notes when each running failover last made progress. Call it in each periodic health check, before the other methods. */
  update(reports: readonly PeerReport[]): void {
    this.#reports = reports;
    const before = this.#progress;
    this.#progress = new Map();
    for (const { broker } of reports.filter((report) => !isRunning(report.broker))) {
      const known = before.get(broker.nodeId);
      const isSame = known?.broker.brokerEpoch === broker.brokerEpoch && known.broker.lastSequence === broker.lastSequence;
      this.#progress.set(broker.nodeId, isSame ? known : { broker, atMs: this.#options.observer.nowMs });
    }
  }

  find(report: PeerReport): TakeoverTask | undefined {
    const remoteWal = this.#options.metadata.image.getRemoteWal(report.broker.walId);
    if (isInUse(remoteWal)) return this.#findSideTask(report, remoteWal);
    if (remoteWal !== undefined) return this.#findAdoption(report.broker, 0);
    return this.#findDeviceTask(report);
  }

  /** Whether the suspected broker's time is nearly up, and this broker is first in line to run its failover. */
  isImminent(report: PeerReport): boolean {
    const { metadata, suspicions } = this.#options;
    const remoteWal = metadata.image.getRemoteWal(report.broker.walId);
    const open = suspicions.findOpen(report);
    return open !== undefined && open.leftMs <= PREPARE_MS && isInUse(remoteWal) && this.#findSideRank(report.broker, remoteWal) === 0;
  }

  #findDeviceTask(report: PeerReport): TakeoverTask | undefined {
    const { metadata, fencer, nodeId } = this.#options;
    const { image } = metadata;
    const graceMs = this.#findDeviceGraceMs(report);
    const member = image.getMember(report.broker.nodeId);
    if (graceMs === undefined || member === undefined) return undefined;
    // After a cloud's notice that its machine will be terminated, a broker stops serving, but its process stays alive and may keep its WAL
    // locked. If that WAL is empty, the partitions are reassigned without opening it.
    const isHeld = (): boolean => isEmptyWalNoted(image, report.broker) && fencer.assess(report.broker.nodeId, member) === "alive";
    if (!fencer.canReach(member) || isHeld()) return this.#findAdoption(report.broker, graceMs);
    const before = this.#reports.filter(
      (other) =>
        other.broker.nodeId < nodeId &&
        isRunning(other.broker) &&
        this.#findDeviceGraceMs(other) === undefined &&
        image.getMember(other.broker.nodeId)?.machineId === member.machineId,
    );
    return { kind: "device", member, waitMs: Math.max(graceMs, before.length * DEVICE_RANK_MS) };
  }

  #findDeviceGraceMs({ broker, contact, silentMs }: PeerReport): number | undefined {
    if (!isRunning(broker)) return this.#options.metadata.image.hasPartitionsOf(broker.walId) ? COMING_BACK_MS : undefined;
    if (contact === "none" || silentMs < DEVICE_SILENCE_MS) return undefined;
    return contact === "lost" || Number.isFinite(silentMs) ? 0 : FIRST_CONTACT_MS;
  }

  /**
   * Returns the task of reassigning the partitions of a broker that has stopped with an empty WAL. The broker that requests this may
   * receive the partitions itself. So a broker that is cut off from the majority lets the others go first.
   */
  #findAdoption(broker: BrokerState, graceMs: number): TakeoverTask | undefined {
    const { metadata, nodeId } = this.#options;
    const { image } = metadata;
    const own = image.getBroker(nodeId);
    if (!allows(image, "sides") || own === undefined || !isServing(own) || !isEmptyWalNoted(image, broker)) return undefined;
    const trusted = this.#reports.filter((report) => image.getSuspicion(report.broker.nodeId) === undefined);
    const turnMs = isMajority(countReached(trusted), trusted) ? this.#getHashRank(broker) * SIDE_RANK_MS : LONG_WAIT_MS;
    return { kind: "adopt", waitMs: graceMs + turnMs };
  }

  #findSideTask(report: PeerReport, remoteWal: RemoteWal): TakeoverTask | undefined {
    const { metadata, observer, nodeId } = this.#options;
    // This broker runs no failover while it lags behind or is suspected itself, because it may be the one that is cut off.
    if (!observer.isOnTime || metadata.image.getSuspicion(nodeId) !== undefined) return undefined;
    const cause = this.#findCause(report, remoteWal);
    const rank = cause && this.#findSideRank(report.broker, remoteWal);
    if (cause === undefined || rank === undefined) return undefined;
    const { reason, ...proof } = cause;
    const verdict = { recoveringBroker: { nodeId, brokerEpoch: metadata.brokerEpoch }, brokerEpoch: report.broker.brokerEpoch, ...proof };
    // Only brokers on the failed broker's machine can see that its process has ended or its WAL is unlocked. They therefore start the
    // failover without giving brokers on other machines their turn first.
    const turn = reason === "process-gone" || reason === "lock" ? Math.min(rank, this.#getHashRank(report.broker, true)) : rank;
    return { kind: "side", reason, verdict, waitMs: turn * SIDE_RANK_MS };
  }

  #findCause(report: PeerReport, { attempt }: RemoteWal) {
    const { metadata, fencer, suspicions } = this.#options;
    const { broker, contact } = report;
    if (attempt !== undefined) return this.#hasStalled(broker, attempt) ? ({ reason: "stalled-attempt" } as const) : undefined;
    if (!isRunning(broker)) return { reason: "signed-off" } as const;
    const member = isHeard(report) ? undefined : metadata.image.getMember(broker.nodeId);
    if (member !== undefined && fencer.isGone(member)) return { reason: "process-gone" } as const;
    const open = suspicions.findOpen(report);
    if (open !== undefined && open.leftMs <= 0) return { reason: "suspicion", suspicionSlot: open.slot } as const;
    const isAway = member !== undefined && (contact === "lost" || (contact === "unreached" && open !== undefined));
    const mayBeFree = isAway && fencer.canReach(member) && fencer.assess(broker.nodeId, member) === "fenceable";
    return mayBeFree ? ({ reason: "lock", needsFreeLock: true } as const) : undefined;
  }

  /**
   * Whether the last attempt to fail over the broker has failed or stopped making progress. An attempt that this broker started counts as
   * failed even if the metadata log does not say so, because this method is called only after its recovery process has exited.
   */
  #hasStalled(broker: BrokerState, attempt: TakeoverAttempt): boolean {
    const { metadata, observer } = this.#options;
    const timeoutMs = getAttemptTimeoutMs(attempt, (id) => metadata.image.getBroker(id));
    // A failover attempt that no running broker started comes from the failed broker itself, which is restarting. The other brokers retry
    // such an attempt without a backoff. Otherwise that broker's own next attempt would always come first.
    const pauseMs = attempt.recoveringBroker === undefined ? 0 : Math.min(timeoutMs, longestPauseMs(FAILURE_PAUSE, attempt.count));
    const hasFailed = this.#isOwn(attempt) || isGivenUp(attempt, broker);
    return observer.nowMs - (this.#progress.get(broker.nodeId)?.atMs ?? observer.nowMs) >= (hasFailed ? pauseMs : timeoutMs);
  }

  #isOwn({ recoveringBroker }: TakeoverAttempt): boolean {
    return recoveringBroker?.brokerEpoch === this.#options.metadata.brokerEpoch && recoveringBroker.nodeId === this.#options.nodeId;
  }

  /**
   * Returns this broker's place in line for the failover, where 0 is first. Returns undefined if this broker cannot read the WAL, or if it
   * must leave the failover to the broker that stores the replica.
   */
  #findSideRank(broker: BrokerState, remoteWal: RemoteWal): number | undefined {
    const { metadata, fencer, uploads, nodeId } = this.#options;
    const { side, attempt } = remoteWal;
    const { place } = side;
    const hasFailed = attempt !== undefined && isGivenUp(attempt, broker);
    const isHolder = tryHolderId(place) === nodeId;
    const isInBucket = (): boolean => place.kind === "bucket" || uploads.isUploaded(remoteWal);
    if (hasFailed && isInBucket()) return this.#getNextRank(broker, attempt);
    if (place.kind === "bucket") return this.#getHashRank(broker);
    if (isHolder) return 0;
    const member = metadata.image.getMember(broker.nodeId);
    const isHolderHeard = this.#reports.some((report) => report.broker.nodeId === place.nodeId && isHeard(report));
    if (isHolderHeard) return isInBucket() ? BEHIND_HOLDER_RANK + this.#getHashRank(broker) : undefined;
    // Any broker may fail over a WAL without partitions. Otherwise that WAL would stay in the metadata for ever once both its broker and
    // its replica are lost.
    if (!metadata.image.hasPartitionsOf(broker.walId) || isInBucket()) return this.#getHashRank(broker);
    return member !== undefined && fencer.canReach(member) ? this.#getHashRank(broker, true) : undefined;
  }

  /**
   * Returns this broker's place in the order in which brokers retry a failed failover, where 0 is first. The order changes with each
   * attempt, because the cause of the failure may lie in the broker that ran it.
   */
  #getNextRank({ nodeId: failedId }: BrokerState, attempt: TakeoverAttempt): number {
    const others = this.#listCandidates(failedId).filter((id) => id !== attempt.recoveringBroker?.nodeId);
    if (this.#isOwn(attempt)) return Math.min(FAILED_RANK, others.length);
    const seed = failedId + attempt.count;
    return others.filter((id) => hashPair(seed, id) < hashPair(seed, this.#options.nodeId)).length;
  }

  /**
   * Counts the responsive brokers whose turn to run this failover comes before this broker's. The order is a hash of the node ids, so that
   * the failovers of a lost zone are spread over the surviving brokers.
   */
  #getHashRank({ nodeId: failedId }: BrokerState, isMachineOnly = false): number {
    const { metadata, nodeId } = this.#options;
    const getMachine = (id: number): string | undefined => metadata.image.getMember(id)?.machineId;
    return this.#listCandidates(failedId)
      .filter((id) => hashPair(failedId, id) < hashPair(failedId, nodeId))
      .filter((id) => !isMachineOnly || getMachine(id) === getMachine(failedId)).length;
  }

  #listCandidates(failedId: number): readonly number[] {
    const answering = this.#reports.filter(({ broker, contact }) => contact === "answering" && broker.nodeId !== failedId);
    return answering.map(({ broker }) => broker.nodeId);
  }
}

/**
 * Hashes the node ids of a failed broker and of a candidate to run its failover. For one failed broker, no two candidates get the same
 * hash, because each arithmetic step is reversible.
 */
function hashPair(failedId: number, nodeId: number): number {
  const mixed = Math.imul(nodeId ^ Math.imul(failedId, 0x9e3779b1), 0x85ebca6b);
  return Math.imul(mixed ^ (mixed >>> 15), 0xc2b2ae35) >>> 0;
}

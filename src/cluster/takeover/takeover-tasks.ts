/**
 * Decides what this broker must do for the failover of another broker, and after what delay. Several brokers may be able to do the same
 * task. Each has a *rank* and waits longer the higher its rank is, so normally only rank 0 acts. There are three kinds of task:
 *
 * - "device": Recover the WAL from the failed broker's disk, because it has no remote replica. That broker is silent, or has stopped with
 *   partitions. The brokers on the same machine act, ranked by node id.
 * - "side": Recover the WAL from its remote replica, for one of the reasons in `SideReason`. If a broker stores the replica, that broker
 *   acts. If the replica is in a bucket, all brokers may act, ranked by a hash.
 * - "adopt": Only give the partitions new leaders, because their broker has stopped with everything uploaded. All brokers may act, ranked
 *   by the same hash.
 */

import { longestPauseMs } from "../../base/backoff.ts";
import type { BrokerMetadata } from "../../controller/broker-metadata.ts";
import type { RecoveringBrokerVerdict } from "../../machine/evacuation-order.ts";
import type { Fencer } from "../../machine/fencer.ts";
import { isRunning, isServing } from "../../metadata/broker-status.ts";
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
 * The reason why a broker is failed over from its WAL's remote replica:
 * - "suspicion": it has not proved in time, through the metadata log, that it is alive.
 * - "signed-off": it has stopped with records in its WAL.
 * - "process-gone": it ran on this machine, and its process has ended.
 * - "lock": it runs on this machine and is unreachable. The failover goes ahead only if no process holds the lock on its WAL device.
 * - "stalled-attempt": an earlier attempt to fail it over has failed or stopped making progress.
 */
export type SideReason = "suspicion" | "signed-off" | "process-gone" | "lock" | "stalled-attempt";

/** The action that this broker must take to fail over another broker. It starts `waitMs` after the need for it was first detected. */
export type TakeoverTask =
  | { readonly kind: "device"; readonly waitMs: number; readonly member: MemberInfo }
  | { readonly kind: "side"; readonly waitMs: number; readonly reason: SideReason; readonly verdict: RecoveringBrokerVerdict }
  | { readonly kind: "adopt"; readonly waitMs: number };

export const FAILURE_PAUSE = { firstPauseMs: 1_000, maxPauseMs: 30_000 };

const DEVICE_RANK_MS = 1_000;
const SIDE_RANK_MS = 500;
/** After a broker has tried and failed to take over from a dead broker, it lets this many other brokers try before it tries again. */
const FAILED_RANK = 2;
/**
 * Say that broker A has failed, and that broker B stores the replica of A's WAL. If B responds to pings, the other brokers leave the
 * failover to B for this many steps of 500 ms (10 s). Only then do they try it themselves, from the copy of the replica that B has uploaded
 * to the bucket.
 */
const BEHIND_HOLDER_RANK = 20;
/** If a broker has no remote WAL replica and has been silent for this long, the other brokers on its machine inspect its process. */
export const DEVICE_SILENCE_MS = 1_500;
/** The extra delay before failing over a broker that this broker has never been connected to. One of the two may still be starting. */
const FIRST_CONTACT_MS = 1_500;
/**
 * If a broker has stopped while it still leads partitions, the others wait this long before they take them over. It may just be restarting,
 * for example after the whole cluster was stopped.
 */
const COMING_BACK_MS = 3_000;
/** A failover runs in a child process. To save time, that process is started this long before an unresponsive broker counts as failed. */
const PREPARE_MS = 2_000;

export class TakeoverTasks {
  readonly #options: TakeoverTasksOptions;
  /**
   * Maps a failed broker's node id to the time at which the recovery of its WAL last made progress. Progress means a write to the metadata
   * log. The times come from a clock that stops while this broker is paused or cannot read that log.
   */
  #progress = new Map<number, { readonly broker: BrokerState; readonly atMs: number }>();
  #reports: readonly PeerReport[] = [];

  constructor(options: TakeoverTasksOptions) {
    this.#options = options;
  }

  /**
   * Records when each running failover last made progress, so that a stuck one can be detected. Call it first in each periodic check of the
   * other brokers' health.
   */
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

  /**
   * Returns whether this broker is about to run the failover of an unresponsive broker. That is so if this broker is first in line to
   * attempt it (rank 0), and the unresponsive broker has at most `PREPARE_MS` left to prove that it is alive.
   */
  isImminent(report: PeerReport): boolean {
    const { metadata, suspicions } = this.#options;
    const remoteWal = metadata.image.getRemoteWal(report.broker.walId);
    const open = suspicions.findOpen(report);
    return open !== undefined && open.leftMs <= PREPARE_MS && isInUse(remoteWal) && this.#findSideRank(report.broker, remoteWal) === 0;
  }

  /**
   * Returns the remaining time until a new attempt to fail over `broker` may begin. Returns undefined if the metadata log lists no earlier
   * attempt.
   */
  findRetryMs({ broker }: PeerReport): number | undefined {
    const attempt = this.#options.metadata.image.getRemoteWal(broker.walId)?.attempt;
    return attempt && this.#getPatienceMs(broker, attempt);
  }

  /** Returns whether this broker could read the WAL of `broker`, or its replica, in order to fail it over. */
  canRecover({ broker }: PeerReport): boolean {
    const { metadata, fencer } = this.#options;
    const remoteWal = metadata.image.getRemoteWal(broker.walId);
    if (remoteWal !== undefined) return isInUse(remoteWal) && this.#findSideRank(broker, remoteWal) !== undefined;
    const member = metadata.image.getMember(broker.nodeId);
    return member !== undefined && fencer.canReach(member);
  }

  #findDeviceTask(report: PeerReport): TakeoverTask | undefined {
    const { metadata, fencer, nodeId } = this.#options;
    const { image } = metadata;
    const graceMs = this.#findDeviceGraceMs(report);
    const member = image.getMember(report.broker.nodeId);
    if (graceMs === undefined || member === undefined) return undefined;
    // A broker stops serving when it is warned that its cloud machine will be terminated. Its process stays alive, though, and may keep its
    // WAL locked. If that WAL is empty, give the broker's partitions new leaders without opening the WAL.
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
   * Another broker has stopped with an empty WAL, and its partitions need new leaders. Returns the task of asking the controller for them,
   * with this broker's delay. The broker that asks may receive the partitions, which is bad if it is cut off from the network. So a broker
   * that cannot reach a majority of the brokers waits longer, to let another one ask first.
   */
  #findAdoption(broker: BrokerState, graceMs: number): TakeoverTask | undefined {
    const { metadata, nodeId } = this.#options;
    const { image } = metadata;
    const own = image.getBroker(nodeId);
    if (own === undefined || !isServing(own) || !isEmptyWalNoted(image, broker)) return undefined;
    const trusted = this.#reports.filter((report) => image.getSuspicion(report.broker.nodeId) === undefined);
    const turnMs = isMajority(countReached(trusted), trusted) ? this.#getHashRank(broker) * SIDE_RANK_MS : LONG_WAIT_MS;
    return { kind: "adopt", waitMs: graceMs + turnMs };
  }

  #findSideTask(report: PeerReport, remoteWal: RemoteWal): TakeoverTask | undefined {
    const { metadata, observer, nodeId } = this.#options;
    // A broker does not take over from another while it lags behind the metadata log, or while it is itself suspected of having failed. In
    // both cases it may be the one that is cut off from the network.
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
   * Returns whether the last attempt to fail over `broker` has failed or stopped making progress. If this broker started the attempt, it
   * counts as failed whatever the metadata log says. That is safe because this method is called only after the attempt's recovery process
   * has exited.
   */
  #hasStalled(broker: BrokerState, attempt: TakeoverAttempt): boolean {
    return this.#getPatienceMs(broker, attempt) <= 0;
  }

  /** Returns how long to wait after the last attempt to fail over `broker` before another attempt may begin. */
  #getPatienceMs(broker: BrokerState, attempt: TakeoverAttempt): number {
    const { metadata, observer } = this.#options;
    const timeoutMs = getAttemptTimeoutMs(attempt, (id) => metadata.image.getBroker(id));
    // Normally a failed recovery of a broker's WAL is retried after a backoff. The exception is an attempt that the WAL's owner made itself
    // while restarting (`recoveringBroker` is undefined). If the other brokers backed off then, the owner would always retry first, and
    // they would never get a turn.
    const pauseMs = attempt.recoveringBroker === undefined ? 0 : Math.min(timeoutMs, longestPauseMs(FAILURE_PAUSE, attempt.count));
    const hasFailed = this.#isOwn(attempt) || isGivenUp(attempt, broker);
    return (hasFailed ? pauseMs : timeoutMs) - (observer.nowMs - (this.#progress.get(broker.nodeId)?.atMs ?? observer.nowMs));
  }

  #isOwn({ recoveringBroker }: TakeoverAttempt): boolean {
    return recoveringBroker?.brokerEpoch === this.#options.metadata.brokerEpoch && recoveringBroker.nodeId === this.#options.nodeId;
  }

  /**
   * Brokers take turns to attempt the failover of a failed broker. Returns this broker's rank, where 0 is first. Returns undefined
   * if it cannot read the failed broker's WAL, or must leave the job to the broker that stores that WAL's replica.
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
    // If no partition uses the failed broker's WAL, any broker may run the failover, even one that cannot read that WAL. Otherwise the WAL
    // would stay in the metadata for ever if both its broker and its replica were lost.
    if (!metadata.image.hasPartitionsOf(broker.walId) || isInBucket()) return this.#getHashRank(broker);
    return member !== undefined && fencer.canReach(member) ? this.#getHashRank(broker, true) : undefined;
  }

  /**
   * When an attempt to take over from a dead broker fails, the running brokers take turns to retry. Returns this broker's place in that
   * order, where 0 is first. The order changes with each attempt, because the broker that made the last attempt may itself be at fault.
   */
  #getNextRank({ nodeId: failedId }: BrokerState, attempt: TakeoverAttempt): number {
    const others = this.#listCandidates(failedId).filter((id) => id !== attempt.recoveringBroker?.nodeId);
    if (this.#isOwn(attempt)) return Math.min(FAILED_RANK, others.length);
    const seed = failedId + attempt.count;
    return others.filter((id) => hashPair(seed, id) < hashPair(seed, this.#options.nodeId)).length;
  }

  /**
   * Brokers take turns to attempt the failover of a failed broker. Returns how many responsive brokers come before this one. They are
   * ordered by a hash of their own node id and the failed broker's, so that different failovers go to different brokers.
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

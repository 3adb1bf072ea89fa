/**
 * Decides what this broker must do for the failover of another one, and after how long. Several brokers may have the same task. They wait
 * by rank.
 *
 * | The other broker's WAL | Reason                                                     | Who acts                                      |
 * |------------------------|------------------------------------------------------------|-----------------------------------------------|
 * | is a device only       | it is silent, or has signed off with partitions            | the brokers of its machine, by node id        |
 * | has a remote side      | an unanswered suspicion, a sign-off, an ended process,     | the holder of a peer side; for a bucket side  |
 * |                        | a free lock, or an attempt that fails or makes no progress | or an uploaded copy all brokers, by a hash    |
 * | is empty or retired    | it has signed off                                          | all brokers, by the same hash                 |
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

/** Why a WAL with a remote side is taken over. With "lock" the evacuator goes on only if the device's lock is free. */
export type SideReason = "suspicion" | "signed-off" | "process-gone" | "lock" | "stalled-attempt";

/** `waitMs` counts from the first check that finds the task. */
export type TakeoverTask =
  | { readonly kind: "device"; readonly waitMs: number; readonly member: MemberInfo }
  | { readonly kind: "side"; readonly waitMs: number; readonly reason: SideReason; readonly verdict: RecoveringBrokerVerdict }
  | { readonly kind: "adopt"; readonly waitMs: number };

export const FAILURE_PAUSE = { firstPauseMs: 1_000, maxPauseMs: 30_000 };

const DEVICE_RANK_MS = 1_000;
const SIDE_RANK_MS = 500;
/** The recovering broker whose attempt has failed lets two others come first. */
const FAILED_RANK = 2;
/** Others leave an uploaded copy to its holder for 10 s, if that answers. */
const BEHIND_HOLDER_RANK = 20;
/** Before the process of a device-only WAL is looked at. */
const DEVICE_SILENCE_MS = 1_500;
/** A broker that was never reached may be starting, or this one is. */
const FIRST_CONTACT_MS = 1_500;
/** A broker that has stopped as the last of the cluster may be starting again now. */
const COMING_BACK_MS = 3_000;
/** So long before a suspect's time is up, the evacuator is started. */
const PREPARE_MS = 2_000;

export class TakeoverTasks {
  readonly #options: TakeoverTasksOptions;
  /** Node id -> when its evacuator last wrote a slot, by the observer clock. */
  #progress = new Map<number, { readonly broker: BrokerState; readonly atMs: number }>();
  #reports: readonly PeerReport[] = [];

  constructor(options: TakeoverTasksOptions) {
    this.#options = options;
  }

  /** Called at each check, before the other methods. */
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

  /** Whether this broker is the first recovering broker of a suspect whose time is nearly up. */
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
    // After a cloud's notice, the process outlives its broker.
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

  /** The asker may receive the partitions itself, so one that is cut off from most brokers lets the others come first. */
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
    // A recovering broker that is suspected may be the one that is cut off.
    if (!observer.isOnTime || metadata.image.getSuspicion(nodeId) !== undefined) return undefined;
    const cause = this.#findCause(report, remoteWal);
    const rank = cause && this.#findSideRank(report.broker, remoteWal);
    if (cause === undefined || rank === undefined) return undefined;
    const { reason, ...proof } = cause;
    const verdict = { recoveringBroker: { nodeId, brokerEpoch: metadata.brokerEpoch }, brokerEpoch: report.broker.brokerEpoch, ...proof };
    // Only the brokers of its machine know these reasons, so they do not wait for the others.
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

  /** The task is not looked at while this broker's own evacuator runs. So its own attempt has failed, also without a sign-off. */
  #hasStalled(broker: BrokerState, attempt: TakeoverAttempt): boolean {
    const { metadata, observer } = this.#options;
    const timeoutMs = getAttemptTimeoutMs(attempt, (id) => metadata.image.getBroker(id));
    // A starting broker pauses by itself between its attempts, and must not keep the turn.
    const pauseMs = attempt.recoveringBroker === undefined ? 0 : Math.min(timeoutMs, longestPauseMs(FAILURE_PAUSE, attempt.count));
    const hasFailed = this.#isOwn(attempt) || isGivenUp(attempt, broker);
    return observer.nowMs - (this.#progress.get(broker.nodeId)?.atMs ?? observer.nowMs) >= (hasFailed ? pauseMs : timeoutMs);
  }

  #isOwn({ recoveringBroker }: TakeoverAttempt): boolean {
    return recoveringBroker?.brokerEpoch === this.#options.metadata.brokerEpoch && recoveringBroker.nodeId === this.#options.nodeId;
  }

  /** Undefined: this broker cannot read the WAL, or its holder can. */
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
    // Otherwise it would stay in the image for ever after the loss of its broker and its holder.
    if (!metadata.image.hasPartitionsOf(broker.walId) || isInBucket()) return this.#getHashRank(broker);
    return member !== undefined && fencer.canReach(member) ? this.#getHashRank(broker, true) : undefined;
  }

  /** After a failed attempt, whose cause may lie in its recovering broker. The order differs from attempt to attempt. */
  #getNextRank({ nodeId: failedId }: BrokerState, attempt: TakeoverAttempt): number {
    const others = this.#listCandidates(failedId).filter((id) => id !== attempt.recoveringBroker?.nodeId);
    if (this.#isOwn(attempt)) return Math.min(FAILED_RANK, others.length);
    const seed = failedId + attempt.count;
    return others.filter((id) => hashPair(seed, id) < hashPair(seed, this.#options.nodeId)).length;
  }

  /** How many answering brokers come before this one. The hash spreads the takeovers of a lost zone over the survivors. */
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

/** For one `failedId`, different node ids have different hashes, because each step can be reversed. */
function hashPair(failedId: number, nodeId: number): number {
  const mixed = Math.imul(nodeId ^ Math.imul(failedId, 0x9e3779b1), 0x85ebca6b);
  return Math.imul(mixed ^ (mixed >>> 15), 0xc2b2ae35) >>> 0;
}

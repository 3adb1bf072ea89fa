/**
 * The graceful shutdown of a broker while others keep running. It hands over its partitions while it keeps serving, so clients follow
 * without an error. Then its registration ends, and only after that does it refuse connections. Meanwhile, the brokers whose WAL replicas
 * it stores move them elsewhere.
 */

import type { Clock } from "../../base/clock.ts";
import { ignoreTrouble, Trouble } from "../../base/trouble.ts";
import { CallTimeout } from "../../base/waits/call-timeout.ts";
import type { BrokerMetadata } from "../../controller/broker-metadata.ts";
import { getOwnRegistration, hasMark, isLeaving } from "../../metadata/balance/marks.ts";
import { listHeldBy } from "../../metadata/takeovers/remote-wals.ts";
import { BATCH_PARTITIONS, type HandOver } from "../../partition/hand-over.ts";
import type { Ownership } from "../../partition/ownership.ts";
import { isAnswering, type PeerNetwork } from "../../peer/peer-network.ts";
import type { StreamId } from "../../storage/types.ts";
import type { Logger } from "../../telemetry/telemetry.ts";
import { listPeers } from "../membership.ts";
import type { RegionHolder } from "../replicas/region-holder.ts";

/** A broker that gives its partitions away. */
export interface Giver {
  readonly metadata: BrokerMetadata;
  readonly peers: PeerNetwork;
  readonly owned: { readonly ownership: Ownership; readonly handOver: HandOver };
  /** Returns a partition's load in bytes a second. */
  readonly getWork: (id: StreamId) => number;
  readonly nodeId: number;
  readonly logger: Logger;
}

export interface DepartureOptions extends Giver {
  /** Resolves with true when this broker no longer stores another broker's WAL replica, or with false if that took too long. */
  readonly whenReleased: Promise<boolean>;
  /**
   * Resolves when the partition moves that were already running when the shutdown began have ended. The shutdown waits for them, because a
   * partition cannot be in two moves at once.
   */
  readonly underWay: Promise<unknown>;
  /**
   * After its last partition has moved, the broker keeps running for `forMs`, so that clients can learn the new leaders from it. It stays
   * longer while `isAwaited` returns true. In either case it stops waiting at `untilMs` on the monotonic clock.
   */
  readonly linger: { readonly forMs: number; readonly untilMs: number; readonly isAwaited?: (() => boolean) | undefined };
  readonly clock: Clock;
  /**
   * Ends the background work that needs the other brokers. It is called before this broker leaves the cluster, because they reject its
   * requests afterwards.
   */
  readonly beforeLeaving?: (() => Promise<void>) | undefined;
}

export interface ReleaseOptions extends Pick<DepartureOptions, "metadata" | "nodeId" | "clock"> {
  readonly holder: Pick<RegionHolder, "releaseHolder">;
}

/**
 * The maximum number of times that a stopping broker tries to hand over all its partitions. Once may not be enough, because other brokers
 * may move partitions to it meanwhile, and topics may be created.
 */
const MAX_ROUNDS = 10;
const CHECK_EVERY_MS = 200;

export const MARK_WITHIN_MS = 5_000;

/**
 * Hands all partitions over and leaves the cluster. Returns false if this broker keeps partitions, because no other broker stays or the
 * object store is unavailable. Its registration has not ended then.
 */
export async function depart(options: DepartureOptions): Promise<boolean> {
  const { metadata, peers, logger, whenReleased, underWay } = options;
  peers.isDraining = true;
  markInBackground(options);
  try {
    await underWay;
    const waitedMs = await awaitReachedReceiver(options);
    for (let round = 0; round < MAX_ROUNDS && listAnswering(options).length > 0; round++) {
      if (!isEmpty(options) && !hasReceivers(options)) break;
      // The hand-over may pause partitions for all the remaining time, because the broker stops in any case. If one slow PUT aborted the
      // hand-over, clients would wait for a failover instead.
      await handOverAll(options, () => true, options.linger.untilMs - options.clock.monotonicMs());
      await linger(options, waitedMs);
      if (!(await whenReleased)) break;
      if (options.beforeLeaving !== undefined && isEmpty(options)) await options.beforeLeaving();
      if (isEmpty(options) && (await metadata.leave("drained")) === undefined) return true;
    }
  } catch (error) {
    if (!(error instanceof Trouble)) throw error;
    logger.warn("broker.keeps-partitions", `this stopping broker could not hand its partitions over to other brokers: ${error.message}`, {
      code: error.code,
    });
  }
  await whenReleased;
  return false;
}

/**
 * Delays the hand-over of a stopping broker's partitions while every possible target is cordoned as `unproven`, which means that its
 * advertised address does not work yet. It waits until `linger.untilMs` at most, and returns how long it has waited.
 */
async function awaitReachedReceiver(options: DepartureOptions): Promise<number> {
  const { metadata, clock, logger } = options;
  const isUnproven = (id: number): boolean => hasMark(metadata.image, metadata.image.getBroker(id)!, "unproven");
  const mustWait = (): boolean =>
    !isEmpty(options) && hasReceivers(options) && listReceivers(options).every(isUnproven) && clock.monotonicMs() < options.linger.untilMs;
  if (!mustWait()) return 0;
  const beganMs = clock.monotonicMs();
  const message = "the broker keeps its partitions for a few more seconds, because clients cannot reach the other brokers yet";
  logger.info("broker.leave-waits", message, { cause: "unproven" });
  while (mustWait()) await clock.sleep(CHECK_EVERY_MS);
  return clock.monotonicMs() - beganMs;
}

async function linger(options: DepartureOptions, waitedMs: number): Promise<void> {
  const { clock } = options;
  const { forMs, isAwaited } = options.linger;
  const untilMs = options.linger.untilMs + waitedMs;
  const endMs = Math.min(clock.monotonicMs() + forMs, untilMs);
  const getLeftMs = (): number => (isAwaited?.() === true ? untilMs : endMs) - clock.monotonicMs();
  while (getLeftMs() > 0 && isEmpty(options) && hasReceivers(options)) {
    await clock.sleep(Math.min(CHECK_EVERY_MS, Math.ceil(getLeftMs())));
  }
}

/** Hands over all partitions once, the largest first, while `mayGoOn` returns true. Returns how many have moved. Rejects with a Trouble. */
export async function handOverAll(giver: Giver, mayGoOn: () => boolean, freezeLimitMs?: number): Promise<number> {
  const { owned, getWork } = giver;
  const ids = Array.from(owned.ownership.list(), (id) => ({ id, work: getWork(id) }))
    .sort((left, right) => right.work - left.work)
    .map(({ id }) => id);
  let movedCount = 0;
  for (let first = 0; first < ids.length && mayGoOn() && hasReceivers(giver); first += BATCH_PARTITIONS) {
    movedCount += (await owned.handOver.handOver(ids.slice(first, first + BATCH_PARTITIONS), { getWork, freezeLimitMs })).moved.length;
  }
  return movedCount;
}

export function isEmpty({ owned }: Giver): boolean {
  return owned.ownership.list().next().done === true;
}

export function hasReceivers(giver: Giver): boolean {
  return listReceivers(giver).length > 0;
}

export function listReceivers(giver: Giver): readonly number[] {
  const { metadata, peers } = giver;
  const { image } = metadata;
  return listAnswering(giver).filter((id) => peers.getState(id)?.isDraining !== true && !isLeaving(image, image.getBroker(id)!));
}

function listAnswering({ metadata, peers, nodeId }: Giver): readonly number[] {
  return listPeers(metadata.image, nodeId)
    .map((peer) => peer.nodeId)
    .filter((id) => isAnswering(peers.getState(id)));
}

/**
 * Cordons this broker as `leaving`, without waiting for the write to the metadata log. No wait is needed, because its pings already say
 * that it is draining, so other brokers move no partitions to it.
 */
function markInBackground(giver: Giver): void {
  const own = getOwnRegistration(giver);
  if (!hasReceivers(giver) || isLeaving(giver.metadata.image, own)) return;
  giver.metadata.mark(own, "leaving", MARK_WITHIN_MS).catch(ignoreTrouble);
}

/**
 * Waits for the other brokers' WAL replicas on this broker to move away. Returns false if the metadata log still lists one after
 * `withinMs`. This broker then cannot leave the cluster, and is only recorded as stopped.
 */
export async function releaseReplicas({ metadata, holder, nodeId, clock }: ReleaseOptions, withinMs: number): Promise<boolean> {
  const timeout = new CallTimeout(clock, withinMs, undefined);
  await holder.releaseHolder(timeout.signal);
  timeout.dispose();
  return listHeldBy(metadata.image.remoteWals(), nodeId).length === 0;
}

/**
 * The graceful shutdown of one broker of a running cluster. The broker first hands over its partitions. It keeps serving meanwhile, so
 * clients switch to the new leaders without an error. Then it ends its registration, and only after that does it refuse connections. If it
 * stores WAL replicas of other brokers, those brokers move them elsewhere during the shutdown.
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
   * Resolves when the partition moves that were already running when the shutdown began have ended, because a partition cannot be in two
   * moves at once. It also covers the address changes of this broker's relay.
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
 * Hands over all partitions, and leaves the cluster. Returns false if this broker still has partitions, because no other broker remains or
 * the object store is unavailable. The broker then stays registered.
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
      // The hand-over may pause the partitions for all the time that the shutdown has left, because the broker stops in any case. With a
      // shorter limit, one slow PUT could abort the hand-over, and clients would have to wait for a failover.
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
 * Delays a stopping broker's hand-over while none of the possible new leaders has a working advertised address yet. Such brokers are
 * cordoned with the reason `unproven`. It waits until `linger.untilMs` at most, and returns how long it has waited.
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

/**
 * Tries once to hand over each partition, starting with the busiest. It stops early if `mayGoOn` returns false. Returns how many partitions
 * have moved. An operational failure rejects with a `Trouble` error.
 */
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
 * Cordons this broker with the reason `leaving`, so that it gets no new partitions. It does not wait for that write to the metadata log.
 * The other brokers already know from this broker's pings that it is draining, and move no partitions to it.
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

/**
 * The first step of a failover: decides from where the failed broker's WAL is read, and establishes that the broker may be fenced.
 *
 * A WAL without a remote replica is read from its device. Its broker may be fenced if the device's lock is free.
 *
 * A WAL with a remote replica (*side*) is read from every replica that can be reached. Its broker may be fenced in three cases:
 * - The broker that ordered this failover has found it dead (the *verdict*).
 * - The lock of its device is free.
 * - It has not responded in time to a *suspicion*, which is a metadata log entry that asks it for a sign of life.
 *
 * README.md has a table of all cases, by caller, lock and side.
 */
import { assert } from "../base/assert.ts";
import { mistake, Trouble } from "../base/trouble.ts";
import { askListeners } from "../broker/start/peer-check.ts";
import { isWalReachable } from "../config/wal-kinds.ts";
import type { TakeoverClaim } from "../controller/changes.ts";
import { changedTrouble } from "../controller/registration.ts";
import { isRunning } from "../metadata/broker-status.ts";
import { allows } from "../metadata/cluster-format.ts";
import { getAttemptTimeoutMs, isGivenUp } from "../metadata/takeovers/remote-wals.ts";
import type { RemoteWal } from "../metadata/takeovers/takeover-state.ts";
import { describeSide } from "../storage/wal/sides/wal-side.ts";
import { RemoteSources, type RemoteStep } from "./remote-sources.ts";
import { awaitOtherSide, type SideWaitStep } from "./side-wait.ts";
import { reachDevice, reachNothing, type WalSource } from "./wal-sources.ts";

export interface TakeoverPlan {
  /** The replicas from which the WAL is read. There is at least one. If the broker's own device is among them, it comes first. */
  readonly sources: readonly WalSource[];
  /**
   * The WAL replica that will be read, and the evidence that its broker has failed. The controller checks both before it fences that
   * broker. It is undefined for a WAL without a remote replica.
   */
  readonly claim: TakeoverClaim | undefined;
  /**
   * The failed broker's WAL. It is set only if no lock proves that the broker has stopped. That happens only for a WAL with a remote
   * replica, when this process has not locked the device, or when the device may be only a copy.
   */
  readonly unlocked?: RemoteWal;
}

export interface PlanStep extends RemoteStep, Pick<SideWaitStep, "onSideWait"> {
  readonly machineId: string;
  /** The broker epoch that this process got in an earlier try at recovering the same failed broker's WAL, if there was such a try. */
  readonly ownEpoch: number | undefined;
  /** A failover that has reached only one of a WAL's replicas waits at most this long for the other (`takeover.side.wait.ms`). */
  readonly sideWaitMs: number;
  /**
   * Reports that the failover is still waiting for a replica of the failed broker's WAL, and is called repeatedly. The failover runs in a
   * child process of another broker, and that broker kills the process if it reports no progress.
   */
  readonly onWaiting: () => void;
  /** Makes the reads of a replica count as progress of the failover (`progress-reports.ts`). */
  readonly watch: (source: WalSource) => WalSource;
}

/**
 * The error code with which a failover ends if the supposedly failed broker turns out to be alive. The same code reports that another
 * process has locked a WAL device.
 */
export const BROKER_LIVES = "wal-device-busy";

/**
 * How long a broker that is suspected of having failed gets to respond through the metadata log. It applies if this process has never been
 * connected to that broker. The time is long because a broker that is alone in its cluster reads the log only every 4 s.
 */
export const STRANGER_WAIT_MS = 10_000;
/**
 * How long this process waits for another process's stalled failover before it takes that failover over. It applies if this process has
 * locked the failed broker's WAL device. Only one process can hold that lock, so two cannot keep replacing each other.
 */
const DEVICE_PATIENCE_MS = 10_000;
const LISTENER_WAIT_MS = 1_500;
const POLL_MS = 100;

/**
 * Prepares a failover: opens the failed broker's WAL, and checks that it is safe to fence that broker. Rejects with BROKER_LIVES if the
 * broker is alive. Rejects with REGISTRATION_CHANGED if the broker's registration has changed meanwhile, and the caller must then start
 * over. Also rejects if the WAL is unreachable.
 */
export async function planTakeover(step: PlanStep): Promise<TakeoverPlan> {
  const { image, broker, order } = step;
  const remoteWal = image.getRemoteWal(broker.walId);
  const devicePlace = findDevicePlace(step);
  if (remoteWal === undefined) {
    if (devicePlace === undefined) throw unreachable(step, image.getMember(broker.nodeId)?.walPlace ?? "place unknown");
    // A failover first checks that the broker is really down, and only then locks its WAL device. Locking first would hold up a broker that
    // is just starting.
    if (order.doubtsDevice === true && mayRun(step)) await refuseLiving(step);
    return { sources: [await reachDevice(step, devicePlace)], claim: undefined };
  }
  const device = devicePlace === undefined ? undefined : await tryReachDevice(step, devicePlace);
  if (device === undefined && order.verdict?.needsFreeLock === true)
    throw mistake(BROKER_LIVES, `broker ${broker.nodeId} may be alive: its device cannot be locked here; nothing was changed`);
  const remote = new RemoteSources(step, remoteWal);
  const isEmpty = image.getWal(remoteWal.walId)?.walEpoch === 0 || !image.hasPartitionsOf(remoteWal.walId);
  const reached = isEmpty ? [await reachNothing(step)] : [...(device === undefined ? [] : [device]), ...(await remote.reachMore())];
  if (reached.length === 0) throw remote.trouble ?? unreachable(step, describeSide(remoteWal.side));
  const isRepeat = broker.brokerEpoch === step.ownEpoch;
  let suspicionSlot = isRepeat ? undefined : order.verdict?.suspicionSlot;
  if (order.verdict === undefined && !isRepeat) {
    await yieldToAttempt(step, remoteWal, device !== undefined);
    if ((device === undefined || order.doubtsDevice === true) && mayRun(step)) suspicionSlot = await suspectAndWait(step);
  }
  const pause = (forMs: number): Promise<void> => watchLog(step, () => forMs).then(step.onWaiting);
  const mostMs = remote.isGone && device !== undefined ? 0 : step.sideWaitMs;
  const reachMore = async (): Promise<readonly WalSource[]> => (await remote.reachMore()).map(step.watch);
  const sources = await awaitOtherSide(reached.map(step.watch), { ...step, remoteWal, mostMs, reachMore, pause });
  // The failover request (`claim`) names the replica from which the failed broker's WAL will be read. The controller rejects the request if
  // that broker has meanwhile begun to write to another replica.
  const claim = { source: sources.at(-1)!.claim, suspicionSlot, recoveringBroker: order.verdict?.recoveringBroker };
  // If a remote replica is read, the failover request (`claim`) must name it. Only then does the controller check that it is still the
  // WAL's current replica.
  assert(
    claim.source.kind === "side" || sources.every((each) => each.claim.kind !== "side"),
    "a takeover reads a side that it does not claim",
  );
  assert(claim.source.kind !== "none" || isEmpty, "a WAL with partitions is taken for empty", remoteWal.walId);
  return { sources, claim, ...(device === undefined || order.doubtsDevice === true ? { unlocked: remoteWal } : {}) };
}

function findDevicePlace({ image, broker, order, machineId }: PlanStep): string | undefined {
  const member = image.getMember(broker.nodeId);
  return order.devicePlace ?? (member !== undefined && isWalReachable(member, machineId) ? member.walPlace : undefined);
}

/**
 * Locks the failed broker's WAL device. Returns undefined if the device cannot be opened.
 * If another process holds the lock, the WAL's owner seems to be alive, so this rejects. But if a running broker has already declared the
 * owner failed, this returns undefined. A suspended process, for example, has failed but keeps its lock.
 */
async function tryReachDevice(step: PlanStep, place: string): Promise<WalSource | undefined> {
  try {
    return await reachDevice(step, place);
  } catch (error) {
    if (!(error instanceof Trouble) || (error.code === BROKER_LIVES && step.order.verdict === undefined)) throw error;
    return undefined;
  }
}

function mayRun({ world, image, broker }: PlanStep): boolean {
  const member = image.getMember(broker.nodeId);
  return isRunning(broker) && (member === undefined || world.neighbours.readCondition(member) !== "gone");
}

/** If another process is already failing over this broker, waits for as long as that process makes progress. */
async function yieldToAttempt(step: PlanStep, { attempt }: RemoteWal, hasDevice: boolean): Promise<void> {
  // Do not wait for the earlier attempt if no running broker ordered it and this process has locked the WAL device. The failed broker ran
  // that attempt itself, after a restart on the device. Its process must have ended, because it would otherwise still hold the lock.
  if (attempt === undefined || isGivenUp(attempt, step.broker) || (hasDevice && attempt.recoveringBroker === undefined)) return;
  const mostMs = hasDevice ? DEVICE_PATIENCE_MS : Number.POSITIVE_INFINITY;
  const getBroker = (nodeId: number) => step.cluster.image.getBroker(nodeId);
  await watchLog(step, () => Math.min(mostMs, getAttemptTimeoutMs(attempt, getBroker)));
}

/**
 * Checks that a broker is really down before its WAL is recovered, and rejects if it is alive. The check connects to the broker's
 * listeners, and asks the broker to respond through the metadata log. It is used for WALs without a remote replica. It precedes a
 * migration, and a cluster below format 6 cannot store that request.
 */
async function refuseLiving(step: PlanStep): Promise<void> {
  const { world, image, broker } = step;
  const findings = await askListeners({ clusterId: image.clusterId, ...broker }, world, LISTENER_WAIT_MS);
  if (findings.some(({ state }) => state === "same-node")) throw alive(broker.nodeId, "it responds at its address");
  if (allows(image, "sides")) await suspectAndWait(step);
}

/**
 * Writes a metadata log entry that suspects the broker of having failed, and waits 10 s for the broker to respond. Returns the number of
 * that entry if the broker stays silent, and rejects if it responds.
 */
async function suspectAndWait(step: PlanStep): Promise<number> {
  const { world, cluster, broker } = step;
  const { nodeId, brokerEpoch } = broker;
  const message = `broker ${nodeId} may still run; it is taken over (failed over) unless it responds within ${STRANGER_WAIT_MS} ms`;
  world.logger.info("takeover.waiting", message, { peer: nodeId });
  const slot = await cluster.suspect({ nodeId, brokerEpoch, senderNodeId: nodeId, reachedCount: 0 });
  const isOpen = (): boolean => slot !== undefined && cluster.image.getSuspicion(nodeId)?.slot === slot;
  await watchLog(step, () => (isOpen() ? STRANGER_WAIT_MS : 0));
  if (slot !== undefined && isOpen()) return slot;
  throw alive(nodeId, "it has responded through the metadata log");
}

function alive(nodeId: number, proof: string): Trouble {
  return mistake(
    BROKER_LIVES,
    `broker ${nodeId} is alive: ${proof}`,
    "stop that broker first; a volume here can only be a copy of its own",
  );
}

/**
 * Waits until the metadata log has been quiet for `getWaitMs()`, meaning that nothing was written under the failed broker's node id.
 * Rejects if that broker registers again or is fenced.
 */
async function watchLog({ world, cluster, broker }: PlanStep, getWaitMs: () => number): Promise<void> {
  const { clock } = world;
  let [sinceMs, { lastSequence }] = [clock.monotonicMs(), broker];
  for (;;) {
    const now = cluster.previous;
    if (now?.brokerEpoch !== broker.brokerEpoch || now.isFenced) throw changedTrouble(broker.nodeId);
    if (now.lastSequence !== lastSequence) [sinceMs, lastSequence] = [clock.monotonicMs(), now.lastSequence];
    if (clock.monotonicMs() - sinceMs >= getWaitMs()) return;
    await clock.sleep(POLL_MS);
    await cluster.reach(cluster.image.slot + 1);
  }
}

function unreachable({ broker }: PlanStep, place: string): Trouble {
  return mistake(
    "wal-not-reachable",
    `the WAL ${broker.walId} of broker ${broker.nodeId} (${place}) cannot be reached from this machine`,
    "start the broker again where its WAL is, or attach its volume here and name it with --device",
  );
}

/**
 * The first step of a failover: decides from where the failed broker's WAL is read, and proves that the broker may be fenced.
 *
 * | WAL                | Read from                      | The broker may be fenced because                            |
 * |--------------------|--------------------------------|-------------------------------------------------------------|
 * | device only        | the device                     | the device's lock is free                                   |
 * | with a remote side | every side that can be reached | of a recovering broker's verdict, a free lock, or an open suspicion |
 */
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
import { awaitOtherSide } from "./side-wait.ts";
import { reachDevice, reachNothing, type WalSource } from "./wal-sources.ts";

export interface TakeoverPlan {
  /** At least one. A device comes first. */
  readonly sources: readonly WalSource[];
  /** Undefined for a device-only WAL. */
  readonly claim: TakeoverClaim | undefined;
}

export interface PlanStep extends RemoteStep {
  readonly machineId: string;
  /** The epoch of this process's own attempt before this one. */
  readonly ownEpoch: number | undefined;
  /** `takeover.side.wait.ms` */
  readonly sideWaitMs: number;
  /** Called during a wait for a side, so that a recovering broker does not take this process for stalled. */
  readonly onWaiting: () => void;
}

/** The code of the Trouble for a broker that lives. It is the one of a lock that is held. */
export const BROKER_LIVES = "wal-device-busy";

/** A process that has never reached the suspect gives it so long to answer. A lone broker reads the log only every 4 s. */
export const STRANGER_WAIT_MS = 10_000;
/** The process that has the device waits no longer for another attempt. Only one has it, so two cannot keep replacing each other. */
const DEVICE_PATIENCE_MS = 10_000;
const LISTENER_WAIT_MS = 1_500;
const POLL_MS = 100;

/** Rejects with a Trouble: BROKER_LIVES, REGISTRATION_CHANGED when the plan must be made again, or why the WAL cannot be reached. */
export async function planTakeover(step: PlanStep): Promise<TakeoverPlan> {
  const { image, broker, order } = step;
  const remoteWal = image.getRemoteWal(broker.walId);
  const devicePlace = findDevicePlace(step);
  if (remoteWal === undefined) {
    if (devicePlace === undefined) throw unreachable(step, image.getMember(broker.nodeId)?.walPlace ?? "place unknown");
    // Before the lock, which would hold up a broker that is just starting.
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
  const sources = await awaitOtherSide(reached, { ...step, remoteWal, mostMs, reachMore: () => remote.reachMore(), pause });
  // The controller rejects the claim of a side if the log lists another one by then.
  return { sources, claim: { source: sources.at(-1)!.claim, suspicionSlot, recoveringBroker: order.verdict?.recoveringBroker } };
}

function findDevicePlace({ image, broker, order, machineId }: PlanStep): string | undefined {
  const member = image.getMember(broker.nodeId);
  return order.devicePlace ?? (member !== undefined && isWalReachable(member, machineId) ? member.walPlace : undefined);
}

/** A recovering broker may take over a process that holds its lock, such as a stopped one. */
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

/** An attempt that is under way comes first. */
async function yieldToAttempt(step: PlanStep, { attempt }: RemoteWal, hasDevice: boolean): Promise<void> {
  // An attempt without a recovering broker was that of an earlier start on this device, and would still have its lock.
  if (attempt === undefined || isGivenUp(attempt, step.broker) || (hasDevice && attempt.recoveringBroker === undefined)) return;
  const mostMs = hasDevice ? DEVICE_PATIENCE_MS : Number.POSITIVE_INFINITY;
  const getBroker = (nodeId: number) => step.cluster.image.getBroker(nodeId);
  await watchLog(step, () => Math.min(mostMs, getAttemptTimeoutMs(attempt, getBroker)));
}

/** For a device-only WAL. An older cluster format has no suspicions, so only the broker's listeners can be asked there. */
async function refuseLiving(step: PlanStep): Promise<void> {
  const { world, image, broker } = step;
  const findings = await askListeners({ clusterId: image.clusterId, ...broker }, world, LISTENER_WAIT_MS);
  if (findings.some(({ state }) => state === "same-node")) throw alive(broker.nodeId, "it responds at its address");
  if (allows(image, "sides")) await suspectAndWait(step);
}

/** Returns the slot of the suspicion that has stayed open. */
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

/** Resolves when the log has shown no request of the broker for `getWaitMs()`. Rejects if its registration has changed or ended. */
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

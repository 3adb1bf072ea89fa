/**
 * Failover (*evacuation*): recovers a failed broker's WAL, and gives its partitions to running brokers.
 * Every kind of WAL takes this path:
 *
 * 1. Open the WAL, and establish that its broker may be fenced (`takeover-plan.ts`). If either fails, nobody is fenced.
 * 2. Fence the broker by registering under its node id. If it had epoch 40 and the registration is entry 57 of the metadata log, the
 *    controller rejects every later request with epoch 40.
 * 3. Stop all writes to the WAL's replicas (seal its *sides*). Scan them from the last uploaded position, and record where they end
 *    (`side-reading.ts`). Nothing is appended.
 * 4. Upload the records that only the WAL has, and reassign the partitions, a group at a time.
 * 5. Unregister the broker. A WAL with a remote replica is never used again after that. Partitions that no broker could take wait for the
 *    next one that starts.
 *
 * An evacuation runs in a process of its own (`weir wal evacuate`), so a record that crashes the recovery crashes no serving broker.
 * The exception is a partition with a large producer state, whose batches only its new leader replays (`partition/opening/stateless-tail.ts`).
 * During an outage of the object store the process releases the WAL, because its broker may be restarted. The evacuation then starts over.
 * After any other failure the process records in the metadata log that it gives up, so that the next attempt need not wait for a timeout.
 */
import { assert } from "../base/assert.ts";
import { keepTrouble, messageOf, mistake, nonRetryable, reportTrouble, Trouble, type TroubleReport } from "../base/trouble.ts";
import { saveRemains } from "../broker/search/save-remains.ts";
import { StepTimes } from "../broker/step-times.ts";
import { Undo } from "../broker/undo.ts";
import type { World } from "../broker/world.ts";
import type { Config } from "../config/config.ts";
import type { BrokerMetadata } from "../controller/broker-metadata.ts";
import type { Relay } from "../controller/controller-client.ts";
import type { OpenedCluster } from "../controller/open-cluster-metadata.ts";
import { REGISTRATION_CHANGED } from "../controller/registration.ts";
import type { EvacuationOrder } from "../machine/evacuation-order.ts";
import type { EvacuationNews, EvacuationStatus, SideWait } from "../machine/evacuator-process.ts";
import { hasLeft } from "../metadata/broker-status.ts";
import type { BrokerState } from "../metadata/entities.ts";
import type { ClusterImage } from "../metadata/image.ts";
import type { StreamId, WalPosition } from "../storage/types.ts";
import { noteWalEnd } from "../storage/wal/sides/wal-ends.ts";
import type { WalDevice } from "../storage/wal/wal-device.ts";
import { type ActingBroker, actAsBroker } from "./act-as-broker.ts";
import { announceTakeover } from "./announce-takeover.ts";
import { handOverInWaves, handOverSingly } from "./evacuation-waves.ts";
import { getStartRetry } from "./existing-cluster.ts";
import { OutageWatch, STORE_STALLED } from "./outage-watch.ts";
import { ProgressReports } from "./progress-reports.ts";
import { sealSources } from "./side-reading.ts";
import { Standby } from "./standby.ts";
import { BROKER_LIVES, planTakeover, type TakeoverPlan } from "./takeover-plan.ts";

export interface EvacuationResult {
  readonly movedCount: number;
  readonly tookMs: number;
  /** The duration of each step of the failover, in milliseconds, by the step's name. */
  readonly steps: Readonly<Record<string, number>>;
}

export interface EvacuationOptions {
  /** Called with each new entry of the metadata log, because that entry may give partitions new leaders. */
  readonly onSlot?: (news: EvacuationNews) => void;
  /** Called while the failover waits for the WAL's second replica, and with the cause of each failure. */
  readonly onStatus?: (status: EvacuationStatus) => void;
  /**
   * A reader of the metadata log that has loaded most of it in advance, so that the failover starts faster. The failover closes this
   * reader.
   */
  readonly standby?: Standby;
  /**
   * Forwards a request to the controller through the broker that started this recovery process. It is used only when the failover reads a
   * remote WAL replica.
   */
  readonly relay?: Relay;
}

/** What this process remembers between its attempts at a failover: the broker epoch under which it last registered. */
interface Attempts {
  ownEpoch: number | undefined;
}

/**
 * The pause between two attempts to fail over a broker. That broker's WAL is unlocked during the pause, so the broker can take it back if
 * it has restarted. A restarted broker tries to lock its WAL ten times in this period.
 */
const ATTEMPT_PAUSE_MS = 1_000;
/**
 * From the attempt with this number on, a failover that keeps failing becomes more careful. It recovers the partitions that have records in
 * the WAL one by one. It also skips a temporarily unreadable WAL replica if another one can be read.
 */
const CAREFUL_FROM_ATTEMPT = 3;
const INCOMPLETE = "evacuation-incomplete";
const FENCED_EXIT_CODE = 70;
const REPEATED_CODES = [STORE_STALLED, REGISTRATION_CHANGED];

/**
 * Recovers a failed broker's WAL and reassigns its partitions. `config` may be that of any broker of the cluster. Rejects with a Trouble,
 * whose code is BROKER_LIVES if the broker is alive.
 */
export async function evacuate(
  config: Config,
  world: World,
  order: EvacuationOrder,
  { onSlot = () => {}, onStatus = () => {}, standby = new Standby(world), relay = async () => undefined }: EvacuationOptions = {},
): Promise<EvacuationResult> {
  const { nodeId } = order;
  const attempts: Attempts = { ownEpoch: undefined };
  for (let reader = standby; ; reader = new Standby(world)) {
    try {
      return await attempt({ config, world, order, attempts, onSlot, onStatus, relay, standby: reader });
    } catch (error) {
      if (!(error instanceof Trouble)) throw error;
      if (error.code !== BROKER_LIVES && error.code !== REGISTRATION_CHANGED) onStatus({ kind: "trouble", trouble: reportFailure(error) });
      if (!REPEATED_CODES.includes(error.code)) throw error;
      // When broker A finds broker B dead, A starts this child process to recover B's WAL. If B's registration has changed since then, B
      // may be alive again. So this process gives up instead of retrying, and A checks B again.
      if (error.code === REGISTRATION_CHANGED && order.verdict !== undefined) throw overtaken(nodeId);
      const message = `the WAL of broker ${nodeId} is released, and its failover begins again: ${error.message}`;
      world.logger.warn("takeover.interrupted", message, { peer: nodeId, code: error.code });
    }
    await world.clock.sleep(ATTEMPT_PAUSE_MS);
  }
}

interface AttemptStep extends Required<EvacuationOptions> {
  readonly config: Config;
  readonly world: World;
  readonly order: EvacuationOrder;
  readonly attempts: Attempts;
}

async function attempt(step: AttemptStep): Promise<EvacuationResult> {
  const { config, world, order, attempts, onSlot, onStatus, standby } = step;
  const { nodeId, verdict } = order;
  const startedMs = world.clock.monotonicMs();
  const steps = new StepTimes(world.clock);
  const undo = new Undo();
  const outcome = { hasFailed: false };
  try {
    undo.push(() => standby.close());
    const cluster = await standby.openAs(nodeId);
    const { image, previous: broker } = cluster;
    if (broker === undefined) throw mistake("broker-unknown", `node.id=${nodeId} is not registered in cluster ${image.clusterId}`);
    const isDeviceOnly = image.getWal(broker.walId) !== undefined && image.getRemoteWal(broker.walId) === undefined;
    if (order.doubtsDevice === true && !isDeviceOnly) await saveRemains(order.devicePlace ?? "", cluster, world);
    if (isDone(image, broker)) return { movedCount: 0, tookMs: 0, steps: steps.fields };
    // The failover may proceed only if the broker still has the broker epoch in which it was found dead. If it has restarted since, it has
    // a new epoch and may be running with another WAL.
    const expectedEpoch = broker.brokerEpoch;
    if (verdict !== undefined && expectedEpoch !== verdict.brokerEpoch && expectedEpoch !== attempts.ownEpoch) throw overtaken(nodeId);
    steps.done("readLogMs");

    const { machineId } = world.describeProcess(config);
    const onWaiting = (): void => onSlot({ slot: cluster.image.slot });
    const progress = undo.add(new ProgressReports(world, onWaiting));
    const waiting = {
      sideWaitMs: config.getNumber("takeover.side.wait.ms"),
      onWaiting,
      watch: progress.watch,
      onSideWait: (wait: SideWait | undefined) => onStatus(wait === undefined ? { kind: "side-wait-over" } : { kind: "side-wait", wait }),
    };
    const plan = await planTakeover({ config, world, cluster, image, broker, order, machineId, undo, ...attempts, ...waiting });
    const movedCount = await takeOver({ ...step, cluster, broker, plan, progress, steps, undo, outcome });
    return { movedCount, tookMs: Math.round(world.clock.monotonicMs() - startedMs), steps: steps.fields };
  } catch (error) {
    outcome.hasFailed = !(error instanceof Trouble && REPEATED_CODES.includes(error.code));
    throw error;
  } finally {
    await undo.run();
  }
}

interface TakeOverStep extends AttemptStep {
  readonly cluster: OpenedCluster;
  readonly broker: BrokerState;
  readonly plan: TakeoverPlan;
  readonly progress: ProgressReports;
  readonly steps: StepTimes;
  readonly undo: Undo;
  readonly outcome: { readonly hasFailed: boolean };
}

/** Fences the broker, scans its WAL, reassigns its partitions and unregisters it. Returns how many partitions have moved. */
async function takeOver(step: TakeOverStep): Promise<number> {
  const { config, world, order, attempts, relay, cluster, broker, plan, progress, steps, undo, outcome } = step;
  const { nodeId, walId, brokerEpoch: expectedEpoch } = broker;
  const { sources, claim } = plan;
  const outage = undo.add(new OutageWatch(cluster.clusterStore, world));
  const member = cluster.image.getMember(nodeId);
  let isKnown = false;
  const wal = {
    header: sources[0]!.header,
    // To recover a failed broker's WAL, this process registers with the controller under that broker's node id. The registration says where
    // the WAL device is. It names the local device `order.devicePlace` if one was given, and otherwise the location that the failed broker
    // had registered.
    place: order.devicePlace ?? member?.walPlace ?? "",
    machineId: order.devicePlace === undefined ? member?.machineId : undefined,
    async seal(from: WalPosition): Promise<WalDevice> {
      // The failed broker must be fenced in the metadata log before its replica is closed to writes. The broker may still be running. If it
      // finds its replica in a bucket closed, it exits at once, without checking the metadata log.
      assert((attempts.ownEpoch ?? -1) > expectedEpoch, "a side is sealed before its owner is fenced", walId);
      const announcing = plan.unlocked && announceTakeover({ world, image: cluster.image }, plan.unlocked).catch(world.onBug);
      undo.push(() => announcing);
      const isPatient = !isCareful(cluster.image, walId);
      const sealed = await sealSources(sources, from, { world, mustSeal: order.doubtsDevice === true, isPatient });
      isKnown = sealed.isEndKnown;
      return sealed.device;
    },
  };
  const onRegistered = (metadata: BrokerMetadata): void => {
    attempts.ownEpoch = metadata.brokerEpoch;
    progress.report = () => metadata.reportProgress();
  };
  const onSlot = (news: EvacuationNews): void => step.onSlot({ ...news, attemptEpoch: attempts.ownEpoch });
  const isCurrent = (): boolean => cluster.previous?.brokerEpoch === attempts.ownEpoch;
  const getSignOff = () => ({ signOff: outcome.hasFailed && claim !== undefined && isCurrent() });
  const nowMs = world.clock.wallMs();
  const witness = order.witness && {
    nodeId: order.witness.nodeId,
    silentMs: nowMs - (order.witness.heardAtMs ?? nowMs),
    heardSlot: order.witness.heardSlot,
  };
  const registration = { expectedEpoch, takeover: claim, witness, relay: order.verdict && claim && relay, signal: outage.signal };
  const acting = await actAsBroker({ config, world, cluster, wal, ...registration, steps, onSlot, onRegistered, getSignOff }, undo);
  // The failover of a WAL without a remote replica has no time limit, because it holds the device's lock.
  if (claim !== undefined) progress.work = acting;
  const unlessEnded = <Value>(work: Promise<Value>): Promise<Value> => Promise.race([work, acting.fenced, outage.stalled]);
  const hasRecords = claim !== undefined && claim.source.kind !== "none";
  const noteEnd = () => noteWalEnd(cluster.clusterStore, walId, { position: acting.end, isKnown });
  const noting = hasRecords ? getStartRetry(world).run("noting the end of the WAL", noteEnd) : Promise.resolve();
  // If `isKnown` is false, the recovered WAL replica may lack the failed broker's last records, and the partitions' new leaders would reuse
  // their offsets. So the position at which recovery ended must be stored in the bucket before any partition is reassigned. If a more
  // complete replica turns up later, that position shows which records were missed.
  if (!isKnown) await unlessEnded(noting);
  const [movedCount] = await unlessEnded(Promise.all([handOverAll(acting, world), noting]));
  progress.close();
  steps.done("handOverMs");
  if (claim === undefined) await unlessEnded(acting.storage.commitPosition());
  const refusal = await acting.leave();
  const mayStay = claim !== undefined || order.mayLeaveUnassigned === true;
  if (refusal !== undefined && !(mayStay && (await unlessEnded(leaveUnassigned(acting)))))
    throw incomplete(nodeId, refusal, await unlessEnded(findDamage(acting)));
  steps.done("leaveMs");
  return movedCount;
}

function isCareful(image: ClusterImage, walId: string): boolean {
  return (image.getRemoteWal(walId)?.attempt?.count ?? 0) >= CAREFUL_FROM_ATTEMPT;
}

function isDone(image: ClusterImage, broker: BrokerState): boolean {
  return hasLeft(broker) || image.getRemoteWal(broker.walId)?.retiredSlot !== undefined;
}

/** Uploads the recovered records and reassigns all partitions of the failed broker. Returns how many partitions have moved. */
async function handOverAll({ storage, ownership, handOver, metadata }: ActingBroker, { random, logger }: World): Promise<number> {
  const ids = [...ownership.list()];
  const withTails = ids.filter((id) => storage.isRecovering(id));
  for (const id of storage.getRecoveredStreams())
    if (ownership.leaderEpochOf(id.topicId, id.partition) === undefined) storage.dropRecovered(id);
  assert(
    withTails.every((id) => storage.isRecovering(id)),
    "the tail of a partition is dropped before its hand-over",
  );
  const goesSingly = isCareful(metadata.image, metadata.wal.walId);
  const doubtful = goesSingly ? withTails : [];
  const onFailed = (id: StreamId, error: unknown): void => {
    if (error instanceof Trouble && error.exitCode === FENCED_EXIT_CODE) throw error;
    logger.error(
      "partition.open-failed",
      `the partition's records cannot be recovered from the failed broker's WAL, so it stays offline: ${messageOf(error)}`,
      { ...id },
    );
  };
  const others = goesSingly ? ids.filter((id) => !storage.isRecovering(id)) : ids;
  const movedCount =
    (await handOverInWaves(others, { handOver, storage })) + (await handOverSingly(doubtful, { handOver, storage, random, onFailed }));
  assert(movedCount <= ids.length, `${movedCount} of ${ids.length} partitions were handed over`);
  return movedCount;
}

/**
 * Uploads all recovered records and notes in the metadata log that the WAL is empty. The next broker that becomes ready can then take the
 * partitions. Returns false if some records are still only in the WAL.
 */
async function leaveUnassigned({ storage, ownership, metadata }: ActingBroker): Promise<boolean> {
  await storage.flushToObjects();
  if (!storage.isAllCommitted([...ownership.list()])) return false;
  await metadata.signOffEmpty();
  return true;
}

/**
 * Returns whether a partition failed to move to another broker because its records in the WAL are damaged. The move only logs its cause of
 * failure, so this function tries to open such partitions again to get the error.
 */
async function findDamage({ storage, ownership, partitions }: ActingBroker): Promise<boolean> {
  const unopened = [...ownership.list()].filter((id) => storage.isRecovering(id));
  for (const { topicId, partition } of unopened) {
    try {
      await partitions.open(topicId, partition);
    } catch (error) {
      return keepTrouble(error).code === "stream-damaged";
    }
  }
  return false;
}

function overtaken(nodeId: number): Trouble {
  return mistake(BROKER_LIVES, `broker ${nodeId} has responded, switched its WAL replica or registered again; nothing was changed`);
}

/**
 * Converts a failover's error into the report that `weir cluster` shows. Details about partitions are left out, because they name topics
 * that a user who describes the cluster may not be allowed to see.
 */
function reportFailure(trouble: Trouble): TroubleReport {
  const { code, cause } = trouble;
  if (code !== INCOMPLETE) return reportTrouble(trouble);
  if (cause instanceof Trouble) return { ...reportTrouble(cause), code };
  return { code, message: "some partitions could not be handed over", remedy: null, isRetryable: true };
}

function incomplete(nodeId: number, reason: string, isDamaged: boolean): Trouble {
  const remedy = "if a copy of that WAL is on a broker that is down, start that broker";
  return new Trouble({
    code: INCOMPLETE,
    cause: isDamaged ? nonRetryable("wal-damaged", "the records of some partitions are damaged", remedy) : undefined,
    message: `broker ${nodeId} cannot be unregistered: ${reason}`,
    remedy:
      "check that another broker runs and responds; no record is lost, and the evacuation can be repeated; if one WAL replica is damaged, start the broker that has the other one; records that no replica has are given up by `weir wal abandon --force`",
    retryable: true,
  });
}

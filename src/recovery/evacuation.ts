/**
 * Failover (*evacuation*): recovers a failed broker's WAL, and gives its partitions to running brokers. Every kind of WAL takes this path:
 *
 * 1. Reach the WAL, and find the reason to fence its broker (`takeover-plan.ts`). Otherwise nobody is fenced.
 * 2. Fence: register in that broker's name, which ends its epoch.
 * 3. Seal the WAL's sides, scan them from the committed position, and note where they end (`side-reading.ts`). Nothing is appended.
 * 4. Upload the tails and hand the partitions over, in waves.
 * 5. End the registration, which retires a WAL with a remote side. Partitions that nobody could take wait for a broker.
 *
 * An evacuation runs in a process of its own (`weir wal evacuate`), so records that cannot be recovered end no serving broker. During an
 * outage of the object store the WAL is released, because its broker may be started again. The evacuation then starts over. After
 * any other failure it signs off, so that the next attempt need not wait.
 */
import { assert } from "../base/assert.ts";
import { messageOf, mistake, Trouble } from "../base/trouble.ts";
import { StepTimes } from "../broker/step-times.ts";
import { Undo } from "../broker/undo.ts";
import type { World } from "../broker/world.ts";
import { saveReplicas } from "../cluster/replicas/found-replicas.ts";
import type { Config } from "../config/config.ts";
import { parseWal } from "../config/storage-urls.ts";
import type { Relay } from "../controller/controller-client.ts";
import { Rescue } from "../controller/gc/rescue.ts";
import type { OpenedCluster } from "../controller/open-cluster-metadata.ts";
import { REGISTRATION_CHANGED } from "../controller/registration.ts";
import type { EvacuationOrder } from "../machine/evacuation-order.ts";
import type { EvacuationNews } from "../machine/evacuator-process.ts";
import { hasLeft } from "../metadata/broker-status.ts";
import type { BrokerState } from "../metadata/entities.ts";
import type { ClusterImage } from "../metadata/image.ts";
import { isInUse } from "../metadata/takeovers/remote-wals.ts";
import type { StreamId, WalPosition } from "../storage/types.ts";
import { readHeader } from "../storage/wal/header-store.ts";
import { noteWalEnd } from "../storage/wal/sides/wal-ends.ts";
import type { WalDevice } from "../storage/wal/wal-device.ts";
import { hasRemoteSide } from "../storage/wal/wal-format.ts";
import { type ActingBroker, actAsBroker } from "./act-as-broker.ts";
import { handOverInWaves, handOverSingly } from "./evacuation-waves.ts";
import { getStartRetry } from "./existing-cluster.ts";
import { OutageWatch, STORE_STALLED } from "./outage-watch.ts";
import { sealSources } from "./side-reading.ts";
import { Standby } from "./standby.ts";
import { BROKER_LIVES, planTakeover, type TakeoverPlan } from "./takeover-plan.ts";

export interface EvacuationResult {
  readonly movedCount: number;
  readonly tookMs: number;
  /** Where the time went, by step. */
  readonly steps: Readonly<Record<string, number>>;
}

export interface EvacuationOptions {
  /** Called with each new slot of the metadata log, in which partitions may have new owners. */
  readonly onSlot?: (news: EvacuationNews) => void;
  /** Has read most of the log already. It is closed here. */
  readonly standby?: Standby;
  /** To the recovering broker. It is used only with a verdict, which needs a cluster format in which every controller accepts it. */
  readonly relay?: Relay;
}

/** What one process remembers from attempt to attempt. */
interface Attempts {
  ownEpoch: number | undefined;
}

/** Between two attempts. A broker that waits for its WAL asks for the lock ten times in this time. */
const ATTEMPT_PAUSE_MS = 1_000;
/** From this attempt on, the partitions that have a tail are opened one by one, and a side that fails is left out. */
const CAREFUL_FROM_ATTEMPT = 3;
const FENCED_EXIT_CODE = 70;
const REPEATED_CODES = [STORE_STALLED, REGISTRATION_CHANGED];

/** `config`: of any broker of the cluster. Rejects with a Trouble, BROKER_LIVES when the broker is alive. */
export async function evacuate(
  config: Config,
  world: World,
  order: EvacuationOrder,
  { onSlot = () => {}, standby = new Standby(world), relay = async () => undefined }: EvacuationOptions = {},
): Promise<EvacuationResult> {
  const { nodeId } = order;
  const attempts: Attempts = { ownEpoch: undefined };
  for (let reader = standby; ; reader = new Standby(world)) {
    try {
      return await attempt({ config, world, order, attempts, onSlot, relay, standby: reader });
    } catch (error) {
      if (!(error instanceof Trouble) || !REPEATED_CODES.includes(error.code)) throw error;
      // The recovering broker judges again.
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
  const { config, world, order, attempts, onSlot, standby } = step;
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
    // The proof holds for this registration only. The broker may have been started again with another WAL.
    const expectedEpoch = broker.brokerEpoch;
    if (verdict !== undefined && expectedEpoch !== verdict.brokerEpoch && expectedEpoch !== attempts.ownEpoch) throw overtaken(nodeId);
    steps.done("readLogMs");

    const { machineId } = world.describeProcess(config);
    const waiting = { sideWaitMs: config.getNumber("takeover.side.wait.ms"), onWaiting: () => onSlot({ slot: cluster.image.slot }) };
    const plan = await planTakeover({ config, world, cluster, image, broker, order, machineId, undo, ...attempts, ...waiting });
    const movedCount = await takeOver({ ...step, cluster, broker, plan, steps, undo, outcome });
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
  readonly steps: StepTimes;
  readonly undo: Undo;
  readonly outcome: { readonly hasFailed: boolean };
}

/** Steps 2 to 5. Returns how many partitions have moved. */
async function takeOver(step: TakeOverStep): Promise<number> {
  const { config, world, order, attempts, relay, cluster, broker, plan, steps, undo, outcome } = step;
  const { nodeId, walId, brokerEpoch: expectedEpoch } = broker;
  const { sources, claim } = plan;
  const outage = undo.add(new OutageWatch(cluster.clusterStore, world));
  const member = cluster.image.getMember(nodeId);
  let isKnown = false;
  const wal = {
    header: sources[0]!.header,
    // The registration keeps saying where the device is, unless this process has found it here.
    place: order.devicePlace ?? member?.walPlace ?? "",
    machineId: order.devicePlace === undefined ? member?.machineId : undefined,
    async seal(from: WalPosition): Promise<WalDevice> {
      const isPatient = !isCareful(cluster.image, walId);
      const sealed = await sealSources(sources, from, { world, mustSeal: order.doubtsDevice === true, isPatient });
      isKnown = sealed.isEndKnown;
      return sealed.device;
    },
  };
  const onRegistered = (brokerEpoch: number): void => {
    attempts.ownEpoch = brokerEpoch;
  };
  const onSlot = (news: EvacuationNews): void => step.onSlot({ ...news, attemptEpoch: attempts.ownEpoch });
  const isCurrent = (): boolean => cluster.previous?.brokerEpoch === attempts.ownEpoch;
  const getSignOff = () => ({ signOff: outcome.hasFailed && claim !== undefined && isCurrent() });
  const nowMs = world.clock.wallMs();
  const witness = order.witness && { nodeId: order.witness.nodeId, silentMs: nowMs - (order.witness.heardAtMs ?? nowMs) };
  const registration = { expectedEpoch, takeover: claim, witness, relay: order.verdict && claim && relay, signal: outage.signal };
  const acting = await actAsBroker({ config, world, cluster, wal, ...registration, steps, onSlot, onRegistered, getSignOff }, undo);
  const unlessEnded = <Value>(work: Promise<Value>): Promise<Value> => Promise.race([work, acting.fenced, outage.stalled]);
  const hasRecords = claim !== undefined && claim.source.kind !== "none";
  const noteEnd = () => noteWalEnd(cluster.clusterStore, walId, { position: acting.end, isKnown });
  const noting = hasRecords ? getStartRetry(world).run("noting the end of the WAL", noteEnd) : Promise.resolve();
  // Once a partition has a new owner, its offsets from that end on are assigned again.
  if (!isKnown) await unlessEnded(noting);
  const [movedCount] = await unlessEnded(Promise.all([handOverAll(acting, world), noting]));
  steps.done("handOverMs");
  if (claim === undefined) await unlessEnded(acting.storage.commitPosition());
  const refusal = await acting.leave();
  const mayStay = claim !== undefined || order.mayLeaveUnassigned === true;
  if (refusal !== undefined && !(mayStay && (await unlessEnded(leaveUnassigned(acting))))) throw incomplete(nodeId, refusal);
  steps.done("leaveMs");
  return movedCount;
}

/** An evacuated volume gets deleted, even with replicas or more than a takeover has recovered. True: records were rescued. */
export async function saveRemains(devicePlace: string, { image, clusterStore }: OpenedCluster, world: World): Promise<boolean> {
  // The lock proves that no holder writes to these copies.
  const device = await world.openWalDevice(parseWal(devicePlace, "--device"));
  try {
    const read = await readHeader(device, world.crc32c);
    if (read.kind !== "valid") return false;
    const { header } = read;
    const tools = { ...world, store: clusterStore };
    const hadReplicas = await saveReplicas(device, header, image, tools);
    const hasEnded = hasRemoteSide(header) && !isInUse(image.getRemoteWal(header.walId));
    return (hasEnded && (await new Rescue(tools).run({ device, header }, image))) || hadReplicas;
  } finally {
    await device.close();
  }
}

function isCareful(image: ClusterImage, walId: string): boolean {
  return (image.getRemoteWal(walId)?.attempt?.count ?? 0) >= CAREFUL_FROM_ATTEMPT;
}

function isDone(image: ClusterImage, broker: BrokerState): boolean {
  return hasLeft(broker) || image.getRemoteWal(broker.walId)?.retiredSlot !== undefined;
}

/** Returns how many partitions have moved. */
async function handOverAll({ storage, ownership, handOver, metadata }: ActingBroker, { random, logger }: World): Promise<number> {
  for (const id of storage.getRecoveredStreams())
    if (ownership.leaderEpochOf(id.topicId, id.partition) === undefined) storage.dropRecovered(id);
  const ids = [...ownership.list()];
  const goesSingly = isCareful(metadata.image, metadata.wal.walId);
  const doubtful = goesSingly ? ids.filter((id) => storage.isRecovering(id)) : [];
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
    (await handOverInWaves(others, { handOver, storage })) + (await handOverSingly(doubtful, { handOver, random, onFailed }));
  assert(movedCount <= ids.length, `${movedCount} of ${ids.length} partitions were handed over`);
  return movedCount;
}

/** The next broker that serves gets the partitions. False: some of their records are still in the WAL alone. */
async function leaveUnassigned({ storage, ownership, metadata }: ActingBroker): Promise<boolean> {
  await storage.flushToObjects();
  if (!storage.isAllCommitted([...ownership.list()])) return false;
  await metadata.signOffEmpty();
  return true;
}

function overtaken(nodeId: number): Trouble {
  return mistake(BROKER_LIVES, `broker ${nodeId} has responded, switched its WAL replica or registered again; nothing was changed`);
}

function incomplete(nodeId: number, reason: string): Trouble {
  return new Trouble({
    code: "evacuation-incomplete",
    message: `broker ${nodeId} cannot be unregistered: ${reason}`,
    remedy:
      "check that another broker runs and responds, and see the lines before this one; no record is lost, and the evacuation can be repeated; if one WAL replica is damaged, start the broker that has the other one; records that no replica has are given up by `weir wal abandon --force`",
    retryable: true,
  });
}

/**
 * Gives the partitions of a dead broker to the living ones. It recovers the WAL in that broker's name, uploads the tail, hands every
 * partition over, and ends the registration. A restart of that broker and a drain would do the same, but with clients.
 *
 * The lock of the WAL is the proof of death, so it is taken first. A WAL is never created or formatted here, and it must be the one that
 * the metadata log names. An evacuation runs in a process of its own (`weir wal evacuate`), so records that cannot be recovered end no
 * serving broker.
 *
 * During an outage of the object store the WAL is released, because its broker may be started again. The evacuation then starts over.
 */
import { assert } from "../base/assert.ts";
import { Trouble } from "../base/trouble.ts";
import { StepTimes } from "../broker/step-times.ts";
import { Undo } from "../broker/undo.ts";
import type { World } from "../broker/world.ts";
import type { Config } from "../config/config.ts";
import { parseWal } from "../config/places.ts";
import { isWalReachable } from "../config/wal-kinds.ts";
import type { OpenedCluster } from "../controller/open-cluster-metadata.ts";
import { REGISTRATION_CHANGED } from "../controller/registration.ts";
import { findRemoteWalTrouble } from "../machine/network-file-system.ts";
import { hasLeft } from "../metadata/broker-status.ts";
import type { BrokerState } from "../metadata/entities.ts";
import type { MemberInfo } from "../metadata/record-parts.ts";
import { readHeader } from "../storage/wal/header-store.ts";
import type { WalDevice } from "../storage/wal/wal-device.ts";
import type { WalHeader } from "../storage/wal/wal-format.ts";
import { type ActingBroker, actAsBroker } from "./act-as-broker.ts";
import { handOverInWaves } from "./evacuation-waves.ts";
import { refused } from "./existing-cluster.ts";
import { OutageWatch, STORE_STALLED } from "./outage-watch.ts";
import { Standby } from "./standby.ts";

export interface EvacuationResult {
  readonly movedCount: number;
  readonly tookMs: number;
  /** Where the time went, by step. */
  readonly steps: Readonly<Record<string, number>>;
}

export interface EvacuationOptions {
  /** Called with each new slot of the metadata log, in which partitions may have new owners. */
  readonly onSlot?: (slot: number) => void;
  /** Has read most of the log already. It is closed here. */
  readonly standby?: Standby;
}

/** Between two attempts. A broker that waits for its WAL asks for the lock ten times in this time. */
const ATTEMPT_PAUSE_MS = 1_000;

/** `config`: of any broker of the cluster. Rejects with a Trouble, "wal-device-busy" when the broker is alive. */
export async function evacuate(
  config: Config,
  world: World,
  nodeId: number,
  { onSlot = () => {}, standby = new Standby(world) }: EvacuationOptions = {},
): Promise<EvacuationResult> {
  for (let reader = standby; ; reader = new Standby(world)) {
    try {
      return await attempt(config, world, nodeId, { onSlot, standby: reader });
    } catch (error) {
      if (!(error instanceof Trouble) || (error.code !== STORE_STALLED && error.code !== REGISTRATION_CHANGED)) throw error;
      const message = `the WAL of broker ${nodeId} is released, and its takeover begins again: ${error.message}`;
      world.logger.warn("takeover.interrupted", message, { peer: nodeId, code: error.code });
    }
    await world.clock.sleep(ATTEMPT_PAUSE_MS);
  }
}

async function attempt(
  config: Config,
  world: World,
  nodeId: number,
  { onSlot, standby }: Required<EvacuationOptions>,
): Promise<EvacuationResult> {
  const startedMs = world.clock.monotonicMs();
  const steps = new StepTimes(world.clock);
  const undo = new Undo();
  try {
    undo.push(() => standby.close());
    const cluster = await standby.openAs(nodeId);
    const { clusterId } = cluster.image;
    const broker = cluster.previous;
    if (broker === undefined) throw refused("broker-unknown", `node.id=${nodeId} is not registered in cluster ${clusterId}`);
    if (hasLeft(broker)) return { movedCount: 0, tookMs: 0, steps: steps.fields };
    steps.done("readLogMs");

    const member = findMember(cluster, broker, world.describeProcess(config).machineId);
    const remote = await findRemoteWalTrouble(nodeId, member, world);
    if (remote !== undefined) throw remote;
    const device = await world.openWalDevice(parseWal(member.walPlace, `the registration of broker ${nodeId}`));
    const deviceUndo = undo.push(() => device.close());
    const wal = { device, header: await readOwnHeader(device, world, broker, clusterId), place: member.walPlace };
    const outage = new OutageWatch(cluster.clusterStore, world);
    undo.push(async () => outage.close());
    // The lock proves the death of this registration only. The broker may have been started again with another WAL.
    const expectedEpoch = broker.brokerEpoch;
    const acting = await actAsBroker({ config, world, cluster, wal, expectedEpoch, signal: outage.signal, steps, onSlot }, undo);
    deviceUndo.forget();
    const { storage, ownership, handOver, fenced } = acting;
    for (const id of storage.getRecoveredStreams()) if (ownership.termOf(id.topicId, id.partition) === undefined) storage.dropRecovered(id);

    const unlessEnded = <Value>(work: Promise<Value>): Promise<Value> => Promise.race([work, fenced, outage.stalled]);
    const ids = [...ownership.list()];
    const movedCount = await unlessEnded(handOverInWaves(ids, { handOver, storage }));
    assert(movedCount <= ids.length, `${movedCount} of ${ids.length} partitions were handed over`);
    steps.done("handOverMs");
    await unlessEnded(storage.commitPosition());
    await leave(acting, nodeId);
    steps.done("leaveMs");
    return { movedCount, tookMs: Math.round(world.clock.monotonicMs() - startedMs), steps: steps.fields };
  } finally {
    await undo.run();
  }
}

function findMember(cluster: OpenedCluster, { nodeId, walId }: BrokerState, machineId: string): MemberInfo {
  const member = cluster.image.getMember(nodeId);
  if (member !== undefined && isWalReachable(member, machineId)) return member;
  throw refused(
    "wal-not-reachable",
    `the WAL ${walId} of broker ${nodeId} (${member?.walPlace ?? "place unknown"}) cannot be reached from this machine`,
    "start the broker again where its WAL is",
  );
}

async function readOwnHeader(device: WalDevice, { crc32c }: World, { nodeId, walId }: BrokerState, clusterId: string): Promise<WalHeader> {
  const read = await readHeader(device, crc32c);
  const claimedBy = read.kind === "valid" ? read.header.claimedBy : undefined;
  if (read.kind === "valid" && read.header.walId === walId && claimedBy?.clusterId === clusterId && claimedBy.nodeId === nodeId)
    return read.header;
  throw refused(
    "wal-foreign",
    `${device.description} is not the WAL ${walId} of broker ${nodeId}`,
    "start the broker with its own WAL: its partitions wait for that",
  );
}

async function leave(acting: ActingBroker, nodeId: number): Promise<void> {
  const reason = await acting.leave();
  if (reason === undefined) return;
  throw new Trouble({
    code: "evacuation-incomplete",
    message: `broker ${nodeId} cannot be ended: ${reason}`,
    remedy:
      "check that another broker runs and answers, and see the lines before this one; no record is lost, and the evacuation can be repeated",
    retryable: true,
  });
}

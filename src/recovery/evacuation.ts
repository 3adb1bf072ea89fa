/**
 * Gives the partitions of a dead broker to the living ones: recovers its WAL in its name, uploads what was not uploaded yet, hands everything over, and ends its
 * registration. It is what a restart of that broker and a drain would do, without clients.
 *
 * The lock of the WAL is the proof of death, so it is taken first. A WAL is never created or formatted here, and nothing is done unless it is the one that the
 * metadata log names. Runs in a process of its own (`weir wal evacuate`): records that cannot be recovered end that process, and no serving broker.
 *
 * During an outage of the object store the WAL is released, because its broker may be started again. The evacuation then begins anew.
 */

import { Trouble } from "../base/trouble.ts";
import { limitSizes, openOwnWal, ownPartitions } from "../broker/owned-partitions.ts";
import { StepTimes } from "../broker/step-times.ts";
import { Undo } from "../broker/undo.ts";
import type { World } from "../broker/world.ts";
import type { Config } from "../config/config.ts";
import { LiveConfig } from "../config/live-config.ts";
import { parseWal } from "../config/places.ts";
import { isWalReachable } from "../config/wal-kinds.ts";
import type { BrokerMetadata } from "../controller/broker-metadata.ts";
import type { OpenedCluster } from "../controller/open-cluster-metadata.ts";
import { REGISTRATION_CHANGED } from "../controller/registration.ts";
import { findRemoteWalTrouble } from "../machine/network-file-system.ts";
import { hasLeft, NO_PEER_LISTENER } from "../metadata/broker-status.ts";
import type { BrokerState } from "../metadata/entities.ts";
import type { MemberInfo } from "../metadata/record-parts.ts";
import { readHeader } from "../storage/wal/header-store.ts";
import type { WalDevice } from "../storage/wal/wal-device.ts";
import type { WalHeader } from "../storage/wal/wal-format.ts";
import { handOverInWaves } from "./evacuation-waves.ts";
import { refused, watchFence } from "./existing-cluster.ts";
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

/** `startConfig`: of any broker of the cluster. Rejects with a Trouble, "wal-device-busy" when the broker is alive. */
export async function evacuate(
  startConfig: Config,
  world: World,
  nodeId: number,
  { onSlot = () => {}, standby = new Standby(world) }: EvacuationOptions = {},
): Promise<EvacuationResult> {
  for (let reader = standby; ; reader = new Standby(world)) {
    try {
      return await attempt(startConfig, world, nodeId, { onSlot, standby: reader });
    } catch (error) {
      if (!(error instanceof Trouble) || (error.code !== STORE_STALLED && error.code !== REGISTRATION_CHANGED)) throw error;
      const message = `the WAL of broker ${nodeId} is released, and its takeover begins again: ${error.message}`;
      world.logger.warn("takeover.interrupted", message, { peer: nodeId, code: error.code });
    }
    await world.clock.sleep(ATTEMPT_PAUSE_MS);
  }
}

async function attempt(
  startConfig: Config,
  world: World,
  nodeId: number,
  { onSlot, standby }: Required<EvacuationOptions>,
): Promise<EvacuationResult> {
  const startedMs = world.clock.monotonicMs();
  const steps = new StepTimes(world.clock);
  const config = new LiveConfig(startConfig);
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
    limitSizes(config, world, await readOwnHeader(device, world, broker, clusterId));
    const place = { ...world.describeProcess(config), walPlace: member.walPlace, ...NO_PEER_LISTENER };
    const outage = new OutageWatch(cluster.clusterStore, world);
    undo.push(async () => outage.close());
    // The lock proves the death of this registration only. The broker may have been started again with another WAL.
    const { walId, rack, brokerEpoch: expectedEpoch } = broker;
    const metadata = await cluster.register({ walId, rack, listeners: [], member: place, expectedEpoch, signal: outage.signal });
    undo.push(() => metadata.close());
    steps.done("registerMs");
    const fenced = watchFence(metadata);
    metadata.onChange(() => onSlot(metadata.image.slot));

    const owned = { config, world, nodeId, metadata, wasKnown: true };
    const opened = await openOwnWal({ ...owned, device });
    deviceUndo.forget();
    steps.done("recoverMs");
    const { storage, partitions, ownership, handOver } = ownPartitions({
      ...owned,
      clusterStore: cluster.clusterStore,
      opened,
      hasClients: false,
    });
    undo.push(() => storage.close());
    undo.push(async () => partitions.close());
    for (const id of storage.getRecoveredStreams()) if (ownership.termOf(id.topicId, id.partition) === undefined) storage.dropRecovered(id);

    const unlessEnded = <Value>(work: Promise<Value>): Promise<Value> => Promise.race([work, fenced, outage.stalled]);
    const movedCount = await unlessEnded(handOverInWaves([...ownership.list()], { handOver, storage }));
    steps.done("handOverMs");
    await unlessEnded(storage.commitPosition());
    await leave(metadata, nodeId);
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

async function leave(metadata: BrokerMetadata, nodeId: number): Promise<void> {
  const reason = await metadata.leave("evacuated");
  if (reason === undefined) return;
  throw new Trouble({
    code: "evacuation-incomplete",
    message: `broker ${nodeId} cannot be ended: ${reason}`,
    remedy:
      "check that another broker runs and answers, and see the lines before this one; no record is lost, and the evacuation can be repeated",
    retryable: true,
  });
}

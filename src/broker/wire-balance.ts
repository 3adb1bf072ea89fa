/** Constructs the load meters and the partition balancer. Only brokers with `cluster.brokers=many` have them. */
import { PeriodicTasks } from "../base/periodic.ts";
import { Balancer } from "../cluster/balance/balancer.ts";
import { Participant } from "../cluster/balance/participant.ts";
import { Planner } from "../cluster/balance/planner.ts";
import { AnyBroker } from "../cluster/load/any-broker.ts";
import { ClusterLoad } from "../cluster/load/cluster-load.ts";
import { HealthWatch } from "../cluster/load/health-watch.ts";
import { SURVEY_EVERY_MS } from "../cluster/load/load-report.ts";
import { LOAD_WORK, LoadReporter } from "../cluster/load/load-reporter.ts";
import { OverheadMeter } from "../cluster/load/overhead-meter.ts";
import { OwnMarks } from "../cluster/load/own-marks.ts";
import { ProducerMeter } from "../cluster/load/producer-meter.ts";
import type { VolumeWatch } from "../cluster/load/volume-watch.ts";
import { WorkMeter } from "../cluster/load/work-meter.ts";
import type { MoveQueue } from "../cluster/moves/move-queue.ts";
import type { Config } from "../config/config.ts";
import { readCapacity } from "../config/machine-share.ts";
import type { BrokerMetadata } from "../controller/broker-metadata.ts";
import type { IdleCores } from "../flow/idle-cores.ts";
import type { PeerNetwork } from "../peer/peer-network.ts";
import type { KafkaServer } from "../server/kafka-server.ts";
import type { ZoneTraffic } from "../zones/zone-traffic.ts";
import type { OwnedPartitions } from "./owned-partitions.ts";
import type { World } from "./world.ts";

export interface BalanceInputs {
  readonly config: Config;
  readonly world: Pick<World, "bandwidth" | "clock" | "logger" | "metrics" | "onBug"> & {
    readonly processor: Pick<World["processor"], "readCores" | "readBusyMs">;
  };
  readonly metadata: BrokerMetadata;
  readonly peers: PeerNetwork;
  readonly owned: OwnedPartitions;
  /** This is undefined if the WAL has no device. */
  readonly volume: VolumeWatch | undefined;
  readonly traffic: Pick<ZoneTraffic, "topics">;
  readonly server: Pick<KafkaServer, "listReached" | "applications">;
  readonly moves: MoveQueue;
  /** Returns the fraction of recent time in which the event loop was busy, or undefined if that is not known. */
  readonly readBusyShare: () => number | undefined;
  /** Returns why the balancer should not move more partitions to this broker, or undefined if there is no reason. */
  readonly getDoubt: () => string | undefined;
  readonly idleCores?: IdleCores;
}

export interface Balance {
  readonly meter: WorkMeter;
  readonly load: Pick<ClusterLoad, "getUseOfStaying">;
  readonly planner: Pick<Planner, "describe">;
  /** Returns the warnings to show in /readyz and in `weir cluster`. */
  getWarnings(): readonly string[];
  /** Starts to measure the load and to plan moves. Call it when the broker begins to serve clients. */
  start(): void;
  /** Stops measuring the load and planning moves on this broker. It still answers the requests of the broker that plans. */
  close(): void;
}

export function wireBalance(inputs: BalanceInputs): Balance {
  const { config, world, metadata, peers, owned, volume, traffic, server, moves, readBusyShare, getDoubt } = inputs;
  const { clock, logger, metrics, processor, onBug } = world;
  const { nodeId } = config;
  const { wal, storage, ownership, partitions } = owned;
  const brokers = new AnyBroker(peers, nodeId);
  const common = { metadata, peers, brokers, nodeId, clock, logger, metrics, onBug };
  const load = new ClusterLoad(common);
  metadata.placeBy(() => load.getLoads());
  const meter = new WorkMeter({ ...common, ownership, partitions, listReached: () => server.listReached() });
  const producers = new ProducerMeter({ listProduced: () => traffic.topics.listProduced(), clock });
  const overhead = new OverheadMeter({
    readBusyShare,
    getRequestCount: () => server.applications.requestsWithoutRecords,
    getRecordWorkBytes: () => meter.recordWorkBytes,
    clock,
  });
  const watch = new HealthWatch({
    ...world,
    statedCapacity: readCapacity(config, processor.readCores()),
    wal,
    admission: storage.admission,
    idleCores: inputs.idleCores,
    volume,
    walKind: config.wal.kind,
    getSideKind: () => wal.sides?.listed.side.listing.place.kind,
    isUploadFailing: () => storage.storeTrouble !== undefined,
    isStoreTroubled: () => load.stats?.isStoreTroubled ?? false,
  });
  const participant = new Participant({ ...common, moves, isBalanced: config.getBoolean("auto.leader.rebalance.enable") });
  const isRecovering = (): boolean => storage.getRecoveredStreams().length > 0;
  const describeMoves = () => ({
    ...participant.describe(),
    doubt: getDoubt() ?? (world.bandwidth.wasFull ? "its network is full" : undefined),
  });
  const reporter = new LoadReporter({ ...common, meter, overhead, producers, watch, load, isRecovering, describeMoves });
  const marks = new OwnMarks({ ...common, onCleared: () => participant.wantShare() });
  const balancer = new Balancer(common);
  const planner = new Planner({ ...common, load, balancer, windowMs: config.getNumber("scaling.window.ms") });
  const tasks = new PeriodicTasks(common, LOAD_WORK);
  return {
    meter,
    load,
    planner,
    getWarnings: () => [volume?.warning, watch.warning].filter((warning) => warning !== undefined),
    start() {
      tasks.every(SURVEY_EVERY_MS, () => reporter.sample());
      tasks.every(SURVEY_EVERY_MS, () => marks.removeExpired());
      if (volume !== undefined) tasks.every(SURVEY_EVERY_MS, () => volume.sample());
      planner.start();
    },
    close() {
      tasks.close();
      planner.close();
      balancer.close();
    },
  };
}

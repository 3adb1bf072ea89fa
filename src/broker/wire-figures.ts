/** Collects what the console's live figures are made of. */
import { FigureSampler } from "../api/figures/figure-sampler.ts";
import type { FigureSources } from "../api/figures/figure-sources.ts";
import type { BrokerMetadata } from "../controller/broker-metadata.ts";
import { produceApi } from "../protocol/messages/produce.ts";
import { LATENCY_BUCKETS_SECONDS } from "../server/dispatcher.ts";
import type { KafkaServer } from "../server/kafka-server.ts";
import { WAL_BLOCK_BYTES } from "../storage/wal/wal-device.ts";
import type { OwnedPartitions } from "./owned-partitions.ts";
import type { Cluster } from "./wire-cluster.ts";
import type { World } from "./world.ts";

/** As /readyz has it. */
export type GetReadiness = () => { readonly problems: readonly string[]; readonly warnings: readonly string[] };

export interface FigureInputs {
  readonly world: World;
  readonly metadata: BrokerMetadata;
  readonly owned: OwnedPartitions;
  readonly cluster: Cluster;
  readonly server: KafkaServer;
  readonly getReadiness: GetReadiness;
}

/** Undefined in a world without HTTP. There nobody could look, and the sampler's timers would change what each seed of the simulator does. */
export function wireFigures({ world, metadata, owned, cluster, server, getReadiness }: FigureInputs): FigureSources | undefined {
  if (world.startHttpServer === undefined) return undefined;
  const { wal, storage, partitions, handOver } = owned;
  return {
    sampler: new FigureSampler({
      clock: world.clock,
      onBug: world.onBug,
      flows: partitions.flows,
      isInternal: (topicId) => metadata.image.getTopicById(topicId)?.isInternal === true,
      countLatencies: () => server.countLatencies(produceApi.key),
    }),
    getVitals: () => ({
      version: world.version,
      ...getReadiness(),
      connections: server.countClients(),
      walUsedBytes: wal.usedBlocks * WAL_BLOCK_BYTES,
      walCapacityBytes: wal.capacityBlocks * WAL_BLOCK_BYTES,
      latencyBoundsMs: LATENCY_BUCKETS_SECONDS.map((seconds) => seconds * 1000),
    }),
    getTailBytes: (id) => storage.getWaitingBytes([id]),
    listHandOvers: () => handOver.notes,
    listRequestedMoves: () => cluster.moves.list(),
  };
}

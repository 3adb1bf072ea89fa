/** What `wire-coordinators.ts` and `wire-shares.ts` construct the coordinators from. */
import type { Fencing } from "../api/services.ts";
import type { Config } from "../config/config.ts";
import type { BrokerMetadata } from "../controller/broker-metadata.ts";
import type { CoordinatorOptions } from "../coordinator/coordinator-options.ts";
import type { Decompress } from "../partition/batch/batch-validation.ts";
import type { PeerNetwork } from "../peer/peer-network.ts";
import type { OwnedPartitions } from "./owned-partitions.ts";
import type { World } from "./world.ts";

export interface CoordinatorInputs {
  readonly config: Config;
  readonly world: Pick<World, "clock" | "random" | "logger" | "metrics" | "crc32c" | "blockCodecs" | "onBug"> & {
    /** A world may have the logs of coordinators rewritten at a smaller size than the default. */
    readonly rewriteAboveBytes?: number | undefined;
  };
  readonly metadata: BrokerMetadata;
  readonly peers: PeerNetwork;
  /** `cluster.brokers=many` */
  readonly isShared: boolean;
  readonly owned: OwnedPartitions;
  readonly fencing: Fencing | undefined;
  readonly decompress: Decompress;
}

export function toCoordinatorOptions({ config, world, metadata, isShared, owned, decompress }: CoordinatorInputs): CoordinatorOptions {
  const { clock, logger, metrics, crc32c, rewriteAboveBytes } = world;
  const { ownership, storage, partitions, topicRules } = owned;
  const movingRanges = isShared ? metadata.committedRanges : undefined;
  return {
    config,
    clock,
    logger,
    metrics,
    metadata,
    ownership,
    storage,
    partitions,
    topicRules,
    crc32c,
    decompress,
    rewriteAboveBytes,
    movingRanges,
  };
}

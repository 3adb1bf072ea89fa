/** The dependencies that the group, transaction and share coordinators have in common. */
import type { Clock } from "../base/clock.ts";
import type { Crc32c } from "../base/crc32c.ts";
import type { Config } from "../config/config.ts";
import type { ClusterMetadata } from "../metadata/cluster-metadata.ts";
import type { Decompress } from "../partition/batch/batch-validation.ts";
import type { Ownership } from "../partition/ownership.ts";
import type { PartitionRegistry } from "../partition/partition-registry.ts";
import type { TopicRulesCache } from "../partition/topic-rules.ts";
import type { Storage } from "../storage/storage.ts";
import type { Logger, Metrics } from "../telemetry/telemetry.ts";
import type { LogRewritesOptions } from "./log-rewrite.ts";

export interface CoordinatorOptions {
  readonly config: Config;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly metadata: ClusterMetadata;
  readonly ownership: Ownership;
  readonly storage: Storage;
  readonly partitions: PartitionRegistry;
  readonly topicRules: TopicRulesCache;
  readonly crc32c: Crc32c;
  readonly decompress: Decompress;
  /**
   * A coordinator compacts a partition of its internal topic when the partition's log exceeds this size and is much larger than the current
   * state in it (`log-rewrite.ts`). The default is REWRITE_ABOVE_BYTES.
   */
  readonly rewriteAboveBytes?: number | undefined;
  readonly movingRanges?: LogRewritesOptions["movingRanges"];
}

/** The dependencies and settings of a group coordinator shard, which serves one partition of __consumer_offsets. */

import type { Clock } from "../base/clock.ts";
import type { Crc32c } from "../base/crc32c.ts";
import type { Random } from "../base/random.ts";
import type { Config } from "../config/config.ts";
import type { LogRewrites } from "../coordinator/log-rewrite.ts";
import type { ShareOwnersPort, ShareStatePort } from "../coordinator/share-state-port.ts";
import type { TimerQueue } from "../coordinator/timer-queue.ts";
import type { ClientState } from "../flow/client-state.ts";
import type { ImageView } from "../metadata/cluster-metadata.ts";
import type { Decompress } from "../partition/batch/batch-validation.ts";
import type { TransactionGate } from "../partition/transaction-ports.ts";
import type { TenantLookup } from "../security/tenant-lookup.ts";
import type { Logger } from "../telemetry/telemetry.ts";
import type { PatternMatches } from "./consumer/pattern-matches.ts";
import type { FindMirror } from "./group-gate.ts";
import type { GroupMetrics } from "./group-metrics.ts";
import type { GroupHistory } from "./history/group-history.ts";

export interface ShardSettings {
  readonly initialRebalanceDelayMs: number;
  readonly maxSize: number;
  readonly offsetMetadataMaxBytes: number;
  readonly loadBufferBytes: number;
  readonly offsetsRetentionMs: number;
  /** The longest time that a response waits for its writes to become durable. */
  readonly commitTimeoutMs: number;
}

export interface ShardOptions {
  readonly partition: number;
  readonly topicName: string;
  readonly topicId: string;
  /** Verifies a transaction before its offsets are accepted. */
  readonly gate: TransactionGate;
  readonly settings: ShardSettings;
  readonly config: Config;
  readonly clock: Clock;
  readonly random: Random;
  readonly timers: TimerQueue;
  readonly logger: Logger;
  readonly metrics: GroupMetrics;
  readonly history: GroupHistory;
  readonly crc32c: Crc32c;
  readonly decompress: Decompress;
  readonly rewrites: LogRewrites;
  /** Returns the current `max.message.bytes` of __consumer_offsets. */
  maxBatchBytes(): number;
  /** Returns the size limit for a batch that consists of one large group record. It is at least the ordinary limit, `maxBatchBytes`. */
  maxGroupBytes(): number;
  readonly clientState: Pick<ClientState, "budgets">;
  image(): ImageView;
  readonly findMirror: FindMirror;
  /** Returns a version number of the cluster's set of topics. It increases when topics are created, deleted or get more partitions. */
  topicsVersion(): number;
  onGroupDeleted?(groupId: string): void;
  readonly patterns: PatternMatches;
  readonly tenants: TenantLookup;
  readonly shareState: ShareStatePort;
  readonly shareOwners: ShareOwnersPort;
  onBug(error: unknown): void;
}

/** The dependencies of the code that commits to Iceberg tables, and the few rules that all its parts share. */
import { type Backoff, drawPauseMs } from "../../base/backoff.ts";
import type { Clock } from "../../base/clock.ts";
import type { Random } from "../../base/random.ts";
import type { TableConfig } from "../../config/table-config.ts";
import type { BrokerView, ClusterMetadata, ImageView, PartitionView } from "../../metadata/cluster-metadata.ts";
import type { TopicState } from "../../metadata/entities.ts";
import type { MapSource } from "../../metadata/maps/metadata-map.ts";
import type { RangeRun } from "../../metadata/range-run.ts";
import type { Logger } from "../../telemetry/telemetry.ts";
import type { Tables } from "../iceberg/tables.ts";
import type { JobRunner } from "../jobs/table-job.ts";

export interface CommitImage extends MapSource, Pick<ImageView, "topics" | "getTopicById" | "getPartition" | "brokers"> {
  getTopicOrHidden(topicId: string): Pick<TopicState, "fork"> | undefined;
  getBroker(nodeId: number): BrokerView | undefined;
  getPartitionState(topicId: string, partition: number): { readonly ranges: Pick<RangeRun, "find"> } | undefined;
}

export interface CommitPorts {
  readonly nodeId: number;
  readonly config: Pick<TableConfig, "namespace" | "workers" | "catalog">;
  readonly metadata: Pick<ClusterMetadata, "onChange" | "alterConfigs"> & { readonly image: CommitImage };
  /**
   * The URI of this cluster's object store. It is stored as a property of each table in an external Iceberg catalog, so that a copy of the
   * cluster does not write to the original's tables. For the built-in catalog, `catalog/table-home.ts` does that check.
   */
  readonly home?: string | undefined;
  readonly tables: Tables;
  readonly jobs: JobRunner;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly onBug: (error: unknown) => void;
  /** Overrides the interval at which a table's unused files are deleted, which is normally an hour. */
  readonly tableSweepMs?: number | undefined;
}

/** The timeout for a change of the metadata log. */
export const METADATA_DEADLINE_MS = 30_000;
export const NEVER = Number.POSITIVE_INFINITY;
const RETRY: Backoff = { firstPauseMs: 500, maxPauseMs: 15_000, shares: [0.5, 1] };
const STOP_PAUSE_MS = 60_000;

/**
 * Returns the delay before a failed operation on a table is retried. A failure that is not retryable stops the table. Even then the
 * operation is retried once a minute, because an operator may have removed the cause.
 */
export function drawRetryMs(isRetryable: boolean, failures: number, random: Random): number {
  return isRetryable ? drawPauseMs(RETRY, failures, random) : STOP_PAUSE_MS;
}

/** Returns the topic's partitions in order, or an empty array if the topic is gone. */
export function readPartitions(image: CommitImage, topicId: string): readonly PartitionView[] {
  const length = image.getTopicById(topicId)?.partitionCount ?? 0;
  return Array.from({ length }, (_, partition) => image.getPartition(topicId, partition)!);
}

/**
 * Returns the node id of the table's committer, the broker that makes its Iceberg commits. That is the leader of the topic's lowest online
 * partition. Brokers may disagree about it for a while, which is harmless because two committers at once are safe.
 */
export function findCommitter(image: CommitImage, topicId: string): number | undefined {
  for (let partition = 0; ; partition++) {
    const ownerNodeId = image.getPartition(topicId, partition)?.ownerNodeId;
    if (ownerNodeId !== -1) return ownerNodeId;
  }
}

/**
 * Returns the earliest of `timesMs` that is after `nowMs`, or `NEVER`. A time in the past needs no timer, because its work has been done or
 * waits for an event.
 */
export function findNextMs(timesMs: Iterable<number>, nowMs: number): number {
  let nextMs = NEVER;
  for (const timeMs of timesMs) if (timeMs > nowMs && timeMs < nextMs) nextMs = timeMs;
  return nextMs;
}

/**
 * Writes transaction markers to the partitions that this broker leads. Markers for __consumer_offsets go through the group coordinator,
 * which applies the transaction's offsets to its groups at the same moment. All others are appended directly to the partition log.
 */
import type { Clock } from "../base/clock.ts";
import { messageOf } from "../base/trouble.ts";
import type { MarkerResult, MarkerWriter } from "../coordinator/marker-writer.ts";
import type { TopicPartition } from "../coordinator/topic-partition.ts";
import type { ClusterMetadata } from "../metadata/cluster-metadata.ts";
import type { Ownership } from "../partition/ownership.ts";
import { PartitionLog } from "../partition/partition-log.ts";
import type { PartitionRegistry } from "../partition/partition-registry.ts";
import { MARKER_BATCH_BYTES, type MarkerOutcome, type TransactionMarker } from "../partition/transaction-ports.ts";
import type { Storage } from "../storage/storage.ts";
import type { Logger } from "../telemetry/telemetry.ts";

/** The part of the group coordinator that writes transaction markers to __consumer_offsets. */
export interface OffsetMarkers {
  readonly topicName: string;
  /** Writes a marker to a partition of __consumer_offsets. Rejects with a Trouble if the write fails. */
  writeMarker(partition: number, marker: TransactionMarker): Promise<MarkerResult>;
}

export interface LocalMarkerWriterOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metadata: ClusterMetadata;
  readonly ownership: Ownership;
  readonly storage: Storage;
  readonly partitions: PartitionRegistry;
  readonly groups: OffsetMarkers;
}

export class LocalMarkerWriter implements MarkerWriter {
  readonly #options: LocalMarkerWriterOptions;

  constructor(options: LocalMarkerWriterOptions) {
    this.#options = options;
  }

  write(marker: TransactionMarker, partitions: readonly TopicPartition[], signal: AbortSignal): Promise<readonly MarkerResult[]> {
    return Promise.all(partitions.map((partition) => this.#writeOne(marker, partition, signal)));
  }

  async #writeOne(marker: TransactionMarker, { topic, partition }: TopicPartition, signal: AbortSignal): Promise<MarkerResult> {
    const { metadata, ownership, groups, storage, logger } = this.#options;
    const findTopicId = (): string | undefined => {
      const topicId = metadata.image.getTopic(topic)?.topicId;
      return topicId === undefined || metadata.image.getPartition(topicId, partition) === undefined ? undefined : topicId;
    };
    // If the partition is unknown, read the newest metadata before treating it as deleted. Another broker may have just created it, and
    // without a marker the transaction would stay open in it for ever.
    if (findTopicId() === undefined && (await metadata.readOn()) === false) return "not-now";
    const topicId = findTopicId();
    if (topicId === undefined) return "gone";
    if (ownership.leaderEpochOf(topicId, partition) === undefined) return "not-owner";
    try {
      if (topic === groups.topicName) return await groups.writeMarker(partition, marker);
      const outcome = await this.#append(marker, topicId, partition, signal);
      if (outcome.kind !== "appended") return outcome.kind;
      await storage.whenDurable();
      return "written";
    } catch (error) {
      const message = `a transaction marker cannot be written yet: ${messageOf(error)}`;
      logger.warn("transaction.marker-waits", message, { topic, partition, producerId: marker.producerId });
      return "not-now";
    }
  }

  /** Appends the marker, and waits for the log to open and for WAL space if necessary. Rejects with a Trouble if either fails. */
  async #append(marker: TransactionMarker, topicId: string, partition: number, signal: AbortSignal): Promise<MarkerOutcome> {
    const { clock, partitions, storage } = this.#options;
    const found = partitions.findForAppend(topicId, partition);
    if (found instanceof PartitionLog) {
      const reservation = storage.tryReserve(MARKER_BATCH_BYTES, 1);
      if (reservation !== undefined) {
        const outcome = found.appendMarker(marker, reservation, clock.latestWallMs());
        reservation.release();
        return outcome;
      }
    }
    const log = await partitions.open(topicId, partition);
    if (!(log instanceof PartitionLog)) return { kind: "not-owner" };
    const reservation = await storage.reserve(MARKER_BATCH_BYTES, 1, signal);
    try {
      return log.appendMarker(marker, reservation, clock.latestWallMs());
    } finally {
      reservation.release();
    }
  }
}

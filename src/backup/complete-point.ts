/**
 * Decides which later records a backup point needs beyond those in its metadata image, because brokers upload at different moments
 * (decisions 0044 and 0052). Otherwise a point could have an application's committed offsets without the output that it wrote before. Each
 * step waits for the records that were acknowledged before the step above it ended:
 *
 * 1. Committed offsets, the state of share groups and Connect's source offsets stay as the image has them.
 * 2. Changelogs and transactions are taken when each broker has uploaded once more.
 * 3. All other records are taken last.
 */

import { GROUPS_TOPIC } from "../config/topics/topic-names.ts";
import type { MetadataRecord } from "../metadata/records.ts";
import type { BackupWorld } from "./backup-world.ts";
import { extendPartitions } from "./extend-partitions.ts";
import type { PointFacts, UnconfirmedBroker } from "./point-format.ts";
import { isChangelog } from "./progress/progress-records.ts";
import { type OwnedPartition, UploadWait, type WaitOptions } from "./progress/upload-wait.ts";
import type { SegmentBuilder } from "./segment-builder.ts";
import { findCommits } from "./transactions/commit-search.ts";
import { LaterRanges } from "./transactions/later-ranges.ts";

export interface CompletionOptions extends Omit<WaitOptions, "later"> {
  readonly builder: SegmentBuilder;
  /** Whether the image is known to have no partial transaction. */
  readonly hasWholeTransactions: boolean;
  readonly readTimeMs: () => number;
}

export interface Completion extends Required<Pick<PointFacts, "timeMs" | "partialTransactions" | "unconfirmedBrokers">> {
  /** The metadata records that add the later batches to the image. */
  readonly records: readonly MetadataRecord[];
}

const TOPICS_NAMED = 10;

/**
 * Adds to a backup point the later records that it needs to be consistent, starting from the metadata log's current image. Rejects like
 * `readBatches`, or with the signal's reason.
 */
export async function completePoint(options: CompletionOptions, world: BackupWorld): Promise<Completion> {
  const { cluster, builder, hasWholeTransactions, readTimeMs } = options;
  const later = new LaterRanges(cluster.log.image);
  using following = new DisposableStack();
  following.use(cluster.log.onImage((image, changedTopicIds) => later.follow(image, changedTopicIds)));
  const waiting = { ...options, later };
  const baseMs = readTimeMs();
  // Without `__consumer_offsets`, no application has recorded its progress. Kafka Connect and Kafka Streams use consumer groups too.
  const hasApplications = later.base.getTopic(GROUPS_TOPIC) !== undefined;
  const unconfirmed = hasApplications ? [...(await new UploadWait(waiting, world).run())] : [];

  const changelogRanges = later.ranges.filter(({ topic }) => isChangelog({ name: topic }));
  const hasUploads = later.ranges.length > 0;
  const lastWait = new UploadWait(waiting, world);
  const search = { ...waiting, baseMs, pointMs: readTimeMs() };
  const tracker = hasWholeTransactions && !hasUploads ? undefined : await findCommits(search, world);
  // Wait for one more upload if the point has gained changelog records or transactions. Both can record an application's progress,
  // because a transaction may contain committed offsets.
  if (changelogRanges.length > 0 || (hasUploads && tracker?.hasRecentCommits === true)) unconfirmed.push(...(await lastWait.run()));
  following.dispose();

  const timeMs = later.ranges.length > 0 ? readTimeMs() : baseMs;
  const step = { store: cluster.store, builder, later, tracker, changelogRanges, takesOutput: hasApplications };
  const records = await extendPartitions(step, world);
  return { records, timeMs, partialTransactions: tracker?.listPartial() ?? [], unconfirmedBrokers: listBrokers(unconfirmed) };
}

function listBrokers(partitions: readonly OwnedPartition[]): readonly UnconfirmedBroker[] {
  const brokers = [...Map.groupBy(partitions, ({ nodeId }) => nodeId)].sort(([left], [right]) => left - right);
  return brokers.map(([nodeId, own]) => {
    const topics = [...new Set(own.map(({ topic }) => topic))].sort();
    return { nodeId, topics: topics.slice(0, TOPICS_NAMED), topicCount: topics.length };
  });
}

/**
 * Makes a backup's restore point consistent across partitions (decisions 0044 and 0052). A point starts from one version of the cluster
 * metadata (its image), which has only uploaded records. Brokers upload at different moments, so the image could have an application's
 * committed offsets without the output that it wrote before them. So the point takes three kinds of records at three times:
 *
 * 1. Committed offsets, the state of share groups and Kafka Connect's source offsets are taken from the image as they are.
 * 2. Kafka Streams changelogs and transactions are taken after the brokers have uploaded all records that were acknowledged by step 1.
 * 3. All other records are taken after the brokers have uploaded all that were acknowledged by step 2.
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
  /** Whether the restore point's metadata image is known to contain every committed transaction either completely or not at all. */
  readonly hasWholeTransactions: boolean;
  readonly readTimeMs: () => number;
}

export interface Completion extends Required<Pick<PointFacts, "timeMs" | "partialTransactions" | "unconfirmedBrokers">> {
  /**
   * The metadata records that add newer batches to the restore point's partitions. Those batches were uploaded after the point's copy of
   * the cluster metadata was taken.
   */
  readonly records: readonly MetadataRecord[];
}

const TOPICS_NAMED = 10;

/**
 * Makes a backup's restore point consistent by adding the later records that it needs. The point starts from the current cluster metadata.
 * Rejects with the errors of `readBatches`, or with the signal's reason.
 */
export async function completePoint(options: CompletionOptions, world: BackupWorld): Promise<Completion> {
  const { cluster, builder, hasWholeTransactions, readTimeMs } = options;
  const later = new LaterRanges(cluster.log.image);
  using following = new DisposableStack();
  following.use(cluster.log.onImage((image, changedTopicIds) => later.follow(image, changedTopicIds)));
  const waiting = { ...options, later };
  const baseMs = readTimeMs();
  // Without the topic `__consumer_offsets`, no application has committed offsets, so there is no output to wait for. That holds for Kafka
  // Connect and Kafka Streams too, because they also use consumer groups.
  const hasApplications = later.base.getTopic(GROUPS_TOPIC) !== undefined;
  const unconfirmed = hasApplications ? [...(await new UploadWait(waiting, world).run())] : [];

  const changelogRanges = later.ranges.filter(({ topic }) => isChangelog({ name: topic }));
  const hasUploads = later.ranges.length > 0;
  const lastWait = new UploadWait(waiting, world);
  const search = { ...waiting, baseMs, pointMs: readTimeMs() };
  const tracker = hasWholeTransactions && !hasUploads ? undefined : await findCommits(search, world);
  // Wait for one more round of uploads if the restore point has gained changelog records or transactions. Changelog records mark an
  // application's input as processed. So can a transaction, because it may contain committed offsets. The restore point must then also have
  // the output that was written before them.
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

/** Finds the offset at which a read over HTTP starts in each partition, and the partitions' start and end offsets. */
import { earlierOf, laterOf } from "../../../client/admin/groups/partition-bounds.ts";
import { EARLIEST, LATEST, readOffsets } from "../../../client/consumer.ts";
import type { KafkaClient, TopicInfo } from "../../../client/kafka-client.ts";
import { ApiProblem } from "../problems.ts";
import { parseCursor } from "./cursor.ts";
import type { PartitionRange, ReadQuery } from "./record-schemas.ts";

export class GoneProblem extends ApiProblem {
  readonly ranges: PartitionRange[];

  constructor(code: string, message: string, places: readonly Place[]) {
    super(410, code, message, { remedy: "start again without a cursor" });
    this.ranges = places.map(({ partition, start, end }) => ({ partition, start: `${start}`, end: `${end}` }));
  }
}

interface Place {
  readonly partition: number;
  readonly start: bigint;
  readonly end: bigint;
  /**
   * The partition's log end offset. In a read_committed read, `end` is the last stable offset, so `logEnd` is higher while a transaction is
   * open.
   */
  readonly logEnd: bigint;
  readonly position: bigint;
}

export interface ReadStart {
  /** The topic, with only the partitions that are read. */
  readonly topic: TopicInfo;
  readonly isOfAll: boolean;
  readonly places: readonly Place[];
}

export async function findStart(kafka: KafkaClient, name: string, query: ReadQuery): Promise<ReadStart> {
  const cursor = query.cursor === undefined ? undefined : parseCursor(query.cursor);
  const whole = (await kafka.topics([name]))[0]!;
  const isOfOtherTopic = cursor !== undefined && cursor.topicId !== whole.topicId;
  const asked = query.partitions?.split(",").map(Number);
  const listed = cursor === undefined ? asked : cursor.isOfAll || isOfOtherTopic ? undefined : [...cursor.offsets.keys()];
  const topic = listed === undefined ? whole : selectPartitions(whole, listed);
  const isCommitted = query.isolation === "read_committed";
  const [starts, logEnds, ends, byTime] = await Promise.all([
    readOffsets(kafka, topic, EARLIEST),
    // Request the log end offsets before the last stable offsets. In the other order, records that arrive between the two requests would
    // seem to be held back by an open transaction.
    isCommitted ? readOffsets(kafka, topic, LATEST) : undefined,
    readOffsets(kafka, topic, LATEST, isCommitted),
    cursor === undefined && query.time !== undefined ? readOffsets(kafka, topic, BigInt(query.time), isCommitted) : undefined,
  ]);
  const places = topic.partitions.map(({ partition }): Place => {
    const start = starts.get(partition)!;
    const end = laterOf(start, ends.get(partition)!);
    const logEnd = laterOf(end, logEnds?.get(partition) ?? end);
    if (cursor !== undefined) return { partition, start, end, logEnd, position: cursor.offsets.get(partition) ?? start };
    const isFromEnd = query.from === undefined ? query.order === "newest" : query.from === "end";
    const wanted = query.offset === undefined ? (byTime?.get(partition) ?? (isFromEnd ? end : start)) : BigInt(query.offset);
    return { partition, start, end, logEnd, position: wanted < 0n ? end : earlierOf(laterOf(wanted, start), end) };
  });
  if (isOfOtherTopic)
    throw new GoneProblem("cursor-of-other-topic", `the cursor belongs to another topic, or to an earlier ${name}`, places);
  for (const { partition, start, end, logEnd, position } of places) {
    // If the read's position is below the log start offset, records were deleted before they were read. That is an error only for a forward
    // read without `maxLag`. A backward read just ends there, and a read with `maxLag` may skip records anyway.
    const isBelow = position < start && query.order === "oldest" && query.maxLag === undefined;
    // The position is compared with the log end offset, not with the last stable offset. A cursor from a read_uncommitted read can lie
    // between the two.
    if (!isBelow && position <= logEnd) continue;
    const message = `the cursor is at offset ${position} of ${name}-${partition}, which starts at ${start} and ends at ${end}`;
    throw new GoneProblem("cursor-out-of-range", message, places);
  }
  return { topic, isOfAll: listed === undefined, places };
}

function selectPartitions(topic: TopicInfo, listed: readonly number[]): TopicInfo {
  const missing = listed.find((partition) => topic.partitions[partition] === undefined);
  if (missing !== undefined) throw new ApiProblem(404, "unknown-topic-or-partition", `topic ${topic.name} has no partition ${missing}`);
  const wanted = new Set(listed);
  return { ...topic, partitions: topic.partitions.filter(({ partition }) => wanted.has(partition)) };
}

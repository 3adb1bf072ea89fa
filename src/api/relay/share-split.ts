/** Splits a ShareFetch or ShareAcknowledge between this broker and the remote leaders that it is a relay for. */
import type { AcknowledgeTopic } from "../../protocol/messages/share-acknowledge.ts";
import type { ForgottenTopic } from "../../protocol/messages/share-fetch.ts";
import { type StreamKey, streamKey } from "../../storage/types.ts";
import type { PartitionPlace } from "../share/share-requests.ts";

type Batches = AcknowledgeTopic["partitions"][number]["acknowledgementBatches"];
export type Places = Map<StreamKey, PartitionPlace>;

export interface NamedPartition extends PartitionPlace {
  readonly batches: Batches;
}

/** The part of a client's share request and session that goes to one broker. */
export interface SharePart {
  /** The partitions that the share session at that broker should have after this request. */
  readonly wanted: Places;
  /** The partitions that the request names, with their acknowledgements. */
  readonly named: NamedPartition[];
}

export function listNamed(topics: readonly AcknowledgeTopic[]): NamedPartition[] {
  return topics.flatMap(({ topicId, partitions }) =>
    partitions.map(({ partitionIndex, acknowledgementBatches }) => ({
      topicId,
      partition: partitionIndex,
      batches: acknowledgementBatches,
    })),
  );
}

export function toTopics(named: readonly NamedPartition[]): AcknowledgeTopic[] {
  return Array.from(
    Map.groupBy(named, ({ topicId }) => topicId),
    ([topicId, ofTopic]) => ({
      topicId,
      partitions: ofTopic.map(({ partition, batches }) => ({ partitionIndex: partition, acknowledgementBatches: batches })),
    }),
  );
}

/**
 * Builds the `topics` and `forgottenTopicsData` of a forwarded ShareFetch. They change the leader's share session from the partitions in
 * `known` to those in `wanted`, and carry the client's acknowledgements.
 */
export function describeChange(
  known: ReadonlyMap<StreamKey, PartitionPlace>,
  { wanted, named }: SharePart,
): { topics: AcknowledgeTopic[]; forgottenTopicsData: ForgottenTopic[] } {
  const namedKeys = new Set(named.map(streamKey));
  const added = [...wanted].flatMap(([key, place]) => (known.has(key) || namedKeys.has(key) ? [] : { ...place, batches: [] }));
  const forgotten = [...known.values(), ...named].filter((place) => !wanted.has(streamKey(place)));
  const forgottenTopicsData = Array.from(
    Map.groupBy(forgotten, ({ topicId }) => topicId),
    ([topicId, places]) => ({ topicId, partitions: places.map(({ partition }) => partition) }),
  );
  return { topics: toTopics([...named, ...added]), forgottenTopicsData };
}

/**
 * Divides `limit` into `count` nearly equal parts, and returns part number `index`. `turn` decides which parts get the remainder. For
 * example, a limit of one record goes to a different part with each turn.
 */
export function divide(limit: number, count: number, index: number, turn: number): number {
  return limit <= 0 ? limit : Math.floor(limit / count) + ((index + turn) % count < limit % count ? 1 : 0);
}

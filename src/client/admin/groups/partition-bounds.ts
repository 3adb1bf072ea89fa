/** Reads the start and end offsets of many topics, with few ListOffsets requests. */

import { forEachInSlices, groupInSlices } from "../../../base/collections/in-slices.ts";
import { Trouble } from "../../../base/trouble.ts";
import { ErrorCodes } from "../../../protocol/error-codes.ts";
import { kafkaTrouble } from "../../client-troubles.ts";
import { EARLIEST, LATEST, listOffsets } from "../../consumer.ts";
import type { KafkaClient, TopicInfo } from "../../kafka-client.ts";
import { startListing } from "../../start-listing.ts";
import { type AssignedPartition, keyOf } from "./group-view.ts";

/**
 * The maximum number of partitions in one ListOffsets request. Building and encoding a request of this size blocks the event loop for about
 * a millisecond.
 */
const PARTITIONS_PER_REQUEST = 1_000;

/** A callback that receives the reason why part of a result is missing. Without a callback, the first such Trouble is thrown. */
export type OnMissing = ((trouble: Trouble) => void) | undefined;

/** The start and end offsets of partitions. Their keys are "TOPIC-PARTITION" (`keyOf`). */
export interface Bounds {
  readonly topics: ReadonlyMap<string, TopicInfo>;
  readonly starts: ReadonlyMap<string, bigint>;
  readonly ends: ReadonlyMap<string, bigint>;
}

/**
 * Passes `error` to the callback `onMissing`, so that the caller can continue with a partial result. Throws `error` instead if there is no
 * callback, or if it is not a Trouble.
 */
export function noteMissing(error: unknown, onMissing: OnMissing): void {
  if (onMissing === undefined || !(error instanceof Trouble)) throw error;
  onMissing(error);
}

/** Reads the start and end offsets of all partitions of the topics that occur in `wanted`. A topic that does not exist is left out. */
export async function readBounds(client: KafkaClient, wanted: Iterable<AssignedPartition>, onMissing: OnMissing): Promise<Bounds> {
  const named = [...(await groupInSlices(startListing(client.options), wanted, ({ topic }) => topic)).keys()];
  const found = named.length === 0 ? [] : (await client.metadata(named)).topics;
  // Invalid topic names count as absent too, because a classic group's assignment can contain any text as a topic.
  const absent: readonly number[] = [ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION, ErrorCodes.INVALID_TOPIC_EXCEPTION];
  const names = found.filter(({ errorCode }) => !absent.includes(errorCode)).map(({ name }) => name ?? "");
  const topics = names.length === 0 ? [] : await client.topics(names);
  const [starts, ends] = await Promise.all([
    readPlaces(client, topics, EARLIEST, onMissing),
    readPlaces(client, topics, LATEST, onMissing),
  ]);
  return { topics: new Map(topics.map((topic) => [topic.name, topic])), starts, ends };
}

/**
 * Returns each partition's first offset whose record is not older than `timestamp`, or -1. `timestamp` may also be EARLIEST or LATEST. The
 * keys are "TOPIC-PARTITION" (`keyOf`).
 */
export async function readPlaces(
  client: KafkaClient,
  topics: readonly TopicInfo[],
  timestamp: bigint,
  onMissing: OnMissing,
): Promise<ReadonlyMap<string, bigint>> {
  const offsets = new Map<string, bigint>();
  const slices = startListing(client.options);
  const all = topics
    .values()
    .flatMap(({ name, partitions }) => partitions.map(({ partition, leaderId }) => ({ topic: name, partition, leaderId })));
  const work = [...(await groupInSlices(slices, all, ({ leaderId }) => leaderId))].map(async ([leaderId, led]) => {
    if (leaderId < 0) {
      await forEachInSlices(slices, led, (each) =>
        noteMissing(kafkaTrouble(ErrorCodes.LEADER_NOT_AVAILABLE, `partition ${keyOf(each)}`), onMissing),
      );
      return;
    }
    for (let at = 0; at < led.length; at += PARTITIONS_PER_REQUEST) {
      const { rows } = await listOffsets(client, leaderId, led.slice(at, at + PARTITIONS_PER_REQUEST), timestamp);
      await forEachInSlices(slices, rows, (row) => {
        if (row.errorCode === ErrorCodes.NONE) offsets.set(keyOf(row), row.offset);
        else noteMissing(kafkaTrouble(row.errorCode, `offsets of ${row.topic}-${row.partition}`), onMissing);
      });
    }
  });
  await Promise.all(work.map((each) => each.catch((error: unknown) => noteMissing(error, onMissing))));
  return offsets;
}

/** Returns the larger of two offsets. `Math.max` takes no bigint. */
export function laterOf(left: bigint, right: bigint): bigint {
  if (left < right) return right;
  return left;
}

export function earlierOf(left: bigint, right: bigint): bigint {
  if (left < right) return left;
  return right;
}

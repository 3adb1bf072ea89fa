/**
 * Deletes all records of a topic, for `weir topic empty` and the console. The topic keeps its id, its settings and its end offsets.
 * A partition is emptied up to its last stable offset, so that an open transaction is not committed with only some of its records.
 */

import { countBigRecords } from "../../../base/collections/offset-gaps.ts";
import { mistake } from "../../../base/trouble.ts";
import { EARLIEST, LATEST, readOffsets } from "../../consumer.ts";
import type { KafkaClient } from "../../kafka-client.ts";
import { laterOf } from "../groups/partition-bounds.ts";
import { listTables } from "../tables.ts";
import { deleteRecordsBefore } from "../topic-changes.ts";
import { readGaps } from "./read-gaps.ts";

/** What emptying a topic will delete. The record counts are computed from offsets, and not by reading the records. */
export interface EmptyingPlan {
  readonly topic: string;
  /** The new start offsets, by partition. */
  readonly starts: ReadonlyMap<number, bigint>;
  readonly deleted: bigint;
  /** The number of records that are kept, because they are at or after the first offset of an open transaction. */
  readonly kept: bigint;
  /** A sentence about the effect on the topic's Iceberg table, if it has one. The user must accept that effect. */
  readonly tableLoss: string | undefined;
}

/** Computes which records emptying a topic would delete, without changing anything. It does not retry, and rejects with a Trouble. */
export async function planEmptying(client: KafkaClient, name: string): Promise<EmptyingPlan> {
  const topic = (await client.owners([name]))[0]!;
  if (topic.isInternal)
    throw mistake("invalid-topic-exception", `topic ${name} is internal, and cannot be emptied`, "delete groups or offsets instead");
  const oldStarts = await readOffsets(client, topic, EARLIEST);
  // The log end offsets are read before the last stable offsets. In this order, a last stable offset below the log end proves that a
  // transaction is open.
  const ends = await readOffsets(client, topic, LATEST);
  const stable = await readOffsets(client, topic, LATEST, true);
  const starts = new Map([...oldStarts].map(([partition, old]) => [partition, laterOf(old, stable.get(partition) ?? old)]));
  const gaps = await readGaps(client, topic, (partition) => ends.get(partition));
  let [deleted, kept] = [0n, 0n];
  for (const [partition, start] of starts) {
    deleted += countBigRecords(oldStarts.get(partition)!, start, gaps.get(partition));
    kept += countBigRecords(start, ends.get(partition) ?? start, gaps.get(partition));
  }
  const [table] = deleted === 0n ? [] : (await listTables(client, { topics: [name] })).tables;
  const tableLoss =
    table &&
    `Table ${table.namespace}.${table.name} keeps its rows, and they can no longer be rebuilt. If it lacks some of the records, it gets a gap, or stops.`;
  return { topic: name, starts, deleted, kept, tableLoss };
}

/**
 * Deletes the records that `planEmptying` has selected. It does not retry, and rejects with a Trouble. It is safe to repeat, because it
 * deletes no record that was produced after the plan was made.
 */
export function emptyTopic(client: KafkaClient, { topic, starts }: EmptyingPlan): Promise<unknown> {
  return deleteRecordsBefore(client, topic, starts, true);
}

/**
 * Finds the newest records of several partitions, for `weir consume --last`. Subtracting from the end offset is not enough, because
 * transaction markers, aborted records, compaction and filters leave gaps. So it reads ever larger offset ranges backwards, until no
 * partition can have a newer record than those found.
 */

import { stepBack } from "../../../base/collections/offset-gaps.ts";
import { laterOf } from "../../../client/admin/groups/partition-bounds.ts";
import type { TopicGaps } from "../../../client/admin/topics/read-gaps.ts";
import type { ConsumedRecord } from "../../../client/consumer.ts";
import { estimateBytes } from "../../../client/producer.ts";

/** An offset range for each partition. The end is exclusive. */
export type Ranges = ReadonlyMap<number, { readonly start: bigint; readonly end: bigint }>;
export type RecordPlace = Pick<ConsumedRecord, "partition" | "offset" | "timestamp">;

const WINDOW_GROWTH = 4n;
/** The most records and bytes that `weir consume --last` holds in memory to sort the records of several partitions by time. */
const MAX_SORTED = { records: 10_000, bytes: 128 * 1024 * 1024 };

interface Tail {
  readonly partition: number;
  readonly start: bigint;
  /** The lowest offset of this partition that has been searched so far. The search goes backwards from the end. */
  readFrom: bigint;
  windowOffsets: bigint;
  /** The records that were found in this partition so far, the newest first. */
  found: RecordPlace[];
}

/**
 * Returns the positions of the newest `count` records, oldest first. Partitions are merged by timestamp, and each keeps its offset order.
 * `read` must yield each partition's records in offset order.
 */
export async function findLast(
  ranges: Ranges,
  count: number,
  read: (windows: Ranges) => AsyncIterable<readonly RecordPlace[]>,
  gaps?: TopicGaps,
): Promise<readonly RecordPlace[]> {
  const windowOffsets = BigInt(Math.ceil(count / Math.max(1, ranges.size)) + 1);
  const tails = [...ranges].map(([partition, { start, end }]): Tail => ({ partition, start, readFrom: end, windowOffsets, found: [] }));
  for (;;) {
    const newest = tails
      .flatMap(({ found }) => found)
      .sort((left, right) => Number(right.timestamp - left.timestamp))
      .slice(0, count);
    const taken = new Set(newest);
    const mayHaveMore = ({ start, readFrom, found }: Tail): boolean =>
      readFrom > start && found.length < count && (found.length === 0 || taken.has(found.at(-1)!));
    const open = tails.filter(mayHaveMore);
    if (open.length === 0) return newest.reverse();
    const windows = new Map(
      open.map((tail) => [
        tail.partition,
        { start: laterOf(tail.start, stepBack(tail.readFrom, tail.windowOffsets, gaps?.get(tail.partition))), end: tail.readFrom },
      ]),
    );
    const seen = new Map<number, RecordPlace[]>();
    for await (const records of read(windows))
      for (const { partition, offset, timestamp } of records) {
        const places = seen.getOrInsert(partition, []);
        if (places.push({ partition, offset, timestamp }) > 2 * count) places.splice(0, count);
      }
    for (const tail of open) {
      for (const place of (seen.get(tail.partition) ?? []).reverse().slice(0, count - tail.found.length)) {
        // A record's timestamp is capped at that of the next record in its partition, so that sorting by time keeps the offset order.
        const later = tail.found.at(-1)?.timestamp ?? place.timestamp;
        tail.found.push(later < place.timestamp ? { ...place, timestamp: later } : place);
      }
      tail.readFrom = windows.get(tail.partition)!.start;
      tail.windowOffsets *= WINDOW_GROWTH;
    }
  }
}

/**
 * Copies a record's bytes. A consumed record is a view of its whole Fetch response, so a few matches could otherwise keep a whole topic in
 * memory.
 */
function copyRecord(record: ConsumedRecord): ConsumedRecord {
  const copy = (bytes: Uint8Array | null) => bytes && new Uint8Array(bytes);
  const headers = record.headers.map(({ key, keyBytes, value }) => ({
    key,
    value: copy(value),
    ...(keyBytes && { keyBytes: new Uint8Array(keyBytes) }),
  }));
  return { ...record, key: copy(record.key), value: copy(record.value), headers };
}

/**
 * Yields the records from `rounds`, sorted into the order that `places` lists. If sorting would exceed the memory limits in `most`, the
 * records are yielded as they arrive, and so are in order only within each partition.
 */
export async function* putInOrder(
  places: readonly RecordPlace[],
  rounds: AsyncIterable<readonly ConsumedRecord[]>,
  most = MAX_SORTED,
): AsyncGenerator<readonly ConsumedRecord[]> {
  const held = new Map<string, ConsumedRecord>();
  let roomBytes = places.length > most.records ? -1 : most.bytes;
  for await (const records of rounds) {
    for (const record of records) roomBytes -= estimateBytes(record);
    if (roomBytes >= 0) for (const record of records) held.set(`${record.partition} ${record.offset}`, copyRecord(record));
    else {
      yield [...held.values(), ...records];
      held.clear();
    }
  }
  if (held.size > 0) yield places.flatMap(({ partition, offset }) => held.get(`${partition} ${offset}`) ?? []);
}

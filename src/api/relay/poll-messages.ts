/**
 * The wire format of a poll, which is the fetch that a relay sends to a leader. Polls are incremental, like a fetch session:
 * both brokers keep a list of the partitions. A poll carries only the changes to that list, and a response only the partitions with new
 * data. For each client connection, a relay has at most one poll in flight to each leader.
 */
import { ByteReader, ByteWriter, DamagedBytes } from "../../metadata/byte-codec.ts";
import { readList } from "../../metadata/layout.ts";
import type { CommittedRange } from "../../storage/ports.ts";
import type { StreamId } from "../../storage/types.ts";
import type { RecordsAnswer } from "../../zones/lanes/owner-lane.ts";
import type { BatchSpan } from "../../zones/lanes/repeated-batches.ts";
import { type ParcelPlace, readPlace, writePlace } from "../../zones/parcels/parcel-place.ts";
import type { NamedRanges } from "../fetch/fetch-ranges.ts";
import type { AbortedStart, FetchTarget, LogEnds, TargetRead } from "../fetch/fetch-read.ts";

export interface PollPosition extends Pick<FetchTarget, "fetchOffset" | "maxBytes" | "currentLeaderEpoch" | "lastFetchedEpoch"> {
  /**
   * True if the leader must read uploaded records itself, instead of returning their locations in the bucket. The relay sets it after
   * it has found no records at those locations, or could not read them.
   */
  readonly ownerReads: boolean;
}

export interface PollChange {
  /** The number by which the relay and the leader refer to the partition. */
  readonly handle: number;
  /**
   * The partition that the number `handle` stands for. It is sent only when that number is first used, or is reused after a topic was
   * deleted.
   */
  readonly stream: StreamId | undefined;
  /** The partition's new fetch position. It is undefined if the client no longer fetches the partition. */
  readonly position: PollPosition | undefined;
}

export interface Poll {
  readonly isReadCommitted: boolean;
  /** True if the leader must send records over the connection and not through the bucket, because the relay cannot read the bucket. */
  readonly isDirect: boolean;
  readonly minBytes: number;
  readonly maxBytes: number;
  readonly changes: readonly PollChange[];
}

/**
 * The batches that a leader returns to a relay, from `firstOffset` (inclusive) to `nextOffset` (exclusive). `content` has their bytes,
 * or their locations in temporary objects in the bucket (parcels).
 */
export interface SentRecords {
  readonly firstOffset: number;
  readonly nextOffset: number;
  readonly content: Uint8Array | readonly ParcelPlace[];
  /** Set if the bytes are sent because that is cheaper than a parcel, and not after a failure. It needs the format `cheapStreams`. */
  readonly isChosen?: true;
}

export interface PollNews {
  readonly handle: number;
  readonly errorCode: number;
  /** The log's start, last stable offset and high watermark. It is undefined if the partition has an error. */
  readonly ends: LogEnds | undefined;
  readonly divergingEpoch: TargetRead["divergingEpoch"];
  readonly aborted: readonly AbortedStart[];
  readonly records: SentRecords | NamedRanges | undefined;
}

const RECORDS = { none: 0, bytes: 1, parcels: 2, ranges: 3, chosenBytes: 4 } as const;
const USUAL_NEWS_BYTES = 64;

export function encodePoll(poll: Poll): Uint8Array {
  const w = new ByteWriter();
  w.boolean(poll.isReadCommitted);
  w.boolean(poll.isDirect);
  w.varint(Math.max(0, poll.minBytes));
  w.varint(Math.max(0, poll.maxBytes));
  writeList(w, poll.changes, ({ handle, stream, position }) => {
    w.varint(handle);
    writeOptional(w, stream, (id) => writeStream(w, id));
    writeOptional(w, position, ({ fetchOffset, maxBytes, currentLeaderEpoch, lastFetchedEpoch, ownerReads }) => {
      for (const value of [fetchOffset, maxBytes, currentLeaderEpoch, lastFetchedEpoch]) writeFromMinusOne(w, value);
      w.boolean(ownerReads);
    });
  });
  return w.view();
}

/** Decodes a fetch that a relay has sent to this leader. Throws DamagedBytes if it is malformed. */
export function decodePoll(bytes: Uint8Array): Poll {
  const r = new ByteReader(bytes);
  const limits = { isReadCommitted: r.boolean(), isDirect: r.boolean(), minBytes: r.varint(), maxBytes: r.varint() };
  const readPosition = (): PollPosition => ({
    fetchOffset: r.varint() - 1,
    maxBytes: r.varint() - 1,
    currentLeaderEpoch: r.varint() - 1,
    lastFetchedEpoch: r.varint() - 1,
    ownerReads: r.boolean(),
  });
  const changes = readList(r, 3, () => ({
    handle: r.varint(),
    stream: readOptional(r, readStream),
    position: readOptional(r, readPosition),
  }));
  return { ...limits, changes };
}

export function encodePollAnswer(answer: readonly PollNews[]): RecordsAnswer {
  const w = new ByteWriter(answer.reduce((sum, { records }) => sum + (findBytes(records)?.length ?? 0) + USUAL_NEWS_BYTES, 1));
  const batches: BatchSpan[] = [];
  writeList(w, answer, ({ handle, errorCode, ends, divergingEpoch, aborted, records }) => {
    w.varint(handle);
    writeFromMinusOne(w, errorCode);
    writeOptional(w, ends, ({ highWatermark, lastStableOffset, logStartOffset }) => {
      for (const value of [highWatermark, highWatermark - lastStableOffset, logStartOffset]) w.varint(value);
    });
    writeOptional(w, divergingEpoch, ({ epoch, endOffset }) => {
      writeFromMinusOne(w, epoch);
      writeFromMinusOne(w, endOffset);
    });
    writeList(w, aborted, ({ producerId, firstOffset }) => {
      w.varint(producerId);
      w.varint(firstOffset);
    });
    writeRecords(w, records);
    const bytes = findBytes(records);
    if (bytes !== undefined) batches.push({ start: w.length - bytes.length, end: w.length });
  });
  return { bytes: w.view(), batches };
}

/** Returns the batches if they travel in the response itself. */
export function findBytes(records: PollNews["records"]): Uint8Array | undefined {
  return records !== undefined && "content" in records && records.content instanceof Uint8Array ? records.content : undefined;
}

/** Decodes a leader's response to a relay's fetch. Throws DamagedBytes if it is malformed. */
export function decodePollAnswer(bytes: Uint8Array): readonly PollNews[] {
  const r = new ByteReader(bytes);
  const readEnds = (): LogEnds => {
    const highWatermark = r.varint();
    return { highWatermark, lastStableOffset: highWatermark - r.varint(), logStartOffset: r.varint() };
  };
  return readList(r, 6, () => ({
    handle: r.varint(),
    errorCode: r.varint() - 1,
    ends: readOptional(r, readEnds),
    divergingEpoch: readOptional(r, () => ({ epoch: r.varint() - 1, endOffset: r.varint() - 1 })),
    aborted: readList(r, 2, () => ({ producerId: r.varint(), firstOffset: r.varint() })),
    records: readRecords(r),
  }));
}

function writeRecords(w: ByteWriter, records: PollNews["records"]): void {
  if (records === undefined) w.u8(RECORDS.none);
  else if ("ranges" in records) {
    w.u8(RECORDS.ranges);
    for (const value of [records.fromOffset, records.endOffset, records.maxBytes]) w.varint(value);
    w.boolean(records.atLeastOneBatch);
    writeList(w, records.ranges, ({ objectKey, baseOffset, endOffset, storedAs }) => {
      w.string(objectKey);
      w.varint(baseOffset);
      w.varint(endOffset);
      writeOptional(w, storedAs, (id) => writeStream(w, id));
    });
  } else {
    const { firstOffset, nextOffset, content, isChosen } = records;
    w.u8(RECORDS[isChosen ? "chosenBytes" : content instanceof Uint8Array ? "bytes" : "parcels"]);
    w.varint(firstOffset);
    w.varint(nextOffset - firstOffset);
    if (content instanceof Uint8Array) w.bytes(content);
    else writeList(w, content, (place) => writePlace(w, place));
  }
}

function readRecords(r: ByteReader): PollNews["records"] {
  const kind = r.u8();
  if (kind === RECORDS.none) return undefined;
  if (kind === RECORDS.ranges) {
    const limits = { fromOffset: r.varint(), endOffset: r.varint(), maxBytes: r.varint(), atLeastOneBatch: r.boolean() };
    return { ...limits, ranges: readList(r, 4, readRange) };
  }
  if (kind > RECORDS.chosenBytes) throw new DamagedBytes(`unknown kind of records ${kind}`);
  const firstOffset = r.varint();
  const offsets = { firstOffset, nextOffset: firstOffset + r.varint() };
  if (kind === RECORDS.parcels) return { ...offsets, content: readList(r, 10, readPlace) };
  return { ...offsets, content: r.bytes(), ...(kind === RECORDS.chosenBytes && { isChosen: true }) };
}

/** Decodes an object range. Its timestamp and size are not transmitted, because reading the records needs neither. */
function readRange(r: ByteReader): CommittedRange {
  const range = { objectKey: r.string(), baseOffset: r.varint(), endOffset: r.varint(), maxTimestampMs: -1, sizeBytes: 0 };
  const storedAs = readOptional(r, readStream);
  return storedAs === undefined ? range : { ...range, storedAs };
}

function writeStream(w: ByteWriter, { topicId, partition }: StreamId): void {
  w.uuid(topicId);
  w.varint(partition);
}

function readStream(r: ByteReader): StreamId {
  return { topicId: r.uuid(), partition: r.varint() };
}

/**
 * Writes a number that may be -1, by adding 1 and writing a varint. The number may come from a client, so it is clamped first. That is
 * harmless: values below -1 mean the same as -1, and values near 2^53 are out of range with or without clamping.
 */
function writeFromMinusOne(w: ByteWriter, value: number): void {
  w.varint(Math.min(Math.max(value, -1) + 1, Number.MAX_SAFE_INTEGER));
}

function writeList<Item>(w: ByteWriter, items: readonly Item[], write: (item: Item) => void): void {
  w.varint(items.length);
  for (const item of items) write(item);
}

function writeOptional<Value>(w: ByteWriter, value: Value | undefined, write: (value: Value) => void): void {
  w.boolean(value !== undefined);
  if (value !== undefined) write(value);
}

function readOptional<Value>(r: ByteReader, read: (reader: ByteReader) => Value): Value | undefined {
  return r.boolean() ? read(r) : undefined;
}

/**
 * A compact in-memory table of the transactional ids that have no open transaction. By default an id is kept for a week after its last use,
 * so there can be many, and as JavaScript objects they would take four times the memory. Each id is a record in one buffer, with a hash
 * index. The layout below exists only in memory.
 *
 *    at  size  field
 *     0     4  the position of the next record with the same hash bucket, or -1
 *     4     4  hash of the id
 *     8     4  length of the id, L
 *    12     4  transaction timeout, ms
 *    16     4  `beginCount`
 *    20     2  the application that has created the id
 *    22     4  producer epoch (2), and the epoch before it (2)
 *    26     1  index of the state in IDLE_STATES, or REMOVED
 *    27     1  the client's transaction version
 *    28    32  producer id, previous producer id, start and last update (8 each)
 *    60     L  the id in UTF-8
 *
 * Records are appended. A removed one keeps its place until the buffer is full or half empty. The other records then move to a new buffer.
 */

import {
  NO_PRODUCER_ID,
  newTransactionFields,
  TransactionEntry,
  type TransactionState,
  type TransactionVersion,
} from "./transaction-entry.ts";

const IDLE_STATES: readonly TransactionState[] = ["Empty", "CompleteCommit", "CompleteAbort"];
const REMOVED = 255;
const NONE = -1;

const NEXT = 0;
const HASH = 4;
const LENGTH = 8;
const TIMEOUT = 12;
const BEGIN_COUNT = 16;
const OWNER = 20;
const EPOCH = 22;
const LAST_EPOCH = 24;
const STATE = 26;
const CLIENT_VERSION = 27;
const PRODUCER_ID = 28;
const PREVIOUS_PRODUCER_ID = 36;
const START = 44;
const LAST_UPDATE = 52;
const ID = 60;

/** Returns whether the id has no transaction, and no change in progress. */
export function isIdle({ isPending, fields }: TransactionEntry): boolean {
  return !isPending && IDLE_STATES.includes(fields.state);
}

/**
 * Returns whether a transactional id can be stored in the compact buffer of idle ids, whose records have no fields for partitions or a next
 * producer id. Being idle is not enough, because a record that another Kafka implementation wrote may list partitions in an idle state.
 */
export function fitsRecord(entry: TransactionEntry): boolean {
  return isIdle(entry) && entry.fields.partitions.size === 0 && entry.fields.nextProducerId === NO_PRODUCER_ID;
}

/**
 * Returns the memory that an idle transactional id takes, in bytes. This includes an allowance for the hash index and for free space in the
 * buffer.
 */
export function measureIdleId(transactionalId: string): number {
  return Math.ceil((ID + Buffer.byteLength(transactionalId)) * 1.125) + 4;
}

/** Computes the 32-bit FNV-1a hash of a transactional id, and mixes its high bits into the low ones that select the hash bucket. */
function hashOf(text: string): number {
  let hash = 0x811c9dc5 | 0;
  for (let at = 0; at < text.length; at++) hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193);
  return hash ^ (hash >>> 16);
}

export interface IdleIdFilter {
  /** Only transactional ids whose current or previous producer id is in this set are listed. */
  readonly producerIds?: ReadonlySet<number>;
  readonly updatedUntilMs?: number;
}

export class IdleIds {
  #bytes = Buffer.alloc(0);
  #buckets = Int32Array.of(NONE);
  #end = 0;
  #liveBytes = 0;
  readonly #counts = IDLE_STATES.map(() => 0);

  get size(): number {
    return this.#counts.reduce((sum, count) => sum + count);
  }

  count(state: TransactionState): number {
    return this.#counts[IDLE_STATES.indexOf(state)] ?? 0;
  }

  /** Stores an idle transactional id. The entry must pass `fitsRecord`, and its id must not be stored yet. */
  add({ transactionalId, fields, owner, beginCount }: TransactionEntry): void {
    const length = Buffer.byteLength(transactionalId);
    if (this.#end + ID + length > this.#bytes.length) this.#rebuild(ID + length);
    const bytes = this.#bytes;
    const at = this.#end;
    const state = IDLE_STATES.indexOf(fields.state);
    bytes.writeInt32LE(hashOf(transactionalId), at + HASH);
    bytes.writeInt32LE(length, at + LENGTH);
    bytes.writeInt32LE(fields.timeoutMs, at + TIMEOUT);
    bytes.writeInt32LE(beginCount | 0, at + BEGIN_COUNT);
    bytes.writeUInt16LE(owner, at + OWNER);
    bytes.writeInt16LE(fields.producerEpoch, at + EPOCH);
    bytes.writeInt16LE(fields.lastProducerEpoch, at + LAST_EPOCH);
    bytes[at + STATE] = state;
    bytes[at + CLIENT_VERSION] = fields.clientVersion;
    bytes.writeDoubleLE(fields.producerId, at + PRODUCER_ID);
    bytes.writeDoubleLE(fields.previousProducerId, at + PREVIOUS_PRODUCER_ID);
    bytes.writeDoubleLE(fields.startTimestampMs, at + START);
    bytes.writeDoubleLE(fields.lastUpdateTimestampMs, at + LAST_UPDATE);
    bytes.write(transactionalId, at + ID);
    this.#link(at);
    this.#end += ID + length;
    this.#liveBytes += ID + length;
    this.#counts[state]! += 1;
  }

  /** Returns a copy of the id's entry. */
  get(transactionalId: string): TransactionEntry | undefined {
    const at = this.#find(transactionalId);
    return at === NONE ? undefined : this.#read(at, transactionalId);
  }

  /** Removes the id, and returns its entry. */
  take(transactionalId: string): TransactionEntry | undefined {
    const at = this.#find(transactionalId);
    if (at === NONE) return undefined;
    const bytes = this.#bytes;
    const entry = this.#read(at, transactionalId);
    const next = bytes.readInt32LE(at + NEXT);
    const bucket = bytes.readInt32LE(at + HASH) & (this.#buckets.length - 1);
    let before = this.#buckets[bucket]!;
    if (before === at) this.#buckets[bucket] = next;
    else {
      while (bytes.readInt32LE(before + NEXT) !== at) before = bytes.readInt32LE(before + NEXT);
      bytes.writeInt32LE(next, before + NEXT);
    }
    this.#counts[bytes[at + STATE]!]! -= 1;
    bytes[at + STATE] = REMOVED;
    this.#liveBytes -= ID + bytes.readInt32LE(at + LENGTH);
    if (this.#liveBytes * 2 < this.#end) this.#rebuild(0);
    return entry;
  }

  /** Yields copies of the entries that match. The iteration must end before an id is added or taken. */
  *list({ producerIds, updatedUntilMs = Number.POSITIVE_INFINITY }: IdleIdFilter = {}): Generator<TransactionEntry, void> {
    const bytes = this.#bytes;
    const hasProducerId = (at: number): boolean => producerIds?.has(bytes.readDoubleLE(at)) ?? true;
    for (let at = 0; at < this.#end; at += ID + bytes.readInt32LE(at + LENGTH)) {
      if (bytes[at + STATE] === REMOVED || bytes.readDoubleLE(at + LAST_UPDATE) > updatedUntilMs) continue;
      if (hasProducerId(at + PRODUCER_ID) || hasProducerId(at + PREVIOUS_PRODUCER_ID)) yield this.#read(at, this.#readId(at));
    }
  }

  #find(transactionalId: string): number {
    const hash = hashOf(transactionalId);
    let at = this.#buckets[hash & (this.#buckets.length - 1)]!;
    while (at !== NONE && (this.#bytes.readInt32LE(at + HASH) !== hash || this.#readId(at) !== transactionalId))
      at = this.#bytes.readInt32LE(at + NEXT);
    return at;
  }

  #readId(at: number): string {
    return this.#bytes.toString("utf8", at + ID, at + ID + this.#bytes.readInt32LE(at + LENGTH));
  }

  #read(at: number, transactionalId: string): TransactionEntry {
    const bytes = this.#bytes;
    const fields = {
      ...newTransactionFields(bytes.readDoubleLE(at + PRODUCER_ID), bytes.readInt32LE(at + TIMEOUT), bytes.readDoubleLE(at + LAST_UPDATE)),
      state: IDLE_STATES[bytes[at + STATE]!]!,
      previousProducerId: bytes.readDoubleLE(at + PREVIOUS_PRODUCER_ID),
      producerEpoch: bytes.readInt16LE(at + EPOCH),
      lastProducerEpoch: bytes.readInt16LE(at + LAST_EPOCH),
      startTimestampMs: bytes.readDoubleLE(at + START),
      clientVersion: bytes[at + CLIENT_VERSION] as TransactionVersion,
    };
    return new TransactionEntry(transactionalId, fields, bytes.readUInt16LE(at + OWNER), bytes.readInt32LE(at + BEGIN_COUNT));
  }

  #link(at: number): void {
    const bucket = this.#bytes.readInt32LE(at + HASH) & (this.#buckets.length - 1);
    this.#bytes.writeInt32LE(this.#buckets[bucket]!, at + NEXT);
    this.#buckets[bucket] = at;
  }

  /**
   * Copies the records that are not removed into a new buffer, and rebuilds the hash index. The buffer is 1.25 times as large as those
   * records plus `addedBytes`.
   */
  #rebuild(addedBytes: number): void {
    const [former, formerEnd] = [this.#bytes, this.#end];
    this.#bytes = Buffer.alloc(Math.ceil((this.#liveBytes + addedBytes) * 1.25));
    this.#buckets = new Int32Array(2 ** (32 - Math.clz32(this.size >> 1))).fill(NONE);
    this.#end = 0;
    for (let at = 0, next = 0; at < formerEnd; at = next) {
      next = at + ID + former.readInt32LE(at + LENGTH);
      if (former[at + STATE] === REMOVED) continue;
      former.copy(this.#bytes, this.#end, at, next);
      this.#link(this.#end);
      this.#end += next - at;
    }
  }
}

/** One partition, its writer, and what was acknowledged in it. Each check throws its first finding. */
import { encodeBatch, type KeyedRecord } from "../../support/record-batch.ts";
import type { SeededRandom } from "../../unit/support/seeded-random.ts";
import type { Client, Place, Producer } from "./client.ts";

export type LogKind = "plain" | "compacted" | "transactional";

interface KnownRecord {
  readonly offset: number;
  readonly key: string;
  /** Null: a tombstone. */
  readonly hash: number | null;
  readonly timestampMs: number;
}

export const BATCH_RECORDS = 4;
const REPEATED_KEYS = 40;
const TRANSACTIONAL = 0x10;
const OFFSET_OUT_OF_RANGE = 1;

const hashOf = (value: Uint8Array | null): number | null => value && Bun.hash.crc32(value);

export class KnownLog implements Place {
  readonly topic: string;
  readonly partition: number;
  readonly kind: LogKind;
  /** Those that a consumer with read_committed may get. */
  records: KnownRecord[] = [];
  startOffset = 0;
  /** Behind the last batch whose outcome is known. */
  endOffset = 0;
  readonly #random: SeededRandom;
  #producer: Producer | undefined;
  #sequence = 0;
  /** Fetches in a row that gave nothing. */
  #emptyCount = 0;

  constructor({ topic, partition }: Place, kind: LogKind, random: SeededRandom) {
    this.topic = topic;
    this.partition = partition;
    this.kind = kind;
    this.#random = random;
  }

  get name(): string {
    return `${this.topic}-${this.partition}`;
  }

  fork(topic: string, endOffset: number): KnownLog {
    const fork = new KnownLog({ topic, partition: this.partition }, this.kind, this.#random);
    return Object.assign(fork, {
      startOffset: this.startOffset,
      endOffset,
      records: this.records.filter(({ offset }) => offset < endOffset),
    });
  }

  /** One batch. A transactional log aborts a third of them. */
  async write(client: Client, sizeBytes: number): Promise<void> {
    const random = this.#random;
    const isTransactional = this.kind === "transactional";
    this.#producer ??= await client.initProducer(isTransactional ? this.name : null);
    const producer = this.#producer;
    const isRepeated = (at: number): boolean => this.kind === "compacted" && at === 0;
    const keys = Array.from({ length: BATCH_RECORDS }, (_, at) =>
      isRepeated(at) ? `key ${random.nextInt(REPEATED_KEYS)}` : `${this.name} ${this.#sequence + at}`,
    );
    const makeValue = (): Buffer => Buffer.alloc(sizeBytes / BATCH_RECORDS, random.fillBytes(new Uint8Array(256)));
    const values = keys.map((_, at) => (isRepeated(at) && random.chance(20) ? null : makeValue()));
    // Producers' clocks differ, so times do not rise with the offsets.
    const timestampMs = Date.now() - random.nextInt(200);
    const batch = encodeBatch({
      ...producer,
      keys,
      values,
      timestampMs,
      baseSequence: this.#sequence,
      attributes: isTransactional ? TRANSACTIONAL : 0,
    });
    const isKept = !isTransactional || random.chance(67);
    if (isTransactional) await client.beginTransaction(producer, this);
    const baseOffset = await client.produce(this, batch, producer);
    if (isTransactional) await client.endTransaction(producer, isKept);
    if (isTransactional ? baseOffset < this.endOffset : baseOffset !== this.endOffset)
      throw new Error(`${this.name}: a batch got offset ${baseOffset}, but the log ended at ${this.endOffset}`);
    this.#sequence += BATCH_RECORDS;
    this.endOffset = baseOffset + BATCH_RECORDS;
    if (isKept) this.records.push(...keys.map((key, at) => ({ offset: baseOffset + at, key, hash: hashOf(values[at]!), timestampMs })));
  }

  async deleteBelow(client: Client, offset: number): Promise<void> {
    this.startOffset = offset;
    this.records = this.records.filter((record) => record.offset >= offset);
    await client.deleteRecords(this.topic, offset);
  }

  /** One Fetch, which may run beside the writer. */
  async checkFetch(client: Client, offset: number, maxBytes: number): Promise<{ records: readonly KeyedRecord[]; nextOffset: number }> {
    const { endOffset, records: all } = this;
    const read = await client.read(this, offset, maxBytes);
    if (read.errorCode === OFFSET_OUT_OF_RANGE && offset < this.startOffset) return { records: [], nextOffset: this.startOffset };
    if (read.errorCode !== 0) throw new Error(`${this.name}: error ${read.errorCode} at offset ${offset}`);
    if (read.nextOffset === offset && read.stableOffset > offset && ++this.#emptyCount > 100)
      throw new Error(`${this.name}: nothing comes at offset ${offset}`);
    if (read.nextOffset > offset) this.#emptyCount = 0;
    const records = read.records.filter((record) => record.offset < endOffset);
    const known = all.filter((record) => record.offset >= offset && record.offset < Math.min(read.nextOffset, endOffset));
    const offsets = new Set(records.map((record) => record.offset));
    const wanted = this.kind === "compacted" ? known.filter((record) => offsets.has(record.offset)) : known;
    for (let at = 0; at < Math.max(records.length, wanted.length); at++) {
      const [got, want] = [records[at], wanted[at]];
      if (got !== undefined && got.offset === want?.offset && `${got.key}` === want.key && hashOf(got.value) === want.hash) continue;
      throw new Error(`${this.name}: read offset ${got?.offset} (${got?.key}) instead of ${want?.offset} (${want?.key}), or another value`);
    }
    return { records, nextOffset: read.nextOffset };
  }

  /** Nobody writes meanwhile. Answers the number of records. */
  async checkAll(client: Client): Promise<number> {
    const startOffset = await client.findOffset(this, -2);
    if (startOffset !== this.startOffset) throw new Error(`${this.name} begins at ${startOffset} instead of ${this.startOffset}`);
    const newest = new Map<string, number | null>();
    let count = 0;
    for (let offset = startOffset; offset < this.endOffset;) {
      const { records, nextOffset } = await this.checkFetch(client, offset, 4 << 20);
      for (const record of records) newest.set(`${record.key}`, record.value && record.offset);
      count += records.length;
      offset = nextOffset;
    }
    for (const [key, { offset, hash }] of new Map(this.records.map((record) => [record.key, record]))) {
      if ((newest.get(key) ?? null) === (hash === null ? null : offset)) continue;
      throw new Error(`${this.name}: the newest value of "${key}" is at offset ${newest.get(key)} instead of ${offset}`);
    }
    return count;
  }

  /** Answers the offsets of random times. Log compaction would change them, so a compacted log has none. */
  async lookUpTimes(client: Client, count: number): Promise<ReadonlyMap<number, number>> {
    const found = new Map<number, number>();
    for (let left = this.kind === "compacted" ? 0 : count; left > 0; left--) {
      const { timestampMs } = this.#random.pick(this.records);
      found.set(timestampMs, await client.findOffset(this, timestampMs));
    }
    return found;
  }

  /** `before`: from `lookUpTimes`. Markers and aborted records have times too, so only a plain log is also compared with its records. */
  async checkTimes(client: Client, before: ReadonlyMap<number, number>): Promise<void> {
    for (const [timeMs, earlier] of before) {
      const offset = await client.findOffset(this, timeMs);
      const wanted = this.kind === "plain" ? this.records.find(({ timestampMs }) => timestampMs >= timeMs)?.offset : earlier;
      if (offset === wanted && (offset === earlier || earlier < this.startOffset)) continue;
      throw new Error(`${this.name}: time ${timeMs} is at offset ${offset}; it was at ${earlier}, and should be at ${wanted}`);
    }
  }
}

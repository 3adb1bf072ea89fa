/**
 * Reads record batches back from the WAL device. Batches that lie close together are fetched with one read (a *span*), because a read costs
 * as much as transferring tens of KiB. Fewer reads also need fewer promises and buffers while a broker uploads a backlog.
 *
 * Consumers read the batches of one partition, which may be small and far apart. Those reads go through `chunk-cache.ts`.
 *
 * These rules hold:
 * - Every payload is checked against its entry header before the caller sees it.
 * - One call has at most READ_DEPTH spans in memory, or SIDE_READ_DEPTH for a WAL replica. Each span is freed at once, unless `readOne`
 *   hands it to the caller.
 * - All calls together read at most READING_BYTES at a time, however many partitions are read.
 * - When a call has resolved or rejected, none of its reads is still running.
 */
import { freeNow } from "../../base/buffer-pool.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import { nonRetryable, type Trouble } from "../../base/trouble.ts";
import type { ReadPurpose } from "../../flow/volume/read-queue.ts";
import { MemoryBudget } from "../cache/memory-budget.ts";
import { type AddressRange, ChunkCache, type ChunkCacheOptions } from "./chunk-cache.ts";
import type { OwnPayload, PayloadPlace, TakePayload } from "./wal.ts";
import { WAL_BLOCK_BYTES, type WalDevice } from "./wal-device.ts";
import { asBuffer, decodeEntryHeader, deviceOffsetOf, ENTRY_HEADER_BYTES, type WalHeader } from "./wal-format.ts";

/**
 * Neighboring record batches are read from the WAL's disk in one operation of at most this many bytes. Even when such a read is rounded to
 * whole blocks, it stays within the 256 KiB that AWS EBS counts as one I/O operation.
 */
const SPAN_BYTES = 256 * 1024 - WAL_BLOCK_BYTES;
/**
 * Neighboring record batches are read from the WAL's disk in one operation. This is the size limit of such a read for a lagging consumer.
 * It applies only if the disk is fast or is not being written to. It is large enough for a usual fetch of 1 MiB.
 */
const LONG_SPAN_BYTES = 5 * 256 * 1024 - WAL_BLOCK_BYTES;
/** Two record batches are fetched from the WAL with a single read if at most this many unneeded bytes lie between them. */
const GAP_BYTES = 32 * 1024;
/** Batches are *dense* if they have at least this many bytes together, and fill at least this share of the WAL between them. */
const DENSE = { bytes: 64 * 1024, share: 1 / 4 };
const READ_DEPTH = 2;
/** The number of parallel reads when a failover reads a WAL replica. It is high because each read may be a request to a bucket. */
const SIDE_READ_DEPTH = 32;
const READING_BYTES = 32 * 1024 * 1024;
/**
 * Each WAL read counts as at least this many bytes against the 32 MiB that all reads in progress may use. So at most 1,024 reads run at
 * once, which keeps the device's queue short.
 */
const MIN_CLAIM_BYTES = 32 * 1024;

export interface PayloadReaderOptions {
  readonly device: Pick<WalDevice, "read" | "description">;
  readonly header: WalHeader;
  readonly crc32c: Crc32c;
  /** Is called before each read, and resolves when the volume's IOPS and throughput limits allow that read. */
  readonly admit?: ((bytes: number, purpose: ReadPurpose) => Promise<void> | undefined) | undefined;
  readonly isShortRead?: (bytes: number) => boolean;
  /** Without it, no chunks are cached. */
  readonly cache?: Omit<ChunkCacheOptions, "lapBytes" | "read">;
  /**
   * Throws the error "wal-range-gone" if any part of the record batch at `place`, or of its entry header, has been overwritten. That can
   * happen because the WAL is circular.
   */
  readonly assertNotReused: (place: PayloadPlace) => void;
}

/**
 * One read from the WAL device, which fetches several neighboring record batches. In the list of requested batches, they have the indexes
 * [`first`, `end`). The addresses count bytes since the start of the WAL, and keep growing when the circular WAL wraps around.
 */
interface Span extends AddressRange {
  readonly first: number;
  end: number;
  endAddress: number;
}

export class PayloadReader {
  readonly #options: PayloadReaderOptions;
  readonly #reading = new MemoryBudget(READING_BYTES);
  readonly #lapBytes: number;
  readonly #chunks: ChunkCache | undefined;

  constructor(options: PayloadReaderOptions) {
    this.#options = options;
    this.#lapBytes = options.header.capacityBlocks * WAL_BLOCK_BYTES;
    const { cache } = options;
    if (cache === undefined || cache.capacityBytes === 0) return;
    this.#chunks = new ChunkCache({ ...cache, lapBytes: this.#lapBytes, read: (range) => this.#read(range, "catch-up") });
  }

  get windowBlocks(): number {
    return this.#chunks?.windowBlocks ?? Number.POSITIVE_INFINITY;
  }

  close(): void {
    this.#chunks?.clear();
  }

  /**
   * Reads the record batches at `places` from the WAL device, verifies their checksums, and passes each batch to `take`. `Wal.readAll`
   * describes the contract.
   */
  async readAll(places: readonly PayloadPlace[], take: TakePayload, purpose: ReadPurpose): Promise<void> {
    const isLong = purpose === "catch-up" && this.#options.isShortRead?.(LONG_SPAN_BYTES) === true;
    const chunks = purpose === "catch-up" && !areDense(places) ? this.#chunks : undefined;
    const findPart = (address: number): number => chunks?.findStart(address) ?? Math.floor(address / this.#lapBytes);
    const spans = planSpans(places, findPart, isLong || chunks !== undefined ? LONG_SPAN_BYTES : SPAN_BYTES);
    let next = 0;
    let hasFailed = false;
    const work = async (): Promise<void> => {
      for (let span = spans[next]; span !== undefined && !hasFailed; span = spans[next]) {
        next += 1;
        try {
          if (chunks !== undefined && (await this.#tryTakeCached(chunks, span, places, take))) continue;
          freeNow(await this.#readSpan(span, places, take, purpose));
        } catch (error) {
          hasFailed = true;
          throw error;
        }
      }
    };
    const depth = this.#options.header.side === undefined ? READ_DEPTH : SIDE_READ_DEPTH;
    const results = await Promise.allSettled(Array.from({ length: Math.min(depth, spans.length) }, work));
    for (const result of results) if (result.status === "rejected") throw result.reason;
  }

  /** Reads one record batch from the WAL device and verifies its checksum. The caller becomes the owner of the returned buffer. */
  async readOne(place: PayloadPlace): Promise<OwnPayload> {
    const [span] = planSpans([place], () => 0, SPAN_BYTES) as [Span];
    const memory = await this.#readSpan(span, [place], () => {}, "catch-up");
    return { payload: memory.subarray(ENTRY_HEADER_BYTES), memory };
  }

  /**
   * Passes the batches of a span to `take` from a cached chunk. Returns false if they must be read by themselves. That includes a chunk that
   * cannot be read or is damaged, because a bad block may only belong to other batches.
   */
  async #tryTakeCached(chunks: ChunkCache, span: Span, places: readonly PayloadPlace[], take: TakePayload): Promise<boolean> {
    this.#assertNotReused(span, places);
    const chunk = chunks.find(span);
    if (chunk === undefined) return false;
    if (chunk.bytes === undefined) await chunk.loaded;
    if (chunk.bytes === undefined) return false;
    const damage = this.#takeAll(span, places, chunk.bytes.subarray(span.startAddress - chunk.startAddress), take);
    if (damage !== undefined) chunks.distrust(chunk);
    return damage === undefined;
  }

  /** Reads one byte range of the WAL device, and verifies the record batches in it. The caller must free the returned buffer. */
  async #readSpan(span: Span, places: readonly PayloadPlace[], take: TakePayload, purpose: ReadPurpose): Promise<Uint8Array> {
    this.#assertNotReused(span, places);
    const bytes = await this.#read(span, purpose);
    try {
      const damage = this.#takeAll(span, places, bytes, take);
      if (damage !== undefined) throw damage;
      return bytes;
    } catch (error) {
      freeNow(bytes);
      throw error;
    }
  }

  async #read(range: AddressRange, purpose: ReadPurpose): Promise<Uint8Array> {
    const { device, header, admit } = this.#options;
    const { startAddress, endAddress } = range;
    // A WAL read first waits until the disk's rate limits allow it, and only then takes its share of the memory for reads. In the other
    // order, throttled reads for consumers could hold the memory that reads for uploads need.
    await admit?.(blocksOf(range) * WAL_BLOCK_BYTES, purpose);
    const lease = await this.#reading.acquire(Math.max(endAddress - startAddress, MIN_CLAIM_BYTES));
    try {
      const deviceOffset = deviceOffsetOf(Math.floor(startAddress / WAL_BLOCK_BYTES), header) + (startAddress % WAL_BLOCK_BYTES);
      return await device.read(deviceOffset, endAddress - startAddress);
    } finally {
      lease.release();
    }
  }

  /** The WAL overwrites its oldest bytes first, so the first batch of a span answers for all. */
  #assertNotReused(span: Span, places: readonly PayloadPlace[]): void {
    this.#options.assertNotReused(places[span.first]!);
  }

  /** Verifies the batches of a span, which begins at the start of `bytes`. Passes them to `take` if all are intact, or returns the damage. */
  #takeAll(span: Span, places: readonly PayloadPlace[], bytes: Uint8Array, take: TakePayload): Trouble | undefined {
    this.#assertNotReused(span, places);
    const source = asBuffer(bytes);
    for (let index = span.first; index < span.end; index++) {
      const damage = this.#findDamage(places[index]!, source, addressOf(places[index]!) - span.startAddress);
      if (damage !== undefined) return damage;
    }
    for (let index = span.first; index < span.end; index++) {
      const start = addressOf(places[index]!) - span.startAddress + ENTRY_HEADER_BYTES;
      take(index, bytes.subarray(start, start + places[index]!.location.length));
    }
    return undefined;
  }

  /**
   * Checks a record batch that was read from the WAL, and whose header begins at `start` in `bytes`. Returns the error "wal-damaged" unless
   * it has the expected partition, leader epoch, base offset and length, and valid checksums.
   */
  #findDamage({ location, stream, leaderEpoch, baseOffset }: PayloadPlace, bytes: Uint8Array, start: number): Trouble | undefined {
    const { crc32c, device } = this.#options;
    const header = decodeEntryHeader(bytes, start, crc32c);
    const payloadAt = start + ENTRY_HEADER_BYTES;
    const isExpected =
      header !== undefined &&
      header.stream.topicId === stream.topicId &&
      header.stream.partition === stream.partition &&
      header.leaderEpoch === leaderEpoch &&
      header.baseOffset === baseOffset &&
      header.payloadBytes === location.length;
    if (isExpected && crc32c(bytes, payloadAt, payloadAt + location.length) === header.payloadChecksum) return undefined;
    const wanted = `${stream.topicId}-${stream.partition} offset ${baseOffset} leader epoch ${leaderEpoch}`;
    const message = `WAL ${device.description}: LSN ${location.lsn} byte ${location.offset} does not hold ${wanted}`;
    return nonRetryable("wal-damaged", message, "check the volume");
  }
}

/** Returns whether batches with `payloadBytes` in all, which lie within `extentBytes` of the WAL, are worth reads of their own. */
export function isDense(payloadBytes: number, extentBytes: number): boolean {
  return payloadBytes >= Math.max(DENSE.bytes, DENSE.share * extentBytes);
}

function areDense(places: readonly PayloadPlace[]): boolean {
  const [first, last] = [places[0], places.at(-1)];
  if (first === undefined || last === undefined) return true;
  const payloadBytes = places.reduce((sum, { location }) => sum + location.length, 0);
  return isDense(payloadBytes, addressOf(last) + last.location.length - addressOf(first));
}

function blocksOf({ startAddress, endAddress }: AddressRange): number {
  return Math.ceil(endAddress / WAL_BLOCK_BYTES) - Math.floor(startAddress / WAL_BLOCK_BYTES);
}

/** Each record batch in the WAL is preceded by a header. Returns the position of that header, in bytes since the start of the WAL. */
export function addressOf({ location }: Pick<PayloadPlace, "location">): number {
  return location.lsn * WAL_BLOCK_BYTES + location.offset - ENTRY_HEADER_BYTES;
}

/** The batches of a span all begin in the same part of the WAL, which `findPart` names. */
function planSpans(places: readonly PayloadPlace[], findPart: (address: number) => number, maxSpanBytes: number): Span[] {
  const spans: Span[] = [];
  let span: Span | undefined;
  places.forEach((place, index) => {
    const address = addressOf(place);
    const endAddress = address + ENTRY_HEADER_BYTES + place.location.length;
    const isNear =
      span !== undefined &&
      address >= span.endAddress &&
      address - span.endAddress <= GAP_BYTES &&
      endAddress - span.startAddress <= maxSpanBytes &&
      findPart(address) === findPart(span.startAddress);
    if (span === undefined || !isNear) {
      span = { first: index, end: index, startAddress: address, endAddress };
      spans.push(span);
    }
    span.end = index + 1;
    span.endAddress = endAddress;
  });
  return spans;
}

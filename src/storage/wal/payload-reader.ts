/**
 * Reads record batches back from the WAL device. Batches that lie close together are fetched with one read (a *span*), because a read costs
 * as much as transferring tens of KiB. Fewer reads also need fewer promises and buffers while a broker uploads a backlog.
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
import { nonRetryable } from "../../base/trouble.ts";
import type { ReadPurpose } from "../../flow/volume/read-queue.ts";
import { MemoryBudget } from "../cache/memory-budget.ts";
import type { OwnPayload, PayloadPlace, TakePayload } from "./wal.ts";
import { WAL_BLOCK_BYTES, type WalDevice } from "./wal-device.ts";
import { decodeEntryHeader, deviceOffsetOf, ENTRY_HEADER_BYTES, type WalHeader } from "./wal-format.ts";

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
export const GAP_BYTES = 32 * 1024;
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
interface Span {
  readonly first: number;
  end: number;
  readonly startAddress: number;
  endAddress: number;
}

export class PayloadReader {
  readonly #options: PayloadReaderOptions;
  readonly #reading = new MemoryBudget(READING_BYTES);

  constructor(options: PayloadReaderOptions) {
    this.#options = options;
  }

  /**
   * Reads the record batches at `places` from the WAL device, verifies their checksums, and passes each batch to `take`. `Wal.readAll`
   * describes the contract.
   */
  async readAll(places: readonly PayloadPlace[], take: TakePayload, purpose: ReadPurpose): Promise<void> {
    const isLong = purpose === "catch-up" && this.#options.isShortRead?.(LONG_SPAN_BYTES) === true;
    const spans = planSpans(places, this.#options.header.capacityBlocks * WAL_BLOCK_BYTES, isLong ? LONG_SPAN_BYTES : SPAN_BYTES);
    let next = 0;
    let hasFailed = false;
    const work = async (): Promise<void> => {
      for (let span = spans[next]; span !== undefined && !hasFailed; span = spans[next]) {
        next += 1;
        try {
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
    const [span] = planSpans([place], this.#options.header.capacityBlocks * WAL_BLOCK_BYTES, SPAN_BYTES) as [Span];
    const memory = await this.#readSpan(span, [place], () => {}, "catch-up");
    return { payload: memory.subarray(ENTRY_HEADER_BYTES), memory };
  }

  /** Reads one byte range of the WAL device, and verifies the record batches in it. The caller must free the returned buffer. */
  async #readSpan(span: Span, places: readonly PayloadPlace[], take: TakePayload, purpose: ReadPurpose): Promise<Uint8Array> {
    // A WAL read first waits until the disk's rate limits allow it, and only then takes its share of the memory for reads. In the other
    // order, throttled reads for consumers could hold the memory that reads for uploads need.
    await this.#options.admit?.(blocksOf(span) * WAL_BLOCK_BYTES, purpose);
    const lease = await this.#reading.acquire(Math.max(span.endAddress - span.startAddress, MIN_CLAIM_BYTES));
    try {
      return await this.#readClaimed(span, places, take);
    } finally {
      lease.release();
    }
  }

  async #readClaimed(span: Span, places: readonly PayloadPlace[], take: TakePayload): Promise<Uint8Array> {
    const { device, header, assertNotReused } = this.#options;
    const lsn = Math.floor(span.startAddress / WAL_BLOCK_BYTES);
    const deviceOffset = deviceOffsetOf(lsn, header) + (span.startAddress % WAL_BLOCK_BYTES);
    for (let index = span.first; index < span.end; index++) assertNotReused(places[index] as PayloadPlace);
    const bytes = await device.read(deviceOffset, span.endAddress - span.startAddress);
    try {
      for (let index = span.first; index < span.end; index++) {
        const place = places[index] as PayloadPlace;
        assertNotReused(place);
        const start = addressOf(place) - span.startAddress;
        this.#check(place, bytes, start);
        take(index, bytes.subarray(start + ENTRY_HEADER_BYTES, start + ENTRY_HEADER_BYTES + place.location.length));
      }
      return bytes;
    } catch (error) {
      freeNow(bytes);
      throw error;
    }
  }

  /**
   * Checks a record batch that was read from the WAL, and whose header begins at `start` in `bytes`. Throws the error "wal-damaged" unless
   * it has the expected partition, leader epoch, base offset and length, and valid checksums.
   */
  #check({ location, stream, leaderEpoch, baseOffset }: PayloadPlace, bytes: Uint8Array, start: number): void {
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
    if (isExpected && crc32c(bytes, payloadAt, payloadAt + location.length) === header.payloadChecksum) return;
    const wanted = `${stream.topicId}-${stream.partition} offset ${baseOffset} leader epoch ${leaderEpoch}`;
    const message = `WAL ${device.description}: LSN ${location.lsn} byte ${location.offset} does not hold ${wanted}`;
    throw nonRetryable("wal-damaged", message, "check the volume");
  }
}

function blocksOf({ startAddress, endAddress }: Span): number {
  return Math.ceil(endAddress / WAL_BLOCK_BYTES) - Math.floor(startAddress / WAL_BLOCK_BYTES);
}

/** Each record batch in the WAL is preceded by a header. Returns the position of that header, in bytes since the start of the WAL. */
function addressOf({ location }: PayloadPlace): number {
  return location.lsn * WAL_BLOCK_BYTES + location.offset - ENTRY_HEADER_BYTES;
}

function planSpans(places: readonly PayloadPlace[], capacityBytes: number, maxSpanBytes: number): Span[] {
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
      Math.floor(address / capacityBytes) === Math.floor(span.startAddress / capacityBytes);
    if (span === undefined || !isNear) {
      span = { first: index, end: index, startAddress: address, endAddress };
      spans.push(span);
    }
    span.end = index + 1;
    span.endAddress = endAddress;
  });
  return spans;
}

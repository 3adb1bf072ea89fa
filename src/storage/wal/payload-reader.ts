/**
 * Reads record batches back from the WAL device. Adjacent ones come with one read, because a read costs as much as transferring tens of
 * KiB. The promises and buffers of single reads were also most of a broker's growth while it uploaded a backlog.
 *
 * Invariants: every payload is checked against its entry header before anybody sees it; at most READ_DEPTH spans of one call lie in memory,
 * and each is freed at once, unless `readOne` hands it on; all calls together read READING_BYTES at a time, however many partitions are
 * opened or read at once; when a call has settled, nothing of it is under way.
 */
import { freeNow } from "../../base/buffer-pool.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import { nonRetryable } from "../../base/trouble.ts";
import { MemoryBudget } from "../cache/memory-budget.ts";
import type { OwnPayload, PayloadPlace, ReadPurpose, TakePayload } from "./wal.ts";
import { WAL_BLOCK_BYTES, type WalDevice } from "./wal-device.ts";
import { decodeEntryHeader, deviceOffsetOf, ENTRY_HEADER_BYTES, type WalHeader } from "./wal-format.ts";

/** A span with several payloads is at most this long. Rounded to whole blocks, it is still one operation for EBS. */
const SPAN_BYTES = 256 * 1024 - WAL_BLOCK_BYTES;
/** For a catch-up on a volume that is fast or has no writes. A usual fetch of 1 MiB is then one read. */
const LONG_SPAN_BYTES = 5 * 256 * 1024 - WAL_BLOCK_BYTES;
/** What is read needlessly between two payloads rather than with a read of its own. */
export const GAP_BYTES = 32 * 1024;
const READ_DEPTH = 2;
/** For a sealed side, where a read may be a request to a bucket. */
const SIDE_READ_DEPTH = 32;
const READING_BYTES = 32 * 1024 * 1024;
/** A shorter read counts as much, so that at most 1,024 are under way: the device's queue is limited too. */
const MIN_CLAIM_BYTES = 32 * 1024;

export interface PayloadReaderOptions {
  readonly device: Pick<WalDevice, "read" | "description">;
  readonly header: WalHeader;
  readonly crc32c: Crc32c;
  /** Resolves when the volume has room for the read. */
  readonly admit?: ((bytes: number, purpose: ReadPurpose) => Promise<void> | undefined) | undefined;
  readonly isShortRead?: (bytes: number) => boolean;
  /** Throws Trouble "wal-range-gone" when the entry (its header included) is not on the device any more. */
  readonly assertNotReused: (place: PayloadPlace) => void;
}

/** places[first..end), in one piece of the device. Addresses are bytes of the WAL's endless space. */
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

  /** As `Wal.readAll`. */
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

  /** As `Wal.readOne`. */
  async readOne(place: PayloadPlace): Promise<OwnPayload> {
    const [span] = planSpans([place], this.#options.header.capacityBlocks * WAL_BLOCK_BYTES, SPAN_BYTES) as [Span];
    const memory = await this.#readSpan(span, [place], () => {}, "catch-up");
    return { payload: memory.subarray(ENTRY_HEADER_BYTES), memory };
  }

  /** Resolves to the checked bytes of the span, for the caller to free. */
  async #readSpan(span: Span, places: readonly PayloadPlace[], take: TakePayload, purpose: ReadPurpose): Promise<Uint8Array> {
    // Before memory is claimed: catch-up reads that wait must not keep it from uploads.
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

  /** The entry at bytes[start..) is the one that the caller knows. */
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

/** The address of the entry's header. */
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

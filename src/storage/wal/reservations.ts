/**
 * Reserves space on the WAL device and in its memory buffer (the ring) before an append, in order of arrival. A reservation assumes the
 * worst case, in which each entry is alone in a commit. So an append with a reservation never waits. The append returns the space that it
 * did not need.
 *
 * For both the ring and the device, used + reserved + slack never exceeds the capacity. The slack covers the space that is wasted because a
 * commit cannot wrap around the end.
 *
 * A large batch gets a commit of its own. Only two large batches are in flight at a time, because everything that is appended after them
 * has to wait for them.
 */
import { assert } from "../../base/assert.ts";
import { nonRetryable, type Trouble } from "../../base/trouble.ts";
import { WaiterQueue } from "../../base/waiter-queue.ts";
import { abortableWait } from "../../base/waits/abortable-wait.ts";
import type { Reservation } from "../types.ts";
import { WAL_BLOCK_BYTES } from "./wal-device.ts";
import { COMMIT_HEADER_BYTES, ENTRY_HEADER_BYTES } from "./wal-format.ts";

/**
 * The most large record batches that may be in flight to the WAL at once. A batch is large if it needs a commit of its own. With two, the
 * next batch is ready when the device finishes the first.
 */
const MAX_LARGE_BATCHES = 2;

export interface RoomLimits {
  /**
   * The capacity of the WAL's in-memory ring buffer, in blocks. Appended data and reservations for future appends both count against it.
   * `deviceBlocks` is the same limit for the WAL's disk.
   */
  ringBlocks(): number;
  deviceBlocks(): number;
  readonly maxPayloadBytes: number;
  /** A record batch above this size counts as large, and gets a commit of its own. */
  readonly smallPayloadBytes: number;
  /** How many blocks of the WAL's in-memory ring buffer hold appended data now. Space reserved for future appends is not counted. */
  heldRingBlocks(): number;
  heldDeviceBlocks(): number;
  /** Returns how many large record batches, which each need a commit of their own, are appended and not yet durable. */
  heldLargeBatches(): number;
}

interface Waiter {
  readonly bytes: number;
  readonly entries: number;
  readonly blocks: number;
  readonly isLarge: boolean;
  resolve(reservation: Reservation): void;
  reject(reason: unknown): void;
}

/**
 * Returns the most WAL blocks needed to append `entries` payloads that total `bytes` bytes. In the worst case each payload is written
 * separately, with its own headers and with padding up to the next block boundary.
 */
export function worstCaseBlocks(bytes: number, entries: number): number {
  return entries === 0 ? 0 : entries + Math.ceil((bytes + entries * (COMMIT_HEADER_BYTES + ENTRY_HEADER_BYTES)) / WAL_BLOCK_BYTES);
}

class RoomReservation implements Reservation {
  readonly bytes: number;
  readonly #isLarge: boolean;
  #bytesLeft: number;
  #entriesLeft: number;
  #released = false;
  readonly #owner: Reservations;

  constructor(owner: Reservations, bytes: number, entries: number, isLarge: boolean) {
    this.#owner = owner;
    this.#isLarge = isLarge;
    this.bytes = bytes;
    this.#bytesLeft = bytes;
    this.#entriesLeft = entries;
  }

  /**
   * Uses up one entry of this reservation of WAL space, and frees the worst-case space that was held for the entry. Call it directly before
   * the append, which then takes only the blocks that it really needs.
   */
  spend(payloadBytes: number): void {
    assert(!this.#released, "append under a released reservation");
    assert(this.#entriesLeft > 0 && payloadBytes <= this.#bytesLeft, "reservation exceeded", payloadBytes, this.#bytesLeft);
    const before = worstCaseBlocks(this.#bytesLeft, this.#entriesLeft);
    this.#bytesLeft -= payloadBytes;
    this.#entriesLeft -= 1;
    this.#owner.giveBack(before - worstCaseBlocks(this.#bytesLeft, this.#entriesLeft));
  }

  release(): void {
    assert(!this.#released, "a reservation is released once");
    this.#released = true;
    if (this.#isLarge) this.#owner.giveBackLarge();
    this.#owner.giveBack(worstCaseBlocks(this.#bytesLeft, this.#entriesLeft));
    this.#owner.admitWaiting();
  }
}

export class Reservations {
  readonly #limits: RoomLimits;
  readonly #queue = new WaiterQueue<Waiter>();
  #reservedBlocks = 0;
  #reservedLarge = 0;
  #closed: Trouble | undefined;

  constructor(limits: RoomLimits) {
    this.#limits = limits;
  }

  get waiting(): number {
    return this.#queue.length;
  }

  get deviceShare(): number {
    return this.#limits.heldDeviceBlocks() / this.#limits.deviceBlocks();
  }

  get reservedBlocks(): number {
    return this.#reservedBlocks;
  }

  /**
   * True if the next waiting request to reserve WAL space lacks room on the WAL's device. Only an upload to the bucket can free that room.
   * A lack of room in the WAL's memory buffer does not make it true.
   */
  get isWaitingForDevice(): boolean {
    const next = this.#queue.next(this.#mayGo);
    return next !== undefined && !this.#deviceFits(next.blocks);
  }

  tryReserve(bytes: number, entries: number): Reservation | undefined {
    if (this.#closed !== undefined) return undefined;
    const blocks = worstCaseBlocks(bytes, entries);
    const isLarge = this.#isLarge(bytes, entries);
    if (!this.#couldEverFit(bytes, entries, blocks) || !this.#mayHave(blocks, isLarge)) return undefined;
    return this.#grant(bytes, entries, blocks, isLarge);
  }

  reserve(bytes: number, entries: number, signal?: AbortSignal): Promise<Reservation> {
    if (this.#closed !== undefined) return Promise.reject(this.#closed);
    if (signal?.aborted) return Promise.reject(signal.reason);
    const blocks = worstCaseBlocks(bytes, entries);
    if (!this.#couldEverFit(bytes, entries, blocks)) return Promise.reject(this.#tooLarge(bytes, entries));
    const isLarge = this.#isLarge(bytes, entries);
    if (this.#mayHave(blocks, isLarge)) return Promise.resolve(this.#grant(bytes, entries, blocks, isLarge));
    return abortableWait<Reservation>(signal, (resolve, reject) => {
      const waiter: Waiter = { bytes, entries, blocks, isLarge, resolve, reject };
      this.#queue.add(waiter);
      return () => {
        this.#queue.remove(waiter);
        this.admitWaiting();
      };
    });
  }

  spend(reservation: Reservation, payloadBytes: number): void {
    assert(reservation instanceof RoomReservation, "a reservation of another WAL");
    reservation.spend(payloadBytes);
  }

  giveBack(blocks: number): void {
    this.#reservedBlocks -= blocks;
    assert(this.#reservedBlocks >= 0, "more room given back than taken");
  }

  giveBackLarge(): void {
    this.#reservedLarge -= 1;
    assert(this.#reservedLarge >= 0, "more large batches given back than reserved");
  }

  /** Grants waiting requests to reserve WAL space, in order, until one does not fit. Call it whenever WAL space was freed. */
  admitWaiting(): void {
    for (let next = this.#queue.next(this.#mayGo); next !== undefined && this.#fits(next.blocks); next = this.#queue.next(this.#mayGo)) {
      this.#queue.remove(next);
      next.resolve(this.#grant(next.bytes, next.entries, next.blocks, next.isLarge));
    }
  }

  /** Rejects all waiting and all future requests to reserve WAL space, with the error `trouble`. */
  close(trouble: Trouble): void {
    this.#closed ??= trouble;
    for (const waiter of this.#queue.clear()) waiter.reject(this.#closed);
  }

  #grant(bytes: number, entries: number, blocks: number, isLarge: boolean): Reservation {
    this.#reservedBlocks += blocks;
    if (isLarge) this.#reservedLarge += 1;
    return new RoomReservation(this, bytes, entries, isLarge);
  }

  #isLarge(bytes: number, entries: number): boolean {
    return bytes > entries * this.#limits.smallPayloadBytes;
  }

  #fitsShare(isLarge: boolean): boolean {
    return !isLarge || this.#reservedLarge + this.#limits.heldLargeBatches() < MAX_LARGE_BATCHES;
  }

  readonly #mayGo = ({ isLarge }: Waiter): boolean => this.#fitsShare(isLarge);

  /** Whether a new request to reserve WAL space can be granted at once: there is room for it, and no waiting request has to go first. */
  #mayHave(blocks: number, isLarge: boolean): boolean {
    return this.#queue.letsPass(isLarge, this.#mayGo) && this.#fitsShare(isLarge) && this.#fits(blocks);
  }

  #couldEverFit(bytes: number, entries: number, blocks: number): boolean {
    if (entries === 1 && bytes > this.#limits.maxPayloadBytes) return false;
    return blocks <= this.#limits.ringBlocks() && blocks <= this.#limits.deviceBlocks();
  }

  #fits(blocks: number): boolean {
    const needed = this.#reservedBlocks + blocks;
    return this.#limits.heldRingBlocks() + needed <= this.#limits.ringBlocks() && this.#deviceFits(blocks);
  }

  #deviceFits(blocks: number): boolean {
    return this.#limits.heldDeviceBlocks() + this.#reservedBlocks + blocks <= this.#limits.deviceBlocks();
  }

  #tooLarge(bytes: number, entries: number): Trouble {
    const { maxPayloadBytes, ringBlocks, deviceBlocks } = this.#limits;
    const message = `${bytes} bytes in ${entries} batches do not fit: a batch has at most ${maxPayloadBytes} bytes, ring and WAL take ${Math.min(ringBlocks(), deviceBlocks()) * WAL_BLOCK_BYTES} together`;
    return nonRetryable("batch-too-large", message, "send smaller batches, or give the broker a larger ring or WAL");
  }
}

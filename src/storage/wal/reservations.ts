/**
 * Reserves space in the WAL and its memory buffer before an append, in order of arrival. It counts the worst case, each entry alone in a
 * commit, so a reserved append never waits. The unused rest is returned at the append.
 *
 * Invariant: held + reserved + slack <= capacity, for ring and device both. The slack covers what is lost where a commit would wrap.
 *
 * Few large batches, which have a commit of their own, are in flight at a time: whatever is appended behind one is acknowledged
 * after it.
 */
import { assert } from "../../base/assert.ts";
import { nonRetryable, type Trouble } from "../../base/trouble.ts";
import { WaitingLine } from "../../base/waiting-line.ts";
import { abortableWait } from "../../base/waits/abortable-wait.ts";
import type { Reservation } from "../types.ts";
import { WAL_BLOCK_BYTES } from "./wal-device.ts";
import { COMMIT_HEADER_BYTES, ENTRY_HEADER_BYTES } from "./wal-format.ts";

/** One is being written, and one waits, so that the device need not. */
const MAX_LARGE_BATCHES = 2;

export interface RoomLimits {
  /** Blocks that reservations may take of the ring and of the device at most, slack left out. */
  ringBlocks(): number;
  deviceBlocks(): number;
  readonly maxPayloadBytes: number;
  /** A longer payload is a large batch. */
  readonly smallPayloadBytes: number;
  /** Blocks in use now, without reservations. */
  heldRingBlocks(): number;
  heldDeviceBlocks(): number;
  /** Large batches that are appended and not durable. */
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

/** Blocks that `entries` entries with `bytes` of payload together take at most. */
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

  /** Turns the room for one entry back to the pool right before the entry takes its blocks. */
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
  readonly #line = new WaitingLine<Waiter>();
  #reservedBlocks = 0;
  #reservedLarge = 0;
  #closed: Trouble | undefined;

  constructor(limits: RoomLimits) {
    this.#limits = limits;
  }

  get waiting(): number {
    return this.#line.length;
  }

  get deviceShare(): number {
    return this.#limits.heldDeviceBlocks() / this.#limits.deviceBlocks();
  }

  get reservedBlocks(): number {
    return this.#reservedBlocks;
  }

  /** The first waiter waits for device room (uploads), not only for ring memory (writes). */
  get isWaitingForDevice(): boolean {
    const next = this.#line.next(this.#mayGo);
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
      this.#line.add(waiter);
      return () => {
        this.#line.remove(waiter);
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
  }

  /** To be called whenever room appears. */
  admitWaiting(): void {
    for (let next = this.#line.next(this.#mayGo); next !== undefined && this.#fits(next.blocks); next = this.#line.next(this.#mayGo)) {
      this.#line.remove(next);
      next.resolve(this.#grant(next.bytes, next.entries, next.blocks, next.isLarge));
    }
  }

  /** All waiters and later callers get `trouble`. */
  close(trouble: Trouble): void {
    this.#closed ??= trouble;
    for (const waiter of this.#line.clear()) waiter.reject(this.#closed);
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

  /** Now, without overtaking anybody. */
  #mayHave(blocks: number, isLarge: boolean): boolean {
    return this.#line.letsPass(isLarge, this.#mayGo) && this.#fitsShare(isLarge) && this.#fits(blocks);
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

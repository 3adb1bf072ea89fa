/**
 * Holds fetched records at a relay until they are sent to the consumer. A consumer that does not read its socket must not take memory
 * away from other consumers. So when memory is short, that consumer's records are dropped. They are read from the object store again when
 * it resumes.
 */
import { assert } from "../base/assert.ts";
import type { Clock } from "../base/clock.ts";
import { Trouble } from "../base/trouble.ts";
import { CallTimeout } from "../base/waits/call-timeout.ts";
import type { MemoryBudget, MemoryLease } from "../storage/cache/memory-budget.ts";
import type { RecordsSlice } from "../storage/types.ts";
import { PARCEL_DEADLINE_MS } from "./parcels/parcel-place.ts";
import type { LentBytes, RelayBuffers } from "./relay-buffers.ts";

export interface RelayedRecords extends Pick<RecordsSlice, "firstOffset" | "nextOffset" | "sizeBytes"> {
  /** Reads the relayed records into `target`. Resolves to false if they cannot be read. */
  read(target: Uint8Array): Promise<boolean>;
  /**
   * True if the records can be read again from the object store. It is false if the leader sent them directly. Such records are kept in
   * memory for longer, because dropping them closes the consumer's connection.
   */
  readonly canReadAgain: boolean;
}

const LEAST_POLL_BYTES = 64 * 1024;
const IDLE_MS = 1_000;
const IDLE_WITHOUT_PARCEL_MS = 10_000;

export class RelayedSlices {
  readonly #budget: MemoryBudget;
  readonly #buffers: RelayBuffers;
  readonly #clock: Clock;
  readonly #inMemory = new Set<RelayedSlice>();
  /** The records from lanes that wait for room. They are in memory already, so they are limited too. */
  #waitingBytes = 0;

  constructor(budget: MemoryBudget, buffers: RelayBuffers, clock: Clock) {
    this.#buffers = buffers;
    this.#budget = budget;
    this.#clock = clock;
  }

  /** How much a poll should ask for. Records that come over a lane and find no room are dropped, and must cross zones again. */
  get roomBytes(): number {
    return Math.max(LEAST_POLL_BYTES, this.#budget.capacityBytes - this.#budget.usedBytes - this.#waitingBytes);
  }

  async load(records: RelayedRecords): Promise<RecordsSlice | "no-room" | "unreadable"> {
    const heldBytes = records.canReadAgain ? 0 : records.sizeBytes;
    if (heldBytes > 0 && this.#waitingBytes >= this.#budget.capacityBytes) return "no-room";
    const slice = new RelayedSlice(records, this.#clock, (bytes) => this.#claim(bytes), this.#inMemory);
    this.#waitingBytes += heldBytes;
    try {
      return (await slice.tryLoad()) ?? slice;
    } finally {
      this.#waitingBytes -= heldBytes;
    }
  }

  async #claim(sizeBytes: number): Promise<LentBytes | undefined> {
    const lease = this.#budget.tryAcquire(sizeBytes) ?? (await this.#waitForRoom(sizeBytes));
    if (lease === undefined) return undefined;
    const { bytes, giveBack } = this.#buffers.take(sizeBytes);
    const giveBoth = (): void => {
      giveBack();
      lease.release();
    };
    return { bytes, giveBack: giveBoth };
  }

  #waitForRoom(bytes: number): Promise<MemoryLease | undefined> {
    const dropIdle = (): void => {
      for (const slice of [...this.#inMemory]) slice.dropIfIdle();
    };
    const timeout = new CallTimeout(this.#clock, PARCEL_DEADLINE_MS, undefined);
    const granted = this.#budget.acquire(bytes, timeout.signal).catch(() => undefined);
    const again = this.#clock.schedule(IDLE_MS, dropIdle);
    dropIdle();
    return granted.finally(() => {
      again.cancel();
      timeout.dispose();
    });
  }
}

class RelayedSlice implements RecordsSlice {
  readonly firstOffset: number;
  readonly nextOffset: number;
  readonly sizeBytes: number;
  readonly #records: RelayedRecords;
  readonly #clock: Clock;
  readonly #claim: (bytes: number) => Promise<LentBytes | undefined>;
  readonly #inMemory: Set<RelayedSlice>;
  #held: LentBytes | undefined;
  #usedMs = 0;
  #isReleased = false;

  constructor(
    records: RelayedRecords,
    clock: Clock,
    claim: (bytes: number) => Promise<LentBytes | undefined>,
    inMemory: Set<RelayedSlice>,
  ) {
    this.firstOffset = records.firstOffset;
    this.nextOffset = records.nextOffset;
    this.sizeBytes = records.sizeBytes;
    this.#records = records;
    this.#clock = clock;
    this.#claim = claim;
    this.#inMemory = inMemory;
  }

  tryCopy(from: number, length: number, target: Uint8Array, targetOffset: number): boolean {
    const view = this.tryView(from);
    if (view !== undefined) target.set(view.subarray(0, length), targetOffset);
    return view !== undefined;
  }

  tryView(from: number): Uint8Array | undefined {
    this.#usedMs = this.#clock.monotonicMs();
    return this.#held?.bytes.subarray(from);
  }

  async load(): Promise<void> {
    if (this.#held !== undefined || (this.#records.canReadAgain && (await this.tryLoad()) === undefined)) return;
    const message = "relayed records were dropped while the consumer did not read, and cannot be read again";
    throw new Trouble({ code: "relay-records-dropped", message, retryable: true });
  }

  /** Loads the records. Resolves to undefined if they are in memory, or are no longer needed. */
  async tryLoad(): Promise<"no-room" | "unreadable" | undefined> {
    const memory = await this.#claim(this.sizeBytes);
    if (memory === undefined) return "no-room";
    if (!(await this.#records.read(memory.bytes)) || this.#isReleased) {
      memory.giveBack();
      return this.#isReleased ? undefined : "unreadable";
    }
    this.#held = memory;
    this.#usedMs = this.#clock.monotonicMs();
    this.#inMemory.add(this);
    return undefined;
  }

  dropIfIdle(): void {
    if (this.#clock.monotonicMs() - this.#usedMs >= (this.#records.canReadAgain ? IDLE_MS : IDLE_WITHOUT_PARCEL_MS)) this.#drop();
  }

  release(): void {
    assert(!this.#isReleased, "a slice is released once");
    this.#isReleased = true;
    this.#drop();
  }

  #drop(): void {
    this.#held?.giveBack();
    this.#held = undefined;
    this.#inMemory.delete(this);
  }
}

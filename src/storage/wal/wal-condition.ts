/** The health of an open WAL: serving, full, failing or failed. It logs each change, and notifies listeners. */
import type { Trouble } from "../../base/trouble.ts";
import type { Logger } from "../../telemetry/telemetry.ts";
import type { WalState } from "./wal.ts";

const FULL = "the WAL is full; produce requests wait until uploads free space";
const FULL_OF_BATCHES =
  "it has as many batches as the broker's memory allows, so a larger device would not help; " +
  "add memory, or raise memory.overcommit.factor at the risk of running out of memory";

export class WalCondition {
  readonly #logger: Logger;
  readonly #walId: string;
  readonly #listeners: ((state: WalState) => void)[] = [];
  #state: WalState = { kind: "serving" };
  #failure: Trouble | undefined;
  #failingReason: string | undefined;
  #unreadableReason: string | undefined;
  #isFull = false;

  constructor(logger: Logger, walId: string) {
    this.#logger = logger;
    this.#walId = walId;
  }

  get state(): WalState {
    return this.#state;
  }

  get isFull(): boolean {
    return this.#isFull;
  }

  /** Adds a listener that is called whenever the WAL's health changes, for example from "serving" to "full". */
  onChange(listener: (state: WalState) => void): void {
    this.#listeners.push(listener);
  }

  /** `batches` is set if their number fills the WAL more than their size does. */
  setFull(isFull: boolean, usedBlocks: number, capacityBlocks: number, batches: number | undefined): void {
    if (isFull === this.#isFull) return;
    this.#isFull = isFull;
    const fields = { walId: this.#walId, usedBlocks, capacityBlocks };
    if (!isFull) this.#logger.info("wal.resumed", "the WAL has space again", fields);
    else if (batches === undefined) this.#logger.warn("wal.full", FULL, fields);
    else this.#logger.warn("wal.full", `${FULL}; ${FULL_OF_BATCHES}`, { ...fields, batches });
    this.#update();
  }

  noteWriteFailing(reason: string, failingWrites: number): void {
    if (this.#failingReason === undefined) {
      this.#logger.error("wal.write-failed", "a write to the WAL failed and is retried", { reason, failingWrites });
    }
    this.#failingReason = reason;
    this.#update();
  }

  noteWritesWorking(repeats: number): void {
    this.#failingReason = undefined;
    this.#logger.info("wal.write-recovered", "writes to the WAL succeed again", { repeats });
    this.#update();
  }

  noteUnreadable(reason: string): void {
    this.#unreadableReason = reason;
    this.#logger.error("wal.header-unreadable", `the WAL device cannot be read, not even its header: ${reason}`, { walId: this.#walId });
    this.#update();
  }

  noteReadable(): void {
    this.#unreadableReason = undefined;
    this.#logger.info("wal.header-readable", "the WAL device can be read again", { walId: this.#walId });
    this.#update();
  }

  /** Marks the WAL as failed. It never leaves that state. */
  noteFailed(trouble: Trouble): void {
    this.#failure = trouble;
    this.#update();
  }

  #update(): void {
    const next = this.#compute();
    const hasChanged = next.kind !== this.#state.kind;
    this.#state = next;
    if (hasChanged) for (const listener of this.#listeners) listener(next);
  }

  #compute(): WalState {
    if (this.#failure !== undefined) return { kind: "failed", reason: this.#failure.message, code: this.#failure.code };
    const failing = this.#failingReason ?? this.#unreadableReason;
    if (failing !== undefined) return { kind: "device-failing", reason: failing };
    return this.#isFull ? { kind: "full" } : { kind: "serving" };
  }
}

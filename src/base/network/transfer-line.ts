/** Queues the network transfers of one priority, within the bytes in flight and the rate that `bandwidth.ts` allows. */
import type { Clock, TimerHandle } from "../clock.ts";
import { abortableWait } from "../waits/abortable-wait.ts";
import { DeliveryWindow, SMALL_BYTES, type WindowShape } from "./delivery-window.ts";
import type { Progress } from "./progress.ts";

export interface TransferLineOptions extends WindowShape {
  readonly clock: Clock;
  /** A limit beside its own window. Infinity: none. */
  readonly getLimitBytes: () => number;
  /** Infinity: they are not paced at present. */
  readonly getBytesPerMs: () => number;
  /** True: a transfer waits until it is within that rate. Otherwise the rate holds only for what is given to `spend`. */
  readonly isPaced: boolean;
  /** A large transfer has queued. */
  readonly onQueued: () => void;
}

export interface Transfer {
  readonly bytes: number;
  readonly progress: Progress;
}

interface Waiter {
  readonly transfer: Transfer;
  readonly begin: () => void;
}

const LOOK_EVERY_MS = 100;
/** Unused rate is kept for so long. */
const SAVED_MS = 500;
/** The pace slows work down, and never stops it. */
const LONGEST_PAUSE_MS = 60_000;

export class TransferLine {
  readonly window: DeliveryWindow;
  readonly #options: TransferLineOptions;
  readonly #waiting = new Set<Waiter>();
  /** Oldest first, each with `#deliveredBytes` at its beginning. */
  readonly #open = new Map<Transfer, number>();
  #openBytes = 0;
  #deliveredBytes = 0;
  /** When all bytes until now are within the rate. */
  #paidMs = Number.NEGATIVE_INFINITY;
  #timer: TimerHandle | undefined;

  constructor(options: TransferLineOptions) {
    this.#options = options;
    this.window = new DeliveryWindow(options);
  }

  get openBytes(): number {
    return this.#openBytes;
  }

  get waitingCount(): number {
    return this.#waiting.size;
  }

  get open(): Iterable<Transfer> {
    return this.#open.keys();
  }

  /** Until what was spent is within the rate. */
  get pauseMs(): number {
    return Number.isFinite(this.#options.getBytesPerMs()) ? Math.max(0, this.#paidMs - this.#options.clock.monotonicMs()) : 0;
  }

  /** What may be spent at once. */
  get portionBytes(): number {
    return Math.ceil(this.#options.getBytesPerMs() * SAVED_MS);
  }

  spend(bytes: number): void {
    const bytesPerMs = this.#options.getBytesPerMs();
    if (!Number.isFinite(bytesPerMs)) return;
    const nowMs = this.#options.clock.monotonicMs();
    this.#paidMs = Math.min(nowMs + LONGEST_PAUSE_MS, Math.max(this.#paidMs, nowMs - SAVED_MS) + bytes / bytesPerMs);
  }

  /** Undefined: it has begun. A small transfer never waits. Rejects with `signal.reason`. Whatever has begun must be given to `end`. */
  begin(transfer: Transfer, signal: AbortSignal | undefined): Promise<void> | undefined {
    const isFirst = this.#waiting.size === 0;
    const isSmall = transfer.bytes <= SMALL_BYTES;
    // One that is sent cannot be slowed down, so it pays before.
    if (this.#options.isPaced && isFirst) this.spend(transfer.bytes);
    if (isSmall || (isFirst && this.#hasRoom)) return this.#add(transfer);
    return abortableWait(signal, (begin) => {
      const waiter = { transfer, begin };
      transfer.progress.beginAt(Number.POSITIVE_INFINITY);
      this.#waiting.add(waiter);
      this.#beginWaiting();
      return () => this.#waiting.delete(waiter);
    });
  }

  end(transfer: Transfer, isDelivered: boolean): void {
    const { bytes, progress } = transfer;
    const beforeBytes = this.#open.get(transfer)!;
    this.#open.delete(transfer);
    this.#openBytes -= bytes;
    if (isDelivered) {
      this.#deliveredBytes += bytes;
      if (bytes <= SMALL_BYTES) this.window.noteUsual(progress.ageMs);
      else if (this.window.note(this.#deliveredBytes - beforeBytes, progress.ageMs, this.#options.clock.monotonicMs()))
        this.#options.onQueued();
    }
    this.#beginWaiting();
  }

  get #hasRoom(): boolean {
    const { getLimitBytes, isPaced } = this.#options;
    return this.#openBytes < Math.min(this.window.bytes, getLimitBytes()) && !(isPaced && this.pauseMs > 0);
  }

  #add(transfer: Transfer): undefined {
    this.#open.set(transfer, this.#deliveredBytes);
    this.#openBytes += transfer.bytes;
  }

  #beginWaiting(): void {
    const { clock, isPaced } = this.#options;
    for (const waiter of this.#waiting) {
      if (!this.#hasRoom) break;
      this.#waiting.delete(waiter);
      this.#add(waiter.transfer);
      waiter.transfer.progress.beginAt(clock.monotonicMs());
      waiter.begin();
      if (isPaced) this.spend(this.#waiting.values().next().value?.transfer.bytes ?? 0);
    }
    this.#timer?.cancel();
    this.#timer = this.#waiting.size === 0 ? undefined : clock.schedule(LOOK_EVERY_MS, () => this.#beginWaiting());
  }
}

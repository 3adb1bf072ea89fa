/** Queues the network transfers of one priority, within the bytes in flight and the rate that `bandwidth.ts` allows. */
import type { Clock, TimerHandle } from "../../base/clock.ts";
import { abortableWait } from "../../base/waits/abortable-wait.ts";
import type { Progress } from "../../base/waits/progress.ts";
import { DeliveryWindow, SMALL_BYTES, type WindowShape } from "./delivery-window.ts";
import type { OptionalRateLimiter } from "./optional-rate-limiter.ts";

export interface TransferQueueOptions extends WindowShape {
  readonly clock: Clock;
  /**
   * Returns an additional limit on the bytes in flight, or Infinity if there is none. It applies on top of the queue's own limit
   * (`window`).
   */
  readonly getLimitBytes: () => number;
  /** A transfer waits until this rate limiter allows it. */
  readonly limiter?: OptionalRateLimiter;
  readonly isNetworkFull: () => boolean;
  /** Is called when a large transfer was late. */
  readonly onLate: () => void;
}

export interface Transfer {
  readonly bytes: number;
  readonly progress: Progress;
}

interface Waiter {
  readonly transfer: Transfer;
  readonly begin: () => void;
}

/**
 * The interval at which waiting transfers are checked again. A timer is needed, because the rate limiter's pause can end without any
 * transfer finishing.
 */
const CHECK_INTERVAL_MS = 100;

export class TransferQueue {
  readonly window: DeliveryWindow;
  readonly #options: TransferQueueOptions;
  readonly #waiting = new Set<Waiter>();
  /** The transfers in flight, oldest first. Each maps to the value of `#deliveredBytes` when it began. */
  readonly #open = new Map<Transfer, number>();
  #openBytes = 0;
  #deliveredBytes = 0;
  #timer: TimerHandle | undefined;

  constructor(options: TransferQueueOptions) {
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

  /**
   * Returns undefined if the transfer may begin at once, as a small one always may. Otherwise it returns a promise, which rejects with
   * `signal.reason` on an abort. The caller must pass every transfer that has begun to `end`.
   */
  begin(transfer: Transfer, signal: AbortSignal | undefined): Promise<void> | undefined {
    const isFirst = this.#waiting.size === 0;
    const isSmall = transfer.bytes <= SMALL_BYTES;
    // A transfer cannot be slowed down once it has begun, so it is charged to the rate limiter in advance.
    if (isFirst) this.#options.limiter?.spend(transfer.bytes);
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
    if (isDelivered) this.#deliveredBytes += bytes;
    // The duration of a request that was retried says nothing about the network.
    if (isDelivered && !progress.isRepeated) {
      const { clock, isNetworkFull, onLate } = this.#options;
      if (bytes <= SMALL_BYTES) this.window.noteUsual(progress.ageMs);
      else if (this.window.note(this.#deliveredBytes - beforeBytes, progress.ageMs, clock.monotonicMs(), isNetworkFull()) !== "quick")
        onLate();
    }
    this.#beginWaiting();
  }

  get #hasRoom(): boolean {
    const { getLimitBytes, limiter } = this.#options;
    return this.#openBytes < Math.min(this.window.bytes, getLimitBytes()) && (limiter?.pauseMs ?? 0) === 0;
  }

  #add(transfer: Transfer): undefined {
    this.#open.set(transfer, this.#deliveredBytes);
    this.#openBytes += transfer.bytes;
  }

  #beginWaiting(): void {
    const { clock, limiter } = this.#options;
    for (const waiter of this.#waiting) {
      if (!this.#hasRoom) break;
      this.#waiting.delete(waiter);
      this.#add(waiter.transfer);
      waiter.transfer.progress.beginAt(clock.monotonicMs());
      waiter.begin();
      limiter?.spend(this.#waiting.values().next().value?.transfer.bytes ?? 0);
    }
    this.#timer?.cancel();
    this.#timer = this.#waiting.size === 0 ? undefined : clock.schedule(CHECK_INTERVAL_MS, () => this.#beginWaiting());
  }
}

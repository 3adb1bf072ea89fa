/**
 * Delays reads of the WAL device to stay within the volume's IOPS and throughput. Reads get the capacity that writes leave unused. Uploads
 * and catch-up reads each also have a small reserved rate that writes cannot take, so no read waits for ever. Uploads go first, because a
 * full WAL stops producers.
 */
import type { Clock, TimerHandle } from "../../../base/clock.ts";
import type { ReadPurpose } from "../wal.ts";
import { Allowance, type Rates } from "./allowance.ts";

const PURPOSES: readonly ReadPurpose[] = ["upload", "catch-up"];
/**
 * Reads have a small guaranteed share of the volume's rate. One read uses up that share for at most this long. Only the read of a very
 * large batch reaches this cap.
 */
const LONGEST_WAIT_MS = 1_000;

interface WaitingRead {
  readonly bytes: number;
  readonly sinceMs: number;
  readonly admit: () => void;
}

export interface ReadQueueOptions {
  readonly clock: Clock;
  /** Returns how long a read must wait until the volume has capacity that the writes do not need. */
  readonly getWaitMs: (nowMs: number) => number;
  readonly onAdmitted: (nowMs: number, bytes: number, waitedMs: number) => void;
}

export class ReadQueue {
  readonly #options: ReadQueueOptions;
  readonly #waiting: Record<ReadPurpose, WaitingRead[]> = { upload: [], "catch-up": [] };
  readonly #reserves = { upload: new Allowance(LONGEST_WAIT_MS), "catch-up": new Allowance(LONGEST_WAIT_MS) };
  #timer: TimerHandle | undefined;
  #isClosed = false;

  constructor(options: ReadQueueOptions) {
    this.#options = options;
  }

  setReserve(purpose: ReadPurpose, rates: Rates): void {
    this.#reserves[purpose].rates = rates;
  }

  /** Resolves when the read may begin. */
  admit(bytes: number, purpose: ReadPurpose): Promise<void> {
    return new Promise((admit) => {
      this.#waiting[purpose].push({ bytes, sinceMs: this.#options.clock.monotonicMs(), admit });
      if (this.#waiting[purpose].length === 1) this.#admitWaiting();
    });
  }

  /** Stops the rate limiting of reads, so that all waiting and all future reads begin at once. */
  close(): void {
    this.#isClosed = true;
    this.#admitWaiting();
  }

  readonly #admitWaiting = (): void => {
    const { clock, getWaitMs, onAdmitted } = this.#options;
    const nowMs = clock.monotonicMs();
    let nextMs = Number.POSITIVE_INFINITY;
    for (const purpose of PURPOSES) {
      const [waiting, reserve] = [this.#waiting[purpose], this.#reserves[purpose]];
      for (let read = waiting[0]; read !== undefined; read = waiting[0]) {
        const reserveWaitMs = reserve.getWaitMs(nowMs);
        const waitMs = this.#isClosed ? 0 : Math.min(reserveWaitMs, getWaitMs(nowMs));
        if (waitMs > 0) {
          nextMs = Math.min(nextMs, waitMs);
          break;
        }
        waiting.shift();
        if (reserveWaitMs === 0) reserve.charge(nowMs, read.bytes);
        onAdmitted(nowMs, read.bytes, nowMs - read.sinceMs);
        read.admit();
      }
    }
    this.#timer?.cancel();
    this.#timer = nextMs === Number.POSITIVE_INFINITY ? undefined : clock.schedule(Math.ceil(nextMs), this.#admitWaiting);
  };
}

/**
 * Delays reads of the WAL device to stay within the volume's IOPS and throughput. Reads get the capacity that writes leave unused. Reads
 * for uploads and reads for lagging consumers each also have a small reserved rate that writes cannot take, so no read waits for ever.
 * Uploads go first, because a full WAL stops producers.
 */
import type { Clock, TimerHandle } from "../../base/clock.ts";
import { Allowance, type Rates } from "./allowance.ts";

/** Why the WAL device is read: for an upload to the bucket, or for a reader that catches up. */
export type ReadPurpose = "upload" | "catch-up";

const PURPOSES: readonly ReadPurpose[] = ["upload", "catch-up"];
/**
 * Reads of the WAL have a small reserved share of the disk's throughput. To stay within it, each read delays the next one in proportion to
 * its own size. This is the longest such delay. Only the read of a very large batch reaches it.
 */
const LONGEST_WAIT_MS = 1_000;

interface WaitingRead {
  readonly bytes: number;
  readonly sinceMs: number;
  readonly admit: () => void;
}

export interface ReadQueueOptions {
  readonly clock: Clock;
  /** Returns how long a read of the WAL must wait until the disk has IOPS and throughput to spare. Writes have priority. */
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

  /** Resolves when the disk's rate limits allow a read of `bytes` bytes from the WAL. */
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

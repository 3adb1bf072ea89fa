/**
 * Limits the memory that a broker makes of requests: their decoded items, rewritten batches and responses. The bytes of a request say
 * little about that. A list of 200,000 partitions has 800 kB, and each of them gets a response (decision 0089).
 *
 * A request's account grows while it is served, so requests wait for memory while they hold some. One of them at a time is privileged, and
 * can always grow to the limit of a request. So they cannot wait for each other for ever.
 *
 * Example with a limit of 128 MiB. The others hold 100 MiB, so a request may grow to 14 MiB, which is half of the rest. The first one that
 * needs more becomes privileged, and the next one waits. Together they hold at most 256 MiB.
 */
import { TooLargeError } from "../protocol/codec-error.ts";

/** A request that needs no more than this is not counted, and never waits. */
export const FREE_WORK_BYTES = 256 * 1024;

/** What one request holds. Only `WorkMemory` changes it. */
export interface WorkAccount {
  heldBytes: number;
}

/** The account of a request, and the memory that it belongs to. */
export interface RequestWork {
  readonly memory: WorkMemory;
  readonly account: WorkAccount;
}

interface Waiter {
  readonly bytes: number;
  readonly resolve: () => void;
}

export class WorkMemory {
  /** The most that one request may hold. All of them together hold twice that. */
  readonly limitBytes: number;
  /** In the order of arrival. */
  readonly #waiting = new Map<WorkAccount, Waiter>();
  readonly #onGarbage: (() => void) | undefined;
  #privileged: WorkAccount | undefined;
  #usedBytes = 0;

  /** `onGarbage` is called after a request that had more than an eighth of the limit. */
  constructor(limitBytes: number, onGarbage?: () => void) {
    this.limitBytes = limitBytes;
    this.#onGarbage = onGarbage;
  }

  get usedBytes(): number {
    return this.#usedBytes;
  }

  get waitingCount(): number {
    return this.#waiting.size;
  }

  isWaiting(account: WorkAccount): boolean {
    return this.#waiting.has(account);
  }

  /**
   * Raises an account to `bytes`. Returns a promise if the request must wait for that. Throws a TooLargeError above the limit. An account
   * has only one wait at a time.
   */
  grow(account: WorkAccount, bytes: number): Promise<void> | undefined {
    if (bytes <= FREE_WORK_BYTES || bytes <= account.heldBytes) return undefined;
    if (bytes > this.limitBytes) throw new TooLargeError(this.limitBytes);
    if (this.#tryGrow(account, bytes)) return undefined;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#waiting.set(account, { bytes, resolve });
    return promise;
  }

  /** Counts memory that exists already, such as unsent responses. It never waits, and others wait instead. */
  set(account: WorkAccount, bytes: number): void {
    const change = (bytes <= FREE_WORK_BYTES ? 0 : bytes) - account.heldBytes;
    account.heldBytes += change;
    this.#usedBytes += change;
    if (change < 0) this.#grant();
  }

  /** Ends an account. If it waits, its promise never resolves. */
  release(account: WorkAccount): void {
    if (account.heldBytes === 0 && this.#waiting.size === 0 && this.#privileged !== account) return;
    this.#waiting.delete(account);
    if (this.#privileged === account) this.#privileged = undefined;
    if (account.heldBytes > this.limitBytes / 8) this.#onGarbage?.();
    this.#usedBytes -= account.heldBytes;
    account.heldBytes = 0;
    this.#grant();
  }

  #tryGrow(account: WorkAccount, bytes: number): boolean {
    const othersBytes = this.#usedBytes - account.heldBytes;
    if (this.#privileged !== account && othersBytes - (this.#privileged?.heldBytes ?? 0) + 2 * bytes > this.limitBytes) {
      this.#privileged ??= account;
      if (this.#privileged !== account) return false;
    }
    if (othersBytes + bytes > 2 * this.limitBytes) return false;
    this.#usedBytes = othersBytes + bytes;
    account.heldBytes = bytes;
    return true;
  }

  #grant(): void {
    for (const [account, { bytes, resolve }] of this.#waiting) {
      if (!this.#tryGrow(account, bytes)) continue;
      this.#waiting.delete(account);
      resolve();
    }
  }
}

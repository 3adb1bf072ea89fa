/**
 * Limits how many bytes of memory are claimed at a time. Claims are granted in order of arrival. While one waits, later ones wait behind
 * it, however small they are. A claim that exceeds the whole budget is granted when nothing else is claimed, so that it cannot wait for
 * ever.
 *
 * Large claims can be limited to a share of the budget. A large claim that waits for room in that share does not delay small claims. A
 * claim that exceeds the whole share is granted when no other large claim is held. It counts only as the size of the share, so it need not
 * wait for all small claims to end. The memory in use can then exceed the budget.
 */
import { assert } from "./assert.ts";
import { WaiterQueue } from "./waiter-queue.ts";

export interface BudgetWait {
  /** Cancels the wait. It is idempotent, and does not undo a claim that was already granted. */
  cancel(): void;
}

export interface LargeClaims {
  /** The size above which a claim counts as large. */
  readonly aboveBytes: number;
  /** The total bytes that all large claims may hold at a time. */
  readonly shareBytes: number;
}

interface Waiter {
  readonly bytes: number;
  readonly isLarge: boolean;
  readonly granted: () => void;
}

export class ByteBudget {
  readonly capacityBytes: number;
  private readonly large: LargeClaims;
  private claimedBytes = 0;
  private largeBytes = 0;
  private readonly queue = new WaiterQueue<Waiter>();
  private isGranting = false;

  constructor(capacityBytes: number, large: LargeClaims = { aboveBytes: Number.POSITIVE_INFINITY, shareBytes: 0 }) {
    assert(capacityBytes > 0, "a budget of nothing admits nothing");
    this.capacityBytes = capacityBytes;
    this.large = large;
  }

  get usedBytes(): number {
    return this.claimedBytes;
  }

  get waitingCount(): number {
    return this.queue.length;
  }

  /** Claims `bytes` now, or returns false. */
  tryClaim(bytes: number): boolean {
    if (!this.queue.letsPass(this.isLarge(bytes), this.mayGo) || !this.fitsShare(bytes) || !this.fits(bytes)) return false;
    this.add(bytes);
    return true;
  }

  /** Queues a claim of `bytes`, and calls `granted` when it is granted. That never happens inside this call. */
  waitFor(bytes: number, granted: () => void): BudgetWait {
    const waiter = { bytes, isLarge: this.isLarge(bytes), granted };
    this.queue.add(waiter);
    return {
      cancel: () => {
        if (this.queue.remove(waiter)) this.grant();
      },
    };
  }

  /**
   * Gives claimed bytes back to the budget. A small claim may be released in parts. A claim that counts as large (`LargeClaims`) must be
   * released all at once.
   */
  release(bytes: number): void {
    const counted = this.countedOf(bytes);
    assert(counted <= this.claimedBytes, "more bytes are released than claimed", bytes, this.claimedBytes);
    this.claimedBytes -= counted;
    if (this.isLarge(bytes)) this.largeBytes -= bytes;
    if (this.queue.length > 0) this.grant();
  }

  private isLarge(bytes: number): boolean {
    return bytes > this.large.aboveBytes;
  }

  private countedOf(bytes: number): number {
    return this.isLarge(bytes) ? Math.min(bytes, this.large.shareBytes) : bytes;
  }

  private add(bytes: number): void {
    this.claimedBytes += this.countedOf(bytes);
    if (this.isLarge(bytes)) this.largeBytes += bytes;
  }

  private fits(bytes: number): boolean {
    return this.claimedBytes + this.countedOf(bytes) <= this.capacityBytes || this.claimedBytes === 0;
  }

  private fitsShare(bytes: number): boolean {
    return !this.isLarge(bytes) || this.largeBytes + bytes <= this.large.shareBytes || this.largeBytes === 0;
  }

  private readonly mayGo = ({ bytes }: Waiter): boolean => this.fitsShare(bytes);

  /**
   * Grants the waiting claims that fit now. A `granted` callback may release or claim bytes, which calls this method again. That inner call
   * returns at once, and the running loop continues.
   */
  private grant(): void {
    if (this.isGranting) return;
    this.isGranting = true;
    try {
      for (let next = this.queue.next(this.mayGo); next !== undefined; next = this.queue.next(this.mayGo)) {
        if (!this.fits(next.bytes)) return;
        this.queue.remove(next);
        this.add(next.bytes);
        next.granted();
      }
    } finally {
      this.isGranting = false;
    }
  }
}

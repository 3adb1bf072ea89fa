/**
 * One limit on client state, with its reserve. It belongs to one kind of state, or to the sum of all kinds.
 *
 * Below the limit, every application may add state. Above it, there is a reserve, usually a sixteenth of the limit. An application may grow by a
 * quarter of what is left of that reserve. For example, with a limit of 160 MB, an application that keeps growing is stopped after 2 MB,
 * and the next one after 1.6 MB. However many applications there are, they add at most 10 MB.
 *
 * The rule does not depend on which application has used up the budget. So it also works after a restart or a failover, when that is
 * unknown.
 */

import { MAX_OWNERS, type StateOwner, UNKNOWN_OWNER } from "./state-owners.ts";

/** A takeover doubles a broker's state, and the limits leave little room beyond that (decision 0071). */
const RESERVE_SHARE = 1 / 16;
const OWNER_SHARE = 1 / 4;

/**
 * State that was admitted may grow beyond the reserve, whichever application it belongs to. These are the further reserves that it may
 * take. So `unusual` growth, such as long metadata, stops while there is still room for `usual` growth, such as a new partition.
 * `vital` growth, whose rejection clients would hide, stops only where the broker would run out of memory.
 */
const OVERDRAFTS = { unusual: 1, usual: 2, vital: 6 } as const;
export type Growth = keyof typeof OVERDRAFTS;

export class StateLimit {
  readonly limitBytes: number;
  bytes = 0;
  readonly #reserveShare: number;
  /** By how many bytes each application's state has grown, net, since the limit was reached. */
  readonly #grownBytes = new Float64Array(MAX_OWNERS);
  /** The size of the reserve. It is 0 below the limit. */
  #reserveBytes = 0;
  /** The net growth of all applications together. State that is loaded from a log does not count. */
  #usedBytes = 0;

  constructor(limitBytes: number, reserveShare = RESERVE_SHARE) {
    this.#reserveShare = reserveShare;
    this.limitBytes = limitBytes;
  }

  get isFull(): boolean {
    return this.bytes >= this.limitBytes;
  }

  add(owner: StateOwner, bytes: number): void {
    if (owner !== UNKNOWN_OWNER && this.#findReserve() > 0) {
      this.#grownBytes[owner]! += bytes;
      this.#usedBytes += bytes;
    }
    this.bytes += bytes;
  }

  /** Returns whether an application may add `bytes` of new state. */
  hasRoom(owner: StateOwner, bytes: number): boolean {
    const reserveBytes = this.#findReserve();
    if (reserveBytes === 0 || owner === UNKNOWN_OWNER) return true;
    return this.#grownBytes[owner]! + bytes <= Math.max(0, reserveBytes - this.#usedBytes) * OWNER_SHARE;
  }

  /** Returns whether state that was admitted may grow by `bytes`. */
  mayGrow(growth: Growth, bytes: number): boolean {
    const reserveBytes = this.#findReserve();
    return reserveBytes === 0 || this.#usedBytes + bytes <= reserveBytes * (1 + OVERDRAFTS[growth]);
  }

  #findReserve(): number {
    if (!this.isFull) this.#reserveBytes = 0;
    else if (this.#reserveBytes === 0) {
      // Each restart of the broker grants a new reserve, so repeated restarts could fill the memory step by step. To prevent that, the
      // reserve is smaller the further the state is above its limit.
      this.#reserveBytes = this.limitBytes * this.#reserveShare * (this.limitBytes / this.bytes) ** 2;
      this.#usedBytes = 0;
      this.#grownBytes.fill(0);
    }
    return this.#reserveBytes;
  }
}

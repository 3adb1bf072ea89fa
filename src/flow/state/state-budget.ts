/**
 * The memory budget for one kind of client state, such as producer ids. It tracks how much each application has, and decides who may add
 * more.
 *
 * Below the limit, every application may add state. Above the limit, there is a reserve of a further 25%. An application may grow by a
 * quarter of what is left of that reserve. For example, with a limit of 100 MB, an application that keeps growing is stopped after 5 MB,
 * and the next one after 4 MB. So the reserve never runs out, and an application that only replaces its state is never rejected.
 *
 * The rule does not depend on which application has used up the budget. So it also works after a restart or a failover, when that is
 * unknown.
 */

import { MAX_OWNERS, type StateOwner, UNKNOWN_OWNER } from "./state-owners.ts";

const RESERVE_SHARE = 1 / 4;
const OWNER_SHARE = 1 / 4;

export interface BudgetHost {
  /** Returns whether all kinds of client state together have reached their memory limit. */
  isFull(): boolean;
  onRejected(owner: StateOwner): void;
  explain(owner: StateOwner): string;
}

export class StateBudget {
  readonly limitBytes: number;
  items = 0;
  bytes = 0;
  readonly itemsByOwner = new Float64Array(MAX_OWNERS);
  readonly bytesByOwner = new Float64Array(MAX_OWNERS);
  readonly #host: BudgetHost;
  /** By how many bytes each application's state has grown, net, since the memory limit was reached. */
  readonly #grownBytes = new Float64Array(MAX_OWNERS);
  /** The bytes that are left of the reserve above the memory limit. It is undefined below the limit. */
  #reserveBytes: number | undefined;

  constructor(limitBytes: number, host: BudgetHost) {
    this.limitBytes = limitBytes;
    this.#host = host;
  }

  get isFull(): boolean {
    return this.bytes >= this.limitBytes || this.#host.isFull();
  }

  /** Records new state, or with negative numbers deleted state. It never rejects, because stored state must always load. */
  add(owner: StateOwner, items: number, bytes: number): void {
    this.items += items;
    this.bytes += bytes;
    this.itemsByOwner[owner]! += items;
    this.bytesByOwner[owner]! += bytes;
    if (this.#reserveBytes === undefined || owner === UNKNOWN_OWNER) return;
    const before = this.#grownBytes[owner]!;
    this.#grownBytes[owner] = before + bytes;
    this.#reserveBytes -= Math.max(0, before + bytes) - Math.max(0, before);
  }

  /** Returns whether the application `owner` may add `bytes` of state. Unlike `admit`, it does not record a rejection. */
  hasRoom(owner: StateOwner, bytes: number): boolean {
    if (!this.isFull) {
      this.#reserveBytes = undefined;
      return true;
    }
    if (this.#reserveBytes === undefined) {
      // State that has reached its memory limit may still grow into a reserve. Each restart of the broker grants a new reserve, so repeated
      // restarts could fill the memory step by step. To prevent that, the reserve is smaller the further the state is above its limit.
      this.#reserveBytes = this.limitBytes * RESERVE_SHARE * Math.min(1, this.limitBytes / this.bytes) ** 2;
      this.#grownBytes.fill(0);
    }
    return owner === UNKNOWN_OWNER || bytes <= 0 || this.#grownBytes[owner]! + bytes <= this.#reserveBytes * OWNER_SHARE;
  }

  /**
   * Like `hasRoom`, but if there is no room, it also counts and logs a rejection. If it returns true, the caller must call `add` when it
   * creates the state.
   */
  admit(owner: StateOwner, bytes: number): boolean {
    if (this.hasRoom(owner, bytes)) return true;
    this.noteRejected(owner);
    return false;
  }

  noteRejected(owner: StateOwner): void {
    this.#host.onRejected(owner);
  }

  /** Returns the message for a client that was rejected. It names no other application. */
  explain(owner: StateOwner): string {
    return this.#host.explain(owner);
  }
}

/**
 * The memory budget for one kind of client state, such as producer ids. It tracks how much each application has, and decides who may add
 * more.
 *
 * Below the limit, every application may. Above it, growth comes from a reserve of a quarter of the limit. An application may grow by a
 * quarter of what is left of that reserve. For example, with a limit of 100 MB, an application that keeps growing is stopped after 5 MB,
 * and the next one after 4 MB. So the reserve never runs out, and an application that only replaces its state is never rejected.
 *
 * The rule does not depend on who has filled the broker. So it also works after a restart or a failover, when that is unknown.
 */

import { MAX_OWNERS, type StateOwner, UNKNOWN_OWNER } from "./state-owners.ts";

const RESERVE_SHARE = 1 / 4;
const OWNER_SHARE = 1 / 4;

export interface BudgetHost {
  /** Whether all kinds together have reached their limit. */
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
      // Above the memory limit, state may still grow into a reserve, which starts afresh after each restart of the broker. The further the
      // state is above its limit, the smaller that reserve is, so that restarts cannot fill the memory step by step.
      this.#reserveBytes = this.limitBytes * RESERVE_SHARE * Math.min(1, this.limitBytes / this.bytes) ** 2;
      this.#grownBytes.fill(0);
    }
    return owner === UNKNOWN_OWNER || bytes <= 0 || this.#grownBytes[owner]! + bytes <= this.#reserveBytes * OWNER_SHARE;
  }

  /** Like `hasRoom`, but false is counted and logged as a rejection. After true, the caller calls `add` when it creates the state. */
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

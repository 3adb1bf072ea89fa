/**
 * The budget for one kind of client state, such as producer ids. It tracks how much each application has. Its own limit, and the limit of
 * all kinds together, decide who may add more (`state-limit.ts`).
 */

import { type Growth, StateLimit } from "./state-limit.ts";
import { MAX_OWNERS, type StateOwner } from "./state-owners.ts";

export interface BudgetHost {
  /** The limit of all kinds together, if this kind counts towards it. */
  readonly total?: StateLimit;
  readonly reserveShare?: number | undefined;
  getHost(owner: StateOwner): string;
  onRejected(owner: StateOwner): void;
  explain(owner: StateOwner): string;
}

export class StateBudget {
  items = 0;
  readonly itemsByOwner = new Float64Array(MAX_OWNERS);
  readonly bytesByOwner = new Float64Array(MAX_OWNERS);
  readonly #own: StateLimit;
  readonly #host: BudgetHost;

  constructor(limitBytes: number, host: BudgetHost) {
    this.#own = new StateLimit(limitBytes, host.getHost, host.reserveShare);
    this.#host = host;
  }

  get bytes(): number {
    return this.#own.bytes;
  }

  get limitBytes(): number {
    return this.#own.limitBytes;
  }

  get isFull(): boolean {
    return this.#own.isFull || this.#host.total?.isFull === true;
  }

  /** Records new state, or with negative numbers deleted state. It never rejects, because stored state must always load. */
  add(owner: StateOwner, items: number, bytes: number): void {
    this.items += items;
    this.itemsByOwner[owner]! += items;
    this.bytesByOwner[owner]! += bytes;
    this.#own.add(owner, bytes);
    this.#host.total?.add(owner, bytes);
  }

  /**
   * Returns whether the application `owner` may add `bytes`. `growth` is set if they belong to state that was already admitted. Unlike
   * `admit`, it does not record a rejection.
   */
  hasRoom(owner: StateOwner, bytes: number, growth?: Growth): boolean {
    return bytes <= 0 || (this.#own.hasRoom(owner, bytes, growth) && this.#host.total?.hasRoom(owner, bytes, growth) !== false);
  }

  /**
   * Like `hasRoom`, but if there is no room, it also counts and logs a rejection. If it returns true, the caller must call `add` when it
   * creates the state.
   */
  admit(owner: StateOwner, bytes: number, growth?: Growth): boolean {
    if (this.hasRoom(owner, bytes, growth)) return true;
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

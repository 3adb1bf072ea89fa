/**
 * One limit on client state, with its reserve. It belongs to one kind of state, or to the sum of all kinds.
 *
 * Below the limit, every application may add state. Above it, there is a reserve, usually a sixteenth of the limit. An application may grow by a
 * quarter of what is left of that reserve. For example, with a limit of 160 MB, an application that keeps growing is stopped after 2 MB,
 * and the next one after 1.6 MB. However many applications there are, they add at most 10 MB.
 *
 * State that was admitted may grow beyond its application's share. That is an overdraft, and takes nothing from the reserve. So whatever
 * one address does, other addresses still find room.
 *
 * The rule does not depend on which application has used up the budget. So it also works after a restart or a failover, when that is
 * unknown.
 */

import { MAX_OWNERS, type StateOwner, UNKNOWN_OWNER } from "./state-owners.ts";

/** A takeover doubles a broker's state, and the limits leave little room beyond that (decision 0071). */
const RESERVE_SHARE = 1 / 16;
const OWNER_SHARE = 1 / 4;
/**
 * What the other applications of the same address have taken counts this much more. So one address leaves a ninth of the reserve, however
 * many client ids it uses.
 */
const SAME_HOST_SURCHARGE = 1 / 8;

/**
 * The overdrafts, which all applications share. State that was admitted may grow until the reserve is exceeded by this many further
 * reserves. So `unusual` growth, such as long metadata, stops while there is still room for `usual` growth, such as a new partition.
 * `vital` growth, whose rejection clients would hide, stops only where the broker would run out of memory.
 */
const OVERDRAFTS = { unusual: 1, usual: 2, vital: 6 } as const;
export type Growth = keyof typeof OVERDRAFTS;

export class StateLimit {
  readonly limitBytes: number;
  bytes = 0;
  readonly #reserveShare: number;
  readonly #getHost: (owner: StateOwner) => string;
  /** By how many bytes each application's state has grown, net, since the limit was reached. State that is loaded from a log does not count. */
  readonly #grownBytes = new Float64Array(MAX_OWNERS);
  /** The part of that growth which came from the reserve. */
  readonly #takenBytes = new Float64Array(MAX_OWNERS);
  readonly #takenByHost = new Map<string, number>();
  #allTakenBytes = 0;
  /** The growth of all applications together, with their overdrafts. One that has shrunk counts as 0, because it may grow back. */
  #usedBytes = 0;
  /** The size of the reserve. It is 0 below the limit. */
  #reserveBytes = 0;

  constructor(limitBytes: number, getHost: (owner: StateOwner) => string, reserveShare = RESERVE_SHARE) {
    this.limitBytes = limitBytes;
    this.#getHost = getHost;
    this.#reserveShare = reserveShare;
  }

  get isFull(): boolean {
    return this.bytes >= this.limitBytes;
  }

  add(owner: StateOwner, bytes: number): void {
    if (owner !== UNKNOWN_OWNER && this.#findReserve() > 0) {
      const [grownBefore, taken] = [Math.max(0, this.#grownBytes[owner]!), this.#takenBytes[owner]!];
      this.#grownBytes[owner]! += bytes;
      const grown = Math.max(0, this.#grownBytes[owner]!);
      this.#usedBytes += grown - grownBefore;
      // Growth comes from the application's share first. A deletion repays its overdraft first.
      this.#take(owner, Math.min(grown, Math.max(taken, this.#getShare(owner))) - taken);
    }
    this.bytes += bytes;
  }

  /** Returns whether an application may add `bytes`. `growth` is set if they belong to state that was already admitted. */
  hasRoom(owner: StateOwner, bytes: number, growth?: Growth): boolean {
    const reserveBytes = this.#findReserve();
    if (reserveBytes === 0 || owner === UNKNOWN_OWNER || this.#grownBytes[owner]! + bytes <= this.#getShare(owner)) return true;
    return growth !== undefined && this.#usedBytes + bytes <= reserveBytes * (1 + OVERDRAFTS[growth]);
  }

  /** Returns by how many bytes in all the application may grow from the reserve. */
  #getShare(owner: StateOwner): number {
    const ofSameHost = (this.#takenByHost.get(this.#getHost(owner)) ?? 0) - this.#takenBytes[owner]!;
    return Math.floor(Math.max(0, this.#reserveBytes - this.#allTakenBytes - ofSameHost * SAME_HOST_SURCHARGE) * OWNER_SHARE);
  }

  #take(owner: StateOwner, bytes: number): void {
    this.#takenBytes[owner]! += bytes;
    this.#allTakenBytes += bytes;
    const host = this.#getHost(owner);
    const ofHost = (this.#takenByHost.get(host) ?? 0) + bytes;
    if (ofHost === 0) this.#takenByHost.delete(host);
    else this.#takenByHost.set(host, ofHost);
  }

  #findReserve(): number {
    if (!this.isFull) this.#reserveBytes = 0;
    else if (this.#reserveBytes === 0) {
      // Each restart of the broker grants a new reserve, so repeated restarts could fill the memory step by step. To prevent that, the
      // reserve is smaller the further the state is above its limit.
      this.#reserveBytes = this.limitBytes * this.#reserveShare * (this.limitBytes / this.bytes) ** 2;
      this.#allTakenBytes = this.#usedBytes = 0;
      this.#grownBytes.fill(0);
      this.#takenBytes.fill(0);
      this.#takenByHost.clear();
    }
    return this.#reserveBytes;
  }
}

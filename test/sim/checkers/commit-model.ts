/**
 * The committed offset of a group whose only client commits rising offsets without waiting, over one connection after the other.
 *
 *   nonmonotonic-offset   a read returns less than a commit that was acknowledged or read before it
 *   future-offset         a read returns a commit that was sent behind it, or never
 *
 * One case is excused. A commit whose connection ended without a response may take effect after the commits of a later connection.
 */
import type { History } from "./history.ts";

export const OVERLAPPING_COMMIT = "commit sent behind an open one";

export class CommitModel {
  readonly groupId: string;
  readonly #history: History;
  #lastSent = -1;
  /** The highest offset that was acknowledged or read. */
  #floor = -1;
  /** Commits of the present connection that have no response yet. */
  readonly #open = new Set<number>();
  readonly #abandoned = new Set<number>();

  constructor(groupId: string, history: History) {
    this.groupId = groupId;
    this.#history = history;
  }

  get lastSent(): number {
    return this.#lastSent;
  }

  /** Returns the offset to commit. */
  send(): number {
    if (this.#open.size > 0) this.#history.tally(OVERLAPPING_COMMIT);
    this.#open.add(++this.#lastSent);
    return this.#lastSent;
  }

  /** Responses are reported in the order of their requests. A rejected commit may have taken effect. */
  answer(offset: number, isAcknowledged: boolean): void {
    this.#open.delete(offset);
    if (isAcknowledged) this.#floor = offset;
  }

  endConnection(): void {
    for (const offset of this.#open) this.#abandoned.add(offset);
    this.#open.clear();
  }

  /** `lastSent`: as it was when the read was sent. */
  read(offset: number, lastSent: number): void {
    const told = `${this.groupId} is told the offset ${offset}`;
    if (offset > lastSent) this.#history.find("future-offset", `${told}, and the last commit before the read was ${lastSent}`);
    else if (offset >= this.#floor) this.#floor = offset;
    else if (!this.#abandoned.has(offset))
      this.#history.find("nonmonotonic-offset", `${told}, and ${this.#floor} was acknowledged or read before`);
  }
}

/**
 * The delivery state of a share-partition's offsets (its window), as a state machine without IO. It knows nothing of record batches. Each
 * offset from the share-partition's start offset on is in one of four classes:
 *
 * - unread: never delivered, as far as the stored state says.
 * - deferred: read from the log, but held back until its delayed delivery is due.
 * - open: available, acquired, on its way to the dead-letter topic, or changed and not yet stored.
 * - finished: acknowledged or archived, and stored as such. These offsets take no memory.
 *
 * A change is never rolled back. Until the share coordinator has stored it, its offsets cannot be acquired, their locks cannot expire, and
 * the start offset does not pass them.
 */
import { assert } from "../base/assert.ts";
import { DeliveryState, type StateChange, type StateRange } from "../coordinator/share-state-port.ts";
import type { DeadLetterCause } from "./dead-letter-port.ts";
import type { DeferredRecords } from "./deferred-records.ts";
import { findRangeIndex } from "./sorted-ranges.ts";

const { AVAILABLE, ACQUIRED, ACKNOWLEDGED, ARCHIVING, ARCHIVED } = DeliveryState;

/** The acknowledge types, with Kafka's numbers. GAP means that the client found no record at the offset. */
export const AcknowledgeType = { GAP: 0, ACCEPT: 1, RELEASE: 2, REJECT: 3, RENEW: 4 } as const;

/** Both ends are included. */
export interface Offsets {
  readonly firstOffset: number;
  readonly lastOffset: number;
}

export interface Acknowledgement extends Offsets {
  readonly type: number;
}

/** The acquisition lock of one delivery. A renewal replaces it. */
export interface Lock {
  readonly memberId: string;
  readonly deadlineMs: number;
  recordCount: number;
}

export interface Deliverable extends Offsets {
  readonly deliveryCount: number;
  /** The lock of the last delivery. */
  readonly lock: Lock | undefined;
}

interface OpenRange {
  firstOffset: number;
  lastOffset: number;
  state: DeliveryState;
  deliveryCount: number;
  lock: Lock | undefined;
  /**
   * The sequence number of the write to the share coordinator that will store this range's current state. It is 0 once that state is
   * stored.
   */
  change: number;
  /** The wall-clock time before which the range is not delivered. */
  dueMs: number;
  /** Why the range goes to the dead-letter topic. It is set only until the write to that topic begins. */
  cause: DeadLetterCause | undefined;
}

/** How a delivery ended. "expired" means that its lock expired. "abandoned" means that its share session ended. */
export type Outcome = "accepted" | "released" | "rejected" | "expired" | "abandoned" | "gap";
/** Why a record was finished without a member's decision. */
export type Loss = "delivery_limit" | "retention";

export interface WindowRules {
  readonly maxLocks: number;
  readonly deliveryLimit: number;
  readonly isDelayed: boolean;
}

export interface WindowHost {
  readonly rules: WindowRules;
  hasDeadLetters(): boolean;
  count(what: Outcome | Loss, records: number): void;
}

/**
 * Why a share consumer's acknowledgement is rejected. "begins-beyond" and "ends-beyond" mean that its offset range begins or ends above the
 * highest delivered offset.
 */
export type AcknowledgeRefusal = "not-acquired" | "other-member" | "begins-beyond" | "ends-beyond";

const NONE = Number.POSITIVE_INFINITY;
const sizeOf = ({ firstOffset, lastOffset }: Offsets): number => lastOffset - firstOffset + 1;
const isFinished = (state: DeliveryState): boolean => state === ACKNOWLEDGED || state === ARCHIVED;
const isAvailable = ({ state, change }: OpenRange): boolean => state === AVAILABLE && change === 0;

function newRange(firstOffset: number, lastOffset: number, state: DeliveryState, deliveryCount: number, dueMs = 0): OpenRange {
  return { firstOffset, lastOffset, state, deliveryCount, lock: undefined, change: 0, dueMs, cause: undefined };
}

export class Window {
  readonly #host: WindowHost;
  readonly #deferred: DeferredRecords;
  /**
   * The ranges that are available, acquired, on their way to the dead-letter topic, or changed and not yet stored. They are disjoint, and
   * in ascending order.
   */
  #open: OpenRange[] = [];
  #openCount = 0;
  /** The unread ranges in descending order, so the next one to read is last. The first one has no upper bound. */
  readonly #unread: { firstOffset: number; readonly lastOffset: number }[] = [];
  #nextChange = 1;
  #hasNews = false;

  constructor(host: WindowHost, deferred: DeferredRecords, { startOffset, ranges }: StateChange) {
    this.#host = host;
    this.#deferred = deferred;
    let next = startOffset;
    for (const { firstOffset, lastOffset, state, deliveryCount } of ranges) {
      if (lastOffset < next) continue;
      if (firstOffset > next) this.#unread.push({ firstOffset: next, lastOffset: firstOffset - 1 });
      if (!isFinished(state)) {
        const range = newRange(Math.max(firstOffset, next), lastOffset, state === ARCHIVING ? state : AVAILABLE, deliveryCount);
        if (state === ARCHIVING) range.cause = "unknown";
        this.#insert(range);
      }
      next = lastOffset + 1;
    }
    this.#unread.push({ firstOffset: next, lastOffset: NONE });
    this.#unread.reverse();
  }

  get startOffset(): number {
    return Math.min(this.#open[0]?.firstOffset ?? NONE, this.nextUnread, this.#deferred.firstOffset);
  }

  get nextUnread(): number {
    return this.#unread.at(-1)!.firstOffset;
  }

  /**
   * True if fewer records are in flight than `share.partition.max.record.locks`. Only a group with delayed delivery applies the setting to
   * the number of records in flight. Other groups apply it to the distance from the start offset, as Kafka does (`spanEnd`).
   */
  get hasRoom(): boolean {
    return this.#openCount < this.#host.rules.maxLocks;
  }

  /**
   * True if the share-partition can be unloaded now without losing state: all changes are stored, and no record is acquired or being
   * archived.
   */
  get isAtRest(): boolean {
    return !this.#hasNews && this.#open.every(isAvailable);
  }

  /** True if the delivery state has changes that no write to the share coordinator includes yet. `takeChange` resets it. */
  get hasNews(): boolean {
    return this.#hasNews;
  }

  /**
   * The offset of the oldest record that the group still has to process, not counting records whose delayed delivery is not due. `dueMs` is
   * its delivery time, or 0 if it has none or has not been read yet.
   */
  get oldest(): { readonly offset: number; readonly dueMs: number } {
    const range = this.#open[0]!;
    return this.hasDue ? { offset: range.firstOffset, dueMs: range.dueMs } : { offset: this.nextUnread, dueMs: 0 };
  }

  /** True if the oldest record that the group still has to process has already been read from the log, and so is known to be due. */
  get hasDue(): boolean {
    return this.#open.length > 0 && this.#open[0]!.firstOffset < this.nextUnread;
  }

  /** Returns true if no new record can be delivered until an acknowledgement arrives or a lock expires. */
  isFull(endOffset: number): boolean {
    return this.#host.rules.isDelayed ? !this.hasRoom : this.nextUnread < endOffset && this.nextUnread >= this.spanEnd;
  }

  /** Returns, for each member, the lock of its lowest acquired offset. */
  listLocks(): Map<string, Lock> {
    const locks = new Map<string, Lock>();
    for (const { state, lock } of this.#open) if (state === ACQUIRED && !locks.has(lock!.memberId)) locks.set(lock!.memberId, lock!);
    return locks;
  }

  listAvailable(): Offsets[] {
    return this.#open.filter(isAvailable);
  }

  // --- delivering ---

  /**
   * Returns the lowest range of offsets from `fromOffset` on that a member may acquire. A range that was never delivered can extend beyond
   * the log's end and beyond `spanEnd`.
   */
  findDeliverable(fromOffset: number, wallMs: number): Deliverable | undefined {
    const unread = this.#unread.at(-1)!;
    const mayRead = !this.#host.rules.isDelayed && unread.firstOffset >= fromOffset;
    for (let index = findRangeIndex(this.#open, fromOffset); index < this.#open.length; index++) {
      const range = this.#open[index]!;
      if (mayRead && range.firstOffset > unread.firstOffset && unread.firstOffset < this.spanEnd) break;
      if (isAvailable(range) && range.dueMs <= wallMs) return { ...range, firstOffset: Math.max(range.firstOffset, fromOffset) };
    }
    if (!mayRead || unread.firstOffset >= this.spanEnd) return undefined;
    return { firstOffset: unread.firstOffset, lastOffset: unread.lastOffset, deliveryCount: 0, lock: undefined };
  }

  /** The share-partition's start offset plus `share.partition.max.record.locks`. A first delivery cannot begin at or above this offset. */
  get spanEnd(): number {
    return this.startOffset + this.#host.rules.maxLocks;
  }

  /** Acquires offsets at the beginning of a range that `findDeliverable` has just returned. */
  acquire(firstOffset: number, lastOffset: number, lock: Lock): void {
    const index = this.#claim(firstOffset, lastOffset);
    const range = this.#open[index]!;
    range.state = ACQUIRED;
    range.deliveryCount += 1;
    range.lock = lock;
    lock.recordCount += sizeOf(range);
    const before = this.#open[index - 1];
    if (before?.lock === lock && before.lastOffset + 1 === firstOffset && before.deliveryCount === range.deliveryCount) {
      before.lastOffset = lastOffset;
      this.#open.splice(index, 1);
    }
  }

  /**
   * Archives offsets that have no record to deliver, such as transaction markers. They must be the next unread offsets, or lie in an
   * available range.
   */
  pass(firstOffset: number, lastOffset: number): void {
    const index = this.#claim(firstOffset, lastOffset);
    this.#change(this.#open[index]!, ARCHIVED);
  }

  /**
   * Gives the offsets a range of their own in `#open`, in the state AVAILABLE, so that the caller can change their state. Returns the index
   * of that range. The offsets must be the next unread ones, or be available already.
   */
  #claim(firstOffset: number, lastOffset: number): number {
    if (firstOffset === this.nextUnread) {
      this.#read(lastOffset);
      return this.#insert(newRange(firstOffset, lastOffset, AVAILABLE, 0));
    }
    const index = this.#cut(firstOffset, lastOffset);
    const range = this.#open[index];
    assert(range?.firstOffset === firstOffset && range.lastOffset === lastOffset && isAvailable(range), "only available offsets are taken");
    return index;
  }

  #read(lastOffset: number): void {
    const unread = this.#unread.at(-1)!;
    assert(lastOffset >= unread.firstOffset && lastOffset <= unread.lastOffset, "unread offsets are taken in order");
    if (lastOffset === unread.lastOffset) this.#unread.pop();
    else unread.firstOffset = lastOffset + 1;
  }

  // --- delayed delivery ---

  /** The last offset of the next range of undelivered offsets. It is Infinity if nothing above that range was ever delivered. */
  get lastUnread(): number {
    return this.#unread.at(-1)!.lastOffset;
  }

  /** Marks the next unread offset as read and due at `dueMs`. It is deferred if that time is still to come. */
  schedule(dueMs: number, wallMs: number): void {
    const offset = this.nextUnread;
    this.#read(offset);
    if (dueMs > wallMs) this.#deferred.add(offset, dueMs);
    else this.#admit(offset, dueMs);
  }

  /**
   * Releases the delayed records that are now due, the earliest first, up to the limit of in-flight records. If delayed delivery has been
   * switched off, all delayed records count as due.
   */
  admitDue(wallMs: number): void {
    const { isDelayed } = this.#host.rules;
    while (this.#deferred.size > 0 && this.hasRoom && (!isDelayed || this.#deferred.nextDueMs <= wallMs)) {
      const { offset, dueMs } = this.#deferred.takeNext();
      this.#admit(offset, isDelayed ? dueMs : 0);
    }
  }

  #admit(offset: number, dueMs: number): void {
    const before = this.#open[findRangeIndex(this.#open, offset) - 1];
    if (before?.lastOffset === offset - 1 && isAvailable(before) && before.deliveryCount === 0) {
      before.lastOffset = offset;
      before.dueMs = Math.max(before.dueMs, dueMs);
      this.#openCount += 1;
    } else this.#insert(newRange(offset, offset, AVAILABLE, 0, dueMs));
  }

  // --- acknowledgements, expired locks and dead letters ---

  /**
   * Applies all of a member's acknowledgements, or applies none and returns the reason. They must be in ascending order. Those below the
   * start offset have no effect. On success, it returns the sequence number of the state write that the member's response must wait for, or
   * 0 if nothing needs to be stored.
   */
  acknowledge(memberId: string, acknowledgements: readonly Acknowledgement[], renewedUntilMs: number): number | AcknowledgeRefusal {
    const { startOffset } = this;
    let nextOffset = startOffset;
    for (const { firstOffset, lastOffset } of acknowledgements) {
      if (lastOffset < startOffset) continue;
      const first = Math.max(firstOffset, startOffset);
      const endOffset = this.#unread[0]!.firstOffset;
      if (lastOffset >= endOffset && endOffset > startOffset) return first >= endOffset ? "begins-beyond" : "ends-beyond";
      const refusal = first < nextOffset || first > lastOffset ? "not-acquired" : this.#checkHolder(memberId, first, lastOffset);
      if (refusal !== undefined) return refusal;
      nextOffset = lastOffset + 1;
    }
    let change = 0;
    for (const { firstOffset, lastOffset, type } of acknowledgements) {
      if (lastOffset < startOffset) continue;
      if (type !== AcknowledgeType.RENEW) change = this.#nextChange;
      for (let index = this.#cut(firstOffset, lastOffset); (this.#open[index]?.firstOffset ?? NONE) <= lastOffset; index++) {
        this.#apply(this.#open[index]!, type, renewedUntilMs);
      }
    }
    return change;
  }

  #checkHolder(memberId: string, firstOffset: number, lastOffset: number): AcknowledgeRefusal | undefined {
    for (let index = findRangeIndex(this.#open, firstOffset), next = firstOffset; next <= lastOffset; index++) {
      const range = this.#open[index];
      if (range === undefined || range.firstOffset > next || range.state !== ACQUIRED) return "not-acquired";
      if (range.lock!.memberId !== memberId) return "other-member";
      next = range.lastOffset + 1;
    }
    return undefined;
  }

  #apply(range: OpenRange, type: number, renewedUntilMs: number): void {
    if (type === AcknowledgeType.RENEW) range.lock = { ...range.lock!, deadlineMs: renewedUntilMs };
    else if (type === AcknowledgeType.RELEASE) this.#giveBack(range, "released");
    else if (type === AcknowledgeType.REJECT) {
      this.#host.count("rejected", sizeOf(range));
      this.#archive(range, "rejected");
    } else {
      const isAccepted = type === AcknowledgeType.ACCEPT;
      this.#host.count(isAccepted ? "accepted" : "gap", sizeOf(range));
      this.#change(range, isAccepted ? ACKNOWLEDGED : ARCHIVED);
    }
  }

  /** Releases the records whose locks have expired. Returns the next deadline of a lock, or Infinity. */
  expire(nowMs: number): number {
    let nextMs = NONE;
    for (const range of this.#open) {
      if (range.state !== ACQUIRED) continue;
      if (range.lock!.deadlineMs <= nowMs) this.#giveBack(range, "expired");
      else nextMs = Math.min(nextMs, range.lock!.deadlineMs);
    }
    return nextMs;
  }

  abandon(memberId: string): void {
    for (const range of this.#open) if (range.state === ACQUIRED && range.lock!.memberId === memberId) this.#giveBack(range, "abandoned");
  }

  #giveBack(range: OpenRange, outcome: Outcome): void {
    this.#host.count(outcome, sizeOf(range));
    if (range.deliveryCount < this.#host.rules.deliveryLimit) this.#change(range, AVAILABLE);
    else {
      this.#host.count("delivery_limit", sizeOf(range));
      this.#archive(range, "delivery-limit");
    }
  }

  #archive(range: OpenRange, cause: DeadLetterCause): void {
    const hasLetter = this.#host.hasDeadLetters();
    if (hasLetter) range.cause = cause;
    this.#change(range, hasLetter ? ARCHIVING : ARCHIVED);
  }

  /** Returns the next range for the dead-letter topic. Each range is returned once, after its state ARCHIVING is stored. */
  takeDeadLetter(): { readonly range: StateRange; readonly cause: DeadLetterCause } | undefined {
    const range = this.#open.find(({ cause, change }) => cause !== undefined && change === 0);
    if (range === undefined) return undefined;
    const letter = { range: toStateRange(range), cause: range.cause! };
    range.cause = undefined;
    return letter;
  }

  finishDeadLetter({ firstOffset, lastOffset }: Offsets): void {
    // While the records were being written to the dead-letter topic, retention may have deleted all of them or the first few. So the
    // remaining range is recognized by its last offset.
    const range = this.#open[findRangeIndex(this.#open, firstOffset)];
    if (range?.lastOffset === lastOffset) this.#change(range, ARCHIVED);
  }

  /** Raises the start offset, because the records below `offset` have been deleted from the log. */
  raiseStart(offset: number): void {
    if (offset <= this.startOffset) return;
    let lost = this.#deferred.dropBelow(offset);
    for (const range of this.#open.splice(0, this.#split(offset))) {
      this.#openCount -= sizeOf(range);
      if (range.state === AVAILABLE || range.state === ACQUIRED) lost += sizeOf(range);
    }
    while (this.nextUnread < offset) {
      const lastOffset = Math.min(this.lastUnread, offset - 1);
      lost += lastOffset - this.nextUnread + 1;
      this.#read(lastOffset);
    }
    this.#host.count("retention", lost);
    this.#hasNews = true;
  }

  // --- storing ---

  /**
   * Returns the content of the next write to the share coordinator, with its sequence number. It has every change that is not known to be
   * stored, and the resulting start offset. So each write makes all earlier ones unnecessary.
   */
  takeChange(): { readonly number: number; readonly change: StateChange } {
    const ranges: { -readonly [Field in keyof StateRange]: StateRange[Field] }[] = [];
    let startOffset = Math.min(this.nextUnread, this.#deferred.firstOffset);
    for (const range of this.#open) {
      if (!isFinished(range.state)) startOffset = Math.min(startOffset, range.firstOffset);
      if (range.change === 0) continue;
      const last = ranges.at(-1);
      const isSame = last?.lastOffset === range.firstOffset - 1 && last.state === range.state && last.deliveryCount === range.deliveryCount;
      if (isSame) last.lastOffset = range.lastOffset;
      else ranges.push(toStateRange(range));
    }
    this.#hasNews = false;
    return { number: this.#nextChange++, change: { startOffset, ranges } };
  }

  noteStored(number: number): void {
    this.#open = this.#open.filter((range) => {
      if (range.change === 0 || range.change > number) return true;
      range.change = 0;
      if (isFinished(range.state)) this.#openCount -= sizeOf(range);
      return !isFinished(range.state);
    });
  }

  #change(range: OpenRange, state: DeliveryState): void {
    assert(range.change === 0 && !isFinished(range.state), "an offset changes only when its last change is stored");
    range.state = state;
    range.change = this.#nextChange;
    this.#hasNews = true;
  }

  // --- the list of open ranges ---

  #insert(range: OpenRange): number {
    const index = findRangeIndex(this.#open, range.firstOffset);
    this.#open.splice(index, 0, range);
    this.#openCount += sizeOf(range);
    return index;
  }

  /** Splits the range that contains both `offset - 1` and `offset`. Returns the index of the first range at or above `offset`. */
  #split(offset: number): number {
    const index = findRangeIndex(this.#open, offset);
    const range = this.#open[index];
    if (range === undefined || range.firstOffset >= offset) return index;
    this.#open.splice(index + 1, 0, { ...range, firstOffset: offset });
    range.lastOffset = offset - 1;
    return index + 1;
  }

  #cut(firstOffset: number, lastOffset: number): number {
    const index = this.#split(firstOffset);
    this.#split(lastOffset + 1);
    return index;
  }
}

function toStateRange({ firstOffset, lastOffset, state, deliveryCount }: OpenRange) {
  return { firstOffset, lastOffset, state, deliveryCount };
}

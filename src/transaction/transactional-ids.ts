/**
 * The transactional ids of one shard, and their share of the broker's memory. An id that is in use is a `TransactionEntry`. An idle one is
 * packed (`idle-ids.ts`), and becomes a new entry when it is used again.
 *
 * So an entry may be changed only in the synchronous section that got it from `use`, or while a change of it is pending.
 */

import type { StateBudget } from "../flow/state/state-budget.ts";
import { fitsRecord, type IdleIdFilter, IdleIds, isIdle, measureIdleId } from "./idle-ids.ts";
import type { TransactionEntry, TransactionState } from "./transaction-entry.ts";

/** The bytes that a transactional id in use, with a few partitions, takes in addition to those of an idle one. */
const IN_USE_BYTES = 640;

export class TransactionalIds {
  readonly #inUse = new Map<string, TransactionEntry>();
  #idle = new IdleIds();
  #budget: Pick<StateBudget, "add"> | undefined;
  /**
   * The memory that each application is charged for this shard's ids. With these totals, a closing shard can release the charges without
   * reading its ids.
   */
  readonly #charges = new Map<number, { items: number; bytes: number }>();

  constructor(budget: Pick<StateBudget, "add">) {
    this.#budget = budget;
  }

  get size(): number {
    return this.#inUse.size + this.#idle.size;
  }

  count(state: TransactionState): number {
    let count = this.#idle.count(state);
    for (const { fields } of this.#inUse.values()) if (fields.state === state) count += 1;
    return count;
  }

  /** Returns the entry only for reading. It may be a copy. */
  get(transactionalId: string): TransactionEntry | undefined {
    return this.#inUse.get(transactionalId) ?? this.#idle.get(transactionalId);
  }

  /** Returns the entry of a transactional id so that it can be changed. An idle id is turned back into an object. */
  use(transactionalId: string): TransactionEntry | undefined {
    const known = this.#inUse.get(transactionalId);
    if (known !== undefined) return known;
    const entry = this.#idle.take(transactionalId);
    if (entry === undefined) return undefined;
    this.#inUse.set(transactionalId, entry);
    this.#charge(entry, 0, IN_USE_BYTES);
    return entry;
  }

  /** Lists the entries that are not packed. They include all with a transaction or a pending change. */
  listInUse(): TransactionEntry[] {
    return [...this.#inUse.values()];
  }

  /** Yields the entries that match, only for reading. The iteration must end before the ids change. */
  *list(filter: IdleIdFilter = {}): Generator<TransactionEntry, void> {
    const { producerIds, updatedUntilMs = Number.POSITIVE_INFINITY } = filter;
    for (const entry of this.#inUse.values()) {
      const { producerId, previousProducerId, lastUpdateTimestampMs } = entry.fields;
      const hasProducerId = producerIds === undefined || producerIds.has(producerId) || producerIds.has(previousProducerId);
      if (hasProducerId && lastUpdateTimestampMs <= updatedUntilMs) yield entry;
    }
    yield* this.#idle.list(filter);
  }

  /**
   * Returns up to `maxCount` idle ids that were last changed at or before `updatedUntilMs`. Their entries may be changed, like those from
   * `use`.
   */
  useExpired(updatedUntilMs: number, maxCount: number): TransactionEntry[] {
    const expired = this.list({ updatedUntilMs }).filter(isIdle).take(maxCount).toArray();
    return expired.map(({ transactionalId }) => this.use(transactionalId)!);
  }

  /** Adds an entry that is in use. Its id must be new. */
  add(entry: TransactionEntry): void {
    this.#inUse.set(entry.transactionalId, entry);
    this.#charge(entry, 1, measureIdleId(entry.transactionalId) + IN_USE_BYTES);
  }

  /** Moves the entry to the compact buffer of idle ids, if it has no transaction and is still the id's current entry. */
  pack(entry: TransactionEntry): void {
    if (!fitsRecord(entry) || this.#inUse.get(entry.transactionalId) !== entry) return;
    this.#inUse.delete(entry.transactionalId);
    this.#idle.add(entry);
    this.#charge(entry, 0, -IN_USE_BYTES);
  }

  delete(transactionalId: string): void {
    const entry = this.use(transactionalId);
    if (entry === undefined) return;
    this.#inUse.delete(transactionalId);
    this.#charge(entry, -1, -measureIdleId(transactionalId) - IN_USE_BYTES);
  }

  clear(): void {
    this.#returnCharges();
    this.#inUse.clear();
    this.#idle = new IdleIds();
  }

  /** Releases the memory charges of all ids. The ids stay readable for a listing that has begun. */
  close(): void {
    this.#returnCharges();
    this.#budget = undefined;
  }

  #returnCharges(): void {
    for (const [owner, { items, bytes }] of this.#charges) this.#budget?.add(owner, -items, -bytes);
    this.#charges.clear();
  }

  #charge({ owner }: TransactionEntry, items: number, bytes: number): void {
    const charge = this.#charges.getOrInsertComputed(owner, () => ({ items: 0, bytes: 0 }));
    charge.items += items;
    charge.bytes += bytes;
    this.#budget?.add(owner, items, bytes);
  }
}

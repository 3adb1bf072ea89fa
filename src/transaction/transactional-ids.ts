/**
 * Holds the transactional ids of one partition of __transaction_state, and charges their memory to the broker's budget. An id that is in
 * use is a `TransactionEntry` object. An idle id is stored in a compact buffer (`idle-ids.ts`), and becomes a new object when it is used
 * again.
 *
 * So a reference to an entry can become stale. Change an entry only synchronously after `use` has returned it, or while it has a pending
 * change.
 */

import type { StateBudget } from "../flow/state/state-budget.ts";
import { fitsRecord, type IdleIdFilter, IdleIds, isIdle, measureIdleId } from "./idle-ids.ts";
import type { TransactionEntry, TransactionState } from "./transaction-entry.ts";

/**
 * The additional bytes of memory that a transactional id takes while it is in use, compared with an idle one. The estimate assumes a
 * transaction with a few partitions.
 */
const IN_USE_BYTES = 640;

export class TransactionalIds {
  readonly #inUse = new Map<string, TransactionEntry>();
  #idle = new IdleIds();
  #budget: Pick<StateBudget, "add"> | undefined;
  /**
   * How much of the memory budget each client application uses for these transactional ids. With these totals, unloading the partition can
   * release the memory without going through all ids.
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

  /**
   * Lists the transactional ids that are held as objects, and not in the compact buffer of idle ids. They include all that have a
   * transaction or a pending change.
   */
  listInUse(): TransactionEntry[] {
    return [...this.#inUse.values()];
  }

  /**
   * Yields the entries that match the filter. The caller must not modify them, and must finish iterating before any transactional id
   * changes.
   */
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

  /**
   * Returns the memory of all transactional ids to the broker's budget. The ids stay readable, so that a listing in progress can finish.
   */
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

/** A map with at most `maxSize` entries, in the order in which they were last set. The oldest one makes room for a new one. */
export class BoundedMap<Key, Value> extends Map<Key, Value> {
  readonly #maxSize: number;
  /**
   * An iterator over the keys, positioned at the oldest entry. It is reused while every `set` evicts an entry, because a new iterator would
   * first have to step over all deleted entries. Otherwise it is dropped, because an unfinished iterator keeps the map's former hash tables
   * in memory.
   */
  #oldest: Iterator<Key> | undefined;

  constructor(maxSize: number) {
    super();
    this.#maxSize = maxSize;
  }

  override set(key: Key, value: Value): this {
    this.delete(key);
    this.#oldest = this.size >= this.#maxSize && this.size > 0 ? (this.#oldest ?? this.keys()) : undefined;
    if (this.#oldest !== undefined) this.delete(this.#oldest.next().value);
    return super.set(key, value);
  }

  /** Overrides the built-in method, which would not call `set` and so would ignore `maxSize`. The same holds for `getOrInsert`. */
  override getOrInsertComputed(key: Key, make: (key: Key) => Value): Value {
    if (!this.has(key)) this.set(key, make(key));
    return this.get(key)!;
  }

  override getOrInsert(key: Key, value: Value): Value {
    return this.getOrInsertComputed(key, () => value);
  }
}

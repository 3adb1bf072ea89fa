/** A map with at most `maxSize` entries, in the order in which they were last set. The oldest one makes room for a new one. */
export class BoundedMap<Key, Value> extends Map<Key, Value> {
  readonly #maxSize: number;
  /**
   * Kept while each `set` evicts, because a new iterator would first step over all deleted entries. It is dropped otherwise, because a
   * waiting iterator keeps the map's former tables in memory.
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

/**
 * A map that needs no hash table for fewer than two entries. A native map takes about 300 bytes from its first entry on, and keeps them when
 * it is emptied. This one takes 32 bytes.
 *
 * An iterator may miss entries that are added after its creation. If the map had one entry then, the iterator has that entry.
 */
export class SmallMap<Key extends string | number, Value> implements Map<Key, Value> {
  // These fields are only declared, and are assigned in the constructor. The runtime sizes an object by its constructor's assignments, and
  // real class fields would double the size.
  declare private keyOrMap: Key | Map<Key, Value> | undefined;
  declare private value: Value | undefined;

  constructor() {
    this.keyOrMap = undefined;
    this.value = undefined;
  }

  get size(): number {
    const { keyOrMap } = this;
    return typeof keyOrMap === "object" ? keyOrMap.size : Number(keyOrMap !== undefined);
  }

  get(key: Key): Value | undefined {
    const { keyOrMap } = this;
    if (typeof keyOrMap === "object") return keyOrMap.get(key);
    return keyOrMap === key ? this.value : undefined;
  }

  has(key: Key): boolean {
    const { keyOrMap } = this;
    return typeof keyOrMap === "object" ? keyOrMap.has(key) : keyOrMap !== undefined && keyOrMap === key;
  }

  set(key: Key, value: Value): this {
    const { keyOrMap } = this;
    if (typeof keyOrMap === "object") keyOrMap.set(key, value);
    else if (keyOrMap === undefined || keyOrMap === key) {
      this.keyOrMap ??= key;
      this.value = value;
    } else {
      this.keyOrMap = new Map<Key, Value>().set(keyOrMap, this.value as Value).set(key, value);
      this.value = undefined;
    }
    return this;
  }

  getOrInsert(key: Key, value: Value): Value {
    if (!this.has(key)) this.set(key, value);
    return this.get(key) as Value;
  }

  getOrInsertComputed(key: Key, make: (key: Key) => Value): Value {
    if (!this.has(key)) this.set(key, make(key));
    return this.get(key) as Value;
  }

  delete(key: Key): boolean {
    if (!this.has(key)) return false;
    if (this.size === 1) this.clear();
    else (this.keyOrMap as Map<Key, Value>).delete(key);
    return true;
  }

  clear(): void {
    // The inner Map is cleared before it is dropped, so that iterators which are still open over it end too.
    if (typeof this.keyOrMap === "object") this.keyOrMap.clear();
    this.keyOrMap = undefined;
    this.value = undefined;
  }

  keys(): MapIterator<Key> {
    const { keyOrMap } = this;
    return typeof keyOrMap === "object" ? keyOrMap.keys() : (keyOrMap === undefined ? [] : [keyOrMap]).values();
  }

  values(): MapIterator<Value> {
    const { keyOrMap } = this;
    return typeof keyOrMap === "object" ? keyOrMap.values() : (keyOrMap === undefined ? [] : [this.value as Value]).values();
  }

  entries(): MapIterator<[Key, Value]> {
    const { keyOrMap } = this;
    if (typeof keyOrMap === "object") return keyOrMap.entries();
    return (keyOrMap === undefined ? [] : [[keyOrMap, this.value] as [Key, Value]]).values();
  }

  forEach(visit: (value: Value, key: Key, map: Map<Key, Value>) => void): void {
    for (const [key, value] of this) visit(value, key, this);
  }

  [Symbol.iterator](): MapIterator<[Key, Value]> {
    return this.entries();
  }

  get [Symbol.toStringTag](): string {
    return "SmallMap";
  }
}

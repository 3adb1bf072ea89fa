/**
 * An immutable, copy-on-write map whose next version shares everything that did not change. So a reader can keep its metadata image while
 * newer ones are built.
 *
 * The map is a trie over the hashes of the keys. An edit copies only the nodes on the path to the entry that it writes. So a write costs
 * about the same among a hundred entries and among millions.
 */
const ROOT_BITS = 8;
const BUCKETS = 1 << ROOT_BITS;
const BRANCH_BITS = 3;
const HASH_BITS = 32;
const MAX_LEAF_ENTRIES = 32;
/** A leaf of the hash trie stores its map entries in one flat array. Each entry takes three elements: hash, key and value. */
const ENTRY_LENGTH = 3;

/**
 * A leaf of the copy-on-write map's hash trie. The map is changed in numbered batches of changes, called edits. `owner` is the number of
 * the edit that created the leaf. Only that edit may change the leaf in place.
 */
class Leaf {
  readonly owner: number;
  /** The leaf's hashes, keys and values share one flat array, in insertion order. An object for each entry would double the memory use. */
  entries: unknown[];

  constructor(owner: number, entries: unknown[]) {
    this.owner = owner;
    this.entries = entries;
  }

  /** Returns the index at which the map entry for `key` begins in this trie leaf's array, or -1 if the leaf does not have the key. */
  find(hash: number, key: string): number {
    const { entries } = this;
    for (let at = 0; at < entries.length; at += ENTRY_LENGTH) if (entries[at] === hash && entries[at + 1] === key) return at;
    return -1;
  }
}

class Branch {
  readonly owner: number;
  /** The subtrees of this node of the hash trie. The array's length is a power of two, so some bits of a key's hash select the subtree. */
  readonly children: (Node | undefined)[];

  constructor(owner: number, children: (Node | undefined)[]) {
    this.owner = owner;
    this.children = children;
  }

  placeOf(hash: number, shift: number): number {
    return (hash >>> shift) & (this.children.length - 1);
  }
}

type Node = Leaf | Branch;

const EMPTY_ROOT = new Branch(0, new Array<Node | undefined>(BUCKETS).fill(undefined));
let editCount = 0;

export class CowMap<V> {
  static empty<V>(): CowMap<V> {
    return new CowMap<V>(EMPTY_ROOT, 0);
  }

  readonly size: number;
  readonly #root: Branch;
  /** Caches the non-empty children of the hash trie's root, to speed up iteration. A map of topics often fills only a few of the 256. */
  #filled: readonly Node[] | undefined;
  /** The map caches the key and value of its last lookup, because callers often look up one topic once for each of its partitions. */
  #lastKey: string | undefined;
  #lastValue: V | undefined;

  constructor(root: Branch, size: number) {
    this.#root = root;
    this.size = size;
  }

  get(key: string): V | undefined {
    if (key !== this.#lastKey) {
      this.#lastKey = key;
      this.#lastValue = lookUp(this.#root, key) as V | undefined;
    }
    return this.#lastValue;
  }

  values(): Generator<V> {
    return walk(this.#getFilled(), 2);
  }

  keys(): Generator<string> {
    return walk(this.#getFilled(), 1);
  }

  /**
   * Divides the map's keys into `groups` subsets by their hash, and returns the values of the subset with the index `group`. `groups` is a
   * power of two up to 256. A key is in the same subset in every version of the map.
   */
  valuesOfGroup(group: number, groups: number): V[] {
    const size = BUCKETS / groups;
    return [...walk<V>(this.#root.children.slice(group * size, (group + 1) * size), 2)];
  }

  edit(): CowMapEdit<V> {
    return new CowMapEdit(this.#root, this.size);
  }

  #getFilled(): readonly Node[] {
    this.#filled ??= this.#root.children.filter((child) => child !== undefined);
    return this.#filled;
  }
}

export class CowMapEdit<V> {
  readonly #number = ++editCount;
  /**
   * The leaves of the hash trie to which this batch of changes has added entries. `done` copies their arrays, to free the spare capacity
   * that a growing array allocates.
   */
  readonly #grown = new Set<Leaf>();
  #root: Branch;
  #size: number;

  constructor(root: Branch, size: number) {
    this.#root = root;
    this.#size = size;
  }

  get size(): number {
    return this.#size;
  }

  get(key: string): V | undefined {
    return lookUp(this.#root, key) as V | undefined;
  }

  /** Iterates over the map's values, including the changes made so far. The map must not be changed during the iteration. */
  values(): Generator<V> {
    return walk(this.#root.children, 2);
  }

  set(key: string, value: V): void {
    this.#root = this.#put(this.#root, 0, hashOf(key), key, value) as Branch;
  }

  delete(key: string): boolean {
    if (this.get(key) === undefined) return false;
    this.#root = (this.#remove(this.#root, 0, hashOf(key), key) as Branch | undefined) ?? EMPTY_ROOT;
    this.#size--;
    return true;
  }

  /** Ends this batch of changes to the immutable map, and returns a new map that includes them. No method may be called afterwards. */
  done(): CowMap<V> {
    for (const leaf of this.#grown) leaf.entries = leaf.entries.slice();
    return new CowMap(this.#root, this.#size);
  }

  /**
   * Sets a key's value in the subtree `node` of the hash trie, and returns the updated subtree. `shift` is how many bits of the key's hash
   * the higher levels of the trie have used.
   */
  #put(node: Node | undefined, shift: number, hash: number, key: string, value: V): Node {
    if (node instanceof Branch) {
      const branch = this.#own(node);
      const place = branch.placeOf(hash, shift);
      branch.children[place] = this.#put(branch.children[place], shiftBelow(shift), hash, key, value);
      return branch;
    }
    const at = node?.find(hash, key) ?? -1;
    if (node !== undefined && at >= 0) {
      const leaf = node.owner === this.#number ? node : new Leaf(this.#number, node.entries.slice());
      leaf.entries[at + 2] = value;
      return leaf;
    }
    this.#size++;
    if (node === undefined) return new Leaf(this.#number, [hash, key, value]);
    if (node.entries.length >= MAX_LEAF_ENTRIES * ENTRY_LENGTH && shift < HASH_BITS) {
      this.#grown.delete(node);
      return this.#split(node.entries.concat([hash, key, value]), shift);
    }
    if (node.owner !== this.#number) return new Leaf(this.#number, node.entries.concat([hash, key, value]));
    node.entries.push(hash, key, value);
    this.#grown.add(node);
    return node;
  }

  #split(entries: readonly unknown[], shift: number): Branch {
    const branch = new Branch(this.#number, new Array<Node | undefined>(1 << BRANCH_BITS).fill(undefined));
    const parts = branch.children.map((): unknown[] => []);
    for (let at = 0; at < entries.length; at += ENTRY_LENGTH) {
      parts[branch.placeOf(entries[at] as number, shift)]!.push(entries[at], entries[at + 1], entries[at + 2]);
    }
    for (const [place, part] of parts.entries()) if (part.length > 0) branch.children[place] = new Leaf(this.#number, part.slice());
    return branch;
  }

  /** Removes an existing key from the subtree `node` of the hash trie. Returns the updated subtree, or undefined if it is now empty. */
  #remove(node: Node, shift: number, hash: number, key: string): Node | undefined {
    if (node instanceof Leaf) {
      const entries = node.entries.toSpliced(node.find(hash, key), ENTRY_LENGTH);
      return entries.length === 0 ? undefined : new Leaf(this.#number, entries);
    }
    const branch = this.#own(node);
    const place = branch.placeOf(hash, shift);
    branch.children[place] = this.#remove(branch.children[place]!, shiftBelow(shift), hash, key);
    return branch.children.some((child) => child !== undefined) ? branch : undefined;
  }

  #own(branch: Branch): Branch {
    return branch.owner === this.#number ? branch : new Branch(this.#number, branch.children.slice());
  }
}

function shiftBelow(shift: number): number {
  return shift === 0 ? ROOT_BITS : shift + BRANCH_BITS;
}

function lookUp(root: Branch, key: string): unknown {
  const hash = hashOf(key);
  let node: Node | undefined = root;
  for (let shift = 0; node instanceof Branch; shift = shiftBelow(shift)) node = node.children[node.placeOf(hash, shift)];
  const at = node?.find(hash, key) ?? -1;
  return at < 0 ? undefined : node!.entries[at + 2];
}

/** Yields the keys (`field` 1) or the values (`field` 2) of all map entries in these subtrees of the hash trie. */
function* walk<Item>(nodes: readonly (Node | undefined)[], field: number): Generator<Item> {
  const waiting = nodes.toReversed();
  while (waiting.length > 0) {
    const node = waiting.pop();
    if (node instanceof Branch) waiting.push(...node.children.toReversed());
    else if (node !== undefined) for (let at = field; at < node.entries.length; at += ENTRY_LENGTH) yield node.entries[at] as Item;
  }
}

/**
 * The map key that was hashed most recently. Its hash is cached, because an update often reads and writes one key several times in a row.
 */
let hashedKey: string | undefined;
let keyHash = 0;

/**
 * Computes the key's FNV-1a hash, and folds the high bits into the low ones. For a topic id, the hash's lowest byte also decides which
 * object of a metadata snapshot holds the topic.
 */
function hashOf(key: string): number {
  if (key === hashedKey) return keyHash;
  let hash = 0x811c9dc5 | 0;
  for (let index = 0; index < key.length; index++) hash = Math.imul(hash ^ key.charCodeAt(index), 0x01000193);
  hashedKey = key;
  keyHash = (hash >>> 24) ^ (hash >>> 12) ^ hash;
  return keyHash;
}

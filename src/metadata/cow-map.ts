/**
 * An immutable map whose next version shares what did not change. That is what lets an image be a value: readers keep theirs while the log
 * moves on. It is a trie over the hash of the key. An edit copies the nodes on the way to what it writes, so a write costs about the same
 * among a hundred entries and among millions.
 */
const ROOT_BITS = 8;
const BUCKETS = 1 << ROOT_BITS;
const BRANCH_BITS = 3;
const HASH_BITS = 32;
const MAX_LEAF_ENTRIES = 32;
/** Hash, key and value. */
const ENTRY_LENGTH = 3;

/** `owner` is the number of the edit that has made the node. Only that edit changes it. */
class Leaf {
  readonly owner: number;
  /** Flat, in the order of insertion. An object for each entry would double the memory. */
  entries: unknown[];

  constructor(owner: number, entries: unknown[]) {
    this.owner = owner;
    this.entries = entries;
  }

  /** Where the entry begins; -1: there is none. */
  find(hash: number, key: string): number {
    const { entries } = this;
    for (let at = 0; at < entries.length; at += ENTRY_LENGTH) if (entries[at] === hash && entries[at + 1] === key) return at;
    return -1;
  }
}

class Branch {
  readonly owner: number;
  /** Their number is a power of two. */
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
  /** The buckets that are not empty, found at the first iteration. A map of topics often has only a few. */
  #filled: readonly Node[] | undefined;
  /** A topic is looked up once for each of its partitions, one after another. */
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

  /** The values of one of `groups` (a power of two up to 256) equal groups. The group of a key never changes. */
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
  /** Leaves that have grown in place, and so have unused room. */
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

  /** As it is now. Nothing may be set or deleted meanwhile. */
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

  /** The next version. The edit must not be used afterwards. */
  done(): CowMap<V> {
    for (const leaf of this.#grown) leaf.entries = leaf.entries.slice();
    return new CowMap(this.#root, this.#size);
  }

  /** Returns the node that takes the place of `node`. The levels above it have used `shift` bits of the hash. */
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

  /** As `#put`, for a key that is there. Undefined: nothing is left of the node. */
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

/** `field` is 1 for keys and 2 for values. */
function* walk<Item>(nodes: readonly (Node | undefined)[], field: number): Generator<Item> {
  const waiting = nodes.toReversed();
  while (waiting.length > 0) {
    const node = waiting.pop();
    if (node instanceof Branch) waiting.push(...node.children.toReversed());
    else if (node !== undefined) for (let at = field; at < node.entries.length; at += ENTRY_LENGTH) yield node.entries[at] as Item;
  }
}

/** A change reads and writes one key several times in a row. */
let hashedKey: string | undefined;
let keyHash = 0;

/** FNV-1a, with its high bits folded into the low ones. The lowest byte chooses the snapshot chunk of a topic. */
function hashOf(key: string): number {
  if (key === hashedKey) return keyHash;
  let hash = 0x811c9dc5 | 0;
  for (let index = 0; index < key.length; index++) hash = Math.imul(hash ^ key.charCodeAt(index), 0x01000193);
  hashedKey = key;
  keyHash = (hash >>> 24) ^ (hash >>> 12) ^ hash;
  return keyHash;
}

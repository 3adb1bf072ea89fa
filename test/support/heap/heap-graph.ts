/** The objects of this thread's heap after a full collection, and the references between them. */

/** The fields of a node and of an edge, in the format of V8's heap snapshots. Bun makes that format twice as fast as its own. */
const NODE = { kind: 0, name: 1, edgeCount: 4, size: 7 };
const EDGE = { kind: 0, name: 1, to: 2, size: 3 };
const NAMED_EDGES = ["context", "property"];
/** The name of a node of these kinds is its content, and not its type. */
const TYPES_OF_KINDS: Readonly<Record<string, string>> = {
  closure: "Function",
  string: "string",
  "concatenated string": "string",
  "sliced string": "string",
  symbol: "symbol",
  regexp: "RegExp",
  synthetic: "Object",
};
const TYPES_OF_NAMES: Readonly<Record<string, string>> = {
  "system / JSLexicalEnvironment": "Scope",
  "system / JSModuleEnvironment": "Module",
};
const ENTRIES = "the entries of the collection";
const PRUNE_AFTER = 100_000;

type Collection = (Map<unknown, unknown> | Set<unknown>) & { [ENTRIES]?: unknown };

/** The list is an array, because a Set would be tracked itself. */
let trackedCollections: WeakRef<Collection>[] = [];
const isTracked = new WeakSet<Collection>();
let pruneAt = PRUNE_AFTER;

/** A heap snapshot does not say which Map or Set holds an object. So this remembers each one that gets an entry from now on. */
export function trackCollections(): void {
  const track = (prototype: object, method: string): void => {
    const insert = Reflect.get(prototype, method);
    Reflect.set(prototype, method, function (this: Collection, key: unknown, value: unknown) {
      if (!isTracked.has(this)) {
        isTracked.add(this);
        if (trackedCollections.push(new WeakRef(this)) > pruneAt) prune();
      }
      return insert.call(this, key, value);
    });
  };
  for (const method of ["set", "getOrInsert", "getOrInsertComputed"]) track(Map.prototype, method);
  track(Set.prototype, "add");
}

function prune(): void {
  trackedCollections = trackedCollections.filter((reference) => reference.deref() !== undefined);
  pruneAt = PRUNE_AFTER + 2 * trackedCollections.length;
}

/** While the snapshot is made, each collection has a property with an array for each of its entries. */
function takeSnapshot(): string {
  Bun.gc(true);
  prune();
  for (const reference of trackedCollections) {
    const collection = reference.deref()!;
    Reflect.defineProperty(collection, ENTRIES, { value: [...collection.entries()], configurable: true });
  }
  const snapshot = Bun.generateHeapSnapshot("v8");
  for (const reference of trackedCollections) delete reference.deref()![ENTRIES];
  return snapshot;
}

/** Nodes are numbered from 0, which is the root. The edges of a node are those from `firstEdges[node]` to before `firstEdges[node + 1]`. */
export class HeapGraph {
  /** By node: a class, or a word such as "string", "Function" or "Scope". */
  readonly types: readonly string[];
  readonly firstEdges: Int32Array;
  readonly #nodes: readonly number[];
  readonly #edges: readonly number[];
  readonly #strings: readonly string[];
  readonly #isNamed: readonly boolean[];
  readonly #kindOfString: number;

  constructor() {
    const { snapshot, nodes, edges, strings } = JSON.parse(takeSnapshot());
    const { node_fields, node_types, edge_types } = snapshot.meta;
    if (node_fields.length !== NODE.size || node_fields[NODE.edgeCount] !== "edge_count") throw new Error(`unknown fields: ${node_fields}`);
    const typesOfKinds = node_types[0].map((kind: string) => TYPES_OF_KINDS[kind]);
    const types: string[] = [];
    this.firstEdges = new Int32Array(nodes.length / NODE.size + 1);
    for (let node = 0, at = 0; at < nodes.length; node++, at += NODE.size) {
      const name: string = strings[nodes[at + NODE.name]];
      types.push(typesOfKinds[nodes[at + NODE.kind]] ?? (name.startsWith("system") ? (TYPES_OF_NAMES[name] ?? name) : name));
      this.firstEdges[node + 1] = this.firstEdges[node]! + nodes[at + NODE.edgeCount];
    }
    this.types = types;
    this.#nodes = nodes;
    this.#edges = edges;
    this.#strings = strings;
    this.#isNamed = edge_types[0].map((kind: string) => NAMED_EDGES.includes(kind));
    this.#kindOfString = node_types[0].indexOf("string");
  }

  /** Returns the content of a string that is in one piece. */
  tryGetText(node: number): string | undefined {
    const at = node * NODE.size;
    return this.#nodes[at + NODE.kind] === this.#kindOfString ? this.#strings[this.#nodes[at + NODE.name]!] : undefined;
  }

  getTarget(edge: number): number {
    return this.#edges[edge * EDGE.size + EDGE.to]! / NODE.size;
  }

  /** Returns the name of the property or variable. An item of an array has none. */
  tryGetName(edge: number): string | undefined {
    const at = edge * EDGE.size;
    return this.#isNamed[this.#edges[at + EDGE.kind]!] ? this.#strings[this.#edges[at + EDGE.name]!] : undefined;
  }
}

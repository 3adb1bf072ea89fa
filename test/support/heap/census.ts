/**
 * Counts the objects of this thread's heap by what holds them. A total would hide a small leak among the objects that come and go.
 *
 * An object's holder is the last field of a class, or variable of a module, on the shortest path to it: "Sessions.#byId" or "Module.cache".
 * Plain objects, collections and closures on the way belong to that holder. Each entry of a Map or a Set counts as an array, so entries
 * of numbers are seen too. Numbers in an array, the bytes of buffers and native memory are not seen.
 */
import { HeapGraph } from "./heap-graph.ts";

/** By "HOLDER: TYPE". */
export type Census = Record<string, number>;

/** The holder of what no path through a class leads to, such as a signal that Bun keeps, or a value of a WeakMap. */
const RUNTIME = "the runtime";
/** The holder of what does not count: compiled code, which comes and goes as it gets hot or cold, copied keys, and the lists of the probe. */
const IGNORED = "ignored";
const PROBE = "Module.trackedCollections";
const OF_COMPILER = /CodeBlock|Executable|^Structure|^PropertyTable|^SymbolTable|^FunctionRareData|^JSPropertyNameEnumerator/;
const CONTAINER = /^(?:Object|Array|Map|Set|Function|Scope|Promise|Timeout|CowMap|Branch|Leaf|LruCache)$/;

/** Returns the class of the nearest `this` in the scopes of a timer's callback. */
function findOwner(graph: HeapGraph, timer: number): string {
  const queue = new Set([timer]);
  for (const node of queue) {
    for (let edge = graph.firstEdges[node]!; edge < graph.firstEdges[node + 1]!; edge++) {
      const type = graph.types[graph.getTarget(edge)]!;
      if (type === "Function" || type === "Scope") queue.add(graph.getTarget(edge));
      else if (graph.tryGetName(edge) === "this" && type !== "SystemClock") return type;
    }
  }
  return "a function";
}

/** A snapshot has two edges for a variable of a module. The one without a name would hide which variable holds the value. */
function listNamedTargets(graph: HeapGraph, node: number): ReadonlySet<number> {
  const targets = new Set<number>();
  for (let edge = graph.firstEdges[node]!; edge < graph.firstEdges[node + 1]!; edge++)
    if (graph.tryGetName(edge) !== undefined) targets.add(graph.getTarget(edge));
  return targets;
}

/**
 * For each shape of object whose keys were listed, the engine keeps a copy of each key. A snapshot has no edge to these strings, and they
 * multiply until all rare code has run. So of the orphans with the same text, this returns all but the first.
 */
function listCopiedKeys(graph: HeapGraph, orphans: readonly number[]): number[] {
  const isSeen: Record<string, boolean> = Object.create(null);
  return orphans.filter((node) => {
    const text = graph.tryGetText(node);
    if (text === undefined) return false;
    const isCopy = isSeen[text] === true;
    isSeen[text] = true;
    return isCopy;
  });
}

/** Returns by node whether its type matches. */
function matchTypes({ types }: HeapGraph, pattern: RegExp): readonly boolean[] {
  const known: Record<string, boolean> = Object.create(null);
  return types.map((type) => (known[type] ??= pattern.test(type)));
}

/** All that only a holder in `bounded` leads to is counted as "HOLDER: all". */
export function takeCensus(bounded: readonly string[]): Census {
  const graph = new HeapGraph();
  const { types, firstEdges } = graph;
  const [isOfCompiler, isContainer] = [matchTypes(graph, OF_COMPILER), matchTypes(graph, CONTAINER)];
  const holders = new Array<string | undefined>(types.length).fill(undefined);
  const wholes = new Set([...bounded, PROBE, IGNORED]);
  /** They are walked last, so that they get only what nothing else holds. */
  const postponed: [node: number, holder: string][] = [];

  const walk = (starts: readonly number[], firstHolder: string): void => {
    const isWhole = wholes.has(firstHolder);
    const queue = starts.filter((node) => holders[node] === undefined);
    for (const node of queue) holders[node] = firstHolder;
    for (const node of queue) {
      if (types[node] === "WeakRef") continue;
      const variables = types[node] === "Module" ? listNamedTargets(graph, node) : undefined;
      for (let edge = firstEdges[node]!; edge < firstEdges[node + 1]!; edge++) {
        const to = graph.getTarget(edge);
        if (holders[to] !== undefined || (!isWhole && isOfCompiler[to])) continue;
        if (variables?.has(to) && graph.tryGetName(edge) === undefined) continue;
        const field = isWhole || isContainer[node] ? undefined : graph.tryGetName(edge);
        const isTimer = !isWhole && types[to] === "Timeout";
        const holder = isTimer ? `a timer of ${findOwner(graph, to)}` : field === undefined ? holders[node]! : `${types[node]}.${field}`;
        if (!isWhole && (isTimer || field !== undefined) && wholes.has(holder)) postponed.push([to, holder]);
        else {
          holders[to] = holder;
          queue.push(to);
        }
      }
    }
  };
  const listUnseen = (isWanted: (node: number) => boolean): number[] => {
    const nodes = [];
    for (let node = 0; node < types.length; node++) if (holders[node] === undefined && isWanted(node)) nodes.push(node);
    return nodes;
  };
  const isReferred = new Uint8Array(types.length);
  for (let edge = firstEdges.at(-1)! - 1; edge >= 0; edge--) isReferred[graph.getTarget(edge)] = 1;

  walk([0], RUNTIME);
  const orphans = listUnseen((node) => isReferred[node] === 0 && !isOfCompiler[node]);
  walk(listCopiedKeys(graph, orphans), IGNORED);
  walk(orphans, RUNTIME);
  for (const [node, holder] of postponed.splice(0)) walk([node], holder);
  const compiled = listUnseen((node) => isOfCompiler[node]!);
  walk(compiled, IGNORED);

  const census: Census = {};
  for (const [node, holder = RUNTIME] of holders.entries()) {
    if (holder === IGNORED || holder === PROBE) continue;
    const label = `${holder}: ${wholes.has(holder) ? "all" : types[node]}`;
    census[label] = (census[label] ?? 0) + 1;
  }
  return census;
}

/**
 * Caches which topics match the regex subscriptions of a coordinator's groups, and updates the results as topics are created and deleted.
 * Matching many topics can take long, so it runs in the background and yields to other requests. The first heartbeat with a new pattern
 * waits for the result.
 *
 * `prefix` is the name prefix of the group's tenant, or empty without a tenant. Only topics with that prefix can match, and the pattern is
 * applied to their names without it. The results are the full names, with the prefix.
 *
 * Invariant: `find` returns the same sorted names as a new match against all current topics would.
 *
 * Neighbours: `topic-watch.ts` (the topics), `pattern-topics.ts` (how a group uses the matches), `base/linear-pattern.ts` (the regex
 * engine).
 */

import type { Clock } from "../../base/clock.ts";
import { BoundedMap } from "../../base/collections/bounded-map.ts";
import { compilePattern, type InvalidPattern, type LinearPattern } from "../../base/linear-pattern.ts";
import { inStretches } from "../../coordinator/in-stretches.ts";
import { toShortName } from "../../protocol/name-prefix.ts";
import type { TopicWatch } from "./topic-watch.ts";

/** The number of topic names that are matched or sorted in one step. After each step, the work may yield to the event loop. */
const PIECE = 200;
/** The most topic names that are matched against regexes without yielding to the event loop. That takes a millisecond or two. */
const MOST_AT_ONCE = 2_000;
/** The most patterns whose matches are cached. Clients choose the patterns, so their number needs a limit. */
const MOST_PATTERNS = 1_000;

/** Sorted topic names, as they were when `TopicWatch` had counted `position` creations and deletions of topics. */
interface Names {
  names: readonly string[];
  position: number;
}

interface Entry {
  readonly pattern: LinearPattern;
  readonly prefix: string;
  matched: Names | undefined;
  /** It is set while the pattern is queued to be matched in the background, and resolves when that is done. */
  waiting: PromiseWithResolvers<void> | undefined;
}

export class PatternMatches {
  readonly #clock: Clock;
  readonly #watch: TopicWatch;
  /** The cached patterns. The most recently used one comes last. */
  readonly #entries = new BoundedMap<string, Entry>(MOST_PATTERNS);
  /** The patterns that wait to be matched in the background. The first one is in progress. */
  readonly #queue: Entry[] = [];
  #all: Names | undefined;

  constructor(clock: Clock, watch: TopicWatch) {
    this.#clock = clock;
    this.#watch = watch;
  }

  /**
   * Returns the topics that match the pattern now. It blocks the event loop while it matches, so call `prepare` first to keep that short.
   */
  find(pattern: string, prefix = ""): readonly string[] | InvalidPattern {
    const entry = this.#entryOf(pattern, prefix);
    if ("kind" in entry) return entry;
    const work = this.#bringUp(entry);
    while (work.next().done !== true);
    return entry.matched?.names ?? [];
  }

  /**
   * Returns false if `find` would block the event loop for long with these patterns. They are then matched in the background, one after the
   * other.
   */
  isReady(patterns: Iterable<string>, prefix = ""): boolean {
    const unready = this.#listUnready(patterns, prefix);
    for (const pattern of unready) void this.#enqueue(pattern, prefix, false);
    return unready.length === 0;
  }

  /**
   * Matches the pattern against the topics in the background, and resolves when `find` can answer quickly. The pattern is queued ahead of
   * those that no request waits for. Returns undefined if `find` is already quick.
   */
  prepare(pattern: string, prefix = ""): Promise<void> | undefined {
    return this.#listUnready([pattern], prefix).length === 0 ? undefined : this.#enqueue(pattern, prefix, true);
  }

  /**
   * Returns the regex patterns whose cached matches are out of date and must be updated in the background. If at most MOST_AT_ONCE topic
   * names are left to match in total, it returns none, because `find` can match so few synchronously.
   */
  #listUnready(patterns: Iterable<string>, prefix: string): string[] {
    const unready: string[] = [];
    let names = 0;
    for (const pattern of patterns) {
      const missing = this.#countMissing(pattern, prefix);
      names += missing;
      if (missing > 0) unready.push(pattern);
    }
    return names <= MOST_AT_ONCE ? [] : unready;
  }

  #enqueue(pattern: string, prefix: string, isAwaited: boolean): Promise<void> {
    const entry = this.#entryOf(pattern, prefix);
    if ("kind" in entry) return Promise.resolve();
    const at = this.#queue.indexOf(entry);
    entry.waiting ??= Promise.withResolvers();
    if (at < 0) this.#queue.push(entry);
    if (this.#queue.length === 1 && at < 0) void this.#work();
    if (isAwaited && this.#queue[0] !== entry) {
      this.#queue.splice(this.#queue.indexOf(entry), 1);
      this.#queue.splice(1, 0, entry);
    }
    return entry.waiting.promise;
  }

  async #work(): Promise<void> {
    const pause = (): void => {};
    for (let entry = this.#queue[0]; entry !== undefined; entry = this.#queue[0]) {
      await inStretches(this.#clock, this.#bringUp(entry), pause, () => false);
      this.#queue.shift();
      entry.waiting?.resolve();
      entry.waiting = undefined;
    }
  }

  #entryOf(pattern: string, prefix: string): Entry | InvalidPattern {
    const key = toKey(pattern, prefix);
    const known = this.#entries.get(key);
    if (known !== undefined) {
      this.#entries.set(key, known);
      return known;
    }
    const compiled = compilePattern(pattern);
    if (compiled.kind === "invalid-pattern") return compiled;
    const entry: Entry = { pattern: compiled, prefix, matched: undefined, waiting: undefined };
    this.#entries.set(key, entry);
    return entry;
  }

  /** Returns how many topic names must be matched against the pattern to bring its cached result up to date. */
  #countMissing(pattern: string, prefix: string): number {
    const matched = this.#entries.get(toKey(pattern, prefix))?.matched;
    const changes = matched === undefined ? undefined : this.#watch.position - matched.position;
    return Math.min(changes ?? Number.POSITIVE_INFINITY, this.#watch.topicCount);
  }

  // --- matching, in steps that can yield to the event loop ---

  *#bringUp(entry: Entry): Generator<void> {
    const { pattern, prefix } = entry;
    const matches = (name: string): boolean => name.startsWith(prefix) && pattern.matches(toShortName(prefix, name));
    for (;;) {
      const { position } = this.#watch;
      const names = entry.matched === undefined ? undefined : yield* this.#update(entry.matched, matches);
      if (names !== undefined) {
        entry.matched = newest(entry.matched, { names, position });
        return;
      }
      const all = yield* this.#bringUpAll();
      entry.matched = newest(entry.matched, { names: yield* filterInPieces(all.names, matches), position: all.position });
    }
  }

  *#bringUpAll(): Generator<void, Names> {
    const { position } = this.#watch;
    const updated = this.#all === undefined ? undefined : yield* this.#update(this.#all, () => true);
    const names = updated ?? (yield* sortInPieces(this.#watch.names()));
    this.#all = newest(this.#all, { names, position });
    return this.#all;
  }

  /**
   * Brings a cached list of matching topic names up to date, by applying the topic creations and deletions since the list was made. Returns
   * undefined if `TopicWatch` no longer remembers all those changes. Returns the same array if no matching topic was created or deleted.
   */
  *#update({ names, position }: Names, matches: (name: string) => boolean): Generator<void, readonly string[] | undefined> {
    const changes = this.#watch.changesSince(position);
    if (changes === undefined || changes.size === 0) return changes === undefined ? undefined : names;
    const come = yield* filterInPieces([...changes.keys()], (name) => changes.get(name) === true && matches(name));
    const changed = come.length > 0 || names.some((name) => changes.get(name) === false);
    if (!changed) return names;
    const kept = names.filter((name) => !changes.has(name));
    return merge(kept, come.sort());
  }
}

/** Builds the cache key of a pattern and a tenant's name prefix. A prefix contains no space, so different pairs never get the same key. */
const toKey = (pattern: string, prefix: string): string => `${prefix} ${pattern}`;

function newest(a: Names | undefined, b: Names): Names {
  return a !== undefined && a.position > b.position ? a : b;
}

function* filterInPieces(names: readonly string[], isTaken: (name: string) => boolean): Generator<void, string[]> {
  const taken: string[] = [];
  for (let index = 0; index < names.length; index++) {
    const name = names[index] as string;
    if (isTaken(name)) taken.push(name);
    if (index % PIECE === PIECE - 1) yield;
  }
  return taken;
}

/**
 * Sorts as Array.prototype.sort does, but yields between steps. The longest step is the last merge, which takes some milliseconds for
 * 100,000 names.
 */
function* sortInPieces(names: string[]): Generator<void, string[]> {
  let runs: string[][] = [];
  for (let start = 0; start < names.length; start += PIECE) {
    runs.push(names.slice(start, start + PIECE).sort());
    yield;
  }
  while (runs.length > 1) {
    const merged: string[][] = [];
    for (let index = 0; index < runs.length; index += 2) {
      merged.push(merge(runs[index] ?? [], runs[index + 1] ?? []));
      yield;
    }
    runs = merged;
  }
  return runs[0] ?? [];
}

function merge(a: readonly string[], b: readonly string[]): string[] {
  if (b.length === 0) return [...a];
  const merged: string[] = [];
  let next = 0;
  for (const name of a) {
    while (next < b.length && (b[next] as string) < name) merged.push(b[next++] as string);
    merged.push(name);
  }
  while (next < b.length) merged.push(b[next++] as string);
  return merged;
}

/**
 * A lazy list for a response with two levels, such as topics with their partitions. Building a partition's entry may have to wait, for
 * example for the object store.
 *
 * The response writer finishes one topic before it asks for the next (`write-lists.ts`). So that the waits still overlap, this list starts
 * building the entries of later topics while an earlier one waits. At most MAX_PENDING_ENTRIES entries are started but not yet written,
 * whether they belong to one topic or to many.
 */
import { type LazyList, lazyList, type Made, SHORT_LENGTH } from "./lazy-list.ts";
import { MAX_PENDING_ENTRIES } from "./write-lists.ts";

export interface Nesting<Outer, Inner, InnerEntry, OuterEntry> {
  readonly listInner: (outer: Outer) => readonly Inner[];
  /**
   * Returns the function that builds the inner entries of one outer element, such as a topic. That function is called once for each inner
   * element, in their order.
   */
  readonly makerOf: (outer: Outer) => (inner: Inner) => Made<InnerEntry>;
  readonly wrap: (outer: Outer, entries: InnerEntry[] | LazyList<InnerEntry>) => OuterEntry;
}

/**
 * An outer element of a response, such as a topic. It holds the inner entries, such as partitions, that are being built before the response
 * writer asks for them.
 */
class Begun<Outer, Inner, Entry> {
  readonly outer: Outer;
  readonly #source: readonly Inner[];
  readonly #make: (inner: Inner) => Made<Entry>;
  readonly #made: Made<Entry>[] = [];
  mustWait = false;

  constructor(outer: Outer, source: readonly Inner[], make: (inner: Inner) => Made<Entry>) {
    this.outer = outer;
    this.#source = source;
    this.#make = make;
  }

  get count(): number {
    return this.#made.length;
  }

  get isComplete(): boolean {
    return this.#made.length === this.#source.length;
  }

  /** Starts building the next inner entry. Returns true if it is a promise that has to be awaited. */
  beginNext(): boolean {
    const made = this.#make(this.#source[this.#made.length]!);
    this.#made.push(made);
    if (!(made instanceof Promise)) return false;
    // This handler avoids an unhandled rejection. The failure is thrown when the entry is written, which may be in a later event-loop
    // iteration.
    made.catch(() => {});
    this.mustWait = true;
    return true;
  }

  toList(): Entry[] | LazyList<Entry> {
    const made = this.#made;
    if (this.isComplete && !this.mustWait) return made.filter((entry) => entry !== undefined) as Entry[];
    return lazyList(this.#source.keys(), (index) => (index < made.length ? made[index] : this.#make(this.#source[index]!)));
  }
}

export function nestedList<Outer, Inner, InnerEntry, OuterEntry>(
  source: Iterable<Outer>,
  nesting: Nesting<Outer, Inner, InnerEntry, OuterEntry>,
): LazyList<OuterEntry> {
  return lazyList(beginAhead(source, nesting), (begun) => begun && nesting.wrap(begun.outer, begun.toList()));
}

/**
 * Starts building the inner entries (such as partitions) before the response writer needs them, and yields each outer element (such as a
 * topic) when it is due. In between it yields undefined, which gives the writer a chance to let the event loop run.
 */
function* beginAhead<Outer, Inner, Entry>(
  source: Iterable<Outer>,
  { listInner, makerOf }: Omit<Nesting<Outer, Inner, Entry, unknown>, "wrap">,
): Generator<Begun<Outer, Inner, Entry> | undefined> {
  const ahead: Begun<Outer, Inner, Entry>[] = [];
  let begunCount = 0;
  const takeFirst = (): Begun<Outer, Inner, Entry> => {
    begunCount -= ahead[0]!.count;
    return ahead.shift()!;
  };
  for (const outer of source) {
    const last = new Begun(outer, listInner(outer), makerOf(outer));
    ahead.push(last);
    while (ahead.length > 0 && !last.isComplete) {
      // If MAX_PENDING_ENTRIES entries are started but not yet written, the oldest outer element (such as a topic) is handed to the
      // response writer. If that is the current element, `last`, the writer starts its remaining entries itself.
      if (begunCount === MAX_PENDING_ENTRIES) yield takeFirst();
      else {
        begunCount += 1;
        if (last.beginNext() || last.count % SHORT_LENGTH === 0) yield undefined;
      }
    }
    while (ahead[0]?.mustWait === false || ahead.length > MAX_PENDING_ENTRIES) yield takeFirst();
    if (ahead.length > 0) yield undefined;
  }
  yield* ahead;
}

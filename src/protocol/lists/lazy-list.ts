/** Lists of a response whose entries are made only while it is encoded (`write-lists.ts`), so that they never exist all at once. */
import { whenDone } from "../../base/work/steps.ts";

/**
 * The type of a response message in which any array of structs may instead be a lazy list, whose entries are built during encoding. A lazy
 * list is never nested inside a plain array. So the top-level fields are enough to tell whether a message has any lazy list.
 */
export type Lazy<Message> = {
  [Field in keyof Message]: Field extends "unknownTaggedFields" ? Message[Field] : Message[Field] | LazyForms<Message[Field]>;
};
type LazyForms<Value> = Value extends (infer Entry extends object)[] ? LazyList<Lazy<Entry>> | RepeatedList<Entry> : never;

/** The result of building an entry. Undefined means that the list has no entry for this element. */
export type Made<Entry> = Entry | undefined | Promise<Entry | undefined>;

/**
 * A list whose entries `make` builds from the elements of `source` while the response is encoded. It can be read only once. Other work may
 * run between two calls of `make`. Entries that are promises run concurrently, and keep their order.
 */
export class LazyList<Entry> {
  readonly source: Iterable<unknown>;
  readonly make: (element: never) => Made<Entry>;
  /**
   * Names the state that an entry copies, such as a group. Entries with the same key do not run concurrently, so a request that repeats a
   * large group has only one copy of it at a time.
   */
  readonly keyOf: ((element: never) => string) | undefined;

  constructor(source: Iterable<unknown>, make: (element: never) => Made<Entry>, keyOf?: (element: never) => string) {
    this.keyOf = keyOf;
    this.source = source;
    this.make = make;
  }
}

/**
 * Creates a lazy list. To leave an element out, return undefined from `make`. Do not filter in `source`, because it could then skip any
 * number of elements without yielding to the event loop.
 */
export function lazyList<Element, Entry>(
  source: Iterable<Element>,
  make: (element: Element) => Made<Entry>,
  keyOf?: (element: Element) => string,
): LazyList<Entry> {
  return new LazyList(source, make, keyOf);
}

/** The list length up to which an array costs less than a lazy list. */
export const SHORT_LENGTH = 32;

/**
 * Returns a response list with the entries `make(0)` to `make(length - 1)`, such as the partitions of a topic. A short list is built at
 * once, as an array. A longer one is built lazily, while the response is encoded.
 */
export function indexedList<Entry>(length: number, make: (index: number) => Entry | undefined): Entry[] | LazyList<Entry> {
  if (length > SHORT_LENGTH) return lazyList(countTo(length), make);
  const entries: Entry[] = [];
  for (let index = 0; index < length; index++) {
    const entry = make(index);
    if (entry !== undefined) entries.push(entry);
  }
  return entries;
}

export function* countTo(length: number): Generator<number> {
  for (let index = 0; index < length; index++) yield index;
}

/** A short list that occurs identically in many entries of one response, so it is encoded only once. It must not contain error codes. */
export class RepeatedList<Entry> {
  readonly entries: readonly Entry[];
  /** The encoded list, which the writer caches here at its first use. */
  bytes: Uint8Array | undefined;

  constructor(entries: readonly Entry[]) {
    this.entries = entries;
  }
}

export function isLazy(message: object): boolean {
  for (const field in message) if ((message as Record<string, unknown>)[field] instanceof LazyList) return true;
  return false;
}

/** Returns a lazy version of `list`, in which `edit` changes each entry in place when it is built. */
export function editEntries<Entry>(list: Entry[] | LazyList<Entry> | RepeatedList<Entry>, edit: (entry: Entry) => void): LazyList<Entry> {
  const apply = (entry: Entry | undefined): Entry | undefined => {
    if (entry !== undefined) edit(entry);
    return entry;
  };
  if (list instanceof RepeatedList) return lazyList(list.entries, (entry) => apply({ ...entry }));
  if (Array.isArray(list)) return lazyList(list, apply);
  return new LazyList(list.source, (element) => whenDone(list.make(element), apply), list.keyOf);
}

/**
 * Runs a long computation of a request over several event-loop iterations. The computation stops if the connection closes. Its time counts
 * towards the client's `request_percentage` quota.
 */
import type { Clock } from "../../base/clock.ts";
import { runSteps, type Steps, visitInSteps } from "../../base/work/steps.ts";
import { TooLargeError } from "../../protocol/codec-error.ts";
import { type LazyList, lazyList, type Made, SHORT_LENGTH } from "../../protocol/lists/lazy-list.ts";
import { READ_IN_STEPS_FROM_BYTES } from "../../protocol/lists/read-lists.ts";
import { ITEM_BYTES, type Reader } from "../../protocol/reader.ts";
import { hasClosed, type RequestContext } from "../handler.ts";

export function runSplit<Result>(clock: Clock, context: RequestContext, steps: Steps<Result>): Result | Promise<Result> {
  const onTime = (usedMs: number): void => {
    context.splitMs = (context.splitMs ?? 0) + usedMs;
  };
  const { connection } = context;
  const signal = { throwIfAborted: () => hasClosed(connection) && connection.closed.throwIfAborted() };
  return runSteps(clock, context.apiName, steps, { signal, onTime });
}

/**
 * Returns a function that charges one item to the request. It is for a handler that collects more entries than its request has items, and
 * cannot use a lazy list. The function throws a TooLargeError above the limit of a request.
 */
export function chargeMadeItems({ work }: RequestContext): () => void {
  let bytes = work?.account.heldBytes ?? 0;
  return () => {
    bytes += ITEM_BYTES;
    if (work !== undefined && bytes > work.memory.limitBytes) throw new TooLargeError(work.memory.limitBytes);
    work?.memory.set(work.account, bytes);
  };
}

/**
 * Calls `visit` for each element, over several event-loop iterations. It is for a handler that must go through a long list before it can
 * begin to build its response.
 */
export function visitAll<Element>(
  clock: Clock,
  context: RequestContext,
  elements: Iterable<Element>,
  visit: (element: Element) => unknown,
): void | Promise<void> {
  return runSplit(clock, context, visitInSteps(elements, visit));
}

/**
 * Builds a response entry with a nested list, or returns undefined if that list would be empty. An example is a resource none of whose ACLs
 * match a filter. `make` builds each element of the list, or returns undefined to skip it. `wrap` builds the entry.
 */
export function unlessEmpty<Element, Inner, Outer>(
  clock: Clock,
  context: RequestContext,
  source: IterableIterator<Element>,
  make: (element: Element) => Inner | undefined,
  wrap: (list: Inner[] | LazyList<Inner>) => Outer,
): Made<Outer> {
  const first: Inner[] = [];
  /**
   * Takes up to SHORT_LENGTH more elements from `source`, and adds the entries that it builds from them to the array `first`. Returns false
   * if it has reached the end of `source`.
   */
  const makeSome = (): boolean => {
    for (let count = 0; count < SHORT_LENGTH; count++) {
      const next = source.next();
      if (next.done === true) return false;
      const entry = make(next.value);
      if (entry !== undefined) first.push(entry);
    }
    return true;
  };
  if (!makeSome()) return first.length === 0 ? undefined : wrap(first);
  function* makeAll(): Generator<Inner | undefined> {
    yield* first;
    for (const element of source) yield make(element);
  }
  function* findFirst(): Steps<Outer | undefined> {
    while (first.length === 0 && makeSome()) yield;
    return first.length === 0 ? undefined : wrap(lazyList(makeAll(), (entry) => entry));
  }
  return runSplit(clock, context, findFirst());
}

/**
 * Decodes a request or a response in the request's version. A large message is decoded with `readInSteps`, over several event-loop
 * iterations, and a small one with `read`.
 */
export function readSplit<Message>(
  clock: Clock,
  context: RequestContext,
  reader: Reader,
  read: (reader: Reader, version: number) => Message,
  readInSteps: ((reader: Reader, version: number) => Steps<Message>) | undefined,
): Message | Promise<Message> {
  if (readInSteps === undefined || reader.remaining < READ_IN_STEPS_FROM_BYTES) return read(reader, context.apiVersion);
  return runSplit(clock, context, readInSteps(reader, context.apiVersion));
}

/**
 * Runs work that is usually short but sometimes long. The work is written once, as a generator. Short work ends synchronously, without a
 * promise. Long work continues in time slices (`TimeSlices`).
 */
import { assert } from "../assert.ts";
import type { Clock } from "../clock.ts";
import { TimeSlices } from "../time-slices.ts";

/**
 * A generator that does long work in short steps, and is run by `runSteps`. A bare `yield` ends a step, and allows a pause in which the
 * event loop runs other work. Yielding a promise makes the work wait for it, and fail if it rejects.
 */
export type Steps<Result> = Generator<Promise<unknown> | undefined, Result, undefined>;

/**
 * An already resolved promise. A generator yields it to let its pending promise callbacks run without pausing for the event loop. Their
 * time then counts towards the current time slice.
 */
export const MICROTASK: Promise<unknown> = Promise.resolve();

/** The approximate number of list elements that one step processes. */
export const ELEMENTS_IN_STEP = 16;

/** Work of at most this number of steps never pauses, however busy the event loop is. */
const UNSPLIT_STEPS = 8;

export interface StepOptions {
  /** Cancels the work. Once this signal has aborted, the work rejects with its reason at its next pause between time slices. */
  readonly signal?: Pick<AbortSignal, "throwIfAborted">;
  /**
   * Receives the duration of each stretch in which the work ran without pausing. The caller can add them up to get the work's time on the
   * event loop.
   */
  readonly onTime?: (usedMs: number) => void;
}

/**
 * The number of steps that are on the call stack now. Work that is nested in another step does not call `onTime`, because the outer work
 * reports that time.
 */
let openStepCount = 0;

function takeStep<Result>(steps: Steps<Result>): ReturnType<Steps<Result>["next"]> {
  openStepCount++;
  try {
    return steps.next();
  } finally {
    openStepCount--;
  }
}

/**
 * Runs the generator to its end, synchronously if it is short and otherwise in time slices. `work` is the name that the log reports if it
 * blocks the event loop (`noteWork`).
 */
export function runSteps<Result>(clock: Clock, work: string, steps: Steps<Result>, options: StepOptions = {}): Result | Promise<Result> {
  const startedMs = clock.monotonicMs();
  let step = takeStep(steps);
  let count = 0;
  while (step.done !== true && step.value === undefined && count++ < UNSPLIT_STEPS) step = takeStep(steps);
  if (openStepCount === 0) options.onTime?.(clock.monotonicMs() - startedMs);
  return step.done === true ? step.value : runRest(clock, work, steps, options, step, count);
}

async function runRest<Result>(
  clock: Clock,
  work: string,
  steps: Steps<Result>,
  { signal, onTime }: StepOptions,
  first: ReturnType<Steps<Result>["next"]>,
  doneCount: number,
): Promise<Result> {
  const slices = new TimeSlices(clock, work);
  let sinceMs = clock.monotonicMs();
  let step = first;
  for (let count = doneCount; step.done !== true; step = takeStep(steps)) {
    if (step.value === MICROTASK) await MICROTASK;
    else if (step.value !== undefined || (count++ >= UNSPLIT_STEPS && slices.isOver)) {
      if (openStepCount === 0) onTime?.(clock.monotonicMs() - sinceMs);
      await (step.value ?? slices.next());
      if (step.value === undefined) signal?.throwIfAborted();
      sinceMs = clock.monotonicMs();
    }
  }
  if (openStepCount === 0) onTime?.(clock.monotonicMs() - sinceMs);
  return step.value;
}

/** Runs the generator to its end without a pause. It is for work that waits for no promise, in a process that serves no clients. */
export function finishSteps<Result>(steps: Steps<Result>): Result {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
    assert(step.value === undefined, "the work waits for no promise");
  }
}

/** Calls `use` with the value: synchronously for a plain value, and after it resolves for a promise. */
export function whenDone<Value, Result>(
  value: Value | Promise<Value>,
  use: (value: Value) => Result | Promise<Result>,
): Result | Promise<Result> {
  return value instanceof Promise ? value.then(use) : use(value);
}

export function* everyInSteps<Element>(elements: Iterable<Element>, test: (element: Element) => boolean): Steps<boolean> {
  let count = 0;
  for (const element of elements) {
    if (!test(element)) return false;
    if (++count % ELEMENTS_IN_STEP === 0) yield;
  }
  return true;
}

/** Like `Array.map`, but for a conversion (`make`) that is itself split into steps. */
export function* collectSteps<Element, Result>(elements: Iterable<Element>, make: (element: Element) => Steps<Result>): Steps<Result[]> {
  const results: Result[] = [];
  for (const element of elements) {
    results.push(yield* make(element));
    yield;
  }
  return results;
}

export function* visitInSteps<Element>(elements: Iterable<Element>, visit: (element: Element) => unknown): Steps<void> {
  let count = 0;
  for (const element of elements) {
    visit(element);
    if (++count % ELEMENTS_IN_STEP === 0) yield;
  }
}

/** The number of items that are sorted or merged in one step. */
const SORTED_IN_STEP = 128;

const compareNames = <Name>(left: Name, right: Name): number => (left < right ? -1 : left > right ? 1 : 0);

/** A stable merge sort. Without `compare`, strings get the order of `toSorted()`. */
export function* sortInSteps<Item>(
  items: readonly Item[],
  compare: (left: Item, right: Item) => number = compareNames,
): Generator<undefined, Item[], undefined> {
  if (items.length <= SORTED_IN_STEP) return items.toSorted(compare);
  const left = yield* sortInSteps(items.slice(0, items.length >> 1), compare);
  const right = yield* sortInSteps(items.slice(items.length >> 1), compare);
  const merged: Item[] = [];
  for (let leftAt = 0, rightAt = 0; merged.length < items.length;) {
    const isLeft = rightAt === right.length || (leftAt < left.length && compare(left[leftAt]!, right[rightAt]!) <= 0);
    if (merged.push(isLeft ? left[leftAt++]! : right[rightAt++]!) % SORTED_IN_STEP === 0) yield;
  }
  return merged;
}

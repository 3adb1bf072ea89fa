/**
 * Names the work that the event loop begins, so that a long pause has a cause (`telemetry/loop-pauses.ts`). A name holds until the next
 * one. It only serves the log, so it is no part of a broker's world. Without a listener, naming does nothing.
 */

let listener: ((work: string) => void) | undefined;

/** `work` is a fixed text, such as the name of an API. It has nothing that a client has chosen. */
export function noteWork(work: string): void {
  listener?.(work);
}

/** There is one listener at most. Undefined removes it. */
export function listenToWork(onWork: typeof listener): void {
  listener = onWork;
}

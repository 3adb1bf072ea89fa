/**
 * Records which work the event loop is running, so that the log can name the cause of a long pause (`telemetry/loop-pauses.ts`). A name
 * applies until the next one is recorded. This state is global to the process, and not injected into each broker, because only the log
 * depends on it. Without a listener nothing is recorded.
 */

let listener: ((work: string) => void) | undefined;

/**
 * Records which work the event loop runs from now on, so that the log can name it if it causes a long pause. `work` must be a fixed text,
 * such as the name of an API, and contain nothing that a client has chosen.
 */
export function noteWork(work: string): void {
  listener?.(work);
}

/** Sets the single listener for `noteWork`. Pass undefined to remove it. */
export function listenToWork(onWork: typeof listener): void {
  listener = onWork;
}

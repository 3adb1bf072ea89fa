/**
 * Creates a promise that `signal` can abort. `begin` starts the wait, and returns a function that undoes it, for example by leaving a
 * queue. An abort calls that function, and rejects the promise with `signal.reason`. `begin` is not called if the signal has aborted
 * already. No listener stays on the signal.
 */
export function abortableWait<Value = void>(
  signal: AbortSignal | undefined,
  begin: (resolve: (value: Value) => void, reject: (reason: unknown) => void) => () => void,
): Promise<Value> {
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    const onAbort = (): void => {
      reject(signal?.reason);
      undo();
    };
    const end = <Result>(settle: (result: Result) => void, result: Result): void => {
      signal?.removeEventListener("abort", onAbort);
      settle(result);
    };
    signal?.addEventListener("abort", onAbort, { once: true });
    const undo = begin(
      (value) => end(resolve, value),
      (reason) => end(reject, reason),
    );
  });
}

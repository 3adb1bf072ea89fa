/** Forwards a stream of server-sent events, adds heartbeats, and ends it when the login expires or the broker stops. */
import type { Clock } from "../../base/clock.ts";

/**
 * The interval between login checks. It is longer than that of a route that checks the login itself and tells its reader why the stream
 * ends.
 */
const CHECK_MS = 5000;
const CHECKS_PER_HEARTBEAT = 3;
const NEWLINE = 0x0a;

export interface StreamWatch {
  readonly clock: Clock;
  /** Aborts when the reader has disconnected, or the broker stops. */
  readonly signal: AbortSignal;
  isValid(): boolean;
  /** Called once. */
  onEnd(): void;
}

export function watchStream(
  source: ReadableStream<Uint8Array>,
  { clock, signal, isValid, onEnd }: StreamWatch,
): ReadableStream<Uint8Array> {
  const reader = source.getReader();
  let output: ReadableStreamDefaultController<Uint8Array>;
  let isOver = false;
  let isAtLineStart = true;
  let quietChecks = 0;
  const end = (finish: () => void): void => {
    if (isOver) return;
    isOver = true;
    timer.cancel();
    signal.removeEventListener("abort", close);
    reader.cancel().catch(() => {});
    finish();
    onEnd();
  };
  const close = (): void => end(() => output.close());
  const check = (): void => {
    if (!isValid()) close();
    if (isOver) return;
    // A comment line means nothing to the reader, also within an event.
    if (++quietChecks % CHECKS_PER_HEARTBEAT === 0 && isAtLineStart && output.desiredSize === 1) output.enqueue(Buffer.from(":\n"));
    timer = clock.schedule(CHECK_MS, check);
  };
  let timer = clock.schedule(CHECK_MS, check);
  return new ReadableStream({
    start(controller) {
      output = controller;
      if (signal.aborted) close();
      else signal.addEventListener("abort", close);
    },
    async pull() {
      // A source that fails has logged why. The reader connects again.
      const read = await reader.read().catch(() => undefined);
      if (isOver || read === undefined || read.done) return close();
      quietChecks = 0;
      isAtLineStart = read.value.at(-1) === NEWLINE;
      output.enqueue(read.value);
    },
    cancel: () => end(() => {}),
  });
}

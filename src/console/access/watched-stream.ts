/** Forwards a stream of server-sent events, adds heartbeats, and ends it when the login expires or the broker stops. */
import type { Clock } from "../../base/clock.ts";

/**
 * The interval between checks that the login is still valid. Some routes check the login themselves, and tell the client why the stream
 * ends. This interval is longer than theirs, so that they notice first.
 */
const CHECK_MS = 5000;
const CHECKS_PER_HEARTBEAT = 3;
const NEWLINE = 0x0a;

export interface StreamWatch {
  readonly clock: Clock;
  /** Aborts when the reader has disconnected, or the broker stops. */
  readonly signal: AbortSignal;
  isValid(): boolean;
  /** Called once, when the stream ends for any reason. */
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
    // The heartbeat is a comment line (":"). Clients of server-sent events ignore it, even in the middle of an event.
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
      // If the source stream fails, the response just ends, and the client reconnects. The source has logged the reason.
      const read = await reader.read().catch(() => undefined);
      if (isOver || read === undefined || read.done) return close();
      quietChecks = 0;
      isAtLineStart = read.value.at(-1) === NEWLINE;
      output.enqueue(read.value);
    },
    cancel: () => end(() => {}),
  });
}

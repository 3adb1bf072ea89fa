/**
 * Shows the progress of long work on stderr. Short work shows none. On a terminal, a single status line is redrawn, and the next output
 * erases it.
 */
import type { Clock } from "../base/clock.ts";
import { drawStatusLine, eraseStatusLine, hasStatusLine } from "./status-line.ts";
import { writeLine } from "./terminal.ts";

const FIRST_DRAW_MS = 1_000;
const REDRAW_MS = 200;
const TICK_MS = 1_000;
/**
 * The interval between progress lines if stderr is not a terminal. It is for commands that can take hours, whose stderr often goes to a
 * log.
 */
export const LOG_EVERY_MS = 5_000;

/** Reports progress. It is cheap enough to call for each record. If `text` is a function, it is called only when the text is shown. */
export type ShowProgress = (text: string | (() => string)) => void;

/** Returns a function that shows progress. Without a terminal, it prints at most one line every `logEveryMs`, and by default none. */
export function makeProgress(clock: Pick<Clock, "monotonicMs">, logEveryMs = Number.POSITIVE_INFINITY): ShowProgress {
  const isTerminal = hasStatusLine();
  let nextMs = clock.monotonicMs() + (isTerminal ? FIRST_DRAW_MS : logEveryMs);
  return (given) => {
    const nowMs = clock.monotonicMs();
    if (nowMs < nextMs) return;
    nextMs = nowMs + (isTerminal ? REDRAW_MS : logEveryMs);
    const text = typeof given === "string" ? given : given();
    if (isTerminal) drawStatusLine(text);
    else writeLine(2, text);
  };
}

/**
 * Shows that the command is waiting for work whose progress is unknown. On a terminal, the status line shows `text` and the elapsed seconds
 * until the returned object is disposed. Without a terminal, nothing is shown.
 */
export function showWait(clock: Pick<Clock, "monotonicMs" | "schedule">, text: string | (() => string)): Disposable {
  if (!hasStatusLine()) return { [Symbol.dispose]() {} };
  const startMs = clock.monotonicMs();
  const tick = (): void => {
    drawStatusLine(`${Math.round((clock.monotonicMs() - startMs) / 1000)} s: ${typeof text === "string" ? text : text()}`);
    timer = clock.schedule(TICK_MS, tick);
  };
  let timer = clock.schedule(FIRST_DRAW_MS, tick);
  return {
    [Symbol.dispose]() {
      timer.cancel();
      eraseStatusLine();
    },
  };
}

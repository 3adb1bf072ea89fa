/** Combines the caller's signal and a deadline on the boot-time clock into one AbortSignal, which aborts at whichever comes first. */
import type { Clock, TimerHandle } from "../clock.ts";
import { LinkedController } from "./linked-controller.ts";
import { type Progress, whenSilent } from "./progress.ts";

export class CallTimeout {
  readonly #controller: LinkedController;
  readonly #timer: Pick<TimerHandle, "cancel">;
  #expired = false;

  /**
   * `makeReason` creates the abort reason for an expired deadline, by default a "TimeoutError". If `progress` is given, the deadline counts
   * from the last time that the request transferred any bytes, and not from its start.
   */
  constructor(
    clock: Clock,
    deadlineMs: number,
    outer: AbortSignal | undefined,
    makeReason: () => Error = () => timeoutError(deadlineMs),
    progress?: Pick<Progress, "silentMs">,
  ) {
    this.#controller = new LinkedController(outer);
    this.#timer = whenSilent(clock, progress, deadlineMs, () => {
      if (this.#controller.signal.aborted) return;
      this.#expired = true;
      this.#controller.abort(makeReason());
    });
  }

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  /** The deadline passed. */
  get expired(): boolean {
    return this.#expired;
  }

  /** True if the caller's signal has aborted before the deadline. */
  get aborted(): boolean {
    return !this.#expired && this.#controller.signal.aborted;
  }

  dispose(): void {
    this.#timer.cancel();
    this.#controller.unlink();
  }
}

function timeoutError(deadlineMs: number): Error {
  return new DOMException(`no response within ${deadlineMs} ms`, "TimeoutError");
}

/** A job thread with one kind, whose steps behave and misbehave as they are named. */
import { assert } from "../../../../src/base/assert.ts";
import { SystemClock } from "../../../../src/base/system/system-clock.ts";
import { TimeSlices } from "../../../../src/base/time-slices.ts";
import { Trouble } from "../../../../src/base/trouble.ts";
import { serveJobs } from "../../../../src/machine/job-thread/serve-jobs.ts";

let closedCount = 0;
let isReleased = false;

export class TrialJob {
  #kept: Uint8Array = new Uint8Array(0);

  fill({ into, value }: { into: Uint8Array; value: number }) {
    this.#kept = into.fill(value);
    return { part: into.subarray(1, 3), own: Uint8Array.of(value) };
  }

  fillKept(value: number): number {
    for (let at = 0; at < this.#kept.length; at++) this.#kept[at] = value;
    return this.#kept.length;
  }

  /** It goes on writing after the abort. */
  async fillAfterAbort(into: Uint8Array, signal: AbortSignal): Promise<void> {
    await new Promise((resolve) => signal.addEventListener("abort", resolve));
    await new Promise((resolve) => setImmediate(resolve));
    into.fill(7);
    signal.throwIfAborted();
  }

  async computeUntilReleased(): Promise<void> {
    const slices = new TimeSlices(new SystemClock(), "a trial");
    while (!isReleased) if (slices.isOver) await slices.next();
  }

  release(): void {
    isReleased = true;
  }

  countClosed = (): number => closedCount;

  refuse(): never {
    throw new Trouble({ code: "segment-damaged", message: "wrong CRC32C", retryable: true, remedy: "wait", cause: new Error("below") });
  }

  failAssertion(): void {
    assert(false, "the trial holds");
  }

  throwLater(): void {
    setImmediate(() => {
      throw new TypeError("outside of a step");
    });
  }

  end(): void {
    process.exit(0);
  }

  close(): void {
    closedCount += 1;
  }
}

serveJobs(() => () => new TrialJob());

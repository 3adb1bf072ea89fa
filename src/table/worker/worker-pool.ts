/** A broker's worker processes for Iceberg tables. One starts when a job needs it, serves later jobs, and ends after an idle time. */
import type { TimerHandle } from "../../base/clock.ts";
import type { Counter, Logger } from "../../telemetry/telemetry.ts";
import { GREETING, NOTHING } from "./answers.ts";
import type { WorkerStart } from "./messages.ts";
import { WorkerExhausted, type WorkerParts, WorkerProcess, workerFailed } from "./worker-process.ts";

/** How long an idle worker is kept. This is longer than the default commit interval. */
export const IDLE_MS = 90_000;
/** A worker is replaced if it holds more than this fraction of its memory limit after a job. */
const KEPT_MEMORY_SHARE = 0.7;
const LONG_WORK_BYTES = 8 * 1024 ** 2;
/**
 * A worker with a long job normally runs only on idle CPU cores. If that starves a worker, the restriction is lifted for this long, which
 * is enough to retry its job.
 */
export const FIRST_CROWDED_MS = 60_000;
/**
 * A worker that runs only on idle CPU cores may be starved, and the restriction is then lifted for a while. If a worker is starved again
 * within 30 minutes after the restriction has returned, it is lifted for 30 minutes.
 */
export const CROWDED_MS = 30 * 60_000;

export class WorkerPool {
  readonly #parts: WorkerParts & { readonly logger: Logger; readonly starts: Counter };
  /** The idle workers, with the most recently used one last. */
  readonly #idle = new Map<WorkerProcess, TimerHandle>();
  #busyCount = 0;
  #hasToldGaps = false;
  #crowdedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(parts: WorkerParts & { readonly logger: Logger; readonly starts: Counter }) {
    this.#parts = parts;
  }

  get size(): number {
    return this.#idle.size + this.#busyCount;
  }

  /**
   * Runs `work` on a worker process. The process is killed if `work` fails or `signal` aborts. The pool never has more processes than the
   * highest number of concurrent calls. `isNew` asks for a fresh process.
   */
  async use<Result>(signal: AbortSignal, isNew: boolean, work: (worker: WorkerProcess) => Promise<Result>): Promise<Result> {
    signal.throwIfAborted();
    const idle = this.#takeIdle();
    if (isNew) idle?.end();
    const worker = idle === undefined || idle.hasEnded ? new WorkerProcess(this.#parts) : idle;
    const onAbort = (): void => worker.end(signal.reason);
    signal.addEventListener("abort", onAbort);
    this.#busyCount += 1;
    try {
      if (worker !== idle) await this.#greet(worker);
      const result = await work(worker);
      // Tells the worker to free its memory. The job has already succeeded, so a failure here only ends the worker process.
      await worker.order("forget", null, NOTHING).catch(() => worker.end());
      if (worker.readMemoryBytes() > KEPT_MEMORY_SHARE * this.#parts.limits.memoryBytes) worker.end();
      if (!worker.hasEnded) this.#keep(worker);
      return result;
    } catch (error) {
      if (worker.isStarved) {
        this.#noteStarved();
        this.close();
      }
      worker.end();
      throw error;
    } finally {
      this.#busyCount -= 1;
      signal.removeEventListener("abort", onAbort);
    }
  }

  /**
   * Restricts the worker to idle cores once its job has had 8 MiB of input, because a long job would delay the broker's requests. `bytes`
   * is the job's input so far.
   */
  noteInput(worker: WorkerProcess, bytes: number): void {
    if (bytes >= LONG_WORK_BYTES && this.#parts.clock.monotonicMs() >= this.#crowdedUntilMs) worker.useIdleCores();
  }

  /** Ends the idle workers. A busy worker ends when the signal of its job aborts. */
  close(): void {
    while (this.#idle.size > 0) this.#takeIdle()!.end();
  }

  #noteStarved(): void {
    const nowMs = this.#parts.clock.monotonicMs();
    // Nothing changes if the restriction to idle cores is already lifted. So several workers that were starved at the same time count as
    // one event.
    if (nowMs < this.#crowdedUntilMs) return;
    this.#crowdedUntilMs = nowMs + (nowMs - this.#crowdedUntilMs < CROWDED_MS ? CROWDED_MS : FIRST_CROWDED_MS);
  }

  async #greet(worker: WorkerProcess): Promise<void> {
    const { limits, logger, starts } = this.#parts;
    starts.add(1);
    const gaps = await worker
      .order("start", { memoryBytes: limits.memoryBytes } satisfies WorkerStart, GREETING)
      .catch((error: unknown) => {
        throw error instanceof WorkerExhausted ? workerFailed(`cannot be started: ${error.bugStack ?? `it ${error.excess}`}`) : error;
      });
    if (gaps === "" || this.#hasToldGaps) return;
    this.#hasToldGaps = true;
    logger.warn("table.worker-unconfined", `The worker processes for Iceberg tables are not fully sandboxed. ${gaps}`);
  }

  #keep(worker: WorkerProcess): void {
    const timer = this.#parts.clock.schedule(IDLE_MS, () => {
      this.#idle.delete(worker);
      worker.end();
    });
    this.#idle.set(worker, timer);
  }

  #takeIdle(): WorkerProcess | undefined {
    const [worker, timer] = [...this.#idle].at(-1) ?? [];
    timer?.cancel();
    if (worker !== undefined) this.#idle.delete(worker);
    return worker;
  }
}

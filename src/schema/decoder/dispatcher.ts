/**
 * Runs jobs in the decoder, the sandboxed child process that parses schemas and records, one request at a time. It starts that process,
 * enforces its limits, and replaces it.
 *
 * - The time limit counts CPU time, so a schema does not exceed it just because the machine is busy.
 * - A job is blamed for exceeding the memory limit only in a new process that has done nothing else. Otherwise earlier jobs may have used
 *   the memory, and the job runs again in a new process.
 * - A process that has exceeded a limit or broken the protocol is killed, and nothing more of its output is read.
 */
import type { Clock, TimerHandle } from "../../base/clock.ts";
import { messageOf, Trouble } from "../../base/trouble.ts";
import { BrokenProtocol, frame } from "../../machine/child-frames.ts";
import { type ConfinedProcess, CRASHES, type ProcessListener } from "../../machine/confined-process.ts";
import { Watchdog } from "../../machine/watchdog.ts";
import type { Logger } from "../../telemetry/telemetry.ts";
import { type DecoderMetrics, declareDecoderMetrics } from "./decoder-metrics.ts";
import { type Answer, AnswerReader, type ChildLimits, isStepwise, MAX_MESSAGE_BYTES } from "./frames.ts";
import type { Job } from "./job.ts";
import { JobQueue } from "./job-queue.ts";

export interface DecoderLimits {
  readonly timeoutMs: number;
  readonly memoryBytes: number;
  /** Whether these limits come from the broker's settings. If so, the error for an exceeded limit names the setting. */
  readonly areSettings: boolean;
}

export interface DecoderParts {
  readonly limits: DecoderLimits;
  readonly clock: Pick<Clock, "monotonicMs" | "schedule">;
  readonly logger: Pick<Logger, "warn" | "error">;
  readonly metrics: Parameters<typeof declareDecoderMetrics>[0];
  /** Starts the child process, and may throw. It never calls `listener` before it has returned. */
  start(listener: ProcessListener): ConfinedProcess;
}

const CHECK_EVERY_MS = 50;
export const IDLE_MS = 60_000;
export const RESTART_PAUSE_MS = 1_000;
/**
 * Starting the decoder process, waiting in the queue, and each step of a job all have a wall-clock timeout. It is this many times the CPU
 * time limit, but at least `MIN_DEADLINE_MS`.
 */
const DEADLINE_LIMITS = 30;
const MIN_DEADLINE_MS = 60_000;
/**
 * A decoder job may use this many times the CPU time limit of a single record. Also, once this many of its records have exceeded a limit,
 * the rest of the job is skipped.
 */
const BATCH_LIMITS = 3;
const MAX_BATCH_OUTPUT_BYTES = 64 * 1024 ** 2;

interface Child {
  readonly process: ConfinedProcess;
  readonly watchdog: Watchdog;
  readonly startedMs: number;
  isReady: boolean;
  requestCount: number;
}

interface Running {
  readonly job: Job;
  readonly child: Child;
  /**
   * The process's CPU time at the start of the request. It is undefined for a job with one record or one batch, because reading /proc
   * would cost more than the job.
   */
  readonly startProcessorMs: number | undefined;
}

export class Dispatcher {
  readonly #parts: DecoderParts;
  readonly #queue: JobQueue;
  readonly metrics: DecoderMetrics;
  #child: Child | undefined;
  #running: Running | undefined;
  /**
   * The job that was running when the decoder process failed, if an earlier job may have caused the failure. It runs again as the first job
   * of a new process.
   */
  #suspect: Job | undefined;
  #checkTimer: TimerHandle | undefined;
  #lastBusyMs = 0;
  #outage: { readonly message: string; readonly untilMs: number } | undefined;
  #hasToldGaps = false;

  /**
   * A caller that passes its own `queue` must report that queue's size in the metrics itself. Otherwise the dispatcher creates a queue, and
   * reports its size.
   */
  constructor(parts: DecoderParts, queue?: JobQueue) {
    this.#parts = parts;
    this.#queue = queue ?? new JobQueue();
    this.metrics = declareDecoderMetrics(parts.metrics, queue === undefined ? this.#queue : undefined);
  }

  submit(job: Job): void {
    if (this.#outage !== undefined && this.#nowMs() < this.#outage.untilMs) {
      this.#turnAway(job, this.#outage.message);
      return;
    }
    job.applyRefusals();
    if (job.isSettled) return;
    if (!this.#queue.hasRoomFor(job)) {
      this.#turnAway(job, "Too much work is waiting for the schema decoder.");
      return;
    }
    if (!this.#isBusy()) this.#checkIn(CHECK_EVERY_MS);
    this.#enqueue(job);
    this.#advance();
  }

  close(): void {
    this.#giveUp("The schema decoder was closed.", Number.POSITIVE_INFINITY);
    this.#checkTimer?.cancel();
  }

  #nowMs(): number {
    return this.#parts.clock.monotonicMs();
  }

  #isBusy(): boolean {
    return this.#running !== undefined || this.#suspect !== undefined || this.#queue.length > 0;
  }

  #enqueue(job: Job): void {
    job.sinceMs = this.#nowMs();
    this.#queue.add(job);
  }

  #advance(): void {
    while (this.#running === undefined && this.#isBusy()) {
      const child = this.#child ?? this.#tryStart();
      if (child?.isReady !== true) return;
      const job = this.#suspect ?? this.#queue.tryTake()!;
      this.#suspect = undefined;
      job.applyRefusals();
      if (job.isSettled) continue;
      job.sinceMs = this.#nowMs();
      child.requestCount += 1;
      const startProcessorMs = job.recordCount === 1 ? undefined : (child.process.readProcessorMs() ?? this.#nowMs());
      this.#running = { job, child, startProcessorMs };
      child.watchdog.beginStep(startProcessorMs);
      child.process.write(job.beginRequest());
    }
  }

  #tryStart(): Child | undefined {
    const reader = new AnswerReader();
    try {
      const process = this.#parts.start({
        onOutput: (chunk) => this.#takeOutput(child, reader, chunk),
        onEnd: (how) => {
          if (this.#child !== child) return;
          if (CRASHES.includes(how) && this.#running !== undefined) this.#exceedMemory(how);
          else this.#lose(`has ended (${how})`);
          this.#advance();
        },
      });
      const child: Child = { process, watchdog: new Watchdog(process), startedMs: this.#nowMs(), isReady: false, requestCount: 0 };
      this.#child = child;
      this.metrics.starts.add(1);
      const { memoryBytes, timeoutMs } = this.#parts.limits;
      process.write(frame([Buffer.from(JSON.stringify({ memoryBytes, requestMs: DEADLINE_LIMITS * timeoutMs } satisfies ChildLimits))]));
    } catch (error) {
      this.#lose(`cannot be started (${messageOf(error)})`);
    }
    return this.#child;
  }

  #takeOutput(child: Child, reader: AnswerReader, chunk: Uint8Array): void {
    if (this.#child !== child) return;
    try {
      for (const answer of reader.read(chunk)) {
        if (child.isReady) this.#takeAnswer(answer);
        else this.#takeGreeting(child, answer);
        if (this.#child !== child) break;
      }
    } catch (error) {
      this.#lose(`has sent ${messageOf(error)}`);
    }
    this.#advance();
  }

  #takeGreeting(child: Child, { kind, body }: Answer): void {
    if (kind !== "ready") throw new BrokenProtocol(`"${kind}" at its start: ${readMessage(body)}`);
    child.isReady = true;
    if (body.length === 0 || this.#hasToldGaps) return;
    this.#hasToldGaps = true;
    this.#parts.logger.warn("decoder.unconfined", `The schema decoder process is not fully sandboxed. ${readMessage(body)}`);
  }

  #takeAnswer({ kind, body }: Answer): void {
    const running = this.#running;
    if (running === undefined) throw new BrokenProtocol("a response without a request");
    const { job } = running;
    if (kind === "exhausted") {
      this.#exceedMemory("allocation failed");
      return;
    }
    if (kind === "parsed" && job.isParsing) job.takeParsed();
    else if (kind === "value" && !job.isParsing) job.takeValue(body);
    else if (kind === "invalid") job.refuseStep("schema-invalid", readMessage(body));
    else if (kind === "bug") this.#reportBug(job, readMessage(body));
    else if (kind !== "paused" || !job.hasAdvanced) throw new BrokenProtocol(`"${kind}" at the wrong time`);
    if (kind === "invalid") job.outputBytes += body.length;
    running.child.watchdog.beginStep();
    job.sinceMs = this.#nowMs();
    if (kind === "paused" || job.isRequestAnswered) this.#continueLater(this.#endRequest(running));
    else if (job.outputBytes > MAX_BATCH_OUTPUT_BYTES) this.#continueLater(this.#stop()!);
  }

  #reportBug(job: Job, stack: string): void {
    this.#parts.logger.error("decoder.bug", "The schema decoder has hit a bug in Weir.", { task: job.task.verb, stack });
    job.refuseStep("schema-invalid", "Weir cannot process this input because of a bug. The log has the event decoder.bug.");
  }

  #endRequest({ job, child, startProcessorMs }: Running): Job {
    if (!job.isSettled && startProcessorMs !== undefined)
      job.usedMs += (child.process.readProcessorMs() ?? startProcessorMs) - startProcessorMs;
    this.#running = undefined;
    this.#lastBusyMs = this.#nowMs();
    return job;
  }

  /** Kills the process. Returns the job that it was working on. */
  #stop(): Job | undefined {
    const job = this.#running === undefined ? undefined : this.#endRequest(this.#running);
    this.#child?.process.kill();
    this.#child = undefined;
    return job;
  }

  #continueLater(job: Job): void {
    if (job.isSettled) return;
    if (job.outputBytes > MAX_BATCH_OUTPUT_BYTES) {
      job.skipRest(`The record was skipped, because those before it have more than ${MAX_BATCH_OUTPUT_BYTES} bytes when converted.`);
    } else if (job.costlyRecords >= BATCH_LIMITS || job.usedMs > BATCH_LIMITS * this.#parts.limits.timeoutMs) {
      job.skipRest("The record was skipped, because those before it have needed too much time or memory.");
    } else {
      this.#enqueue(job);
    }
  }

  /**
   * Kills the decoder process after a failure. If the process has done nothing but the running job, that job must be the cause, and is
   * returned. Otherwise the job is retried in a new process.
   */
  #stopAndTryBlame(): Job | undefined {
    const isAlone = this.#child?.requestCount === 1;
    const job = this.#stop();
    if (job === undefined || (isAlone && !job.hasAdvanced)) return job;
    if (job.usedMs > BATCH_LIMITS * this.#parts.limits.timeoutMs && job.isAtRecord) this.#continueLater(job);
    else this.#suspect = job;
    return undefined;
  }

  #exceedMemory(cause: string): void {
    const job = this.#stopAndTryBlame();
    const mebibytes = Math.round(this.#parts.limits.memoryBytes / 1024 ** 2);
    if (job !== undefined) this.#refuse(job, `${mebibytes} MiB of memory`, "schema.decoder.memory.bytes", cause);
  }

  #refuse(job: Job, limit: string, setting: string, cause: string): void {
    const excess = `needs more than ${limit}${this.#parts.limits.areSettings ? ` (${setting})` : ""}`;
    this.metrics.tooCostly.add(1);
    this.#parts.logger.warn("decoder.limit-exceeded", `Decoding a schema or a record ${excess}.`, { task: job.task.verb, cause });
    job.refuseCostlyStep(excess);
    this.#continueLater(job);
  }

  /** Handles a process that is gone or unusable without having exceeded a limit. */
  #lose(what: string): void {
    const message = `The schema decoder ${what}.`;
    this.#parts.logger.error("decoder.failed", message);
    if (this.#child?.isReady !== true) {
      this.#giveUp(message, this.#nowMs() + RESTART_PAUSE_MS);
      return;
    }
    // If the process died before its first request, fail the next waiting job. Otherwise a process that always dies that early would be
    // restarted without end.
    const job = this.#child.requestCount === 0 ? (this.#stop() ?? this.#takeNext()) : this.#stopAndTryBlame();
    if (job !== undefined) this.#turnAway(job, message);
  }

  #takeNext(): Job | undefined {
    const job = this.#suspect ?? this.#queue.tryTake();
    this.#suspect = undefined;
    return job;
  }

  #giveUp(message: string, untilMs: number): void {
    this.#outage = { message, untilMs };
    for (let job = this.#stop() ?? this.#takeNext(); job !== undefined; job = this.#takeNext()) this.#turnAway(job, message);
  }

  #turnAway(job: Job, message: string): void {
    this.metrics.unavailable.add(1);
    job.fail(new Trouble({ code: "decoder-unavailable", message, retryable: true }));
  }

  #checkIn(delayMs: number): void {
    this.#checkTimer?.cancel();
    this.#checkTimer = this.#parts.clock.schedule(delayMs, () => {
      if (this.#isBusy()) this.#checkWork();
      const idleLeftMs = this.#lastBusyMs + IDLE_MS - this.#nowMs();
      if (this.#isBusy()) this.#checkIn(CHECK_EVERY_MS);
      else if (idleLeftMs > 0) this.#checkIn(idleLeftMs);
      else this.#stop();
    });
  }

  #checkWork(): void {
    const deadlineMs = Math.max(DEADLINE_LIMITS * this.#parts.limits.timeoutMs, MIN_DEADLINE_MS);
    const overdueMs = this.#nowMs() - deadlineMs;
    for (const job of this.#queue.takeAll(({ sinceMs }) => sinceMs < overdueMs)) {
      this.#turnAway(job, `The schema decoder has had no time for this job within ${deadlineMs} ms.`);
    }
    if (this.#running !== undefined) this.#checkRunning(this.#running, overdueMs);
    else if (this.#child !== undefined && this.#child.startedMs < overdueMs) this.#lose(`has not started within ${deadlineMs} ms`);
    this.#advance();
  }

  #checkRunning({ job, child }: Running, overdueMs: number): void {
    const { timeoutMs, memoryBytes } = this.#parts.limits;
    const exceeded = child.watchdog.check(timeoutMs, memoryBytes, this.#nowMs());
    if (exceeded === "time") {
      const { usedMs } = job;
      this.#stop();
      if (isStepwise(job.task, child.requestCount)) {
        this.#refuse(job, `${timeoutMs} ms of processor time`, "schema.decoder.timeout.ms", "time");
      } else {
        // The repetition finds the guilty record, whose time must count only once.
        job.usedMs = usedMs;
        this.#suspect = job;
      }
    } else if (exceeded === "memory") {
      this.#exceedMemory("resident memory");
    } else if (job.sinceMs < overdueMs) {
      const message = "The schema decoder is stopped, or gets too little processor time.";
      this.#parts.logger.error("decoder.failed", message);
      this.#stop();
      this.#turnAway(job, message);
    }
  }
}

function readMessage(body: Buffer): string {
  return body.toString("utf8", 0, MAX_MESSAGE_BYTES);
}

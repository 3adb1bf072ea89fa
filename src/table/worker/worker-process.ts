/**
 * A broker's handle on one worker process for Iceberg tables. It sends requests, serves the worker's own requests, and enforces its limits.
 *
 * - The time limit counts CPU time, so a record does not exceed it just because the machine is busy.
 * - Only an exceeded limit, a crash or a bug is reported as `WorkerExhausted`. A kill from outside, and a worker that gets no CPU time, are
 *   other Troubles.
 * - After any failure the process is killed, and nothing more of its output is read.
 */
import type { z } from "zod";
import type { Clock, TimerHandle } from "../../base/clock.ts";
import { TimeSlices } from "../../base/time-slices.ts";
import { escapeControls, messageOf, Trouble } from "../../base/trouble.ts";
import { BrokenProtocol, type Message, MessageReader } from "../../machine/child-frames.ts";
import { CRASHES, type ProcessListener, type StreamingProcess } from "../../machine/confined-process.ts";
import { Watchdog } from "../../machine/watchdog.ts";
import { parseMessage, RANGES, SCHEMA_QUESTION, STEP } from "./answers.ts";
import {
  encodeHeading,
  encodeJson,
  type FileRange,
  MAX_WORKER_MESSAGE_BYTES,
  PARENT_KINDS,
  type ParentKind,
  type PieceOrder,
  type SchemaQuestion,
  type Step,
  WORKER_KINDS,
  type WorkerKind,
} from "./messages.ts";

export interface WorkerLimits {
  readonly memoryBytes: number;
  /** The CPU time limit for one record or one schema. */
  readonly recordMs: number;
}

export interface WorkerParts {
  readonly clock: Clock;
  readonly limits: WorkerLimits;
  /** Starts a worker process, and may throw. It never calls `listener` before it has returned. */
  startTableWorker(listener: ProcessListener): StreamingProcess;
}

/** The handlers for the messages that the table worker sends while it works on a request. They reject with a Trouble or BrokenProtocol. */
export interface Replies {
  findSchema?(question: SchemaQuestion): Promise<Uint8Array>;
  readRanges?(ranges: readonly FileRange[]): Promise<readonly Uint8Array[]>;
  onStep?(step: Step): void;
}

const CHECK_EVERY_MS = 100;
/** The CPU time limit for a row group, for the scan of one file, or for a merge. */
const FILES_LIMIT_MS = 120_000;
/** The longest time for which a worker that owes a response may get no CPU time. */
const STALL_TIMEOUT_MS = 60_000;
/** A worker that is restricted to idle cores counts as starved if it gets less than 5 % of a core during 5 s of work on requests. */
const STARVED = { share: 0.05, ms: 5_000 };
/** The size of one write to the worker, which is about what the pipe holds. */
const SEND_BYTES = 192 * 1024;
const MAX_TEXT_BYTES = 4096;

export class WorkerExhausted extends Trouble {
  /** The limit that was exceeded, as the end of a sentence. An example is "needs more than 5000 ms of processor time". */
  readonly excess: string;
  /**
   * True if the current record is certainly the cause, because it exceeded the CPU time limit. For the memory limit that is not certain,
   * because earlier records may have used up the memory.
   */
  readonly isOwnFault: boolean;
  readonly bugStack: string | undefined;

  constructor(excess: string, isOwnFault: boolean, bugStack?: string) {
    const remedy = "If this repeats, raise table.worker.memory.bytes.";
    super({ code: "table-worker-exhausted", message: `the worker process for Iceberg tables ${excess}`, retryable: true, remedy });
    this.excess = excess;
    this.isOwnFault = isOwnFault;
    this.bugStack = bugStack;
  }
}

export const workerFailed = (what: string): Trouble =>
  new Trouble({ code: "table-worker-failed", message: `a worker process for Iceberg tables ${what}`, retryable: true });

export function fileDamaged(message: string): Trouble {
  const remedy = "Restore the file, or rebuild the table from the log with `weir table drop TOPIC`.";
  return new Trouble({ code: "table-file-damaged", message, remedy, retryable: true });
}

export class WorkerProcess {
  readonly #parts: WorkerParts;
  readonly #process: StreamingProcess;
  readonly #watchdog: Watchdog;
  readonly #reader = new MessageReader(WORKER_KINDS, MAX_WORKER_MESSAGE_BYTES);
  #failure: Error | undefined;
  /** The handlers for the worker's messages during the request in flight. It is undefined if there is no request. */
  #replies: Replies | undefined;
  #inbox: Message<WorkerKind> | undefined;
  #wake = (): void => {};
  #timer: TimerHandle | undefined;
  #stepLimitMs = 0;
  /** When the worker last showed progress. It is undefined while the worker waits for its parent. */
  #aliveMs: number | undefined;
  /**
   * Detects a worker that gets too little CPU time while it is confined to idle cores. Otherwise it is undefined. `waitedMs` is the length
   * of the current measurement so far, and `startMs` is the worker's CPU time when it began.
   */
  #share: { waitedMs: number; readonly startMs: number } | undefined;
  #isStarved = false;

  /** Starts the worker process. Throws a Trouble if that fails. */
  constructor(parts: WorkerParts) {
    this.#parts = parts;
    try {
      this.#process = parts.startTableWorker({
        onOutput: (chunk) => this.#takeOutput(chunk),
        onEnd: (how) => this.end(CRASHES.includes(how) ? this.#exceedMemory() : workerFailed(`has ended (${how})`)),
      });
    } catch (error) {
      throw workerFailed(`cannot be started (${messageOf(error)})`);
    }
    this.#watchdog = new Watchdog(this.#process);
  }

  get hasEnded(): boolean {
    return this.#failure !== undefined;
  }

  /** Whether the worker was stopped because the machine had no idle cores for it. */
  get isStarved(): boolean {
    return this.#isStarved;
  }

  useIdleCores(): void {
    const startMs = this.#share === undefined ? this.#process.readProcessorMs() : undefined;
    if (startMs !== undefined && this.#process.useIdleCores()) this.#share = { waitedMs: 0, startMs };
  }

  readMemoryBytes(): number {
    return this.#process.readMemoryBytes();
  }

  /** Kills the worker. The request in flight and all later ones reject with `reason`. */
  end(reason: Error = workerFailed("was stopped")): void {
    if (this.#failure !== undefined) return;
    this.#failure = reason;
    this.#timer?.cancel();
    this.#process.kill();
    this.#wake();
  }

  /**
   * Sends a request to the worker, and returns its response, validated by `shape`. Rejects with a Trouble or BrokenProtocol. The caller may
   * reuse `bytes` when the promise has resolved.
   */
  async order<Answer>(
    kind: ParentKind,
    body: unknown,
    shape: z.ZodType<Answer>,
    replies: Replies = {},
    bytes?: Uint8Array,
  ): Promise<Answer> {
    return parseMessage(shape, await this.#exchange(kind, body, replies, bytes));
  }

  readPiece(piece: PieceOrder): Promise<Buffer> {
    return this.#exchange("piece", piece, {}, undefined);
  }

  async #exchange(kind: ParentKind, body: unknown, replies: Replies, bytes: Uint8Array | undefined): Promise<Buffer> {
    if (this.#failure !== undefined) throw this.#failure;
    this.#replies = replies;
    this.#beginStep(kind === "batches" ? "records" : "files");
    this.#timer ??= this.#parts.clock.schedule(CHECK_EVERY_MS, () => this.#check());
    try {
      await this.#send(kind, encodeJson(body));
      if (bytes !== undefined) await this.#send("bytes", bytes);
      for (;;) {
        const message = await this.#receive();
        if (message.kind === (kind === "piece" ? "piece" : "answer")) return message.body;
        this.#aliveMs = undefined;
        for (const reply of await this.#wait(answerQuestion(message, replies))) await this.#send("bytes", reply);
      }
    } catch (error) {
      this.end(error as Error);
      throw error;
    } finally {
      this.#replies = undefined;
    }
  }

  async #send(kind: ParentKind, body: Uint8Array): Promise<void> {
    const slices = new TimeSlices(this.#parts.clock, "a table");
    this.#aliveMs = this.#parts.clock.monotonicMs();
    await this.#wait(this.#process.send(encodeHeading(PARENT_KINDS, kind, body.length)));
    for (let at = 0; at < body.length; at += SEND_BYTES) {
      if (at > 0 && slices.isOver) await slices.next();
      await this.#wait(this.#process.send(body.subarray(at, at + SEND_BYTES)));
    }
  }

  async #receive(): Promise<Message<WorkerKind>> {
    if (this.#inbox === undefined && this.#failure === undefined) await new Promise<void>((resolve) => (this.#wake = resolve));
    if (this.#failure !== undefined) throw this.#failure;
    const message = this.#inbox!;
    this.#inbox = undefined;
    return message;
  }

  /** Settles like `work`, unless the worker fails first. */
  #wait<Value>(work: Promise<Value>): Promise<Value> {
    return new Promise((resolve, reject) => {
      this.#wake = () => this.#failure !== undefined && reject(this.#failure);
      this.#wake();
      work.then(resolve, reject);
    });
  }

  #takeOutput(chunk: Uint8Array): void {
    try {
      if (this.#failure === undefined) for (const message of this.#reader.read(chunk)) this.#take(message);
    } catch (error) {
      this.end(error as Error);
    }
  }

  #take(message: Message<WorkerKind>): void {
    const { kind, body } = message;
    if (this.#replies === undefined || this.#inbox !== undefined) throw new BrokenProtocol(`"${kind}" at the wrong time`);
    if (kind === "exhausted") throw this.#exceedMemory();
    if (kind === "bug") throw new WorkerExhausted("hits a bug in Weir, whose stack trace is in the log", false, readText(body));
    if (kind === "damaged") throw fileDamaged(escapeControls(readText(body)));
    if (kind === "step") {
      const step = parseMessage(STEP, body);
      this.#beginStep(step.at);
      this.#replies.onStep?.(step);
      return;
    }
    // The CPU time limit starts again when the worker asks for a schema, so that it has the whole limit to prepare each schema.
    if (kind === "schema") this.#watchdog.beginStep();
    this.#inbox = message;
    this.#wake();
  }

  #beginStep(at: Step["at"]): void {
    this.#stepLimitMs = at === "files" ? FILES_LIMIT_MS : this.#parts.limits.recordMs;
    this.#watchdog.beginStep();
    this.#aliveMs = this.#parts.clock.monotonicMs();
  }

  #check(): void {
    const { clock, limits } = this.#parts;
    this.#timer = this.#replies && clock.schedule(CHECK_EVERY_MS, () => this.#check());
    if (this.#replies === undefined || this.#aliveMs === undefined) return;
    const nowMs = clock.monotonicMs();
    const beforeMs = this.#watchdog.processorMs;
    // If the operating system does not report the worker's CPU time, the CPU time limit cannot be enforced. Only `STALL_TIMEOUT_MS` applies
    // then.
    const exceeded = this.#watchdog.check(this.#stepLimitMs, limits.memoryBytes);
    if (this.#watchdog.processorMs > beforeMs) this.#aliveMs = nowMs;
    if (exceeded === "time") this.end(new WorkerExhausted(`needs more than ${this.#stepLimitMs} ms of processor time`, true));
    else if (exceeded === "memory") this.end(this.#exceedMemory());
    else if (nowMs - this.#aliveMs > STALL_TIMEOUT_MS) this.end(workerFailed("is stopped, or gets no processor time"));
    else this.#checkShare();
  }

  #checkShare(): void {
    if (this.#share === undefined) return;
    this.#share.waitedMs += CHECK_EVERY_MS;
    if (this.#share.waitedMs < STARVED.ms) return;
    this.#isStarved = this.#watchdog.processorMs - this.#share.startMs < STARVED.share * STARVED.ms;
    this.#share = { waitedMs: 0, startMs: this.#watchdog.processorMs };
    if (this.#isStarved) this.end(workerFailed("has found no idle core, so the next ones take a small share of busy cores"));
  }

  #exceedMemory(): WorkerExhausted {
    const mebibytes = Math.round(this.#parts.limits.memoryBytes / 1024 ** 2);
    return new WorkerExhausted(`needs more than ${mebibytes} MiB of memory (table.worker.memory.bytes)`, false);
  }
}

async function answerQuestion({ kind, body }: Message<WorkerKind>, replies: Replies): Promise<readonly Uint8Array[]> {
  if (kind === "schema" && replies.findSchema !== undefined) return [await replies.findSchema(parseMessage(SCHEMA_QUESTION, body))];
  if (kind === "ranges" && replies.readRanges !== undefined) return replies.readRanges(parseMessage(RANGES, body));
  throw new BrokenProtocol(`"${kind}" at the wrong time`);
}

const readText = (body: Buffer): string => body.toString("utf8", 0, MAX_TEXT_BYTES);

/** The running conversions and merges of one Iceberg table. */
import { assert } from "../../base/assert.ts";
import { keepTrouble, Trouble } from "../../base/trouble.ts";
import { abortableWait } from "../../base/waits/abortable-wait.ts";
import { isRunning } from "../../metadata/broker-status.ts";
import { unreachable } from "../../peer/peer-network.ts";
import type { JobResult, TableJob } from "../jobs/table-job.ts";
import { findResultError } from "./check-result.ts";
import { type CommitPorts, NEVER } from "./commit-ports.ts";
import type { EndedJob } from "./draft.ts";
import { LIGHT_JOBS, type SharedLimits, withPermit } from "./shared-limits.ts";

interface RunningJob {
  readonly kind: TableJob["kind"];
  readonly nodeId: number;
  readonly brokerEpoch: number | undefined;
  readonly startedMs: number;
  readonly controller: AbortController;
}

export class RunningJobs {
  readonly #ports: CommitPorts;
  readonly #permits: SharedLimits;
  readonly #onEnd: () => void;
  readonly #running = new Set<RunningJob>();

  constructor(ports: CommitPorts, permits: SharedLimits, onEnd: () => void) {
    this.#ports = ports;
    this.#permits = permits;
    this.#onEnd = onEnd;
  }

  get oldestStartMs(): number {
    return this.#running.values().next().value?.startedMs ?? NEVER;
  }

  has(kind: TableJob["kind"]): boolean {
    return this.#running.values().some((running) => running.kind === kind);
  }

  countAt(nodeId: number, kind?: TableJob["kind"]): number {
    let count = 0;
    for (const running of this.#running) if (running.nodeId === nodeId && running.kind === (kind ?? running.kind)) count++;
    return count;
  }

  countFree(nodeId: number, kind: TableJob["kind"], isLight = false): number {
    return Math.max(this.#permits.jobsPerTable[kind], isLight ? LIGHT_JOBS.atOnce : 0) - this.countAt(nodeId, kind);
  }

  /** Starts a job on a broker. `end` is called asynchronously with its outcome, unless `abandonAll` is called first. */
  start(nodeId: number, job: TableJob, end: (outcome: EndedJob | Trouble) => void): void {
    const { clock, metadata, onBug } = this.#ports;
    const [startedMs, controller] = [clock.monotonicMs(), new AbortController()];
    const running = { kind: job.kind, nodeId, brokerEpoch: metadata.image.getBroker(nodeId)?.brokerEpoch, startedMs, controller };
    assert(
      this.countFree(nodeId, job.kind, job.table.mode !== "append") > 0,
      "a broker gets no more jobs of a table than its share",
      nodeId,
    );
    this.#running.add(running);
    const run = () => this.#run(nodeId, job, controller.signal);
    // A merge job of an append table waits for a permit, which limits how many run on one broker. A merge job of an upsert table does not
    // wait, because it blocks the conversion of its partition's new records until it has finished.
    const work =
      job.kind === "merge" && job.table.mode === "append" ? withPermit(this.#permits.getMerges(nodeId), controller.signal, run) : run();
    work
      .then((result) => ({ job, result, startedMs }), keepTrouble)
      .then((outcome) => {
        if (!this.#running.delete(running)) return;
        end(outcome);
        this.#onEnd();
      })
      .catch(onBug);
  }

  /**
   * Aborts the jobs on brokers that have stopped. A lost machine sends no TCP reset, so only the metadata log may show that no response
   * will come.
   */
  endLost(): void {
    for (const { nodeId, brokerEpoch, controller } of this.#running) {
      const broker = this.#ports.metadata.image.getBroker(nodeId);
      if (broker?.brokerEpoch !== brokerEpoch || broker === undefined || !isRunning(broker)) {
        controller.abort(unreachable(nodeId, "its process has ended"));
      }
    }
  }

  abandonAll(reason: Trouble): void {
    for (const { controller } of this.#running) controller.abort(reason);
    this.#running.clear();
  }

  async #run(nodeId: number, job: TableJob, signal: AbortSignal): Promise<JobResult> {
    const result = await abortableWait<JobResult>(signal, (resolve, reject) => {
      this.#ports.jobs.run(nodeId, job, signal).then(resolve, reject);
      return () => {};
    });
    const problem = findResultError(job, result);
    if (problem === undefined) return result;
    throw new Trouble({ code: "table-result-refused", message: `a job at broker ${nodeId} ${problem}`, retryable: true });
  }
}

export const sumSizes = (files: readonly { readonly sizeBytes: number }[]): number =>
  files.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);

/** Whether the error concerns the connection to a broker, and so says nothing about a table. */
export function isPeerTrouble({ code, retryable }: Trouble): boolean {
  return retryable && code.startsWith("peer-");
}

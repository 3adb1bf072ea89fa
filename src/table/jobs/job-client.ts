/** Sends a conversion or merge for an Iceberg table to another broker, and polls for its result (`job-call.ts`). */
import type { Random } from "../../base/random.ts";
import { keepTrouble, Trouble } from "../../base/trouble.ts";
import type { PeerNetwork } from "../../peer/peer-network.ts";
import { FairSemaphore } from "./fair-semaphore.ts";
import { type JobCall, type JobReply, TABLE_JOB } from "./job-call.ts";
import { ANSWER_WITHIN_MS } from "./job-server.ts";
import type { JobResult, TableJob } from "./table-job.ts";

/** The maximum number of concurrent job calls to one peer. */
export const MAX_OPEN_CALLS = 28;
/** The maximum number of concurrent job calls to one peer for one table, so that a table with a backlog leaves calls for other tables. */
const MAX_CALLS_OF_TABLE = 24;
const CALL_WITHIN_MS = ANSWER_WITHIN_MS + 10_000;
/**
 * Jobs that list more files than this are sent to a peer one at a time. Their requests are large, and a peer connection is closed when 32
 * MiB are queued in it.
 */
const MANY_FILES = 2_000;

export interface JobClientParts {
  readonly peers: Pick<PeerNetwork, "request" | "tell">;
  readonly random: Random;
}

export class JobClient {
  readonly #parts: JobClientParts;
  /**
   * The semaphores that limit the jobs which this broker sends to each other broker, by node id. `calls` applies to all jobs, and `large`
   * to those with more than `MANY_FILES` files.
   */
  readonly #lanes = new Map<number, { readonly calls: FairSemaphore; readonly large: FairSemaphore }>();

  constructor(parts: JobClientParts) {
    this.#parts = parts;
  }

  get waitingCount(): number {
    return this.#lanes.values().reduce((sum, { calls, large }) => sum + calls.waitingCount + large.waitingCount, 0);
  }

  /** Runs a job on another broker. If `signal` aborts, the promise still waits until the peer call in flight has ended. */
  run(nodeId: number, job: TableJob, signal: AbortSignal): Promise<JobResult> {
    const { calls, large } = this.#lanes.getOrInsertComputed(nodeId, () => ({
      calls: new FairSemaphore(MAX_OPEN_CALLS, MAX_CALLS_OF_TABLE),
      large: new FairSemaphore(1),
    }));
    const { uuid } = job.table;
    const run = (): Promise<JobResult> => calls.pass(uuid, signal, () => this.#follow(nodeId, job, signal));
    return job.files.length > MANY_FILES ? large.pass(uuid, signal, run) : run();
  }

  async #follow(nodeId: number, job: TableJob, signal: AbortSignal): Promise<JobResult> {
    const { peers, random } = this.#parts;
    signal.throwIfAborted();
    const id = Buffer.from(random.fillBytes(new Uint8Array(12))).toString("hex");
    const cancel = (): void => peers.tell(nodeId, TABLE_JOB, { kind: "cancel", id });
    const ask = (call: JobCall): Promise<JobReply> =>
      peers.request(nodeId, TABLE_JOB, call, CALL_WITHIN_MS).catch((error: unknown) => {
        cancel();
        const { code, message } = keepTrouble(error);
        throw new Trouble({ code, message, retryable: code !== "peer-message-too-large" });
      });
    signal.addEventListener("abort", cancel);
    try {
      let reply = await ask({ kind: "run", id, job });
      while (reply.kind === "running") {
        signal.throwIfAborted();
        reply = await ask({ kind: "wait", id });
      }
      if (reply.kind === "failed") throw new Trouble(reply);
      return reply.result;
    } finally {
      signal.removeEventListener("abort", cancel);
    }
  }
}

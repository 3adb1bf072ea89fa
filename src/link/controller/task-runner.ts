/** Runs one periodic task of a cluster link, never twice at once, with its own Kafka client. So a slow task delays no other. */

import { shareNextRun } from "../../base/waits/share-next-run.ts";
import type { KafkaClient } from "../../client/kafka-client.ts";
import type { Link } from "../../metadata/links/link-maps.ts";
import type { LinkTask, Sources, TaskReport } from "../link-ports.ts";
import { toProblem } from "../link-problems.ts";

export interface TaskRunnerOptions {
  readonly sources: Sources;
  readonly signal: AbortSignal;
  getLink(): Link;
  onReport(): void;
}

export class TaskRunner {
  /** The result of the task's latest poll of the source cluster. It is undefined until the first poll has ended. */
  report: TaskReport | undefined;
  readonly #task: LinkTask;
  readonly #options: TaskRunnerOptions;
  #source: KafkaClient | undefined;

  constructor(task: LinkTask, options: TaskRunnerOptions) {
    this.#task = task;
    this.#options = options;
    options.signal.addEventListener("abort", () => this.#disconnect(), { once: true });
  }

  /**
   * The Kafka client for the source cluster, which is opened at its first use. Throws an operational error (`Trouble`) if the link's file
   * in `link.dir` cannot be used.
   */
  get source(): KafkaClient {
    this.#source ??= this.#options.sources.open(this.#options.getLink());
    return this.#source;
  }

  /** Runs the task, and resolves when a run that began after this call has ended. Calls during a run share the next run. */
  readonly run = shareNextRun(() => this.#poll());

  async #poll(): Promise<void> {
    const { signal, getLink, onReport } = this.#options;
    if (signal.aborted) return;
    let source: KafkaClient | undefined;
    try {
      source = this.source;
      this.report = await this.#task.poll(getLink(), source, signal);
    } catch (error) {
      // Only `problems` of the previous report is replaced. The report's other fields, such as warnings, are kept, so that an outage of the
      // source cluster does not clear an alert.
      if (!signal.aborted || error !== signal.reason) this.report = { ...this.report, problems: [toProblem(error)] };
      // The Kafka client is closed after a failure. So the next poll opens a new one, which reads the link's address and credentials from
      // `link.dir` again.
      this.#disconnect();
    }
    // If the link was closed during the poll, its Kafka client is closed a second time, because the running task may have reconnected it.
    if (signal.aborted) source?.close();
    else onReport();
  }

  #disconnect(): void {
    this.#source?.close();
    this.#source = undefined;
  }
}

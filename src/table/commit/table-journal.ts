/** Writes the log messages and updates the metric counters for the commits to one Iceberg table. */
import type { Trouble } from "../../base/trouble.ts";
import type { TableProblem } from "../../protocol/tables/table-report.ts";
import type { TableSchema } from "../../schema/columns/table-schema.ts";
import type { TableChange } from "../iceberg/tables.ts";
import type { TableJob } from "../jobs/table-job.ts";
import type { CommitPorts } from "./commit-ports.ts";
import type { DropCause } from "./draft.ts";

const PROGRESS_PAUSE_MS = 60_000;
/**
 * The maximum number of gaps that are logged for one Iceberg commit. A gap is a range of offsets that the topic deleted or compacted before
 * they reached the table. `weir table describe` shows more of them.
 */
const MAX_GAP_LINES = 10;

/** The metric counters of one Iceberg table. They count only what this broker has done as the table's committer. */
export class TableCounts {
  commits = 0;
  conflicts = 0;
  mergedFiles = 0;
  errorRows = 0;
  gapOffsets = 0;
  upkeepFailures = 0;
}

export class TableJournal {
  readonly #ports: Pick<CommitPorts, "logger" | "clock">;
  readonly #topic: string;
  readonly #counts: TableCounts;
  /** The table's state as it was last logged. */
  #reported: string | undefined;
  #keepsFiles = false;
  #progressMs = Number.NEGATIVE_INFINITY;

  constructor(ports: Pick<CommitPorts, "logger" | "clock">, topic: string, counts: TableCounts) {
    this.#ports = ports;
    this.#topic = topic;
    this.#counts = counts;
  }

  /** Logs the table's state (running, waiting or stopped) if it has changed since the last call. */
  noteState(trouble: Trouble | undefined): void {
    const { logger } = this.#ports;
    const topic = this.#topic;
    const state = trouble && `${trouble.code} ${trouble.retryable}`;
    if (state === this.#reported) return;
    this.#reported = state;
    const fields = { topic, code: trouble?.code, remedy: trouble?.remedy };
    if (trouble === undefined) logger.info("table.resumed", `the Iceberg table of topic ${topic} continues`, { topic });
    else if (!trouble.retryable) logger.error("table.stopped", `the Iceberg table of ${topic} has stopped: ${trouble.message}`, fields);
    else logger.warn("table.waiting", `the Iceberg table of topic ${topic} waits: ${trouble.message}`, fields);
  }

  /** Logs once that the table's unused files stay. `problem` is undefined while they are deleted. */
  noteKeptFiles(problem: TableProblem | undefined): void {
    if (problem !== undefined && !this.#keepsFiles) {
      const fields = { topic: this.#topic, remedy: problem.remedy };
      this.#ports.logger.warn("table.files-kept", `the Iceberg table of topic ${this.#topic} needs a cleanup: ${problem.message}`, fields);
    }
    this.#keepsFiles = problem !== undefined;
  }

  noteCommit({ offsets, removed, gaps = [], errorRows = 0 }: TableChange): void {
    const topic = this.#topic;
    this.#counts.commits++;
    this.#counts.errorRows += errorRows;
    if (offsets === undefined) this.#counts.mergedFiles += removed.length;
    for (const { from, to } of gaps) this.#counts.gapOffsets += to - from;
    for (const gap of gaps.slice(0, MAX_GAP_LINES)) {
      const message = `topic ${topic} has deleted or compacted offsets before they reached its Iceberg table`;
      this.#ports.logger.warn("table.gap", message, { topic, ...gap, gaps: gaps.length });
    }
  }

  noteConflict(): void {
    this.#counts.conflicts++;
  }

  noteDrop({ kind, table }: TableJob, cause: DropCause): void {
    const fields = { topic: this.#topic, mode: table.mode, kind, cause };
    this.#ports.logger.info("table.result-dropped", "an Iceberg table has changed, so a stale job result is discarded", fields);
  }

  noteSchema(schema: TableSchema): void {
    const fields = { topic: this.#topic, schemaId: schema["schema-id"], columns: schema.fields.length };
    this.#ports.logger.info("table.evolved", `the Iceberg table of topic ${this.#topic} has new or wider columns`, fields);
  }

  noteBacklog(lagOffsets: number, lagMs: number): void {
    const { clock, logger } = this.#ports;
    if (clock.monotonicMs() - this.#progressMs < PROGRESS_PAUSE_MS) return;
    this.#progressMs = clock.monotonicMs();
    const fields = { topic: this.#topic, lagOffsets, lagMs: Math.round(lagMs) };
    logger.info("table.catching-up", `the Iceberg table of topic ${this.#topic} is catching up`, fields);
  }

  /**
   * Logs and counts a failure of table maintenance. `work` names the failed task, such as "a merge" or "the hourly deletion of unused
   * files".
   */
  noteUpkeepFailure(work: string, { code, message, remedy }: Trouble): void {
    const topic = this.#topic;
    this.#counts.upkeepFailures++;
    this.#ports.logger.warn("table.upkeep-failed", `${work} has failed in the Iceberg table of topic ${topic}`, {
      topic,
      code,
      cause: message,
      remedy,
    });
  }
}

/** Builds the status of a topic's Iceberg table, as `weir table describe` and other clients receive it. */
import type { Trouble } from "../../base/trouble.ts";
import type { TableDetail, TableFields, TableState } from "../../protocol/tables/table-report.ts";
import { printType } from "../../schema/columns/print-type.ts";
import { listSplitColumns } from "../../schema/columns/split-columns.ts";
import type { TableVersion } from "../iceberg/tables.ts";
import { type CommitPorts, findCommitter, readPartitions } from "./commit-ports.ts";
import type { NamedTopic } from "./find-table.ts";
import { findKeptFiles } from "./kept-files.ts";
import type { CommitterState } from "./table-committer.ts";
import { countLag } from "./table-lag.ts";

/** A table counts as behind if its lag exceeds two commit intervals by more than this time. */
const SLACK_MS = 60_000;
const REPEATED_KEYS = "The table was resumed after its keys had changed. A key may have two rows, and a deleted row may have stayed.";

export interface TableFacts {
  readonly name: string;
  readonly mode: string;
  readonly state: TableState;
  readonly version?: TableVersion | undefined;
  readonly trouble?: Trouble | undefined;
  readonly lagMs?: number | undefined;
  readonly lastError?: string | undefined;
}

export function toFacts({ settings, version, trouble, lag, lastError }: CommitterState): TableFacts {
  const known = { name: version?.name ?? settings.name, mode: version?.origin?.mode ?? settings.mode, version, trouble, lastError };
  if (trouble !== undefined) return { ...known, lagMs: lag?.ms, state: trouble.retryable ? "waiting" : "stopped" };
  if (lag === undefined) return { ...known, state: "starting" };
  return { ...known, lagMs: lag.ms, state: lag.ms > 2 * settings.intervalMs + SLACK_MS ? "behind" : "current" };
}

export function toFields(ports: CommitPorts, topic: NamedTopic, facts: TableFacts, hasDetail: boolean): TableFields {
  const { image } = ports.metadata;
  const { name, mode, state, version, trouble, lagMs } = facts;
  const totals = version?.totals;
  // In any other state, readers take the problem for the cause of that state.
  const problem = state === "current" ? findKeptFiles(ports.tables, version) : trouble;
  return {
    topic: topic.name,
    namespace: ports.config.namespace,
    name,
    mode,
    state,
    problem: problem === undefined ? null : { code: problem.code, message: problem.message, remedy: problem.remedy ?? null },
    committer: state === "off" ? null : (findCommitter(image, topic.topicId) ?? null),
    committedAtMs: version?.committedAtMs ?? null,
    lagOffsets: version === undefined ? null : countLag(readPartitions(image, topic.topicId), (each) => version.offsets.get(each)),
    lagMs: lagMs === undefined ? null : Math.round(lagMs),
    rows: totals === undefined ? null : totals.rows - totals.deletedRows,
    errorRows: totals?.errorRows ?? null,
    files: totals?.files ?? null,
    bytes: totals?.bytes ?? null,
    gaps: version?.gaps ?? [],
    detail: hasDetail && state !== "unknown" ? toDetail(ports, topic, facts) : null,
  };
}

function listWarnings({ schema, keys }: TableVersion): string[] {
  const split = listSplitColumns(schema).map(
    (paths) => `A field has changed its type, so each of these columns has only some of its values: ${paths.join(", ")}.`,
  );
  return [...(keys?.mayRepeat === true ? [REPEATED_KEYS] : []), ...split];
}

function toDetail({ config, metadata }: CommitPorts, { topicId }: NamedTopic, { version, lastError }: TableFacts): TableDetail {
  return {
    catalogUri: config.catalog?.uri ?? null,
    warehouse: config.catalog?.warehouse ?? null,
    location: version?.location ?? null,
    lastError: lastError ?? null,
    columns: version?.schema.fields.map(({ name, type }) => ({ name, type: printType(type) })) ?? [],
    unfitValues: version === undefined ? null : (version.unfitValues ?? 0),
    warnings: version === undefined ? [] : listWarnings(version),
    partitions: readPartitions(metadata.image, topicId).map(({ committedEndOffset }, partition) => ({
      partition,
      offset: version?.offsets.get(partition) ?? null,
      end: committedEndOffset,
    })),
  };
}

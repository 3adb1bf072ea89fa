/**
 * One version of an Iceberg table, with the files that jobs may replace, and the job results that are not committed yet. A job either
 * converts records to new files, or merges existing files. The results of the two kinds are kept apart, because merges need their own
 * Iceberg commit, with the operation `replace`.
 */

import type { TableBinding } from "../../metadata/maps/table-bindings.ts";
import type { OpenFile, TableVersion } from "../iceberg/tables.ts";
import type { JobFile, JobTable, TableJob } from "../jobs/table-job.ts";
import { Draft, type FilePartition } from "./draft.ts";

export class OpenTable {
  readonly version: TableVersion;
  readonly binding: TableBinding;
  readonly files: ReadonlyMap<FilePartition, readonly OpenFile[]>;
  readonly drafts: Readonly<Record<TableJob["kind"], Draft>>;
  readonly jobTable: JobTable;

  /** `version` must belong to a table that Weir has created, because only then is `version.origin` defined. */
  constructor(version: TableVersion, binding: TableBinding, files: readonly OpenFile[]) {
    const { location, access, uuid, schema, sequenceNumber, origin } = version;
    this.version = version;
    this.binding = binding;
    this.files = Map.groupBy(files, ({ partition }) => partition);
    this.drafts = { convert: new Draft(version, this.files), merge: new Draft(version, this.files) };
    this.jobTable = { location, access, uuid, schema, sequenceNumber, topicId: origin!.topicId, mode: origin!.mode };
  }

  get isAppend(): boolean {
    return this.jobTable.mode === "append";
  }

  get hasResults(): boolean {
    return this.drafts.convert.accepted.length > 0 || this.drafts.merge.accepted.length > 0;
  }
}

/**
 * Copies a list of table files with only the properties that a job needs. That keeps the message small in which the job is sent to another
 * broker.
 */
export function toJobFiles(files: readonly JobFile[]): readonly JobFile[] {
  return files.map(({ path, content, rowCount, sizeBytes }) => ({ path, content, rowCount, sizeBytes }));
}

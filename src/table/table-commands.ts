/**
 * The interface by which request handlers list, drop and resume Iceberg tables. `broker/tables/wire-tables.ts` implements it, and loads the
 * rest of this module only if a table exists.
 */
import type { TopicView } from "../metadata/cluster-metadata.ts";
import type { CatalogEndpoint } from "../protocol/tables/table-calls.ts";
import type { TableFields } from "../protocol/tables/table-report.ts";

export interface StoredTable {
  readonly name: string;
  readonly mode: string;
  readonly isOutside: boolean;
  /**
   * Whether the table has typed columns, and some schema was deleted permanently after its creation. A rebuilt table might then be unable
   * to decode all records.
   */
  readonly mayLackSchemas?: boolean;
}

export interface TableCommands {
  /** Lists those among `topics` that have a table and are visible. Rejects with a Trouble. */
  list(topics: readonly TopicView[], isVisible: (topic: string) => boolean, hasDetail: boolean): Promise<readonly TableFields[]>;
  /**
   * Drops the topic's Iceberg table, and returns its description. With `isDryRun` nothing is changed. Returns undefined if the topic has no
   * table, or if the table's creation has not begun yet. Rejects with a Trouble.
   */
  drop(topic: TopicView, isDryRun: boolean): Promise<StoredTable | undefined>;
  /**
   * Resumes writing to the topic's Iceberg table, after it has stopped with one of the errors in `RESUMABLE_CODES`. Rejects with a Trouble.
   */
  resume(topic: TopicView): Promise<void>;
  describeEndpoint(): CatalogEndpoint | null;
}

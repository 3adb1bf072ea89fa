/**
 * Remembers the new Iceberg schema that a job needs to convert records into rows, until that schema is committed to the table. If a
 * partition needs one new schema after another without converting a record, writing to the table stops with an error.
 */
import { nonRetryable, type Trouble } from "../../base/trouble.ts";
import { findEvolutionError } from "../../schema/columns/check-evolution.ts";
import type { TableSchema } from "../../schema/columns/table-schema.ts";
import type { TableVersion } from "../iceberg/tables.ts";
import { hasAdvanced } from "./check-result.ts";
import type { EndedJob } from "./draft.ts";

/**
 * How many times in a row a partition may change the table's schema without converting a record. One record needs only one new table
 * schema, unless the schema registry changes meanwhile.
 */
const MAX_FRUITLESS = 4;

export class SchemaRequests {
  #request: EndedJob | undefined;
  /** For each partition, how many new table schemas it has caused since it last converted a record. */
  readonly #fruitless = new Map<number, number>();

  /**
   * Records the schema that a finished job asks for. Returns a Trouble if the table cannot get that schema. The request is ignored if the
   * job was based on an earlier schema of the table, because the job is then repeated with the current one.
   */
  note(ended: EndedJob, version: TableVersion): Trouble | undefined {
    const { partitions, wantedSchema } = ended.result;
    if (hasAdvanced(ended.result)) for (const { partition } of partitions) this.#fruitless.delete(partition);
    if (wantedSchema === undefined || !derivesFrom(ended, version)) return undefined;
    const isFruitless = listAskers(ended).every((partition) => (this.#fruitless.get(partition) ?? 0) >= MAX_FRUITLESS);
    const problem = isFruitless ? "The catalog does not keep them as they are." : findEvolutionError(version.schema, wantedSchema);
    if (problem === undefined) {
      if (this.find(version) === undefined) this.#request = ended;
      return undefined;
    }
    return nonRetryable(
      "table-schema-refused",
      `the columns that a record needs cannot be added. ${problem}`,
      "check that all brokers run one release, and that no other program changes the table's columns",
    );
  }

  find(version: TableVersion): TableSchema | undefined {
    return this.#request !== undefined && derivesFrom(this.#request, version) ? this.#request.result.wantedSchema : undefined;
  }

  /** Notes that the catalog has accepted the schema that `find` returned. */
  noteGranted(): void {
    for (const partition of this.#request === undefined ? [] : listAskers(this.#request))
      this.#fruitless.set(partition, (this.#fruitless.get(partition) ?? 0) + 1);
    this.#request = undefined;
  }

  forgetFailures(): void {
    this.#fruitless.clear();
  }
}

/**
 * Returns the partitions for which a conversion job needs a new table schema. A job names a single partition if it can, because each
 * partition may need different columns for its next record. Otherwise all of the job's partitions are returned.
 */
function listAskers({ result: { partitions, wantedBy } }: EndedJob): readonly number[] {
  return wantedBy === undefined ? partitions.map(({ partition }) => partition) : [wantedBy];
}

function derivesFrom({ job: { table } }: EndedJob, { uuid, schema }: TableVersion): boolean {
  return table.uuid === uuid && table.schema["schema-id"] === schema["schema-id"];
}

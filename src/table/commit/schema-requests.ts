/** The new Iceberg schema that a conversion needs, to be committed next. If new schemas never help a partition, the table stops. */
import { nonRetryable, type Trouble } from "../../base/trouble.ts";
import { findEvolutionError } from "../../schema/columns/check-evolution.ts";
import type { TableSchema } from "../../schema/columns/table-schema.ts";
import type { TableVersion } from "../iceberg/tables.ts";
import { hasAdvanced } from "./check-result.ts";
import type { EndedJob } from "./draft.ts";

/** The maximum number of schema changes without progress. One record needs one new schema, unless the registry changes meanwhile. */
const MAX_FRUITLESS = 4;

export class SchemaRequests {
  #request: EndedJob | undefined;
  /** For each partition, the number of schemas that were committed for it since it last advanced. */
  readonly #fruitless = new Map<number, number>();

  /** A request that derives from an earlier schema is ignored. Its job is repeated with the current one. */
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

/** The partitions of one job may each need other columns for their next record. */
function listAskers({ result: { partitions, wantedBy } }: EndedJob): readonly number[] {
  return wantedBy === undefined ? partitions.map(({ partition }) => partition) : [wantedBy];
}

function derivesFrom({ job: { table } }: EndedJob, { uuid, schema }: TableVersion): boolean {
  return table.uuid === uuid && table.schema["schema-id"] === schema["schema-id"];
}

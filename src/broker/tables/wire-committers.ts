/** Constructs the parts of a broker that commit to Iceberg tables. `wire-tables.ts` loads this file when the cluster has a table. */
import { Committers } from "../../table/commit/committers.ts";
import type { Tables } from "../../table/iceberg/tables.ts";
import type { JobRunner } from "../../table/jobs/table-job.ts";
import type { RegisteredParts } from "../parts.ts";
import type { Service } from "../services.ts";

export function wireCommitters({ config, world, metadata, peers }: RegisteredParts, tables: Tables, jobs: JobRunner): Committers & Service {
  const home = config.table.catalog === undefined ? undefined : config.objectStore.uri;
  return new Committers({ ...world, nodeId: config.nodeId, config: config.table, home, metadata, peers, tables, jobs });
}

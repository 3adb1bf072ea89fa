/** Tells an operator that the folder of an Iceberg table grows, because nothing that Weir knows of deletes its unused files. */
import type { TableProblem } from "../../protocol/tables/table-report.ts";
import type { Tables, TableVersion } from "../iceberg/tables.ts";

const FILES_KEPT: TableProblem = {
  code: "table-files-kept",
  message: "the table has the property gc.enabled=false, so Weir deletes no unused files, and they pile up in the bucket",
  remedy: "With Nessie, leave the property as it is, and run Nessie GC regularly. Elsewhere, remove it if nothing else needs these files.",
};

export function findKeptFiles({ maintains }: Pick<Tables, "maintains">, version: TableVersion | undefined): TableProblem | undefined {
  return version?.keepsAllFiles && !maintains ? FILES_KEPT : undefined;
}

/** Constructs what runs the conversion and merge jobs of Iceberg tables. Its caller passes `TABLE_JOB` calls to `serve`. */
import type { RegistryPort } from "../../registry/registry.ts";
import type { OpenTableFiles } from "../../table/files/table-files.ts";
import { ClusterJobs } from "../../table/jobs/cluster-jobs.ts";
import type { JobRunner } from "../../table/jobs/table-job.ts";
import { type ServingParts, toCommonOptions } from "../parts.ts";
import type { Service } from "../services.ts";

/** Processor time for one record or schema. */
const RECORD_MS = 5_000;

export function wireJobs(
  parts: ServingParts,
  registry: RegistryPort,
  openFiles: OpenTableFiles,
): JobRunner & Service & Pick<ClusterJobs, "serve"> {
  const { workers, workerMemoryBytes } = parts.config.table;
  const limits = { memoryBytes: workerMemoryBytes, recordMs: RECORD_MS };
  return new ClusterJobs({ ...toCommonOptions(parts), peers: parts.peers, registry, openFiles, workerCount: workers, limits });
}

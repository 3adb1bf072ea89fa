/** The argument that starts the executable as a worker process for Iceberg tables. No help lists it. */
export const WORKER_SUBCOMMAND = "table-worker-process";

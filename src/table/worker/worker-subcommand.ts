/** The argument that makes the executable a worker of tables. No help lists it. */
export const WORKER_SUBCOMMAND = "table-worker-process";

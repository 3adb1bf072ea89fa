/** The entry point. Depending on the arguments, it runs either a `weir` command or one of the sandboxed child processes. */
import { runCommandLine } from "./cli/program.ts";
import { CHECKER_SUBCOMMAND, DECODER_SUBCOMMAND, KEEP_PRIORITY_FLAG } from "./schema/decoder/decoder-subcommand.ts";
import { WORKER_SUBCOMMAND } from "./table/worker/worker-subcommand.ts";

if (process.argv[2] === DECODER_SUBCOMMAND)
  await (await import("./schema/decoder/decoder-main.ts")).runDecoder(undefined, process.argv[3] === KEEP_PRIORITY_FLAG);
if (process.argv[2] === CHECKER_SUBCOMMAND) await (await import("./registry/validation/checker-main.ts")).runChecker();
if (process.argv[2] === WORKER_SUBCOMMAND) await (await import("./table/worker/worker-main.ts")).runWorker();
await runCommandLine(process.argv);

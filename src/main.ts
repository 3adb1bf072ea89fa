/** argv -> one command, or a confined child process; nothing else. */
import { runCommandLine } from "./cli/program.ts";
import { CHECKER_VERB, DECODER_VERB } from "./schema/decoder/decoder-verb.ts";
import { WORKER_VERB } from "./table/worker/worker-verb.ts";

if (process.argv[2] === DECODER_VERB) await (await import("./schema/decoder/decoder-main.ts")).runDecoder();
if (process.argv[2] === CHECKER_VERB) await (await import("./registry/validation/checker-main.ts")).runChecker();
if (process.argv[2] === WORKER_VERB) await (await import("./table/worker/worker-main.ts")).runWorker();
await runCommandLine(process.argv);

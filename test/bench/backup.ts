/**
 * The speed and the memory of backups, and what producers notice of one. The buckets are stand-ins on loopback, without TLS.
 *
 *   bun test/bench/backup.ts [ROW...] [--megabytes 1000] [--terabytes 600] [--prune-seconds N] [--executable FILE]...
 *
 * - `copy-8`, `copy-64`: a first point, without and with S3's latency. A broker has written objects of up to 8 or 64 MiB, which are the
 *   least and the greatest default of `upload.size.bytes`.
 * - `producers`: the wait for an acknowledgement at 500 records a second, without and during a backup. Run it with `taskset -c 0`.
 * - `topic`: `weir restore --topic` of a topic of `--megabytes` from a backup that is twenty times as large, beside a producer.
 * - `history`: the memory of create, verify, restore and pruning for a long history. `backup/history.ts` says what is real. It takes minutes.
 */
import { parseArgs } from "node:util";
import { weirExecutable } from "../support/weir-process.ts";
import type { Row } from "./backup/command.ts";
import { measureCopies, measureProducers } from "./backup/copies.ts";
import { measureHistory } from "./backup/history.ts";
import { measureTopicRestore } from "./backup/one-topic.ts";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    megabytes: { type: "string", default: "1000" },
    terabytes: { type: "string", default: "600" },
    "prune-seconds": { type: "string", default: "Infinity" },
    executable: { type: "string", multiple: true, default: [weirExecutable] },
  },
});
const [megabytes, terabytes, pruneSeconds] = [Number(values.megabytes), Number(values.terabytes), Number(values["prune-seconds"])];
if (!(megabytes > 0 && terabytes > 0 && pruneSeconds > 0))
  throw new Error("--megabytes, --terabytes and --prune-seconds need numbers above 0");

const ROWS: Readonly<Record<string, () => Promise<readonly Row[]>>> = {
  "copy-8": () => measureCopies(values.executable, 8, megabytes),
  "copy-64": () => measureCopies(values.executable, 64, megabytes),
  producers: () => measureProducers(values.executable[0]!, Math.min(megabytes, 400)),
  topic: () => measureTopicRestore(values.executable[0]!, megabytes),
  history: () => Array.fromAsync(measureHistory(values.executable, terabytes, pruneSeconds), showProgress),
};

function showProgress(row: Row): Row {
  console.error(JSON.stringify(row));
  return row;
}

const unknown = positionals.find((name) => !Object.hasOwn(ROWS, name));
if (unknown !== undefined) throw new Error(`no row "${unknown}"; there is ${Object.keys(ROWS).join(", ")}`);
for (const name of positionals.length === 0 ? Object.keys(ROWS) : positionals) console.table(await ROWS[name]!());

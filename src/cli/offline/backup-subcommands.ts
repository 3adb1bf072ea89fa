/** The options and the help of `weir backup` and `weir restore`. */
import type { Command } from "commander";
import { invalidValue, usage } from "../../base/trouble.ts";
import { parseAmount } from "../../base/units.ts";
import { parseOutput } from "../output.ts";
import { type ConfigFlags, type Finish, parseDuration, toStartOptions, withConfigOptions } from "../remote/subcommand-options.ts";
import { warn } from "../terminal.ts";

const BACKUP_EXAMPLES = `
Examples:
  weir backup create s3://vault/weir --config /etc/weir/weir.properties --keep 30d
  weir backup list s3://vault/weir --max-age 1h
  weir backup verify s3://vault/weir
  weir backup prune s3://vault/weir --keep 7d --accept-data-loss

The URL has the syntax of object.store. Brokers may run meanwhile, and need no access to it. Restore with weir restore --from URL.`;

const RESTORE_EXAMPLES = `
Examples:
  weir restore --config /etc/weir/weir.properties    show what is lost; nothing is changed
  weir restore --config /etc/weir/weir.properties --accept-data-loss
  weir restore --from s3://vault/weir --at 2027-01-05T14:00Z --config new.properties --accept-data-loss

Then start a broker with the same configuration. It gets all topics, users, settings and groups, and all records that were uploaded.`;

const AT_HELP =
  "a backup point's number, or the newest point at or before a time, such as 2027-01-05T14:00Z, 03:00 or -2h (default: the newest)";
const LEAST_BUFFER_BYTES = 16 * 1024 * 1024;

interface PlaceFlags {
  readonly profile?: string;
  readonly buffer?: number;
  readonly output: string;
}

const load = () => import("./backup-command.ts");
const toPlace = (url: string, { profile, buffer, output }: PlaceFlags) => ({
  url,
  profile,
  bufferBytes: buffer,
  output: parseOutput(output),
});

/** Elsewhere a bare number counts milliseconds. Here `--keep 86400` would then delete all points but the newest. */
function parseWithUnit(name: string): (text: string) => number {
  return (text) => {
    if (/^\s*\d+\s*$/.test(text)) throw invalidValue(name, text, "add a unit, as in 15min, 12h or 30d");
    return parseDuration(name, 1_000)(text);
  };
}

function parseKeep(text: string): number {
  const keepMs = parseWithUnit("--keep")(text);
  // Other backup tools read it as months.
  if (/^\s*\d+\s*m\s*$/.test(text)) warn(`--keep ${text} means minutes; write min for minutes, and a number of days for months`);
  return keepMs;
}

function withPlaceOptions(command: Command): Command {
  return command
    .option("--profile <name>", "the AWS profile for the backup's bucket, if it needs other credentials than the cluster's")
    .option("--output <form>", "table or json", "table");
}

function withCopyOptions(command: Command): Command {
  const help =
    "memory for the objects that are copied at once; with large objects, more is faster (default: 132MiB, and half for a large cluster)";
  return withPlaceOptions(command).option("--buffer <bytes>", help, (text) => {
    const amount = parseAmount(text, "bytes");
    if ("problem" in amount) throw invalidValue("--buffer", text, amount.problem);
    if (amount.value < LEAST_BUFFER_BYTES) throw invalidValue("--buffer", text, "use at least 16MiB");
    return Number(amount.value);
  });
}

export function addBackupSubcommands(program: Command, finish: Finish): void {
  const backup = program
    .command("backup")
    .description("back up a running cluster to another bucket, and verify the backup")
    .addHelpText("after", BACKUP_EXAMPLES);
  withCopyOptions(withConfigOptions(backup.command("create <url>")))
    .description("create a backup point; only new objects are copied")
    .option("--keep <duration>", "then delete backup points older than this, such as 30d; the newest always stays", parseKeep)
    .option("--every <duration>", "repeat at this interval, such as 15min, until SIGTERM; failures are reported", parseWithUnit("--every"))
    .option("--repair", "verify the objects that the backup point needs, and copy missing or damaged ones again", false)
    .action(async (url: string, flags: PlaceFlags & ConfigFlags & { keep?: number; every?: number; repair: boolean }) => {
      const schedule = { keepMs: flags.keep, everyMs: flags.every, repairs: flags.repair };
      finish(await (await load()).runCreate(toPlace(url, flags), toStartOptions(flags), schedule));
    });
  withPlaceOptions(backup.command("list <url>"))
    .description("list the backup points")
    .option("--max-age <duration>", "exit with 1 if the newest backup point is older than this", parseWithUnit("--max-age"))
    .action(async (url: string, flags: PlaceFlags & { maxAge?: number }) => {
      finish(await (await load()).runList(toPlace(url, flags), flags.maxAge));
    });
  withPlaceOptions(backup.command("prune <url>"))
    .description("delete old backup points without adding one; it also works in a full store")
    .requiredOption("--keep <duration>", "delete backup points older than this, such as 30d; the newest always stays", parseKeep)
    .option("--accept-data-loss", "needed if most backup points would be deleted earlier than their own --keep has planned", false)
    .action(async (url: string, flags: PlaceFlags & { keep: number; acceptDataLoss: boolean }) => {
      finish(await (await load()).runPrune(toPlace(url, flags), flags.keep, flags.acceptDataLoss));
    });
  withCopyOptions(backup.command("verify <url>"))
    .description("read a backup point and verify its checksums; the exit code is 1 if it is incomplete")
    .option("--at <time>", AT_HELP)
    .action(async (url: string, flags: PlaceFlags & { at?: string }) => {
      finish(await (await load()).runVerify(toPlace(url, flags), flags.at));
    });

  withCopyOptions(withConfigOptions(program.command("restore"), "the new broker"))
    .description("restore a cluster from its bucket after its machines were lost, or from a backup")
    .option("--from <url>", "a backup; it is copied to the empty object.store of the configuration")
    .option("--at <time>", `with --from: ${AT_HELP}`)
    .option("--accept-data-loss", "accept the loss; without this, the command only shows what is lost", false)
    .option(
      "--force",
      "continue without proof that the brokers have stopped or that a WAL is gone; with --from, even if the backup lacks objects",
      false,
    )
    .addHelpText("after", RESTORE_EXAMPLES)
    .action(async (flags: PlaceFlags & ConfigFlags & { from?: string; at?: string; acceptDataLoss: boolean; force: boolean }) => {
      const options = {
        ...toStartOptions(flags),
        isLossAccepted: flags.acceptDataLoss,
        isForced: flags.force,
        output: parseOutput(flags.output),
      };
      if (flags.from !== undefined) {
        const { runRestoreFrom } = await import("./restore-from-command.ts");
        return finish(await runRestoreFrom(toPlace(flags.from, flags), flags.at, options));
      }
      const needless = (["at", "profile", "buffer"] as const).find((name) => flags[name] !== undefined);
      if (needless !== undefined) throw usage(`--${needless} needs a backup`, "name it with --from");
      const { runRestore } = await import("./restore-command.ts");
      finish(await runRestore(options));
    });
}

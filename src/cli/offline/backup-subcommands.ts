/** The options and the help of `weir backup` and `weir restore`. */
import type { Command } from "commander";
import { invalidValue, usage } from "../../base/trouble.ts";
import { findMonthDoubt, parseAmount } from "../../base/units.ts";
import { parseOutput } from "../output.ts";
import type { BrokerFlags } from "../remote/broker-session.ts";
import {
  type ConfigFlags,
  collect,
  type Finish,
  makeRunner,
  parseDuration,
  toStartOptions,
  withConfigOptions,
} from "../remote/subcommand-options.ts";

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
  weir restore --from s3://vault/weir --topic orders --as orders-restored --with-group billing
  weir restore --apply-retention

Then start a broker with the same configuration. It gets all topics, users, settings and groups, and all records that were uploaded.
The retention of those topics and their committed offsets is paused until --apply-retention.
With --topic, one topic comes back into the running cluster of --bootstrap-server. Repeat the command to continue it.`;

const AT_HELP =
  "a backup point's number, or the newest point at or before a time, such as 2027-01-05T14:00Z, 03:00 or -2h (default: the newest)";
const LEAST_BUFFER_BYTES = 16 * 1024 * 1024;

interface PlaceFlags {
  readonly profile?: string;
  readonly buffer?: number;
  readonly output: string;
}

interface CreateFlags extends PlaceFlags, ConfigFlags {
  readonly keep?: number;
  readonly every?: number;
  readonly repair: boolean;
  readonly movedAfter?: number;
}

interface RestoreFlags extends PlaceFlags, ConfigFlags, BrokerFlags {
  readonly from?: string;
  readonly at?: string;
  readonly acceptDataLoss: boolean;
  readonly force: boolean;
  readonly topic?: string;
  readonly as?: string;
  readonly set: readonly string[];
  readonly withGroup: readonly string[];
  readonly allGroups: boolean;
  readonly offsetsOnly: boolean;
  readonly schemasOnly: boolean;
  readonly schemas: boolean;
  readonly applyRetention: boolean;
}

const load = () => import("./backup-command.ts");
const toPlace = (url: string, { profile, buffer, output }: PlaceFlags) => ({
  url,
  profile,
  bufferBytes: buffer,
  output: parseOutput(output),
});

/**
 * Returns a parser for a duration option that rejects a number without a unit. Other options read such a number as milliseconds. Here that
 * is dangerous: `--keep 86400`, meant as a day in seconds, would delete all backup points except the newest.
 */
function parseWithUnit(name: string): (text: string) => number {
  return (text) => {
    if (/^\s*\d+\s*$/.test(text)) throw invalidValue(name, text, "add a unit, as in 15min, 12h or 30d");
    return parseDuration(name, 1_000)(text);
  };
}

function parseKeep(text: string): number {
  const doubt = findMonthDoubt(text);
  if (doubt !== undefined) throw invalidValue("--keep", text, doubt);
  return parseWithUnit("--keep")(text);
}

function parsePoint(text: string): number {
  if (!/^[1-9]\d{0,14}$/.test(text)) throw invalidValue("--moved-after", text, "give the number of the newest point of `weir backup list`");
  return Number(text);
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
    .option("--moved-after <point>", "the cluster has moved to this object.store for good since that point, the newest one", parsePoint)
    .action(async (url: string, flags: CreateFlags) => {
      const schedule = { keepMs: flags.keep, everyMs: flags.every, repairs: flags.repair, movedAfter: flags.movedAfter };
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
    .description("restore a cluster from its bucket after its machines were lost, or a cluster or one topic from a backup")
    .option("--from <url>", "a backup; without --topic, it is copied to the empty object.store of the configuration")
    .option("--at <time>", `with --from: ${AT_HELP}`)
    .option("--accept-data-loss", "accept the loss; without this, the command only shows what is lost", false)
    .option(
      "--force",
      "continue without proof that the brokers have stopped or that a WAL is gone; with --from, even if the backup lacks objects",
      false,
    )
    .option("--topic <name>", "with --from: restore only this topic, into the running cluster")
    .option("--as <name>", "with --topic: the name of the restored topic (default: its own)")
    .option("--set <key=value>", "with --topic: a setting that replaces the topic's former one; can be repeated", collect, [])
    .option("--with-group <group>", "with --topic: also restore this group's offsets of the topic; can be repeated", collect, [])
    .option("--all-groups", "with --topic: also restore all groups' offsets of the topic", false)
    .option("--offsets-only", "with --topic: restore only the groups' offsets, for a topic that was restored before", false)
    .option("--schemas-only", "with --topic: restore only the schemas, for a topic that was restored before", false)
    .option("--no-schemas", "with --topic: finish without the schemas, although the records' schema ids may mean other ones here")
    .option("--apply-retention", "let retention delete old records and offsets again, in the restored and running cluster", false)
    .option("--bootstrap-server <host:port,...>", "for a running cluster: brokers to connect to first (default: 127.0.0.1:9092)")
    .option("--command-config <file>", "for a running cluster: a properties file for the client")
    .option("--command-property <key=value>", "for a running cluster: set one client property; can be repeated", collect, [])
    .addHelpText("after", RESTORE_EXAMPLES)
    .action(async (flags: RestoreFlags, command: Command) => {
      const findGiven = (names: readonly (keyof RestoreFlags)[]): string | undefined =>
        names.find((name) => command.getOptionValueSource(name) === "cli")?.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
      if (flags.applyRetention) {
        const foreign = findGiven(["from", "topic", "config", "override"]);
        const remedy = "run it alone, and name the running cluster with --bootstrap-server or --command-config";
        if (foreign !== undefined) throw usage(`--apply-retention and --${foreign} exclude each other`, remedy);
        return makeRunner(finish)(flags, async (session) => (await import("./apply-retention-command.ts")).runApplyRetention(session));
      }
      if (flags.topic !== undefined) {
        const foreign = findGiven(["config", "override", "force", "buffer"]);
        const remedy = "name the running cluster with --bootstrap-server or --command-config, and settings of the topic with --set";
        if (foreign !== undefined) throw usage(`--${foreign} is for the restore of a whole cluster, and not for --topic`, remedy);
        return restoreTopic(flags, flags.topic, finish);
      }
      const ofTopic = findGiven([
        "as",
        "set",
        "withGroup",
        "allGroups",
        "offsetsOnly",
        "schemasOnly",
        "bootstrapServer",
        "commandConfig",
        "commandProperty",
      ]);
      if (ofTopic !== undefined || !flags.schemas)
        throw usage(`--${ofTopic ?? "no-schemas"} is for the restore of one topic`, "name it with --topic");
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

async function restoreTopic(flags: RestoreFlags, topic: string, finish: Finish): Promise<void> {
  const { from, at, set, withGroup, allGroups, offsetsOnly: isOffsetsOnly, schemasOnly: isSchemasOnly, schemas: hasSchemas } = flags;
  if (from === undefined) throw usage("--topic needs a backup", "name it with --from");
  if (allGroups && withGroup.length > 0) throw usage("--all-groups and --with-group exclude each other", "give one of them");
  if (isOffsetsOnly && !allGroups && withGroup.length === 0) throw usage("--offsets-only needs groups", "add --with-group or --all-groups");
  // The user must name the backup point from which the records were restored. A later point may have committed offsets beyond the restored
  // records, and consumers would then skip records that are newly produced to the topic.
  if (isOffsetsOnly && at === undefined)
    throw usage("--offsets-only needs the point from which the topic was restored", "give its number with --at");
  if (isOffsetsOnly && set.length > 0) throw usage("--offsets-only changes no setting", "leave out --set");
  if (isSchemasOnly && (allGroups || withGroup.length > 0 || set.length > 0))
    throw usage("--schemas-only restores no offset and no setting", "leave out --set, --with-group, --all-groups and --offsets-only");
  if (isSchemasOnly && !hasSchemas) throw usage("--schemas-only and --no-schemas exclude each other", "give one of them");
  const groups = allGroups ? undefined : withGroup;
  const args = { topic, name: flags.as ?? topic, at, set, groups, isOffsetsOnly, isSchemasOnly, hasSchemas };
  const { runRestoreTopic } = await import("./restore-topic-command.ts");
  await makeRunner(finish)(flags, (session) => runRestoreTopic(session, toPlace(from, flags), args));
}

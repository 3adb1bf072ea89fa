/** `weir group` and `weir transaction`: their options and help. An implementation is loaded only when it runs. */
import type { Command } from "commander";
import { invalidValue, usage } from "../../../base/trouble.ts";
import type { NewGroupType } from "../../../client/admin/groups/offset-plan.ts";
import type { BrokerFlags } from "../broker-session.ts";
import { addRemote, collect, parseNumber, parseOneOf, type Run, withBrokerOptions } from "../subcommand-options.ts";
import type { MakeChange, OffsetFlags } from "./offsets-command.ts";
import type { TransactionPlace } from "./transaction-command.ts";

const GROUP_EXAMPLES = `
Examples:
  weir group list
  weir group describe billing                   offsets and lag of each partition, and the cause of the lag
  weir group describe billing --members         current and target assignment of each member
  weir group describe billing --history         when it has rebalanced, and why
  weir group describe billing --output json | jq '[.partitions[].lag] | add'
  weir group describe billing --output csv > offsets.csv
  weir group reset billing --to 2026-05-01T12:00:00Z --dry-run
  weir group reset workers --to beginning --topic jobs:0,1
  weir group reset billing --shift-by -100      read the last 100 records of each partition again
  weir group reset billing --from-file offsets.csv --dry-run
  weir group create audit --topic orders --to -1h
  weir group copy billing billing-v2 --dry-run
  weir group delete-offsets billing --topic clicks
  weir group delete billing

The flags of kafka-consumer-groups.sh work too, except for resetting offsets.`;

const TABLE_FLAGS = ["members", "history", "subscriptions", "trend"] as const;

const parseDescribeOutput = parseOneOf("--output", ["table", "json", "csv"]);

export function addGroupSubcommands(program: Command, run: Run): void {
  const load = () => import("./group-command.ts");
  const group = program
    .command("group")
    .description("manage consumer, share and streams groups and their offsets")
    .addHelpText("after", GROUP_EXAMPLES);
  addRemote(group, "list", "list groups with their states and lag")
    .option(
      "--sort <order>",
      "name, or status for troubled and running groups first, with their errors (default: status on a terminal)",
      parseOneOf("--sort", ["name", "status"]),
    )
    .action((flags: BrokerFlags & { readonly sort?: "name" | "status" }) =>
      run(flags, async (session) => (await load()).listGroups(session, flags.sort)),
    );
  withBrokerOptions(
    group
      .command("describe <group>")
      .description("show a group's findings, errors, last rebalances, offsets and lag, or its members")
      .option("--members", "show current and target assignment of each member instead of offsets; --output json has both")
      .option("--history", "show all rebalances that the coordinator remembers instead of offsets")
      .option("--subscriptions", "show the subscribers and the assigned partitions of each topic instead of offsets")
      .option("--trend", "show members, connections and errors over the last hour instead of offsets; --output json adds them"),
    "table, json, or csv for the offsets that `weir group reset --from-file` reads",
  ).action((groupId: string, flags: BrokerFlags & Partial<Record<(typeof TABLE_FLAGS)[number], boolean>>) => {
    const [table = "partitions", other] = TABLE_FLAGS.filter((name) => flags[name]);
    if (other !== undefined) throw usage(`--${table} and --${other} ask for different tables`, "leave one of them out");
    if (parseDescribeOutput(flags.output) !== "csv")
      return run(flags, async (session) => (await load()).describeGroup(session, groupId, table));
    if (table !== "partitions") throw usage(`--output csv has only offsets, so --${table} has no effect`, "leave one of them out");
    return run({ ...flags, output: "table" }, async (session) => (await import("./export-offsets.ts")).exportOffsets(session, groupId));
  });
  addOffsetSubcommands(group, run);
  addRemote(group, "delete <groups...>", "delete groups that have no members, and their offsets").action(
    (groupIds: readonly string[], flags: BrokerFlags) => run(flags, async (session) => (await load()).deleteGroups(session, groupIds)),
  );
}

const RESET_HELP = `
The lines of --from-file are TOPIC,PARTITION,OFFSET for the named group, or GROUP,TOPIC,PARTITION,OFFSET.
If no group is named, all groups of the file are reset.`;

const PLACES = "beginning, latest, an offset, a time such as 2026-05-01T12:00:00Z or 03:00, or @MILLISECONDS";
const OWN_TOPICS = "(default: the group's topics; of a streams group its input topics)";

function parseShift(text: string): bigint {
  if (/^[+-]?\d{1,18}$/.test(text)) return BigInt(text);
  throw invalidValue("--shift-by", text, "use a number of offsets, such as -100; for a time, use --to");
}

const parseType = parseOneOf("--type", ["consumer", "share"]);

function addOffsetSubcommands(group: Command, run: Run): void {
  type Flags<Own> = BrokerFlags & OffsetFlags & Readonly<Own>;
  const change = (groupId: string, flags: Flags<object>, makeChange: MakeChange) =>
    run(flags, async (session) => (await import("./offsets-command.ts")).changeOffsets(session, groupId, flags, makeChange));
  const addSubcommand = (name: string, description: string, topics: string) =>
    addRemote(group, name, description)
      .option("--topic <topic>", `TOPIC or TOPIC:PARTITION,...; can be repeated ${topics}`, collect, [])
      .option("--dry-run", "show the offsets before and after, without a change", false);
  const expectTopics = ({ topic }: OffsetFlags): void => {
    if (topic.length === 0) throw usage("no topic is named", "add --topic");
  };
  addSubcommand("reset [group]", "set or shift the offsets of a group that has no members", OWN_TOPICS)
    .option("--to <place>", PLACES)
    .option("--shift-by <count>", "instead of --to: add this to each offset; a negative number goes back", parseShift)
    .option(
      "--from-file <file>",
      "instead of --to: take the offsets from the CSV of describe --output csv, or of Kafka's --export; - is stdin",
    )
    .option("--create", "with --from-file: create the groups that do not exist, as consumer groups", false)
    .addHelpText("after", RESET_HELP)
    .action(async (groupId: string | undefined, flags: Flags<{ to?: string; shiftBy?: bigint; fromFile?: string; create: boolean }>) => {
      const { to, shiftBy = 0n, fromFile } = flags;
      if ([to, flags.shiftBy, fromFile].filter((each) => each !== undefined).length !== 1)
        throw usage("a reset needs either --to, --shift-by or --from-file", "use one of them");
      if (fromFile !== undefined) {
        if (flags.topic.length > 0)
          throw usage("the file names the partitions, so --topic has no effect", "leave it out, and delete lines instead");
        if (groupId === "") throw invalidValue("<group>", groupId, "name a group, or leave it out");
        const file = (await import("./offsets-file.ts")).readOffsetsFile(fromFile, groupId);
        const { resetFromFile } = await import("./reset-from-file.ts");
        const options = { namesGroup: groupId !== undefined, mayCreate: flags.create, dryRun: flags.dryRun };
        return run(flags, (session) => resetFromFile(session, file, options));
      }
      if (flags.create) throw usage("--create needs --from-file", "use `weir group create`");
      if (groupId === undefined) throw usage("no group is named", "write `weir group reset GROUP`");
      return change(groupId, flags, (readPlace) => ({
        action: "reset",
        to: to === undefined ? { kind: "shift", by: shiftBy } : readPlace(to),
      }));
    });
  addSubcommand("create <group>", "create a group with the offsets at which its consumers will start", "(required)")
    .requiredOption("--to <place>", PLACES)
    .option("--type <type>", "consumer (any protocol, and Kafka Streams) or share (default: consumer)", parseType)
    .action((groupId: string, flags: Flags<{ to: string; type?: NewGroupType }>) => {
      expectTopics(flags);
      return change(groupId, flags, (readPlace) => ({ action: "create", to: readPlace(flags.to), type: flags.type }));
    });
  addSubcommand("copy <source> <group>", "copy the offsets of a group to a new group, or to one that has no members", OWN_TOPICS)
    .option("--type <type>", "the type of a new group: consumer or share (default: the source group's type)", parseType)
    .option("--overwrite", "replace offsets that the group already has", false)
    .action((source: string, groupId: string, flags: Flags<{ type?: NewGroupType; overwrite: boolean }>) =>
      change(groupId, flags, () => ({ action: "copy", source, type: flags.type, overwrite: flags.overwrite })),
    );
  addSubcommand("delete-offsets <group>", "delete a group's offsets of topics that its members do not read", "(required)").action(
    (groupId: string, flags: Flags<object>) => {
      expectTopics(flags);
      return change(groupId, flags, () => ({ action: "delete" }));
    },
  );
}

const TRANSACTION_EXAMPLES = `
Examples:
  weir transaction list --topic orders
  weir transaction abort --topic orders --partition 0 --offset 1200

An abort discards the records of the transaction in all its partitions, and fences its producer. It needs WRITE on the transactional id.
A hanging transaction, which no coordinator knows, is aborted only in the named partition. That needs READ on the topic and ALTER on the cluster.`;

function parseOffset(text: string): number {
  if (/^\d+$/.test(text) && Number.isSafeInteger(Number(text))) return Number(text);
  throw invalidValue("--offset", text, "use the first offset that weir transaction list shows");
}

export function addTransactionSubcommands(program: Command, run: Run): void {
  const load = () => import("./transaction-command.ts");
  const transaction = program
    .command("transaction")
    .description("list and abort open transactions")
    .addHelpText("after", TRANSACTION_EXAMPLES);
  addRemote(transaction, "list", "list the transactions that are open in partitions")
    .option("--topic <topic>", "only transactions in this topic")
    .action((flags: BrokerFlags & { readonly topic?: string }) =>
      run(flags, async (session) => (await load()).listTransactions(session, flags.topic)),
    );
  addRemote(transaction, "abort", "abort the open transaction that begins at an offset")
    .requiredOption("--topic <topic>", "a topic that the transaction has written to")
    .requiredOption("--partition <number>", "a partition that the transaction has written to", parseNumber("--partition"))
    .requiredOption("--offset <offset>", "the transaction's first offset in that partition", parseOffset)
    .option("--dry-run", "show the transaction, without a change", false)
    .action((flags: BrokerFlags & TransactionPlace & { readonly dryRun: boolean }) =>
      run(flags, async (session) => (await load()).abortOpenTransaction(session, flags, flags.dryRun)),
    );
}

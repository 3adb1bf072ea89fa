/** `weir link`: its options and help. An implementation is loaded only when it runs. */
import { type Command, Option } from "commander";
import { usage } from "../../../base/trouble.ts";
import type { LinkDefinition } from "../../../protocol/links/link-call.ts";
import type { BrokerFlags } from "../broker-session.ts";
import { addRemote, collect, parseDuration, type Run, withBrokerOptions } from "../subcommand-options.ts";

const LINK_EXAMPLES = `
Examples:
  weir link create old --from kafka-1:9092 --forward --dry-run
  weir link create old --from kafka-1:9092 --forward
  weir link status old --wait
  weir link verify old
  weir link promote old --all
  weir link delete old

A link makes topics exact copies of the topics of another cluster, the source. In a pattern, * stands for any characters and ? for one.`;

const CREATE_EXAMPLES = `
Examples:
  weir link create old --from kafka-1:9092 --forward
  weir link create old --from kafka-1:9092 --topic 'orders.*' --exclude '*.tmp'
  weir link create east                    address and credentials from east.properties in each broker's link.dir
  weir link create team --tenant shop      the source's topic orders becomes shop.orders

--topic and --exclude match the source's names. The exit code is 1 if a problem blocks the link. Warnings do not change it.`;

const UPDATE_EXAMPLES = `
Examples:
  weir link update old --no-forward
  weir link update old --topic 'orders.*' --topic payments

Omitted options keep their values. --topic and --exclude each replace their whole list. --exclude '' empties it.
--from '' makes the link use its file in link.dir.`;

const STATUS_EXAMPLES = `
Examples:
  weir link status
  weir link status old --wait --timeout 2h
  weir link status old --output json | jq '.links[0].lagSeconds'

With --wait, the exit code is 1 if a topic is stopped or in conflict, or on a timeout.`;

const VERIFY_EXAMPLES = `
Examples:
  weir link verify old
  weir link verify old --topic 'orders.*' --since 2026-05-01T12:00:00Z
  weir link verify old --from-config old.properties

This machine reads both clusters. The exit code is 1 if something differs or could not be read.`;

const PROMOTE_EXAMPLES = `
Examples:
  weir link promote old --all --dry-run
  weir link promote old --topic 'orders.*'

The exit code is 1 if a topic cannot be promoted.`;

const FAILOVER_EXAMPLES = `
Examples:
  weir link failover east --all                       show what is lost; nothing is changed
  weir link failover east --all --accept-data-loss`;

const RETURN_EXAMPLES = `
Examples:
  weir link return old --group billing      the offsets of a stopped group
  weir link return old --all                the records since the promotion, and the offsets of their groups

Stop the clients first. An interrupted command can be repeated, and writes no record twice.`;

interface DefinitionFlags extends BrokerFlags {
  readonly from?: string;
  readonly topic: readonly string[];
  readonly exclude: readonly string[];
  readonly forward?: boolean;
  readonly acls?: NonNullable<LinkDefinition["acls"]>;
  readonly tenant?: string;
  readonly dryRun: boolean;
}

interface ChoiceFlags extends BrokerFlags {
  readonly topic: readonly string[];
  readonly all: boolean;
}

interface SourceFlags {
  readonly fromConfig?: string;
}

interface LossFlags {
  readonly acceptDataLoss: boolean;
}

const readLoss = ({ acceptDataLoss }: LossFlags) => (acceptDataLoss ? ({ acceptsLoss: true } as const) : {});

function readDefinition({ from, topic, exclude, forward, acls, tenant }: DefinitionFlags): LinkDefinition {
  return {
    ...(from !== undefined && { from }),
    ...(topic.length > 0 && { topics: topic }),
    ...(exclude.length > 0 && { excludes: exclude.filter((pattern) => pattern !== "") }),
    ...(forward !== undefined && { forwards: forward }),
    ...(acls !== undefined && { acls }),
    ...(tenant !== undefined && { tenant }),
  };
}

function withChoiceOptions(command: Command): Command {
  return withBrokerOptions(command)
    .option("--topic <pattern>", "these topics of the link; can be repeated", collect, [])
    .addOption(new Option("--all", "all topics of the link").default(false));
}

/** Returns the topic patterns that --topic or --all select. Throws the Trouble "usage" unless exactly one of the two is given. */
function readChoice({ topic, all }: ChoiceFlags): readonly string[] {
  if (all && topic.length > 0) throw usage("--all and --topic exclude each other", "use one of them");
  if (!all && topic.length === 0) throw usage("no topic is chosen", "use --topic PATTERN or --all");
  return all ? ["*"] : topic;
}

function addDefiningSubcommand(command: Command, verb: "create" | "update", run: Run): void {
  const orDefault = (text: string): string => (verb === "create" ? ` (default: ${text})` : "");
  if (verb === "create") command.option("--tenant <name>", "put the source's topics, groups, ACLs, quotas and schemas into this tenant");
  withBrokerOptions(command)
    .option("--from <host:port,...>", `brokers of a source that needs no authentication${orDefault("NAME.properties in link.dir")}`)
    .option("--topic <pattern>", `copy these topics, also future ones; can be repeated${orDefault("all but internal ones")}`, collect, [])
    .option("--exclude <pattern>", "do not copy these topics; can be repeated", collect, [])
    .option("--forward", "forward writes for linked topics to the source, so that producers can move before the promotion")
    .option("--no-forward", `reject writes to linked topics${verb === "create" ? " (default)" : ""}`)
    .addOption(new Option("--acls <mode>", `how ACLs and quotas are copied${orDefault("follow")}`).choices(["once", "follow", "none"]))
    .option("--dry-run", "show what would move and what would not, without a change", false)
    .action((name: string, flags: DefinitionFlags) => {
      const wish = readDefinition(flags);
      if (verb === "update" && Object.keys(wish).length === 0 && !flags.dryRun)
        throw usage("nothing to change", "use --from, --topic, --exclude, --forward, --no-forward or --acls");
      return run(flags, async (session) =>
        (await import("./plan-command.ts")).planLink(session, { verb, name, wish, isDryRun: flags.dryRun }),
      );
    });
}

function addStatusSubcommand(link: Command, run: Run): void {
  addRemote(link, "status [name]", "show states, lag and problems (default: of all links)")
    .option("--wait", "show the progress until every topic is following", false)
    .option("--timeout <duration>", "end the wait after this time", parseDuration("--timeout", 1))
    .addHelpText("after", STATUS_EXAMPLES)
    .action((name: string | undefined, flags: BrokerFlags & { readonly wait: boolean; readonly timeout?: number }) => {
      if (flags.timeout !== undefined && !flags.wait) throw usage("--timeout has no effect without --wait", "add --wait");
      return run(flags, async (session) => {
        const { showStatus, awaitFollowing } = await import("./status-command.ts");
        return flags.wait ? awaitFollowing(session, name ?? null, flags.timeout) : showStatus(session, name ?? null);
      });
    });
}

function withSourceOption(command: Command): Command {
  return command.option(
    "--from-config <file>",
    "a properties file for the client of the source: bootstrap.servers, security.protocol, ...",
  );
}

function addVerifySubcommand(link: Command, run: Run): void {
  const command = link.command("verify <name>").description("compare records, settings, ACLs and group offsets with those of the source");
  withSourceOption(withBrokerOptions(command))
    .option("--topic <pattern>", "only these topics; can be repeated", collect, [])
    .option("--since <time>", "only records from a time such as 2026-05-01T12:00:00Z or 03:00, or @MILLISECONDS")
    .addHelpText("after", VERIFY_EXAMPLES)
    .action((name: string, flags: BrokerFlags & SourceFlags & { readonly topic: readonly string[]; readonly since?: string }) => {
      const args = { name, fromConfig: flags.fromConfig, since: flags.since, topics: flags.topic.length === 0 ? ["*"] : flags.topic };
      return run(flags, async (session) => (await import("./verify-command.ts")).verify(session, args));
    });
}

function addSwitchSubcommands(link: Command, run: Run): void {
  const load = () => import("./switch-command.ts");
  withChoiceOptions(link.command("promote <name>").description("turn linked topics into regular, writable topics, without loss"))
    .option("--dry-run", "show which topics can be promoted, without a change", false)
    .option("--force", "continue even if clients still use the topics at the source", false)
    .addHelpText("after", PROMOTE_EXAMPLES)
    .action((name: string, flags: ChoiceFlags & { readonly dryRun: boolean; readonly force: boolean }) => {
      const question = { verb: "promote", name, topics: readChoice(flags), isDryRun: flags.dryRun, isForced: flags.force } as const;
      return run(flags, async (session) => (await load()).switchTopics(session, question));
    });
  withChoiceOptions(
    link.command("failover <name>").description("turn linked topics into regular, writable topics when the source is unavailable"),
  )
    .option("--accept-data-loss", "accept the loss; without this, the command only shows what is lost", false)
    .addHelpText("after", FAILOVER_EXAMPLES)
    .action((name: string, flags: ChoiceFlags & LossFlags) => {
      const question = { verb: "failover", name, topics: readChoice(flags), acceptsLoss: flags.acceptDataLoss } as const;
      return run(flags, async (session) => (await load()).switchTopics(session, question));
    });
  withChoiceOptions(
    link.command("resync <name>").description("resume copying stopped or conflicting topics; a fork keeps their current records"),
  )
    .option("--accept-data-loss", "continue even if a topic's table loses rows", false)
    .action((name: string, flags: ChoiceFlags & LossFlags) => {
      const question = { verb: "resync", name, topics: readChoice(flags), ...readLoss(flags) } as const;
      return run(flags, async (session) => (await load()).switchTopics(session, question));
    });
}

function addReturnSubcommand(link: Command, run: Run): void {
  const command = link
    .command("return <name>")
    .description("write a group's offsets, or the records of promoted topics, back to the source");
  withSourceOption(withChoiceOptions(command))
    .option("--group <id>", "the offsets of this group, instead of topics")
    .addHelpText("after", RETURN_EXAMPLES)
    .action((name: string, flags: ChoiceFlags & SourceFlags & { readonly group?: string }) => {
      const { group, fromConfig } = flags;
      if ((group !== undefined) === (flags.all || flags.topic.length > 0))
        throw usage("return takes either a group or topics", "use one of --group ID, --topic PATTERN and --all");
      const args = { name, fromConfig, ...(group === undefined ? { topics: readChoice(flags) } : { group }) };
      return run(flags, async (session) => (await import("./return-command.ts")).returnToSource(session, args));
    });
}

export function addLinkSubcommands(program: Command, run: Run): void {
  const link = program
    .command("link")
    .description("replicate topics and offsets from another cluster, and switch over to them")
    .addHelpText("after", LINK_EXAMPLES);
  addDefiningSubcommand(
    link
      .command("create <name>")
      .description("create a link, and start copying from the source cluster")
      .addHelpText("after", CREATE_EXAMPLES),
    "create",
    run,
  );
  addDefiningSubcommand(link.command("update <name>").description("change a link").addHelpText("after", UPDATE_EXAMPLES), "update", run);
  addStatusSubcommand(link, run);
  addVerifySubcommand(link, run);
  addSwitchSubcommands(link, run);
  addReturnSubcommand(link, run);
  addRemote(link, "resume <name>", "let a paused link run again, after this cluster has moved to another bucket for good").action(
    (name: string, flags: BrokerFlags) => run(flags, async (session) => (await import("./switch-command.ts")).resumeLink(session, name)),
  );
  addRemote(link, "delete <name>", "delete a link; promoted topics stay")
    .option("--delete-topics", "also delete the topics that are still copies", false)
    .option("--accept-data-loss", "delete them even if they cannot be undeleted, and the source may lack their records", false)
    .action((name: string, flags: BrokerFlags & LossFlags & { readonly deleteTopics: boolean }) => {
      if (flags.acceptDataLoss && !flags.deleteTopics)
        throw usage("--accept-data-loss has no effect without --delete-topics", "add --delete-topics");
      const question = { verb: "delete", name, deletesTopics: flags.deleteTopics, ...readLoss(flags) } as const;
      return run(flags, async (session) => (await import("./switch-command.ts")).switchTopics(session, question));
    });
}

/** `weir topic`, `config`, `features` and `cluster`: their options and help. An implementation is loaded only when it runs. */

import { type Command, Option } from "commander";
import { usage } from "../../base/trouble.ts";
import { PLAIN_DECODERS } from "../../client/records/plain-decoders.ts";
import type { ChecklistOptions } from "../checklist/checklist-command.ts";
import type { BrokerFlags } from "./broker-session.ts";
import type { ClientsOptions } from "./clients/clients-command.ts";
import type { BrokersOptions } from "./cluster-command.ts";
import type { ForkArguments } from "./fork-command.ts";
import type { DeleteKeyOptions } from "./records/deletion-commands.ts";
import {
  addRemote,
  collect,
  type DataLossFlags,
  parseCount,
  parseDuration,
  parseNumber,
  type Run,
  withBrokerOptions,
} from "./subcommand-options.ts";
import type { CreateTopicArguments, DeleteOptions } from "./topic-command.ts";
import type { UndeleteFlags } from "./undelete-command.ts";

const WITHOUT_SCHEMAS = "allow a name in another tenant, although the schemas of the records stay behind";

const TOPIC_EXAMPLES = `
Examples:
  weir topic list
  weir topic create orders --partitions 4 --config retention.ms=3d
  weir topic describe orders --output json
  weir topic add-partitions orders --total 8
  weir topic fork orders orders-test --at 2026-05-01T12:00:00Z
  weir topic empty orders --dry-run
  weir topic delete-key customers 42 --key-decoder int64
  weir topic delete orders --bootstrap-server broker1:9092,broker2:9092
  weir topic undelete orders

The flags of kafka-topics.sh work too: weir topic --create --topic orders --partitions 4`;

interface CreateFlags extends BrokerFlags, Omit<CreateTopicArguments, "name" | "configs"> {
  readonly config: readonly string[];
}

type ForkFlags = BrokerFlags & Pick<ForkArguments, "at" | "withGroup" | "config">;

export function addTopicSubcommands(program: Command, run: Run): void {
  const load = () => import("./topic-command.ts");
  const topic = program
    .command("topic")
    .description("list, create, describe, fork, empty, delete and undelete topics")
    .addHelpText("after", TOPIC_EXAMPLES);
  addRemote(topic, "list", "list topics with partitions, ids, records and cleanup policy")
    .option("--internal", "include internal topics", false)
    .addOption(new Option("--deleted", "list the deleted topics that can be undeleted, newest first").default(false).conflicts("internal"))
    .action((flags: BrokerFlags & { readonly internal: boolean; readonly deleted: boolean }) =>
      run(flags, async (session) =>
        flags.deleted
          ? (await import("./undelete-command.ts")).listDeletedTopics(session)
          : (await load()).listTopics(session, flags.internal),
      ),
    );
  addRemote(topic, "create <name>", "create a topic")
    .option("--partitions <count>", "number of partitions (default: num.partitions of the broker)", parseCount("--partitions"))
    .option(
      "--replication-factor <count>",
      "how many brokers are listed as replicas; nothing is copied to them",
      parseCount("--replication-factor"),
    )
    .option("--config <key=value>", "a setting of the topic; can be repeated", collect, [])
    .option("--if-not-exists", "do not fail if the topic exists", false)
    .option("--wait <duration>", "wait this long for a broker that is still starting, such as 60s", parseDuration("--wait", 0))
    .action((name: string, flags: CreateFlags) =>
      run(flags, async (session) => (await load()).createTopic(session, { ...flags, name, configs: flags.config })),
    );
  addRemote(topic, "describe [names...]", "show the writers, and each partition's leader and offsets (default: of all topics)").action(
    (names: readonly string[], flags: BrokerFlags) => run(flags, async (session) => (await load()).describeTopics(session, names)),
  );
  addRemote(topic, "fork <source> <name>", "create a topic that begins with the log of another one, without copying it")
    .option("--at <place>", "the fork point: latest, an offset, a time such as 2026-05-01T12:00:00Z or 03:00, or @MILLISECONDS", "latest")
    .option("--with-group <group>", "copy this group's committed offsets or start offsets of the source; can be repeated", collect, [])
    .option("--config <key=value>", "a setting of the new topic, instead of the source's; can be repeated", collect, [])
    .option("--without-schemas", WITHOUT_SCHEMAS)
    .action((source: string, name: string, flags: ForkFlags) =>
      run(flags, async (session) => (await import("./fork-command.ts")).forkTopic(session, { ...flags, source, name, isUncleaned: false })),
    );
  addRemote(topic, "restore-uncleaned <source> <name>", "fork a topic with the records that log compaction has removed recently")
    .option("--with-group <group>", "copy this group's committed offsets or start offsets of the source; can be repeated", collect, [])
    .option("--config <key=value>", "a setting of the new topic, which otherwise keeps all records; can be repeated", collect, [])
    .option("--without-schemas", WITHOUT_SCHEMAS)
    .action((source: string, name: string, flags: Omit<ForkFlags, "at">) =>
      run(flags, async (session) =>
        (await import("./fork-command.ts")).forkTopic(session, { ...flags, source, name, at: "latest", isUncleaned: true }),
      ),
    );
  addDeletionSubcommands(topic, run);
  addRecordDeletionSubcommands(topic, run);
  addRemote(topic, "add-partitions <name>", "increase the number of partitions")
    .requiredOption("--total <count>", "new number of partitions", parseCount("--total"))
    .action((name: string, flags: BrokerFlags & { readonly total: number }) =>
      run(flags, async (session) => (await load()).addPartitions(session, name, flags.total)),
    );
}

interface DeleteFlags extends BrokerFlags, DeleteOptions {
  readonly id?: string;
}

function addDeletionSubcommands(topic: Command, run: Run): void {
  addRemote(topic, "delete <names...>", "delete topics with all their records")
    .option("--if-exists", "do not fail if a topic does not exist", false)
    .option("--purge", "delete permanently; if no live topic has the name, remove the deleted one", false)
    .option("--accept-data-loss", "continue even if rows that exist only in an Iceberg table are lost for good", false)
    .addOption(new Option("--id <id>", "with --purge: remove only this deleted topic, and no live one").conflicts("ifExists"))
    .action((names: readonly string[], flags: DeleteFlags) => {
      const { id, purge } = flags;
      if (id === undefined) return run(flags, async (session) => (await import("./topic-command.ts")).deleteTopics(session, names, flags));
      if (!purge || names.length > 1) throw usage("--id needs --purge and one name", "write `weir topic delete NAME --purge --id ID`");
      return run(flags, async (session) => (await import("./undelete-command.ts")).purgeOne(session, names[0]!, id, flags.acceptDataLoss));
    });
  addRemote(topic, "undelete <name>", "restore a deleted topic, or the records that a shortened retention has deleted")
    .option("--as <name>", "name of the new topic (default: the old name)")
    .option("--replace", "delete a live topic of that name, even if it was not created automatically; it can be undeleted too")
    .option("--id <id>", "the topic id from `weir topic list --deleted` (default: the newest with that name)")
    .option("--config <key=value>", "a setting of the new topic, instead of the old one's; can be repeated", collect, [])
    .option("--without-schemas", WITHOUT_SCHEMAS)
    .action((source: string, flags: BrokerFlags & UndeleteFlags) =>
      run(flags, async (session) => (await import("./undelete-command.ts")).undelete(session, source, flags)),
    );
}

function addRecordDeletionSubcommands(topic: Command, run: Run): void {
  const load = () => import("./records/deletion-commands.ts");
  addRemote(topic, "empty <name>", "delete all records of a topic; this cannot be undone")
    .option("--dry-run", "only count the records", false)
    .option("--accept-data-loss", "do not prompt, and empty the topic even if it has an Iceberg table", false)
    .action((name: string, flags: BrokerFlags & DataLossFlags) =>
      run(flags, async (session) => (await load()).emptyTopic(session, name, flags)),
    );
  addRemote(topic, "delete-key <name> <key>", "write a tombstone to each partition that has the key")
    .addOption(
      new Option("--key-decoder <decoder>", "the encoding of the key; with schema, write the key as JSON")
        .choices([...PLAIN_DECODERS, "schema"])
        .default("text"),
    )
    .option("--dry-run", "only find the partitions", false)
    .option("--force", "write tombstones even if the topic is not compacted; they then remove no records", false)
    .action((name: string, key: string, flags: BrokerFlags & DeleteKeyOptions) =>
      run(
        flags,
        async (session) => (await load()).deleteKey(session, name, key, flags),
        flags.keyDecoder === "schema" ? "needed" : undefined,
      ),
    );
}

const CONFIG_EXAMPLES = `
Examples:
  weir config describe topic orders             settings that are not the default
  weir config describe broker 1 --all
  weir config set topic orders retention.ms=3d retention.bytes=50GB --dry-run
  weir config set topic orders retention.ms=86400000 cleanup.policy=delete
  weir config unset topic orders retention.ms   back to the default
  weir config set broker all log.retention.ms=86400000
  weir config set group billing consumer.session.timeout.ms=50000

The flags of kafka-configs.sh work too.`;

const FEATURE_EXAMPLES = `
Examples:
  weir features describe
  weir features upgrade --latest                   after all brokers are upgraded
  weir features upgrade group.version=1 --dry-run  check whether it is allowed
  weir features downgrade group.version=0          disable the consumer protocol

The flags of kafka-features.sh work too.`;

export function addConfigSubcommands(program: Command, run: Run): void {
  const config = program
    .command("config")
    .description("show and change settings of topics, brokers and groups")
    .addHelpText("after", CONFIG_EXAMPLES);
  addRemote(config, "describe <kind> <name>", "show settings; <kind> is topic, broker or group; `broker all` is the default of all brokers")
    .option("--all", "include defaults", false)
    .action((kind: string, name: string, flags: BrokerFlags & { readonly all: boolean }) =>
      run(flags, async (session) => (await import("./config-command.ts")).describeConfig(session, kind, name, flags.all)),
    );
  const dryRun = "check the change and count the records that it deletes, without making it";
  const acceptLoss = "do not prompt before a change that deletes records; required to shorten a table's retention";

  addRemote(config, "set <kind> <name> <settings...>", "set KEY=VALUE without a restart; durations and sizes take units")
    .option("--dry-run", dryRun, false)
    .option("--accept-data-loss", acceptLoss, false)
    .action((kind: string, name: string, settings: readonly string[], flags: BrokerFlags & DataLossFlags) =>
      run(flags, async (session) => (await import("./config-command.ts")).setConfigs(session, { ...flags, kind, name }, settings)),
    );
  addRemote(config, "unset <kind> <name> <keys...>", "reset settings to their defaults")
    .option("--dry-run", dryRun, false)
    .option("--accept-data-loss", acceptLoss, false)
    .action((kind: string, name: string, keys: readonly string[], flags: BrokerFlags & DataLossFlags) =>
      run(flags, async (session) => (await import("./config-command.ts")).unsetConfigs(session, { ...flags, kind, name }, keys)),
    );
}

export function addFeatureSubcommands(program: Command, run: Run): void {
  const load = () => import("./features-command.ts");
  const features = program
    .command("features")
    .description("show and change the feature levels of the cluster")
    .addHelpText("after", FEATURE_EXAMPLES);
  addRemote(features, "describe", "show the levels of the features and the cluster format, and those that the broker supports").action(
    (flags: BrokerFlags) => run(flags, async (session) => (await load()).describeFeatures(session)),
  );
  addRemote(features, "upgrade [levels...]", "raise feature levels atomically, given as FEATURE=LEVEL; takes effect without a restart")
    .option("--latest", "raise every feature to the highest level that the broker supports", false)
    .option("--dry-run", "only check whether the change is allowed", false)
    .action((levels: readonly string[], flags: BrokerFlags & { readonly dryRun: boolean; readonly latest: boolean }) => {
      if (levels.length > 0 === flags.latest)
        throw usage("the new levels are not clear", "write FEATURE=LEVEL for each feature, or --latest for all");
      return run(flags, async (session) =>
        (await load()).changeFeatures(session, flags.latest ? "latest" : levels, "upgrade", flags.dryRun),
      );
    });
  addRemote(features, "downgrade <levels...>", "lower feature levels atomically, given as FEATURE=LEVEL; level 0 disables a feature")
    .option("--unsafe", "allow a downgrade that can lose data (never for metadata.version)", false)
    .option("--dry-run", "only check whether the change is allowed", false)
    .action((levels: readonly string[], flags: BrokerFlags & { readonly dryRun: boolean; readonly unsafe: boolean }) =>
      run(flags, async (session) =>
        (await load()).changeFeatures(session, levels, flags.unsafe ? "unsafe downgrade" : "downgrade", flags.dryRun),
      ),
    );
}

const CLUSTER_EXAMPLES = `
Examples:
  weir cluster                                  brokers, features, and what needs attention
  weir cluster brokers                          state, partitions and WAL of each broker
  weir cluster checklist --backup s3://vault/w  whether it is ready for production
  weir cluster events --broker 3                its starts, stops, failures and failovers
  weir cluster report                           one file for a bug report
  weir cluster profile --broker 2 --seconds 10  where it spends its CPU time
  weir cluster move orders --to 2               move all partitions of a topic
  weir cluster move orders:0,3 billing --to 2
  weir cluster drain 1                          move all partitions of a broker away
  weir cluster drain 1 --keep-empty             and give it no others until "weir cluster undrain 1"
  weir cluster balance --explain                the load of each broker, and why partitions move or stay

The commands wait until the partitions have moved. Producers and consumers follow by themselves.`;

const CHECKLIST_NOTES = `
It changes nothing, and needs DESCRIBE, DESCRIBE_CONFIGS and ALTER on the cluster. docs/production.md explains each row.
The exit code is 1 if a check failed or is unknown. Warnings do not change it.`;

function addChecklist(cluster: Command, run: Run): void {
  addRemote(cluster, "checklist", "check whether the cluster is ready for production: zones, WALs, TLS, logins, ACLs and backup")
    .option("--backup <url>", "the cluster's backup; without it, the checks of the backup are unknown")
    .option("--profile <name>", "the AWS profile for the backup's bucket")
    .option("--timeout <duration>", "how long to wait for the brokers, and then for the backup", parseDuration("--timeout", 1_000), 30_000)
    .addHelpText("after", CHECKLIST_NOTES)
    .action((flags: BrokerFlags & ChecklistOptions) => {
      if (flags.profile !== undefined && flags.backup === undefined) throw usage("--profile needs a backup", "name it with --backup");
      return run(flags, async (session) => (await import("../checklist/checklist-command.ts")).runChecklist(session, flags));
    });
}

const SILENCE_NOTES = `
Examples:
  weir cluster silence                                    list the silenced findings
  weir cluster silence group-stuck --group billing
  weir cluster silence topic-old-timestamps --client-id backfill
  weir cluster silence group-stuck --group billing --undo

It changes the setting findings.silenced, and needs DESCRIBE_CONFIGS and ALTER_CONFIGS on the cluster.
\`weir cluster clients --output json\` shows the code of each finding.`;

function addSilence(cluster: Command, run: Run): void {
  addRemote(cluster, "silence [code]", "stop reporting one kind of finding for a group or an application")
    .option("--group <id>", "the group")
    .option("--client-id <id>", "the application's client id; this applies to all users")
    .option("--undo", "report the finding again", false)
    .addHelpText("after", SILENCE_NOTES)
    .action(
      (code: string | undefined, flags: BrokerFlags & { readonly group?: string; readonly clientId?: string; readonly undo: boolean }) => {
        const { group, clientId, undo } = flags;
        const [name, command] = [group ?? clientId, () => import("./clients/silence-command.ts")];
        if (code === undefined && name === undefined && !undo)
          return run(flags, async (session) => (await command()).listSilences(session));
        if (code === undefined || name === undefined || (group !== undefined && clientId !== undefined))
          throw usage(
            "a silence needs a code, and either --group or --client-id",
            "for example: weir cluster silence group-stuck --group billing",
          );
        const silence = { code, scope: group === undefined ? "application" : "group", name } as const;
        return run(flags, async (session) => (await command()).changeSilence(session, silence, undo));
      },
    );
}

export function addClusterSubcommands(program: Command, run: Run): void {
  const cluster = program
    .command("cluster")
    .description("show the cluster, its brokers and clients, and move partitions")
    .addHelpText("after", CLUSTER_EXAMPLES);
  withBrokerOptions(
    cluster.command("describe", { isDefault: true }).description("show brokers, features, health and what needs attention (the default)"),
  ).action((flags: BrokerFlags) => run(flags, async (session) => (await import("./cluster-command.ts")).describeCluster(session)));
  addRemote(cluster, "brokers", "show state, partitions and WAL of each broker, and which failures the WAL survives")
    .option(
      "--wide",
      "also show where each WAL is and why, and SINCE, COMMIT, BUSY (of each event loop) and RELAYS; later releases may add more columns",
      false,
    )
    .option("--by-machine", "list the brokers of each machine together, after a first column MACHINE", false)
    .action((flags: BrokerFlags & BrokersOptions) =>
      run(flags, async (session) => (await import("./cluster-command.ts")).listBrokers(session, flags)),
    );
  addChecklist(cluster, run);
  addRemote(cluster, "clients", "show the applications that use the cluster, their errors and findings, and what to change")
    .option("--user <name>", "only the applications of this user")
    .option("--client-id <id>", "only the applications with this client id")
    .option("--topic <name>", "only the applications that use this topic, or got an error for it")
    .option("--problems", "only the applications with findings, or with errors in the last hour", false)
    .option("--detail", "show everything about each application, also its topics, groups and routine errors", false)
    .option("--all", "also show Weir's own command line and console", false)
    .action((flags: BrokerFlags & ClientsOptions) =>
      run(flags, async (session) => (await import("./clients/clients-command.ts")).listClients(session, flags)),
    );
  addSilence(cluster, run);
  addRemote(cluster, "events", "show broker events: starts, stops, failures and failovers")
    .option("--last <count>", "how many of the newest events to show", parseNumber("--last"), 50)
    .option("--broker <id>", "only the events of this broker", parseNumber("--broker"))
    .action((flags: BrokerFlags & { readonly last: number; readonly broker?: number }) =>
      run(flags, async (session) => (await import("./events-command.ts")).listEvents(session, { limit: flags.last, broker: flags.broker })),
    );
  addRemote(cluster, "report [file]", "write one file for a bug report, without secrets and records (default: weir-report-TIME.json)")
    .option("--timeout <duration>", "how long to wait; a part that is later is named as missing", parseDuration("--timeout", 1_000), 30_000)
    .action((file: string | undefined, flags: BrokerFlags & { readonly timeout: number }) =>
      run(flags, async (session) => (await import("./report-command.ts")).writeReport(session, file, flags.timeout)),
    );
  addRemote(cluster, "profile", "take a CPU profile of a running broker, and show its busiest functions")
    .requiredOption("--broker <id>", "node.id of the broker", parseNumber("--broker"))
    .option("--seconds <count>", "for how long to sample, at most 60", parseCount("--seconds"), 10)
    .option("--file <path>", "where to write the profile (default: weir-broker-ID-TIME.cpuprofile)")
    .action((flags: BrokerFlags & { readonly broker: number; readonly seconds: number; readonly file?: string }) =>
      run(flags, async (session) => (await import("./profile/profile-command.ts")).profileBroker(session, flags)),
    );
  addRemote(cluster, "forget <id>", "remove a stopped or failed broker from the broker list, and clear its warning").action(
    (id: string, flags: BrokerFlags) =>
      run(flags, async (session) => (await import("./events-command.ts")).forgetLeftBroker(session, parseNumber("<id>")(id))),
  );
  addRemote(cluster, "cost", "show what the object store and the traffic between zones cost, per GB and month, and by topic")
    .addOption(new Option("--by <rows>", "one row for each topic, or for each tenant").choices(["topic", "tenant"]).default("topic"))
    .action((flags: BrokerFlags & { readonly by: string }) =>
      run(flags, async (session) => {
        const { showCost, showTenantCosts } = await import("./cost/cost-command.ts");
        return flags.by === "tenant" ? showTenantCosts(session) : showCost(session);
      }),
    );
  addRemote(cluster, "move <partitions...>", "move partitions, given as TOPIC or TOPIC:PARTITION,..., to another broker")
    .requiredOption("--to <id>", "node.id of the new leader", parseNumber("--to"))
    .action((names: readonly string[], flags: BrokerFlags & { readonly to: number }) =>
      run(flags, async (session) => (await import("./move-command.ts")).movePartitions(session, names, flags.to)),
    );
  addRemote(cluster, "drain <id>", "move all partitions of a broker to the others")
    .option("--keep-empty", "also move WAL replicas away, and cordon the broker until undrain or its restart", false)
    .option("--machine", "drain all brokers of that broker's machine; implies --keep-empty", false)
    .action((id: string, flags: BrokerFlags & { readonly keepEmpty: boolean; readonly machine: boolean }) =>
      run(flags, async (session) => {
        const { drainBroker, drainMachine } = await import("./move-command.ts");
        const nodeId = parseNumber("<id>")(id);
        return flags.machine ? drainMachine(session, nodeId) : drainBroker(session, nodeId, flags.keepEmpty);
      }),
    );
  addRemote(cluster, "undrain <id>", "uncordon a drained or unhealthy broker, so that it receives partitions again")
    .option("--machine", "uncordon all brokers of that broker's machine", false)
    .action((id: string, flags: BrokerFlags & { readonly machine: boolean }) =>
      run(flags, async (session) => {
        const { undrainBroker, undrainMachine } = await import("./balance-command.ts");
        return (flags.machine ? undrainMachine : undrainBroker)(session, parseNumber("<id>")(id));
      }),
    );
  addRemote(cluster, "balance", "show the load and utilization of each broker, and how many brokers are needed")
    .option("--explain", "also show the next round of moves, and the rules that prevent moves", false)
    .action((flags: BrokerFlags & { readonly explain: boolean }) =>
      run(flags, async (session) => (await import("./balance-command.ts")).showBalance(session, flags.explain)),
    );
}

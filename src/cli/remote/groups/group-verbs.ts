/** `weir group` and `weir transaction`: their options and help. What the verbs do is loaded when one is run. */
import type { Command } from "commander";
import { invalidValue } from "../../../base/trouble.ts";
import type { BrokerFlags } from "../broker-session.ts";
import { collect, type Finish, makeRunner, parseNumber, withBrokerOptions } from "../verb-options.ts";
import type { TransactionPlace } from "./transaction-command.ts";

const GROUP_EXAMPLES = `
Examples:
  weir group list
  weir group describe billing                   offsets and lag of each partition, and what holds it
  weir group describe billing --members         current and target assignment of each member
  weir group describe billing --output json | jq '[.partitions[].lag] | add'
  weir group reset billing --to 2026-05-01T12:00:00Z --dry-run
  weir group reset workers --to beginning --topic jobs:0,1
  weir group delete billing

The flags of kafka-consumer-groups.sh work too, except for resetting offsets.`;

export function addGroupVerbs(program: Command, finish: Finish): void {
  const run = makeRunner(finish);
  const group = program
    .command("group")
    .description("list, describe, reset, delete consumer groups, share groups and streams groups")
    .addHelpText("after", GROUP_EXAMPLES);
  withBrokerOptions(group.command("list").description("list groups with their states and lag")).action((flags: BrokerFlags) =>
    run(flags, async (session) => (await import("./group-command.ts")).listGroups(session)),
  );
  withBrokerOptions(
    group
      .command("describe <group>")
      .description("show committed offsets or start offsets and lag, or the members")
      .option("--members", "show current and target assignment of each member instead of offsets; --output json has both"),
  ).action((groupId: string, flags: BrokerFlags & { readonly members?: boolean }) =>
    run(flags, async (session) =>
      (await import("./group-command.ts")).describeGroup(session, groupId, { members: flags.members === true }),
    ),
  );
  withBrokerOptions(group.command("reset <group>").description("set the offsets of a group that has no members"))
    .requiredOption("--to <place>", "beginning, latest, an offset, a time such as 2026-05-01T12:00:00Z, or @MILLISECONDS")
    .option(
      "--topic <topic>",
      "TOPIC or TOPIC:PARTITION,...; can be repeated (default: the group's topics; of a streams group its input topics)",
      collect,
      [],
    )
    .option("--dry-run", "show the new offsets, without a change", false)
    .action((group: string, flags: BrokerFlags & { readonly to: string; readonly topic: readonly string[]; readonly dryRun: boolean }) =>
      run(flags, async (session) =>
        (await import("./reset-command.ts")).resetGroup(session, { group, to: flags.to, topics: flags.topic, isDryRun: flags.dryRun }),
      ),
    );
  withBrokerOptions(group.command("delete <groups...>").description("delete groups that have no members, and their offsets")).action(
    (groupIds: readonly string[], flags: BrokerFlags) =>
      run(flags, async (session) => (await import("./group-command.ts")).deleteGroups(session, groupIds)),
  );
}

const TRANSACTION_EXAMPLES = `
Examples:
  weir transaction list --topic orders
  weir transaction abort --topic orders --partition 0 --offset 1200

An abort discards the records of the transaction in all its partitions, and fences its producer. It needs WRITE on the transactional id.
A hanging transaction, which no coordinator knows, is aborted only in the named partition. That needs ALTER on the cluster.`;

function parseOffset(text: string): number {
  if (/^\d+$/.test(text) && Number.isSafeInteger(Number(text))) return Number(text);
  throw invalidValue("--offset", text, "use the first offset that weir transaction list shows");
}

export function addTransactionVerbs(program: Command, finish: Finish): void {
  const run = makeRunner(finish);
  const load = () => import("./transaction-command.ts");
  const transaction = program
    .command("transaction")
    .description("list and abort open transactions")
    .addHelpText("after", TRANSACTION_EXAMPLES);
  withBrokerOptions(transaction.command("list").description("list the transactions that are open in partitions"))
    .option("--topic <topic>", "only those of this topic")
    .action((flags: BrokerFlags & { readonly topic?: string }) =>
      run(flags, async (session) => (await load()).listTransactions(session, flags.topic)),
    );
  withBrokerOptions(transaction.command("abort").description("abort the open transaction that begins at an offset"))
    .requiredOption("--topic <topic>", "a topic that it has written to")
    .requiredOption("--partition <number>", "a partition that it has written to", parseNumber("--partition"))
    .requiredOption("--offset <offset>", "its first offset there", parseOffset)
    .option("--dry-run", "show the transaction, without a change", false)
    .action((flags: BrokerFlags & TransactionPlace & { readonly dryRun: boolean }) =>
      run(flags, async (session) => (await load()).abortOpenTransaction(session, flags, flags.dryRun)),
    );
}

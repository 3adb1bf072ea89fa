/** `weir acl`: its options and help. An implementation is loaded only when it runs. */
import type { Command } from "commander";
import { ROLES } from "../../../client/admin/roles.ts";
import type { BrokerFlags } from "../broker-session.ts";
import { addRemote, collect, type Run, withBrokerOptions } from "../subcommand-options.ts";
import type { AclWords } from "./acl-command.ts";
import type { RoleWords } from "./role-command.ts";

const ACL_EXAMPLES = `
Examples:
  weir acl grant consumer --user billing --topic orders --group billing
  weir acl grant producer --user shop --topic-prefix orders-
  weir acl grant operator --user carol
  weir acl grant viewer --user Group:developers   a group of tokens or of single sign-on
  weir acl grant consumer --user pay.app --topic shop.orders   shares it with another tenant
  weir acl roles
  weir acl revoke consumer --user billing
  weir acl add --deny-principal User:bob --operation Read --topic salaries
  weir acl list --topic orders --resource-pattern-type match   all that apply to the topic
  weir acl remove --topic orders --allow-principal User:billing --operation Read

The brokers need super.users, which turns ACLs on. The flags of kafka-acls.sh work too.`;

/** Adds the resource options of kafka-acls.sh. */
function withResourceOptions(command: Command): Command {
  return withBrokerOptions(command)
    .option("--topic <name>", "a topic; every resource option can be repeated", collect, [])
    .option("--group <name>", "a consumer group", collect, [])
    .option("--cluster", "the cluster", false)
    .option("--transactional-id <id>", "a transactional id", collect, [])
    .option("--delegation-token <id>", "a delegation token", collect, [])
    .option("--user-principal <principal>", "a user, for operations on tokens", collect, [])
    .option("--resource-pattern-type <type>", "literal or prefixed; list and remove also accept match and any", "literal");
}

function withRuleOptions(command: Command): Command {
  return withResourceOptions(command)
    .option("--allow-principal <principal>", "the user to allow, as User:NAME or Group:NAME; User:* is everybody", collect, [])
    .option("--deny-principal <principal>", "the user or group to deny; this overrides every ACL that allows", collect, [])
    .option("--allow-host <address>", "only from this IP address or network (default: from everywhere)", collect, [])
    .option("--deny-host <address>", "only from this IP address or network (default: from everywhere)", collect, [])
    .option("--operation <name>", "Read, Write, Describe, ...; can be repeated (default: All)", collect, [])
    .option("--producer", "the operations that a producer needs, instead of --operation", false)
    .option("--consumer", "the operations that a consumer needs, instead of --operation", false)
    .option("--idempotent", "with --producer: also for brokers before Kafka 2.8", false);
}

const ROLES_HELP = `
Roles:
${Object.entries(ROLES)
  .reverse()
  .map(([name, { summary }]) => `  ${name.padEnd(10)} ${summary}`)
  .join("\n")}

viewer and operator are for the whole cluster, or for the topics and groups that are named.`;

function withGrantOptions(command: Command): Command {
  return withScopeOptions(
    withBrokerOptions(command).option("--user <name>", "the user, or Group:NAME; this and the other options can be repeated", collect, []),
  );
}

/** Adds the options that limit a role to some resources. */
export function withScopeOptions(command: Command): Command {
  return command
    .option("--topic <name>", "a topic; '*' is all", collect, [])
    .option("--topic-prefix <prefix>", "all topics with this prefix", collect, [])
    .option("--group <name>", "a consumer group; '*' is all", collect, [])
    .option("--group-prefix <prefix>", "all groups with this prefix", collect, [])
    .option("--transactional-id <id>", "a transactional id; '*' is all", collect, [])
    .option("--transactional-id-prefix <prefix>", "all transactional ids with this prefix", collect, []);
}

export function addAclSubcommands(program: Command, run: Run): void {
  const acl = program.command("acl").description("manage ACLs and roles").addHelpText("after", ACL_EXAMPLES);
  withGrantOptions(acl.command("grant <role>").description("give a user the ACLs of a role"))
    .addHelpText("after", ROLES_HELP)
    .action((role: string, flags: BrokerFlags & RoleWords) =>
      run(flags, async (session) => (await import("./role-command.ts")).grantRole(session, role, flags)),
    );
  withGrantOptions(acl.command("revoke <role>").description("remove a role from a user, on the named resources or on all")).action(
    (role: string, flags: BrokerFlags & RoleWords) =>
      run(flags, async (session) => (await import("./role-command.ts")).revokeRole(session, role, flags)),
  );
  addRemote(acl, "roles", "list the roles of users")
    .option("--user <name>", "only the roles of this user or Group:NAME; can be repeated", collect, [])
    .action((flags: BrokerFlags & RoleWords) =>
      run(flags, async (session) => (await import("./role-command.ts")).showRoles(session, flags)),
    );
  withRuleOptions(acl.command("add").description("allow or deny operations on resources"))
    .option("--as-typed", "keep the spaces around names, and add it although it looks mistyped", false)
    .action((flags: BrokerFlags & AclWords & { readonly asTyped: boolean }) =>
      run(flags, async (session) => (await import("./acl-command.ts")).addAcls(session, flags)),
    );
  withResourceOptions(acl.command("list").description("list ACLs (default: all)"))
    .option("--principal <principal>", "only the ACLs of this user or group; can be repeated", collect, [])
    .action((flags: BrokerFlags & AclWords & { readonly principal: readonly string[] }) =>
      run(flags, async (session) => (await import("./acl-command.ts")).showAcls(session, flags, flags.principal)),
    );
  withRuleOptions(acl.command("remove").description("remove the matching ACLs, or all ACLs of the named resources")).action(
    (flags: BrokerFlags & AclWords) => run(flags, async (session) => (await import("./acl-command.ts")).removeAcls(session, flags)),
  );
}

/** The options and the help of `weir tenant`. */
import type { Command } from "commander";
import type { BrokerFlags } from "../broker-session.ts";
import { addRemote, collect, type Run, withBrokerOptions } from "../subcommand-options.ts";
import type { TenantFlags } from "./tenant-command.ts";

const EXAMPLES = `
Examples:
  weir tenant create shop --admin shop.alice --partitions 500 --produce-rate 20MiB
  weir user create shop.alice
  weir tenant list`;

function withSettings(command: Command): Command {
  return withBrokerOptions(command)
    .option("--admin <principal>", "an administrator, such as shop.alice or Group:shop-admins; can be repeated", collect, [])
    .option("--partitions <count>", "the maximum number of partitions in all its topics, or none")
    .option("--produce-rate <bytes>", "bytes per second that the tenant may send to each broker, or none")
    .option("--fetch-rate <bytes>", "bytes per second that the tenant may read from each broker, or none")
    .option("--request-percentage <percent>", "its share of each broker's request time, or none")
    .option("--connections <count>", "the maximum number of its connections to each broker, or none")
    .option(
      "--group <name>",
      "a group of single sign-on, or PREFIX*, to which its administrators may grant roles; can be repeated",
      collect,
      [],
    )
    .option("--client <id>", "an OAuth client, or PREFIX*, whose service account becomes a member; can be repeated", collect, []);
}

export function addTenantSubcommands(program: Command, run: Run): void {
  const load = () => import("./tenant-command.ts");
  const tenant = program.command("tenant").description("create, list, change, close and delete tenants").addHelpText("after", EXAMPLES);
  withSettings(tenant.command("create <name>").description("create a tenant, which owns all names that begin with NAME and a dot"))
    .option("--adopt", "take over the topics, groups and subjects that have the prefix already", false)
    .option("--dry-run", "only list what would be adopted, and each conflict", false)
    .option("--accept-conflicts", "adopt although that changes the meaning of a stored name or pattern", false)
    .action((name: string, flags: BrokerFlags & TenantFlags) =>
      run(flags, async (session) => (await load()).createTenant(session, name, flags)),
    );
  addRemote(tenant, "list", "list tenants with their usage and limits").action((flags: BrokerFlags) =>
    run(flags, async (session) => (await load()).requestTenants(session, { verb: "list" })),
  );
  withSettings(tenant.command("set <name>").description("change the limits, administrators, groups and clients of a tenant"))
    .option("--remove-admin <principal>", "remove this administrator; can be repeated", collect, [])
    .option("--remove-group <name>", "remove this group, whose ACLs stay; can be repeated", collect, [])
    .option("--remove-client <id>", "remove this OAuth client, which becomes an ordinary user; can be repeated", collect, [])
    .action((name: string, flags: BrokerFlags & TenantFlags) =>
      run(flags, async (session) => (await load()).setTenant(session, name, flags)),
    );
  addRemote(tenant, "delete <name>", "delete an empty tenant; its name stays reserved")
    .option("--release-name", "free the name, also of a deleted tenant; its certificates and tokens become those of ordinary users", false)
    .action((name: string, flags: BrokerFlags & { readonly releaseName: boolean }) =>
      run(flags, async (session) => (await load()).deleteTenant(session, name, flags.releaseName)),
    );
  for (const [verb, description] of [
    ["close", "disconnect and lock out a tenant's users; its data and its name stay"],
    ["reopen", "let the users of a closed tenant authenticate again"],
  ] as const) {
    addRemote(tenant, `${verb} <name>`, description).action((name: string, flags: BrokerFlags) =>
      run(flags, async (session) =>
        (await load()).requestTenants(session, { verb: "set", name, settings: { isClosed: verb === "close" } }),
      ),
    );
  }
}

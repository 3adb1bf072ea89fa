/** Defines the options and help texts of `weir user`. The code of a subcommand is loaded only when that subcommand runs. */
import { type Command, Option } from "commander";
import { usage } from "../../../base/trouble.ts";
import type { BrokerFlags } from "../broker-session.ts";
import { addRemote, collect, parseCount, type Run, withBrokerOptions } from "../subcommand-options.ts";
import { withScopeOptions } from "./acl-subcommands.ts";
import type { Creation, PasswordRequest, Removal } from "./user-command.ts";

const USER_EXAMPLES = `
Examples:
  weir user create billing                      asks for the password
  weir user create billing --generate           prints a random password, once
  weir user create shop --role producer --topic orders --client-file shop.properties
  weir user set-password billing --password-file billing.password
  weir user list
  weir user delete billing

Clients authenticate with SCRAM-SHA-256, SCRAM-SHA-512 or PLAIN. \`weir acl grant\` gives a user its permissions.`;

function refusePassword(): never {
  throw usage(
    "a password on the command line can be read by everybody on this machine",
    "use --password-file, or pipe it into the command",
  );
}

function withPasswordOptions(command: Command): Command {
  return withBrokerOptions(command)
    .option("--password-file <file>", "a file with the password, or - for stdin (default: ask on a terminal, or read stdin)")
    .addOption(new Option("--generate", "make a random password, and print it").default(false).conflicts("passwordFile"))
    .addOption(new Option("--password [text]").argParser(refusePassword).preset("").hideHelp())
    .option(
      "--mechanism <name>",
      "SCRAM-SHA-256 or SCRAM-SHA-512; can be repeated (default: both, or those that the user has)",
      collect,
      [],
    )
    .option("--iterations <count>", "rounds of hashing, 4096 to 16384 (default: 4096, or as before)", parseCount("--iterations"))
    .allowExcessArguments()
    .hook("preAction", ({ args }) => {
      // Commander's own error for an excess argument would print it, and it may be a password.
      if (args.length > 1) throw usage("the command takes one name and no password", "use --password-file, or pipe the password into it");
    });
}

export function addUserSubcommands(program: Command, run: Run): void {
  const load = () => import("./user-command.ts");
  const user = program
    .command("user")
    .description("list, create and delete users, and set their passwords")
    .addHelpText("after", USER_EXAMPLES);
  addRemote(user, "list", "list the users that have a password, with their roles").action((flags: BrokerFlags) =>
    run(flags, async (session) => (await load()).listUsers(session)),
  );
  const create = withPasswordOptions(user.command("create <name>").description("create a user with a password"))
    .option("--if-not-exists", "do not fail if the user exists; its password stays", false)
    .option(
      "--client-file <file>",
      "write the user's client settings to this new file; its password is random, unless --password-file is given",
    )
    .option("--role <role>", "grant a role, as `weir acl grant` does; this and the next options can be repeated", collect, []);
  withScopeOptions(create).action((name: string, flags: BrokerFlags & Creation) =>
    run(flags, async (session) => (await load()).createUser(session, name, flags)),
  );
  withPasswordOptions(
    user.command("set-password <name>").description("change a password, and name the clients that still use the old one"),
  ).action((name: string, flags: BrokerFlags & PasswordRequest) =>
    run(flags, async (session) => (await load()).changePassword(session, name, flags)),
  );
  addRemote(user, "delete <names...>", "delete users, and end their connections and tokens; ACLs stay")
    .option("--if-exists", "do not fail if a user does not exist", false)
    .option("--force", "also delete the user that this command authenticates as", false)
    .action((names: readonly string[], flags: BrokerFlags & Removal) =>
      run(flags, async (session) => (await load()).deleteUsers(session, names, flags)),
    );
}

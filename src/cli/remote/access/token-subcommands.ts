/** `weir token`: its options and help. An implementation is loaded only when it runs. */
import type { Command } from "commander";
import type { BrokerFlags } from "../broker-session.ts";
import { addRemote, collect, parseDuration, type Run } from "../subcommand-options.ts";
import type { TokenRequest } from "./token-command.ts";

const TOKEN_EXAMPLES = `
Examples:
  weir token create --renewer-principal User:scheduler
  weir token list --owner-principal User:billing
  weir token renew ID
  weir token remove ID

A client authenticates with the id as its user name and the HMAC as its password. The brokers need delegation.token.secret.key.`;

/** Parses a duration, or Kafka's -1 for the broker's default. */
const parsePeriod = (name: string) => (text: string) => (text === "-1" ? -1 : parseDuration(name, 1)(text));

export function addTokenSubcommands(program: Command, run: Run): void {
  const load = () => import("./token-command.ts");
  const token = program
    .command("token")
    .description("create, list, renew and remove delegation tokens")
    .addHelpText("after", TOKEN_EXAMPLES);
  addRemote(token, "create", "create a token that lets clients authenticate as its owner")
    .option("--owner-principal <principal>", "the token's owner, as User:NAME (default: yours)", collect, [])
    .option("--renewer-principal <principal>", "who can renew and remove it besides the owner; can be repeated", collect, [])
    .option(
      "--max-life-time-period <duration>",
      "its maximum lifetime, including renewals (default: the broker's setting)",
      parsePeriod("--max-life-time-period"),
    )
    .action((flags: BrokerFlags & TokenRequest) => run(flags, async (session) => (await load()).createToken(session, flags)));
  addRemote(token, "list", "list tokens that you own, have requested, can renew, or may describe")
    .option("--owner-principal <principal>", "only the tokens of this user; can be repeated", collect, [])
    .action((flags: BrokerFlags & TokenRequest) => run(flags, async (session) => (await load()).listTokens(session, flags.ownerPrincipal)));
  addRemote(token, "renew <id>", "set a new expiry time for a token")
    .option("--renew-time-period <duration>", "how long from now (default: the broker's setting)", parsePeriod("--renew-time-period"))
    .action((id: string, flags: BrokerFlags & { readonly renewTimePeriod?: number }) =>
      run(flags, async (session) => (await load()).renewToken(session, id, flags.renewTimePeriod)),
    );
  addRemote(token, "remove <id>", "remove a token and close its connections").action((id: string, flags: BrokerFlags) =>
    run(flags, async (session) => (await load()).removeToken(session, id)),
  );
}

/** Options and value parsers that several subcommands share. */
import { type Command, Option } from "commander";
import { invalidValue } from "../../base/trouble.ts";
import { findNumberDoubt, parseAmount } from "../../base/units.ts";
import type { BrokerFlags, RegistryUse, Subcommand } from "./broker-session.ts";

export type Finish = (exitCode: number) => void;
/**
 * Connects to the cluster, and runs the subcommand `work`. `use` says how it uses a schema registry. `ownKeys` names the client properties
 * that the subcommand interprets itself, such as `linger.ms`.
 */
export type Run = (flags: BrokerFlags, work: Subcommand, use?: RegistryUse, ownKeys?: readonly string[]) => Promise<void>;

export interface ConfigFlags {
  readonly config?: string;
  readonly override: readonly string[];
}

export interface DataLossFlags {
  readonly dryRun: boolean;
  readonly acceptDataLoss: boolean;
}

/**
 * The longest duration that a command-line option accepts, in milliseconds. Added to the current time, it is still a safe JavaScript
 * integer.
 */
const LONGEST_MS = 10 ** 15;

export const collect = (value: string, previous: readonly string[]): readonly string[] => [...previous, value];

export const withOutputOption = (command: Command): Command => command.option("--output <form>", "table or json", "table");

/** Adds the options of the subcommands that read a broker's configuration as `weir start` does. */
export function withConfigOptions(command: Command, whose = "a broker of the cluster"): Command {
  return command
    .option("--config <file>", `the properties file of ${whose}`)
    .option("--override <key=value>", "override one setting; can be repeated", collect, []);
}

export const toStartOptions = ({ config, override }: ConfigFlags) => ({ configFile: config, overrides: override, inMemory: false });

export const inheritOption = (): Option =>
  new Option("--inherit", "read the settings of the parent process from stdin").conflicts(["config", "memory", "addScram"]).hideHelp();

/** Adds a subcommand that connects to a broker. */
export const addRemote = (parent: Command, usage: string, description: string): Command =>
  withBrokerOptions(parent.command(usage).description(description));

export function withBrokerOptions(command: Command, outputForms = "table or json"): Command {
  return command
    .option("--bootstrap-server <host:port,...>", "brokers to connect to first (default: 127.0.0.1:9092, or bootstrap.servers of the file)")
    .option(
      "--command-config <file>",
      "a properties file for the client: security.protocol, ssl.*, sasl.*, ... (default: $WEIR_COMMAND_CONFIG)",
    )
    .option("--command-property <key=value>", "set one client property; can be repeated", collect, [])
    .option("--output <form>", outputForms, "table");
}

export function parseCount(name: string): (text: string) => number {
  return (text) => {
    if (/^[1-9]\d{0,8}$/.test(text)) return Number(text);
    throw invalidValue(name, text, "use an integer of at least 1");
  };
}

export function parseOneOf<const Word extends string>(name: string, words: readonly Word[]): (text: string) => Word {
  return (text) => {
    if (words.includes(text as Word)) return text as Word;
    throw invalidValue(name, text, `use ${words.slice(0, -1).join(", ")} or ${words.at(-1)}`);
  };
}

/** Parses a duration such as "1500" or "10min" into milliseconds. A small number needs a unit, unless the option's name has one. */
export function parseDuration(name: string, leastMs: number): (text: string) => number {
  return (text) => {
    const doubt = name.endsWith("-ms") ? undefined : findNumberDoubt(text, "ms");
    if (doubt !== undefined) throw invalidValue(name, text, doubt);
    const amount = parseAmount(text, "ms");
    if ("problem" in amount) throw invalidValue(name, text, amount.problem);
    if (amount.value < leastMs || amount.value > LONGEST_MS) throw invalidValue(name, text, `use ${leastMs} to ${LONGEST_MS} ms`);
    return Number(amount.value);
  };
}

export function makeRunner(finish: Finish): Run {
  return async (flags, work, use, ownKeys) => finish(await (await import("./broker-session.ts")).withBroker(flags, work, use, ownKeys));
}

export function parseNumber(name: string): (text: string) => number {
  return (text) => {
    if (/^\d{1,9}$/.test(text)) return Number(text);
    throw invalidValue(name, text, "use an integer of at least 0");
  };
}

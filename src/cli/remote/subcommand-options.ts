/** What the declarations of the subcommands that talk to a broker share. */
import type { Command } from "commander";
import { invalidValue } from "../../base/trouble.ts";
import { parseAmount } from "../../base/units.ts";
import type { BrokerFlags, BrokerSession, RegistryUse } from "./broker-session.ts";

export type Finish = (exitCode: number) => void;
type Body = (session: BrokerSession) => Promise<number>;

/** A time so far ahead is still exact in a number. */
const LONGEST_MS = 10 ** 15;

export const collect = (value: string, previous: readonly string[]): readonly string[] => [...previous, value];

/** The options that every one of them takes. */
export function withBrokerOptions(command: Command): Command {
  return command
    .option("--bootstrap-server <host:port,...>", "brokers to connect to first (default: 127.0.0.1:9092, or bootstrap.servers of the file)")
    .option("--command-config <file>", "a properties file for the client: security.protocol, ssl.*, sasl.*, request.timeout.ms, ...")
    .option("--command-property <key=value>", "one setting of that file; can be repeated", collect, [])
    .option("--output <form>", "table or json", "table");
}

export function parseCount(name: string): (text: string) => number {
  return (text) => {
    if (/^[1-9]\d{0,8}$/.test(text)) return Number(text);
    throw invalidValue(name, text, "use an integer of at least 1");
  };
}

/** Milliseconds of "1500" or "10min". */
export function parseDuration(name: string, leastMs: number): (text: string) => number {
  return (text) => {
    const amount = parseAmount(text, "ms");
    if ("problem" in amount) throw invalidValue(name, text, amount.problem);
    if (amount.value < leastMs || amount.value > LONGEST_MS) throw invalidValue(name, text, `use ${leastMs} to ${LONGEST_MS} ms`);
    return Number(amount.value);
  };
}

export function makeRunner(finish: Finish): (flags: BrokerFlags, body: Body, use?: RegistryUse) => Promise<void> {
  return async (flags, body, use) => {
    const { withBroker } = await import("./broker-session.ts");
    finish(await withBroker(flags, body, use));
  };
}

export function parseNumber(name: string): (text: string) => number {
  return (text) => {
    if (/^\d{1,9}$/.test(text)) return Number(text);
    throw invalidValue(name, text, "use an integer of at least 0");
  };
}

/** Input that has two readings is rejected before a command runs. */
import { expect, test } from "bun:test";
import { buildProgram } from "../../../src/cli/program.ts";

/** Parses a command line, and returns the error or "accepted". No command runs. */
async function parse(line: string): Promise<string> {
  const program = buildProgram(() => {});
  program.hook("preAction", () => Promise.reject(new Error("accepted")));
  return program.parseAsync(line.split(" "), { from: "user" }).then(String, ({ message, remedy }) => `${message}; ${remedy}`);
}

test.each([
  ["backup prune ./vault --keep 6m", "6min for minutes"],
  ["backup prune ./vault --keep 6min", "accepted"],
  ["backup prune ./vault --keep 1h30m", "accepted"],
  ["health --wait 60", "60ms"],
  ["health --wait 5m", "accepted"],
  ["health --wait 0", "accepted"],
  ["consume orders --timeout-ms 60", "accepted"],
  ["consume orders --group a --group b", "--group takes one value"],
  ["consume orders --group a --group a", "accepted"],
  ["topic fork a b --with-group a --with-group b", "accepted"],
  ["schema delete orders-value --version 1", "unknown option"],
])("weir %s: %s", async (line, words) => {
  expect(await parse(line)).toContain(words);
});

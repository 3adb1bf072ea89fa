/** The confirmation prompt before a change that loses data. It appears only on a terminal, so no script waits for input. */
import { createInterface } from "node:readline";
import { isatty } from "node:tty";
import { eraseStatusLine } from "./status-line.ts";

export const isInteractive = (): boolean => [0, 1, 2].every((descriptor) => isatty(descriptor));

/** Asks a yes/no question on the terminal. End of input counts as "no". */
export async function confirm(question: string): Promise<boolean> {
  eraseStatusLine();
  process.stderr.write(`${question} [y/N] `);
  for await (const answer of createInterface({ input: process.stdin, terminal: false })) return /^y(?:es)?$/i.test(answer.trim());
  process.stderr.write("\n");
  return false;
}

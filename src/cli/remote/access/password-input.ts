/** Reads a new password from a file, a pipe or a terminal. No error message contains the password. */
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { Writable } from "node:stream";
import { usage } from "../../../base/trouble.ts";
import { decodeSecret, describeFileError } from "../../../config/sources/config-files.ts";

const LONGEST = 1000;

/** Reads and validates a password. It comes from stdin if `file` is undefined or "-". Rejects with the error code "usage". */
export async function readNewPassword(file: string | undefined): Promise<string> {
  const isStdin = file === undefined || file === "-";
  const fail = (problem: string, remedy: string) => usage(`the password ${problem}`, remedy);
  const password =
    isStdin && process.stdin.isTTY ? await askTwice() : decodeSecret(isStdin ? await Bun.stdin.bytes() : readFile(file), fail);
  if (password === "") throw usage("the password is empty", "type one, name a file with --password-file, or use --generate");
  if (/\p{Cc}/u.test(password)) throw usage("the password has several lines or a control character", "give only the password");
  if (password.length > LONGEST) throw usage(`the password has more than ${LONGEST} characters`, "give only the password");
  return password;
}

function readFile(file: string): Uint8Array {
  try {
    return readFileSync(file);
  } catch (error) {
    // The error does not show the path, because users sometimes pass the password itself to `--password-file`.
    throw usage(`the file of --password-file cannot be read: ${describeFileError(error)}`, "name a file that this user can read");
  }
}

async function askTwice(): Promise<string> {
  const echo = new Writable({ write: (_chunk, _encoding, done) => done() });
  const terminal = createInterface({ input: process.stdin, output: echo, terminal: true, historySize: 0 });
  const lines = terminal[Symbol.asyncIterator]();
  const ask = async (question: string): Promise<string> => {
    process.stderr.write(question);
    const { value, done } = await lines.next();
    process.stderr.write("\n");
    if (done) throw usage("no password was typed", "nothing was changed");
    return value;
  };
  try {
    const password = await ask("Password: ");
    if (password === "" || password === (await ask("The same again: "))) return password;
    throw usage("the two passwords differ", "repeat the command");
  } finally {
    terminal.close();
  }
}

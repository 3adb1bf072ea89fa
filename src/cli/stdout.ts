/**
 * Writes a command's result to stdout. The output is written completely, or the command fails. Only a reader that has closed its pipe ends
 * the output quietly. After the first failure nothing more is written, and `program.ts` reports the failure when the command ends. Control
 * characters in a string are always escaped. Bytes are written as they are.
 */
import { fstatSync, readFileSync, readlinkSync, writeSync } from "node:fs";
import { codeOf, messageOf, nonRetryable, type Trouble } from "../base/trouble.ts";
import { escapeOutput } from "./output.ts";
import { eraseStatusLine } from "./status-line.ts";

const STDOUT = 1;
const READER_IS_GONE = ["EPIPE", "ECONNRESET"];
const FULL_PIPE_PAUSE_MS = 5;
const O_CLOEXEC = 0o2000000;

let failure: { readonly error: unknown } | undefined;
let isPipe: boolean | undefined;

function noteFailure(error: unknown): void {
  failure ??= { error };
}

const toBytes = (data: string | Uint8Array): Uint8Array => (typeof data === "string" ? Buffer.from(escapeOutput(data)) : data);

/** Blocks until stdout has accepted the data. Returns false if stdout accepts nothing any more. */
export function printNow(data: string | Uint8Array): boolean {
  const bytes = toBytes(data);
  if (bytes.length > 0 && process.stdout.isTTY) eraseStatusLine();
  for (let from = 0; from < bytes.length && failure === undefined;) {
    try {
      from += writeSync(STDOUT, bytes, from);
    } catch (error) {
      if (codeOf(error) === "EAGAIN") Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, FULL_PIPE_PAUSE_MS);
      else noteFailure(error);
    }
  }
  return failure === undefined;
}

/** Works like `printNow`, but the event loop keeps running while the reader of a pipe is slow. */
export function printAll(data: string | Uint8Array): Promise<boolean> {
  if (isPipe === undefined) {
    const status = fstatSync(STDOUT);
    isPipe = status.isFIFO() || status.isSocket();
    if (isPipe) process.stdout.on("error", noteFailure);
  }
  // Only a pipe is written asynchronously. For a file, the runtime's stream never calls back after a partial write, as on a disk that
  // becomes full.
  if (!isPipe || failure !== undefined || data.length === 0) return Promise.resolve(printNow(data));
  return new Promise((resolve) => {
    process.stdout.write(toBytes(data), (error) => {
      if (error) noteFailure(error);
      resolve(failure === undefined);
    });
  });
}

/**
 * Returns whether the program was started with stdout closed, as by `>&-`. Writes do not reveal that, because the runtime then opens
 * /dev/null as stdout. That descriptor is recognized by its flag O_CLOEXEC, which an inherited descriptor never has. Returns false if /proc
 * cannot be read.
 */
export function isStdoutClosed(): boolean {
  try {
    const flags = /^flags:\s*(\d+)/m.exec(readFileSync(`/proc/self/fdinfo/${STDOUT}`, "utf8"))?.[1] ?? "0";
    return (Number.parseInt(flags, 8) & O_CLOEXEC) !== 0 && readlinkSync(`/proc/self/fd/${STDOUT}`) === "/dev/null";
  } catch {
    return false;
  }
}

/**
 * Returns the error that has left the command's output on stdout incomplete. Returns undefined if there was none, or if the reader has
 * merely closed the pipe.
 */
export function getOutputTrouble(): Trouble | undefined {
  if (failure === undefined || READER_IS_GONE.includes(codeOf(failure.error) ?? "")) return undefined;
  return nonRetryable(
    "output-failed",
    `cannot write to stdout: ${messageOf(failure.error).replace(/, write$/, "")}`,
    "the output is incomplete, and changes that the command has made are not undone",
  );
}

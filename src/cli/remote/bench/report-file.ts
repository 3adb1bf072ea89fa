/**
 * The HTML file of `weir bench --report`. Whether it can be written is checked before the benchmark, but it is written only when there is a
 * result.
 */
import { accessSync, closeSync, constants, openSync, rmSync, statSync, writeFileSync } from "node:fs";
import { invalidValue, messageOf, mistake, nonRetryable, type Trouble } from "../../../base/trouble.ts";

const REMEDY = "name a file in a folder that you can write to";

/** Checks that the report file can be written, without changing it. Throws a Trouble with exit code 2 otherwise. */
export function checkReportFile(path: string): void {
  if (path === "" || path.startsWith("-")) throw invalidValue("--report", path, "name a file, such as report.html");
  try {
    const status = statSync(path, { throwIfNoEntry: false });
    if (status?.isDirectory()) throw new Error("it is a folder");
    if (status !== undefined) accessSync(path, constants.W_OK);
    else {
      closeSync(openSync(path, "wx"));
      rmSync(path);
    }
  } catch (error) {
    throw mistake("file-unwritable", `the report ${path} cannot be written: ${messageOf(error)}`, REMEDY);
  }
}

/** Writes the report. A failure is returned instead of thrown, so that the caller can still print the result. */
export function writeReportFile(path: string, html: string): Trouble | undefined {
  try {
    writeFileSync(path, html);
    return undefined;
  } catch (error) {
    return nonRetryable("file-unwritable", `the report ${path} cannot be written: ${messageOf(error)}`, REMEDY);
  }
}

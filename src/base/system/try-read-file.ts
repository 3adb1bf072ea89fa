/** Reads small files that may be absent, such as those of `/proc`. */
import { readFileSync } from "node:fs";

/** Returns the file's text, or undefined if it cannot be read. */
export function tryReadFile(path: string): string | undefined {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return undefined;
  }
}

/** The files that settings point to: secrets of providers, JAAS files and the files of container images. */
import { readFileSync, realpathSync } from "node:fs";
import { decodeTextFile, type Fail } from "../../base/text/text-file.ts";
import { codeOf } from "../../base/trouble.ts";

/** Reads the files that settings refer to. Both methods throw the operating system's error. Messages show only its `code`. */
export interface ConfigFiles {
  read(path: string): Uint8Array;
  /** The absolute path without symbolic links. */
  getRealPath(path: string): string;
}

function throwMissing(): never {
  throw Object.assign(new Error("no such file"), { code: "ENOENT" });
}

export const SYSTEM_FILES: ConfigFiles = { read: (path) => readFileSync(path), getRealPath: (path) => realpathSync(path) };

export const NO_FILES: ConfigFiles = { read: throwMissing, getRealPath: throwMissing };

/** Returns a code such as "ENOENT" or "EACCES". The error's message is not used, because it repeats the path. */
export function describeFileError(error: unknown): string {
  return codeOf(error) ?? "unreadable";
}

export function exists(files: ConfigFiles, path: string): boolean {
  try {
    files.getRealPath(path);
    return true;
  } catch {
    return false;
  }
}

/** The secret in a file, without the byte-order mark and the final empty lines that editors and `echo` add. */
export function decodeSecret(bytes: Uint8Array, fail: Fail): string {
  return decodeTextFile(bytes, fail).replace(/[\r\n]\s*$/, "");
}

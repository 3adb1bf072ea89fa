/** The targets of a build, with their names in Rust and in Debian. */
import { existsSync } from "node:fs";
import { tryCapture } from "./process.ts";

export interface Architecture {
  readonly triple: string;
  readonly debian: string;
}

export const architectures: Readonly<Record<string, Architecture>> = {
  "linux-x64": { triple: "x86_64-unknown-linux-gnu", debian: "amd64" },
  "linux-arm64": { triple: "aarch64-unknown-linux-gnu", debian: "arm64" },
};

export const host = `linux-${process.arch}`;

/** Whether the installed Rust has the standard library for `triple`. */
export function hasRustLibrary(triple: string): boolean {
  const folder = tryCapture("rustc", ["--print", "target-libdir", "--target", triple]);
  return folder !== undefined && existsSync(folder);
}

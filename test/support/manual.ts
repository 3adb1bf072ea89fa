/** Reads the pages of the manual, for tests that check or type what a page says. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { repositoryRoot } from "./tools.ts";

/** `name` is relative to docs/. */
export function readPage(name: string): string {
  return readFileSync(join(repositoryRoot, "docs", name), "utf8");
}

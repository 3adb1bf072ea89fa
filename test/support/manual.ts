/** Reads the pages of the manual, for tests that check or type what a page says. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { repositoryRoot } from "./tools.ts";

/** `name` is relative to docs/. */
export function readPage(name: string): string {
  return readFileSync(join(repositoryRoot, "docs", name), "utf8");
}

/** The text from `heading`, such as "## Kerberos", to the next heading of the same or a higher level. */
export function readSection(name: string, heading: string): string {
  const page = readPage(name);
  const start = page.indexOf(`\n${heading}\n`);
  if (start < 0) throw new Error(`docs/${name} has no heading "${heading}"`);
  // A single # can also begin a comment in a block, and only the page's title has that level.
  const [section = ""] = page.slice(start + 1).split(new RegExp(`\\n#{2,${heading.indexOf(" ")}} `));
  return section;
}

/** The settings of relays that have a fixed value in the recommended set-up. */
export function readRecommendedRelays(): Record<string, string> {
  const rows = [...readSection("production.md", "## The recommended set-up").matchAll(/^\| `(zone\.[\w.]+)=([\w-]+)` /gm)];
  if (rows.length === 0) throw new Error("docs/production.md recommends no setting of relays");
  return Object.fromEntries(rows.map(([, key, value]) => [key, value]));
}

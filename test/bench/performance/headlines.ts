/** The two tables of docs/performance.md that the README repeats. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { repositoryRoot } from "../../support/tools.ts";
import { listTables } from "./page.ts";

export interface Headline {
  /** The first cell of the table's header. */
  readonly title: string;
  /** The page's line about the run begins with this. */
  readonly sentence: string;
}

const toSentence = (program: string): string => `These figures come from \`bun test/bench/${program}\`. It measured `;
export const THREE_ZONES: Headline = { title: "Three zones", sentence: toSentence("three-zones.ts --write") };
export const ORDINARY: Headline = { title: "The ordinary cluster", sentence: toSentence("headlines.ts") };

function findTable(text: string, title: string): string {
  const table = listTables(text).find((each) => each.startsWith(`| ${title} |`));
  if (table === undefined) throw new Error(`there is no table "${title}"`);
  return table;
}

export function fillHeadline(page: string, { title, sentence }: Headline, run: string, table: string): string {
  const line = page.split("\n").find((each) => each.startsWith(sentence));
  if (line === undefined) throw new Error(`no line of the page begins with "${sentence}"`);
  return page.replace(line, () => sentence + run).replace(findTable(page, title), () => `${table}\n`);
}

export function fillReadme(readme: string, page: string): string {
  return [THREE_ZONES, ORDINARY].reduce((text, { title }) => text.replace(findTable(text, title), () => findTable(page, title)), readme);
}

export function writeHeadline(headline: Headline, run: string, table: string): void {
  const [pagePath, readmePath] = [join(repositoryRoot, "docs", "performance.md"), join(repositoryRoot, "README.md")];
  const page = fillHeadline(readFileSync(pagePath, "utf8"), headline, run, table);
  writeFileSync(pagePath, page);
  writeFileSync(readmePath, fillReadme(readFileSync(readmePath, "utf8"), page));
  console.log("docs/performance.md and the README are written. Check that the sentences around the figures still hold.");
}

/** The table of the ordinary cluster in docs/performance.md, and its copy in the README. */
import { listTables } from "./page.ts";

export const ORDINARY_RUN_SENTENCE = "These figures come from `bun test/bench/headlines.ts`. It measured ";

function findTable(text: string): string {
  const table = listTables(text).find((each) => each.startsWith("| The ordinary cluster |"));
  if (table === undefined) throw new Error('there is no table "The ordinary cluster"');
  return table;
}

export function fillOrdinaryTable(page: string, run: string, table: string): string {
  const sentence = page.split("\n").find((line) => line.startsWith(ORDINARY_RUN_SENTENCE));
  if (sentence === undefined) throw new Error(`no line of the page begins with "${ORDINARY_RUN_SENTENCE}"`);
  return page.replace(sentence, () => ORDINARY_RUN_SENTENCE + run).replace(findTable(page), () => `${table}\n`);
}

export function fillHeadlines(readme: string, page: string): string {
  return readme.replace(findTable(readme), () => findTable(page));
}

import { describe, expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fillHeadline, fillReadme, ORDINARY } from "../../bench/performance/headlines.ts";
import { fillPage, formatFigure, listHeaders, RUN_SENTENCE, readLastTable } from "../../bench/performance/page.ts";
import { TABLES } from "../../bench/performance/tables.ts";
import { repositoryRoot } from "../../support/tools.ts";

const page = `# P\n\n${RUN_SENTENCE}an old commit.\n\n| First | a |\n|---|---|\n| old | 1 |\n\nText.\n\n| Second |\n|---|\n`;
const first = { header: ["First", "b"], rows: [["$& new", "2"]] };
const second = { header: ["Second"], rows: [["x"], ["y"]] };

describe("the page of figures", () => {
  test("names a commit, and has only the tables that the script measures", () => {
    const text = readFileSync(join(repositoryRoot, "docs", "performance.md"), "utf8");
    expect(text.split(RUN_SENTENCE)[1]).toMatch(/^commit [0-9a-f]{8} on /);
    expect(listHeaders(text)).toEqual(Object.values(TABLES).map(({ header }) => [...header]));
  });

  test("has the README's headline figures", () => {
    const [readme, text] = ["README.md", "docs/performance.md"].map((path) => readFileSync(join(repositoryRoot, path), "utf8"));
    expect(fillReadme(readme!, text!)).toBe(readme!);
  });

  test("gets the ordinary cluster's run and table, which the other run keeps", () => {
    const make = (run: string, cell: string): string => `${ORDINARY.sentence}${run}\n\n| The ordinary cluster |\n|---|\n| ${cell} |\n\n`;
    expect(fillHeadline(make("old.", "1") + page, ORDINARY, "new.", "| The ordinary cluster |\n|---|\n| $& |")).toBe(
      make("new.", "$&") + page,
    );
    expect(fillPage(make("old.", "1") + page, "", [first, second])).toBe(make("old.", "1") + fillPage(page, "", [first, second]));
  });

  test("gets the run and each table, and keeps its text", () => {
    expect(fillPage(page, "commit 1234.", [second, first])).toBe(
      `# P\n\n${RUN_SENTENCE}commit 1234.\n\n| First | b |\n|---|---|\n| $& new | 2 |\n\nText.\n\n| Second |\n|---|\n| x |\n| y |\n`,
    );
  });

  test("keeps no table of an earlier run, and loses no new one", () => {
    expect(() => fillPage(page, "", [first])).toThrow('the page\'s table "Second" was not measured');
    expect(() => fillPage(page, "", [first, second, { header: ["Third"], rows: [] }])).toThrow('the page has no table "Third"');
    expect(() => fillPage(page, "", [{ ...first, rows: [["short"]] }, second])).toThrow("does not fit the header");
  });

  test("keeps the tables of the separate measurements", () => {
    const separate = "\n## Separate measurements\n\n| Other |\n|---|\n| 1 |\n";
    expect(fillPage(page + separate, "", [first, second])).toBe(fillPage(page, "", [first, second]) + separate);
  });

  test("shows two digits that matter, and nothing that was not measured", () => {
    expect([0.123, 0.999, 9.94, 9.96, 1570.4, "2.50", 0].map(formatFigure).join(" ")).toBe("0.12 1.0 9.9 10 1,570 2.5 0.0");
    for (const missing of [undefined, "", "NaN", Number.NEGATIVE_INFINITY]) expect(() => formatFigure(missing)).toThrow("is no figure");
  });

  test("reads the last table of a program", () => {
    expect(readLastTable("| A |\n|---|\n| 1 |\n\nWorst:\n\n| Row | p99 |\n|---|---|\n| alone | 2.1 |\n")).toEqual([
      { Row: "alone", p99: "2.1" },
    ]);
    expect(() => readLastTable("| Row |\n|---|\n")).toThrow("there is no table");
  });
});

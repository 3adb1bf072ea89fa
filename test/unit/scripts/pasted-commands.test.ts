/** What zsh, the shell of a Mac, reads differently from Bash when a block of the manual is pasted. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { readPage, readSection } from "../../support/manual.ts";
import { repositoryRoot } from "../../support/tools.ts";

const PAGES = ["../README.md", ...new Bun.Glob("*.md").scanSync(join(repositoryRoot, "docs"))];

/** The lines of a page's commands, without quoted text and here-documents. */
function listBareLines(page: string): string[] {
  const blocks = [...page.matchAll(/^```(\w*)\n(.*?)^```$/gms)].filter(([, kind = ""]) => /^(sh|shell|bash|)$/.test(kind));
  return blocks.flatMap(([, , text = ""]) =>
    text
      .replace(/<<'?(\w+)'?\n.*?\n\1\n/gs, "\n")
      .split("\n")
      .map((line) => line.replace(/'[^']*'|"[^"]*"|\$\?/g, "")),
  );
}

test("no command has a bare ? or * in a setting, for which zsh says `no matches found`", () => {
  // cli.md has help texts.
  const lines = PAGES.filter((page) => page !== "cli.md").flatMap((page) => listBareLines(readPage(page)));
  expect(lines.length).toBeGreaterThan(300);
  expect(lines.filter((line) => /\S*=\S*[?*]|\?\w+=/.test(line.replace(/(^|\s)#.*/, "")))).toEqual([]);
});

test("the first commands have no comment, which zsh passes on as arguments", () => {
  const lines = [readPage("../README.md"), readSection("production.md", "## In a container"), readPage("testing-with-weir.md")].flatMap(
    listBareLines,
  );
  expect(lines.filter((line) => /(^|\s)#/.test(line))).toEqual([]);
});

test("no page defines an alias, which zsh does not apply to the block that defines it", () => {
  expect(PAGES.filter((page) => /\balias \w+=/.test(readPage(page)))).toEqual([]);
});

/** The packages have everything that the manual links to. */
import { describe, expect, test } from "bun:test";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { collectDocuments, DEB_LAYOUT, listManual, TARBALL_LAYOUT } from "../../../scripts/lib/package-pages.ts";
import { listDeadLinks, listLinks } from "../../support/page-links.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { repositoryRoot } from "../../support/tools.ts";

function writeFiles(root: string, files: readonly (readonly [string, string | Buffer])[]): void {
  for (const [path, content] of files) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    // Two files must not get the same place.
    writeFileSync(join(root, path), content, { flag: "wx" });
  }
}

test.each([
  ["the tarball", TARBALL_LAYOUT],
  ["the Debian package", DEB_LAYOUT],
])("in %s, every link leads to its file and heading, and no link of the manual has become text", (_name, layout) => {
  using folder = new TemporaryFolder("pages");
  const documents = collectDocuments(repositoryRoot, layout);
  writeFiles(
    folder.path,
    documents.map(({ source, path, text }) => [path, text ?? readFileSync(join(repositoryRoot, source))]),
  );
  const pages = documents.filter(({ path }) => path.endsWith(".md"));
  expect(pages.map(({ source }) => source)).toContain("src/schema/avro/README.md");
  expect(pages.flatMap(({ path }) => listDeadLinks(join(folder.path, path)).map((link) => `${path}: ${link}`))).toEqual([]);
  const manual = listManual(repositoryRoot);
  for (const { source, path } of pages.filter(({ source }) => manual.includes(source))) {
    expect([source, listLinks(join(folder.path, path)).length]).toEqual([source, listLinks(join(repositoryRoot, source)).length]);
  }
});

describe("in a small checkout", () => {
  function collect(files: Record<string, string>): Record<string, string | undefined> {
    using folder = new TemporaryFolder("checkout");
    writeFiles(folder.path, Object.entries({ "README.md": "", "CHANGELOG.md": "", "docs/README.md": "", ...files }));
    return Object.fromEntries(collectDocuments(folder.path, TARBALL_LAYOUT).map(({ path, text }) => [path, text]));
  }

  test("links are followed from page to page, and a module's link to its code becomes text", () => {
    expect(
      collect({
        "docs/a.md": "[`all`](README.md#use) [rules](../src/m/README.md#rules) ![](images/a.png)",
        "src/m/README.md": "[code](m.ts) [why](../../docs/decisions/1.md) [example](../../packaging/a.yaml)",
        "docs/decisions/1.md": "[back](../a.md) [news](../../CHANGELOG.md)",
        "src/unlinked/README.md": "",
      }),
    ).toStrictEqual({
      "README.md": "",
      "CHANGELOG.md": "",
      "docs/index.md": "",
      "docs/a.md": "[`all`](index.md#use) [rules](src/m/README.md#rules) ![](images/a.png)",
      "docs/src/m/README.md": "code [why](../../decisions/1.md) [example](../../packaging/a.yaml)",
      "docs/decisions/1.md": "[back](../a.md) [news](../../CHANGELOG.md)",
      "docs/images/a.png": undefined,
      "docs/packaging/a.yaml": undefined,
    });
  });

  test("code that looks like a link stays as it is", () => {
    const code = "`RULE:[1:$0](A.COM)`\n\n```properties\nrules=RULE:[1:$0](A.COM)\n```\n";
    expect(collect({ "docs/a.md": code })["docs/a.md"]).toBe(code);
  });

  test.each(["src/m/m.ts", "src/m"])("the manual cannot link to %s", (target) => {
    expect(() => collect({ "docs/a.md": `[code](../${target})` })).toThrow(`docs/a.md links to ${target}, which no package has`);
  });
});

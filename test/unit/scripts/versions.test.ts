/** All places that name the version or the releases agree. */
import { expect, test } from "bun:test";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { Glob } from "bun";
import { readReleaseNotes } from "../../../scripts/lib/release-rules.ts";
import { VERSION } from "../../../src/broker/version.ts";
import { NEWEST_FORMAT } from "../../../src/metadata/cluster-format.ts";
import { RELEASES } from "../../support/releases.ts";
import { repositoryRoot } from "../../support/tools.ts";

const read = (path: string): string => readFileSync(join(repositoryRoot, path), "utf8");

test("a release adds at most one cluster format", () => {
  expect(NEWEST_FORMAT - RELEASES.at(-1)!.formatLevel).toBeOneOf([0, 1]);
});

test("the upgrade page has each release with its commit and format, and each has a fixture", () => {
  const rows = [...read("docs/upgrade.md").matchAll(/^\| (\d+\.\d+\.\d+) \| ([^|]+) \| (\d+) \|/gm)];
  const listed = rows.map(([, version, commit, level]) => ({ version, commit, formatLevel: Number(level) }));
  expect(listed.reverse()).toEqual([...RELEASES, { version: VERSION, commit: `the tag \`v${VERSION}\``, formatLevel: NEWEST_FORMAT }]);
  const hasFixture = (commit: string) =>
    [7, 8].some((digits) => existsSync(join(repositoryRoot, `test/fixtures/release-${commit.slice(0, digits)}`)));
  expect(RELEASES.filter(({ commit }) => !hasFixture(commit))).toEqual([]);
});

test("the chart, the image and the manual's file names have the version of package.json", () => {
  const paths = ["docs/*.md", "packaging/**/*"].flatMap((pattern) => [...new Glob(pattern).scanSync(repositoryRoot)]);
  const named = paths.flatMap((path) =>
    [...read(path).matchAll(/(?:\bweir[-_:]|^version: |^appVersion: ")(\d+\.\d+\.\d+)/gm)].map(([, version]) => ({ path, version })),
  );
  expect(named.length).toBeGreaterThan(5);
  expect(named.filter(({ version }) => version !== VERSION)).toEqual([]);
});

test("the changelog has a section for this version and for each release, the newest first", () => {
  const versions = [...read("CHANGELOG.md").matchAll(/^## (\S+) \(/gm)].map(([, version]) => version);
  expect(versions).toEqual([VERSION, ...RELEASES.map(({ version }) => version).reverse()]);
});

const FACTS = {
  tag: "v1.2.0",
  version: "1.2.0",
  commit: "0123abcd",
  changelog: "# Changelog\n\n## 1.2.0 (2027-01-02)\n\n- Summary.\n\n### Added\n\n- New.\n\n## 1.1.0 (2027-01-01)\n\n- Old.\n",
};

test("a release's notes are its section of the changelog, with its summary", () => {
  expect(readReleaseNotes(FACTS)).toBe("- Summary.\n\n### Added\n\n- New.\n");
});

test.each([
  [{ tag: "v1.2.1" }, "package.json has version 1.2.0"],
  [{ commit: "0123abcd-dirty" }, "not a clean commit"],
  [{ changelog: FACTS.changelog.replace("2027-01-02", "unreleased") }, 'it is "1.2.0 (unreleased)"'],
  [{ tag: "v1.3.0", version: "1.3.0" }, 'must be "1.3.0 (YYYY-MM-DD)"'],
])("a release is refused with %j", (change, words) => {
  expect(() => readReleaseNotes({ ...FACTS, ...change })).toThrow(words);
});

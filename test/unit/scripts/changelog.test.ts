/** The rows under "Needs action" keep the first promise of CONTRIBUTING.md. Each label needs something that a label alone cannot give. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { Trouble } from "../../../src/base/trouble.ts";
import { RELEASES } from "../../../src/cluster/releases.ts";
import { loadConfig } from "../../../src/config/load-config.ts";
import { SETTINGS } from "../../../src/config/settings.ts";
import { CORRECTIONS, type Correction, RELEASES_WITH_BREAKS } from "../../nightly/last-release/corrections.ts";
import { readReleaseFile } from "../../support/release-source.ts";
import { repositoryRoot, runTool, testIf } from "../../support/tools.ts";

/** The promise was made after this release. */
const LAST_WITHOUT_LABELS = "0.3.0";
const TABLE_HEAD = /^$|^\| If you have \| Now \| Action \|$|^[-| ]+$/;
/** A shorter quotation would be found on any page. */
const LEAST_PROMISE_WORDS = 6;

const read = (path: string): string => readFileSync(join(repositoryRoot, path), "utf8");
const hasHistory = (await runTool(["git", "cat-file", "-e", `${RELEASES[0]!.commit}^{commit}`])).exitCode === 0;
const historyTest = testIf(hasHistory, "needs the history of the repository");

function listLines(changelog: string): { readonly version: string; readonly line: string }[] {
  return changelog
    .split(/^## /m)
    .slice(1)
    .flatMap((section) => {
      const version = section.split(" ", 1)[0]!;
      if (Bun.semver.order(version, LAST_WITHOUT_LABELS) <= 0) return [];
      const parts = section.split(/^### /m).filter((part) => /^needs action/i.test(part));
      return parts.flatMap((part) => part.split("\n").slice(1)).flatMap((line) => (TABLE_HEAD.test(line) ? [] : [{ version, line }]));
    });
}

/** Takes `NAME=VALUE`. The broker must act on the setting, and accept the value, which is not the default. */
function isSetting(text: string): boolean {
  const [, name = "", value] = /^([^=]+)=(.+)$/.exec(text) ?? [];
  const setting = SETTINGS.get(name);
  if (setting?.meaning !== "used" || value === setting.default) return false;
  try {
    loadConfig({ environment: {}, overrides: [text], inMemory: false, memoryLimitBytes: 2 ** 32, hostName: "host" });
    return true;
  } catch (error) {
    if (error instanceof Trouble) return false;
    throw error;
  }
}

/** Takes `weir COMMAND --FLAG`. The reference of the commands is generated from them. */
function isFlag(text: string): boolean {
  const [, command, flag] = /^(weir [a-z ]+) (--[a-z-]+)/.exec(text) ?? [];
  const sections = read("docs/cli.md").split(/^#+ /m);
  return new RegExp(`^ +(-\\w, )?${flag} `, "m").test(sections.find((section) => section.startsWith(`${command}\n`)) ?? "");
}

function findProblem(version: string, line: string, corrections: readonly Correction[]): string | undefined {
  const [, row, label, action = ""] = /^\| (.+?) \| ([\w ]+): .+ \| (.+) \|$/.exec(line) ?? [];
  if (label === "Corrected wrong result")
    return corrections.some((each) => each.version === version && each.row === row) ? undefined : "it quotes no promise in corrections.ts";
  if (label === "New limit") {
    const quoted = Array.from(action.matchAll(/`([^`]+)`/g), ([, text]) => text!);
    return quoted.some((text) => isSetting(text) || isFlag(text)) ? undefined : "its action names no way back that exists";
  }
  return label === "Changed behaviour" && RELEASES_WITH_BREAKS.includes(version) ? undefined : "it is no correction and no new limit";
}

function listProblems(changelog: string, corrections: readonly Correction[]): string[] {
  return listLines(changelog).flatMap(({ version, line }) => {
    const problem = findProblem(version, line, corrections);
    return problem === undefined ? [] : [`${problem}: ${line}`];
  });
}

async function wasPromised({ version, page, promise }: Correction): Promise<boolean> {
  const before = RELEASES.findLast((release) => Bun.semver.order(release.version, version) < 0)!;
  const isManual = /^(README|docs\/[\w-]+)\.md$/.test(page);
  return isManual && promise.split(" ").length >= LEAST_PROMISE_WORDS && (await readReleaseFile(before, page)).includes(promise);
}

test("each row that asks for action corrects a wrong result, or is a new limit with a way back", () => {
  expect(listProblems(read("CHANGELOG.md"), CORRECTIONS)).toEqual([]);
});

test("each quoted promise belongs to a row", () => {
  const lines = listLines(read("CHANGELOG.md"));
  const hasRow = ({ version, row }: Correction): boolean =>
    lines.some((each) => each.version === version && each.line.startsWith(`| ${row} | Corrected wrong result: `));
  expect(CORRECTIONS.filter((correction) => !hasRow(correction))).toEqual([]);
});

historyTest("each corrected result contradicts words that the release before had in its manual", async () => {
  const found = await Promise.all(CORRECTIONS.map(wasPromised));
  expect(CORRECTIONS.filter((_, index) => !found[index])).toEqual([]);
});

historyTest("a promise does not count if it was written afterwards, or is only a word", async () => {
  const later = { row: "", page: "docs/applications.md", promise: "A broker limits what clients make it keep" };
  expect({
    later: await wasPromised({ ...later, version: "0.5.0" }),
    inTime: await wasPromised({ ...later, version: "0.6.0" }),
    word: await wasPromised({ ...later, version: "0.6.0", promise: "broker" }),
  }).toEqual({ later: false, inTime: true, word: false });
});

test.each([
  ["| a probe | Corrected wrong result: 503. | None. |", undefined],
  ["| many groups | Corrected wrong result: a broker accepted too many. | Add memory. |", "it quotes no promise in corrections.ts"],
  ["| many groups | New limit: 100. | Set `memory.overcommit.factor=2`. |", undefined],
  ["| a backup | New limit: one bucket. | Run `weir backup create --keep 30d`. |", undefined],
  ["| many groups | New limit: 100. | Add memory. |", "its action names no way back that exists"],
  ["| many groups | New limit: 100. | Set `max.groups=200`. |", "its action names no way back that exists"],
  ["| many groups | New limit: 100. | Set `memory.overcommit.factor=1`. |", "its action names no way back that exists"],
  ["| many groups | New limit: 100. | Set `memory.overcommit.factor=off`. |", "its action names no way back that exists"],
  ["| many groups | New limit: 100. | Set `num.io.threads=16`. |", "its action names no way back that exists"],
  ["| many groups | New limit: 100. | Run `weir start --keep 30d`. |", "its action names no way back that exists"],
  ["| a script | Changed behaviour: the flag is gone. | Drop it. |", "it is no correction and no new limit"],
  ["| a script | The flag is gone. | Drop it. |", "it is no correction and no new limit"],
  ["- Rename your metrics.", "it is no correction and no new limit"],
])("the next release's line is judged: %s", (line, problem) => {
  const changelog = `# Changelog\n## 99.0.0 (unreleased)\n\n### Needs action\n\n| If you have | Now | Action |\n|---|---|---|\n${line}\n\n### Added\n\n- New.\n`;
  const corrections = [{ version: "99.0.0", row: "a probe", page: "", promise: "" }];
  expect(listProblems(changelog, corrections)).toEqual(problem === undefined ? [] : [`${problem}: ${line}`]);
});

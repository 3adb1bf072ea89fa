/** The check of test/nightly/last-release/ can fail. */
import { expect, test } from "bun:test";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { RELEASES } from "../../../src/cluster/releases.ts";
import { listBlackBoxFiles } from "../../nightly/last-release/black-box-files.ts";
import { EXCUSED, type Excuse, type Reason } from "../../nightly/last-release/excused.ts";
import { judgeFile, judgeWhole } from "../../nightly/last-release/judge.ts";
import { addNewRows } from "../../nightly/last-release/reference-pages.ts";
import { runFile } from "../../nightly/last-release/run-file.ts";
import { extractRelease } from "../../support/release-source.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { repositoryRoot } from "../../support/tools.ts";

/** A shorter quotation could be found in any section. */
const LEAST_QUOTED_WORDS = 6;

/** The unreleased section is the first one. It gets its date before the list of excuses is emptied, so its heading does not matter. */
function isValidReason({ wrongResult, changedOnPurpose }: Reason, changelog: string): boolean {
  if (changedOnPurpose === undefined) return wrongResult.trim() !== "";
  const [, unreleased = ""] = changelog.split(/^## .*$/m);
  return changedOnPurpose.trim().split(/\s+/).length >= LEAST_QUOTED_WORDS && unreleased.includes(changedOnPurpose);
}

function makeTree(files: Readonly<Record<string, string>>): TemporaryFolder {
  const folder = new TemporaryFolder("last-release");
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder.path, path)), { recursive: true });
    writeFileSync(join(folder.path, path), text);
  }
  return folder;
}

async function run(code: string) {
  using tree = makeTree({
    "a.test.ts": `import { describe, expect, test } from "bun:test";\n${code}`,
    "src/console/routes.ts": `route({ operationId: "listTopics" }); for (const verb of ["pause"]) route({ operationId: \`\${verb}Topics\` });`,
  });
  return await runFile({ path: tree.path, executable: "/bin/false" }, "a.test.ts", tree.path, "a");
}

const excuse = (title: string, failure = /Expected: 503\n/): Excuse => ({ file: "a.test.ts", title, wrongResult: "", failure });
const listFirstLines = (problems: readonly string[]) => problems.map((problem) => problem.split("\n")[0]!.replace("a.test.ts: ", ""));

test("the excuses belong to the last release, so a new release empties their list", () => {
  expect(EXCUSED.release).toBe(RELEASES.at(-1)!.version);
});

test("each excuse names a wrong result, or quotes a change from the changelog's unreleased section", () => {
  const changelog = readFileSync(join(repositoryRoot, "CHANGELOG.md"), "utf8");
  expect(EXCUSED.tests.filter((each) => !isValidReason(each, changelog))).toEqual([]);
});

test.each<[Reason, boolean]>([
  [{ wrongResult: "It expects 200 from a broker that does not serve." }, true],
  [{ wrongResult: " " }, false],
  [{ changedOnPurpose: "Small records no longer take a parcel" }, true],
  [{ changedOnPurpose: "Large records no longer take a parcel" }, false],
  [{ changedOnPurpose: "A ban no longer uses the kernel" }, false],
  [{ changedOnPurpose: "no longer take a parcel" }, false],
  [{ changedOnPurpose: "" }, false],
])("the reason %j is valid: %p", (reason, isValid) => {
  for (const date of ["unreleased", "2027-01-02"]) {
    const next = `## 1.2.0 (${date})\n\n### Changed\n\n- Small records no longer take a parcel.\n`;
    expect(isValidReason(reason, `# Changelog\n\n${next}\n## 1.1.0 (2027-01-01)\n\n- A ban no longer uses the kernel.\n`)).toBe(isValid);
  }
});

test("a test may fail only in the way that its excuse names, and be skipped only if the release allowed that", async () => {
  const ran = await run(`
    describe("outer", () => describe("inner", () => test("wrong", () => expect(200).toBe(503))));
    test("changed", () => expect(200).toBe(503));
    test("other failure", () => expect(1).toBe(2));
    test("mended", () => {});
    test.skip("allowed skip", () => {});
    test.skip("other skip", () => {});`);
  const excuses = ["outer > inner > wrong", "other failure", "mended", "absent"].map((title) => excuse(title));
  const verdict = judgeFile(ran, excuses, [{ file: "a.test.ts", title: "allowed", reason: "" }]);
  expect(verdict).toMatchObject({ passed: 1, excused: 1 });
  expect(listFirstLines(verdict.problems)).toEqual([
    '"changed" failed:',
    '"other failure" failed for another reason than its excuse:',
    '"mended" passes, so remove its excuse',
    '"other skip" was skipped, and the release\'s CI ran it',
    'the excused test "absent" did not run',
  ]);
});

test.each([
  ['import "./missing.ts"; test("a", () => {});', "it could not load, or failed outside its tests:"],
  ["", "it ended with exit code 0 after 0 tests:"],
  ['test("a", () => {}); test("b", () => process.exit(0));', "it ended with exit code 0 after 0 tests:"],
])("a file fails if its tests do not all run: %s", async (code, problem) => {
  expect(listFirstLines(judgeFile(await run(code), [], []).problems)).toEqual([problem]);
});

test("the check fails without a test, or with an excuse for a file that it does not know", () => {
  expect(judgeWhole([], [excuse("a")], ["b.test.ts"])).toEqual([
    "a.test.ts: it has an excuse, but is no black-box test of the release",
    "no test passed or was excused",
  ]);
});

test("added fields and routes pass, and all other differences fail", async () => {
  const ran = await run(`
    test("added field", () => expect([{ a: { b: 1, more: 2 } }]).toEqual([{ a: { b: expect.any(Number) } }]));
    test("unequal", () => expect({ a: 1, b: 2 }).not.toEqual({ a: 1 }));
    test("added route", async () => {
      const old = { get: { operationId: "listTopics" }, post: { operationId: "pauseTopics" } };
      const paths = { "/topics": { ...old, put: { operationId: "putTopics" } } };
      using server = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => Response.json({ paths }) });
      expect(await (await fetch(server.url + "api/openapi.json")).json()).toStrictEqual({ paths: { "/topics": old } });
    });
    test("changed field", () => expect({ a: 2, unseen: 1 }).toEqual({ a: 1 }));
    test("renamed field", () => expect({ b: 1 }).toEqual({ a: 1 }));
    test("added element", () => expect([1, 2]).toEqual([1]));
    test("not empty", () => expect({ a: 1 }).toEqual({}));
    test("not absent", () => expect({ a: 1 }).toEqual({ a: undefined }));
    test("equal", () => expect({ a: 1 }).not.toEqual({ a: 1 }));`);
  const passed = ran.tests.filter(({ outcome }) => outcome === "passed").map(({ title }) => title);
  expect(passed).toEqual(["added field", "unequal", "added route"]);
  expect(judgeFile(ran, [], [])).toMatchObject({ additions: ["more", "putTopics"], problems: { length: 6 } });
});

test("a release's page gets the rows of new metrics, and keeps its own rows of changed ones", () => {
  const page = addNewRows("| `old` | counter |\n", "| `old` | gauge |\n| `new` | gauge |\n");
  expect(page).toBe("| `old` | counter |\n\n| `new` | gauge |\n");
});

test("the black-box files are those that run the executable, apart from browsers, packages, the protocol and load runs", () => {
  const importing = (...paths: string[]) => paths.map((path) => `import {\n  a,\n} from "../../${path}.ts";\n`).join("");
  const weir = "support/weir-process";
  using tree = makeTree({
    "test/support/weir-process.ts": "",
    "test/support/browser.ts": "",
    "test/support/brokers.ts": 'import { a } from "./weir-process.ts";\n',
    "test/chaos/load.ts": "",
    "test/conformance/product/cli.test.ts": importing(weir, "chaos/load"),
    "test/conformance/kafka/answers.test.ts": importing(weir),
    "test/long/new-subject/indirect.test.ts": importing("support/brokers"),
    "test/long/new-subject/in-process.test.ts": "",
    "test/long/console/pages.test.ts": importing(weir, "support/browser"),
    "test/long/deployment/package.test.ts": importing(weir),
    "test/long/kafka/admin.test.ts": importing(weir),
    "test/long/cluster/faults.test.ts": importing(weir, "chaos/load"),
    "test/long/cluster/cluster-page.test.ts": importing(weir, "chaos/load"),
  });
  expect(listBlackBoxFiles(tree.path)).toEqual([
    "test/conformance/product/cli.test.ts",
    "test/long/cluster/cluster-page.test.ts",
    "test/long/new-subject/indirect.test.ts",
  ]);
});

test("a checkout without the release's commit is told how to fetch it", async () => {
  using folder = new TemporaryFolder("no-history");
  const release = { version: "9.9.9", commit: "0".repeat(40), formatLevel: 1 };
  await expect(extractRelease(release, folder.path)).rejects.toThrow(/lacks commit 0+ of release 9.9.9.*git fetch --unshallow/);
});

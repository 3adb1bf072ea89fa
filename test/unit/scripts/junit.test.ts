import { expect, test } from "bun:test";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { listFileTimes, listUnexpectedSkips, parseJunit } from "../../../scripts/lib/junit.ts";
import { listConcerned, readWatches } from "../../../scripts/lib/nightly-tests.ts";
import { ALLOWED_SKIPS } from "../../allowed-skips.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool, repositoryRoot } from "../../support/tools.ts";

const SAMPLE = `import { describe, test } from "bun:test";
test("runs", () => {});
test.skip("is allowed [skipped: as root]", () => {});
test.if(false)("it's <off>", () => {});
test.todo("is not written");
describe.skipIf(true)("a group", () => test("is allowed elsewhere", () => {}));
`;

test("skipped and todo are not passed, errors are failures", () => {
  const xml =
    '<?xml version="1.0"?>\n<testsuites name="bun test" tests="7" assertions="9" failures="1" errors="1" skipped="2" time="0.1">\n</testsuites>';
  expect(parseJunit(xml)).toEqual({ passed: 3, failed: 2, skipped: 2 });
});

test("a report without its element is refused", () => {
  expect(() => parseJunit("<html/>")).toThrow("no <testsuites>");
});

test("each way to switch a test off is found in the runner's own report", async () => {
  using folder = new TemporaryFolder("junit");
  writeFileSync(join(folder.path, "a.test.ts"), SAMPLE);
  await mustRunTool([process.execPath, "test", "--reporter=junit", "--reporter-outfile=a.xml", "./a.test.ts"], { cwd: folder.path });
  const xml = readFileSync(join(folder.path, "a.xml"), "utf8");
  const allowed = [
    { file: "a.test.ts", title: "is allowed [", reason: "" },
    { file: "b.test.ts", title: "is allowed elsewhere", reason: "" },
  ];
  expect(listUnexpectedSkips(xml, allowed)).toEqual([
    "a.test.ts: it's <off>",
    "a.test.ts: is not written",
    "a.test.ts: a group > is allowed elsewhere",
  ]);
  expect(listFileTimes(xml)).toEqual([{ file: "a.test.ts", seconds: expect.any(Number) }]);
});

test("each allowed skip names a test that exists", () => {
  for (const { file, title } of ALLOWED_SKIPS) expect(readFileSync(join(repositoryRoot, file), "utf8")).toContain(title);
});

test("a nightly test runs when it or something that it watches has changed", () => {
  const watches = readWatches(repositoryRoot);
  expect([...watches.values()].flat().filter((path) => !existsSync(join(repositoryRoot, path)))).toEqual([]);
  expect(listConcerned(watches, ["README.md", "packaging/helmet"])).toEqual([]);
  expect(listConcerned(watches, ["packaging/helm/weir/Chart.yaml", "test/nightly/bench/bench.test.ts"])).toEqual([
    "./test/nightly/bench/bench.test.ts",
    "./test/nightly/deployment/chart.test.ts",
  ]);
});

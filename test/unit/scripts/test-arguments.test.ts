import { expect, test } from "bun:test";
import { needsExecutable, needsPortableExecutable } from "../../../scripts/lib/test-arguments.ts";
import { repositoryRoot } from "../../support/tools.ts";

test.each([
  "./test/unit/base/bytes.test.ts",
  "test/unit/base -t conformance",
  `${repositoryRoot}/test/sim/machines`,
  "fast native --no-skips",
])("npm test -- %s does not build the executable", (line) => {
  expect(needsExecutable(line.split(" "))).toBe(false);
});

test.each(["--no-skips", "-t unit", "fast chaos", "./test", "./test/unit/../conformance", "./test/unit ./test/long/kafka"])(
  "npm test -- %s builds the executable",
  (line) => {
    expect(needsExecutable(line.split(" "))).toBe(true);
  },
);

test("a plain npm test takes the quick build of npm start, and other tests of the executable need that of a release", () => {
  for (const args of [[], ["fast", "smoke"], ["./test/unit/base"]]) expect(needsPortableExecutable(args)).toBe(false);
  for (const args of [["fast", "rest"], ["nightly"], ["./test/chaos/deployment"]]) expect(needsPortableExecutable(args)).toBe(true);
});

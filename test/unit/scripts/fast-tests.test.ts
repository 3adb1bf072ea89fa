import { expect, test } from "bun:test";
import { join } from "node:path";
import { listTests } from "../../../scripts/lib/fast-tests.ts";
import { TemporaryFolder } from "../../support/temporary.ts";

test("a new test is a fast one, unless it is marked or belongs to a suite with real clients", async () => {
  using folder = new TemporaryFolder("fast-tests");
  const files = {
    "unit/room/new.test.ts": "const waitMs = 1; // Slow clients wait longer.\n",
    "unit/room/model.test.ts": "/** A model. */\n// Slow: `npm test` leaves this file to CI.\n",
    "unit/room/harness.ts": "",
    "sim/world.test.ts": "",
    "mutants/lists.test.ts": "",
    "conformance/client.test.ts": "",
  };
  for (const [path, text] of Object.entries(files)) await Bun.write(join(folder.path, "test", path), text);
  const suites = ["unit", "sim", "mutants"];
  expect(listTests(folder.path, "slow", suites)).toEqual(["./test/unit/room/model.test.ts"]);
  expect(listTests(folder.path, "fast", suites)).toEqual([
    "./test/mutants/lists.test.ts",
    "./test/sim/world.test.ts",
    "./test/unit/room/new.test.ts",
  ]);
});

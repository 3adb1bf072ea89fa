import { expect, test } from "bun:test";
import { repositoryRoot } from "../../support/tools.ts";

const [KEPT, LEFT_OUT] = ["test/unit/base/backoff.test.ts", "test/unit/base/uuid-bytes.test.ts"];

async function runTests(...args: string[]) {
  const child = Bun.spawn([process.execPath, "scripts/test.ts", ...args], { cwd: repositoryRoot, stdout: "ignore", stderr: "pipe" });
  return { output: await child.stderr.text(), exitCode: await child.exited };
}

test("npm test --except leaves out that file, and runs the others", async () => {
  const { output, exitCode } = await runTests(`./${KEPT}`, `./${LEFT_OUT}`, "--except", LEFT_OUT);
  expect({ exitCode, ran: [KEPT, LEFT_OUT].filter((file) => output.includes(file)) }).toEqual({ exitCode: 0, ran: [KEPT] });
});

test.each([
  ["a file that does not exist", `./${KEPT}`, "test/none.test.ts", "test/none.test.ts is none"],
  ["a suite that starts no processes", "mutants", LEFT_OUT, "applies only to the suites that start processes"],
])("npm test --except rejects %s", async (_, choice, file, message) => {
  expect(await runTests(choice, "--except", file)).toEqual({ exitCode: 1, output: expect.stringContaining(message) });
});

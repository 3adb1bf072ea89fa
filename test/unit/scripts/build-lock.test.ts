import { expect, test } from "bun:test";
import { join } from "node:path";
import { lockBuild } from "../../../scripts/lib/build-lock.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { repositoryRoot, runTool } from "../../support/tools.ts";

test("a second build says that it waits, and gets the lock when the first is killed", async () => {
  using folder = new TemporaryFolder("build-lock");
  const path = join(repositoryRoot, "scripts/lib/build-lock.ts");
  const program = `require(${JSON.stringify(path)}).lockBuild(${JSON.stringify(folder.path)}); console.error("locked"); await Bun.stdin.text()`;
  const start = () => Bun.spawn([process.execPath, "-e", program], { stdin: "pipe", stderr: "pipe" });
  const readLine = async (stream: ReadableStream<Uint8Array>): Promise<string> => {
    for await (const bytes of stream.values({ preventCancel: true })) return Buffer.from(bytes).toString().trim();
    return "";
  };
  await using first = start();
  expect(await readLine(first.stderr)).toBe("locked");
  await using second = start();
  expect(await readLine(second.stderr)).toBe("weir: waiting for another build in this folder");
  first.kill("SIGKILL");
  expect(await readLine(second.stderr)).toBe("locked");
});

test("the lock is held until it is disposed", async () => {
  using folder = new TemporaryFolder("build-lock");
  const isFree = async (): Promise<boolean> => (await runTool(["flock", "-n", join(folder.path, "build/lock"), "true"])).exitCode === 0;
  {
    using _lock = lockBuild(folder.path);
    expect(await isFree()).toBe(false);
  }
  expect(await isFree()).toBe(true);
});

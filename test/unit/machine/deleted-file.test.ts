import { expect, test } from "bun:test";
import { mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { whenDeleted } from "../../../src/machine/deleted-file.ts";
import { TemporaryFolder } from "../../support/temporary.ts";

/** Resolves with "deleted", or with "kept" once the file has passed three checks. `change` runs before any other thread can look. */
function watch(path: string, change: () => void): Promise<string> {
  const kept = Promise.withResolvers<string>();
  let checks = 0;
  const sleep = (): Promise<void> => (++checks < 3 ? Promise.resolve() : new Promise(() => kept.resolve("kept")));
  writeFileSync(path, "");
  const deleted = whenDeleted(path, { sleep }).then(() => "deleted");
  change();
  return Promise.race([deleted, kept.promise]);
}

test.each([
  ["deleted", (_: string) => {}],
  ["replaced by a file", (path: string) => writeFileSync(path, "")],
  ["replaced by a folder", (path: string) => mkdirSync(path)],
])("a file that is %s right after the watch has begun is reported", async (_, replace) => {
  using folder = new TemporaryFolder("deleted-file");
  const path = join(folder.path, "wal");
  const change = (): void => {
    rmSync(path);
    replace(path);
  };
  expect(await watch(path, change)).toBe("deleted");
});

test("a renamed file is not reported", async () => {
  using folder = new TemporaryFolder("deleted-file");
  const path = join(folder.path, "wal");
  expect(await watch(path, () => renameSync(path, `${path}.new`))).toBe("kept");
});

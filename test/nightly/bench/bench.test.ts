// Watches: test/bench src/cli/offline/wal-bench.ts
/** Runs two measuring programs, with figures too small to mean anything. */
import { expect } from "bun:test";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool, repositoryRoot, runTool, testIf } from "../../support/tools.ts";
import { hasWeir, weirExecutable, weirMissing } from "../../support/weir-process.ts";

testIf(hasWeir, weirMissing)("weir wal bench measures a file that it makes, and leaves nothing behind", async () => {
  using folder = new TemporaryFolder("wal-bench");
  const path = join(folder.path, "file");
  const args = [path, "--sizes", "4KiB,64KiB", "--depths", "4", "--seconds", "0.05", "--file-size", "32MiB"];
  const output = await mustRunTool([weirExecutable, "wal", "bench", ...args, "--output", "json"]);
  const { rows } = JSON.parse(output) as { readonly rows: readonly { readonly count: number; readonly depth: number }[] };
  expect(rows).toMatchObject([
    { sizeBytes: 4096, depth: 4 },
    { sizeBytes: 65_536, depth: 4 },
  ]);
  expect(rows.every(({ count }) => count >= 4)).toBe(true);
  expect(existsSync(path)).toBe(false);
  const missing = await runTool([weirExecutable, "wal", "bench", join(path, "deeper")]);
  expect(missing).toMatchObject({ exitCode: 2, stderr: expect.stringContaining("(wal-device-missing)") });
});

testIf(hasWeir, weirMissing)("a broker serves a made-up past, most of which is in pages", async () => {
  const program = join(repositoryRoot, "test", "bench", "long-history.ts");
  const figures = JSON.parse(await mustRunTool([process.execPath, program, "--terabytes", "0.1", "--partitions", "7"]));
  // Each partition has 213 objects: 32 at the front, five pages, and the rest.
  expect(figures).toMatchObject({ objects: 1491, pages: 35, ranges: 1491 - 35 * 31, pageGets: 1 });
  for (const name of ["readyMs", "peakMiB"]) expect(figures[name], name).toBeGreaterThan(0);
  expect(figures.snapshotBytes).toBeGreaterThan(400 * 50);
});

/** A planted bug that only a power cut shows: the WAL's writes reach the disk, but nothing flushes its cache. A killed process loses nothing. */
import type { Mutant } from "../../mutants/mutant.ts";
import { TreeCopy } from "../../mutants/tree-copy.ts";

/** The addon writes with O_DIRECT and RWF_DSYNC. The edit writes the same bytes with O_DIRECT alone. */
export const WITHOUT_FLUSH: Mutant = {
  name: "wal-write-without-flush",
  harm: "acknowledged records are lost at a power cut",
  file: "src/storage/wal/native-wal-device.ts",
  find: "await this.#device.write(bytes, deviceOffset);",
  replace: `const padded = new Uint8Array(bytes.length + WAL_BLOCK_BYTES);
      const start = WAL_BLOCK_BYTES - (require("bun:ffi").ptr(padded) % WAL_BLOCK_BYTES);
      padded.set(bytes, start);
      await using file = await open(this.#path, constants.O_WRONLY | constants.O_DIRECT);
      await file.write(padded, start, bytes.length, deviceOffset);`,
};

/** It needs the files that `npm run build` has left in build/. scripts/build.ts itself would replace dist/weir. */
export function buildWithoutFlush(outfile: string): string {
  using copy = new TreeCopy();
  const flags = ["--compile", "--bytecode", "--format=esm", "--splitting", '--define=BUILD_COMMIT="planted"', "--outfile", outfile];
  const build = () => copy.runBun(["build", ...flags, "src/main.ts", "src/broker/jobs/thread-main.ts"], 900_000);
  const { success, stderr } = copy.withBug(WITHOUT_FLUSH, build);
  if (!success) throw new Error(`the build with the planted bug has failed:\n${stderr}`);
  return outfile;
}

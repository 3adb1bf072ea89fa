/** The tests of `npm run check`: every file of the suites that need no real client, unless a line of the file begins with `// Slow`. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

const FOLDERS = ["test/unit", "test/sim", "test/mutants"];
const SLOW_MARK = /^\/\/ Slow\b/m;

/** Paths from `root`, in the form that `bun test` takes. */
export function listFastTests(root: string): string[] {
  return FOLDERS.flatMap((folder) =>
    readdirSync(join(root, folder), { recursive: true, encoding: "utf8" }).map((path) => `./${folder}/${path}`),
  )
    .filter((path) => path.endsWith(".test.ts") && !SLOW_MARK.test(readFileSync(join(root, path), "utf8")))
    .sort();
}

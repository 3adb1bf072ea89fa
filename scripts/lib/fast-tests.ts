/** Divides the suites that need no real client. A file is slow if one of its lines begins with `// Slow`, and fast otherwise. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

const SLOW_MARK = /^\/\/ Slow\b/m;

/** Paths from `root`, in the form that `bun test` takes. */
export function listTests(root: string, speed: "fast" | "slow", suites: readonly string[]): string[] {
  const isSlow = (path: string): boolean => SLOW_MARK.test(readFileSync(join(root, path), "utf8"));
  return suites
    .flatMap((suite) =>
      readdirSync(join(root, "test", suite), { recursive: true, encoding: "utf8" }).map((path) => `./test/${suite}/${path}`),
    )
    .filter((path) => path.endsWith(".test.ts") && isSlow(path) === (speed === "slow"))
    .sort();
}

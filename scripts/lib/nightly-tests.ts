/** Which files of test/nightly/ a change concerns. Each of them names its files and folders in a line that begins with `// Watches:`. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { ScriptFailure } from "./process.ts";

const FOLDER = "test/nightly";

/** By the path of the test, which watches itself too. */
export function readWatches(root: string): ReadonlyMap<string, readonly string[]> {
  const names = readdirSync(join(root, FOLDER), { recursive: true, encoding: "utf8" }).filter((name) => name.endsWith(".test.ts"));
  return new Map(
    names.sort().map((name) => {
      const path = `${FOLDER}/${name}`;
      const watched = /^\/\/ Watches: (.+)$/m.exec(readFileSync(join(root, path), "utf8"))?.[1];
      if (watched === undefined) throw new ScriptFailure(`${path} has no line that begins with "// Watches: "`);
      return [path, [path, ...watched.split(" ")]];
    }),
  );
}

/** In the form that `bun test` takes. */
export function listConcerned(watches: ReadonlyMap<string, readonly string[]>, changedFiles: readonly string[]): string[] {
  const hasChanged = (path: string): boolean => changedFiles.some((file) => file === path || file.startsWith(`${path}/`));
  return [...watches].filter(([, paths]) => paths.some(hasChanged)).map(([test]) => `./${test}`);
}

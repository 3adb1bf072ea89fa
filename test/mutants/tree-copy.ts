/** A temporary copy of the source and the tests. Bugs are planted there, so the checkout is never changed. */
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { repositoryRoot } from "../../scripts/lib/process.ts";
import { editsOf, type Mutant } from "./mutant.ts";

const COPIED = ["src", "scripts", "test", "package.json", "tsconfig.json", "bunfig.toml"];
/** The code under test only reads these. */
const LINKED = ["node_modules", "native", "dist", "build"];

export class TreeCopy implements Disposable {
  readonly #folder = mkdtempSync(join(tmpdir(), "weir-mutants-"));

  constructor() {
    for (const path of COPIED) cpSync(join(repositoryRoot, path), join(this.#folder, path), { recursive: true });
    for (const path of LINKED) {
      if (existsSync(join(repositoryRoot, path))) symlinkSync(join(repositoryRoot, path), join(this.#folder, path));
    }
  }

  /** Runs Bun at the top of the copy, and kills it after `timeoutMs`. */
  runBun(args: readonly string[], timeoutMs: number, environment: Readonly<Record<string, string>> = {}): Bun.ReadableSyncSubprocess {
    const env = { ...process.env, ...environment };
    return Bun.spawnSync([process.execPath, ...args], { cwd: this.#folder, env, timeout: timeoutMs, killSignal: "SIGKILL" });
  }

  /** Plants the bug, calls `use`, and removes the bug again. */
  withBug<T>(mutant: Mutant, use: () => T): T {
    const originals = new Map<string, string>();
    try {
      for (const { file, find, replace } of editsOf(mutant)) {
        const path = join(this.#folder, file);
        const text = readFileSync(path, "utf8");
        const parts = text.split(find);
        if (parts.length !== 2)
          throw new Error(`${mutant.name}: its text occurs ${parts.length - 1} times in ${file}, and must occur once`);
        if (!originals.has(path)) originals.set(path, text);
        writeFileSync(path, parts.join(replace));
      }
      return use();
    } finally {
      for (const [path, text] of originals) writeFileSync(path, text);
    }
  }

  [Symbol.dispose](): void {
    rmSync(this.#folder, { recursive: true, force: true });
  }
}

/**
 * Skips a build step whose inputs have not changed. A stamp is a file that holds the hash of the inputs as they were when the output was
 * made; it is written after the output, so that an interrupted step runs again.
 */
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { ScriptFailure } from "./process.ts";

export interface Step {
  /** Files and folders, relative to `root`. One that does not exist counts as absent, which is an input like any other. */
  readonly inputs: readonly string[];
  /** Other things the output depends on: target, tool versions. */
  readonly facts: readonly string[];
  readonly outputs: readonly string[];
  readonly stamp: string;
}

const skippedFolders = new Set(["target", "node_modules", ".git"]);

function* filesUnder(path: string): Generator<string> {
  if (!existsSync(path)) return;
  if (!statSync(path).isDirectory()) {
    yield path;
    return;
  }
  for (const name of readdirSync(path).sort()) {
    if (!skippedFolders.has(name)) yield* filesUnder(join(path, name));
  }
}

function hashInputs(root: string, step: Step): string {
  const hash = createHash("sha256");
  for (const fact of step.facts) hash.update(`fact ${fact}\n`);
  for (const input of step.inputs) {
    for (const file of filesUnder(join(root, input))) {
      const content = readFileSync(file);
      hash.update(`file ${file.slice(root.length)} ${content.length}\n`).update(content);
    }
  }
  return hash.digest("hex");
}

/** True when the outputs exist and were made from the inputs as they are now. */
export function isCurrent(root: string, step: Step): boolean {
  const stamp = join(root, step.stamp);
  return (
    step.outputs.every((output) => existsSync(join(root, output))) &&
    existsSync(stamp) &&
    readFileSync(stamp, "utf8") === hashInputs(root, step)
  );
}

/** Call this before a step runs, and the result when the step has succeeded. */
export function beginStep(root: string, step: Step): () => void {
  const stamp = join(root, step.stamp);
  // The hash is taken first, so that an edit during the step is not missed.
  const inputsHash = hashInputs(root, step);
  // An interrupted step may have replaced some outputs. They must not count as current if the inputs change back.
  rmSync(stamp, { force: true });
  return () => {
    const missing = step.outputs.find((output) => !existsSync(join(root, output)));
    if (missing !== undefined) throw new ScriptFailure(`the build ended without ${missing}`);
    mkdirSync(dirname(stamp), { recursive: true });
    writeFileSync(stamp, inputsHash);
  };
}

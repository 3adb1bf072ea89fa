/** Lets one build run at a time in a checkout. For example, `npm test` waits for the build that `npm start` continues beside its broker. */
import { spawnSync } from "node:child_process";
import { closeSync, mkdirSync, openSync } from "node:fs";
import { join } from "node:path";
import { ScriptFailure } from "./process.ts";

/** Blocks until this process has the lock. The kernel releases it when the result is disposed, or when the process ends. */
export function lockBuild(root: string): Disposable {
  mkdirSync(join(root, "build"), { recursive: true });
  const descriptor = openSync(join(root, "build", "lock"), "a");
  // The lock belongs to the open file, which this process keeps after `flock` has ended.
  const tryLock = (...options: string[]) => spawnSync("flock", [...options, "0"], { stdio: [descriptor, "ignore", "inherit"] });
  let result = tryLock("-n");
  if (result.status === 1) {
    console.error("weir: waiting for another build in this folder");
    result = tryLock();
  }
  if (result.status !== 0) {
    closeSync(descriptor);
    throw new ScriptFailure(`flock cannot lock build/lock (${result.error?.message ?? `exit ${result.status ?? result.signal}`})`);
  }
  return { [Symbol.dispose]: () => closeSync(descriptor) };
}

/** Runs a program at the lowest priority, beside the work of a script. */
import { spawn } from "node:child_process";
import { repositoryRoot } from "./process.ts";

export interface BackgroundJob {
  /** It never rejects. */
  readonly outcome: Promise<"succeeded" | "failed" | "stopped">;
  /** Ends the program and all processes that it has started, unless it has ended already. */
  stop(): void;
}

export function startBackgroundJob(command: string, args: readonly string[], environment: Record<string, string> = {}): BackgroundJob {
  // With `detached`, the job has its own process group, through which a signal reaches the compilers too.
  const child = spawn("nice", ["-n", "19", command, ...args], {
    cwd: repositoryRoot,
    env: { ...process.env, ...environment },
    stdio: ["ignore", "inherit", "inherit"],
    detached: true,
  });
  let isStopped = false;
  return {
    outcome: new Promise((resolve) => {
      child.on("error", () => resolve("failed"));
      child.on("exit", (code) => resolve(code === 0 ? "succeeded" : isStopped ? "stopped" : "failed"));
    }),
    stop: () => {
      if (child.pid === undefined || child.exitCode !== null || child.signalCode !== null) return;
      isStopped = true;
      process.kill(-child.pid, "SIGTERM");
    },
  };
}

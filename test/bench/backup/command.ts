/** Runs a command of `weir`, and notes its time and its highest resident memory. */
import { BUCKET_ENVIRONMENT } from "../../chaos/hosts/bucket.ts";
import { cleanEnvironment } from "../../support/weir-process.ts";
import { readPeakResidentBytes } from "../process-usage.ts";

/** The figures of one line of the table. */
export type Row = Readonly<Record<string, string | number>>;

const POLL_MS = 10;

/** It is killed when `isEnough` says so. The system's own figure for the memory would begin with that of this process. */
export async function runCommand(command: readonly string[], store: string | undefined, isEnough = () => false) {
  const words = store === undefined ? [...command] : [...command, "--override", `object.store=${store}`];
  const startMs = performance.now();
  const child = Bun.spawn(words, { env: { ...cleanEnvironment(), ...BUCKET_ENVIRONMENT }, stdout: "pipe", stderr: "pipe" });
  let peakBytes = 0;
  const timer = setInterval(() => {
    try {
      peakBytes = Math.max(peakBytes, readPeakResidentBytes(child.pid));
    } catch {
      // It has just ended.
    }
    if (isEnough()) child.kill("SIGKILL");
  }, POLL_MS);
  const [stdout, stderr, exitCode] = await Promise.all([child.stdout.text(), child.stderr.text(), child.exited]);
  clearInterval(timer);
  const isStopped = child.signalCode === "SIGKILL" && isEnough();
  if (exitCode !== 0 && !isStopped) throw new Error(`${words.join(" ")} exited with ${exitCode}:\n${stdout}${stderr}`);
  return { stdout, isStopped, seconds: (performance.now() - startMs) / 1000, peakMB: Math.round(peakBytes / 1e6) };
}

export function toUrl(endpoint: string, prefix: string): string {
  return `s3://bucket/${prefix}?region=us-east-1&endpoint=${endpoint}&pathStyle=true`;
}

/** The sandboxed child process that parses schemas and records. It has no event loop, blocks on stdin, and responds on stdout. */
import { SystemClock } from "../../base/system/system-clock.ts";
import { stackOf } from "../../base/trouble.ts";
import { becomeSubordinate, confine, endAfterProcessorTime } from "../../machine/confinement.ts";
import { readFrame, writeToParent } from "../../machine/parent-pipes.ts";
import { FormatRunner, type Formats } from "./format-runner.ts";
import { type ChildLimits, encodeAnswer } from "./frames.ts";

const loadOwnFormats = async (): Promise<Formats> => (await import("./formats.ts")).FORMATS;

export function runDecoder(loadFormats = loadOwnFormats, keepsPriority = false): Promise<never> {
  const loadRunner = async () => new FormatRunner(await loadFormats(), new SystemClock(), writeToParent);
  return serveRequests({ name: "weir-decoder", keepsPriority }, loadRunner);
}

/**
 * The main loop of the child processes that parse schemas or validate records. The process enters its sandbox after `loadRunner` has
 * returned, and cannot open files from then on.
 */
export async function serveRequests(
  { name, keepsPriority }: { readonly name: string; readonly keepsPriority: boolean },
  loadRunner: (write: (response: Buffer) => void) => Promise<Pick<FormatRunner, "run">>,
): Promise<never> {
  try {
    // Make this process exit when its parent does. If the parent has died before this call, the process still exits, because it finds stdin
    // closed without a request.
    becomeSubordinate(name, keepsPriority);
    const runner = await loadRunner(writeToParent);
    const { memoryBytes, requestMs }: ChildLimits = JSON.parse(String(readFrame()));
    writeToParent(encodeAnswer("ready", confine(memoryBytes).join(" ")));
    for (;;) {
      const request = readFrame();
      endAfterProcessorTime(requestMs);
      runner.run(request);
    }
  } catch (error) {
    writeToParent(error instanceof RangeError ? encodeAnswer("exhausted") : encodeAnswer("bug", stackOf(error)));
    process.exit(1);
  }
}

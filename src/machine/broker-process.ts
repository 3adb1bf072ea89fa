/**
 * Starts a broker as a child process of this one: `weir start` with settings of its own. The child writes its log directly to this
 * process's stdout, in whole lines.
 */
import type { Clock } from "../base/clock.ts";
import { withDeadline } from "../base/waits/deadline.ts";
import { spawnOwnProgram } from "./own-program.ts";
import type { BrokerEnd, BrokerProcess } from "./supervisor.ts";

/** How long to wait for the rest of an ended broker's stderr. A process that the broker had started can hold it open. */
const LAST_WORDS_WITHIN_MS = 500;
/** The prefix with which `terminal.ts` begins the line that says why a command ended. */
const LAST_WORDS = "weir: ";
/** A broker writes this line to stderr when it serves. */
export const STARTED_LINE = "weir-started";
/** A broker writes this line to stderr if its supervisor must not start it again. */
export const FINAL_LINE = "weir-final";

/**
 * Starts a broker process. `writeError` gets each line that the broker writes to stderr. Throws an error with the code
 * "process-not-started" if the process cannot be started.
 */
export function startBrokerProcess(
  nodeId: number | undefined,
  inheritance: unknown,
  memoryBytes: number,
  clock: Clock,
  writeError: (line: string) => void,
): BrokerProcess {
  // The node id is passed as an argument only so that `ps` shows which broker the process is.
  const name = nodeId === undefined ? [] : ["--override", `node.id=${nodeId}`];
  const child = spawnOwnProgram(["start", "--child-of", String(process.pid), ...name], { inheritance, memoryBytes, stderr: "pipe" });
  const lastWords: string[] = [];
  const started = Promise.withResolvers<void>();
  let isFinal = false;
  const reading = readLines(child.stderr, (line) => {
    if (line === STARTED_LINE) started.resolve();
    else if (line === FINAL_LINE) isFinal = true;
    else if (line.startsWith(LAST_WORDS)) lastWords.push(line);
    else writeError(line);
  });
  const end = async (): Promise<BrokerEnd> => {
    await child.exited;
    await withDeadline(clock, LAST_WORDS_WITHIN_MS, reading);
    return {
      exitCode: child.exitCode ?? undefined,
      signal: child.signalCode === null ? undefined : String(child.signalCode),
      lastWords: lastWords.join("\n"),
      isFinal,
    };
  };
  return { processId: child.pid, started: started.promise, ended: end(), kill: (signal) => child.kill(signal) };
}

async function readLines(stream: ReadableStream<Uint8Array>, take: (line: string) => void): Promise<void> {
  const decoder = new TextDecoder();
  let rest = "";
  for await (const chunk of stream) {
    const lines = (rest + decoder.decode(chunk, { stream: true })).split("\n");
    rest = lines.pop() ?? "";
    for (const line of lines) take(line);
  }
  if (rest !== "") take(rest);
}

/**
 * Tells the running brokers of `brokers=N` which of their neighbours are down. Only the supervisor knows that, because a broker that fails
 * early writes nothing to the metadata log. But the supervisor has no listener, so a running broker must report it.
 *
 * The supervisor keeps the list as JSON in a memory file, and its brokers read that file through /proc. Only their user can do so. Unlike a
 * pipe, the path still works after a broker has replaced its own program (`run-again.ts`).
 */
import { ftruncateSync, writeSync } from "node:fs";
import { tryReadFile } from "../base/system/try-read-file.ts";
import { tryParseJson } from "../base/text/json.ts";
import { tryCreateMemoryFile } from "./memory-file.ts";

export interface DownBrokers {
  /** One sentence for each broker that is down, with the reason. */
  readonly texts: readonly string[];
  /** The process id of the broker that reports them. One is chosen, so that eight brokers do not raise seven alerts for one failure. */
  readonly reporterId: number | undefined;
}

/** What one broker knows about its neighbours that are down. */
export interface DownNeighbours {
  readonly texts: readonly string[];
  readonly isReporter: boolean;
}

export interface DownBrokersFile {
  /** The path at which the supervisor's brokers read the file. */
  readonly path: string;
  write(down: DownBrokers): void;
}

/** Creates the supervisor's file. Returns undefined if the system refuses it. */
export function tryCreateDownBrokersFile(): DownBrokersFile | undefined {
  const descriptor = tryCreateMemoryFile("weir-down-brokers", { survivesExec: false });
  if (descriptor === undefined) return undefined;
  return {
    path: `/proc/${process.pid}/fd/${descriptor}`,
    write(down) {
      const bytes = Buffer.from(JSON.stringify(down));
      try {
        ftruncateSync(descriptor, writeSync(descriptor, bytes, 0, bytes.length, 0));
      } catch {
        // The write fails only for lack of memory. The supervisor must go on, because its end would end all brokers.
      }
    },
  };
}

/** Returns a function that reads the supervisor's file. If a read meets a write and gets half a document, it repeats its last result. */
export function followDownBrokers(path: string, processId: number): () => DownNeighbours {
  let last: DownNeighbours = { texts: [], isReporter: false };
  return () => {
    const down = tryParseJson(tryReadFile(path) ?? "") as DownBrokers | undefined;
    if (down !== undefined) last = { texts: down.texts, isReporter: down.reporterId === processId };
    return last;
  };
}

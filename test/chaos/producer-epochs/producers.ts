/** The producers of `../python/pipelined_producers.py`, and what they have reported. */
import { join } from "node:path";
import { python } from "../../support/installed-tools.ts";
import { LineProgram } from "../../support/line-program.ts";
import { waitUntil } from "../cluster/stage.ts";

export const TOPICS = ["idempotent", "transactional"] as const;
export const ZONES = ["a", "b", "c"] as const;
export const PARTITIONS = 2;

/** A write takes 200 ms or more, so several batches of each partition are in flight. */
const INTERVAL_MS = 80;
const FINISH_MS = 120_000;
const PROGRAM = join(import.meta.dir, "..", "python", "pipelined_producers.py");
/** librdkafka has one text for each way in which it handles OUT_OF_ORDER_SEQUENCE_NUMBER. */
const OUT_OF_ORDER = /skipped sequence numbers|sequence desynchronization|rewound sequence number/;

export class Producers implements AsyncDisposable {
  /** Every line but the acknowledgements, with its time. */
  readonly log: string[] = [];
  readonly errors: string[] = [];
  /** Name -> how many records each partition must have of that producer. `finish` fills it. */
  readonly written = new Map<string, readonly number[]>();
  outOfOrderCount = 0;
  abortedCount = 0;
  readonly #program: LineProgram;
  /** "NAME PARTITION" -> when its newest acknowledged record was made. */
  readonly #newestMs = new Map<string, number>();

  constructor(bootstrap: string) {
    const command = [python, PROGRAM, bootstrap, ZONES.join(), `${PARTITIONS}`, `${INTERVAL_MS}`];
    this.#program = new LineProgram(command, (line) => this.#take(line));
  }

  /** Resolves when each partition has acknowledged to each producer a record that was made after this call. */
  async waitWorking(): Promise<void> {
    const sinceMs = Date.now();
    const streams = TOPICS.flatMap((topic) =>
      ZONES.flatMap((zone) => Array.from({ length: PARTITIONS }, (_, partition) => `${topic}-${zone} ${partition}`)),
    );
    const isWorking = async (): Promise<boolean> => {
      const late = streams.filter((stream) => (this.#newestMs.get(stream) ?? 0) < sinceMs);
      if (late.length > 0 && !this.#program.hasExited) throw new Error(`no acknowledgement for ${late.join(", ")}`);
      return true;
    };
    await waitUntil("every producer writes to every partition", isWorking);
    if (this.#program.hasExited) throw new Error(`the producers have ended: ${this.#program.errors}`);
  }

  /** Resolves when every record is acknowledged, and every transaction has ended. */
  async finish(): Promise<void> {
    this.#program.end();
    await waitUntil("the producers have finished", async () => this.#program.hasExited, { limitMs: FINISH_MS });
    const code = await this.#program.exited;
    if (code !== 0) throw new Error(`the producers ended with ${code}: ${this.#program.errors}`);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#program.kill();
  }

  #take(line: string): void {
    const [word, name = "", first = "", second] = line.split(" ", 4);
    if (word === "acked") {
      this.#newestMs.set(`${name} ${first}`, Number(second));
      return;
    }
    this.log.push(`${new Date().toISOString()} ${line}`);
    if (word === "error") this.errors.push(line);
    if (word === "aborted") this.abortedCount++;
    if (word === "finished") this.written.set(name, first.split(",").map(Number));
    // The lines that follow a rejection quote its reason, so only the line with the tag ERRSEQ or FATAL counts.
    if (word === "log" && (first === "ERRSEQ" || first === "FATAL") && OUT_OF_ORDER.test(line)) this.outOfOrderCount++;
  }
}

/** The topics of the source, and the program that writes them (`load/main.go`, built on first use). */
import { join } from "node:path";
import { LineProgram } from "../../support/line-program.ts";
import { mustRunTool, repositoryRoot } from "../../support/tools.ts";
import { type Side, until } from "./sides.ts";

export const PARTITIONS = 3;
const ROLLING = { "segment.ms": "10000" };
const COMPACTED = { ...ROLLING, "cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0.01" };
const SETTINGS = {
  plain: {},
  trimmed: ROLLING,
  transactional: {},
  compacted: COMPACTED,
  "compacted-transactional": COMPACTED,
};

export const TOPICS = Object.keys(SETTINGS);
export const isCompacted = (topic: string): boolean => topic.startsWith("compacted");

export async function createTopics(kafka: Side, release: string): Promise<void> {
  // Weir compacts a small partition only for this setting, which Kafka has from 2.3 on.
  const lag = release === "2.1" ? {} : { "max.compaction.lag.ms": "20000" };
  for (const [topic, settings] of Object.entries(SETTINGS))
    await kafka.createTopic(topic, PARTITIONS, { ...settings, ...(isCompacted(topic) && lag) });
}

export class Load {
  /** By "TOPIC PARTITION": the records that are acknowledged and committed, as OFFSET:KEY:VALUE. */
  readonly acknowledged = new Map<string, string[]>();
  readonly #program: LineProgram;

  private constructor(command: readonly string[]) {
    this.#program = new LineProgram(command, (line) => {
      const at = line.lastIndexOf(" ");
      this.acknowledged.getOrInsert(line.slice(0, at), []).push(line.slice(at + 1));
    });
  }

  static async start({ cluster }: Side): Promise<Load> {
    const executable = join(repositoryRoot, "build", "chaos", "link-load");
    await mustRunTool(["go", "build", "-p", "2", "-o", executable, "."], { cwd: join(import.meta.dir, "load"), timeoutMs: 600_000 });
    return new Load([executable, cluster.bootstrap]);
  }

  /** Until every partition has acknowledged another record. */
  async awaitProgress(): Promise<void> {
    const count = (key: string) => this.acknowledged.get(key)?.length ?? 0;
    const before = TOPICS.flatMap((topic) => Array.from({ length: PARTITIONS }, (_, index) => `${topic} ${index}`)).map(
      (key) => [key, count(key)] as const,
    );
    await until("the source takes records", async () => before.every(([key, had]) => count(key) > had) || this.#program.errors);
  }

  async finish(): Promise<void> {
    this.#program.end();
    await until("the load has ended", async () => this.#program.hasExited || this.#program.errors);
    if ((await this.#program.exited) !== 0) throw new Error(`the load has failed: ${this.#program.errors}`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#program.kill();
  }
}

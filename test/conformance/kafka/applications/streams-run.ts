/** One run of StreamsCount.java: its producer, its instances, and two readers that check the output. A subclass brings the brokers and the faults. */
import { join } from "node:path";
import { parseArgs } from "node:util";
import { seededRandom } from "../../../support/corpus.ts";
import { KafkaConnection } from "../../../support/kafka-connection.ts";
import type { LineProgram } from "../../../support/line-program.ts";
import { createTopicRaw } from "../../../support/raw-client.ts";
import { StreamsCountChecker } from "./streams-check.ts";
import { hasStreams, noStreams, startStreams } from "./streams-program.ts";

export interface StreamsOptions {
  readonly records: number;
  readonly strikes: number;
  readonly instances: number;
  readonly groups: number;
  readonly seed: number;
  readonly log?: (line: string) => void;
}

export interface StreamsResult {
  readonly findings: readonly string[];
  readonly summary: string;
}

const inputPartitions = 6;
export const groupPartitions = 4;
export const threads = 2;
const progressMs = 5000;
/** Without an output for this long the application is stuck. Restoring a store after a restart takes seconds. */
export const stuckMs = 120_000;
const closeMs = 30_000;
const pollMs = 20;

export abstract class StreamsRun {
  protected readonly options: StreamsOptions;
  protected readonly random: () => number;
  protected readonly checker = new StreamsCountChecker();
  protected readonly instances: LineProgram[] = [];
  protected readonly findings: string[] = [];
  protected kills = 0;
  /** Instances that a strike has ended, and that were not started again. */
  protected readonly ended = new Set<number>();
  private readonly folder: string;
  private readonly replaced = new Map<string, number>();
  private readonly started = performance.now();
  private producedTo = 0;
  private instanceKills = 0;
  private instanceCloses = 0;

  constructor(options: StreamsOptions, folder: string) {
    this.options = options;
    this.random = seededRandom(options.seed);
    this.folder = folder;
  }

  /** The application's `group.protocol`. */
  protected abstract readonly protocol: "classic" | "streams";
  protected abstract get bootstrap(): string;
  protected abstract logTail(): string;
  protected abstract killBrokers(): Promise<void>;
  /** Has `producer` write some or all of the inputs. */
  protected abstract writeAndStrike(producer: LineProgram): Promise<void>;

  async run(): Promise<StreamsResult> {
    const { bootstrap } = this;
    const { records, groups } = this.options;
    const follower = startStreams("StreamsCount", ["read", bootstrap, String(groupPartitions), "follow"], this.checker.take);
    const producer = startStreams("StreamsCount", ["produce", bootstrap, String(inputPartitions)], (line) => {
      this.producedTo = Number(line.split(" ")[1]);
    });
    const progress = setInterval(() => this.options.log?.(this.describe()), progressMs);
    try {
      for (let index = 0; index < this.options.instances; index++) this.startInstance(index);
      await this.writeAndStrike(producer);
      producer.writeLine(String(records));
      await this.untilOutputs(records);
      if (!(await this.until(() => this.producedTo === records, closeMs))) throw new Error(producer.errors);
      for (const [index, instance] of this.instances.entries()) {
        if (this.ended.has(index)) continue;
        const code = await instance.stop(closeMs);
        if (code !== 143) this.findings.push(`an instance that was closed ended with ${code}: ${instance.errors}`);
      }
      for (const [name, checker] of Object.entries({ "read along": this.checker, "read afterwards": await this.readAfterwards() })) {
        this.findings.push(...checker.finish(records, groups).map((finding) => `${name}: ${finding}`));
      }
      if (this.findings.length > 0) this.findings.push(...this.instances.map(({ errors }) => errors), this.logTail());
      return {
        findings: this.findings,
        summary: `streams: ${this.describe()}: ${this.findings.length === 0 ? "each counted once" : "FAILED"}`,
      };
    } finally {
      clearInterval(progress);
      await Promise.all([...this.instances, producer, follower].map((program) => program.kill()));
      await this.killBrokers();
    }
  }

  protected startInstance(index: number): void {
    this.ended.delete(index);
    const sizes = [this.options.groups, groupPartitions].map(String);
    const args = [
      "run",
      this.bootstrap,
      String(threads),
      join(this.folder, `state-${index}`),
      ...sizes,
      this.protocol,
      `instance-${index}`,
    ];
    this.instances[index] = startStreams("StreamsCount", args, (line) => {
      const [kind = "", name = ""] = line.split(" ");
      this.onLine(kind, name);
    });
  }

  /** The first two words of a line of an instance. */
  protected onLine(kind: string, name: string): void {
    if (kind === "replaced") this.replaced.set(name, (this.replaced.get(name) ?? 0) + 1);
  }

  protected async endInstance(index: number, how: "kill" | "close"): Promise<void> {
    this.ended.add(index);
    if (how === "kill") {
      await this.instances[index]?.kill();
      this.instanceKills += 1;
    } else {
      await this.instances[index]?.stop(closeMs);
      this.instanceCloses += 1;
    }
  }

  protected async untilOutputs(count: number): Promise<void> {
    for (let before = -1; this.checker.count < count;) {
      if (before === this.checker.count) throw this.stuck();
      before = this.checker.count;
      await this.until(() => this.checker.count > before, stuckMs);
    }
  }

  protected stuck(): Error {
    const errors = this.instances.map((instance) => instance.errors).join("\n");
    return new Error(`stuck at ${this.describe()}\n${errors}\n${this.logTail()}`);
  }

  protected async until(condition: () => boolean | Promise<boolean>, timeoutMs: number): Promise<boolean> {
    const deadline = performance.now() + timeoutMs;
    while (!(await condition())) {
      if (performance.now() > deadline) return false;
      await Bun.sleep(pollMs);
    }
    return true;
  }

  private async readAfterwards(): Promise<StreamsCountChecker> {
    const checker = new StreamsCountChecker();
    const reader = startStreams("StreamsCount", ["read", this.bootstrap, String(groupPartitions), "once"], checker.take);
    const timer = setTimeout(() => void reader.kill(), stuckMs);
    const code = await reader.exited;
    clearTimeout(timer);
    if (code !== 0) throw new Error(`the reader ended with ${code}: ${reader.errors}`);
    return checker;
  }

  protected describe(): string {
    const replaced = [...this.replaced].map(([name, count]) => `${name} ${count}`).join(", ");
    return (
      `${((performance.now() - this.started) / 1000).toFixed(0)} s, seed ${this.options.seed}: ${this.checker.count} of ${this.options.records} inputs counted ` +
      `in ${this.options.groups} groups; broker killed ${this.kills} times, instances killed ${this.instanceKills} and closed ${this.instanceCloses}` +
      (replaced === "" ? "" : `, threads replaced after ${replaced}`)
    );
  }
}

export async function createTopics(port: number): Promise<void> {
  using connection = await KafkaConnection.open(port);
  for (const [topic, partitions] of Object.entries({ in: inputPartitions, out: groupPartitions })) {
    const created = await createTopicRaw(connection, topic, { partitions });
    if (created.errorCode !== 0) throw new Error(`CreateTopics answered ${created.errorCode}`);
  }
}

/** Runs with the options of the command line, and ends the process. */
export async function runAsCommand(run: (options: StreamsOptions) => Promise<StreamsResult>): Promise<never> {
  const { values } = parseArgs({
    options: {
      records: { type: "string", default: "1000000" },
      strikes: { type: "string", default: "12" },
      instances: { type: "string", default: "2" },
      groups: { type: "string", default: "1000" },
      seed: { type: "string", default: "1" },
    },
  });
  if (!hasStreams) throw new Error(noStreams);
  const { findings, summary } = await run({
    records: Number(values.records),
    strikes: Number(values.strikes),
    instances: Number(values.instances),
    groups: Number(values.groups),
    seed: Number(values.seed),
    log: (line) => console.log(line),
  });
  for (const finding of findings) console.log(finding);
  console.log(summary);
  process.exit(findings.length === 0 ? 0 : 1);
}

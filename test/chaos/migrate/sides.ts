/** The two clusters of a move, the commands of `weir` against them, and what a run has found. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool, repositoryRoot, runTool } from "../../support/tools.ts";
import { weirExecutable } from "../../support/weir-process.ts";
import { type Cluster, type ServerKind, startCluster } from "../cluster/brokers.ts";
import { waitUntil } from "../cluster/stage.ts";
import type { Log } from "./check-records.ts";

export interface SidesOptions {
  /** Of the scenario, and of the folder of its logs. */
  readonly name: string;
  /** On each side. */
  readonly brokers: number;
  /** Also when nothing is found. */
  readonly keepsLogs: boolean;
  readonly say: (line: string) => void;
}

const LINK = "old";
/** StreamsCount.java has short sessions. */
const COMMON_SETTINGS = { "group.min.session.timeout.ms": "1000" };
const KAFKA_SETTINGS = { "offsets.topic.num.partitions": "3", "transaction.state.log.num.partitions": "3" };

/** The wall clock, which the applications print too. */
export const nowMs = (): number => performance.timeOrigin + performance.now();
export const formatSeconds = (ms: number): string => `${(ms / 1000).toFixed(2)} s`;

export function formatPercentiles(valuesMs: readonly number[]): string {
  const sorted = Float64Array.from(valuesMs).sort();
  const at = (share: number): string => (sorted[Math.floor(share * (sorted.length - 1))] ?? Number.NaN).toFixed(1);
  return `p50 ${at(0.5)} ms, p99 ${at(0.99)} ms, maximum ${at(1)} ms`;
}

export class Sides {
  readonly findings: string[] = [];
  /** Ends the applications before the clusters. */
  readonly stack = new AsyncDisposableStack();
  /** By file name. */
  readonly logs = new Map<string, () => string>();
  readonly clusters: Readonly<Record<ServerKind, Cluster>>;
  readonly folder: string;
  readonly say: (line: string) => void;

  constructor(clusters: Readonly<Record<ServerKind, Cluster>>, folder: string, say: (line: string) => void) {
    this.clusters = clusters;
    this.folder = folder;
    this.say = (line) => say(`${new Date().toISOString().slice(11, 23)} ${line}`);
    for (const [side, { brokers }] of Object.entries(clusters))
      for (const broker of brokers) this.logs.set(`${side}-${broker.nodeId}`, () => broker.log());
  }

  #toCommand(side: ServerKind, line: string): string[] {
    return [weirExecutable, ...line.split(" "), "--bootstrap-server", this.clusters[side].bootstrap];
  }

  run(side: ServerKind, line: string): Promise<string> {
    return mustRunTool(this.#toCommand(side, line));
  }

  getPorts(side: ServerKind): number[] {
    return this.clusters[side].bootstrap.split(",").map((address) => Number(address.split(":")[1]));
  }

  async createLink(): Promise<void> {
    await this.run("weir", `link create ${LINK} --from ${this.clusters.kafka.bootstrap} --forward`);
    await this.run("weir", `link status ${LINK} --wait`);
    this.say("the link follows");
  }

  async verify(): Promise<void> {
    const { exitCode, stdout, stderr } = await runTool(this.#toCommand("weir", `link verify ${LINK}`));
    if (exitCode !== 0) this.findings.push(`verify exited with ${exitCode}:\n${stdout}${stderr}`);
    this.say(`verify: ${/^no difference.*/m.exec(stdout)?.[0] ?? "FAILED"}`);
  }

  /** Repeats the command while it is refused, as it is for 10 s after a write to Kafka. */
  async promote(choice: string): Promise<void> {
    let lastRefusal = "";
    const attempt = async (): Promise<boolean> => {
      const { exitCode, stdout, stderr } = await runTool(this.#toCommand("weir", `link promote ${LINK} ${choice}`));
      const refusal = stderr.split("\n")[0] ?? "";
      if (exitCode === 0)
        this.say(
          stdout
            .replace(/^TOPIC.*\n|^next.*/gim, "")
            .trim()
            .replaceAll("\n", ";")
            .replace(/ +/g, " "),
        );
      else if (refusal !== lastRefusal) this.say(refusal);
      lastRefusal = refusal;
      return exitCode === 0;
    };
    await waitUntil("the promotion succeeds", attempt, { everyMs: 500 });
  }

  async deleteLink(): Promise<void> {
    await this.run("weir", `link delete ${LINK}`);
    this.say("the link is deleted");
  }

  async readLog(side: ServerKind, topic: string, partitions: number): Promise<Log> {
    const log = Array.from({ length: partitions }, () => new Map<number, string>());
    for (const line of (
      await this.run(side, `consume ${topic} --from beginning --until-end --isolation read_uncommitted --format json`)
    ).split("\n")) {
      if (line === "") continue;
      const { partition, offset, value }: { partition: number; offset: number; value: string } = JSON.parse(line);
      log[partition]!.set(offset, value.split(".")[0]!);
    }
    return log;
  }
}

/** Answers the findings. */
export async function runOnSides(options: SidesOptions, scenario: (sides: Sides) => Promise<void>): Promise<readonly string[]> {
  using folder = new TemporaryFolder("migrate");
  await using stack = new AsyncDisposableStack();
  const start = async (side: ServerKind, settings: Readonly<Record<string, string>>): Promise<Cluster> =>
    stack.adopt(await startCluster(side, { folder: folder.path, brokers: options.brokers, settings, store: "file" }), (it) => it.stop());
  const weir = await start("weir", COMMON_SETTINGS);
  const sides = new Sides({ weir, kafka: await start("kafka", { ...COMMON_SETTINGS, ...KAFKA_SETTINGS }) }, folder.path, options.say);
  stack.use(sides.stack);
  await scenario(sides).catch((error: unknown) => sides.findings.push(`the run broke off: ${error}`));
  for (const broker of weir.brokers) if (broker.hasExited) sides.findings.push(`broker ${broker.nodeId} of Weir has ended`);
  if (sides.findings.length > 0 || options.keepsLogs) {
    const kept = join(repositoryRoot, "build", "chaos", "logs-migrate", options.name);
    mkdirSync(kept, { recursive: true });
    for (const [name, read] of sides.logs) writeFileSync(join(kept, `${name}.log`), read());
    sides.say(`logs: ${kept}`);
  }
  return sides.findings;
}

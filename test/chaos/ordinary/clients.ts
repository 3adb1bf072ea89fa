/** Runs the clients of `../cluster/load/ordinary/`, whose first lines describe the commands. */
import { mkdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { LineProgram } from "../../support/line-program.ts";
import { mustRunTool, repositoryRoot } from "../../support/tools.ts";
import type { Hosts } from "../hosts/hosts.ts";

const EXECUTABLE = join(repositoryRoot, "build", "chaos", "ordinary-clients");

export interface Latencies {
  readonly count: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly maxMs: number;
}

export interface Leader {
  readonly topic: string;
  readonly partition: number;
  readonly nodeId: number;
  readonly epoch: number;
  readonly inSync: number;
}

interface Answers {
  create: null;
  pace: null;
  follow: null;
  begin: null;
  gone: null;
  compact: null;
  count: number;
  brokers: number;
  figures: { readonly acknowledged: Latencies; readonly read: Latencies; readonly errors: readonly string[] };
  probe: { readonly takenMs: number; readonly readMs: number };
  leaders: readonly Leader[];
  replay: { readonly records: number; readonly bytes: number; readonly isWhole: boolean };
  settle: Answers["verify"];
  verify: { readonly records: number; readonly findings: readonly string[] };
}

export async function buildOrdinaryClients(): Promise<void> {
  mkdirSync(dirname(EXECUTABLE), { recursive: true });
  const cwd = join(repositoryRoot, "test", "chaos", "cluster", "load");
  await mustRunTool(["go", "build", "-p", "2", "-o", EXECUTABLE, "./ordinary"], { cwd, timeoutMs: 600_000 });
}

export interface Load {
  /** Each has 100 partitions. */
  readonly slowTopics: number;
  readonly fastPartitions: number;
  readonly fastBytesPerSecond: number;
  /** The longest wait for anything. */
  readonly patienceSeconds: number;
}

export class OrdinaryClients {
  readonly #program: LineProgram;
  #answer = Promise.withResolvers<string>();

  /** `access` has the flags `bootstrap`, and perhaps `authority` and `login`. */
  constructor({ zonedLoad }: Hosts, load: Load, access: Readonly<Record<string, string>>) {
    const flags = {
      ...access,
      "slow-topics": load.slowTopics,
      "fast-partitions": load.fastPartitions,
      "fast-rate": load.fastBytesPerSecond,
      patience: `${load.patienceSeconds}s`,
    };
    const args = Object.entries(flags).map(([name, value]) => `-${name}=${value}`);
    const zones = Object.values(zonedLoad.zones).map((file) => `-zone=${file}`);
    this.#program = new LineProgram([...zonedLoad.wrapper, EXECUTABLE, ...args, ...zones], (line) => this.#answer.resolve(line));
  }

  get pid(): number {
    return this.#program.pid;
  }

  /** The program ends with its input. */
  [Symbol.dispose](): void {
    this.#program.end();
  }

  /** One command at a time. The program limits the time of each. */
  async tell<Command extends keyof Answers>(command: Command, ...words: readonly (string | number)[]): Promise<Answers[Command]> {
    this.#answer = Promise.withResolvers();
    this.#program.writeLine([command, ...words].join(" "));
    const line = await Promise.race([this.#answer.promise, this.#program.exited]);
    if (typeof line === "number") throw new Error(`the clients have ended with exit code ${line}: ${this.#program.errors}`);
    const answer = JSON.parse(line);
    if (answer?.error !== undefined) throw new Error(`${command}: ${answer.error}`);
    return answer;
  }
}

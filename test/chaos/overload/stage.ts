/** Three hosts with limited networks, and the clients of `../cluster/load/overload/`. */
import { mkdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { LineProgram } from "../../support/line-program.ts";
import { mustRunTool, repositoryRoot } from "../../support/tools.ts";
import { addCounts, countRequests } from "../hosts/bucket.ts";
import type { Host } from "../hosts/host.ts";
import { Hosts, type HostsOptions } from "../hosts/hosts.ts";

const EXECUTABLE = join(repositoryRoot, "build", "chaos", "overload-clients");
const TOPICS = ["steady", "burst", "small", "old"];
const UNLIMITED = 1e10;
/** What a healthy broker never logs. */
const HARM = /broker\.(marked|unreachable|fenced|cannot-write|cannot-read|yields)|takeover\.started|wal\.side-changed/;

export interface LoadFigures {
  readonly bytes: number;
  readonly records: number;
  readonly batches: number;
  readonly p99Ms: number;
  readonly maxMs: number;
  readonly errors: number;
  readonly firstError?: string;
  readonly throttled: number;
}

const NO_FIGURES: LoadFigures = { bytes: 0, records: 0, batches: 0, p99Ms: Number.POSITIVE_INFINITY, maxMs: 0, errors: 0, throttled: 0 };

export interface Window {
  /** By topic, and for "reader" and "group". */
  of(load: string): LoadFigures;
  /** In bytes a second. */
  rateOf(...loads: readonly string[]): number;
  /** Those that members of the group have received. */
  readonly assignments: number;
}

export async function buildOverloadClients(): Promise<void> {
  mkdirSync(dirname(EXECUTABLE), { recursive: true });
  const cwd = join(repositoryRoot, "test", "chaos", "cluster", "load");
  await mustRunTool(["go", "build", "-p", "2", "-o", EXECUTABLE, "./overload"], { cwd, timeoutMs: 600_000 });
}

export class OverloadStage {
  readonly hosts: Hosts;
  readonly findings: string[] = [];
  /** Of each host, in bytes a second. */
  readonly limit: number;
  readonly #clients: LineProgram;
  readonly #answers: ((line: string) => void)[] = [];
  readonly #readLengths = new Map<Host, number>();

  /** The stage disposes of `hosts`. */
  constructor(hosts: Hosts, limit = UNLIMITED) {
    this.hosts = hosts;
    this.limit = limit;
    this.#clients = new LineProgram([...hosts.clients.wrapper, EXECUTABLE, hosts.bootstrap], (line) => this.#answers.shift()?.(line));
  }

  static async create(options: HostsOptions, limit: number): Promise<OverloadStage> {
    const hosts = await Hosts.create({ ...options, fastNetwork: limit >= 25e6 });
    await hosts.start(3);
    for (const topic of TOPICS) await hosts.weir(["topic", "create", topic, "--partitions", "6", "--bootstrap-server", hosts.bootstrap]);
    while (!(await hosts.hasHolders())) await Bun.sleep(200);
    const stage = new OverloadStage(hosts, limit);
    await stage.setLimit(limit);
    stage.takeLog();
    return stage;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#clients.kill();
    await this.hosts[Symbol.asyncDispose]();
  }

  /**
   * What all hosts could acknowledge at best, if packets had no headers. Each byte leaves twice, to the WAL's side and in an upload. A
   * broker that holds the copies of both others receives every byte of the cluster.
   */
  get bestRate(): number {
    const holders = this.hosts.all.flatMap(
      (host) => [...host.log().matchAll(/now mirrored to WAL replica \d+ on broker (\d+)/g)].at(-1)?.[1] ?? [],
    );
    return new Set(holders).size < holders.length ? this.limit : (3 * this.limit) / 2;
  }

  async setLimit(bytesPerSecond = UNLIMITED): Promise<void> {
    await Promise.all(this.hosts.present.map((host) => this.hosts.limit(host, bytesPerSecond)));
  }

  async tell<Answer>(...words: readonly (string | number)[]): Promise<Answer> {
    const line = new Promise<string>((resolve) => this.#answers.push(resolve));
    this.#clients.writeLine(words.join(" "));
    const answer = await Promise.race([line, this.#clients.exited]);
    if (typeof answer === "number") throw new Error(`the clients have ended: ${this.#clients.errors}`);
    return JSON.parse(answer) as Answer;
  }

  async measure(seconds: number): Promise<Window> {
    await this.tell("figures");
    await Bun.sleep(1000 * seconds);
    return this.takeFigures(seconds);
  }

  /** Of the time since the last figures, which was so long. */
  async takeFigures(seconds: number): Promise<Window> {
    const { loads, assignments } = await this.tell<{ loads: Record<string, LoadFigures>; assignments: number }>("figures");
    const of = (load: string): LoadFigures => loads[load] ?? NO_FIGURES;
    return { of, assignments, rateOf: (...names) => names.reduce((sum, name) => sum + of(name).bytes, 0) / seconds };
  }

  /** The lines of all hosts since the last call. */
  takeLog(): readonly string[] {
    return this.hosts.all.flatMap((host) => {
      const [log, readLength] = [host.log(), this.#readLengths.get(host)];
      this.#readLengths.set(host, log.length);
      return log.slice(readLength).split("\n");
    });
  }

  expectNoHarm(lines = this.takeLog()): void {
    this.findings.push(...lines.filter((line) => HARM.test(line) && !line.includes("leaving")));
  }

  /** It ends the limit. Answers how many records were acknowledged. */
  async verify(...topics: readonly string[]): Promise<number> {
    await this.setLimit();
    let count = 0;
    for (const topic of topics) {
      type Counts = Record<"acknowledged" | "lost" | "doubled" | "epochRises", number>;
      const { acknowledged, lost, doubled, epochRises } = await this.tell<Counts>("verify", topic);
      // These producers have no delivery timeout, so they never give up a batch.
      if (epochRises > 0) this.findings.push(`${topic}: producers have raised their epochs ${epochRises} times`);
      if (lost + doubled > 0 || acknowledged === 0)
        this.findings.push(`${topic}: of ${acknowledged} records, ${lost} are lost and ${doubled} doubled`);
      count += acknowledged;
    }
    return count;
  }

  async countRequests(): Promise<number> {
    return countRequests(addCounts(await this.hosts.bucket.readCounts(), await this.hosts.readFastCounts()), "");
  }

  /** The highest of any broker so far. */
  readPeakMebibytes(): number {
    const read = ({ pid }: Host): number => Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]);
    return Math.round(Math.max(...this.hosts.present.map(read)) / 1024);
  }
}

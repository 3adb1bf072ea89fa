/** Three brokers on one bucket. Clients of their region reach them directly, and the other region reaches them through `programs/network.go`. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { LineProgram } from "../../support/line-program.ts";
import { askUntil, LocalBrokers } from "../../support/local-brokers.ts";
import { readSamples } from "../../support/metric-samples.ts";
import { getFreePorts } from "../../support/ports.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool, repositoryRoot } from "../../support/tools.ts";
import { type WeirProcess, weirExecutable } from "../../support/weir-process.ts";
import { type Stored, startNetwork } from "./programs.ts";

export const ROUND_TRIP_MS = 70;
const NODE_IDS = [1, 2, 3];

/** Nothing that was acknowledged more than `lagMs` before `atMs` may be lost. */
export interface ShownLag {
  readonly atMs: number;
  readonly lagMs: number;
}

export class Region implements AsyncDisposable {
  readonly name: string;
  readonly #brokers = new LocalBrokers();
  readonly #wals = new TemporaryFolder("region-wals");
  readonly #ports = NODE_IDS.map(() => getFreePorts(3)).map(([near = 0, far = 0, proxy = 0]) => ({ near, far, proxy }));
  /** All processes so far. */
  readonly #started: WeirProcess[] = [];
  #running: WeirProcess[] = [];
  #network: LineProgram | undefined;

  constructor(name: string) {
    this.name = name;
  }

  get bootstrap(): string {
    return this.#ports.map(({ near }) => `127.0.0.1:${near}`).join();
  }

  /** For the other region. */
  get farBootstrap(): string {
    return this.#ports.map(({ proxy }) => `127.0.0.1:${proxy}`).join();
  }

  /** Also after a loss, with the same disks and addresses. */
  async start(): Promise<void> {
    this.#network ??= await startNetwork(new Map(this.#ports.map(({ proxy, far }) => [proxy, far])), ROUND_TRIP_MS);
    const starting = this.#ports.map(async ({ near, far, proxy }, index) => {
      await this.#brokers.add(NODE_IDS[index]!, {
        listeners: `NEAR://127.0.0.1:${near},FAR://127.0.0.1:${far}`,
        "advertised.listeners": `NEAR://127.0.0.1:${near},FAR://127.0.0.1:${proxy}`,
        "listener.security.protocol.map": "NEAR:PLAINTEXT,FAR:PLAINTEXT",
        "group.initial.rebalance.delay.ms": "0",
        "broker.rack": this.name,
        wal: `file:${join(this.#wals.path, `wal-${index}`)}?size=512MiB`,
      });
      this.#running.push(this.#brokers.get(NODE_IDS[index]!));
      this.#started.push(this.#brokers.get(NODE_IDS[index]!));
    });
    for (const result of await Promise.allSettled(starting)) if (result.status === "rejected") throw result.reason;
    this.#network.writeLine("resets");
  }

  /** Kills all brokers, and answers when. With `isSilent`, the other region gets no reset. */
  async lose(isSilent: boolean): Promise<number> {
    this.expectRunning();
    if (isSilent) this.#network!.writeLine("silent");
    const killing = this.#running.splice(0).map((broker) => broker.kill());
    const lostAtMs = Date.now();
    await Promise.all(killing);
    return lostAtMs;
  }

  expectRunning(): void {
    const ended = this.#running.find(({ hasExited }) => hasExited);
    if (ended !== undefined) throw new Error(`a broker of ${this.name} has exited by itself:\n${ended.logTail()}`);
  }

  run(line: string): Promise<string> {
    return mustRunTool([weirExecutable, ...line.split(" "), "--bootstrap-server", this.bootstrap]);
  }

  /** Each broker gets a third of its partitions. */
  async createTopic(topic: string, partitions: number): Promise<void> {
    await askUntil(
      async () => JSON.parse(await this.run("cluster describe --output json")).brokers,
      (brokers) => brokers.length === NODE_IDS.length,
    );
    await this.run(`topic create ${topic} --partitions ${partitions}`);
  }

  /** The committed records from a timestamp on. */
  async read(topic: string, sinceMs: number): Promise<Stored[]> {
    const lines = await this.run(`consume ${topic} --from @${sinceMs} --until-end --format json`);
    return lines.split("\n").flatMap((line) => {
      if (line === "") return [];
      const { partition, offset, value } = JSON.parse(line);
      return { partition, offset: Number(offset), number: Number.parseInt(value, 10) };
    });
  }

  /** `weir_link_lag_seconds` of the worst broker. */
  async readLag(link: string): Promise<ShownLag> {
    const atMs = Date.now();
    const texts = await Promise.all(this.#running.map((broker) => broker.metrics()));
    const samples = readSamples(texts.join("\n").replaceAll("+Inf", "Infinity"), "weir_link_lag_seconds");
    const seconds = samples.flatMap(({ labels, value }) => (labels.link === link ? value : []));
    if (seconds.length === 0) throw new Error(`no broker of ${this.name} shows the lag of ${link}`);
    return { atMs, lagMs: 1000 * Math.max(...seconds) };
  }

  keepLogs(): string {
    const folder = join(repositoryRoot, "build", "chaos", "regions");
    mkdirSync(folder, { recursive: true });
    writeFileSync(join(folder, `${this.name}.log`), this.#started.map((broker) => broker.log()).join("\n"));
    return folder;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.#brokers[Symbol.asyncDispose](), this.#network?.kill()]);
    this.#wals[Symbol.dispose]();
  }
}

/** The brokers' logs are kept in build/chaos/regions. */
export async function withRegions<Result>(work: (east: Region, west: Region) => Promise<Result>): Promise<Result> {
  await using east = new Region("east");
  await using west = new Region("west");
  try {
    await east.start();
    await west.start();
    return await work(east, west);
  } finally {
    for (const region of [east, west]) region.keepLogs();
    for (const region of [east, west]) region.expectRunning();
  }
}

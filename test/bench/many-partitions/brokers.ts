/** Brokers of dist/weir on one bucket whose use of the machine and of the object store is measured. A broker is named by its node id, from 1. */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { getFreePorts } from "../../support/ports.ts";
import { readMetadata } from "../../support/raw-client.ts";
import { repositoryRoot } from "../../support/tools.ts";
import { WeirProcess } from "../../support/weir-process.ts";
import { type StoreKind, startStore, type WeirStore } from "../../support/weir-store.ts";
import { readCpuSeconds, readResidentBytes } from "../process-usage.ts";

/** Memory that a burst of work has left behind is given back within some seconds, and what was written is uploaded. */
const SETTLE_MS = 15_000;
const POLL_MS = 50;

export interface ManyBrokersOptions {
  readonly walSize: string;
  readonly say: (line: string) => void;
}

export class ManyBrokers implements AsyncDisposable {
  /** Of the Kafka listeners, by node id. */
  readonly ports: readonly number[];
  readonly #httpPorts: readonly number[];
  readonly #folder: string;
  readonly #store: WeirStore;
  /** Where CPU profiles are written; the brokers run from source then. */
  readonly #profiles: string | undefined;
  readonly #processes: WeirProcess[] = [];
  readonly #said = new Set<string>();
  readonly #options: ManyBrokersOptions;

  private constructor(count: number, store: WeirStore, folder: string, profiles: string | undefined, options: ManyBrokersOptions) {
    const ports = getFreePorts(2 * count);
    this.ports = ports.slice(0, count);
    this.#httpPorts = ports.slice(count);
    this.#store = store;
    this.#folder = folder;
    this.#profiles = profiles;
    this.#options = options;
  }

  static async start(
    count: number,
    store: StoreKind,
    folder: string,
    profiles?: string,
    options: ManyBrokersOptions = { walSize: "1GiB", say: console.log },
  ): Promise<ManyBrokers> {
    const cluster = new ManyBrokers(count, await startStore(store, folder), folder, profiles, options);
    try {
      for (let nodeId = 1; nodeId <= count; nodeId++) await cluster.restart(nodeId);
    } catch (error) {
      await cluster[Symbol.asyncDispose]();
      throw error;
    }
    return cluster;
  }

  say(line: string): void {
    this.#options.say(line);
  }

  async restart(nodeId: number): Promise<void> {
    const startedMs = performance.now();
    const settings: Record<string, string> = {
      "node.id": `${nodeId}`,
      wal: `file:${join(this.#folder, `wal-${nodeId}`)}?size=${this.#options.walSize}`,
      "object.store": this.#store.setting,
    };
    if (this.ports.length > 1) settings["cluster.brokers"] = "many";
    const { environment } = this.#store;
    this.#processes[nodeId - 1] = await WeirProcess.start({
      folder: this.#folder,
      settings,
      kafkaPort: this.ports[nodeId - 1]!,
      httpPort: this.#httpPorts[nodeId - 1]!,
      readyTimeoutMs: 120_000,
      ...(this.#profiles === undefined ? { environment } : profiled(environment, this.#profiles)),
    });
    const cpuSeconds = readCpuSeconds(this.#processes[nodeId - 1]!.pid).toFixed(2);
    this.say(`broker ${nodeId} started in ${(performance.now() - startedMs).toFixed(0)} ms, CPU s ${cpuSeconds}`);
  }

  async kill(nodeId: number): Promise<void> {
    await this.#processes[nodeId - 1]!.kill();
  }

  /** Runs `work` and prints how long it took, and the CPU time that each broker used for it. */
  async measure(name: string, work: () => Promise<unknown>): Promise<void> {
    const before = this.#readCpu();
    const startedMs = performance.now();
    await work();
    const tookMs = performance.now() - startedMs;
    const cpu = this.#readCpu().map((seconds, index) => (seconds - before[index]!).toFixed(2));
    this.say(`${name}: ${tookMs.toFixed(0)} ms, CPU s ${cpu.join(", ")}`);
  }

  async measureIdle(seconds: number): Promise<void> {
    const readRequests = () => Promise.all(this.#processes.map((weir) => weir.readMetric("weir_store_requests_total")));
    // A scrape is work too: it comes before and after, not meanwhile.
    const requestsBefore = await readRequests();
    const cpuBefore = this.#readCpu();
    await Bun.sleep(seconds * 1000);
    const cpu = this.#readCpu().map((value, index) => `${(((value - cpuBefore[index]!) / seconds) * 100).toFixed(2)} %`);
    const requests = (await readRequests()).map((value = 0, index) => (((value - (requestsBefore[index] ?? 0)) / seconds) * 60).toFixed(0));
    this.say(`idle for ${seconds} s: CPU of a core ${cpu.join(", ")}; object store requests a minute ${requests.join(", ")}`);
  }

  settle(): Promise<void> {
    return Bun.sleep(SETTLE_MS);
  }

  residentBytes(): number[] {
    return this.#processes.map(({ pid }) => readResidentBytes(pid));
  }

  /** `before`: without these partitions. */
  sayMemory(state: string, before: readonly number[], partitions: number): void {
    const now = this.residentBytes();
    const mebibytes = now.map((bytes) => (bytes / 2 ** 20).toFixed(0));
    const each = now.map((bytes, index) => Math.round((bytes - before[index]!) / partitions));
    this.say(`${state}: resident memory ${mebibytes.join(", ")} MiB; ${each.join(", ")} bytes more for each partition of the cluster`);
  }

  /** Until every broker names a leader for so many partitions. */
  async waitForLeaders(count: number): Promise<void> {
    for (const port of this.ports) {
      using connection = await KafkaConnection.open(port);
      for (;;) {
        const { topics } = await readMetadata(connection, null);
        const led = topics.reduce((sum, { partitions }) => sum + partitions.filter(({ leaderId }) => leaderId >= 0).length, 0);
        if (led >= count) break;
        await Bun.sleep(POLL_MS);
      }
    }
  }

  async waitForShare(nodeId: number): Promise<void> {
    await this.#processes[nodeId - 1]!.waitForLog("balance.taken", 300_000);
  }

  get pids(): readonly number[] {
    return this.#processes.map(({ pid }) => pid);
  }

  /** The lines of all living brokers. */
  readLog(): readonly string[] {
    return this.#processes.flatMap((weir) => (weir.hasExited ? [] : weir.log().split("\n")));
  }

  /** Lines of living brokers that match and were not printed yet. */
  sayLog(pattern: RegExp): void {
    for (const line of this.readLog()) {
      if (!pattern.test(line) || this.#said.has(line)) continue;
      this.#said.add(line);
      this.say(`  ${line}`);
    }
  }

  /** Of a file store: what a broker reads at its start. */
  sayStored(): void {
    const store = join(this.#folder, "store");
    const files = readdirSync(store, { recursive: true, encoding: "utf8" }).filter((name) => name.includes("/meta/"));
    for (const kind of ["log", "snapshot"]) {
      const sizes = files.filter((name) => name.includes(`/meta/${kind}/`)).map((name) => statSync(join(store, name)));
      const objects = sizes.filter((file) => file.isFile());
      this.say(`metadata ${kind}: ${objects.length} objects, ${objects.reduce((sum, { size }) => sum + size, 0)} bytes`);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    // A profile is written at a clean end.
    await Promise.all(this.#processes.map((weir) => (this.#profiles === undefined ? weir.kill() : weir.stop())));
    await this.#store.stop();
  }

  /** Of all brokers together. */
  get cpuSeconds(): number {
    return this.#readCpu().reduce((sum, seconds) => sum + seconds, 0);
  }

  #readCpu(): number[] {
    return this.#processes.map(({ pid, hasExited }) => (hasExited ? 0 : readCpuSeconds(pid)));
  }
}

/** The processes that a broker starts write profiles too. */
function profiled(environment: Readonly<Record<string, string>>, folder: string) {
  return {
    environment: { ...environment, BUN_OPTIONS: `--cpu-prof --cpu-prof-dir=${folder}` },
    wrapper: [process.execPath],
    executable: join(repositoryRoot, "src", "main.ts"),
  };
}

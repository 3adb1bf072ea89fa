/** Three brokers on a directory, their topics, and the bucket as an audit sees it. */
import { join } from "node:path";
import { type AuditedCluster, openAuditedCluster } from "../../../src/audit/audited-cluster.ts";
import { SystemClock } from "../../../src/base/system/system-clock.ts";
import { SystemRandom } from "../../../src/base/system/system-random.ts";
import { loadAddon } from "../../../src/native/load-addon.ts";
import { DirectoryStore } from "../../../src/objectstore/directory-store.ts";
import { askUntil } from "../../support/local-brokers.ts";
import { makeOldCluster } from "../../support/old-cluster.ts";
import { getFreePorts } from "../../support/ports.ts";
import { mustRunTool, runTool, type ToolResult } from "../../support/tools.ts";
import { type WeirOptions, WeirProcess, weirExecutable } from "../../support/weir-process.ts";
import { RecordingLogger } from "../../unit/support/recording-telemetry.ts";
import { SeededRandom } from "../../unit/support/seeded-random.ts";
import { Client } from "./client.ts";
import { KnownLog, type LogKind } from "./known-log.ts";

export type Settings = Readonly<Record<string, string>>;

export const NODE_IDS = [1, 2, 3];
/** A range is large from an eighth of `upload.size.bytes` on. A compacted one stays so without its repeated key. */
export const LARGE_BATCH_BYTES = 12_000;

const SETTINGS: Settings = {
  "cluster.brokers": "many",
  "upload.size.bytes": "65536",
  "upload.interval.ms": "10",
  "merge.interval.ms": "-1",
  "log.retention.check.interval.ms": "500",
  "log.cleaner.backoff.ms": "1000",
  "transaction.state.log.num.partitions": "2",
  "auto.create.topics.enable": "false",
};

export class Stage {
  readonly random: SeededRandom;
  readonly client: Client;
  logs: KnownLog[] = [];
  readonly #folder: string;
  readonly #ports = getFreePorts(2 * NODE_IDS.length);
  readonly #brokers = new Map<number, WeirProcess>();
  readonly #started: WeirProcess[] = [];
  readonly #startMs = performance.now();
  #store: Promise<DirectoryStore> | undefined;
  #cluster: AuditedCluster | undefined;

  constructor(folder: string, seed: number) {
    this.#folder = folder;
    this.random = new SeededRandom(seed);
    this.client = this.newClient();
  }

  get bootstrap(): string {
    return NODE_IDS.map((nodeId) => `127.0.0.1:${this.#ports[nodeId - 1]}`).join(",");
  }

  /** All that the brokers have logged. */
  get output(): string {
    return this.#started.map((broker) => broker.log()).join("");
  }

  newClient(): Client {
    return new Client(this.#ports.slice(0, NODE_IDS.length));
  }

  say(text: string): void {
    console.log(`${((performance.now() - this.#startMs) / 1000).toFixed(0).padStart(4)} s  ${text}`);
  }

  async makeCluster(formatLevel: number): Promise<void> {
    await makeOldCluster(await this.#openStore(), [["weir.format", formatLevel]]);
  }

  get(nodeId: number): WeirProcess {
    return this.#brokers.get(nodeId)!;
  }

  #describeBroker(nodeId: number, executable: string, more: Settings = {}): WeirOptions {
    const wal = `file:${join(this.#folder, `wal-${nodeId}`)}?size=64MiB`;
    const ports = { kafkaPort: this.#ports[nodeId - 1]!, httpPort: this.#ports[NODE_IDS.length + nodeId - 1]! };
    const settings = { ...SETTINGS, "node.id": `${nodeId}`, wal, ...more };
    return { folder: this.#folder, executable, settings, ...ports, readyTimeoutMs: 120_000 };
  }

  async start(nodeId: number, executable: string, more: Settings = {}): Promise<void> {
    const broker = await WeirProcess.start(this.#describeBroker(nodeId, executable, more));
    this.#brokers.set(nodeId, broker);
    this.#started.push(broker);
  }

  async stop(nodeId: number): Promise<void> {
    const code = await this.get(nodeId).stop(120_000);
    if (code !== 0) throw new Error(`broker ${nodeId} has exited with ${code}:\n${this.get(nodeId).logTail()}`);
  }

  async restart(nodeIds: readonly number[], executable: string, more: Settings = {}): Promise<void> {
    for (const nodeId of nodeIds) {
      await this.stop(nodeId);
      await this.start(nodeId, executable, more);
    }
  }

  /** A verb that talks to the brokers. */
  run(command: string, executable = weirExecutable): Promise<string> {
    return mustRunTool([executable, ...command.split(" "), "--bootstrap-server", this.bootstrap]);
  }

  /** A verb that reads the bucket. */
  runOnBucket(command: string): Promise<ToolResult> {
    const store = `object.store=file:${join(this.#folder, "store")}`;
    return runTool([weirExecutable, ...command.split(" "), "--override", store], { cwd: this.#folder });
  }

  async create(topic: string, partitions: number, kind: LogKind, executable: string): Promise<void> {
    const compacted = ["cleanup.policy=compact", "segment.ms=1000", "min.cleanable.dirty.ratio=0.3", "delete.retention.ms=1000"];
    const configs = (kind === "compacted" ? compacted : []).map((config) => ` --config ${config}`).join("");
    await this.run(`topic create ${topic} --partitions ${partitions}${configs}`, executable);
    for (let partition = 0; partition < partitions; partition++) this.logs.push(new KnownLog({ topic, partition }, kind, this.random));
  }

  /** Nobody writes to the source meanwhile. */
  async fork(source: string, topic: string, offset: number | "latest", executable: string): Promise<void> {
    await this.run(`topic fork ${source} ${topic} --at ${offset}`, executable);
    this.logs.push(...this.logsOf(source).map((log) => log.fork(topic, offset === "latest" ? log.endOffset : offset)));
  }

  logsOf(topic: string): KnownLog[] {
    return this.logs.filter((log) => log.topic === topic);
  }

  forget(topic: string): void {
    this.logs = this.logs.filter((log) => log.topic !== topic);
  }

  async checkAll(logs: readonly KnownLog[] = this.logs): Promise<string> {
    let count = 0;
    for (const log of logs) count += await log.checkAll(this.client);
    return `${count} records in ${logs.length} partitions are as acknowledged`;
  }

  /** With the newest image. */
  async readCluster(): Promise<AuditedCluster> {
    const addon = loadAddon();
    const world = {
      clock: new SystemClock(),
      random: new SystemRandom(),
      logger: new RecordingLogger(),
      crc32c: addon.crc32c,
      jobs: addon,
    };
    this.#cluster ??= await openAuditedCluster(await this.#openStore(), world);
    await this.#cluster.log.readToEnd();
    return this.#cluster;
  }

  pathOf(key: string): string {
    return join(this.#folder, "store", this.#cluster!.clusterId, key);
  }

  async findController(): Promise<number> {
    const ask = () => Promise.all(NODE_IDS.map((nodeId) => this.get(nodeId).readMetric("weir_controller_reigning")));
    return NODE_IDS[(await askUntil(ask, (values) => values.includes(1))).indexOf(1)]!;
  }

  /** All are frozen first, so that none takes over from another. */
  async [Symbol.asyncDispose](): Promise<void> {
    for (const { child } of this.#started) child.kill("SIGSTOP");
    await Promise.all(this.#started.map((broker) => broker.kill()));
    await this.client[Symbol.asyncDispose]();
  }

  #openStore(): Promise<DirectoryStore> {
    this.#store ??= DirectoryStore.open(join(this.#folder, "store"), new SystemRandom(), new SystemClock());
    return this.#store;
  }
}

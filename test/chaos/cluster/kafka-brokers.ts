/**
 * Apache Kafka as a cluster: every process is broker and controller, every partition has a replica on up to three of them and is acknowledged by two.
 * Its jars come from test/support/kafka-peer/setup.sh.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { closeSync, existsSync, mkdirSync, openSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { kafkaPeerHome } from "../../conformance/support/clients.ts";
import { getFreePorts } from "../../support/ports.ts";
import { mustRunTool, repositoryRoot } from "../../support/tools.ts";
import type { BrokerSignal, Cluster, ClusterBroker, ClusterOptions } from "./brokers.ts";

/** The commands of one release of Kafka. */
export interface KafkaPrograms {
  readonly server: readonly string[];
  readonly storageTool: readonly string[];
}

const storageTool = [join(repositoryRoot, "test", "support", "kafka-peer", "kafka-tool.sh"), "storage"];
const server = [
  "java",
  ...["-Xms512m", "-Xmx512m", "-server", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:+ExplicitGCInvokesConcurrent"],
  `-Dlog4j2.configurationFile=${join(kafkaPeerHome, "log4j2.yaml")}`,
  ...["-cp", join(kafkaPeerHome, "broker-lib", "*"), "kafka.Kafka"],
];
const startTimeoutMs = 120_000;

export class KafkaBroker implements ClusterBroker {
  readonly nodeId: number;
  readonly properties: string;
  private readonly logFile: string;
  private readonly command: readonly string[];
  private readonly readyText: string;
  private process: ChildProcess | undefined;
  private exited: Promise<number> = Promise.resolve(-1);

  /** It serves when its log has `readyText`. */
  constructor(nodeId: number, folder: string, settings: Readonly<Record<string, string>>, command: readonly string[], readyText: string) {
    this.nodeId = nodeId;
    this.command = command;
    this.readyText = readyText;
    mkdirSync(folder);
    this.properties = join(folder, "server.properties");
    this.logFile = join(folder, "kafka.log");
    const own = { ...settings, "node.id": `${nodeId}`, "log.dirs": join(folder, "data") };
    writeFileSync(
      this.properties,
      Object.entries(own)
        .map(([key, value]) => `${key}=${value}\n`)
        .join(""),
    );
  }

  get pid(): number {
    return this.process?.pid ?? 0;
  }

  get hasExited(): boolean {
    return this.process === undefined || this.process.exitCode !== null || this.process.signalCode !== null;
  }

  async start(): Promise<void> {
    const before = existsSync(this.logFile) ? statSync(this.logFile).size : 0;
    const log = openSync(this.logFile, "a");
    const [program = "", ...args] = this.command;
    const child = spawn(program, [...args, this.properties], { stdio: ["ignore", log, log] });
    closeSync(log);
    this.process = child;
    this.exited = new Promise((resolve) => child.on("close", (code) => resolve(code ?? -1)));
    const started = performance.now();
    while (!readFileSync(this.logFile).includes(this.readyText, before)) {
      if (this.hasExited) throw new Error(`Kafka broker ${this.nodeId} ended before it served:\n${this.log().slice(-4000)}`);
      if (performance.now() - started > startTimeoutMs)
        throw new Error(`Kafka broker ${this.nodeId} does not serve:\n${this.log().slice(-4000)}`);
      await Bun.sleep(50);
    }
  }

  signal(name: BrokerSignal): void {
    this.process?.kill(name);
  }

  waitExit(): Promise<number> {
    return this.exited;
  }

  async kill(): Promise<void> {
    if (!this.hasExited) this.process?.kill("SIGKILL");
    await this.exited;
  }

  /** Kafka needs all that it has. */
  eraseScratch(): void {}

  log(): string {
    return readFileSync(this.logFile, "utf8");
  }
}

export async function kafkaBrokers(options: ClusterOptions, programs: KafkaPrograms = { server, storageTool }): Promise<Cluster> {
  const count = options.brokers;
  const ports = getFreePorts(count * 2);
  const replicas = `${Math.min(3, count)}`;
  const acknowledging = `${Math.min(2, count)}`;
  const common = {
    "process.roles": "broker,controller",
    "controller.quorum.voters": Array.from({ length: count }, (_, index) => `${index + 1}@127.0.0.1:${ports[count + index]}`).join(","),
    "controller.listener.names": "CONTROLLER",
    "default.replication.factor": replicas,
    "min.insync.replicas": acknowledging,
    "offsets.topic.replication.factor": replicas,
    "transaction.state.log.replication.factor": replicas,
    "transaction.state.log.min.isr": acknowledging,
    "group.initial.rebalance.delay.ms": "0",
    ...options.settings,
  };
  const brokers = Array.from({ length: count }, (_, index) => {
    const listener = `PLAINTEXT://127.0.0.1:${ports[index]}`;
    const listeners = `${listener},CONTROLLER://127.0.0.1:${ports[count + index]}`;
    const settings = { ...common, listeners, "advertised.listeners": listener };
    return new KafkaBroker(index + 1, join(options.folder, `kafka-${index + 1}`), settings, programs.server, "Kafka Server started");
  });
  const clusterId = (await mustRunTool([...programs.storageTool, "random-uuid"])).trim().split("\n").at(-1) ?? "";
  for (const { properties } of brokers) await mustRunTool([...programs.storageTool, "format", "-t", clusterId, "-c", properties]);
  return {
    brokers,
    bootstrap: brokers.map((_, index) => `127.0.0.1:${ports[index]}`).join(","),
    async stop() {
      await Promise.all(brokers.map((broker) => broker.kill()));
    },
  };
}

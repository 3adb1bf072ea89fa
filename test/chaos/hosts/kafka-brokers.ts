/** Apache Kafka on three hosts, for comparisons. Each broker is a controller too, and has Kafka's default timeouts. It ends with its host. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { kafkaPeerHome } from "../../support/installed-tools.ts";
import { repositoryRoot } from "../../support/tools.ts";
import { KAFKA_PORT } from "./host.ts";
import { type Hosts, ZONES } from "./hosts.ts";
import type { Machine } from "./machine.ts";
import { readChildren, trySignal } from "./namespaces.ts";

export const KAFKA_TOOL = join(repositoryRoot, "test", "support", "kafka-peer", "kafka-tool.sh");

export class KafkaBrokers {
  readonly #heap: string;
  readonly #running = new Map<Machine, Bun.Subprocess>();

  private constructor(heap: string) {
    this.#heap = heap;
  }

  /** It does not wait until the brokers serve. */
  static async start(hosts: Hosts, heap = "512m"): Promise<KafkaBrokers> {
    const brokers = new KafkaBrokers(heap);
    const machines = await Array.fromAsync(ZONES, (zone) => hosts.add(zone));
    const voters = machines.map(({ address }, id) => `${id}@${address}:9093`).join();
    const starts = machines.map(async (machine, id) => {
      const settings = [
        ...[
          "process.roles=broker,controller",
          `node.id=${id}`,
          `controller.quorum.voters=${voters}`,
          "controller.listener.names=CONTROLLER",
        ],
        ...[`listeners=PLAINTEXT://${machine.address}:${KAFKA_PORT},CONTROLLER://${machine.address}:9093`, "log.dirs=data"],
        ...["default.replication.factor=3", "min.insync.replicas=2"],
      ];
      writeFileSync(join(machine.diskPath, "server.properties"), settings.join("\n"));
      const format = [KAFKA_TOOL, "storage", "format", "-t", "WeirBenchDefaultProduQ", "-c", "server.properties"];
      const { exitCode, stdout, stderr } = await machine.run(format, { timeoutMs: 400_000 });
      if (exitCode !== 0) throw new Error(`${stdout}${stderr}`.slice(-2000));
      brokers.launch(machine);
    });
    await Promise.all(starts);
    return brokers;
  }

  launch(machine: Machine): void {
    const log = `-Dlog4j2.configurationFile=${kafkaPeerHome}/log4j2.yaml`;
    const java = ["java", `-Xmx${this.#heap}`, log, "-cp", `${kafkaPeerHome}/broker-lib/*`, "kafka.Kafka", "server.properties"];
    this.#running.set(machine, Bun.spawn([...machine.wrapper, ...java], { stdout: "ignore", stderr: "ignore" }));
  }

  /** A controlled shutdown. */
  async stop(machine: Machine): Promise<void> {
    const wrapper = this.#running.get(machine)!;
    for (const pid of readChildren(wrapper.pid)) trySignal(pid, "SIGTERM");
    await wrapper.exited;
  }
}

/** Three Kafka brokers that replicate instead of flushing. The first one is also the only controller, and leads every partition. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type BenchServer, KafkaServer } from "../servers.ts";

const FOLLOWER_IDS = [2, 3];

export class ReplicatedKafka implements BenchServer {
  readonly name = "kafka-3-replicas";
  readonly bootstrap: string;
  readonly pid: number;
  readonly #brokers: KafkaServer[];

  private constructor(leader: KafkaServer) {
    this.bootstrap = leader.bootstrap;
    this.pid = leader.pid;
    this.#brokers = [leader];
  }

  static async start(folder: string, settings: readonly string[]): Promise<ReplicatedKafka> {
    const shared = [...settings, "min.insync.replicas=2"];
    let controller = "";
    const leader = await KafkaServer.start("kafka-as-shipped", join(folder, "1"), (_, controllerPort) => {
      controller = `127.0.0.1:${controllerPort}`;
      return shared;
    });
    const cluster = new ReplicatedKafka(leader);
    try {
      const clusterId = /^cluster\.id=.*$/m.exec(readFileSync(join(folder, "1", "data", "meta.properties"), "utf8"))?.[0];
      for (const id of FOLLOWER_IDS) {
        // With this file, the start script does not format a cluster of its own.
        mkdirSync(join(folder, `${id}`, "data"), { recursive: true });
        writeFileSync(join(folder, `${id}`, "data", "meta.properties"), `version=1\nnode.id=${id}\n${clusterId}\n`);
        const own = ["process.roles=broker", `node.id=${id}`, `controller.quorum.bootstrap.servers=${controller}`];
        const more = (port: number) => [...shared, ...own, `listeners=PLAINTEXT://127.0.0.1:${port}`];
        cluster.#brokers.push(await KafkaServer.start("kafka-as-shipped", join(folder, `${id}`), more));
      }
    } catch (error) {
      await cluster.stop();
      throw error;
    }
    return cluster;
  }

  get otherPids(): readonly number[] {
    return this.#brokers.slice(1).map(({ pid }) => pid);
  }

  /** With acks=all, the followers have what was acknowledged. */
  async settle(): Promise<void> {}

  async stop(): Promise<void> {
    await Promise.all(this.#brokers.map((broker) => broker.stop()));
  }
}

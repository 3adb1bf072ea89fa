/** For scripted tests: a producer that keeps one broker busy. Each of its connections sends a record as soon as the last one is acknowledged. */
import type { KafkaConnection } from "../../support/kafka-connection.ts";
import { produceValues } from "../../support/raw-client.ts";
import { ignoreLoss } from "../workloads/consumer-groups/consumer-requests.ts";
import { SimConnection } from "../workloads/sim-client.ts";
import { KAFKA_PORT } from "../world/broker-launcher.ts";
import type { SimProcess } from "../world/process.ts";
import type { SimHost } from "../world/sim-hosts.ts";
import type { ScriptedHosts } from "./scripted-hosts.ts";

const CONNECTIONS = 3;

/** A connection ends at its first error. */
export class BusyProducer {
  readonly partition: number;
  readonly acknowledged: string[] = [];
  /** When the last acknowledgement came. */
  acknowledgedMs = 0;
  readonly #cluster: ScriptedHosts;
  readonly #process: SimProcess;

  /** It writes to the first partition of the topic that the host owns. */
  constructor(cluster: ScriptedHosts, topic: string, host: SimHost) {
    this.partition = cluster.listOwners(topic).indexOf(cluster.getNodeId(host));
    this.#cluster = cluster;
    this.#process = cluster.brokers.makeProcess("busy-producer", "client");
    for (let index = 0; index < CONNECTIONS; index++)
      this.#process.post(index, "test.produce", () => void this.#write(topic, host, index).catch(ignoreLoss));
  }

  stop(): void {
    this.#process.kill("done");
  }

  async #write(topic: string, { address }: SimHost, index: number): Promise<void> {
    const { network, scheduler } = this.#cluster;
    const connection = await SimConnection.open(this.#process, network, { host: address, port: KAFKA_PORT });
    for (let count = 0; ; count++) {
      const value = `${index}-${count}`;
      const { errorCode } = await produceValues(connection as unknown as KafkaConnection, topic, this.partition, [value]);
      if (errorCode !== 0) return;
      this.acknowledged.push(value);
      this.acknowledgedMs = scheduler.nowMs;
    }
  }
}

/** For scripted tests: a producer that writes to every partition of a topic twice a second, and follows its leaders. */
import type { KafkaConnection } from "../../support/kafka-connection.ts";
import { produceBatch } from "../../support/raw-client.ts";
import { encodeBatch } from "../../support/record-batch.ts";
import { ignoreLoss } from "../workloads/consumer-groups/consumer-requests.ts";
import { SimConnection } from "../workloads/sim-client.ts";
import { type HostAndPort, SimRoutes } from "../workloads/sim-routes.ts";
import type { SimProcess } from "../world/process.ts";
import type { ScriptedHosts } from "./scripted-hosts.ts";

export interface SteadyOptions {
  /** Default: all. */
  readonly partitions?: readonly number[];
  readonly everyMs?: number;
  /** Whether the partition gets records now. Default: always. */
  readonly isChosen?: (partition: number) => boolean;
  readonly valueBytes?: number;
  /** The host of the client. It must begin with "client". */
  readonly host?: string;
  /** Whom it asks for leaders. Default: any host that is switched on. */
  readonly pickBootstrap?: () => HostAndPort;
}

export class SteadyProducer {
  isPaused = false;
  /** By partition. */
  readonly acknowledged = new Map<number, string[]>();
  readonly #cluster: ScriptedHosts;
  readonly #process: SimProcess;
  readonly #topic: string;
  /** By partition: when the last record was sent that was acknowledged. */
  readonly #servedMs = new Map<number, number>();

  constructor(cluster: ScriptedHosts, topic: string, options: SteadyOptions = {}) {
    const { partitions = [...cluster.listOwners(topic).keys()], host = "client" } = options;
    this.#cluster = cluster;
    this.#topic = topic;
    this.#process = cluster.brokers.makeProcess("producer", host);
    for (const partition of partitions) {
      this.acknowledged.set(partition, []);
      this.#process.post(0, "test.produce", () => void this.#write(partition, options));
    }
  }

  /** The partitions without an acknowledgement for a record of the last 3 s. */
  listUnserved(): readonly number[] {
    return [...this.acknowledged.keys()].filter(
      (partition) => this.#cluster.scheduler.nowMs - (this.#servedMs.get(partition) ?? 0) > 3_000,
    );
  }

  async #write(partition: number, { everyMs = 500, valueBytes = 0, isChosen = () => true, pickBootstrap }: SteadyOptions): Promise<void> {
    const { network, brokers, scheduler } = this.#cluster;
    const process = this.#process;
    const routes = new SimRoutes(process, network, pickBootstrap ?? (() => brokers.pickHost(process.random)));
    let known: HostAndPort | undefined;
    // A record keeps its time while it is sent again.
    let timestampMs: number | undefined;
    for (let count = 0; ; count++, await process.clock.sleep(everyMs)) {
      if (this.isPaused || !isChosen(partition)) continue;
      timestampMs ??= Math.floor(process.clock.wallMs());
      const leader = known ?? (await routes.find({ topic: this.#topic, partition }));
      known = undefined;
      const connection = await SimConnection.open(process, network, leader).catch(ignoreLoss);
      if (connection === false) continue;
      const [sentMs, value] = [scheduler.nowMs, String(count).padEnd(valueBytes)];
      const batch = encodeBatch({ values: [value], timestampMs });
      const answer = await produceBatch(connection as unknown as KafkaConnection, this.#topic, partition, batch).catch(ignoreLoss);
      connection.close();
      if (answer === false || answer.errorCode !== 0) continue;
      known = leader;
      timestampMs = undefined;
      this.#servedMs.set(partition, sentMs);
      this.acknowledged.get(partition)?.push(value);
    }
  }
}

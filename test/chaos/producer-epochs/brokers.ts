/** Three brokers in three zones on loopback. Their WAL is in a slow bucket, and each passes for one on a machine of its own. */
import {
  alterPartitionReassignmentsApi,
  newAlterPartitionReassignmentsRequest,
  newReassignablePartition,
  newReassignableTopic,
} from "../../../src/protocol/messages/alter-partition-reassignments.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { sumSamples } from "../../support/metric-samples.ts";
import { wrapInOwnMachine } from "../../support/own-machine.ts";
import { getFreePortRun, getFreePorts } from "../../support/ports.ts";
import { createTopicRaw, readMetadata } from "../../support/raw-client.ts";
import { type WeirOptions, WeirProcess } from "../../support/weir-process.ts";
import { waitUntil } from "../cluster/stage.ts";
import { PARTITIONS, TOPICS, ZONES } from "./producers.ts";

export const NODE_IDS = ZONES.map((_, index) => index + 1);

const ENVIRONMENT = { AWS_ACCESS_KEY_ID: "test", AWS_SECRET_ACCESS_KEY: "test", AWS_EC2_METADATA_DISABLED: "true" };
const SETTINGS = {
  wal: "s3:",
  "cluster.brokers": "many",
  "auto.leader.rebalance.enable": "false",
  "takeover.standby.enable": "false",
  "transaction.state.log.num.partitions": "3",
};
const READY_MS = 120_000;

function takeRelayPorts(): string {
  const count = ZONES.length - 1;
  const first = getFreePortRun(count);
  return `${first}-${first + count - 1}`;
}

export interface BrokersOptions {
  readonly folder: string;
  readonly executable: string;
  readonly settings: Readonly<Record<string, string>>;
}

/** Sums of the brokers' metrics. A process is last asked before its signal, so what it counts while it drains is missing. */
export interface BrokerCounts {
  /** Batches that got OUT_OF_ORDER_SEQUENCE_NUMBER. */
  outOfOrder: number;
  /** Batches that got NOT_LEADER_OR_FOLLOWER. */
  notLeader: number;
  relayedBytes: number;
}

export class Brokers implements AsyncDisposable {
  readonly ports = getFreePorts(NODE_IDS.length);
  /** Also those that have ended, in the order of their starts. */
  readonly processes: WeirProcess[] = [];
  readonly #options: readonly WeirOptions[];
  readonly #running = new Map<number, WeirProcess>();
  readonly #metrics = new Map<WeirProcess, string>();

  constructor({ folder, executable, settings }: BrokersOptions) {
    this.#options = ZONES.map((zone, index) => ({
      ...{ folder, executable, environment: ENVIRONMENT, kafkaPort: this.ports[index]!, wrapper: wrapInOwnMachine(folder) },
      settings: { ...SETTINGS, "node.id": `${index + 1}`, "broker.rack": zone, "zone.relay.ports": takeRelayPorts(), ...settings },
    }));
  }

  get bootstrap(): string {
    return this.ports.map((port) => `127.0.0.1:${port}`).join();
  }

  async start(nodeId: number): Promise<void> {
    const broker = WeirProcess.spawn(this.#options[nodeId - 1]!);
    this.processes.push(broker);
    await waitUntil(`broker ${nodeId} is ready`, async () => broker.hasExited || (await broker.isReady()), { limitMs: READY_MS });
    if (broker.hasExited) throw new Error(`broker ${nodeId} ended before it was ready:\n${broker.logTail()}`);
    this.#running.set(nodeId, broker);
  }

  async stop(nodeId: number): Promise<void> {
    const code = await (await this.#release(nodeId)).stop();
    if (code !== 0) throw new Error(`broker ${nodeId} ended with ${code} after SIGTERM`);
  }

  async kill(nodeId: number): Promise<void> {
    await (await this.#release(nodeId)).kill();
  }

  async createTopics(): Promise<void> {
    using connection = await this.#connect();
    for (const topic of TOPICS) {
      const created = await createTopicRaw(connection, topic, { partitions: PARTITIONS });
      if (created.errorCode !== 0) throw new Error(`the topic ${topic} was not created: ${created.errorMessage}`);
    }
  }

  /** The leaders of this partition of both topics. */
  async readLeaders(partition: number): Promise<number[]> {
    using connection = await this.#connect();
    const { topics } = await readMetadata(connection, TOPICS);
    return topics.map(({ partitions }) => partitions.find(({ partitionIndex }) => partitionIndex === partition)?.leaderId ?? -1);
  }

  /** Moves this partition of both topics. A failover can cancel a move, so the request is repeated until the move is done. */
  async move(partition: number, nodeId: number): Promise<void> {
    const partitions = [newReassignablePartition({ partitionIndex: partition, replicas: [nodeId] })];
    const topics = TOPICS.map((name) => newReassignableTopic({ name, partitions }));
    const request = newAlterPartitionReassignmentsRequest({ topics, timeoutMs: 30_000 });
    let askedMs = Number.NEGATIVE_INFINITY;
    await waitUntil(`broker ${nodeId} leads partition ${partition}`, async () => {
      if (performance.now() - askedMs > 2_000) {
        askedMs = performance.now();
        using connection = await this.#connect();
        await connection.request(alterPartitionReassignmentsApi, 0, request);
      }
      return (await this.readLeaders(partition)).every((leader) => leader === nodeId);
    });
  }

  async readCounts(): Promise<BrokerCounts> {
    for (const broker of this.#running.values()) await this.#readMetrics(broker);
    const text = [...this.#metrics.values()].join("\n");
    const countErrors = (error: string): number => sumSamples(text, "weir_request_errors_total", { api: "Produce", error });
    return {
      outOfOrder: countErrors("OUT_OF_ORDER_SEQUENCE_NUMBER"),
      notLeader: countErrors("NOT_LEADER_OR_FOLLOWER"),
      relayedBytes: sumSamples(text, "weir_relay_bytes_total", { api: "Produce" }),
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.processes.map((broker) => broker.kill()));
  }

  /** To the broker that has run longest. */
  #connect(): Promise<KafkaConnection> {
    return KafkaConnection.open([...this.#running.values()][0]!.kafkaPort);
  }

  /** On a busy machine the request can time out. */
  async #readMetrics(broker: WeirProcess): Promise<void> {
    await waitUntil("a broker shows its metrics", async () => {
      this.#metrics.set(broker, await broker.metrics());
      return true;
    });
  }

  async #release(nodeId: number): Promise<WeirProcess> {
    const broker = this.#running.get(nodeId)!;
    if (broker.hasExited) throw new Error(`broker ${nodeId} has ended by itself:\n${broker.logTail()}`);
    await this.#readMetrics(broker);
    this.#running.delete(nodeId);
    return broker;
  }
}

/** Brokers on loopback that name different zones, and relay for each other. Partitions stay where a test puts them. */

import { STANDARD_AUTHORIZER } from "../../../src/config/security/authorizer-settings.ts";
import {
  createTopicsApi,
  newCreatableReplicaAssignment,
  newCreatableTopic,
  newCreateTopicsRequest,
} from "../../../src/protocol/messages/create-topics.ts";
import { findCoordinatorApi, newFindCoordinatorRequest } from "../../../src/protocol/messages/find-coordinator.ts";
import { newSaslAuthenticateRequest, saslAuthenticateApi } from "../../../src/protocol/messages/sasl-authenticate.ts";
import { newSaslHandshakeRequest, saslHandshakeApi } from "../../../src/protocol/messages/sasl-handshake.ts";
import { waitUntil } from "../../chaos/cluster/stage.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { sumSamples } from "../../support/metric-samples.ts";
import { wrapInOwnMachine } from "../../support/own-machine.ts";
import { getFreePortRun, getFreePorts } from "../../support/ports.ts";
import { listOffset, readMetadata } from "../../support/raw-client.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { WeirProcess } from "../../support/weir-process.ts";

export interface ZonedOptions {
  readonly settings?: Readonly<Record<string, string>>;
  readonly environment?: Readonly<Record<string, string>>;
  /** There are ACLs, and these users log in by PLAIN with their name as password. The first one is a super user. */
  readonly users?: readonly string[];
  /** Each WAL has a replica on a peer. This needs `canOwnMachines`. */
  readonly hasReplicas?: boolean;
}

/** With these settings, even one small record is cheaper in a parcel than over a lane. */
export const ALWAYS_PARCELS = { "zone.parcels": "true", "zone.price": "1000", "zone.compression": "off" };

export interface ConnectOptions {
  readonly clientId?: string;
  readonly user?: string;
  readonly localAddress?: string;
}

function secure(users: readonly string[], port: number): Record<string, string> {
  if (users.length === 0) return {};
  const passwords = users.map((user) => `user_${user}="${user}"`).join(" ");
  return {
    listeners: `SASL_PLAINTEXT://127.0.0.1:${port}`,
    "sasl.enabled.mechanisms": "PLAIN",
    "listener.name.sasl_plaintext.plain.sasl.jaas.config": `org.apache.kafka.common.security.plain.PlainLoginModule required ${passwords};`,
    "authorizer.class.name": STANDARD_AUTHORIZER,
    "super.users": `User:${users[0]}`,
  };
}

/** A value for `zone.relay.ports` that no other broker or test has. */
export function getRelayPorts(count: number): string {
  const first = getFreePortRun(count);
  return `${first}-${first + count - 1}`;
}

/**
 * Resolves when the broker at `connection` gives the clients of `zone` a relay's address for each broker of another zone. `ownPorts` are
 * the ports of all brokers for the connection's listener.
 */
export async function waitForRoutes(connection: KafkaConnection, zone: string, ownPorts: readonly number[]): Promise<void> {
  connection.clientId = `zone=${zone}`;
  await waitUntil(`the clients of zone ${zone} have relays`, async () => {
    const { brokers } = await readMetadata(connection, []);
    return brokers.length === ownPorts.length && brokers.every(({ rack, port }) => ownPorts.includes(port) === (rack === zone));
  });
}

/** The keys of a group, a transaction and a share partition, by Kafka's type of key. */
const COORDINATOR_KEYS = ["group", "transaction", "group:AAAAAAAAAAAAAAAAAAAAAQ:0"];

/** Internal topics stay where they were created. So a broker that is still alone becomes every coordinator. */
export async function createCoordinators(connection: KafkaConnection): Promise<void> {
  for (const [keyType, key] of COORDINATOR_KEYS.entries()) {
    await waitUntil(`${key} has a coordinator`, async () => {
      const request = newFindCoordinatorRequest({ keyType, coordinatorKeys: [key] });
      return (await connection.request(findCoordinatorApi, 6, request)).coordinators[0]?.errorCode === 0;
    });
  }
}

export class ZonedBrokers {
  readonly #brokers: WeirProcess[] = [];
  readonly #cleanup = new AsyncDisposableStack();
  readonly #admin: string | undefined;

  private constructor(admin: string | undefined) {
    this.#admin = admin;
  }

  /** One broker for each of `zones`, with the node ids 1, 2, ... Resolves when all of them name the relays. */
  static async start(zones: readonly string[], options: ZonedOptions = {}): Promise<ZonedBrokers> {
    const { settings = {}, environment = {}, users = [], hasReplicas = false } = options;
    await using unlessStarted = new AsyncDisposableStack();
    const cluster = unlessStarted.use(new ZonedBrokers(users[0]));
    const folder = cluster.#cleanup.use(new TemporaryFolder("zoned")).path;
    const shared = { "cluster.brokers": "many", "auto.leader.rebalance.enable": "false", "group.initial.rebalance.delay.ms": "0" };
    const hasRelays = new Set(zones).size > 1 && settings["zone.relay"] !== "none";
    for (const [index, zone] of zones.entries()) {
      const [kafkaPort = 0] = getFreePorts(1);
      const file = `file:${folder}/wal-${index}`;
      const wal = hasReplicas ? `mirror:${file}?size=256MiB,peer:` : `${file}?size=64MiB`;
      const own = { "node.id": `${index + 1}`, "broker.rack": zone, wal };
      const ports = hasRelays ? { "zone.relay.ports": getRelayPorts(zones.length) } : {};
      const broker = await WeirProcess.start({
        folder,
        kafkaPort,
        environment,
        wrapper: hasReplicas ? wrapInOwnMachine(folder) : [],
        settings: { ...shared, ...own, ...ports, ...secure(users, kafkaPort), ...settings },
      });
      cluster.#brokers.push(cluster.#cleanup.use(broker));
    }
    const ownPorts = cluster.#brokers.map(({ kafkaPort }) => kafkaPort);
    for (const index of hasRelays ? zones.keys() : []) {
      using asked = await cluster.connect(index + 1);
      for (const zone of new Set(zones)) await waitForRoutes(asked, zone, ownPorts);
    }
    unlessStarted.move();
    return cluster;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#cleanup.disposeAsync();
  }

  get(nodeId: number): WeirProcess {
    const broker = this.#brokers[nodeId - 1];
    if (broker === undefined) throw new Error(`there is no broker ${nodeId}`);
    return broker;
  }

  /** Connects to the broker's own address, whatever the client's zone. */
  connect(nodeId: number, options: ConnectOptions = {}): Promise<KafkaConnection> {
    return this.#open(this.get(nodeId).kafkaPort, options);
  }

  /** Returns the port that Metadata gives this client for the broker. For a broker in another zone, it is a relay's. */
  async findPort(nodeId: number, options: ConnectOptions = {}): Promise<number> {
    using asked = await this.connect(nodeId, options);
    return (await readMetadata(asked, [])).brokers.find((broker) => broker.nodeId === nodeId)!.port;
  }

  /** Connects to the address that Metadata gives this client for the broker. */
  async reach(nodeId: number, options: ConnectOptions = {}): Promise<KafkaConnection> {
    return this.#open(await this.findPort(nodeId, options), options);
  }

  /** Waits until the partition is served, and calls `ask` with a connection to the address that broker 1 names for its leader. */
  async askLeader<Result>(
    topic: string,
    partition: number,
    options: ConnectOptions,
    ask: (leader: KafkaConnection) => Promise<Result>,
  ): Promise<Result> {
    let port = 0;
    await waitUntil(`${topic}-${partition} is served`, async () => {
      using bootstrap = await this.connect(1, options);
      const { brokers, topics } = await readMetadata(bootstrap, [topic]);
      const leaderId = topics[0]?.partitions.find(({ partitionIndex }) => partitionIndex === partition)?.leaderId;
      port = brokers.find(({ nodeId }) => nodeId === leaderId)?.port ?? 0;
      if (port === 0) return false;
      using probe = await this.#open(port, options);
      return (await listOffset(probe, topic, partition, -1n)).errorCode === 0;
    });
    using leader = await this.#open(port, options);
    return await ask(leader);
  }

  async #open(port: number, { clientId = "test", user = this.#admin, localAddress }: ConnectOptions): Promise<KafkaConnection> {
    const connection = await KafkaConnection.open(port, "127.0.0.1", localAddress);
    connection.clientId = clientId;
    if (user === undefined) return connection;
    await connection.request(saslHandshakeApi, 1, newSaslHandshakeRequest({ mechanism: "PLAIN" }));
    const authBytes = Buffer.from(`\0${user}\0${user}`);
    const { errorCode } = await connection.request(saslAuthenticateApi, 2, newSaslAuthenticateRequest({ authBytes }));
    if (errorCode !== 0) throw new Error(`the login of ${user} answered error ${errorCode}`);
    return connection;
  }

  /** `owners`: a node id for each partition. Resolves when every broker names them. */
  async createTopic(name: string, owners: readonly number[]): Promise<void> {
    const topic = newCreatableTopic({
      ...{ name, numPartitions: -1, replicationFactor: -1 },
      assignments: owners.map((owner, partitionIndex) => newCreatableReplicaAssignment({ partitionIndex, brokerIds: [owner] })),
    });
    using connection = await this.connect(this.#brokers.length);
    const { topics } = await connection.request(createTopicsApi, 7, newCreateTopicsRequest({ topics: [topic], timeoutMs: 30_000 }));
    if (topics[0]?.errorCode !== 0) throw new Error(`topic ${name} was refused: ${topics[0]?.errorMessage}`);
    for (const index of this.#brokers.keys()) {
      using asked = await this.connect(index + 1);
      await waitUntil(`broker ${index + 1} names the leaders of ${name}`, async () => {
        const partitions = (await readMetadata(asked, [name])).topics[0]?.partitions ?? [];
        return partitions.filter(({ leaderId }) => leaderId >= 0).length === owners.length;
      });
    }
  }

  /** The sum of a metric over those of these brokers that run. */
  async sum(nodeIds: readonly number[], name: string, labels: Readonly<Record<string, string>> = {}): Promise<number> {
    const running = nodeIds.map((nodeId) => this.get(nodeId)).filter((broker) => !broker.hasExited);
    return sumSamples((await Promise.all(running.map((broker) => broker.metrics()))).join("\n"), name, labels);
  }
}

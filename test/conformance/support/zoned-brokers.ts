/** Brokers on loopback that name different zones. Partitions stay where a test puts them. */

import { STANDARD_AUTHORIZER } from "../../../src/config/security/authorizer-settings.ts";
import { apiVersionsApi, newApiVersionsRequest } from "../../../src/protocol/messages/api-versions.ts";
import {
  createTopicsApi,
  newCreatableReplicaAssignment,
  newCreatableTopic,
  newCreatableTopicConfig,
  newCreateTopicsRequest,
} from "../../../src/protocol/messages/create-topics.ts";
import { newSaslAuthenticateRequest, saslAuthenticateApi } from "../../../src/protocol/messages/sasl-authenticate.ts";
import { newSaslHandshakeRequest, saslHandshakeApi } from "../../../src/protocol/messages/sasl-handshake.ts";
import { waitUntil } from "../../chaos/cluster/stage.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { sumSamples } from "../../support/metric-samples.ts";
import { getFreePorts } from "../../support/ports.ts";
import { readMetadata } from "../../support/raw-client.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { WeirProcess } from "../../support/weir-process.ts";

export interface ZonedOptions {
  readonly settings?: Readonly<Record<string, string>>;
  readonly environment?: Readonly<Record<string, string>>;
  /** There are ACLs, and these users log in by PLAIN with their name as password. The first one is a super user. */
  readonly users?: readonly string[];
}

/** With these settings, even one small record is cheaper in a parcel than over a lane. */
export const ALWAYS_PARCELS = { "zone.price": "1000", "zone.compression": "off" };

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

export async function introduceAsJava(connection: KafkaConnection): Promise<void> {
  const software = { clientSoftwareName: "apache-kafka-java", clientSoftwareVersion: "4.0.0" };
  await connection.request(apiVersionsApi, 3, newApiVersionsRequest(software));
}

export class ZonedBrokers {
  readonly #brokers: WeirProcess[] = [];
  readonly #cleanup = new AsyncDisposableStack();
  readonly #admin: string | undefined;

  private constructor(admin: string | undefined) {
    this.#admin = admin;
  }

  /** One broker for each of `zones`, with the node ids 1, 2, ... */
  static async start(zones: readonly string[], { settings = {}, environment = {}, users = [] }: ZonedOptions = {}): Promise<ZonedBrokers> {
    await using unlessStarted = new AsyncDisposableStack();
    const cluster = unlessStarted.use(new ZonedBrokers(users[0]));
    const folder = cluster.#cleanup.use(new TemporaryFolder("zoned")).path;
    const shared = { "cluster.brokers": "many", "auto.leader.rebalance.enable": "false", "group.initial.rebalance.delay.ms": "0" };
    for (const [index, zone] of zones.entries()) {
      const [kafkaPort = 0] = getFreePorts(1);
      const own = { "node.id": `${index + 1}`, "broker.rack": zone, wal: `file:${folder}/wal-${index}?size=64MiB` };
      const broker = await WeirProcess.start({
        folder,
        kafkaPort,
        environment,
        settings: { ...shared, ...own, ...secure(users, kafkaPort), ...settings },
      });
      cluster.#brokers.push(cluster.#cleanup.use(broker));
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

  async connect(nodeId: number, { clientId = "test", user = this.#admin, localAddress }: ConnectOptions = {}): Promise<KafkaConnection> {
    const connection = await KafkaConnection.open(this.get(nodeId).kafkaPort, "127.0.0.1", localAddress);
    connection.clientId = clientId;
    if (user === undefined) return connection;
    await connection.request(saslHandshakeApi, 1, newSaslHandshakeRequest({ mechanism: "PLAIN" }));
    const authBytes = Buffer.from(`\0${user}\0${user}`);
    const { errorCode } = await connection.request(saslAuthenticateApi, 2, newSaslAuthenticateRequest({ authBytes }));
    if (errorCode !== 0) throw new Error(`the login of ${user} answered error ${errorCode}`);
    return connection;
  }

  /** `owners`: a node id for each partition. Resolves when every broker names the owner or its relay in each zone. */
  async createTopic(name: string, owners: readonly number[], relay: "reads" | "all"): Promise<void> {
    const topic = newCreatableTopic({
      ...{ name, numPartitions: -1, replicationFactor: -1 },
      assignments: owners.map((owner, partitionIndex) => newCreatableReplicaAssignment({ partitionIndex, brokerIds: [owner] })),
      configs: [newCreatableTopicConfig({ name: "weir.zone.relay", value: relay })],
    });
    using connection = await this.connect(this.#brokers.length);
    const { topics } = await connection.request(createTopicsApi, 7, newCreateTopicsRequest({ topics: [topic], timeoutMs: 30_000 }));
    if (topics[0]?.errorCode !== 0) throw new Error(`topic ${name} was refused: ${topics[0]?.errorMessage}`);
    for (const index of this.#brokers.keys()) {
      using asked = await this.connect(index + 1);
      await introduceAsJava(asked);
      await waitUntil(`broker ${index + 1} lists the relays of ${name}`, async () => {
        const { brokers } = await readMetadata(asked, []);
        for (const zone of new Set(brokers.map(({ rack }) => rack))) {
          asked.clientId = `consumer,zone=${zone}`;
          const partitions = (await readMetadata(asked, [name])).topics[0]?.partitions ?? [];
          const isInZone = (id: number): boolean => brokers.some(({ nodeId, rack }) => nodeId === id && rack === zone);
          const served = partitions.filter(({ leaderId, replicaNodes }) => (relay === "all" ? [leaderId] : replicaNodes).some(isInZone));
          if (served.length < owners.length) return false;
        }
        return true;
      });
    }
  }

  /** The sum of a metric over those of these brokers that run. */
  async sum(nodeIds: readonly number[], name: string, labels: Readonly<Record<string, string>> = {}): Promise<number> {
    const running = nodeIds.map((nodeId) => this.get(nodeId)).filter((broker) => !broker.hasExited);
    return sumSamples((await Promise.all(running.map((broker) => broker.metrics()))).join("\n"), name, labels);
  }
}

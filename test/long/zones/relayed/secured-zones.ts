/**
 * Three brokers in three zones, with TLS and ACLs. One listener has SCRAM, and the other demands certificates. Broker 1 is every
 * coordinator. Broker 2 is the relay of zone b, and the clients of zone a have no relay.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { SystemRandom } from "../../../../src/base/system/system-random.ts";
import { logIn } from "../../../../src/client/client-login.ts";
import { passwordLogin } from "../../../../src/client/client-mechanisms.ts";
import { TOPOLOGY_PLUGIN } from "../../../../src/config/checks/group-checks.ts";
import { STANDARD_AUTHORIZER } from "../../../../src/config/security/authorizer-settings.ts";
import { createTopicsApi, newCreatableTopic, newCreateTopicsRequest } from "../../../../src/protocol/messages/create-topics.ts";
import { waitUntil } from "../../../chaos/cluster/stage.ts";
import { createCoordinators, getRelayPorts, waitForRoutes } from "../../../conformance/support/zoned-brokers.ts";
import { TestAuthority } from "../../../support/certificates.ts";
import { KafkaConnection } from "../../../support/kafka-connection.ts";
import { getFreePorts } from "../../../support/ports.ts";
import { listOffset, readMetadata } from "../../../support/raw-client.ts";
import { passwordOf, ROOT } from "../../../support/secured-broker.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { mustRunTool } from "../../../support/tools.ts";
import { WeirProcess, weirExecutable } from "../../../support/weir-process.ts";

export const [OWNER, RELAY, OTHER_OWNER] = [1, 2, 3];
export const MECHANISM = "SCRAM-SHA-256";
/** `ROOT` is a super user. `STRANGER` has no permission until a test grants one, and `MEMBER` administers the tenant `shop`. */
export const [STRANGER, MEMBER] = ["stranger", "shop.app"];
/** The subject of the clients' certificate. */
export const SUBJECT = "CN=alice";

export const WAYS = ["direct", "relayed"] as const;
export type Way = (typeof WAYS)[number];

export interface ClientOptions {
  readonly nodeId?: number;
  /** With null, the client does not log in. */
  readonly user?: string | null;
  /** It chooses the listener that demands certificates. */
  readonly certificate?: "shown" | "missing";
  readonly localAddress?: string;
}

const ZONES = ["a", "b", "c"];
const CLIENT_ZONES = { direct: "a", relayed: "b" };
const HOST = "127.0.0.1";
const SETTINGS = {
  "cluster.brokers": "many",
  "sasl.enabled.mechanisms": MECHANISM,
  "connection.failed.authentication.delay.ms": "0",
  "authorizer.class.name": STANDARD_AUTHORIZER,
  "super.users": `User:${ROOT}`,
  ...{ "ssl.keystore.type": "PEM", "ssl.keystore.location": "broker.pem" },
  ...{ "ssl.truststore.type": "PEM", "ssl.truststore.location": "ca.pem", "listener.name.ssl.ssl.client.auth": "required" },
  "delegation.token.secret.key": "the key of the delegation tokens",
  "client.metrics.enable": "true",
  "group.streams.topology.description.plugin.class": TOPOLOGY_PLUGIN,
  "group.streams.initial.rebalance.delay.ms": "0",
  "offsets.topic.num.partitions": "1",
  "transaction.state.log.num.partitions": "1",
  "share.coordinator.state.topic.num.partitions": "1",
  "auto.create.topics.enable": "false",
  "auto.leader.rebalance.enable": "false",
  "takeover.standby.enable": "false",
  // No leader moves, although a test freezes a broker.
  "takeover.wait.ms": "60000",
};

export class SecuredZones {
  readonly brokers: WeirProcess[] = [];
  /** The ports that the clients of each way use, in the order of the node ids. */
  readonly ports: Record<"scram" | "certificate", Record<Way, readonly number[]>> = {
    scram: { direct: getFreePorts(ZONES.length), relayed: [] },
    certificate: { direct: getFreePorts(ZONES.length), relayed: [] },
  };
  readonly #cleanup = new AsyncDisposableStack();
  readonly #folder = this.#cleanup.use(new TemporaryFolder("secured-zones")).path;
  readonly #authority = new TestAuthority();
  /** The brokers and the clients have the same certificate. */
  readonly #identity = this.#authority.issue("alice");

  async start(settings: Readonly<Record<string, string>> = {}): Promise<void> {
    this.#write("broker.pem", this.#identity.key + this.#identity.cert);
    this.#write("ca.pem", this.#authority.cert);
    const users = [ROOT, STRANGER].flatMap((user) => [
      "--add-scram",
      `${MECHANISM}=[name=${user},password-file=${this.#write(user, passwordOf(user))}]`,
    ]);
    const { scram, certificate } = this.ports;
    for (const [index, zone] of ZONES.entries()) {
      const own = {
        ...{ "node.id": `${index + 1}`, "broker.rack": zone, wal: `file:wal-${index}?size=64MiB` },
        listeners: `SASL_SSL://${HOST}:${scram.direct[index]},SSL://${HOST}:${certificate.direct[index]}`,
        ...(index + 1 === RELAY && { "zone.relay.ports": getRelayPorts(4) }),
      };
      const options = { folder: this.#folder, settings: { ...SETTINGS, ...own, ...settings }, args: index === 0 ? users : [] };
      this.brokers.push(this.#cleanup.use(await WeirProcess.start(options)));
      if (index > 0) continue;
      using first = await this.connect("direct");
      await createCoordinators(first);
    }
    for (const listener of ["scram", "certificate"] as const) {
      for (const nodeId of [OTHER_OWNER, RELAY, OWNER]) {
        using asked = await this.connect("direct", { nodeId, ...(listener === "certificate" && { certificate: "shown" }) });
        await waitForRoutes(asked, CLIENT_ZONES.relayed, this.ports[listener].direct);
        const { brokers } = await readMetadata(asked, []);
        this.ports[listener].relayed = brokers.toSorted((left, right) => left.nodeId - right.nodeId).map(({ port }) => port);
      }
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#cleanup.disposeAsync();
  }

  async connect(way: Way, { nodeId = OWNER, user = ROOT, certificate, localAddress }: ClientOptions = {}): Promise<KafkaConnection> {
    const port = this.ports[certificate === undefined ? "scram" : "certificate"][way][nodeId - 1]!;
    const tls = { ca: this.#authority.cert, rejectUnauthorized: true, ...(certificate === "shown" && this.#identity) };
    const connection = await KafkaConnection.open(port, HOST, localAddress, tls);
    connection.clientId = `zone=${CLIENT_ZONES[way]}`;
    if (certificate === undefined && user !== null) await logInAs(connection, user);
    return connection;
  }

  /** `owners` has a node id for each partition. Resolves with the topic's id when they serve it. */
  async createTopic(name: string, owners: readonly number[]): Promise<string> {
    const assignments = owners.map((owner, partitionIndex) => ({ partitionIndex, brokerIds: [owner] }));
    // The records of the tests are years old.
    const configs = [{ name: "retention.ms", value: "-1" }];
    const topics = [newCreatableTopic({ name, numPartitions: -1, replicationFactor: -1, assignments, configs })];
    using admin = await this.connect("direct");
    const [created] = (await admin.request(createTopicsApi, 7, newCreateTopicsRequest({ topics, timeoutMs: 30_000 }))).topics;
    if (created?.errorCode !== 0) throw new Error(`topic ${name} was refused: ${created?.errorMessage}`);
    for (const [partition, nodeId] of owners.entries()) {
      using other = nodeId === OWNER ? undefined : await this.connect("direct", { nodeId });
      await waitUntil(`${name} is served`, async () => (await listOffset(other ?? admin, name, partition, -1n)).errorCode === 0);
    }
    return created.topicId;
  }

  /** Runs a verb of `weir` as `ROOT`. */
  run(line: string, stdin = ""): Promise<string> {
    const jaas = `org.apache.kafka.common.security.scram.ScramLoginModule required username="${ROOT}" password="${passwordOf(ROOT)}";`;
    const login = `security.protocol=SASL_SSL\nsasl.mechanism=${MECHANISM}\nsasl.jaas.config=${jaas}`;
    const file = this.#write("root.properties", `${login}\nssl.truststore.type=PEM\nssl.truststore.location=${this.#folder}/ca.pem\n`);
    const bootstrap = `${HOST}:${this.ports.scram.direct[0]}`;
    return mustRunTool([weirExecutable, ...line.split(" "), "--bootstrap-server", bootstrap, "--command-config", file], { stdin });
  }

  #write(name: string, text: string): string {
    writeFileSync(join(this.#folder, name), text, { mode: 0o600 });
    return join(this.#folder, name);
  }
}

export async function logInAs(connection: KafkaConnection, user: string, password = passwordOf(user)): Promise<void> {
  const login = passwordLogin({ user, password, mechanism: MECHANISM });
  await logIn({ host: HOST, request: (api, message) => connection.request(api, api.maxVersion, message) }, login, new SystemRandom());
}

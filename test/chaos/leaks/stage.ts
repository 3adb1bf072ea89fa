/**
 * Two brokers in two zones with a bucket over HTTP, and with every feature that has a route. Broker 1 serves HTTP, and broker 2 HTTPS.
 * They run from source, so that a planted bug takes effect.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { TOPOLOGY_PLUGIN } from "../../../src/config/checks/group-checks.ts";
import { STANDARD_AUTHORIZER } from "../../../src/config/security/authorizer-settings.ts";
import { TestAuthority } from "../../support/certificates.ts";
import { FakeConnect } from "../../support/fake-connect.ts";
import { FakeS3 } from "../../support/fake-s3.ts";
import type { Census } from "../../support/heap/census.ts";
import { countAll, HeapProbe } from "../../support/heap/heap-probe.ts";
import { LinkSource } from "../../support/link-source.ts";
import { askUntil } from "../../support/local-brokers.ts";
import { getFreePortRun, getFreePorts } from "../../support/ports.ts";
import { passwordOf, ROOT } from "../../support/secured-broker.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { repositoryRoot } from "../../support/tools.ts";
import { WeirProcess } from "../../support/weir-process.ts";
import { OIDC_CLIENT, startIdentityProvider } from "./identity-provider.ts";

export const HOST = "127.0.0.1";
export const PATIENCE_MS = 60_000;
export const SPARE_NODE_ID = 3;
/** A relay has a port for each of the two listeners of the other broker and of the spare one. */
const RELAY_PORTS = 4;
const CREDENTIALS = { AWS_ACCESS_KEY_ID: "leaks", AWS_SECRET_ACCESS_KEY: "secret", AWS_EC2_METADATA_DISABLED: "true" };

const SETTINGS = {
  cloud: "none",
  "cluster.brokers": "many",
  "sasl.enabled.mechanisms": "SCRAM-SHA-256",
  "authorizer.class.name": STANDARD_AUTHORIZER,
  "super.users": `User:${ROOT}`,
  "delegation.token.secret.key": "the key of the delegation tokens",
  "connection.failed.authentication.delay.ms": "0",
  "ssl.keystore.type": "PEM",
  "console.url": "https://localhost/",
  "console.oidc.client.id": OIDC_CLIENT.id,
  "console.oidc.client.secret": OIDC_CLIENT.secret,
  "client.metrics.enable": "true",
  "exporter.metrics.enable": "true",
  "group.streams.topology.description.plugin.class": TOPOLOGY_PLUGIN,
  "group.initial.rebalance.delay.ms": "0",
  "group.streams.initial.rebalance.delay.ms": "0",
  "offsets.topic.num.partitions": "2",
  "transaction.state.log.num.partitions": "2",
  "share.coordinator.state.topic.num.partitions": "2",
  "ring.capacity.bytes": "16MiB",
  "auto.leader.rebalance.enable": "false",
  "takeover.standby.enable": "false",
  // A full collection stops a broker, and all share a few cores with other work.
  "takeover.wait.ms": "60000",
};

export interface StagedBroker {
  readonly nodeId: number;
  /** It has SASL_PLAINTEXT, and `tlsPort` has SASL_SSL. */
  readonly kafkaPort: number;
  readonly tlsPort: number;
  readonly httpPort: number;
  readonly isHttps: boolean;
}

function planBroker(nodeId: number): StagedBroker {
  const [kafkaPort = 0, tlsPort = 0, httpPort = 0] = getFreePorts(3);
  return { nodeId, kafkaPort, tlsPort, httpPort, isHttps: nodeId === 2 };
}

export class Stage implements AsyncDisposable {
  readonly #parts = new AsyncDisposableStack();
  readonly #folder = this.#parts.use(new TemporaryFolder("leaks"));
  readonly #bucket = this.#parts.use(new FakeS3());
  readonly connect = this.#parts.use(new FakeConnect());
  readonly authority = new TestAuthority();
  readonly brokers: readonly StagedBroker[] = [1, 2].map(planBroker);
  readonly #probes = this.brokers.map(({ nodeId }) => new HeapProbe(join(this.#folder.path, `heap-${nodeId}`)));
  /** Another cluster, with the topic "copy". */
  source!: LinkSource;
  #issuer = "";

  async start(): Promise<void> {
    this.#issuer = this.#parts.use(await startIdentityProvider()).issuer;
    const { cert, key } = this.authority.issue("localhost");
    writeFileSync(join(this.#folder.path, "broker.pem"), key + cert, { mode: 0o600 });
    writeFileSync(join(this.#folder.path, "password"), passwordOf(ROOT), { mode: 0o600 });
    const startBrokers = async (): Promise<void> => {
      for (const broker of this.brokers) await this.#startBroker(broker);
    };
    const startSource = async (): Promise<void> => {
      this.source = this.#parts.use(await LinkSource.start(["copy"]));
    };
    for (const started of await Promise.allSettled([startBrokers(), startSource()]))
      if (started.status === "rejected") throw started.reason;
  }

  /** Starts a broker that can be drained while the others keep their partitions. Nobody counts its objects. */
  startSpare(): Promise<void> {
    return this.#startBroker(planBroker(SPARE_NODE_ID));
  }

  takeCensus(): Promise<Census> {
    this.#bucket.requests.length = 0;
    return countAll(this.#probes);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#parts.disposeAsync();
  }

  async #startBroker({ nodeId, kafkaPort, tlsPort, httpPort, isHttps }: StagedBroker): Promise<void> {
    const origin = `${isHttps ? "https" : "http"}://${HOST}:${httpPort}`;
    const firstRelayPort = getFreePortRun(RELAY_PORTS);
    const settings = {
      ...SETTINGS,
      "node.id": `${nodeId}`,
      "broker.rack": `zone-${nodeId}`,
      "zone.relay.ports": `${firstRelayPort}-${firstRelayPort + RELAY_PORTS - 1}`,
      listeners: `SASL_PLAINTEXT://${HOST}:${kafkaPort},SASL_SSL://${HOST}:${tlsPort}`,
      "http.listener": origin,
      "ssl.keystore.location": "broker.pem",
      wal: `file:wal-${nodeId}?size=64MiB`,
      "object.store": `s3://leaks/weir?region=us-east-1&endpoint=${this.#bucket.endpoint}&pathStyle=true`,
      "console.connect.urls": this.connect.url,
      "console.oidc.issuer": this.#issuer,
    };
    const probe = this.#probes[nodeId - 1];
    const broker = WeirProcess.spawn({
      folder: this.#folder.path,
      settings,
      kafkaPort,
      httpPort,
      ...(probe && { wrapper: [process.execPath], executable: join(repositoryRoot, "src/main.ts") }),
      args: nodeId === 1 ? ["--add-scram", `SCRAM-SHA-256=[name=${ROOT},password-file=password]`] : [],
      environment: { ...CREDENTIALS, ...probe?.environment },
    });
    this.#parts.use(broker);
    await broker.waitForLog("broker.started", PATIENCE_MS);
    const isReady = async () => (await fetch(`${origin}/readyz`, { tls: { ca: this.authority.cert } })).ok;
    await askUntil(isReady, Boolean, PATIENCE_MS);
  }
}

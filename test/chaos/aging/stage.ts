/** Three brokers with `auto:` in three zones on loopback, with timers so short that a day's background work takes minutes. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { SystemClock } from "../../../src/base/system/system-clock.ts";
import { SystemRandom } from "../../../src/base/system/system-random.ts";
import { passwordLogin } from "../../../src/client/client-mechanisms.ts";
import { KafkaClient } from "../../../src/client/kafka-client.ts";
import { STANDARD_AUTHORIZER } from "../../../src/config/security/authorizer-settings.ts";
import { BunTransport } from "../../../src/server/bun-transport.ts";
import { askUntil } from "../../support/local-brokers.ts";
import { wrapInOwnMachine } from "../../support/own-machine.ts";
import { getFreePortRun, getFreePorts } from "../../support/ports.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { WeirProcess } from "../../support/weir-process.ts";
import { Buckets } from "./buckets.ts";

export const NODE_IDS = [1, 2, 3];
export const ZONES = NODE_IDS.map((nodeId) => `zone-${nodeId}`);
export const CREDENTIALS = { AWS_ACCESS_KEY_ID: "aging", AWS_SECRET_ACCESS_KEY: "secret", AWS_EC2_METADATA_DISABLED: "true" };
export const UPLOAD_BYTES = 128 * 1024;
export const SESSION_MS = 10_000;
export const PATIENCE_MS = 120_000;
const HOST = "127.0.0.1";
/** A relay has a port for each of the two listeners of each other broker. */
const RELAY_PORTS = 2 * (NODE_IDS.length - 1);

const SHORT_TIMERS = {
  "upload.interval.ms": "5000",
  "merge.interval.ms": "20000",
  "log.retention.ms": "90000",
  "log.retention.check.interval.ms": "5000",
  "log.cleaner.backoff.ms": "5000",
  "replaced.object.retention.ms": "10000",
  "deleted.topic.retention.ms": "15000",
  "deleted.records.removal.ms": "105000",
  "sweep.interval.ms": "10000",
  "scaling.window.ms": "60000",
  "wal.auto.window.ms": "10000",
  "offsets.retention.minutes": "1",
  "offsets.retention.check.interval.ms": "5000",
  "producer.id.expiration.ms": "60000",
  "transactional.id.expiration.ms": "30000",
  "transaction.remove.expired.transaction.cleanup.interval.ms": "5000",
  "group.initial.rebalance.delay.ms": "0",
  "group.consumer.min.session.timeout.ms": `${SESSION_MS}`,
  "group.consumer.session.timeout.ms": `${SESSION_MS}`,
};

/** Small buffers and caches are full after minutes, so that their filling does not look like growth. */
const SMALL_SIZES = {
  "ring.capacity.bytes": "16MiB",
  "block.cache.bytes": "4MiB",
  "upload.size.bytes": `${UPLOAD_BYTES}`,
  "offsets.topic.num.partitions": "6",
  "transaction.state.log.num.partitions": "6",
  "share.coordinator.state.topic.num.partitions": "3",
};

/** Tenants need logins and an authorizer. Their members use the second listener, and everybody else is a super user. */
const TENANCY = {
  "sasl.enabled.mechanisms": "SCRAM-SHA-256",
  "authorizer.class.name": STANDARD_AUTHORIZER,
  "super.users": "User:ANONYMOUS",
  "console.access": "open",
};

/** At this price, a zone bucket is cheaper than a peer only for the broker that has the bulk load of `steady-topics.ts`. */
const ZONE_PRICE = "0.25";
/** The relayed load is too small to pay for parcels. So zone buckets are free for one broker, which also keeps its replica there. */
const PARCEL_BROKER = 3;
const FREE_ZONE_BUCKETS = { "cost.zone.buckets": "put=0,get=0,written=0,read=0" };

export class Stage implements AsyncDisposable {
  readonly executable: string;
  /** By node id: the newest process. */
  readonly brokers = new Map<number, WeirProcess>();
  /** Also those that have ended. */
  readonly processes: WeirProcess[] = [];
  /** What makes the run fail. */
  readonly findings: string[] = [];
  readonly #parts = new AsyncDisposableStack();
  readonly buckets = this.#parts.use(new Buckets(ZONES));
  readonly #folder = this.#parts.use(new TemporaryFolder("aging"));
  readonly #ports = { plain: getFreePorts(3), sasl: getFreePorts(3), http: getFreePorts(3) };
  readonly #firstRelayPorts = NODE_IDS.map(() => getFreePortRun(RELAY_PORTS));
  readonly bootstrap = this.#ports.plain.map((port) => `${HOST}:${port}`).join();
  readonly #world = {
    transport: new BunTransport((error) => this.findings.push(`a bug in the client: ${error}`)),
    clock: new SystemClock(),
    random: new SystemRandom(),
  };
  /** A peer must be on another machine. */
  readonly #wrappers = NODE_IDS.map(() => wrapInOwnMachine(this.#folder.path));
  #callCount = 0;

  constructor(executable: string) {
    this.executable = executable;
  }

  async start(): Promise<void> {
    for (const nodeId of NODE_IDS) await this.#startBroker(nodeId);
  }

  /** Resolves when each WAL has its replica again. */
  async restart(nodeId: number): Promise<void> {
    const exitCode = await this.brokers.get(nodeId)!.stop(PATIENCE_MS);
    if (exitCode !== 0) this.findings.push(`broker ${nodeId} has stopped with exit code ${exitCode}`);
    await this.#startBroker(nodeId);
    const readDegraded = () =>
      Promise.all(this.brokers.values().map((broker) => broker.readMetric("weir_wal_mirror_degraded").catch(String)));
    await askUntil(readDegraded, (values) => values.every((value) => value === 0), PATIENCE_MS);
  }

  /** The caller closes it. */
  openClient(clientId: string, member?: { readonly user: string; readonly password: string }): KafkaClient {
    const bootstrap = this.#ports[member === undefined ? "plain" : "sasl"].map((port) => ({ host: HOST, port }));
    const login = member && passwordLogin({ ...member, mechanism: "SCRAM-SHA-256" });
    const times = { connectTimeoutMs: 5_000, requestTimeoutMs: 30_000, retries: 20, retryBackoffMs: 50 };
    return new KafkaClient({ ...this.#world, ...times, bootstrap, clientId, login, usesShortNames: true, softwareVersion: "0" });
  }

  /** Calls the HTTP API of the brokers in turn. Throws unless the status is a success or `alsoFine`. */
  async call(method: string, path: string, body?: unknown, alsoFine?: number): Promise<void> {
    const port = this.#ports.http[this.#callCount++ % NODE_IDS.length];
    const content = body === undefined ? {} : { headers: { "content-type": "application/json" }, body: JSON.stringify(body) };
    const response = await fetch(`http://${HOST}:${port}/api/v1${path}`, { method, ...content, signal: AbortSignal.timeout(PATIENCE_MS) });
    const text = await response.text();
    if (!response.ok && response.status !== alsoFine) throw new Error(`${method} ${path}: ${response.status} ${text.slice(0, 500)}`);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#parts.disposeAsync();
  }

  async #startBroker(nodeId: number): Promise<void> {
    const folder = join(this.#folder.path, `${nodeId}`);
    mkdirSync(folder, { recursive: true });
    const [kafkaPort, saslPort, httpPort] = Object.values(this.#ports).map((ports) => ports[nodeId - 1]!) as [number, number, number];
    const firstRelayPort = this.#firstRelayPorts[nodeId - 1]!;
    const settings = {
      ...SHORT_TIMERS,
      ...SMALL_SIZES,
      ...TENANCY,
      listeners: `PLAINTEXT://${HOST}:${kafkaPort},SASL_PLAINTEXT://${HOST}:${saslPort}`,
      "node.id": `${nodeId}`,
      "broker.rack": ZONES[nodeId - 1]!,
      wal: `mirror:file:${join(folder, "wal")}?size=256MiB,auto:`,
      "object.store": this.buckets.urlOf("cluster"),
      "zone.buckets": ZONES.map((zone) => `${zone}=${this.buckets.urlOf(zone)}`).join(),
      "zone.relay.ports": `${firstRelayPort}-${firstRelayPort + RELAY_PORTS - 1}`,
      "zone.parcels": "true",
      "zone.price": ZONE_PRICE,
      ...(nodeId === PARCEL_BROKER && FREE_ZONE_BUCKETS),
      "exporter.metrics.enable": "true",
      // All brokers and their buckets share a few cores with other work.
      "takeover.wait.ms": "15000",
    };
    const options = { folder, settings, kafkaPort, httpPort, executable: this.executable, environment: CREDENTIALS };
    const broker = this.#parts.use(
      await WeirProcess.start({ ...options, wrapper: this.#wrappers[nodeId - 1]!, readyTimeoutMs: PATIENCE_MS }),
    );
    this.brokers.set(nodeId, broker);
    this.processes.push(broker);
  }
}

/** Three brokers in three zones on loopback, their buckets and volumes, and two applications. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { canUseFaultyDisks, FaultyDisk } from "../../support/faulty-disk.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { askUntil } from "../../support/local-brokers.ts";
import { readSamples } from "../../support/metric-samples.ts";
import { createTopicRaw, readMetadata } from "../../support/raw-client.ts";
import { LATENCY_MODELS } from "../../support/s3-latency.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { sumMetric, WeirProcess } from "../../support/weir-process.ts";
import { Application, buildApplications, LIBRARIES, type Role, TOPICS } from "./application.ts";
import { MoodyBucket, nameAccessKey } from "./moody-bucket.ts";

export const NODE_IDS = [1, 2, 3];
export const WALS = {
  s3: "s3:",
  express: "express:",
  device: "DEVICE",
  peer: "mirror:DEVICE,peer:",
  "mirror-s3": "mirror:DEVICE,s3:",
  "mirror-express": "mirror:DEVICE,express:",
} as const;
export type WalName = keyof typeof WALS;
const WAL_BYTES = 1024 ** 3;
const PATIENCE_MS = 120_000;

export class Stage implements AsyncDisposable {
  readonly wal: WalName;
  readonly brokers: WeirProcess[] = [];
  readonly applications: Application[] = [];
  /** Empty without a device, root or FUSE. */
  readonly disks: FaultyDisk[] = [];
  readonly bucket: MoodyBucket;
  readonly zoneBuckets: readonly MoodyBucket[];
  readonly #parts = new AsyncDisposableStack();
  readonly #folder = this.#parts.use(new TemporaryFolder("ordinary-days"));

  constructor(wal: WalName) {
    this.wal = wal;
    this.bucket = this.#parts.use(new MoodyBucket(LATENCY_MODELS.cluster));
    this.zoneBuckets = wal.endsWith("express") ? NODE_IDS.map(() => this.#parts.use(new MoodyBucket(LATENCY_MODELS.fast))) : [];
  }

  get roles(): readonly Role[] {
    return this.applications.flatMap(({ roles }) => roles);
  }

  async start(executable: string): Promise<void> {
    await buildApplications();
    for (const nodeId of NODE_IDS) this.brokers.push(this.#parts.use(await this.#startBroker(nodeId, executable)));
    using connection = await KafkaConnection.open(this.brokers[0]!.kafkaPort);
    for (const topic of TOPICS) for (const library of LIBRARIES) await createTopicRaw(connection, `${library}-${topic}`, { partitions: 1 });
    const bootstrap = this.brokers.map((broker) => broker.bootstrap).join();
    for (const library of LIBRARIES) this.applications.push(this.#parts.use(new Application(library, bootstrap)));
    await this.waitWorking();
  }

  /** Until each client that keeps no lag has finished something new. */
  async waitWorking(): Promise<void> {
    const nowMs = performance.now();
    await this.waitForNone(async () =>
      this.roles.flatMap(({ title, reads, lastDoneMs }) => (lastDoneMs > nowMs || reads?.lagMs ? [] : title)),
    );
  }

  /** Throws with what is still listed after two minutes. */
  async waitForNone(list: () => Promise<readonly string[]>): Promise<void> {
    await askUntil(list, ({ length }) => length === 0, PATIENCE_MS);
  }

  /** By topic. */
  async readLeaders(): Promise<ReadonlyMap<string | null, number>> {
    using connection = await KafkaConnection.open(this.brokers[0]!.kafkaPort);
    const { topics } = await readMetadata(connection, [...new Set(this.roles.map(({ topicName }) => topicName))]);
    return new Map(topics.map(({ name, partitions }) => [name, partitions[0]!.leaderId]));
  }

  listTakeovers(): readonly string[] {
    return this.brokers.flatMap((broker) => broker.log().match(/.*(takeover\.started|broker\.fenced).*/g) ?? []);
  }

  /** Marks, and brokers that are not ready. */
  async listVerdicts(): Promise<readonly string[]> {
    const listOwn = async (broker: WeirProcess, index: number): Promise<string[]> => {
      if (broker.hasExited) return [`broker ${index + 1} has ended`];
      const marks = readSamples(await broker.metrics(), "weir_broker_mark").filter(({ value }) => value > 0);
      const verdicts = [...marks.map(({ labels }) => `has the mark ${labels.mark}`), ...((await broker.isReady()) ? [] : ["is not ready"])];
      return verdicts.map((verdict) => `broker ${index + 1} ${verdict}`);
    };
    return (await Promise.all(this.brokers.map(listOwn))).flat();
  }

  /** 0: no broker has the metric at present. */
  async readHighest(metric: string): Promise<number> {
    const texts = await Promise.all(this.brokers.filter(({ hasExited }) => !hasExited).map((broker) => broker.metrics()));
    return Math.max(0, ...texts.map((text) => sumMetric(text, metric) ?? 0));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#parts.disposeAsync();
  }

  async #startBroker(nodeId: number, executable: string): Promise<WeirProcess> {
    const folder = join(this.#folder.path, `${nodeId}`);
    mkdirSync(folder);
    const disk = WALS[this.wal].includes("DEVICE") && canUseFaultyDisks ? await FaultyDisk.create(folder, WAL_BYTES) : undefined;
    if (disk !== undefined) this.disks.push(this.#parts.use(disk));
    const zoneBuckets = this.zoneBuckets.map(({ url }, index) => `zone-${index + 1}=${url}`).join();
    const settings = {
      ...{ "node.id": `${nodeId}`, "broker.rack": `zone-${nodeId}`, "cluster.brokers": "many", "object.store": this.bucket.url },
      wal: WALS[this.wal].replace("DEVICE", `file:${disk?.path ?? join(folder, "wal")}?size=${WAL_BYTES}`),
      ...(zoneBuckets === "" ? {} : { "zone.buckets": zoneBuckets }),
      ...{ "ring.capacity.bytes": "16MiB", "upload.size.bytes": "4MiB", "group.initial.rebalance.delay.ms": "0" },
      // The number of wanted brokers falls to what the load needs before the first hiccup. A rise is still visible at the check.
      "scaling.window.ms": "35000",
    };
    const environment = { AWS_ACCESS_KEY_ID: nameAccessKey(nodeId), AWS_SECRET_ACCESS_KEY: "secret", AWS_EC2_METADATA_DISABLED: "true" };
    return WeirProcess.start({ folder, settings, executable, environment, readyTimeoutMs: PATIENCE_MS });
  }
}

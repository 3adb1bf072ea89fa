/** A broker that leads all partitions of one topic on a limited volume, the brokers that may replace it, and its load. */
import { readFileSync } from "node:fs";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { canLimitVolumes, LimitedVolume, noLimitedVolumes, type VolumeLimits } from "../../support/limited-volume.ts";
import { readMetadata } from "../../support/raw-client.ts";
import { mustRunTool } from "../../support/tools.ts";
import { sumMetric, WeirProcess } from "../../support/weir-process.ts";
import { hasLoadClients, noLoadClients } from "../cluster/load-clients.ts";
import { BUCKET_ENVIRONMENT } from "../hosts/bucket.ts";
import { type Host, HTTP_PORT, KAFKA_PORT, type Settings } from "../hosts/host.ts";
import { CLUSTER_PREFIX, Hosts, whyNoHosts } from "../hosts/hosts.ts";
import { BrokerWatch } from "./broker-watch.ts";
import { OverloadStage } from "./stage.ts";

export const TOPIC = "backlog";
export const MIB = 2 ** 20;
/** WAL replicas in the bucket are below this prefix, which stays available in an outage. */
const REPLICA_PREFIX = "replicas";
/** A batch with one record has about this many bytes besides the record's value. */
const BATCH_OVERHEAD_BYTES = 78;
const PRODUCERS = 10;
const WAIT_LIMIT_MS = 600_000;

/** "alone" is one broker with a device. With "device", a second broker runs on the same machine. The others have further machines. */
export const SET_UPS = ["alone", "device", "peer", "s3", "mirror-s3"] as const;
export type SetUp = (typeof SET_UPS)[number];

export interface BacklogOptions {
  readonly setUp: SetUp;
  readonly executable: string;
  readonly partitions: number;
  readonly bytesPerSecond: number;
  readonly batchBytes: number;
  readonly ringBytes: number;
  /** The size of the batches that an outage leaves in the WAL. */
  readonly backlogBytes: number;
  /** The WAL also has room for the load of this many seconds. */
  readonly spareSeconds: number;
  /** Of reads and writes together. */
  readonly volume: VolumeLimits;
  readonly settings: Settings;
}

export function whyNoBacklogs(): string | undefined {
  return whyNoHosts() ?? (canLimitVolumes ? undefined : noLimitedVolumes) ?? (hasLoadClients ? undefined : noLoadClients);
}

export class BacklogStage {
  readonly options: BacklogOptions;
  readonly load: OverloadStage;
  readonly hosts: Hosts;
  readonly watch: BrokerWatch;
  /** The machine of broker 1, which leads all partitions at first. */
  readonly first: Host;
  readonly #volumes = new Map<number, LimitedVolume>();
  #neighbour: WeirProcess | undefined;

  private constructor(options: BacklogOptions, hosts: Hosts, first: Host) {
    this.options = options;
    this.hosts = hosts;
    this.first = first;
    this.load = new OverloadStage(hosts);
    this.watch = new BrokerWatch(hosts);
  }

  /** `otherCount` is the number of further brokers, unless the set-up has none. */
  static async create(options: BacklogOptions, otherCount = 1): Promise<BacklogStage> {
    const hosts = await Hosts.create({ wal: "device", bucketSpeed: "standard", fastNetwork: true, executable: options.executable });
    const stage = new BacklogStage(options, hosts, await hosts.add());
    try {
      await stage.#start(options.setUp === "alone" ? 0 : otherCount);
      return stage;
    } catch (error) {
      await stage[Symbol.asyncDispose]();
      throw error;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.watch.close();
    await this.load[Symbol.asyncDispose]();
    await this.#neighbour?.kill();
    for (const volume of [...this.#volumes.values()].reverse()) volume[Symbol.dispose]();
  }

  get findings(): string[] {
    return this.load.findings;
  }

  /** Of all brokers and their child processes. */
  get log(): string {
    return [...this.hosts.all.map((host) => host.log()), this.#neighbour?.log() ?? ""].join("");
  }

  /** What the kernel has counted on all volumes. */
  readReads(): { readonly operations: number; readonly bytes: number } {
    const all = [...this.#volumes.values()].map((volume) => volume.readReads());
    return { operations: all.reduce((sum, each) => sum + each.operations, 0), bytes: all.reduce((sum, each) => sum + each.bytes, 0) };
  }

  /** Starts broker 1 again, without waiting. */
  launchFirst(): void {
    this.first.launch({ settings: this.#getSettings(1), wrapper: this.#volumes.get(1)?.wrapper ?? [] });
  }

  /** Of broker 1. */
  async readWal(): Promise<{ readonly usedBytes: number; readonly appendedBytes: number; readonly uploadedBytes: number }> {
    const { text } = await this.first.get("/metrics");
    const read = (name: string): number => sumMetric(text, name) ?? Number.NaN;
    const [appendedBytes, uploadedBytes] = [read("weir_wal_appended_bytes_total"), read("weir_upload_payload_bytes_total")];
    return { usedBytes: 4096 * read("weir_wal_used_blocks"), appendedBytes, uploadedBytes };
  }

  /** Whether Metadata names other leaders than broker 1 for all partitions. */
  async leadsNothing(): Promise<boolean> {
    const [host, port] = this.options.setUp === "device" ? [this.first, KAFKA_PORT + 1] : [this.hosts.present.at(-1)!, KAFKA_PORT];
    using connection = await KafkaConnection.open(await host.forward(port));
    const { topics } = await readMetadata(connection, [TOPIC]);
    return topics[0]!.partitions.filter(({ leaderId }) => leaderId > 1).length === this.options.partitions;
  }

  /** Counts the objects of WAL replicas in the bucket. */
  async countReplicaObjects(): Promise<number> {
    return Object.keys(await this.hosts.bucket.readSizes()).filter((key) => key.startsWith(`${REPLICA_PREFIX}/`)).length;
  }

  async startProducers(): Promise<void> {
    const { bytesPerSecond, batchBytes } = this.options;
    const recordBytes = batchBytes - BATCH_OVERHEAD_BYTES;
    await this.load.tell("run", TOPIC, PRODUCERS, Math.round((bytesPerSecond * recordBytes) / batchBytes), recordBytes);
  }

  /** Starts the producers, and returns the highest use of the WAL until some uploads have ended. */
  async warmUp(): Promise<number> {
    await this.startProducers();
    let usualBytes = 0;
    await this.until("the first uploads", async () => {
      const { usedBytes, uploadedBytes } = await this.readWal();
      usualBytes = Math.max(usualBytes, usedBytes);
      return uploadedBytes >= Math.min(this.options.ringBytes, 96 * MIB);
    });
    return usualBytes;
  }

  /** Begins an outage of the bucket, and returns how many seconds it has lasted when the backlog has its size. */
  async fill(onBegun?: () => Promise<void>): Promise<number> {
    await this.hosts.bucket.refuse(`${CLUSTER_PREFIX}/`);
    await onBegun?.();
    return this.until("the backlog", async () => {
      const { appendedBytes, uploadedBytes } = await this.readWal();
      return appendedBytes - uploadedBytes >= this.options.backlogBytes;
    });
  }

  endOutage(): Promise<void> {
    return this.hosts.bucket.refuse(undefined);
  }

  /** Returns the seconds until `holds` is true. A broker that does not respond makes it false. */
  async until(what: string, holds: () => Promise<boolean> | boolean, limitMs = WAIT_LIMIT_MS): Promise<number> {
    const beganMs = performance.now();
    while (!(await Promise.try(holds).catch(() => false))) {
      if (performance.now() - beganMs > limitMs) throw new Error(`${what} took more than ${limitMs} ms:\n${this.log.slice(-3000)}`);
      // A scrape of 1,000 partitions takes the broker 20 ms and more.
      await Bun.sleep(400);
    }
    return (performance.now() - beganMs) / 1000;
  }

  /** Ends the producers, and reads all records back. Returns how many were acknowledged. */
  async verify(): Promise<number> {
    await this.load.tell("end", TOPIC);
    const crashes = this.hosts.all.flatMap(({ name, exitCodes }) => exitCodes.filter((code) => code > 1).map((code) => `${name} ${code}`));
    if (crashes.length > 0 || this.#neighbour?.hasExited) this.findings.push(`a broker has ended: ${crashes.join(", ")}`);
    return this.load.verify(TOPIC);
  }

  async #start(otherCount: number): Promise<void> {
    const { hosts, first, options } = this;
    await this.#addVolume(1);
    this.launchFirst();
    await first.waitReady();
    const create = (topic: string, partitions: number) =>
      hosts.weir(["topic", "create", topic, "--partitions", `${partitions}`, "--bootstrap-server", hosts.bootstrap]);
    await create(TOPIC, options.partitions);
    await this.load.tell("partitions", TOPIC, options.partitions);
    // The first group of a cluster cannot start during an outage.
    await create("first", 1);
    await hosts.weir(["consume", "first", "--group", "first", "--until-end", "--bootstrap-server", hosts.bootstrap]);
    for (let nodeId = 2; nodeId <= 1 + otherCount; nodeId++) {
      await this.#addVolume(nodeId);
      const broker = { settings: this.#getSettings(nodeId), wrapper: this.#volumes.get(nodeId)?.wrapper ?? [] };
      await (options.setUp === "device" ? this.#startNeighbour(broker) : (await hosts.add()).start(broker));
    }
    const hasHolder = async (): Promise<boolean> => (await first.get("/metrics")).text.includes('\nweir_wal_side{kind="peer"} 1');
    if (options.setUp === "peer") await this.until("the choice of a holder", hasHolder);
  }

  async #startNeighbour({ settings, wrapper }: { readonly settings: Settings; readonly wrapper: readonly string[] }): Promise<void> {
    const { first, hosts, options } = this;
    const own = { listeners: `PLAINTEXT://:${KAFKA_PORT + 1}`, "http.listener": `0.0.0.0:${HTTP_PORT + 1}`, "advertised.host": "route" };
    this.#neighbour = WeirProcess.spawn({
      folder: first.diskPath,
      settings: { "object.store": hosts.bucket.urlOf(CLUSTER_PREFIX), ...own, ...(settings as Record<string, string>) },
      wrapper: [...wrapper, ...first.wrapper],
      executable: options.executable,
      environment: BUCKET_ENVIRONMENT,
    });
    await this.until("the second broker's start", async () => (await first.get("/readyz", 1)).status === 200);
    this.watch.addNeighbour(first);
  }

  get #walBytes(): number {
    const { backlogBytes, spareSeconds, bytesPerSecond } = this.options;
    // Entry headers and the padding of small writes take up to a third more.
    return Math.ceil((1.35 * (backlogBytes + spareSeconds * bytesPerSecond)) / MIB + 16) * MIB;
  }

  /**
   * EBS has one budget for reads and writes, and the kernel has two. So reads get only what the load's writes leave: two thirds of
   * the operations, and the throughput less 1.2 times the load. Writes keep the whole limits. With less, their bursts would be throttled,
   * and the broker would take that rate for the limit of the whole volume.
   */
  async #addVolume(nodeId: number): Promise<void> {
    const { setUp, volume: limits, bytesPerSecond, executable } = this.options;
    if (setUp === "s3") return;
    const volume = new LimitedVolume((setUp === "peer" ? 5 : 1) * this.#walBytes, setUp === "device" ? this.#volumes.get(1) : undefined);
    this.#volumes.set(nodeId, volume);
    await mustRunTool([executable, "wal", "format", volume.path]);
    volume.limit(
      { iops: Math.round((2 * limits.iops) / 3), bytesPerSecond: Math.round(limits.bytesPerSecond - 1.2 * bytesPerSecond) },
      limits,
    );
  }

  #getSettings(nodeId: number): Settings {
    const { setUp, ringBytes, settings } = this.options;
    const [device, bucket] = [`block:${this.#volumes.get(nodeId)?.path}`, this.hosts.bucket.urlOf(REPLICA_PREFIX)];
    const wal = { alone: device, device, peer: `mirror:${device},peer:`, s3: bucket, "mirror-s3": `mirror:${device},${bucket}` }[setUp];
    // Without a device, the backlog must fit into two thirds of the ring. The broker that takes over keeps the small ring.
    const isRingOnly = setUp === "s3" && nodeId === 1;
    return {
      "node.id": `${nodeId}`,
      wal,
      "cluster.brokers": setUp === "alone" ? "one" : "many",
      "ring.capacity.bytes": `${isRingOnly ? Math.ceil((1.5 * this.#walBytes) / MIB) * MIB : ringBytes}`,
      "auto.leader.rebalance.enable": "false",
      ...(setUp === "peer" && { "wal.region.bytes": `${this.#walBytes}` }),
      ...settings,
    };
  }
}

/** The machine's load average of the last minute. */
export function readMachineLoad(): number {
  return Number(readFileSync("/proc/loadavg", "utf8").split(" ")[0]);
}

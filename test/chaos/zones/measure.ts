/** One measurement of `../zones.ts`: a new cluster of three brokers in three zones, under the load of one topic. */
import { availableParallelism } from "node:os";
import { readCpuSeconds, readMachineBusySeconds } from "../../bench/process-usage.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { sumSamples } from "../../support/metric-samples.ts";
import { createTopicRaw, readMetadata } from "../../support/raw-client.ts";
import { type Latencies, LoadClients, type LoadOptions, largestRecordBytes } from "../cluster/load-clients.ts";
import { waitUntil } from "../cluster/stage.ts";
import { type RequestCounts, subtractCounts } from "../hosts/bucket.ts";
import { RELAY_PORTS, type Settings } from "../hosts/host.ts";
import { Hosts, type WalKind, ZONES } from "../hosts/hosts.ts";
import { SteadyGroup } from "./steady-group.ts";

/** Each combination of the zones of owner, producer and consumer has one. */
const PARTITIONS = 27;

export interface TopicLoad {
  readonly configs: Readonly<Record<string, string>>;
  /** `own zone`: all clients are in the topic's `weir.zone`. */
  readonly clients: "everywhere" | "own zone";
  /** The brokers are relays, and may use parcels. */
  readonly isRelayed?: boolean;
  /** Absent: each partition has one producer, and the group is classic. */
  readonly application?: NonNullable<LoadOptions["measured"]>["application"];
}

export interface MeasureOptions {
  readonly wal: WalKind;
  readonly bytesPerSecond: number;
  /** A new broker spends much CPU on compiling its code. */
  readonly warmUpSeconds: number;
  readonly seconds: number;
  readonly settings: Settings;
  /** Also if the WAL needs none. */
  readonly fastBuckets?: boolean;
}

export interface Measurement {
  readonly latencies: Latencies;
  readonly seconds: number;
  /** For each direction between two zones. */
  readonly crossings: readonly { readonly atInterface: number; readonly byWeir: number }[];
  readonly requests: RequestCounts;
  /** Of the three fast buckets together. Undefined: there are none. */
  readonly fastRequests: RequestCounts | undefined;
  readonly brokerCpuSeconds: number;
  /** The busy share of all cores, from 0 to 1. */
  readonly cpuLoad: number;
  readonly findings: readonly string[];
}

export async function measure(topic: TopicLoad, options: MeasureOptions): Promise<Measurement> {
  const relaying = topic.isRelayed === true && { "zone.relay.ports": RELAY_PORTS, "zone.parcels": "true" };
  const settings = { "group.initial.rebalance.delay.ms": "500", ...relaying, ...options.settings };
  await using hosts = await Hosts.create({ ...options, settings, zones: true });
  await hosts.start(ZONES.length);
  await waitUntil("every mirror has a holder", () => hosts.hasHolders());
  await using running = new AsyncDisposableStack();
  const group = running.adopt(await startLoad(hosts, "measured", topic, options), ({ load }) => load.end());
  // A relayed record is on its way for up to half a second.
  const awaitSteady = () =>
    group.awaitSteady(options.bytesPerSecond).catch((error) => {
      throw new Error(`${error.message}; logs: ${hosts.keepLogs(`zones-${options.wal}`)}`);
    });
  await awaitSteady();
  await Bun.sleep(options.warmUpSeconds * 1000);
  const assignment = await awaitSteady();

  const before = await readCounters(hosts, group);
  await Bun.sleep(options.seconds * 1000);
  const after = await readCounters(hosts, group);

  const findings: string[] = [];
  if ((await group.readAssignment().catch(String)) !== assignment) findings.push("the group rebalanced in the measured time");
  const verdict = await group.load.finish({ bytes: Number.POSITIVE_INFINITY, largestRecordBytes });
  findings.push(...verdict.findings, ...verdict.clientErrors);
  if (findings.length > 0) findings.push(`logs: ${hosts.keepLogs(`zones-${options.wal}`)}`);
  const seconds = (after.atMs - before.atMs) / 1000;
  return {
    ...{ latencies: after.latencies, seconds, findings },
    crossings: after.crossings.map(({ atInterface, byWeir }, index) => ({
      atInterface: atInterface - before.crossings[index]!.atInterface,
      byWeir: byWeir - before.crossings[index]!.byWeir,
    })),
    requests: subtractCounts(after.requests, before.requests),
    fastRequests: hosts.fastBuckets.size === 0 ? undefined : subtractCounts(after.fastRequests, before.fastRequests),
    brokerCpuSeconds: after.brokerCpuSeconds - before.brokerCpuSeconds,
    cpuLoad: (after.busySeconds - before.busySeconds) / seconds / availableParallelism(),
  };
}

async function startLoad(hosts: Hosts, name: string, topic: TopicLoad, options: MeasureOptions): Promise<SteadyGroup> {
  using connection = await KafkaConnection.open(await hosts.present[0]!.forward());
  const created = await createTopicRaw(connection, name, { partitions: PARTITIONS, configs: topic.configs });
  if (created.errorCode !== 0) throw new Error(`topic ${name} was refused: ${created.errorMessage}`);
  const { brokers, topics } = await readMetadata(connection, [name]);
  const partitions = (topics[0]?.partitions ?? []).toSorted((one, other) => one.partitionIndex - other.partitionIndex);
  const owners = partitions.map(({ leaderId }) => brokers.find(({ nodeId }) => nodeId === leaderId)?.rack);
  // The partitions of each owner take the producers in turn.
  const writers = owners.map((owner, partition) => owners.slice(0, partition).filter((other) => other === owner).length % ZONES.length);
  const { wrapper, zones } = hosts.zonedLoad;
  const used = Object.entries(zones).filter(([zone]) => topic.clients !== "own zone" || zone === topic.configs["weir.zone"]);
  const load = await LoadClients.start({
    ...{
      bootstrap: hosts.bootstrap,
      wrapper,
      zones: Object.fromEntries(used),
      measured: { topic: name, writers, application: topic.application },
    },
    ...{ partitions: PARTITIONS, rate: options.bytesPerSecond, seed: 1, transactions: false, patient: false },
  });
  const protocol = topic.application?.protocol ?? "classic";
  return new SteadyGroup(hosts, load, { groupId: `${name}-${protocol}`, protocol, members: used.length, partitions: PARTITIONS });
}

/** The pages of metrics are slow to make. So they are asked first, and everything else is read when they have come. */
async function readCounters(hosts: Hosts, group: SteadyGroup) {
  const metrics = (await Promise.all(hosts.present.map((host) => host.get("/metrics")))).map(({ text }) => text).join("\n");
  return {
    atMs: performance.now(),
    crossings: hosts
      .readCrossings()
      .map(({ from, to, bytes }) => ({ atInterface: bytes, byWeir: sumSamples(metrics, "weir_zone_bytes_total", { from, to }) })),
    busySeconds: readMachineBusySeconds(),
    brokerCpuSeconds: hosts.present.flatMap((host) => host.listProcesses()).reduce((sum, pid) => sum + readCpuSeconds(pid), 0),
    latencies: await group.takeLatencies(),
    requests: await hosts.bucket.readCounts(),
    fastRequests: await hosts.readFastCounts(),
  };
}

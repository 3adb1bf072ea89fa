/** Three brokers in three zones under a light load. The seed chooses the WAL, the network, relays, sizes and the clients' tunings. */
import { listMarks, type Mark } from "../../../src/metadata/balance/marks.ts";
import type { SeededRandom } from "../../unit/support/seeded-random.ts";
import { ScriptedHosts } from "../machines/scripted-hosts.ts";
import type { HostAndPort } from "../workloads/sim-routes.ts";
import { KAFKA_PORT } from "../world/broker-launcher.ts";
import type { NetworkLimit } from "../world/network-limits.ts";
import type { SimProcess } from "../world/process.ts";
import { WITH_RELAYS } from "../world/relay-ports.ts";
import { hasDevice, type SimHost, usesFastBuckets, WAL_KINDS, type WalKindName } from "../world/sim-hosts.ts";
import type { Client, Site } from "./client.ts";
import { Consumer, GroupMember, type Reading } from "./consumers.ts";
import { Ledger, TOPIC } from "./ledger.ts";
import { type Offering, Producer, TransactionalProducer } from "./producers.ts";

export const ZONES = ["a", "b", "c"] as const;
const KIBIBYTE = 1024;
const MEBIBYTE = 1024 * KIBIBYTE;
/** Java's `batch.size`. */
const DEFAULTS: Offering = { recordCount: 1, recordBytes: 1_000, everyMs: 500, batchBytes: 16 * KIBIBYTE };
const TRANSACTIONS: Offering = { ...DEFAULTS, recordCount: 3, everyMs: 1_500, batchBytes: MEBIBYTE };
/** Each batch is above the 64 KiB from which a broker draws conclusions about its network. */
const TUNINGS: readonly Offering[] = [
  { recordCount: 8, recordBytes: 10_000, everyMs: 500, batchBytes: 256 * KIBIBYTE },
  { recordCount: 15, recordBytes: 10_000, everyMs: 1_000, batchBytes: 900 * KIBIBYTE },
];
/** The tuned producer's bytes leave its broker so often: to the WAL's side, to the bucket and to four consumers. */
export const COPIES = 6;
/** Six copies of 160 kB/s, and 240 kB/s for all else, are 30 % of the slower one. */
const NETWORK_RATES = [4_000_000, 12_000_000];
/**
 * At 160 kB/s and with the padding of commits, the larger ring holds 30 to 45 s, and the smaller 11 to 17 s. A WAL without a device has
 * two thirds of the ring, and 7 s fill less than 30 % of that.
 */
const MEMORIES = [
  { ringBytes: 8 * MEBIBYTE, uploadIntervalMs: 7_000, lags: { memory: 20_000, device: 35_000, bucket: 55_000 } },
  { ringBytes: 3 * MEBIBYTE, uploadIntervalMs: 30_000, lags: { memory: 4_000, device: 20_000, bucket: 55_000 } },
] as const;
export const LONGEST_LAG_MS = 55_000;

/** A third of the seeds have the recommended kind. */
const KINDS = [...Object.keys(WAL_KINDS), "auto", "auto", "auto"] as readonly WalKindName[];
/** A zone bucket is cheaper for the broker with the tuned producer, and a peer for the others. So replicas change when it pauses or moves. */
const AUTO_SETTINGS = ["zone.price=0.2", "wal.auto.window.ms=60000"];

export interface Day {
  readonly wal: WalKindName;
  readonly hasZoneBuckets: boolean;
  /** Whether there are relays, and whether they may use parcels. */
  readonly relay: "none" | "lanes" | "parcels";
  readonly network: NetworkLimit | undefined;
  readonly memory: (typeof MEMORIES)[number];
  readonly tuning: Offering;
}

export function drawDay(seed: number, random: SeededRandom): Day {
  const wal = KINDS[seed % KINDS.length]!;
  const relay = random.chance(25) ? random.pick(["parcels", "lanes"] as const) : "none";
  return {
    wal,
    hasZoneBuckets: usesFastBuckets(wal) || (relay !== "none" && random.chance(50)),
    relay,
    network: random.chance(50) ? { bytesPerSecond: random.pick(NETWORK_RATES), queueMs: random.pick([20, 50]) } : undefined,
    memory: hasDevice(wal) ? random.pick(MEMORIES) : MEMORIES[0],
    tuning: random.pick(TUNINGS),
  };
}

export class OrdinaryCluster extends ScriptedHosts implements Site {
  readonly day: Day;
  readonly clients: Client[] = [];
  readonly ledgers = Array.from({ length: 5 }, (_, partition) => new Ledger(partition));
  /** Clients do not reach these hosts yet. */
  readonly hidden = new Set<SimHost>();

  constructor(day: Day, seed: number) {
    const { ringBytes, uploadIntervalMs } = day.memory;
    super({
      hosts: ZONES.map((zone, index) => ({ kind: day.wal, zone, nodeId: index + 1 })),
      fastZones: day.hasZoneBuckets ? ZONES : [],
      sizes: {
        ...{ ringBytes, uploadIntervalMs, diskBytes: 96 * MEBIBYTE, uploadSizeBytes: 8 * MEBIBYTE },
        ...{ snapshotEverySlots: 100, checkpointBatches: 1_000, garbageGraceMs: 60_000 },
      },
      settings: [
        "auto.leader.rebalance.enable=true",
        ...(day.relay === "none" ? [] : [WITH_RELAYS, `zone.parcels=${day.relay === "parcels"}`]),
        "message.max.bytes=1048588",
        "request.memory.bytes=16MiB",
        "catch.up.memory.bytes=16MiB",
        "block.cache.bytes=4MiB",
        "merge.interval.ms=3600000",
        "transaction.state.log.num.partitions=2",
        // The number of wanted brokers falls to what the load needs before the first hiccup.
        "scaling.window.ms=20000",
        ...(day.wal === "auto" ? AUTO_SETTINGS : []),
      ],
      seed,
    });
    this.day = day;
    this.network.splitsWrites = false;
    this.faults.storeLatencyMs = 12;
    // The checks allow for one loss. Every upload fills the queue, so a second one would be a hiccup that nobody has drawn.
    if (day.network !== undefined)
      for (const { address } of this.hosts) this.faults.limits.set(address, { ...day.network, losesOnce: true });
    this.createTopic(1, TOPIC, this.ledgers.length);
    if (day.relay !== "none") this.runUntil("all routes exist", () => this.brokers.hasAllRoutes);
  }

  /** A real client asks a broker to which it has a connection. */
  pickBootstrap({ random }: SimProcess): HostAndPort {
    return { host: random.pick(this.hosts.filter((host) => !this.hidden.has(host))).address, port: KAFKA_PORT };
  }

  startClients(random: SeededRandom): void {
    const { relay, tuning, memory } = this.day;
    const pickZone = () => (relay === "none" ? undefined : random.pick(ZONES));
    const read = (name: string, ledger: Ledger, reading: Reading): Consumer => {
      const consumer = new Consumer(this, name, pickZone(), ledger, reading);
      this.clients.push(consumer);
      return consumer;
    };
    const [tuned, transactional, ...plain] = this.ledgers as [Ledger, Ledger, ...Ledger[]];
    for (const ledger of plain) {
      this.clients.push(new Producer(this, `producer-${ledger.partition}`, pickZone(), ledger, DEFAULTS));
      const consumer = read(`consumer-${ledger.partition}`, ledger, { lagMs: 0, source: "memory" });
      if (ledger !== plain[0]) this.clients.push(new GroupMember(this, `group-${ledger.partition}`, consumer));
    }
    read("small-consumer-behind", plain[0]!, { lagMs: memory.lags.device, source: "device" });
    const pickMinBytes = () => random.pick([1, 100_000]);
    this.clients.push(new Producer(this, "tuned-producer", pickZone(), tuned, tuning));
    read("tuned-consumer", tuned, { lagMs: 0, source: "memory", minBytes: pickMinBytes() });
    for (const source of ["memory", "device", "bucket"] as const)
      read(`consumer-from-${source}`, tuned, { lagMs: memory.lags[source], source, minBytes: pickMinBytes() });
    const committedBy = new TransactionalProducer(this, "transactional-producer", pickZone(), transactional, TRANSACTIONS);
    this.clients.push(committedBy);
    read("committed-consumer", transactional, { lagMs: 0, source: "memory", committedBy });
    for (const client of this.clients) client.start();
  }

  listMarks(host: SimHost): readonly Mark[] {
    const registration = this.brokers.tryGetRegistration(host);
    return registration === undefined ? [] : listMarks(this.image, registration);
  }

  /** The highest value that a broker exports. 0: none has the metric at present. */
  readHighest(metric: string): number {
    return Math.max(0, ...this.hosts.map(({ current }) => current?.world.readGauge(metric) ?? 0));
  }

  /** The applications end. New consumers must then find each acknowledged batch. */
  readEverything(): void {
    for (const client of this.clients) client.stop();
    this.faults.limits.clear();
    const readers = this.ledgers.map((ledger) => new Consumer(this, "last-reader", undefined, ledger, { lagMs: 0, source: "bucket" }));
    for (const reader of readers) reader.start();
    this.runUntil("all records are read", () => readers.every(({ hasReadAll }) => hasReadAll));
  }
}

/** What a steady load costs in a month, with Weir and with Kafka. ../README.md explains the model, and `../cost-model.ts` prints it. */
import { findExpressBreakEven } from "../../src/client/admin/zones/zone-bucket-costs.ts";
import { LEAST_SAVING } from "../../src/cluster/sides/replica-choice.ts";
import { ZONE_BUCKET_TIMING } from "../../src/config/zones/zone-buckets.ts";
import { EXPRESS_PRICES, S3_PRICES } from "../../src/objectstore/store-usage.ts";
import { priceReplica, type ZoneBucketPriceFields } from "../../src/protocol/cost-report.ts";

/** Prices are in dollars. A GB is 10^9 bytes. The machines are m6i.xlarge and m6in.xlarge of "Size the network" in docs/scaling.md. */
export const INPUTS = {
  "retention-hours": { value: 168, about: "how long records are kept" },
  "fan-out": { value: 1, about: "how often each record is read" },
  "machine-price": { value: 0.192, about: "of an ordinary machine, for an hour" },
  "machine-cores": { value: 4, about: "of a machine of either type" },
  "brokers-per-machine": { value: 1, about: "Weir's brokers on each machine, whose WAL files share a volume" },
  "machine-network": { value: 195, about: "MB/s that an ordinary machine can send without a burst" },
  "optimized-price": { value: 0.27846, about: "of a network-optimized machine, for an hour" },
  "optimized-network": { value: 781, about: "MB/s that a network-optimized machine can send without a burst" },
  "volume-price": { value: 0.08, about: "of a GB of a volume, for a month" },
  "volume-speed-price": { value: 0.04, about: "of each MB/s of a volume above 125, for a month" },
  "storage-price": { value: S3_PRICES.storage, about: "of a GB in the bucket, for a month" },
  "write-price": { value: S3_PRICES.writes, about: "of 1,000 PUTs" },
  "read-price": { value: S3_PRICES.reads, about: "of 1,000 GETs" },
  "traffic-price": { value: 0.02, about: "of a GB between zones, both ends together" },
  "express-write-price": { value: EXPRESS_PRICES.writes, about: "of 1,000 PUTs to a zone bucket" },
  "express-read-price": { value: EXPRESS_PRICES.reads, about: "of 1,000 GETs from a zone bucket" },
  "express-upload-price": { value: EXPRESS_PRICES.writtenGb, about: "of a GB that is written to a zone bucket" },
  "express-retrieval-price": { value: EXPRESS_PRICES.readGb, about: "of a GB that is read from a zone bucket" },
  "express-traffic-price": { value: EXPRESS_PRICES.crossedGb, about: "of a GB between a zone bucket and another zone; 0 is not verified" },
  "tiered-local-hours": { value: 6, about: "how long Kafka with tiered storage keeps records on its volumes" },
} as const;

export type Inputs = Readonly<Record<keyof typeof INPUTS, number>>;

export const DEFAULT_INPUTS = Object.fromEntries(Object.entries(INPUTS).map(([name, { value }]) => [name, value])) as Inputs;

const HOURS_A_MONTH = 730;
const SECONDS_A_MONTH = HOURS_A_MONTH * 3600;
const ZONES = 3;
/** Clients are spread evenly over the zones, and so are the leaders. */
const CROSSING_SHARE = (ZONES - 1) / ZONES;
/** The use at which `weir_cluster_brokers_wanted` aims. The model applies it to every resource but the size of volumes. */
const TARGET_USE = 0.6;
const INCLUDED_VOLUME_MB_PER_SECOND = 125;
const GB_PER_GIB = 2 ** 30 / 1e9;

/** Half of the default of `broker.capacity`, which does not know the limits of a machine's volumes. */
const BROKER_CAPACITY_MB_PER_SECOND = 250;
/** The defaults of `wal.s3.interval.ms` and `replaced.object.retention.ms`. */
const WAL_PUTS_PER_SECOND = 20;
const REPLACED_HOURS = 24;
/** A broker of a cluster uploads at 16 MiB, at most once a second. The object and its entry in the metadata log are a PUT each. */
const EARLY_UPLOAD = { mb: (16 * 2 ** 20) / 1e6, mostPerSecond: 1, puts: 2 };

/** The default of `zone.parcel.ms`, and the size at which a parcel is closed earlier. */
const PARCELS_PER_SECOND = 10;
const PARCEL_MB = (8 * 2 ** 20) / 1e6;
/** Of clients that stay in their zone: what they send to coordinators, and relayed requests without their records. */
const STRAY_SHARE = 0.005;

/** docs/cost.md: a broker with 1,000 partitions at 1 MB/s. Time drives these requests, so a broker with less load is taken to make as many. */
export const QUIET_BROKER = { writesPerGb: 232, readsPerGb: 6373, gbPerSecond: 0.001, sentPerUploadedByte: 2 };
/** "Measured inputs" in ../README.md: a cold read for Weir, and a catch-up for Kafka. */
export const FETCH_CPU_SECONDS_PER_GB = { weir: 6.4, kafka: 0.28 };
/** "Measured inputs" in ../README.md: three replicas, with batches of 1 MB. */
export const KAFKA_CPU_SECONDS_PER_GB = 8.7;
const KAFKA_REPLICAS = 3;
const KAFKA_VOLUME_FILL = 0.8;

export interface WalKind {
  /** These three are from "Measured inputs" in ../README.md. */
  readonly cpuSecondsPerGb: number;
  readonly putsPerGb: number;
  readonly getsPerGb: number;
  readonly deviceGib: number;
  readonly remoteSide: "none" | "peer" | "bucket" | "express";
}

export const WAL_KINDS = {
  "device alone": { cpuSecondsPerGb: 9.6, putsPerGb: 29, getsPerGb: 56, deviceGib: 4, remoteSide: "none" },
  "mirror with `peer:`": { cpuSecondsPerGb: 20.3, putsPerGb: 30, getsPerGb: 75, deviceGib: 16, remoteSide: "peer" },
  "`s3:`": { cpuSecondsPerGb: 12.6, putsPerGb: 354, getsPerGb: 80, deviceGib: 0, remoteSide: "bucket" },
  "mirror with `s3:`": { cpuSecondsPerGb: 12.6, putsPerGb: 385, getsPerGb: 72, deviceGib: 4, remoteSide: "bucket" },
} as const satisfies Record<string, WalKind>;

/** Not measured. It takes the CPU time of a mirror with `s3:`, and asks of the cluster's bucket what a device alone does. */
export const EXPRESS_MIRROR: WalKind = {
  ...WAL_KINDS["device alone"],
  cpuSecondsPerGb: WAL_KINDS["mirror with `s3:`"].cpuSecondsPerGb,
  deviceGib: 16,
  remoteSide: "express",
};

/**
 * `anywhere`: they talk to the owners in all zones. `relayed`: `zone.relay=all`, and each names its zone. `rack-aware`: producers without
 * keys, and groups that the server assigns, use the partitions of their own zone.
 */
export type Clients = "anywhere" | "relayed" | "rack-aware";

export interface ZoneBucketUsage {
  readonly putsPerSecond: number;
  readonly getsPerSecond: number;
  readonly writtenMbPerSecond: number;
  readonly readMbPerSecond: number;
  /** All reads, and the writes of WALs. */
  readonly crossingMbPerSecond: number;
}

/** What a cluster uses. */
export interface Usage {
  readonly machines: number;
  readonly volumeGb: number;
  /** Written to all volumes together. */
  readonly volumeMbPerSecond: number;
  readonly bucketGb: number;
  readonly putsPerSecond: number;
  readonly getsPerSecond: number;
  readonly crossingMbPerSecond: number;
  /** Only with `express:`. */
  readonly zoneBuckets?: ZoneBucketUsage;
}

export type Dollars = Readonly<Record<"machines" | "volumes" | "bucket" | "requests" | "traffic", number>>;

const gbIn = (hours: number, mbPerSecond: number): number => (mbPerSecond * hours * 3600) / 1000;

/** Each argument is a number of machines that the load would use fully. */
function countMachines(...needs: readonly number[]): number {
  // Rounding errors must not add a machine.
  return Math.max(ZONES, Math.ceil(Math.max(...needs) / TARGET_USE - 1e-9));
}

/** For each produced byte, with `zone.relay=all`. An owner puts a record into one parcel for the readers of all other zones. */
function getRelayShares(fanOut: number): { readonly relayed: number; readonly inParcels: number } {
  return { relayed: CROSSING_SHARE * (1 + fanOut), inParcels: CROSSING_SHARE + 1 - (1 / ZONES) ** fanOut };
}

/** Objects a second that busy brokers write to zone buckets. */
function countFastObjects(brokers: number, mbPerSecond: number): number {
  return Math.max((brokers * 1000) / ZONE_BUCKET_TIMING.intervalMs, (mbPerSecond * 1e6) / ZONE_BUCKET_TIMING.sendBytes);
}

/**
 * Each broker makes its own requests and has its own WAL. A machine and the speed of its volume are paid once. With `express:`, parcels go through the zone buckets too.
 */
export function getWeirUsage(wal: WalKind, mbPerSecond: number, inputs: Inputs, clients: Clients = "anywhere"): Usage {
  const [isRelayed, isExpress] = [clients === "relayed", wal.remoteSide === "express"];
  const fanOut = inputs["fan-out"];
  const { relayed, inParcels } = isRelayed ? getRelayShares(fanOut) : { relayed: 0, inParcels: 0 };
  const gbPerSecond = mbPerSecond / 1000;
  const peerCopies = wal.remoteSide === "peer" ? 1 : 0;
  const sentPerByte = fanOut + inParcels + QUIET_BROKER.sentPerUploadedByte + (wal.remoteSide === "none" ? 0 : 1);
  const machines = countMachines(
    (mbPerSecond * (1 + fanOut / 2 + relayed)) / (BROKER_CAPACITY_MB_PER_SECOND * inputs["brokers-per-machine"]),
    (gbPerSecond * (wal.cpuSecondsPerGb + fanOut * FETCH_CPU_SECONDS_PER_GB.weir)) / inputs["machine-cores"],
    (mbPerSecond * sentPerByte) / inputs["machine-network"],
  );
  const brokers = machines * inputs["brokers-per-machine"];
  const uploadPuts = EARLY_UPLOAD.puts * Math.min(EARLY_UPLOAD.mostPerSecond, mbPerSecond / brokers / EARLY_UPLOAD.mb);
  const leastPuts =
    Math.max(QUIET_BROKER.writesPerGb * QUIET_BROKER.gbPerSecond, uploadPuts) + (wal.remoteSide === "bucket" ? WAL_PUTS_PER_SECOND : 0);
  const leastGets = QUIET_BROKER.readsPerGb * QUIET_BROKER.gbPerSecond;
  const parcels = isRelayed && !isExpress ? Math.max(brokers * PARCELS_PER_SECOND, (mbPerSecond * inParcels) / PARCEL_MB) : 0;
  // A broker relays for one owner in each other zone, and has one relay there. Each of them reads its section.
  const getsPerParcel = (ZONES - 1) * (fanOut > 0 ? 2 : 1);
  const fastParcels = isRelayed ? countFastObjects(brokers, mbPerSecond * inParcels) : 0;
  const zoneBuckets = {
    putsPerSecond: countFastObjects(brokers, mbPerSecond) + fastParcels,
    getsPerSecond: fastParcels * getsPerParcel,
    writtenMbPerSecond: mbPerSecond * (1 + inParcels),
    readMbPerSecond: mbPerSecond * relayed,
    crossingMbPerSecond: mbPerSecond * (1 + relayed),
  };
  return {
    machines,
    volumeGb: brokers * wal.deviceGib * GB_PER_GIB,
    volumeMbPerSecond: wal.deviceGib === 0 ? 0 : mbPerSecond * (1 + peerCopies),
    bucketGb: gbIn(inputs["retention-hours"] + REPLACED_HOURS, mbPerSecond),
    putsPerSecond: Math.max(brokers * leastPuts, gbPerSecond * wal.putsPerGb) + parcels,
    getsPerSecond: Math.max(brokers * leastGets, gbPerSecond * wal.getsPerGb) + parcels * getsPerParcel,
    crossingMbPerSecond: mbPerSecond * ((clients === "anywhere" ? CROSSING_SHARE : STRAY_SHARE) * (1 + fanOut) + peerCopies),
    ...(isExpress && { zoneBuckets }),
  };
}

/**
 * `auto:` with zone buckets. A broker leaves a place only if the other one saves 5 % of the replica's cost, so near the break-even it may
 * be in either. The model then takes the dearer one.
 */
export function getAutoUsage(mbPerSecond: number, inputs: Inputs, clients: Clients = "anywhere"): Usage {
  const onPeers = getWeirUsage(WAL_KINDS["mirror with `peer:`"], mbPerSecond, inputs, clients);
  const inBuckets = getWeirUsage(EXPRESS_MIRROR, mbPerSecond, inputs, clients);
  const priceSecond = ({ machines }: Usage) => {
    const load = { puts: countFastObjects(machines * inputs["brokers-per-machine"], mbPerSecond), bytes: mbPerSecond * 1e6 };
    return priceReplica({ ...load, prices: getZoneBucketPrices(inputs) }, inputs["traffic-price"]);
  };
  const [fromPeers, fromBuckets] = [priceSecond(onPeers), priceSecond(inBuckets)];
  const staysOnPeers = fromPeers.express >= (1 - LEAST_SAVING) * fromPeers.peer;
  const staysInBuckets = fromBuckets.peer >= (1 - LEAST_SAVING) * fromBuckets.express;
  if (staysOnPeers !== staysInBuckets) return staysOnPeers ? onPeers : inBuckets;
  const [ofPeers, ofBuckets] = [onPeers, inBuckets].map((usage) => sumDollars(getDollars(usage, inputs)));
  return ofPeers! > ofBuckets! ? onPeers : inBuckets;
}

/** Consumers fetch from the replica in their own zone. Tiered storage uploads large segments, so its requests are left out. */
export function getKafkaUsage(isTiered: boolean, mbPerSecond: number, inputs: Inputs, hasRackAwareProducers = false): Usage {
  const fanOut = inputs["fan-out"];
  const hours = inputs["retention-hours"];
  const localHours = isTiered ? Math.min(hours, inputs["tiered-local-hours"]) : hours;
  const followers = KAFKA_REPLICAS - 1;
  return {
    machines: countMachines(
      ((mbPerSecond / 1000) * (KAFKA_CPU_SECONDS_PER_GB + fanOut * FETCH_CPU_SECONDS_PER_GB.kafka)) / inputs["machine-cores"],
      (mbPerSecond * (fanOut + followers + (isTiered ? 1 : 0))) / inputs["machine-network"],
    ),
    volumeGb: (KAFKA_REPLICAS * gbIn(localHours, mbPerSecond)) / KAFKA_VOLUME_FILL,
    volumeMbPerSecond: KAFKA_REPLICAS * mbPerSecond,
    bucketGb: isTiered ? gbIn(hours, mbPerSecond) : 0,
    putsPerSecond: 0,
    getsPerSecond: 0,
    crossingMbPerSecond: mbPerSecond * ((hasRackAwareProducers ? STRAY_SHARE : CROSSING_SHARE) + followers),
  };
}

const NO_ZONE_BUCKETS: ZoneBucketUsage = {
  putsPerSecond: 0,
  getsPerSecond: 0,
  writtenMbPerSecond: 0,
  readMbPerSecond: 0,
  crossingMbPerSecond: 0,
};

/** For a month. The requests include what zone buckets bill for their bytes. */
export function getDollars(usage: Usage, inputs: Inputs): Dollars {
  const extraSpeed = Math.max(0, usage.volumeMbPerSecond / TARGET_USE - usage.machines * INCLUDED_VOLUME_MB_PER_SECOND);
  const fast = usage.zoneBuckets ?? NO_ZONE_BUCKETS;
  const monthly = (mbPerSecond: number, price: keyof Inputs): number => gbIn(HOURS_A_MONTH, mbPerSecond) * inputs[price];
  const ofRequests = (perSecond: number, price: keyof Inputs): number => (SECONDS_A_MONTH / 1000) * perSecond * inputs[price];
  return {
    machines: usage.machines * HOURS_A_MONTH * inputs["machine-price"],
    volumes: usage.volumeGb * inputs["volume-price"] + extraSpeed * inputs["volume-speed-price"],
    bucket: usage.bucketGb * inputs["storage-price"],
    requests:
      ofRequests(usage.putsPerSecond, "write-price") +
      ofRequests(usage.getsPerSecond, "read-price") +
      ofRequests(fast.putsPerSecond, "express-write-price") +
      ofRequests(fast.getsPerSecond, "express-read-price") +
      monthly(fast.writtenMbPerSecond, "express-upload-price") +
      monthly(fast.readMbPerSecond, "express-retrieval-price"),
    traffic: monthly(usage.crossingMbPerSecond, "traffic-price") + monthly(fast.crossingMbPerSecond, "express-traffic-price"),
  };
}

const sumDollars = (dollars: Dollars): number => Object.values(dollars).reduce((sum, part) => sum + part);

export const MACHINE_TYPES = ["ordinary", "optimized"] as const;
export type MachineType = (typeof MACHINE_TYPES)[number];

export interface Choice {
  readonly type: MachineType;
  readonly usage: Usage;
  readonly dollars: Dollars;
  readonly totalDollars: number;
}

/** A system on the type with the lowest total. The machines' price alone would mislead, because each broker also pays for requests. */
export function chooseMachines(getUsage: (inputs: Inputs) => Usage, inputs: Inputs, types: readonly MachineType[] = MACHINE_TYPES): Choice {
  const optimized = { ...inputs, "machine-price": inputs["optimized-price"], "machine-network": inputs["optimized-network"] };
  const choices = types.map((type): Choice => {
    const ofType = type === "ordinary" ? inputs : optimized;
    const usage = getUsage(ofType);
    const dollars = getDollars(usage, ofType);
    return { type, usage, dollars, totalDollars: sumDollars(dollars) };
  });
  return choices.reduce((best, choice) => (choice.totalDollars < best.totalDollars ? choice : best));
}

function getZoneBucketPrices(inputs: Inputs): ZoneBucketPriceFields {
  return {
    ...{ writes: inputs["express-write-price"], reads: inputs["express-read-price"], crossedGb: inputs["express-traffic-price"] },
    ...{ writtenGb: inputs["express-upload-price"], readGb: inputs["express-retrieval-price"] },
  };
}

/** The MB/s on a broker from which `express:` costs less than `peer:`. Infinity: from none. */
export function getExpressBreakEven(inputs: Inputs): number {
  return findExpressBreakEven(getZoneBucketPrices(inputs), inputs["traffic-price"], ZONE_BUCKET_TIMING.intervalMs) / 1e6;
}

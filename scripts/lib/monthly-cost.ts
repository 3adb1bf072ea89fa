/** What a steady load costs in a month, with Weir and with Kafka. ../README.md explains the model, and `../cost-model.ts` prints it. */
import { findExpressBreakEven } from "../../src/client/admin/zones/zone-bucket-costs.ts";
import { LEAST_SAVING } from "../../src/cluster/sides/replica-choice.ts";
import { ZONE_BUCKET_TIMING } from "../../src/config/zones/zone-buckets.ts";
import { EXPRESS_PRICES, S3_PRICES } from "../../src/objectstore/store-usage.ts";
import { LEAST_PARCEL_SAVING, priceReplica, type ZoneBucketPriceFields } from "../../src/protocol/cost-report.ts";
import { ZONE_TIMING } from "../../src/zones/parcels/parcel-timing.ts";
import {
  type BucketUsage,
  type Clients,
  countObjects,
  getClientTraffic,
  getLaneTraffic,
  getParcelUsage,
  getRelayShares,
  getReplicaShare,
  getReplicaTraffic,
  getSentShare,
  isStreamCompressed,
  type Load,
  type Timing,
  ZONES,
} from "./zone-traffic.ts";

/** Prices are in dollars. A GB is 10^9 bytes. The machines are m6i.xlarge and m6in.xlarge of "Size the network" in docs/scaling.md. */
export const INPUTS = {
  "retention-hours": { value: 168, about: "how long records are kept" },
  "fan-out": { value: 1, about: "the groups that read each record" },
  "batch-kb": { value: 1, about: "the size of a batch before compression" },
  "batch-ratio": { value: 1.9, about: "how many times one batch shrinks alone; take about 4 for JSON in batches of 16 kB" },
  "stream-ratio": { value: 5.3, about: "how many times batches shrink as one stream" },
  "stored-ratio": { value: 4.3, about: "how many times batches shrink in the blocks that Weir uploads" },
  "producers-compress": { value: 0, about: "1 if producers compress their batches, which then shrink no further" },
  tenants: { value: 0, about: "1 if the cluster has tenants, so that its WAL replicas are not compressed" },
  "machine-price": { value: 0.192, about: "of an ordinary machine, for an hour" },
  "machine-cores": { value: 4, about: "of a machine of either type" },
  "brokers-per-machine": { value: 2, about: "Weir's brokers on each machine, whose WAL files share a volume" },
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
  "express-wal-ms": { value: ZONE_BUCKET_TIMING.intervalMs, about: "the interval of a WAL in a zone bucket" },
  "express-parcel-ms": { value: ZONE_TIMING.intervalMs, about: "the interval of parcels in a zone bucket" },
  "tiered-local-hours": { value: 6, about: "how long Kafka with tiered storage keeps records on its volumes" },
} as const;

export type Inputs = Readonly<Record<keyof typeof INPUTS, number>>;

export const DEFAULT_INPUTS = Object.fromEntries(Object.entries(INPUTS).map(([name, { value }]) => [name, value])) as Inputs;

const HOURS_A_MONTH = 730;
const SECONDS_A_MONTH = HOURS_A_MONTH * 3600;
/** The use at which `weir_cluster_brokers_wanted` aims. The model applies it to every resource but the size of volumes. */
const TARGET_USE = 0.6;
const INCLUDED_VOLUME_MB_PER_SECOND = 125;
const GB_PER_GIB = 2 ** 30 / 1e9;

/** A `broker.capacity` that is set. The default is lower because it guesses the network, which the model has as a limit of its own. */
const BROKER_CAPACITY_MB_PER_SECOND = 250;
/** The defaults of `wal.s3.interval.ms` and `replaced.object.retention.ms`. */
const WAL_PUTS_PER_SECOND = 20;
const REPLACED_HOURS = 24;
/** A broker of a cluster uploads at 16 MiB, at most once a second. The object and its entry in the metadata log are a PUT each. */
const EARLY_UPLOAD = { mb: (16 * 2 ** 20) / 1e6, mostPerSecond: 1, puts: 2 };

/** Parcels in the cluster's bucket: the default of `zone.parcel.ms`, and the size at which one is closed earlier. */
const SLOW_PARCELS: Timing = { intervalMs: 100, sendBytes: 8 * 2 ** 20 };

/** docs/cost.md: a broker with 1,000 partitions at 1 MB/s. Time drives these requests, so a broker with less load is taken to make as many. */
export const QUIET_BROKER = { writesPerGb: 232, readsPerGb: 6373, gbPerSecond: 0.001, sentPerUploadedByte: 2 };
/** "Measured inputs" in ../README.md: a cold read for Weir, and a catch-up for Kafka. */
export const FETCH_CPU_SECONDS_PER_GB = { weir: 4, kafka: 0.28 };
/** "Measured inputs" in ../README.md: three replicas, with batches of 1 MB. */
export const KAFKA_CPU_SECONDS_PER_GB = 8.7;
/** "Measured inputs" in ../README.md: the part of Weir's times that its event loop has. */
export const LOOP_SECONDS_PER_GB = { produced: 1.7, fetched: 1.4 };
/** "Measured inputs" in ../README.md: what a batch costs beside its bytes. Kafka gets the same times. */
export const BATCH_MICROSECONDS = { produced: 24, producedOnLoop: 18, fetched: 14 };
/** To compress and decompress. Weir's event loops do that for streams, and Kafka's leaders for a topic with `compression.type`. */
export const ZSTD_SECONDS_PER_GB = 8;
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
  "device alone": { cpuSecondsPerGb: 5.2, putsPerGb: 29, getsPerGb: 56, deviceGib: 4, remoteSide: "none" },
  "mirror with `peer:`": { cpuSecondsPerGb: 13.2, putsPerGb: 30, getsPerGb: 75, deviceGib: 16, remoteSide: "peer" },
  "`s3:`": { cpuSecondsPerGb: 7.2, putsPerGb: 354, getsPerGb: 80, deviceGib: 0, remoteSide: "bucket" },
  "mirror with `s3:`": { cpuSecondsPerGb: 7.2, putsPerGb: 385, getsPerGb: 72, deviceGib: 4, remoteSide: "bucket" },
} as const satisfies Record<string, WalKind>;

/** Not measured. It takes the CPU time of a mirror with `s3:`, and asks of the cluster's bucket what a device alone does. */
export const EXPRESS_MIRROR: WalKind = {
  ...WAL_KINDS["device alone"],
  cpuSecondsPerGb: WAL_KINDS["mirror with `s3:`"].cpuSecondsPerGb,
  deviceGib: 16,
  remoteSide: "express",
};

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
  /** Only with `express:` and `auto:`. */
  readonly zoneBuckets?: BucketUsage;
}

export type Dollars = Readonly<Record<"machines" | "volumes" | "bucket" | "requests" | "traffic", number>>;

const gbIn = (hours: number, mbPerSecond: number): number => (mbPerSecond * hours * 3600) / 1000;

/** Each argument is a number of machines that the load would use fully. */
function countMachines(...needs: readonly number[]): number {
  // Rounding errors must not add a machine.
  return Math.max(ZONES, Math.ceil(Math.max(...needs) / TARGET_USE - 1e-9));
}

/** `mbPerSecond` is the rate before any compression, here and in all functions below. */
function getLoad(mbPerSecond: number, inputs: Inputs): Load {
  const isCompressed = inputs["producers-compress"] > 0;
  return {
    mbPerSecond: isCompressed ? mbPerSecond / inputs["batch-ratio"] : mbPerSecond,
    batchesPerSecond: (mbPerSecond * 1000) / inputs["batch-kb"],
    groups: inputs["fan-out"],
    streamRatio: isCompressed ? 1 : inputs["stream-ratio"],
    hasTenants: inputs.tenants > 0,
  };
}

const getStoredRatio = (inputs: Inputs): number => (inputs["producers-compress"] > 0 ? 1 : inputs["stored-ratio"]);
const getFastTiming = (intervalMs: number): Timing => ({ intervalMs, sendBytes: ZONE_BUCKET_TIMING.sendBytes });

const NO_REQUESTS: BucketUsage = { putsPerSecond: 0, getsPerSecond: 0, writtenMbPerSecond: 0, readMbPerSecond: 0, crossingMbPerSecond: 0 };

/** A Weir cluster whose brokers have made their choices. */
interface SetUp {
  readonly wal: WalKind;
  readonly clients: Clients;
  /** Parcels go through the zone buckets if there are any. */
  readonly hasZoneBuckets: boolean;
  readonly sendsParcels: boolean;
}

/**
 * The event loops need so much time for compressed bytes that a broker stays below its limit of 80 MB/s for compression. A relay spends
 * as much on a batch as its owner does, and as much on a byte as a read does.
 */
function countWeirMachines({ wal, clients, sendsParcels }: SetUp, mbPerSecond: number, inputs: Inputs): number {
  const load = getLoad(mbPerSecond, inputs);
  const { groups } = load;
  const { served, entering, inParcels } = getRelayShares(load, clients);
  const [inLanes, compressedToPeers] = [sendsParcels ? 0 : entering, wal.remoteSide === "peer" && !load.hasTenants ? 1 : 0];
  const deviceSecondsPerGb = WAL_KINDS["device alone"].cpuSecondsPerGb;
  const zstdSecondsPerGb = isStreamCompressed(load) ? (inLanes + compressedToPeers) * ZSTD_SECONDS_PER_GB : 0;
  const betweenZones = wal.cpuSecondsPerGb - deviceSecondsPerGb + zstdSecondsPerGb + served * LOOP_SECONDS_PER_GB.fetched;
  const countBusy = (producedPerGb: number, fetchedPerGb: number, batchMicroseconds: number): number => {
    // A broker decompresses a producer's batch to validate it, so that time follows the uncompressed bytes.
    const ofBytes = (mbPerSecond * producedPerGb + load.mbPerSecond * (groups * fetchedPerGb + betweenZones)) / 1000;
    const ofBatches = (load.batchesPerSecond * (batchMicroseconds + groups * BATCH_MICROSECONDS.fetched)) / 1e6;
    return ofBytes + ofBatches * (1 + served / (1 + groups));
  };
  const toRemoteSide = { none: 0, peer: getReplicaShare(load), bucket: 1, express: 1 }[wal.remoteSide];
  const toRelays = sendsParcels ? inParcels : inLanes * getSentShare(load);
  const sentPerByte = groups + toRelays + toRemoteSide + QUIET_BROKER.sentPerUploadedByte / getStoredRatio(inputs);
  return countMachines(
    (load.mbPerSecond * (1 + groups / 2 + served)) / (BROKER_CAPACITY_MB_PER_SECOND * inputs["brokers-per-machine"]),
    countBusy(LOOP_SECONDS_PER_GB.produced, LOOP_SECONDS_PER_GB.fetched, BATCH_MICROSECONDS.producedOnLoop) / inputs["brokers-per-machine"],
    countBusy(deviceSecondsPerGb, FETCH_CPU_SECONDS_PER_GB.weir, BATCH_MICROSECONDS.produced) / inputs["machine-cores"],
    (load.mbPerSecond * sentPerByte) / inputs["machine-network"],
  );
}

function getParcels({ clients, hasZoneBuckets }: SetUp, load: Load, brokers: number, inputs: Inputs): BucketUsage {
  const timing = hasZoneBuckets ? getFastTiming(inputs["express-parcel-ms"]) : SLOW_PARCELS;
  return getParcelUsage(load, getRelayShares(load, clients), brokers, timing);
}

/** Each broker makes its own requests and has its own WAL. A machine and the speed of its volume are paid once. */
function getSetUpUsage(setUp: SetUp, mbPerSecond: number, inputs: Inputs): Usage {
  const { wal, clients, hasZoneBuckets, sendsParcels } = setUp;
  const load = getLoad(mbPerSecond, inputs);
  const machines = countWeirMachines(setUp, mbPerSecond, inputs);
  const brokers = machines * inputs["brokers-per-machine"];
  const uploadPuts = EARLY_UPLOAD.puts * Math.min(EARLY_UPLOAD.mostPerSecond, load.mbPerSecond / brokers / EARLY_UPLOAD.mb);
  const leastPuts =
    Math.max(QUIET_BROKER.writesPerGb * QUIET_BROKER.gbPerSecond, uploadPuts) + (wal.remoteSide === "bucket" ? WAL_PUTS_PER_SECOND : 0);
  const leastGets = QUIET_BROKER.readsPerGb * QUIET_BROKER.gbPerSecond;
  const parcels = sendsParcels ? getParcels(setUp, load, brokers, inputs) : NO_REQUESTS;
  const [fast, slow] = hasZoneBuckets ? [parcels, NO_REQUESTS] : [NO_REQUESTS, parcels];
  const [isOnPeers, isExpress] = [wal.remoteSide === "peer", wal.remoteSide === "express"];
  const expressMbPerSecond = isExpress ? load.mbPerSecond : 0;
  const zoneBuckets = {
    ...fast,
    putsPerSecond: fast.putsPerSecond + (isExpress ? countObjects(brokers, load.mbPerSecond, getFastTiming(inputs["express-wal-ms"])) : 0),
    writtenMbPerSecond: fast.writtenMbPerSecond + expressMbPerSecond,
    crossingMbPerSecond: fast.crossingMbPerSecond + expressMbPerSecond,
  };
  const { producers, consumers } = getClientTraffic(load, clients);
  const lanes = getLaneTraffic(load, getRelayShares(load, clients), !sendsParcels);
  return {
    machines,
    volumeGb: brokers * wal.deviceGib * GB_PER_GIB,
    volumeMbPerSecond: wal.deviceGib === 0 ? 0 : load.mbPerSecond * (isOnPeers ? 2 : 1),
    bucketGb: gbIn(inputs["retention-hours"] + REPLACED_HOURS, load.mbPerSecond / getStoredRatio(inputs)),
    putsPerSecond: Math.max(brokers * leastPuts, (load.mbPerSecond / 1000) * wal.putsPerGb) + slow.putsPerSecond,
    getsPerSecond: Math.max(brokers * leastGets, (load.mbPerSecond / 1000) * wal.getsPerGb) + slow.getsPerSecond,
    crossingMbPerSecond: producers + consumers + lanes + (isOnPeers ? getReplicaTraffic(load, brokers) : 0),
    ...(hasZoneBuckets && { zoneBuckets }),
  };
}

/** One of two things that brokers choose between, and whether brokers that have it would keep it. */
type Option = readonly [usage: Usage, isKept: boolean];

/** Near a break-even, brokers keep whichever option they have. The model then takes the dearer one. */
function settle([first, keepsFirst]: Option, [second, keepsSecond]: Option, inputs: Inputs): Usage {
  if (keepsFirst !== keepsSecond) return keepsFirst ? first : second;
  return sumDollars(getDollars(first, inputs)) > sumDollars(getDollars(second, inputs)) ? first : second;
}

const NO_USAGE: Usage = {
  machines: 0,
  volumeGb: 0,
  volumeMbPerSecond: 0,
  bucketGb: 0,
  putsPerSecond: 0,
  getsPerSecond: 0,
  crossingMbPerSecond: 0,
};

/** Relays send their records over the lanes or in parcels, as a broker would choose. */
function chooseWay(given: Omit<SetUp, "sendsParcels">, mbPerSecond: number, inputs: Inputs, allowsParcels: boolean): Usage {
  const overLanes = getSetUpUsage({ ...given, sendsParcels: false }, mbPerSecond, inputs);
  if (given.clients !== "relayed" || !allowsParcels) return overLanes;
  const setUp = { ...given, sendsParcels: true };
  const inParcels = getSetUpUsage(setUp, mbPerSecond, inputs);
  const load = getLoad(mbPerSecond, inputs);
  const price = (part: Partial<Usage>): number => sumDollars(getDollars({ ...NO_USAGE, ...part }, inputs));
  const priceParcels = ({ machines }: Usage): number => {
    const parcels = getParcels(setUp, load, machines * inputs["brokers-per-machine"], inputs);
    const { putsPerSecond, getsPerSecond } = parcels;
    return price(given.hasZoneBuckets ? { zoneBuckets: parcels } : { putsPerSecond, getsPerSecond });
  };
  const ofLanes = price({ crossingMbPerSecond: getLaneTraffic(load, getRelayShares(load, given.clients), true) });
  const keepsLanes = priceParcels(overLanes) >= (1 - LEAST_PARCEL_SAVING) * ofLanes;
  return settle([overLanes, keepsLanes], [inParcels, priceParcels(inParcels) <= ofLanes], inputs);
}

/** A fixed kind of WAL. Only `express:` has zone buckets. */
export function getWeirUsage(
  wal: WalKind,
  mbPerSecond: number,
  inputs: Inputs,
  clients: Clients = "anywhere",
  allowsParcels = true,
): Usage {
  return chooseWay({ wal, clients, hasZoneBuckets: wal.remoteSide === "express" }, mbPerSecond, inputs, allowsParcels);
}

/** `auto:` with zone buckets. A broker leaves a place only if the other one saves 5 % of the replica's cost. */
export function getAutoUsage(mbPerSecond: number, inputs: Inputs, clients: Clients = "anywhere", allowsParcels = true): Usage {
  const load = getLoad(mbPerSecond, inputs);
  const onPeers = chooseWay({ wal: WAL_KINDS["mirror with `peer:`"], clients, hasZoneBuckets: true }, mbPerSecond, inputs, allowsParcels);
  const inBuckets = getWeirUsage(EXPRESS_MIRROR, mbPerSecond, inputs, clients, allowsParcels);
  const priceSecond = ({ machines }: Usage) => {
    const brokers = machines * inputs["brokers-per-machine"];
    const puts = countObjects(brokers, load.mbPerSecond, getFastTiming(inputs["express-wal-ms"]));
    const sentShare = getReplicaTraffic(load, brokers) / load.mbPerSecond;
    return priceReplica({ puts, bytes: load.mbPerSecond * 1e6, prices: getZoneBucketPrices(inputs) }, inputs["traffic-price"] * sentShare);
  };
  const [fromPeers, fromBuckets] = [priceSecond(onPeers), priceSecond(inBuckets)];
  const staysOnPeers = fromPeers.express >= (1 - LEAST_SAVING) * fromPeers.peer;
  const staysInBuckets = fromBuckets.peer >= (1 - LEAST_SAVING) * fromBuckets.express;
  return settle([onPeers, staysOnPeers], [inBuckets, staysInBuckets], inputs);
}

/** The set-up of docs/production.md: relays without parcels, and no zone buckets, so `auto:` keeps its replicas on peers. */
export const getRecommendedUsage = (mbPerSecond: number, inputs: Inputs): Usage =>
  getWeirUsage(WAL_KINDS["mirror with `peer:`"], mbPerSecond, inputs, "relayed", false);

export type Crossing = Readonly<Record<"producers" | "brokers" | "consumers" | "total", number>>;

/** The bytes that cross zones for each byte that producers send to three brokers with `auto:`. Compare it with a measurement. */
export function getCrossingPerByte(clients: Clients, groups: number, inputs: Inputs, mbPerSecond = 1): Crossing {
  const small = { ...inputs, "fan-out": groups, "brokers-per-machine": 1 };
  const load = getLoad(mbPerSecond, small);
  const ofClients = getClientTraffic(load, clients);
  const [producers, consumers] = [ofClients.producers / load.mbPerSecond, ofClients.consumers / load.mbPerSecond];
  const total = getAutoUsage(mbPerSecond, small, clients).crossingMbPerSecond / load.mbPerSecond;
  return { producers, brokers: total - producers - consumers, consumers, total };
}

export interface KafkaSetUp {
  readonly isTiered?: boolean;
  readonly hasRackAwareProducers?: boolean;
  /** `compression.type` is set on the topic, so the leader compresses each batch alone. */
  readonly compressesTopic?: boolean;
}

/** Consumers fetch from the replica in their own zone. Tiered storage uploads large segments, so its requests are left out. */
export function getKafkaUsage(setUp: KafkaSetUp, mbPerSecond: number, inputs: Inputs): Usage {
  const { isTiered = false, hasRackAwareProducers = false } = setUp;
  const load = getLoad(mbPerSecond, inputs);
  const compresses = setUp.compressesTopic === true && inputs["producers-compress"] === 0;
  const storedMbPerSecond = compresses ? mbPerSecond / inputs["batch-ratio"] : load.mbPerSecond;
  const hours = inputs["retention-hours"];
  const localHours = isTiered ? Math.min(hours, inputs["tiered-local-hours"]) : hours;
  const followers = KAFKA_REPLICAS - 1;
  const ofBytes = (storedMbPerSecond / 1000) * (KAFKA_CPU_SECONDS_PER_GB + load.groups * FETCH_CPU_SECONDS_PER_GB.kafka);
  const ofBatches = (load.batchesPerSecond * (BATCH_MICROSECONDS.produced + (load.groups + followers) * BATCH_MICROSECONDS.fetched)) / 1e6;
  const ofCompression = compresses ? (mbPerSecond / 1000) * ZSTD_SECONDS_PER_GB : 0;
  const { producers } = getClientTraffic(load, hasRackAwareProducers ? "rack-aware" : "anywhere");
  return {
    machines: countMachines(
      (ofBytes + ofBatches + ofCompression) / inputs["machine-cores"],
      (storedMbPerSecond * (load.groups + followers + (isTiered ? 1 : 0))) / inputs["machine-network"],
    ),
    volumeGb: (KAFKA_REPLICAS * gbIn(localHours, storedMbPerSecond)) / KAFKA_VOLUME_FILL,
    volumeMbPerSecond: KAFKA_REPLICAS * storedMbPerSecond,
    bucketGb: isTiered ? gbIn(hours, storedMbPerSecond) : 0,
    putsPerSecond: 0,
    getsPerSecond: 0,
    crossingMbPerSecond: producers + followers * storedMbPerSecond,
  };
}

/** For a month. The requests include what zone buckets bill for their bytes. */
export function getDollars(usage: Usage, inputs: Inputs): Dollars {
  const extraSpeed = Math.max(0, usage.volumeMbPerSecond / TARGET_USE - usage.machines * INCLUDED_VOLUME_MB_PER_SECOND);
  const fast = usage.zoneBuckets ?? NO_REQUESTS;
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

/** Kafka with tiered storage. It has `compression.type` on the topic where that is cheaper, because that needs no change of clients. */
export function chooseKafka(mbPerSecond: number, inputs: Inputs, types?: readonly MachineType[]): Choice {
  const [plain, compressed] = [false, true].map((compressesTopic) =>
    chooseMachines((each) => getKafkaUsage({ isTiered: true, compressesTopic }, mbPerSecond, each), inputs, types),
  );
  return compressed!.totalDollars < plain!.totalDollars ? compressed! : plain!;
}

function getZoneBucketPrices(inputs: Inputs): ZoneBucketPriceFields {
  return {
    ...{ writes: inputs["express-write-price"], reads: inputs["express-read-price"], crossedGb: inputs["express-traffic-price"] },
    ...{ writtenGb: inputs["express-upload-price"], readGb: inputs["express-retrieval-price"] },
  };
}

/** The MB/s that a broker receives from which `express:` costs less than `peer:`. Infinity: from none. */
export function getExpressBreakEven(inputs: Inputs): number {
  const peerPrice = inputs["traffic-price"] * getReplicaShare(getLoad(1, inputs));
  return findExpressBreakEven(getZoneBucketPrices(inputs), peerPrice, inputs["express-wal-ms"]) / 1e6;
}

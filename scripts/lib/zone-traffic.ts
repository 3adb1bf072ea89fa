/** The bytes that a load sends between three zones, and the parcels that can replace them. `monthly-cost.ts` prices both. */
import { LEAST_STREAM_RATIO } from "../../src/zones/compression/compressed-connection.ts";

export const ZONES = 3;
/** Clients are spread evenly over the zones, and so are the leaders. */
const CROSSING_SHARE = (ZONES - 1) / ZONES;
/** Of clients that stay in their zone: what they send to coordinators. */
const STRAY_SHARE = 0.005;
/** Decision 16. At a higher rate of batches, several of them share a write. */
const WAL_WRITES_PER_SECOND = 800;

/** The bytes that cross beside the records, in both directions together. "Measured inputs" in ../README.md has their source. */
export const OVERHEAD_BYTES = { producedBatch: 65, fetchedBatch: 140, replicaWrite: 110, relayedBatch: 40 };

/**
 * `anywhere`: they talk to the owners in all zones. `relayed`: brokers have relays, and know each client's zone. `rack-aware`: producers without
 * keys, and groups that the server assigns, use the partitions of their own zone.
 */
export type Clients = "anywhere" | "relayed" | "rack-aware";

/** What producers send to a cluster. */
export interface Load {
  /** After the producers' own compression. */
  readonly mbPerSecond: number;
  readonly batchesPerSecond: number;
  /** Each group reads every record. */
  readonly groups: number;
  /** How many times these bytes shrink as one zstd stream. */
  readonly streamRatio: number;
  /** With tenants, WAL replicas are not compressed. Lanes still are. */
  readonly hasTenants: boolean;
}

export const isStreamCompressed = (load: Load): boolean => load.streamRatio >= LEAST_STREAM_RATIO;

/** The share of its records' bytes that a stream between zones sends. */
export const getSentShare = (load: Load): number => (isStreamCompressed(load) ? 1 / load.streamRatio : 1);

export const getReplicaShare = (load: Load): number => (load.hasTenants ? 1 : getSentShare(load));

/** In MB/s, between clients and brokers of different zones. */
export function getClientTraffic(load: Load, clients: Clients): { readonly producers: number; readonly consumers: number } {
  const cross = (overheadBytes: number): number =>
    clients === "anywhere"
      ? CROSSING_SHARE * (load.mbPerSecond + (load.batchesPerSecond * overheadBytes) / 1e6)
      : STRAY_SHARE * load.mbPerSecond;
  return { producers: cross(OVERHEAD_BYTES.producedBatch), consumers: load.groups * cross(OVERHEAD_BYTES.fetchedBatch) };
}

/** In MB/s, of the WAL replicas on peers. */
export function getReplicaTraffic(load: Load, brokers: number): number {
  const writes = Math.min(load.batchesPerSecond, brokers * WAL_WRITES_PER_SECOND);
  return load.mbPerSecond * getReplicaShare(load) + (writes * OVERHEAD_BYTES.replicaWrite) / 1e6;
}

/** How often each produced byte takes a step. */
export interface RelayShares {
  /** A relay receives it from a producer, or sends it to a consumer. */
  readonly served: number;
  /** It enters another zone. A fetched record enters a zone once, however many groups read it there. */
  readonly entering: number;
  /** It is written to a parcel. An owner puts a record into one parcel for the readers of all other zones. */
  readonly inParcels: number;
}

/** The groups read a partition in as many different zones as possible, which is the dearest case. */
export function getRelayShares({ groups }: Load, clients: Clients): RelayShares {
  if (clients !== "relayed") return { served: 0, entering: 0, inParcels: 0 };
  const remoteReaders = CROSSING_SHARE * groups;
  return {
    served: CROSSING_SHARE + remoteReaders,
    entering: CROSSING_SHARE + Math.min(remoteReaders, ZONES - 1),
    inParcels: CROSSING_SHARE + Math.min(remoteReaders, 1),
  };
}

/** In MB/s, on the lanes. If the records travel in parcels, their requests still cross. */
export function getLaneTraffic(load: Load, { entering }: RelayShares, hasRecords: boolean): number {
  const records = hasRecords ? load.mbPerSecond * getSentShare(load) : 0;
  return entering * (records + (load.batchesPerSecond * OVERHEAD_BYTES.relayedBatch) / 1e6);
}

/** When a busy broker closes a WAL object or a parcel. */
export interface Timing {
  readonly intervalMs: number;
  readonly sendBytes: number;
}

/** Objects a second, of all brokers together. */
export function countObjects(brokers: number, mbPerSecond: number, { intervalMs, sendBytes }: Timing): number {
  return Math.max((brokers * 1000) / intervalMs, (mbPerSecond * 1e6) / sendBytes);
}

export interface BucketUsage {
  readonly putsPerSecond: number;
  readonly getsPerSecond: number;
  readonly writtenMbPerSecond: number;
  readonly readMbPerSecond: number;
  /** Between a zone bucket and another zone: all reads, and the writes of WALs. */
  readonly crossingMbPerSecond: number;
}

/** Parcels are not compressed. */
export function getParcelUsage(load: Load, shares: RelayShares, brokers: number, timing: Timing): BucketUsage {
  const [written, read] = [load.mbPerSecond * shares.inParcels, load.mbPerSecond * shares.entering];
  const parcels = countObjects(brokers, written, timing);
  // A broker relays for one owner in each other zone, and has one relay there. Each of them reads its section.
  const getsPerParcel = (ZONES - 1) * (load.groups > 0 ? 2 : 1);
  return {
    putsPerSecond: parcels,
    getsPerSecond: parcels * getsPerParcel,
    writtenMbPerSecond: written,
    readMbPerSecond: read,
    crossingMbPerSecond: read,
  };
}

/**
 * A broker's world in the simulation: main's wire-up with only clock, random, object store, WAL device, transport and jobs exchanged (and what has no effect
 * on what is served: logger, metrics). The extra properties are options that the wire-up passes through to the parts it builds, as any world may set them.
 */

import type { Jobs } from "../../../src/base/jobs.ts";
import type { World } from "../../../src/broker/world.ts";
import type { Config } from "../../../src/config/config.ts";
import { loadConfig } from "../../../src/config/load-config.ts";
import { NO_FILES } from "../../../src/config/sources/config-files.ts";
import { Bandwidth, type Priority } from "../../../src/flow/network/bandwidth.ts";
import type { Evacuators } from "../../../src/machine/evacuator-process.ts";
import type { Neighbours } from "../../../src/machine/neighbours.ts";
import { loadAddon } from "../../../src/native/load-addon.ts";
import { CheckedClock } from "../../../src/objectstore/checked-clock.ts";
import type { MemoryStore } from "../../../src/objectstore/memory-store.ts";
import type { ObjectStore } from "../../../src/objectstore/object-store.ts";
import { RetryingStore } from "../../../src/objectstore/retrying-store.ts";
import { ScheduledStore } from "../../../src/objectstore/scheduled-store.ts";
import { ScopedStore } from "../../../src/objectstore/scoped-store.ts";
import { StoreUsage } from "../../../src/objectstore/store-usage.ts";
import { openPeers } from "../../../src/peer/open-peers.ts";
import { decompress } from "../../../src/protocol/compression.ts";
import { POISON_BYTE } from "../../../src/storage/ring/memory-ring.ts";
import { MemoryWalDevice } from "../../../src/storage/wal/memory-wal-device.ts";
import { CLUSTER_STORE } from "../../../src/storage/wal/sides/wal-side.ts";
import type { LogFields, Logger } from "../../../src/telemetry/telemetry.ts";
import { NO_ROUTES } from "../../support/no-routes.ts";
import { blockCodecs } from "../../unit/protocol/block-codecs.ts";
import { makeInProcessDecoder, startInProcessChecker } from "../../unit/support/in-process-decoder.ts";
import { startInProcessWorker } from "../../unit/support/in-process-worker.ts";
import { NO_METRICS } from "../../unit/support/recording-telemetry.ts";
import { tableCrc32c } from "../../unit/support/table-crc32c.ts";
import { makeBlockJobs, makeTestJobs, type Schedule } from "../../unit/support/test-jobs.ts";
import { COPYING_CODEC } from "../../unit/zones/compression/copying-codec.ts";
import { useCrc } from "../workloads/sim-batch.ts";
import type { FastBucket } from "./fast-bucket.ts";
import type { Faults } from "./faults.ts";
import type { SimProcess } from "./process.ts";
import type { SimDisk, SimWalDevice } from "./sim-disk.ts";
import { openForReading } from "./sim-disk-reader.ts";
import type { SimNetwork } from "./sim-network.ts";
import { SimPeerTransport } from "./sim-peer-transport.ts";
import { exposePieces } from "./sim-pieces.ts";
import { SimStore, TABLES_FOLDER } from "./sim-store.ts";

const POISON = Buffer.alloc(64, POISON_BYTE);
/** Compression is slow, and the processor is used up in every second period. So uploads yield, and merging catches up. */
const JOB_CPU_MS = 400;
const JOB_MS = 2;
/** Long enough for producers to overwrite the ring meanwhile. */
const SLOW_JOB_MS = 200;
const SLOW_JOB_ONE_IN = 100;
const PERIOD_MS = 10_000;
const getUsedMs = (nowMs: number): number => Math.floor(nowMs / (2 * PERIOD_MS)) * PERIOD_MS + Math.min(nowMs % (2 * PERIOD_MS), PERIOD_MS);

/** How this run's brokers are sized: small, so that rings and volumes lap and snapshots are taken within minutes. */
export interface Sizes {
  /** Of a second listener, with SASL. */
  readonly loginPort?: number;
  readonly ringBytes: number;
  readonly diskBytes: number;
  readonly uploadIntervalMs: number;
  readonly uploadSizeBytes: number;
  readonly snapshotEverySlots: number;
  readonly garbageGraceMs: number;
  /** Batches between a partition's checkpoints. */
  readonly checkpointBatches: number;
  /** Logs of coordinators above it are rewritten. Default: the server's, which no run comes near. */
  readonly rewriteAboveBytes?: number;
  /** Members of each page. Default: the server's. */
  readonly pageWidth?: number;
  /** As in `World`. */
  readonly tableSweepMs?: number;
  readonly tableKeptMs?: number;
  /** Smaller limits for backlogs, as in `WalOrderOptions`, `World` and `BucketReaderOptions`. Default: the server's. */
  readonly backlog?: { readonly fewBatches?: number; readonly maxWalEntries?: number; readonly sideCacheBytes?: number };
  /** The broker's limits on client state and on the batches in its WAL follow from it. Default: 1 GiB. */
  readonly memoryLimitBytes?: number;
  /** Each node of `SimNodes` is in the zone of its id: `zone-1` and so on. */
  readonly hasZones?: boolean;
  /** More of the broker's configuration, `key=value`. */
  readonly settings?: readonly string[];
}

export interface WorldParts {
  readonly process: SimProcess;
  readonly bucket: MemoryStore;
  readonly fastBuckets?: readonly FastBucket[];
  /** Every other bucket that a side names. */
  readonly secondBucket?: MemoryStore | undefined;
  /** Undefined: the local part of the WAL is memory. */
  readonly disk: SimDisk | undefined;
  readonly network: SimNetwork;
  readonly faults: Faults;
  readonly sizes: Sizes;
  readonly onEvent: (level: string, event: string, message: string, fields: LogFields) => void;
  /** Called with what the broker adds to `weir_relay_bytes_total`. The way is "Produce parcel", for example. */
  readonly onRelayed?: (way: string, bytes: number) => void;
  /** Default: the process is alone with its volume. */
  readonly machine?: SimMachine;
}

/** What brokers of one machine see of each other. */
export interface SimMachine {
  readonly machineId: string;
  /** As `MemberInfo.walPlace`. */
  readonly walPlace: string;
  findDisk(walPath: string): SimDisk;
  readonly neighbours: Neighbours;
  /** By default every evacuation fails. */
  readonly evacuators?: Evacuators;
}

const ALONE: Neighbours = {
  isNear: () => false,
  readCondition: () => "unknown",
  countSwitches: () => 0,
  kill: () => {},
};

const NO_EVACUATORS: Evacuators = { standBy: () => {}, evacuate: async () => 1 };

export interface SimWorld extends World {
  readonly poisonReused: true;
  readonly poisonReleased: true;
  readonly snapshotEverySlots: number;
  readonly garbageGraceMs: number;
  readonly checkpointBatches: number;
  readonly loadedStateBytes: number | undefined;
  readonly rewriteAboveBytes: number | undefined;
  /** What of the WAL is neither committed nor free, as the broker's metrics say; undefined before it has opened one. */
  getUsedWalBlocks(): number | undefined;
  /** Of a metric that is read when it is scraped, summed over its labels. Undefined: the broker has no such metric. */
  readGauge(name: string): number | undefined;
  /** The device that the broker opened. */
  getDevice(): SimWalDevice | undefined;
}

const native = tryLoadNative();

function tryLoadNative(): Pick<World, "crc32c" | "blockCodecs" | "streamCodec"> {
  try {
    const addon = loadAddon();
    useCrc(addon.crc32c);
    return { crc32c: addon.crc32c, blockCodecs: addon, streamCodec: addon };
  } catch {
    return { crc32c: tableCrc32c, blockCodecs, streamCodec: COPYING_CODEC };
  }
}

export function makeSimWorld(parts: WorldParts): SimWorld {
  const { process, bucket, secondBucket = bucket, disk, network, faults, sizes, machine } = parts;
  let device: SimWalDevice | undefined;
  /** By name, and then by labels. */
  const gauges = new Map<string, Map<string, () => number>>();
  const readGauge = (name: string): number | undefined =>
    gauges
      .get(name)
      ?.values()
      .reduce((sum, read) => sum + read(), 0);
  // Each start of a process has its own fingerprint.
  const makePeerTransport = () => new SimPeerTransport(network.transportOf(process), process.number.toString(16), process.clock);
  const schemaDecoder = makeInProcessDecoder();
  process.getHostOffsetMs = () => faults.clockOffsetsMs.get(process.host) ?? 0;
  const clock = new CheckedClock(process.clock);
  const openBucket = (): SimStore => Object.assign(new SimStore(bucket, process, faults), { onStoreTime: clock.noteStoreTime });
  const bandwidth = new Bandwidth(process.clock);
  const decorate = (store: ObjectStore, priority: Priority): ObjectStore =>
    new ScheduledStore(new RetryingStore(store, process.clock, process.random), bandwidth, priority);
  return {
    bandwidth,
    version: "0.1.0-sim",
    commit: "simulated",
    clock,
    random: process.random,
    jobs: makeSimJobs(process),
    transport: network.transportOf(process),
    secrets: { environment: {}, files: NO_FILES },
    sendHttp: () => Promise.reject(new Error("the simulation has no web")),
    getGssapi: () => {
      throw new Error("the simulator has no Kerberos");
    },
    askWeb: async () => {
      throw new Error("the simulation has no web");
    },
    logger: new SimLogger(parts.onEvent),
    metrics: {
      ...NO_METRICS,
      observedGauge: (name, _help, read, labels) => {
        gauges.set(name, (gauges.get(name) ?? new Map()).set(JSON.stringify(labels), read));
      },
      observedSeries: (name, _help, _labelNames, read) => {
        gauges.set(name, new Map([["", () => [...read()].reduce((sum, { value }) => sum + value, 0)]]));
      },
      counter: (name, help, labels) => {
        if (name !== "weir_relay_bytes_total") return NO_METRICS.counter(name, help);
        const way = `${labels?.api} ${labels?.way}`;
        return { add: (bytes) => parts.onRelayed?.(way, bytes) };
      },
    },
    crc32c: native.crc32c,
    blockCodecs: native.blockCodecs,
    streamCodec: native.streamCodec,
    // Smaller than configured: the configuration allows no ring that laps within minutes.
    allocateRing: () => makeRing(process, faults, sizes.ringBytes),
    populateRing: () => {},
    openObjectStore: async () => decorate(openBucket(), "metadata"),
    openSideStore: async (store) => {
      const isOwn = store === CLUSTER_STORE;
      const other = parts.fastBuckets?.find((fast) => fast.store === store) ?? secondBucket;
      return decorate(new SimStore(isOwn ? bucket : other, process, faults, isOwn), "wal");
    },
    s3Access: {},
    openTableStore: async () => decorate(new ScopedStore(openBucket(), TABLES_FOLDER), "background"),
    hasWal: () => disk !== undefined,
    openWalDevice: async (existing, options) => {
      if (existing === undefined && disk === undefined) return new MemoryWalDevice(sizes.diskBytes);
      const chosen = existing === undefined || existing.kind === "memory" ? disk : machine?.findDisk(existing.path);
      if (chosen === undefined) throw new Error("there is no other volume");
      if (options?.isReadOnly === true) return openForReading(chosen, process, faults);
      device = chosen.open(process, faults);
      return device;
    },
    getUsedWalBlocks: () => readGauge("weir_wal_used_blocks"),
    readGauge,
    getDevice: () => device,
    restoreCommand: "weir restore",
    storeUsage: new StoreUsage(),
    describeProcess: () => ({
      machineId: machine?.machineId ?? "sim",
      walPlace: machine?.walPlace ?? "memory:",
      processId: process.number,
      processStart: "",
    }),
    neighbours: machine?.neighbours ?? ALONE,
    evacuators: machine?.evacuators ?? NO_EVACUATORS,
    getSchemaDecoder: () => schemaDecoder,
    startChecker: (listener) =>
      startInProcessChecker(listener, (codec, bytes, start, end, maxBytes) =>
        decompress(codec, bytes.subarray(start, end), maxBytes, native.blockCodecs),
      ),
    startTableWorker: (listener) =>
      startInProcessWorker(listener, { post: (work) => process.post(process.random.nextFloat() * 3, "job", work) }),
    processor: {
      readCores: () => 1,
      readBusyMs: () => 0,
      readUsedMs: () => getUsedMs(process.clock.monotonicMs()),
      readIdleMs: () => Number.NaN,
    },
    routes: NO_ROUTES,
    findCloud: () => undefined,
    findNetworkFileSystem: async () => undefined,
    makePeerTransport,
    openPeers: async (config) =>
      exposePieces(
        openPeers(config, {
          clock: process.clock,
          random: process.random,
          logger: new SimLogger(parts.onEvent),
          metrics: NO_METRICS,
          onBug: (error) => process.bug(error),
          transport: makePeerTransport(),
        }),
        faults,
      ),
    startHttpServer: undefined,
    renderMetrics: async () => [],
    metricsContentType: "text/plain",
    onBug: (error) => process.bug(error),
    poisonReused: true,
    poisonReleased: true,
    snapshotEverySlots: sizes.snapshotEverySlots,
    garbageGraceMs: sizes.garbageGraceMs,
    checkpointBatches: sizes.checkpointBatches,
    // No run has many producers. In some, evacuations treat every producer state as too large to load.
    loadedStateBytes: sizes.checkpointBatches <= 20 ? 0 : undefined,
    rewriteAboveBytes: sizes.rewriteAboveBytes,
    pageWidth: sizes.pageWidth,
    tableSweepMs: sizes.tableSweepMs,
    tableKeptMs: sizes.tableKeptMs,
    ...sizes.backlog,
  };
}

export function getReplacedRetentionMs({ garbageGraceMs, pageWidth }: Sizes): number {
  // Two passes of the collector go by until it deletes a member of a page that it has just written.
  return (pageWidth === undefined ? 2 : 4) * garbageGraceMs;
}

/** `settings`: of this broker alone. */
export function makeSimConfig(
  host: string,
  port: number,
  nodeId: number | undefined,
  sizes: Sizes,
  settings: readonly string[] = [],
): Config {
  const overrides = [
    ...(nodeId === undefined ? [] : [`node.id=${nodeId}`]),
    `listeners=PLAINTEXT://${host}:${port}${sizes.loginPort === undefined ? "" : `,SASL_PLAINTEXT://${host}:${sizes.loginPort}`}`,
    "http.listener=",
    "wal=memory:",
    "object.store=memory:",
    "message.max.bytes=65536",
    "ring.capacity.bytes=16MiB",
    "request.memory.bytes=1MiB",
    "block.cache.bytes=2097152",
    "catch.up.memory.bytes=4MiB",
    `upload.size.bytes=${sizes.uploadSizeBytes}`,
    `upload.interval.ms=${sizes.uploadIntervalMs}`,
    // With a look sixty times in each interval, and two small objects are enough at one of them.
    `merge.interval.ms=${2 * sizes.uploadIntervalMs}`,
    "deleted.topic.retention.ms=0",
    `replaced.object.retention.ms=${getReplacedRetentionMs(sizes)}`,
    "group.initial.rebalance.delay.ms=200",
    "offsets.topic.num.partitions=2",
    ...(sizes.settings ?? []),
    ...settings,
  ];
  const { memoryLimitBytes = 1024 ** 3 } = sizes;
  return loadConfig({ environment: {}, overrides, inMemory: false, memoryLimitBytes, hostName: host }).config;
}

/** The ring overwrites what it gives out again (`poisonReused`); whether it did is seen when its process dies. */
function makeRing(process: SimProcess, faults: Faults, lengthBytes: number): Uint8Array {
  const ring = Buffer.alloc(lengthBytes);
  process.deathListeners.add(() => {
    if (ring.includes(POISON)) faults.strikes.hit("memory.poisoned");
  });
  return ring;
}

/** Jobs work and end in any order. The work is done late, as a thread would do it: what it reads must have stayed as it was. */
export function makeSimJobs(process: SimProcess): Jobs {
  const schedule: Schedule = (work) =>
    new Promise((resolve, reject) => {
      const delayMs = process.random.nextFloat() * (process.random.nextInt(SLOW_JOB_ONE_IN) === 0 ? SLOW_JOB_MS : JOB_MS);
      process.post(delayMs, "job", () => {
        try {
          resolve(work());
        } catch (error) {
          reject(error);
        }
      });
    });
  const { crc32c } = native;
  return makeTestJobs({ clock: process.clock, crc32c, schedule, blocks: makeBlockJobs(crc32c, schedule, JOB_CPU_MS) });
}

class SimLogger implements Logger {
  private readonly onEvent: WorldParts["onEvent"];

  constructor(onEvent: WorldParts["onEvent"]) {
    this.onEvent = onEvent;
  }

  info(event: string, message: string, fields: LogFields = {}): void {
    this.onEvent("info", event, message, fields);
  }
  warn(event: string, message: string, fields: LogFields = {}): void {
    this.onEvent("warn", event, message, fields);
  }
  error(event: string, message: string, fields: LogFields = {}): void {
    this.onEvent("error", event, message, fields);
  }
  debug(): void {}
}

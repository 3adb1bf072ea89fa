/**
 * Creates a broker's outside dependencies for production, as opposed to simulated ones: the system clock, kernel sockets, native WAL
 * devices and the configured object store.
 */

import { existsSync } from "node:fs";
import { readProcessEnvironment } from "../base/system/process-environment.ts";
import { SystemClock } from "../base/system/system-clock.ts";
import { SystemProfiler } from "../base/system/system-profiler.ts";
import { SystemRandom } from "../base/system/system-random.ts";
import { askWeb, sendHttp } from "../base/system/system-web.ts";
import { tryReadFile } from "../base/system/try-read-file.ts";
import { TimeSlices } from "../base/time-slices.ts";
import { tryFindCloud } from "../cloud/find-cloud.ts";
import { connectMetadataService } from "../cloud/system-metadata-service.ts";
import type { Config, WalConfig } from "../config/config.ts";
import { deriveMemoryWalBytes, deriveRingOnlyWalBytes, REGION_COUNT } from "../config/limits.ts";
import { areTablesSdkOnly, isSideSdkOnly } from "../config/sdk-only.ts";
import type { SettingName } from "../config/settings.ts";
import { addSideHeaders } from "../config/side-headers.ts";
import { SYSTEM_FILES } from "../config/sources/config-files.ts";
import { findSideStore } from "../config/storage-urls.ts";
import { getWalKind, usesPeers } from "../config/wal-kinds.ts";
import { getZoneBucketPrices } from "../config/zones/zone-bucket-prices.ts";
import { startHttpServer } from "../console/http-server.ts";
import { Bandwidth } from "../flow/network/bandwidth.ts";
import { listBucketNames } from "../machine/bucket-names.ts";
import type { ConfinedProcess, ProcessListener, StreamingProcess } from "../machine/confined-process.ts";
import { whenDeleted } from "../machine/deleted-file.ts";
import { describeMachine } from "../machine/describe-machine.ts";
import { EvacuatorProcesses } from "../machine/evacuator-process.ts";
import { makeCollector } from "../machine/make-room.ts";
import { findMemoryStorage } from "../machine/memory-storage.ts";
import { SystemNeighbours } from "../machine/neighbours.ts";
import { findNetworkFileSystem } from "../machine/network-file-system.ts";
import { listRunningProgram } from "../machine/own-program.ts";
import { describeThisProcess } from "../machine/process-place.ts";
import { SystemProcessor } from "../machine/processor.ts";
import { SystemRoutes } from "../machine/routes.ts";
import { loadAddon } from "../native/load-addon.ts";
import { isLibraryPending } from "../native/load-library.ts";
import { CheckedClock } from "../objectstore/checked-clock.ts";
import { CredentialWatch } from "../objectstore/credential-watch.ts";
import type { StorePlace } from "../objectstore/kinds/store-kind.ts";
import { openObjectStore, openSideStore, openTableStore } from "../objectstore/open-store.ts";
import type { S3Access } from "../objectstore/s3/s3-access.ts";
import { StoreUsage } from "../objectstore/store-usage.ts";
import { makeCertificate } from "../peer/certificate.ts";
import { meterTransport } from "../peer/metered-transport.ts";
import { openPeers } from "../peer/open-peers.ts";
import { TlsTransport } from "../peer/tls-transport.ts";
import { CHECKER_SUBCOMMAND } from "../schema/decoder/decoder-subcommand.ts";
import type { SchemaDecoder } from "../schema/schema-decoder.ts";
import { BunTransport } from "../server/bun-transport.ts";
import { admitDevice } from "../storage/wal/content/device-content.ts";
import { HeaderOnlyDevice } from "../storage/wal/header-only-device.ts";
import { MemoryWalDevice } from "../storage/wal/memory-wal-device.ts";
import { awaitWalDevice, openNativeWalDevice } from "../storage/wal/native-wal-device.ts";
import { REPLICA_WRITE_DEPTH } from "../storage/wal/regions/replica-writer.ts";
import type { WalDevice } from "../storage/wal/wal-device.ts";
import { WORKER_SUBCOMMAND } from "../table/worker/worker-subcommand.ts";
import { declareProcessMetrics } from "../telemetry/process-metrics.ts";
import { PrometheusMetrics } from "../telemetry/prometheus-metrics.ts";
import type { Logger } from "../telemetry/telemetry.ts";
import { makeInlineJobs, makeThreadJobs } from "./jobs/system-jobs.ts";
import { getSystemGssapi } from "./system-kerberos.ts";
import { COMMIT, KAFKA_VERSION, VERSION } from "./version.ts";
import type { World } from "./world.ts";

/**
 * The maximum number of writes that a broker's own WAL has in flight on its device. Whether they use Linux AIO or threads is decided when
 * the device is opened.
 */
export const WAL_WRITE_DEPTH = 4;

/** The values that `makeSystemWorld` needs and that a child process inherits from its parent (`cli/inheritance.ts`). */
export interface WorldInheritance {
  /**
   * The `weir restore` command line for this configuration. Error messages quote it, to tell an operator how to recover when the machines
   * with the cluster's WALs are lost.
   */
  readonly restoreCommand: string;
  readonly s3Access: S3Access;
}

interface SystemWorldOptions extends Pick<World, "recentLog"> {
  readonly servesClients?: boolean;
  /** Called if the file of this broker's WAL is deleted or replaced at any time after it was opened. */
  readonly onWalDeleted?: (path: string) => void;
}

export function makeSystemWorld(
  config: Config,
  logger: Logger,
  onBug: (error: unknown) => void,
  inheritance: WorldInheritance = { restoreCommand: "weir restore", s3Access: {} },
  { servesClients = false, recentLog, onWalDeleted }: SystemWorldOptions = {},
): World {
  const { restoreCommand, s3Access } = inheritance;
  const clock = new CheckedClock(new SystemClock());
  const random = new SystemRandom();
  const metrics = new PrometheusMetrics();
  declareProcessMetrics(metrics, clock, { version: VERSION, commit: COMMIT, kafka: KAFKA_VERSION });
  const addon = loadAddon();
  const jobs = servesClients ? makeThreadJobs(config.uploadSizeBytes, metrics, onBug) : makeInlineJobs(config.uploadSizeBytes, clock);
  const transport = new BunTransport(onBug);
  const { prices } = config.objectStore;
  const price = (name: SettingName, ofStore: number): number => (config.isSet(name) ? config.getNumber(name) : ofStore);
  const storeUsage = new StoreUsage({
    writes: price("cost.write.requests", prices.writes),
    reads: price("cost.read.requests", prices.reads),
    storage: price("cost.storage", prices.storage),
  });
  const makePeerTransport = (): TlsTransport => new TlsTransport(makeCertificate(), clock, onBug);
  const bandwidth = new Bandwidth(clock);
  const credentialWatch = new CredentialWatch(clock, logger, metrics);
  const storeParts = {
    credentialWatch,
    bandwidth,
    clock,
    random,
    logger,
    metrics,
    crc32c: addon.crc32c,
    storeUsage,
    s3Access,
    transferJobs: jobs,
  };
  const findUsage = ({ name }: StorePlace): StoreUsage => {
    const zone = config.zoneBuckets.find(({ store }) => findSideStore(store, config.objectStore).name === name)?.zone;
    return zone === undefined ? storeUsage : storeUsage.ofZoneBucket(zone, getZoneBucketPrices(config));
  };
  const watchWalFile = (path: string): void => {
    if (onWalDeleted !== undefined) void whenDeleted(path, clock).then(() => onWalDeleted(path));
  };
  let schemaDecoder: SchemaDecoder | undefined;
  return {
    version: VERSION,
    commit: COMMIT,
    clock,
    random,
    metrics,
    storeUsage,
    logger,
    jobs,
    bandwidth,
    transport,
    askWeb,
    sendHttp,
    getGssapi: getSystemGssapi,
    secrets: { environment: readProcessEnvironment(), files: SYSTEM_FILES },
    crc32c: addon.crc32c,
    blockCodecs: addon,
    streamCodec: addon,
    ...makeCollector({ limitBytes: config.memoryBytes, clock }),
    allocateRing: (capacityBytes) => addon.mapRing(capacityBytes),
    populateRing: addon.populateRing,
    openObjectStore: () => openObjectStore(config.objectStore, { ...storeParts, onStoreTime: clock.noteStoreTime }),
    openSideStore: (store) => {
      const place = findSideStore(addSideHeaders(config, store), config.objectStore);
      return openSideStore(place, { ...storeParts, storeUsage: findUsage(place), sdkOnly: isSideSdkOnly(config, store) });
    },
    openTableStore: (place) => openTableStore(place, { ...storeParts, sdkOnly: areTablesSdkOnly(config) }),
    s3Access,
    credentialWatch,
    hasWal: () => getWalKind(config.wal).exists(existsSync),
    openWalDevice: (existing, options) => openWalDevice(config, existing, options?.isReadOnly ?? false, watchWalFile),
    recentLog,
    describeMachine,
    describeProcess: ({ wal }) => describeThisProcess(wal),
    neighbours: new SystemNeighbours(),
    processor: new SystemProcessor(config.getNumber("machine.brokers")),
    profiler: new SystemProfiler(),
    routes: new SystemRoutes(readProcessEnvironment()),
    findCloud: () => tryFindCloud(config, { readTextFile: tryReadFile, connect: connectMetadataService, clock }),
    evacuators: new EvacuatorProcesses(() => inheritance, clock, logger, { limitBytes: config.memoryBytes, clock }),
    getSchemaDecoder: () => {
      schemaDecoder ??= loadSchemaDecoder(config, { clock, logger, metrics });
      return schemaDecoder;
    },
    startChecker: (listener) => startChild(CHECKER_SUBCOMMAND, listener),
    startTableWorker: (listener) => {
      if (isLibraryPending("parquet.bin")) throw new Error("npm start has not finished compiling the Parquet addon");
      return startChild(WORKER_SUBCOMMAND, listener);
    },
    findNetworkFileSystem,
    findMemoryStorage,
    listBucketNames,
    makePeerTransport,
    restoreCommand,
    openPeers: async (config, meter) =>
      openPeers(config, {
        clock,
        random,
        logger,
        metrics,
        onBug,
        transport: meter === undefined ? makePeerTransport() : meterTransport(makePeerTransport(), meter),
      }),
    startHttpServer: (place, sources) => startHttpServer(place, sources, { transport, clock }),
    renderMetrics: () => metrics.renderParts(new TimeSlices(clock, "a scrape of /metrics")),
    metricsContentType: metrics.contentType,
    onBug,
  };
}

function startChild(verb: string, listener: ProcessListener): ConfinedProcess & StreamingProcess {
  const { startConfinedProcess }: typeof import("../machine/confined-process.ts") = require("../machine/confined-process.ts");
  return startConfinedProcess([...listRunningProgram(), verb], listener);
}

function loadSchemaDecoder(config: Config, parts: Pick<World, "clock" | "logger" | "metrics">): SchemaDecoder {
  const decoder: typeof import("../schema/decoder/process-decoder.ts") = require("../schema/decoder/process-decoder.ts");
  const [timeoutMs, memoryBytes] = [config.getNumber("schema.decoder.timeout.ms"), config.getNumber("schema.decoder.memory.bytes")];
  return decoder.openSchemaDecoder({ ...parts, limits: { timeoutMs, memoryBytes, areSettings: true } });
}

/**
 * Opens the device of this broker's configured WAL. If `existing` is given, it opens that WAL of another broker instead, and never creates
 * it. This implements `World.openWalDevice`.
 */
function openWalDevice(
  config: Config,
  existing: WalConfig | undefined,
  isReadOnly: boolean,
  watchWalFile: (path: string) => void,
): Promise<WalDevice> {
  return getWalKind(existing ?? config.wal).open<Promise<WalDevice>>({
    openMemory: async () =>
      config.walRemote === undefined
        ? new MemoryWalDevice(deriveMemoryWalBytes(config.ringCapacityBytes))
        : new HeaderOnlyDevice(config.get("wal"), deriveRingOnlyWalBytes(config.ringCapacityBytes)),
    openPath: async (kind, path, createSizeBytes) => {
      const addon = loadAddon();
      await awaitWalDevice(addon, path);
      // The device also stores other brokers' WAL replicas, so it gets extra capacity for writes in flight. Otherwise this broker's own WAL
      // writes would wait behind those of the replicas.
      const replicasDepth = usesPeers(config) ? (REGION_COUNT - 1) * REPLICA_WRITE_DEPTH : 0;
      const options = { path, kind, writeDepth: WAL_WRITE_DEPTH + replicasDepth, writeMethod: config.walWriteMethod };
      const isNew = !existsSync(path);
      const size = existing !== undefined || createSizeBytes === undefined ? {} : { createSizeBytes };
      const device = openNativeWalDevice(addon, { ...options, ...size, readOnly: existing !== undefined && isReadOnly });
      if (existing === undefined && kind === "file") watchWalFile(path);
      try {
        const willFormat = existing === undefined && kind === "file" && !isNew;
        await admitDevice(device, `wal=${kind}:${path}`, willFormat, addon.crc32c);
        return device;
      } catch (error) {
        await device.close();
        throw error;
      }
    },
  });
}

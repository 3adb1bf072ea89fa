/** A whole broker whose clock, object store, WAL device and network are simulated, so that days pass in minutes. All that decides what is stored is its own. */

import { drainMicrotasks } from "bun:jsc";
import type { ConnectionEvents, Transport, TransportConnection } from "../../../src/base/transport.ts";
import { makeLocalJobs } from "../../../src/base/work/local-job.ts";
import type { Broker, BrokerParts } from "../../../src/broker/broker.ts";
import { makeJobTools } from "../../../src/broker/jobs/job-tools.ts";
import { buildBroker } from "../../../src/broker/wire-up.ts";
import type { World } from "../../../src/broker/world.ts";
import { loadConfig } from "../../../src/config/load-config.ts";
import { NO_FILES } from "../../../src/config/sources/config-files.ts";
import type { BrokerMetadata } from "../../../src/controller/broker-metadata.ts";
import { Bandwidth } from "../../../src/flow/network/bandwidth.ts";
import { loadAddon } from "../../../src/native/load-addon.ts";
import { MeteredStore } from "../../../src/objectstore/metered-store.ts";
import { RetryingStore } from "../../../src/objectstore/retrying-store.ts";
import { StoreUsage } from "../../../src/objectstore/store-usage.ts";
import { NoPeers } from "../../../src/peer/no-peers.ts";
import type { ApiDefinition } from "../../../src/protocol/api-definition.ts";
import { MemoryWalDevice } from "../../../src/storage/wal/memory-wal-device.ts";
import { SimProcess } from "../../sim/world/process.ts";
import { Scheduler } from "../../sim/world/scheduler.ts";
import { decodeResponse, encodeRequest, frame } from "../../support/kafka-connection.ts";
import { NO_ROUTES } from "../../support/no-routes.ts";
import { syncJobs } from "../../unit/storage/storage-harness.ts";
import { NO_METRICS, RecordingLogger } from "../../unit/support/recording-telemetry.ts";
import type { SparseStore } from "./sparse-store.ts";

const addon = loadAddon();
const MEMORY_BYTES = 8 * 1024 ** 3;

/** Moves on while somebody waits in `run`. */
export class SimulatedTime {
  readonly process: SimProcess;
  readonly #scheduler = new Scheduler(1);

  constructor() {
    const onBug = (error: unknown): never => {
      throw error;
    };
    this.process = new SimProcess({ number: 1, name: "broker", host: "host", scheduler: this.#scheduler, seed: 1, onBug });
  }

  /** Rejects as `work` does. */
  run<Result>(work: Promise<Result>): Promise<Result> {
    let isSettled = false;
    const mark = (): void => {
      isSettled = true;
    };
    work.then(mark, mark);
    drainMicrotasks();
    while (!isSettled) if (!this.#scheduler.step()) throw new Error("nothing more happens");
    return work;
  }
}

/** The broker's one client, and its network. */
export class Client implements Transport {
  readonly #waiting: ((answer: Uint8Array) => void)[] = [];
  #connection: ConnectionEvents | undefined;
  #received = Buffer.alloc(0);
  #count = 0;

  listen(_options: unknown, { accept }: Parameters<Transport["listen"]>[1]): ReturnType<Transport["listen"]> {
    const end = (): void => queueMicrotask(() => this.#connection?.ended());
    const connection: TransportConnection = {
      remoteAddress: "127.0.0.1:50000",
      write: (bytes) => this.#take(bytes),
      pause: () => {},
      resume: () => {},
      close: end,
      terminate: end,
    };
    queueMicrotask(() => {
      this.#connection = accept(connection);
    });
    return { port: 9092, close: () => {} };
  }

  async connect(): Promise<never> {
    throw new Error("nobody else is there");
  }

  #take(bytes: Uint8Array): number {
    this.#received = Buffer.concat([this.#received, bytes]);
    while (this.#received.length >= 4 && this.#received.length >= 4 + this.#received.readInt32BE(0)) {
      const end = 4 + this.#received.readInt32BE(0);
      this.#waiting.shift()?.(this.#received.subarray(4, end));
      this.#received = this.#received.subarray(end);
    }
    return bytes.length;
  }

  async request<Request, Response>(api: ApiDefinition<Request, Response>, version: number, request: Request): Promise<Response> {
    const correlationId = ++this.#count;
    const { promise, resolve } = Promise.withResolvers<Uint8Array>();
    this.#waiting.push(resolve);
    this.#connection!.data(frame(encodeRequest(api, version, request, correlationId)));
    return decodeResponse(api, version, await promise, correlationId);
  }
}

export interface SimulatedBroker {
  readonly broker: Broker;
  readonly client: Client;
  readonly metadata: BrokerMetadata;
  readonly usage: StoreUsage;
  readonly logger: RecordingLogger;
}

export async function startBroker(
  { process }: SimulatedTime,
  store: SparseStore,
  settings: readonly string[],
  own: Partial<World> = {},
): Promise<SimulatedBroker> {
  const { clock, random } = process;
  const overrides = ["node.id=1", "listeners=PLAINTEXT://host:9092", "http.listener=", "wal=memory:", "object.store=memory:", ...settings];
  const { config } = loadConfig({ environment: {}, overrides, inMemory: false, memoryLimitBytes: MEMORY_BYTES, hostName: "host" });
  const logger = new RecordingLogger();
  const usage = new StoreUsage();
  const client = new Client();
  const objectBytes = config.uploadSizeBytes;
  const tools = makeJobTools({ clock, jobs: syncJobs, crc32c: addon.crc32c, blockCodecs: addon, keyTables: addon, objectBytes });
  const world: World = {
    bandwidth: new Bandwidth(clock),
    version: "simulated",
    commit: "simulated",
    clock,
    random,
    logger,
    jobs: makeLocalJobs(syncJobs, () => tools),
    transport: client,
    secrets: { environment: {}, files: NO_FILES },
    sendHttp: () => Promise.reject(new Error("there is no web")),
    askWeb: async () => {
      throw new Error("there is no web");
    },
    metrics: NO_METRICS,
    storeUsage: usage,
    crc32c: addon.crc32c,
    blockCodecs: addon,
    streamCodec: addon,
    allocateRing: (capacityBytes) => new Uint8Array(capacityBytes),
    openObjectStore: async () => new RetryingStore(new MeteredStore(store, clock, NO_METRICS, usage), clock, random),
    openSideStore: async () => new RetryingStore(new MeteredStore(store, clock, NO_METRICS, usage), clock, random),
    openTableStore: () => Promise.reject(new Error("there are no tables")),
    processor: { readCores: () => 1, readBusyMs: () => 0, readUsedMs: () => 0, readIdleMs: () => Number.NaN },
    hasWal: () => false,
    openWalDevice: async () => new MemoryWalDevice(4 * config.ringCapacityBytes),
    describeProcess: () => ({ machineId: "host", walPlace: "memory:", processId: 1, processStart: "" }),
    neighbours: {
      isNear: () => false,
      readCondition: () => "unknown",
      countSwitches: () => 0,
      kill: () => {},
    },
    evacuators: { standBy: () => {}, evacuate: async () => 1 },
    getSchemaDecoder: () => {
      throw new Error("there are no schemas");
    },
    startChecker: () => {
      throw new Error("there are no schemas");
    },
    startTableWorker: () => {
      throw new Error("there are no tables");
    },
    getGssapi: () => {
      throw new Error("there is no Kerberos");
    },
    restoreCommand: "weir restore",
    findNetworkFileSystem: async () => undefined,
    routes: NO_ROUTES,
    findCloud: () => undefined,
    makePeerTransport: () => ({ connect: () => Promise.reject(new Error("there are no peers")) }),
    openPeers: async () => new NoPeers(),
    startHttpServer: undefined,
    renderMetrics: async () => [],
    metricsContentType: "text/plain",
    onBug: (error) => process.bug(error),
    ...own,
  };
  const broker = await buildBroker(config, world);
  // Private, because nobody else has to look into a running broker.
  const { metadata } = Reflect.get(broker, "parts") as BrokerParts;
  return { broker, client, metadata, usage, logger };
}

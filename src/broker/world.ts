/** All that a broker takes from outside, such as clock and network, so that the simulator can replace `system-world.ts`. */

import type { Clock } from "../base/clock.ts";
import type { Crc32c } from "../base/crc32c.ts";
import type { Gssapi } from "../base/gssapi.ts";
import type { Jobs } from "../base/jobs.ts";
import type { Random } from "../base/random.ts";
import type { StreamCodec } from "../base/stream-codec.ts";
import type { Transport } from "../base/transport.ts";
import type { AskWeb, SendHttp } from "../base/web.ts";
import type { Profiler } from "../base/work/profiler.ts";
import type { Cloud } from "../cloud/cloud.ts";
import type { Config, WalConfig } from "../config/config.ts";
import type { ProviderWorld } from "../config/sources/providers.ts";
import type { HttpPlace, HttpServer } from "../console/http-listener.ts";
import type { HttpSources } from "../console/http-server.ts";
import type { Bandwidth } from "../flow/network/bandwidth.ts";
import type { ConfinedProcess, ProcessListener, StreamingProcess } from "../machine/confined-process.ts";
import type { Evacuators } from "../machine/evacuator-process.ts";
import type { MemoryStorage } from "../machine/memory-storage.ts";
import type { Neighbours } from "../machine/neighbours.ts";
import type { ProcessPlace } from "../machine/process-place.ts";
import type { Processor } from "../machine/processor.ts";
import type { Routes } from "../machine/routes.ts";
import type { BucketIdentity } from "../metadata/log/bucket-identity.ts";
import type { CredentialWatch } from "../objectstore/credential-watch.ts";
import type { StorePlace } from "../objectstore/kinds/store-kind.ts";
import type { ObjectStore } from "../objectstore/object-store.ts";
import type { S3Access } from "../objectstore/s3/s3-access.ts";
import type { StoreUsage } from "../objectstore/store-usage.ts";
import type { MeterPeer } from "../peer/metered-transport.ts";
import type { PeerNetwork } from "../peer/peer-network.ts";
import type { PeerTransport } from "../peer/peer-transport.ts";
import type { MachineFields } from "../protocol/bug-report-call.ts";
import type { BlockCodecs } from "../protocol/compression.ts";
import type { SchemaDecoder } from "../schema/schema-decoder.ts";
import type { WalDevice } from "../storage/wal/wal-device.ts";
import type { RecentLog } from "../telemetry/recent-log.ts";
import type { Logger, Metrics } from "../telemetry/telemetry.ts";

export interface World {
  readonly version: string;
  readonly commit: string;
  readonly clock: Clock;
  readonly random: Random;
  readonly jobs: Jobs;
  /** The network bandwidth that the broker's object stores share. */
  readonly bandwidth: Bandwidth;
  readonly transport: Transport;
  readonly askWeb: AskWeb;
  readonly sendHttp: SendHttp;
  /** Returns the Kerberos (GSSAPI) implementation. Its code is loaded at the first call. */
  readonly getGssapi: () => Gssapi;
  /** The files and environment variables from which a running broker reads the credentials of cluster links. */
  readonly secrets: ProviderWorld;
  readonly logger: Logger;
  readonly metrics: Metrics;
  /** Counts the use of the object store, in requests, bytes and dollars. */
  readonly storeUsage: StoreUsage;
  /** CRC32C of bytes[start, end), continuing from `seed`. */
  readonly crc32c: Crc32c;
  readonly blockCodecs: BlockCodecs;
  readonly streamCodec: StreamCodec;
  /** Says that a large request has left much garbage. A simulated world needs no collections. */
  readonly onGarbage?: (() => void) | undefined;
  /** For tests: the size above which the internal logs of coordinators are rewritten. It is smaller than the default. */
  readonly rewriteAboveBytes?: number | undefined;
  /**
   * For tests: the number of entries in each page that lists old segment objects. A small value gives a deep tree with few
   * objects.
   */
  readonly pageWidth?: number | undefined;
  /**
   * For tests: the interval between cleanups of Iceberg tables (by default an hour), and how long the files of replaced snapshots are kept
   * (by default 5 minutes).
   */
  readonly tableSweepMs?: number | undefined;
  readonly tableKeptMs?: number | undefined;
  /** For tests: the number of batches at which a WAL is full. By default it follows from the broker's memory. */
  readonly maxWalEntries?: number | undefined;
  /** Allocates the WAL's ring buffer. It is page-aligned, and its untouched pages are not resident. */
  allocateRing(capacityBytes: number): Uint8Array;
  /** Asks a background thread to make this part of the WAL's ring buffer resident in memory. It is only a hint. */
  readonly populateRing?: ((part: Uint8Array) => void) | undefined;
  /** Opens the cluster's object store. If that fails, the error names the setting at fault. */
  openObjectStore(): Promise<ObjectStore>;
  /**
   * Opens a bucket for WAL replicas, with its own connections and its own limit on concurrent requests. `store` is the bucket's URL, or ""
   * for the cluster's bucket. Rejects with a Trouble.
   */
  openSideStore(store: string): Promise<ObjectStore>;
  /**
   * Opens the object store for the files of Iceberg tables. Its failures do not count against the broker's health. Rejects with a Trouble.
   */
  openTableStore(place: StorePlace): Promise<ObjectStore>;
  /** The settings for accessing AWS. Iceberg tables use them for AWS services other than S3. */
  readonly s3Access?: S3Access;
  readonly credentialWatch?: CredentialWatch;
  /** Returns whether the broker's WAL already exists. If it does not, `openWalDevice` creates it. */
  hasWal(): boolean;
  /**
   * Opens the WAL device, locked for this process. Rejects with a Trouble. The event loop continues while the device hangs. `existing`
   * names another broker's WAL instead of the configured one, and is never created. With `existing` and `isReadOnly`, the device is not
   * locked, and may be in use.
   */
  openWalDevice(existing?: WalConfig, options?: { readonly isReadOnly: boolean }): Promise<WalDevice>;
  /** Returns the details that other processes on this machine need to find this broker's process and its WAL. */
  describeProcess(config: Config): ProcessPlace;
  /**
   * `describeMachine` and `recentLog` supply the machine's details and the latest log lines for a bug report. The simulator has neither.
   */
  readonly describeMachine?: () => Omit<MachineFields, "version" | "commit">;
  readonly recentLog?: Pick<RecentLog, "list"> | undefined;
  readonly neighbours: Neighbours;
  readonly processor: Processor;
  /** Takes CPU profiles of this process. It is absent where that is not supported. */
  readonly profiler?: Profiler;
  readonly routes: Routes;
  /** Returns the cloud whose termination notices are polled, or undefined if none are. It makes no request itself. */
  findCloud(): Cloud | undefined;
  readonly evacuators: Evacuators;
  /**
   * Returns the process-wide schema decoder, which parses schemas and converts records in a child process. Callers must not close it. Its
   * code is loaded at the first call.
   */
  getSchemaDecoder(): SchemaDecoder;
  /** Starts a child process that checks record batches against their schemas (`schema/decoder/batch-checker.ts`). It may throw. */
  startChecker(listener: ProcessListener): ConfinedProcess;
  /** Starts a child process that converts records for Iceberg tables. `table/worker/messages.ts` defines its messages. It may throw. */
  startTableWorker(listener: ProcessListener): StreamingProcess;
  /**
   * The kind of the network file system that holds the file, for example "NFS". It is undefined for a local file system, and if the path
   * does not exist.
   */
  findNetworkFileSystem(path: string): Promise<string | undefined>;
  /**
   * Finds out whether the WAL or the object store is on a file system in memory. It is absent in the simulator, which has no real files.
   */
  readonly findMemoryStorage?: (config: Config) => MemoryStorage;
  /** Returns the names by which a bucket is told from a copy. It is absent in the simulator, whose buckets have only their URL. */
  readonly listBucketNames?: (place: StorePlace) => BucketIdentity["names"];
  /**
   * Creates a client for the peer listeners of brokers. It is for a process that checks whether a broker is alive, without being a cluster
   * member.
   */
  makePeerTransport(): Pick<PeerTransport, "connect">;
  /**
   * The `weir restore` command line for this configuration. Error messages quote it, so that an operator can continue after the machines
   * that had the cluster's WALs are lost.
   */
  readonly restoreCommand: string;
  /** Listens for other brokers. Rejects with a Trouble. `meter` counts the connections that this process makes. */
  openPeers(config: Config, meter?: MeterPeer): Promise<PeerNetwork>;
  /** Opens an HTTP listener, or throws a Trouble. It is undefined if there is no HTTP server, as in the simulator. */
  startHttpServer: ((place: HttpPlace, sources: HttpSources) => HttpServer) | undefined;
  /** Collects garbage if `bytes` more would bring the process close to its memory limit. A simulated world has no such limit. */
  readonly makeRoom?: (bytes: number) => void;
  /** The text of /metrics, in parts. */
  renderMetrics(): Promise<readonly string[]>;
  readonly metricsContentType: string;
  /** Ends the process because of a bug that no caller can be told about. */
  readonly onBug: (error: unknown) => void;
}

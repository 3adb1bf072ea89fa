/** All that a broker takes from outside, such as clock and network, so that the simulator can replace `system-world.ts`. */

import type { Clock } from "../base/clock.ts";
import type { Crc32c } from "../base/crc32c.ts";
import type { Gssapi } from "../base/gssapi.ts";
import type { Jobs } from "../base/jobs.ts";
import type { Random } from "../base/random.ts";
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
  /** Its stores use it. */
  readonly bandwidth: Bandwidth;
  readonly transport: Transport;
  readonly askWeb: AskWeb;
  readonly sendHttp: SendHttp;
  /** Kerberos. Its code is loaded at the first call. */
  readonly getGssapi: () => Gssapi;
  /** The files and variables from which a running broker reads the logins of links. */
  readonly secrets: ProviderWorld;
  readonly logger: Logger;
  readonly metrics: Metrics;
  /** What the object store is asked for, in requests, bytes and dollars. */
  readonly storeUsage: StoreUsage;
  /** CRC32C of bytes[start, end), continuing from `seed`. */
  readonly crc32c: Crc32c;
  readonly blockCodecs: BlockCodecs;
  /** A world may have the logs of coordinators rewritten at a smaller size than the default. */
  readonly rewriteAboveBytes?: number | undefined;
  /** A world may give all pages this many members, so that few objects make a deep tree. */
  readonly pageWidth?: number | undefined;
  /** A world may sweep tables more often than hourly, and keep the files of their replaced snapshots for less than 5 minutes. */
  readonly tableSweepMs?: number | undefined;
  readonly tableKeptMs?: number | undefined;
  /** Page-aligned, its untouched pages not resident. */
  allocateRing(capacityBytes: number): Uint8Array;
  /** As in `Addon`. */
  readonly populateRing?: ((part: Uint8Array) => void) | undefined;
  /** Rejects with a Trouble that names the setting. */
  openObjectStore(): Promise<ObjectStore>;
  /** A store for WAL sides, with connections and request slots of its own. `store`: as in `SidePlace`. Rejects with a Trouble. */
  openSideStore(store: string): Promise<ObjectStore>;
  /** A store for the files of tables. Its failures say nothing about the broker. Rejects with a Trouble. */
  openTableStore(place: StorePlace): Promise<ObjectStore>;
  /** For the other services of AWS that tables use. */
  readonly s3Access?: S3Access;
  /** False when `openWalDevice` would create the WAL. */
  hasWal(): boolean;
  /**
   * Locked for this process. Rejects with a Trouble. The event loop goes on while the device hangs. `existing`: another broker's instead of the configured one;
   * it is never created. `isReadOnly`, with `existing`: it is not locked, and may be in use.
   */
  openWalDevice(existing?: WalConfig, options?: { readonly isReadOnly: boolean }): Promise<WalDevice>;
  /** How other processes of this machine find this one and its WAL. */
  describeProcess(config: Config): ProcessPlace;
  /** These two are for a bug report. A simulated world has neither. */
  readonly describeMachine?: () => Omit<MachineFields, "version" | "commit">;
  readonly recentLog?: Pick<RecentLog, "list"> | undefined;
  readonly neighbours: Neighbours;
  readonly processor: Processor;
  /** Absent: this world takes no CPU profiles. */
  readonly profiler?: Profiler;
  readonly routes: Routes;
  /** Undefined: no notices are read. It makes no request itself. */
  findCloud(): Cloud | undefined;
  readonly evacuators: Evacuators;
  /** Always the same one, so its users must not close it. Its code is loaded at the first call. */
  getSchemaDecoder(): SchemaDecoder;
  /** Starts a process for `schema/decoder/batch-checker.ts`. May throw. */
  startChecker(listener: ProcessListener): ConfinedProcess;
  /** Starts a process that follows the orders of `table/worker/messages.ts`. May throw. */
  startTableWorker(listener: ProcessListener): StreamingProcess;
  /** The kind of the network file system that holds the file, for example "NFS". undefined: it is a local one, or there is no such path. */
  findNetworkFileSystem(path: string): Promise<string | undefined>;
  /** Absent: this world has no real files. */
  readonly findMemoryStorage?: (config: Config) => MemoryStorage;
  /** For a process that has to find out whether a broker lives, and is no peer of it. */
  makePeerTransport(): Pick<PeerTransport, "connect">;
  /** What an operator types here to continue without the machines that the cluster had. */
  readonly restoreCommand: string;
  /** Listens for other brokers. Rejects with a Trouble. `meter` counts the connections that this process makes. */
  openPeers(config: Config, meter?: MeterPeer): Promise<PeerNetwork>;
  /** Throws a Trouble. undefined in a world without HTTP. */
  startHttpServer: ((place: HttpPlace, sources: HttpSources) => HttpServer) | undefined;
  /** The text of /metrics, in parts. */
  renderMetrics(): Promise<readonly string[]>;
  readonly metricsContentType: string;
  /** A bug was found where nobody can be told: ends the process. */
  readonly onBug: (error: unknown) => void;
}

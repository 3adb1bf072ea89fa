/**
 * The dependencies of all request handlers, which are constructed once when the broker starts. Only the files that list the handlers take
 * the whole interface. Any other file names the members that it needs with `Pick`. All receive the same object, so that costs nothing at
 * run time.
 */

import type { Clock } from "../base/clock.ts";
import type { Crc32c } from "../base/crc32c.ts";
import type { Random } from "../base/random.ts";
import type { Profiler } from "../base/work/profiler.ts";
import type { ClusterAdmin } from "../cluster/cluster-admin.ts";
import type { Config } from "../config/config.ts";
import type { MarkerWriter } from "../coordinator/marker-writer.ts";
import type { ClientState } from "../flow/client-state.ts";
import type { FetchInterval } from "../flow/fetch-interval.ts";
import type { GroupCoordinator } from "../group/group-coordinator.ts";
import type { LagSampler } from "../group/lag/lag-sampler.ts";
import type { LinkServices } from "../link/link-services.ts";
import type { ClusterMetadata } from "../metadata/cluster-metadata.ts";
import type { StoreUsage } from "../objectstore/store-usage.ts";
import type { Decompress } from "../partition/batch/batch-validation.ts";
import type { PartitionRegistry } from "../partition/partition-registry.ts";
import type { TopicRulesCache } from "../partition/topic-rules.ts";
import type { TransactionGate } from "../partition/transaction-ports.ts";
import type { FetchWaiters } from "../partition/waiters/fetch-waiters.ts";
import type { ReportPart, ReportParts } from "../protocol/bug-report-call.ts";
import type { BlockCodecs } from "../protocol/compression.ts";
import type { RelayCostFields } from "../protocol/cost-report.ts";
import type { RegistryPort } from "../registry/registry.ts";
import type { StartChecker } from "../schema/decoder/batch-checker.ts";
import type { Authorizer } from "../security/authorizer.ts";
import type { CredentialStore } from "../security/credential-store.ts";
import type { Quotas } from "../security/quotas.ts";
import type { TenantLookup } from "../security/tenant-lookup.ts";
import type { TokenStore } from "../security/token-store.ts";
import type { Shares } from "../share/shares.ts";
import type { ShareStateCoordinator } from "../share/state/share-state-coordinator.ts";
import type { CommittedRangesPort } from "../storage/ports.ts";
import type { Storage } from "../storage/storage.ts";
import type { Confirmations } from "../storage/wal/confirmations.ts";
import type { TableCommands } from "../table/table-commands.ts";
import type { ClientMetrics } from "../telemetry/clients/client-metrics.ts";
import type { LiveLogLevel } from "../telemetry/log-level.ts";
import type { Logger, Metrics } from "../telemetry/telemetry.ts";
import type { OpenTransactions } from "../transaction/open-transactions.ts";
import type { TransactionCoordinator } from "../transaction/transaction-coordinator.ts";
import type { ClientAddresses } from "../zones/relayed-clients.ts";
import type { ZoneTraffic } from "../zones/zone-traffic.ts";
import type { Applications } from "./applications/applications.ts";
import type { StatsSources } from "./stats/stats-sources.ts";
import type { TenantGuard } from "./tenant-guard.ts";

/**
 * The checks by which a broker finds out that a failover has fenced it. `fencing/answer-rules.ts` says which responses need which check.
 */
export interface Fencing {
  readonly confirmations: Pick<Confirmations, "noteArrival" | "confirm">;
  /**
   * Returns whether this broker holds its lease. The lease is valid for 10 s after the broker last verified that no failover had fenced it.
   * The result is always true if the WAL has no remote replica.
   */
  hasLease(): boolean;
  /** Returns whether any other broker responds to this one. If so, this broker would be told of a failover that fences it. */
  reachesPeer(): boolean;
}

export interface LagSources {
  readonly sampler: LagSampler;
  readonly transactions: OpenTransactions;
}

/**
 * The services that request handlers can use. A service that may be absent is declared with `| undefined`, and never with `?`. With `?`, a
 * handler could leave out a service that its helper needs, and the compiler would not notice.
 */
export interface ApiServices {
  // Basic facilities of this process.
  readonly config: Config;
  readonly clock: Clock;
  readonly random: Random;
  /** Aborts when the broker begins to stop. */
  readonly draining: AbortSignal;
  readonly logger: Logger;
  readonly logLevel: LiveLogLevel;
  readonly metrics: Metrics;

  // The cluster.
  readonly metadata: ClusterMetadata;
  readonly admin: ClusterAdmin;
  /**
   * Checks whether a failover has fenced this broker. It is undefined if the WAL has no remote replica and cannot move to another machine.
   * The lock on the WAL then rules out a failover while this broker runs.
   */
  readonly fencing: Fencing | undefined;
  /** The relays' addresses, and what relaying has cost here. Both are undefined if this broker has no zone, or is the only broker. */
  readonly addresses: ClientAddresses | undefined;
  readonly reportRelayCosts: (() => Omit<RelayCostFields, "bucketBytes" | "laneBytes">) | undefined;
  readonly zoneTraffic: ZoneTraffic;

  // Security.
  readonly authorizer: Authorizer;
  readonly quotas: Quotas;
  readonly credentials: CredentialStore;
  readonly tokens: TokenStore;
  readonly tenants: TenantLookup;
  readonly tenantGuard: TenantGuard;

  // Partitions and their records.
  readonly partitions: PartitionRegistry;
  readonly storage: Storage;
  /** The offset ranges of each partition that are in the object store. */
  readonly ranges: CommittedRangesPort;
  readonly waiters: FetchWaiters;
  readonly clientState: ClientState;
  readonly fetchInterval: FetchInterval;
  readonly topicRules: TopicRulesCache;
  readonly crc32c: Crc32c;
  /** Decompresses a batch's records up to a size limit. See `protocol/compression.ts`. */
  readonly decompress: Decompress;
  readonly blockCodecs: BlockCodecs;

  // Groups and transactions.
  readonly groups: GroupCoordinator;
  readonly transactions: TransactionCoordinator;
  /**
   * Verifies a transaction before its first batch is appended to a partition. This is either the transaction coordinator, or a proxy that
   * asks the coordinator.
   */
  readonly gate: TransactionGate;
  readonly markers: MarkerWriter;
  /** Stores the state of share-partitions, in the partitions of `__share_group_state` that this broker leads. */
  readonly shareCoordinator: ShareStateCoordinator;
  /** The share sessions of this broker, and the in-flight records of the share-partitions that it leads. */
  readonly shares: Shares;

  // Schemas, links and tables.
  readonly registry: RegistryPort;
  readonly startChecker: StartChecker;
  readonly links: LinkServices;
  readonly tables: TableCommands;

  // The sources of reports and statistics.
  readonly storeUsage: StoreUsage;
  /** Tracks what each client application does. Its reports are not filtered by ACLs, so the caller must do that. */
  readonly applications: Applications;
  /** Reads one part of a bug report (`weir cluster report`). Resolves to undefined if this broker has nothing for that part. */
  readonly readReportPart: (part: ReportPart) => Promise<ReportParts[ReportPart] | undefined>;
  /** Collects the metrics that clients push (KIP-714). It is undefined with `client.metrics.enable=false`. */
  readonly clientMetrics: ClientMetrics | undefined;
  /**
   * The traffic stats for the web console. They are undefined only in the deterministic simulator, where their timers would change the run
   * that each random seed produces.
   */
  readonly stats: StatsSources | undefined;
  /**
   * Measures consumer lag and lists open transactions. It is undefined only in the deterministic simulator, where its timers would change
   * the run that each random seed produces.
   */
  readonly lag: LagSources | undefined;
  /** Takes CPU profiles. It is undefined only in the simulator, whose brokers have no process of their own. */
  readonly profiler: Profiler | undefined;
}

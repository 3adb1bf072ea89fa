/** The dependencies of every Kafka request handler, which are constructed once when the broker starts. */
import type { Clock } from "../base/clock.ts";
import type { Crc32c } from "../base/crc32c.ts";
import type { Random } from "../base/random.ts";
import type { Profiler } from "../base/work/profiler.ts";
import type { ClusterAdmin } from "../cluster/cluster-admin.ts";
import type { Config } from "../config/config.ts";
import type { MarkerWriter } from "../coordinator/marker-writer.ts";
import type { ShareStatePort } from "../coordinator/share-state-port.ts";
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
import type { RegistryPort } from "../registry/registry.ts";
import type { StartChecker } from "../schema/decoder/batch-checker.ts";
import type { Authorizer } from "../security/authorizer.ts";
import type { CredentialStore } from "../security/credential-store.ts";
import type { Quotas } from "../security/quotas.ts";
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
import type { ClientZones } from "../zones/client-zones.ts";
import type { Relay } from "../zones/relay.ts";
import type { ZoneTraffic } from "../zones/zone-traffic.ts";
import type { Applications } from "./applications/applications.ts";
import type { StatsSources } from "./stats/stats-sources.ts";

/** How a broker finds out that it was taken over. `fencing/answer-rules.ts` says which answers need what. */
export interface Fencing {
  readonly confirmations: Pick<Confirmations, "noteArrival" | "confirm">;
  /** Always true without a remote side. */
  hasLease(): boolean;
  /** Another broker answers, and would announce a takeover. */
  reachesPeer(): boolean;
}

export interface LagSources {
  readonly sampler: LagSampler;
  readonly transactions: OpenTransactions;
}

export interface ApiServices {
  /** Absent: the lock of the WAL makes every answer current. */
  readonly fencing?: Fencing | undefined;
  readonly config: Config;
  readonly clock: Clock;
  readonly random: Random;
  /** Aborts when the broker begins to stop. */
  readonly draining: AbortSignal;
  readonly logger: Logger;
  readonly logLevel: LiveLogLevel;
  /** Absent: this broker takes no CPU profiles. */
  readonly profiler?: Profiler | undefined;
  readonly metrics: Metrics;
  readonly storeUsage: StoreUsage;
  readonly metadata: ClusterMetadata;
  readonly admin: ClusterAdmin;
  readonly authorizer: Authorizer;
  readonly quotas: Quotas;
  /** Absent: this broker has no zone, or no other brokers. */
  readonly relay?: Relay | undefined;
  readonly clientZones: ClientZones;
  readonly zoneTraffic: ZoneTraffic;
  readonly credentials: CredentialStore;
  readonly tokens: TokenStore;
  /** Absent: clients are not asked for their metrics. */
  readonly clientMetrics?: ClientMetrics;
  /** Reports all applications, whoever asks. Absent: the broker does not record them. */
  readonly applications?: Applications | undefined;
  /** Absent, or undefined: the broker has nothing for a bug report. */
  readonly readReportPart?: (part: ReportPart) => Promise<ReportParts[ReportPart] | undefined>;
  /** Absent: the broker reports no live stats. */
  readonly stats?: StatsSources | undefined;
  /** Absent: the broker reports no lag in time. */
  readonly lag?: LagSources | undefined;
  /** What of each partition lies in the object store. */
  readonly ranges: CommittedRangesPort;
  readonly storage: Storage;
  readonly partitions: PartitionRegistry;
  readonly waiters: FetchWaiters;
  readonly topicRules: TopicRulesCache;
  readonly groups: GroupCoordinator;
  readonly transactions: TransactionCoordinator;
  /** What is asked before a transaction's first batch in a partition: the coordinator, or who asks it. */
  readonly gate: TransactionGate;
  readonly markers: MarkerWriter;
  /** The state of share-partitions: the shards of this broker, and those of all brokers. */
  readonly shareCoordinator: ShareStateCoordinator;
  readonly shareState: ShareStatePort;
  /** The windows and share sessions of this broker. */
  readonly shares: Shares;
  readonly registry: RegistryPort;
  readonly startChecker: StartChecker;
  /** Absent: this broker serves no links. */
  readonly links?: LinkServices;
  /** Absent: this broker serves no tables. */
  readonly tables?: TableCommands;
  readonly crc32c: Crc32c;
  /** Content of a compressed batch, bounded; see protocol's compression. */
  readonly decompress: Decompress;
  /** Absent: records are looked at one by one, and batches stay in the producer's codec. */
  readonly blockCodecs?: BlockCodecs;
}

/**
 * The components that exist after each step of a broker's start (`wire-up.ts`). Each `wire-*.ts` file takes one of these interfaces as its
 * input.
 */

import type { Fencing } from "../api/services.ts";
import type { StoreWork } from "../cluster/fitness/store-work.ts";
import type { Predecessor } from "../cluster/moves/arrival.ts";
import type { LiveConfig } from "../config/live-config.ts";
import type { HttpAuthenticator } from "../console/http-authenticator.ts";
import type { BrokerMetadata } from "../controller/broker-metadata.ts";
import type { ClientState } from "../flow/client-state.ts";
import type { GuardedStore } from "../objectstore/guarded-store.ts";
import type { ObjectStore } from "../objectstore/object-store.ts";
import type { Decompress } from "../partition/batch/batch-validation.ts";
import type { PeerNetwork } from "../peer/peer-network.ts";
import type { IssuerKeys } from "../security/sasl/exchange.ts";
import type { TenantLookup } from "../security/tenant-lookup.ts";
import type { KafkaServer } from "../server/kafka-server.ts";
import type { HangWatch } from "../storage/wal/hang-watch.ts";
import type { LiveLogLevel } from "../telemetry/log-level.ts";
import type { ZoneStreams } from "../zones/compression/zone-streams.ts";
import type { ZoneTraffic } from "../zones/zone-traffic.ts";
import type { OwnedPartitions } from "./owned-partitions.ts";
import type { World } from "./world.ts";

/** The parts that exist from step 1 of a broker's start (`wire-up.ts`), before the object store is opened. */
export interface FirstParts {
  readonly config: LiveConfig;
  readonly world: World;
  readonly logLevel: LiveLogLevel;
  /** When the broker began to start, by the monotonic clock. */
  readonly startedMs: number;
  /** Whether `cluster.brokers=many` is set. */
  readonly isShared: boolean;
  readonly server: KafkaServer;
  readonly clientState: ClientState;
  readonly traffic: ZoneTraffic;
  readonly hangs: HangWatch;
  /** This is undefined if the HTTP listener requires no login. */
  readonly authenticator: HttpAuthenticator | undefined;
}

/** The parts that exist from step 2 of a broker's start (`wire-up.ts`), when the object store is open. */
export interface StoreParts {
  readonly store: GuardedStore;
  /** The cluster's folder in `store`. */
  readonly clusterStore: ObjectStore;
  readonly work: StoreWork;
  /**
   * The same object store, except that `work` does not track its stalled requests. It is used for probes on behalf of another broker, so
   * that their failures do not count as this broker's own.
   */
  readonly unwatchedStore: ObjectStore;
}

/** The parts that exist from step 5 of a broker's start (`wire-up.ts`), when the broker is registered. */
export interface RegisteredParts extends FirstParts, StoreParts {
  readonly metadata: BrokerMetadata;
  readonly peers: PeerNetwork;
  readonly tenants: TenantLookup;
  readonly zoneStreams: ZoneStreams;
  readonly predecessor: Predecessor;
}

/** The parts that exist from step 7 of a broker's start (`wire-up.ts`), when the broker can lead partitions. */
export interface ServingParts extends RegisteredParts {
  readonly owned: OwnedPartitions;
  readonly fencing: Fencing | undefined;
  readonly decompress: Decompress;
  readonly issuerKeys: readonly IssuerKeys[];
}

/**
 * Returns the options that the constructors of most services take. `peers` is left out on purpose. Some services need a wrapper around it,
 * which confirms that this broker was not failed over before each reply.
 */
export function toCommonOptions({ config, world, metadata, tenants, isShared, owned, decompress, clientState }: ServingParts) {
  const ranges = metadata.committedRanges;
  const movingRanges = isShared ? ranges : undefined;
  return { ...world, ...owned, config, nodeId: config.nodeId, metadata, tenants, ranges, movingRanges, decompress, clientState };
}

/** The state that all Kafka connections of a broker share. */

import type { Applications } from "../api/applications/applications.ts";
import type { ConnectionFault } from "../api/applications/connection-reasons.ts";
import type { BufferPool } from "../base/buffer-pool.ts";
import type { Clock } from "../base/clock.ts";
import type { User } from "../security/authorizer.ts";
import type { TenantQuotasPort } from "../security/quotas.ts";
import type { LoginRefusal } from "../security/sasl/exchange.ts";
import type { Counter } from "../telemetry/telemetry.ts";
import type { ClientAddresses } from "../zones/relayed-clients.ts";
import type { ZoneTraffic } from "../zones/zone-traffic.ts";
import type { ChunkPool } from "./chunk-pool.ts";
import type { Dispatcher, RoutedRequest } from "./dispatcher.ts";
import type { IterationFlusher } from "./iteration-flusher.ts";
import type { LoginRules } from "./login.ts";
import type { MemoryGate } from "./memory-gate.ts";
import type { ReachedListeners } from "./reached-listeners.ts";

export interface ConnectionLimits {
  /** The maximum size of a request (`socket.request.max.bytes`). */
  readonly maxFrameBytes: number;
  readonly maxPendingRequests: number;
  /** connections.max.idle.ms. With a negative value, idle connections are never closed. */
  readonly idleMs: number;
  readonly progressTimeoutMs: number;
  /** If true, a request that arrives too slowly is tolerated while no other connection waits for request memory. */
  readonly isProgressLenient?: boolean;
}

/**
 * The reasons for which the broker closes a connection. They are the values of the label `reason` in
 * `weir_connections_closed_by_broker_total`.
 */
export const CLOSE_REASONS = [
  "frame-size",
  "unserved",
  "malformed",
  "too-large",
  "slow",
  "idle",
  "load",
  "handler",
  "per-address",
  "excess",
  "quota",
  "login",
  "failed-logins",
  "user-deleted",
  "tenant",
  "tenant-limit",
  "application-limit",
  "tls",
  "cut-off",
  "former-address",
] as const;
export type CloseReason = (typeof CLOSE_REASONS)[number];

/** Why a connection is closed, for the log. */
export interface CloseCause {
  readonly reason: CloseReason;
  readonly message: string;
  readonly fault?: ConnectionFault | undefined;
  /** The client id, or null if no request had one. */
  readonly clientId: string | null;
  /** The name of the API of the request that caused the close. For an unknown API, it is the API key. */
  readonly api?: string;
}

/** The tenants' limits on connections. `tenant-connections.ts` implements them. */
export interface TenantConnectionsPort<Connection> {
  /** Returns why the tenant may not open another connection on this listener now, or undefined if it may. */
  findRefusal(tenantName: string, listener: string): LoginRefusal | undefined;
  /** Counts a connection whose principal is known. Returns the connection to close, if any, which may be this one. */
  admit(connection: Connection): (LoginRefusal & { readonly closed: Connection }) | undefined;
  forget(connection: Connection): void;
}

/**
 * The state that all Kafka connections of a broker share. `Connection` is a type parameter, because importing `connection.ts` would be a
 * cycle.
 */
export interface ServerShared<Connection> {
  /** False while the broker starts, or catches up after a pause of its process. Connections are accepted then, and wait. */
  readonly isServing: boolean;
  /** Called when bytes arrive, before they are parsed. */
  noteArrival(nowMs: number): void;
  /** Called when a connection begins to wait for request memory. `comesFirst` says that its client is connected and has authenticated. */
  noteMemoryWait(comesFirst: boolean): void;
  readonly left: { note(connection: Connection, isStuck: boolean): void };
  readonly clock: Clock;
  readonly dispatcher: Dispatcher;
  readonly applications: Applications;
  readonly reached: ReachedListeners;
  readonly gate: MemoryGate;
  readonly limits: ConnectionLimits;
  readonly logins: LoginRules;
  readonly traffic?: Pick<ZoneTraffic, "meterClient" | "clientZones"> | undefined;
  /** It is undefined at a broker without a zone or without peers. */
  addresses?: Pick<ClientAddresses, "isOutdated" | "getChangedMs"> | undefined;
  /** The rate limiters of the tenants. It is undefined until the broker has read the metadata log. */
  tenants?: Pick<TenantQuotasPort, "findLimiter"> | undefined;
  /**
   * Returns the name prefix of the user's tenant, such as "shop.", or "" if the user has no tenant. It is undefined until the broker has
   * read the metadata log.
   */
  findNamePrefix?: ((user: User) => string) | undefined;
  /** The pool of buffers in which requests that span several socket reads are assembled. */
  readonly frameBuffers: BufferPool;
  readonly chunkPool: ChunkPool;
  /** The buffer in which responses are collected for a write. It holds nothing between calls. */
  readonly staging: Uint8Array;
  readonly flusher: IterationFlusher;
  readonly metrics: {
    readonly receivedBytes: Counter;
    readonly sentBytes: Counter;
    countClose(reason: CloseReason): void;
  };
  /** Applies the tenants' connection limits once the principal is known. This may close this connection or another one. */
  admit?(connection: Connection): void;
  /** Returns why a tenant's connection limit would reject a new connection of this principal, or undefined if it would not. */
  findCrowding?(principal: string, listener: string): LoginRefusal | undefined;
  /**
   * Counts the connection towards its application's connections, when its first request arrives. If that application has too many, it
   * returns the reason for closing the connection.
   */
  charge?(connection: Connection, clientId: string | null): string | undefined;
  /** Logs the closing of a connection, and counts it in the metric. */
  logClosed(connection: Connection, cause: CloseCause): void;
  /** Reports an exception from a request handler. A failed assertion ends the process, and any other error is logged. */
  handlerFailed(connection: Connection, request: RoutedRequest, error: unknown): void;
  forget(connection: Connection): void;
}

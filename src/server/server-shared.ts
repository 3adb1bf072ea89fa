/** The state that all Kafka connections of a broker share. */

import type { Applications } from "../api/applications/applications.ts";
import type { ConnectionFault } from "../api/applications/connection-reasons.ts";
import type { BufferPool } from "../base/buffer-pool.ts";
import type { Clock } from "../base/clock.ts";
import type { User } from "../security/authorizer.ts";
import type { LoginRefusal } from "../security/sasl/exchange.ts";
import type { TenantQuotas } from "../security/tenants/tenant-quotas.ts";
import type { Counter } from "../telemetry/telemetry.ts";
import type { ZoneTraffic } from "../zones/zone-traffic.ts";
import type { ChunkPool } from "./chunk-pool.ts";
import type { Dispatcher, RoutedRequest } from "./dispatcher.ts";
import type { LoginRules } from "./login.ts";
import type { MemoryGate } from "./memory-gate.ts";
import type { ReachedListeners } from "./reached-listeners.ts";
import type { TurnFlusher } from "./turn-flusher.ts";

export interface ConnectionLimits {
  /** socket.request.max.bytes */
  readonly maxFrameBytes: number;
  readonly maxPendingRequests: number;
  /** connections.max.idle.ms; negative: never. */
  readonly idleMs: number;
  readonly progressTimeoutMs: number;
}

/** Why the broker closed a connection; the label of a metric. */
export const CLOSE_REASONS = [
  "frame-size",
  "unserved",
  "malformed",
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
  "tls",
  "cut-off",
] as const;
export type CloseReason = (typeof CLOSE_REASONS)[number];

/** Why a connection is closed, for the log. */
export interface CloseCause {
  readonly reason: CloseReason;
  readonly message: string;
  readonly fault?: ConnectionFault | undefined;
  /** Null when no request has named it. */
  readonly clientId: string | null;
  /** Name, or else number, of the API that was asked for. */
  readonly api?: string;
}

/** `Connection` is a parameter, because `connection.ts` imports this file. */
export interface ServerShared<Connection> {
  /** False while the broker starts, or catches up after a standstill: connections are accepted and wait. */
  readonly isServing: boolean;
  /** Something has arrived, and was not looked at yet. */
  noteArrival(nowMs: number): void;
  /** A connection begins to wait for request memory. */
  noteMemoryWait(): void;
  readonly clock: Clock;
  readonly dispatcher: Dispatcher;
  readonly applications: Applications;
  readonly reached: ReachedListeners;
  readonly gate: MemoryGate;
  readonly limits: ConnectionLimits;
  readonly logins: LoginRules;
  readonly traffic?: Pick<ZoneTraffic, "meterClient" | "clientZones"> | undefined;
  /** Undefined until the broker has read the metadata log. */
  tenants?: Pick<TenantQuotas, "findPacer"> | undefined;
  /** The prefix of the user's tenant, or empty. Undefined until the broker has read the metadata log. */
  findNamePrefix?: ((user: User) => string) | undefined;
  /** For frames that span chunks. */
  readonly frameBuffers: BufferPool;
  readonly chunkPool: ChunkPool;
  /** Where answers are gathered before a write; holds nothing between calls. */
  readonly staging: Uint8Array;
  readonly flusher: TurnFlusher;
  readonly metrics: {
    readonly receivedBytes: Counter;
    readonly sentBytes: Counter;
    countClose(reason: CloseReason): void;
  };
  /** The connection's principal is known. This may close it, or another one, for the limits of tenants. */
  admit?(connection: Connection): void;
  /** Why `admit` would close a connection of this principal. */
  findCrowding?(principal: string, listener: string): LoginRefusal | undefined;
  /** One log line and the metric. */
  logClosed(connection: Connection, cause: CloseCause): void;
  /** Logs, or ends the process when the error is a bug. */
  handlerFailed(connection: Connection, request: RoutedRequest, error: unknown): void;
  forget(connection: Connection): void;
}

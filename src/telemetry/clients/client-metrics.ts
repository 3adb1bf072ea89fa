/**
 * Receives metrics of clients (KIP-714). A client asks which metrics it should push and how often, and then pushes them. The rules are
 * those of Kafka's ClientMetricsManager.
 *
 * Any broker accepts the pushes of any client. If it has not seen the client before, it works out from the subscriptions what the client
 * should push.
 */

import type { Clock } from "../../base/clock.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import { toJavaAddress } from "../../base/ip-address.ts";
import type { Counter, Metrics } from "../telemetry.ts";
import { ClientSeries, ClientSeriesTable } from "./client-series.ts";
import { type ClientMetric, readOtlpMetrics } from "./otlp.ts";
import type { ClientAttribute, ClientMetricsSubscription } from "./subscription.ts";

/** The client that has sent a telemetry request. */
export interface MetricsClient {
  readonly clientId: string | null;
  readonly connection: {
    readonly principal: string;
    readonly host: string;
    /** The client's address and port, such as "127.0.0.1:51234". */
    readonly remoteAddress: string;
    readonly clientSoftwareName: string;
    readonly clientSoftwareVersion: string;
  };
}

/**
 * Provides all client metrics subscriptions. `getToken` returns a different object after they have changed, so callers can cache the list.
 */
export interface SubscriptionSource {
  getToken(): object;
  list(): readonly ClientMetricsSubscription[];
}

export interface ClientMetricsOptions {
  readonly clock: Clock;
  readonly metrics: Metrics;
  readonly crc32c: Crc32c;
  readonly subscriptions: SubscriptionSource;
  /** The maximum size of one push. It applies both before and after decompression. */
  readonly maxBytes: number;
  /** Throws when the bytes are damaged, or hold more than `maxBytes`. */
  readonly decompress: (codec: number, bytes: Uint8Array, maxBytes: number) => Uint8Array;
}

/** The metrics that a client is asked to push. */
export interface RequestedMetrics {
  readonly subscriptionId: number;
  /** The prefixes of the metric names. "*" means all metrics. */
  readonly metrics: readonly string[];
  readonly intervalMs: number;
}

export interface MetricsPush {
  readonly instanceId: string;
  readonly subscriptionId: number;
  readonly isTerminating: boolean;
  readonly codec: number;
  readonly bytes: Uint8Array;
}

export type PushOutcome = "taken" | "too-early" | "terminated" | "unknown-subscription" | "unknown-codec" | "too-large" | "unreadable";

interface Instance {
  requested: RequestedMetrics;
  /** The result of `SubscriptionSource.getToken` when `requested` was computed. Another token means that `requested` is out of date. */
  token: object;
  readonly series: ClientSeries;
  askedMs: number;
  pushedMs: number;
  isTerminating: boolean;
  /** Why the client's last push of metrics was rejected. It is undefined if that push was accepted. */
  refusal: PushOutcome | undefined;
  expiresMs: number;
}

const DEFAULT_INTERVAL_MS = 300_000;
const MAX_INSTANCES = 16_384;
const MIN_EXPIRY_MS = 60_000;
const MAX_CODEC = 4;
/** After these push errors, a client may request its subscription again at once. */
const ASKS_AGAIN: ReadonlySet<PushOutcome | undefined> = new Set<PushOutcome | undefined>(["unknown-subscription", "unknown-codec"]);

export class ClientMetrics {
  readonly #options: ClientMetricsOptions;
  /**
   * The client instances by id and principal, so that nobody can push for another user's client. The one that has been silent longest comes
   * first.
   */
  readonly #instances = new Map<string, Instance>();
  readonly #table: ClientSeriesTable;
  readonly #pushes: Counter;
  #subscriptions: readonly ClientMetricsSubscription[] = [];
  #token: object | undefined;

  constructor(options: ClientMetricsOptions) {
    const { metrics } = options;
    this.#options = options;
    this.#table = new ClientSeriesTable(metrics);
    this.#pushes = metrics.counter("weir_telemetry_pushes_total", "Metrics pushes received from clients.");
    metrics.observedGauge("weir_telemetry_clients", "Clients that have recently requested their metrics subscription.", () => {
      this.#expire();
      return this.#instances.size;
    });
  }

  get maxBytes(): number {
    return this.#options.maxBytes;
  }

  /** Returns the metrics that a client should push, or undefined if the client asks too often. */
  subscribe(instanceId: string, client: MetricsClient): RequestedMetrics | undefined {
    const instance = this.#find(instanceId, client);
    const nowMs = this.#options.clock.monotonicMs();
    if (nowMs - Math.max(instance.askedMs, instance.pushedMs) >= instance.requested.intervalMs) instance.askedMs = nowMs;
    else if (!ASKS_AGAIN.has(instance.refusal)) return undefined;
    instance.refusal = undefined;
    return instance.requested;
  }

  push(push: MetricsPush, client: MetricsClient): PushOutcome {
    this.#pushes.add(1);
    const instance = this.#find(push.instanceId, client);
    const outcome = this.#take(push, instance);
    instance.refusal = outcome === "taken" ? undefined : outcome;
    instance.isTerminating = push.isTerminating;
    return outcome;
  }

  #take({ subscriptionId, isTerminating, codec, bytes }: MetricsPush, instance: Instance): PushOutcome {
    const { clock, maxBytes, decompress } = this.#options;
    if (instance.isTerminating) return "terminated";
    const nowMs = clock.monotonicMs();
    // A push is too early if the interval has not passed since the last one. The first push after GetTelemetrySubscriptions is exempt,
    // because clients send it after a random part of the interval, so that they do not all push at once.
    if (instance.askedMs > instance.pushedMs || nowMs - instance.pushedMs >= instance.requested.intervalMs) instance.pushedMs = nowMs;
    else if (!isTerminating) return "too-early";
    if (subscriptionId !== instance.requested.subscriptionId) return "unknown-subscription";
    if (codec < 0 || codec > MAX_CODEC) return "unknown-codec";
    if (bytes.length > maxBytes) return "too-large";
    let metrics: readonly ClientMetric[];
    try {
      metrics = bytes.length === 0 ? [] : readOtlpMetrics(decompress(codec, bytes, maxBytes));
    } catch {
      return "unreadable";
    }
    this.#table.record(instance.series, metrics);
    return "taken";
  }

  #find(id: string, client: MetricsClient): Instance {
    this.#expire();
    const nowMs = this.#options.clock.monotonicMs();
    const token = this.#refresh();
    const { principal } = client.connection;
    const key = `${id} ${principal}`;
    let instance = this.#instances.get(key);
    if (instance === undefined) {
      const series = new ClientSeries(principal.slice(principal.indexOf(":") + 1), client.clientId ?? "", id);
      const never = Number.NEGATIVE_INFINITY;
      const requested = this.#request(id, client);
      instance = { requested, token, series, askedMs: never, pushedMs: never, isTerminating: false, refusal: undefined, expiresMs: 0 };
    } else if (instance.token !== token) {
      // As in Kafka, once the subscriptions have changed, the client may request its subscription or push metrics without waiting for the
      // interval.
      const never = Number.NEGATIVE_INFINITY;
      Object.assign(instance, { requested: this.#request(id, client), token, askedMs: never, pushedMs: never, refusal: undefined });
    }
    instance.expiresMs = nowMs + Math.max(MIN_EXPIRY_MS, 3 * instance.requested.intervalMs);
    this.#instances.delete(key);
    this.#instances.set(key, instance);
    return instance;
  }

  /**
   * Removes expired clients, starting with the one that has been silent longest. It also evicts clients while there are MAX_INSTANCES of
   * them. It stops at the first client that may stay. So a client with a short push interval can outlive its expiry, until it reaches the
   * front of the map.
   */
  #expire(): void {
    const nowMs = this.#options.clock.monotonicMs();
    for (const [key, { expiresMs, series }] of this.#instances) {
      if (nowMs < expiresMs && this.#instances.size < MAX_INSTANCES) return;
      this.#instances.delete(key);
      this.#table.forget(series);
    }
  }

  #refresh(): object {
    const { subscriptions } = this.#options;
    const token = subscriptions.getToken();
    if (token !== this.#token) {
      this.#token = token;
      this.#subscriptions = subscriptions.list();
    }
    return token;
  }

  /** Combines all subscriptions that match a client into one. */
  #request(id: string, { clientId, connection }: MetricsClient): RequestedMetrics {
    const attributes: Readonly<Record<ClientAttribute, string>> = {
      client_instance_id: id,
      client_id: clientId ?? "",
      client_software_name: connection.clientSoftwareName,
      client_software_version: connection.clientSoftwareVersion,
      client_source_address: connection.host,
      client_source_port: connection.remoteAddress.slice(connection.remoteAddress.lastIndexOf(":") + 1),
    };
    // The client's address is matched in two spellings. A pattern that was written for Kafka expects an IPv6 address as Java prints it,
    // with all eight groups.
    const spellings = [attributes, { ...attributes, client_source_address: toJavaAddress(connection.host) }];
    const matching = this.#subscriptions.filter(({ match }) =>
      spellings.some((spelling) => match.every(([name, pattern]) => pattern.matches(spelling[name]))),
    );
    const named = new Set(matching.flatMap(({ metrics }) => metrics));
    const metrics = named.has("*") ? ["*"] : [...named].sort();
    const intervalMs = Math.min(DEFAULT_INTERVAL_MS, ...matching.map((subscription) => subscription.intervalMs));
    const text = new TextEncoder().encode(JSON.stringify([metrics, intervalMs, id]));
    return { subscriptionId: this.#options.crc32c(text, 0, text.length) | 0, metrics, intervalMs };
  }
}

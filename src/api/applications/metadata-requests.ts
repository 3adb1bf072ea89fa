/**
 * Detects a client that reaches its bootstrap server, but cannot connect to the advertised addresses. Such a client keeps sending Metadata
 * requests to the bootstrap server. Java, librdkafka and KafkaJS's producer repeat them every 0.1 to 2 s. A healthy idle client sends one
 * only every few minutes.
 */
import { formatHostAndPort } from "../../base/ip-address.ts";
import { isLoopbackHost } from "../../config/values.ts";
import type { InitProducerIdRequest } from "../../protocol/messages/init-producer-id.ts";

/**
 * A Metadata request counts as a retry if it arrives 250 ms to 3 s after the previous one. Requests that are closer together count as one.
 */
const RETRY_MIN_MS = 250;
const RETRY_MAX_MS = 3_000;
/**
 * The minimum number of consecutive Metadata retries for a client to count as stuck. librdkafka's producer may give up after nine retries
 * in 18 s.
 */
const MIN_RETRIES = 7;
/**
 * If a client sends no Metadata retry to this broker for longer than this, its count of retries starts again from 0. Gaps are normal,
 * because librdkafka picks one of its bootstrap servers at random for each try.
 */
const PAUSE_MS = 45_000;
const MIN_SERIES_MS = 10_000;
/** A healthy client gets beyond bootstrap requests, such as Metadata, within this time. No client is reported as stuck earlier. */
const PATIENCE_MS = 30_000;
const SHOWN_MS = 600_000;
const MAX_ADDRESSES = 5;

/** The APIs that a client uses on its connection to a bootstrap server. */
const BOOTSTRAP_APIS: ReadonlySet<string> = new Set([
  "ApiVersions",
  "SaslHandshake",
  "SaslAuthenticate",
  "Metadata",
  "FindCoordinator",
  "GetTelemetrySubscriptions",
  "PushTelemetry",
]);

export function isBootstrapRequest(apiName: string, request: unknown): boolean {
  return BOOTSTRAP_APIS.has(apiName) || (apiName === "InitProducerId" && (request as InitProducerIdRequest).transactionalId === null);
}

export interface ListenerAddresses {
  /** The port that this broker's listener is bound to. */
  readonly boundPort: number | undefined;
  /** The addresses that all brokers advertise to clients of this listener. */
  readonly advertised: readonly { readonly host: string; readonly port: number }[];
}

/**
 * Counts an application's Metadata requests, to detect a client that keeps retrying because it cannot reach the advertised addresses. Times
 * come from the monotonic clock.
 */
export class MetadataRequests {
  count = 0;
  firstMs = 0;
  givenAddresses: readonly string[] = [];
  /** True if the client runs on the broker's machine, and the advertised address is the one that it has already connected to. */
  #isAddressProven = false;
  #countedMs = Number.NEGATIVE_INFINITY;
  #retries = 0;
  #firstRetryMs = 0;
  #lastRetryMs = Number.NEGATIVE_INFINITY;
  /** The last time at which the client counted as stuck, because it had retried Metadata often enough and for long enough. */
  #stuckMs = Number.NEGATIVE_INFINITY;

  /**
   * Records a Metadata request. A response with an error, such as an unknown topic, resets the count of retries, because the error explains
   * why the client retries.
   */
  note(host: string, readAddresses: () => ListenerAddresses, hasErrors: boolean, nowMs: number): void {
    if (this.count++ === 0) this.firstMs = nowMs;
    if (hasErrors) this.#retries = 0;
    const gapMs = nowMs - this.#countedMs;
    if (gapMs < RETRY_MIN_MS) return;
    this.#countedMs = nowMs;
    const { advertised, boundPort } = readAddresses();
    this.givenAddresses = advertised.slice(0, MAX_ADDRESSES).map((broker) => formatHostAndPort(broker.host, broker.port));
    const isOwnHost = (given: string): boolean => given === host || (isLoopbackHost(host) && given === "localhost");
    this.#isAddressProven = advertised.some((broker) => broker.port === boundPort && isOwnHost(broker.host));
    if (hasErrors || gapMs > RETRY_MAX_MS) return;
    if (nowMs - this.#lastRetryMs > PAUSE_MS) this.#retries = 0;
    if (this.#retries++ === 0) this.#firstRetryMs = nowMs;
    this.#lastRetryMs = nowMs;
    if (this.#retries >= MIN_RETRIES && nowMs - this.#firstRetryMs >= MIN_SERIES_MS) this.#stuckMs = nowMs;
  }

  isSuspect(nowMs: number): boolean {
    return !this.#isAddressProven && nowMs - this.#stuckMs <= SHOWN_MS && nowMs - this.firstMs >= PATIENCE_MS;
  }
}

/**
 * Detects outages of the object store from the results of all requests. It logs `store.unavailable` once a minute during an outage, and
 * `store.recovered` at the first response. A single rejection or lost response is left to the retries.
 *
 * During an outage, only a few requests a second are sent, to find out whether the store is back. The others fail at once, with an error
 * that says that they were not applied. The number of waiting requests grows with connections and partitions, and they must not all hit a
 * recovering store at once.
 */
import type { Clock } from "../base/clock.ts";
import { Trouble } from "../base/trouble.ts";
import type { Logger, Metrics } from "../telemetry/telemetry.ts";
import { wasGivenUpEarly } from "./hung-calls.ts";
import type { ObjectStore } from "./object-store.ts";
import { type SendCall, type StoreCall, StoreDecorator } from "./store-decorator.ts";
import { type StoreTroubleCode, storeTrouble } from "./troubles.ts";

/** The object store counts as unavailable after 5 consecutive failed requests, or after 2 if they are at least 10 s apart. */
const FAILURES_IN_A_ROW = 5;
const FEW_FAILURES = 2;
const FEW_FAILURES_SPAN_MS = 10_000;
const LOG_EVERY_MS = 60_000;
/**
 * While the object store is unavailable, only a few requests are let through, to find out whether it is back. These are the burst size and
 * the rate of that limit.
 */
const PROBE_BURST = 4;
const PROBES_PER_SECOND = 4;

/** These error codes concern one request or one object, and do not indicate an outage of the store. */
const NO_OUTAGE: ReadonlySet<string> = new Set<StoreTroubleCode>([
  "store-conflict",
  "store-checksum-mismatch",
  "store-object-short",
  "store-unordered-listing",
  "store-no-conditional-writes",
  "store-refused",
]);

/**
 * The error codes that guarantee that a request was not applied. During an outage, most requests are failed without being sent. If the
 * error that caused the outage has one of these codes, they get that code too. Otherwise they get "store-unavailable".
 */
const SAYS_IT_AGAIN: ReadonlySet<string> = new Set<StoreTroubleCode>([
  "store-unreachable",
  "store-access-denied",
  "store-credentials-expired",
  "store-credentials-denied",
  "store-credentials-unavailable",
  "store-credentials-unreachable",
  "store-credentials-timeout",
  "store-no-credentials",
  "store-clock-skew",
  "store-no-bucket",
  "store-wrong-region",
  "store-redirected",
]);

interface Away {
  readonly sinceMs: number;
  trouble: Trouble;
  failures: number;
  heldBack: number;
  loggedMs: number;
  probes: number;
  probesAtMs: number;
}

export class WatchedStore extends StoreDecorator {
  readonly #clock: Clock;
  readonly #logger: Logger;
  #failuresInARow = 0;
  #firstFailureMs = 0;
  #away: Away | undefined;

  constructor(inner: ObjectStore, clock: Clock, logger: Logger, metrics: Metrics) {
    super(inner);
    this.#clock = clock;
    this.#logger = logger;
    metrics.observedGauge("weir_store_available", "1 while the object store is available, otherwise 0.", () =>
      this.#away === undefined ? 1 : 0,
    );
    this.#heldBack = metrics.counter(
      "weir_store_held_back_total",
      "Requests not sent because the object store is unavailable and other requests already check it.",
    );
  }

  readonly #heldBack: { add(value: number): void };

  /** Why the store is unavailable; undefined while it answers. */
  override get outage(): Trouble | undefined {
    return this.#away?.trouble;
  }

  protected override async pass<Answer>({ operation, key, options }: StoreCall, send: SendCall<Answer>): Promise<Answer> {
    if (this.#away !== undefined && !this.#mayAsk(this.#away)) throw this.#holdBack(this.#away, operation, key);
    try {
      const value = await send();
      this.#noteAnswer();
      return value;
    } catch (error) {
      // A failed deletion never counts as an outage. No client waits for it, and a store may reject only deletions (no permission, too many
      // at once).
      if (error instanceof Trouble && operation !== "delete" && !wasGivenUpEarly(error, options?.deadlineMs)) this.#noteTrouble(error);
      throw error;
    }
  }

  #noteTrouble(trouble: Trouble): void {
    if (NO_OUTAGE.has(trouble.code)) this.#noteAnswer();
    else this.#noteFailure(trouble);
  }

  #mayAsk(away: Away): boolean {
    const nowMs = this.#clock.monotonicMs();
    away.probes = Math.min(PROBE_BURST, away.probes + ((nowMs - away.probesAtMs) * PROBES_PER_SECOND) / 1_000);
    away.probesAtMs = nowMs;
    if (away.probes < 1) return false;
    away.probes -= 1;
    return true;
  }

  #holdBack(away: Away, operation: string, key: string): Trouble {
    away.heldBack += 1;
    this.#heldBack.add(1);
    const code = SAYS_IT_AGAIN.has(away.trouble.code) ? (away.trouble.code as StoreTroubleCode) : "store-unavailable";
    const { message, remedy } = away.trouble;
    return storeTrouble(code, {
      store: this.description,
      operation,
      key,
      detail: `not sent: the store is unavailable, and other requests already check whether it responds again; the last one failed with: ${message}`,
      remedy: code === away.trouble.code || away.trouble.code === "store-full" ? remedy : undefined,
      cause: away.trouble,
    });
  }

  #noteAnswer(): void {
    this.#failuresInARow = 0;
    const away = this.#away;
    if (away === undefined) return;
    this.#away = undefined;
    this.#logger.info("store.recovered", `the object store ${this.description} responds again`, {
      awayMs: Math.round(this.#clock.monotonicMs() - away.sinceMs),
      failedRequests: away.failures,
      heldBackRequests: away.heldBack,
    });
  }

  #noteFailure(trouble: Trouble): void {
    const nowMs = this.#clock.monotonicMs();
    if (this.#away !== undefined) {
      this.#away.trouble = trouble;
      this.#away.failures += 1;
      if (nowMs - this.#away.loggedMs >= LOG_EVERY_MS) this.#log(this.#away, nowMs);
      return;
    }
    if (this.#failuresInARow === 0) this.#firstFailureMs = nowMs;
    this.#failuresInARow += 1;
    const isLong = this.#failuresInARow >= FEW_FAILURES && nowMs - this.#firstFailureMs >= FEW_FAILURES_SPAN_MS;
    if (this.#failuresInARow < FAILURES_IN_A_ROW && !isLong) return;
    this.#away = {
      sinceMs: this.#firstFailureMs,
      trouble,
      failures: this.#failuresInARow,
      heldBack: 0,
      loggedMs: nowMs,
      probes: PROBE_BURST,
      probesAtMs: nowMs,
    };
    this.#log(this.#away, nowMs);
  }

  #log(away: Away, nowMs: number): void {
    away.loggedMs = nowMs;
    this.#logger.warn("store.unavailable", `requests to the object store are retried: ${away.trouble.message}`, {
      code: away.trouble.code,
      awayMs: Math.round(nowMs - away.sinceMs),
      failedRequests: away.failures,
    });
  }
}

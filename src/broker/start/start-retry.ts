/**
 * Decides how long a starting broker waits for the object store.
 *
 * If the WAL already belongs to a cluster, the configuration has worked before. The broker then waits without limit for anything that can
 * recover by itself after a boot: the network, DNS, credentials or the clock. A broker that gave up would stay down, or restart in a loop.
 *
 * With a new WAL the configuration is untested, and its operator is watching. The broker still waits through an outage. But it fails after
 * a short time if the endpoint has never answered, and at once if the store rejects its requests.
 */
import type { Clock } from "../../base/clock.ts";
import type { Random } from "../../base/random.ts";
import type { Trouble } from "../../base/trouble.ts";
import { EndlessRetry, type RetryEvents } from "../../objectstore/endless-retry.ts";
import type { StoreTroubleCode } from "../../objectstore/troubles.ts";
import type { Logger } from "../../telemetry/telemetry.ts";

/**
 * If the WAL is new and the object store has never answered, a starting broker waits this long for it. After that it assumes that the
 * configured endpoint is wrong, and fails.
 */
const MAX_UNREACHABLE_MS = 5_000;
const LOG_EVERY_MS = 300_000;
const START_EVENTS: RetryEvents = { failing: "start.waiting", working: "start.resumed", effect: "the broker has not started yet" };

const UNREACHABLE: readonly StoreTroubleCode[] = ["store-unreachable", "store-credentials-unreachable"];
const OUTAGES: ReadonlySet<string> = new Set<StoreTroubleCode>([
  ...UNREACHABLE,
  "store-unavailable",
  "store-timeout",
  "store-outcome-unknown",
  "store-conflict",
  "store-credentials-expired",
  "store-credentials-unavailable",
  "store-credentials-timeout",
]);
/**
 * In a new configuration, these errors mean that it is wrong. In a configuration that has worked before, they mean that something outside
 * the broker is not ready yet.
 */
const NOT_READY: ReadonlySet<string> = new Set<StoreTroubleCode>([
  "store-no-credentials",
  "store-credentials-denied",
  "store-access-denied",
  "store-clock-skew",
  "store-no-bucket",
  "store-full",
  "store-refused",
]);

export interface StartRetryOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** True if the WAL already belongs to a cluster, which shows that the configuration has worked before. */
  readonly isWalClaimed: boolean;
  /** The names and text of the log events about waiting and resuming. The default is `START_EVENTS`. */
  readonly events?: RetryEvents;
}

export class StartRetry {
  private readonly clock: Clock;
  private readonly isWalClaimed: boolean;
  private readonly retry: EndlessRetry;
  private readonly startedMs: number;
  private hasAnswered = false;

  constructor({ clock, random, logger, isWalClaimed, events = START_EVENTS }: StartRetryOptions) {
    this.clock = clock;
    this.isWalClaimed = isWalClaimed;
    this.retry = new EndlessRetry(clock, random, logger, { ...events, repeatEveryMs: LOG_EVERY_MS });
    this.startedMs = clock.monotonicMs();
  }

  /** The error that currently delays the start. */
  get trouble(): Trouble | undefined {
    return this.retry.trouble;
  }

  /** Retries `call` as long as waiting can help, and otherwise rejects with its error. `call` must be safe to repeat after a failure. */
  async run<Value>(what: string, call: () => Promise<Value>): Promise<Value> {
    const value = await this.retry.run(what, new AbortController().signal, (trouble) => this.canPass(trouble), call);
    this.hasAnswered = true;
    return value;
  }

  private canPass({ code }: Trouble): boolean {
    if (this.isWalClaimed) return OUTAGES.has(code) || NOT_READY.has(code);
    if (!OUTAGES.has(code)) return false;
    if (!UNREACHABLE.includes(code as StoreTroubleCode)) this.hasAnswered = true;
    return this.hasAnswered || this.clock.monotonicMs() - this.startedMs < MAX_UNREACHABLE_MS;
  }
}

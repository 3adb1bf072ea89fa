/**
 * Polls the cloud's metadata service once a second for notices that this machine will be terminated. Each URL path is polled separately, so
 * one that hangs delays no other.
 *
 * A failed read neither adds nor withdraws a notice. While reads fail, a known notice stays in effect until a minute after its announced
 * time.
 */
import { type Backoff, longestPauseMs } from "../base/backoff.ts";
import type { Clock } from "../base/clock.ts";
import { PeriodicTasks } from "../base/periodic.ts";
import { keepTrouble, Trouble } from "../base/trouble.ts";
import type { Counter, Logger, Metrics } from "../telemetry/telemetry.ts";
import { type Cloud, NO_NOTICES, NOTICE_KINDS, type Notice, type NoticeSource } from "./cloud.ts";

export interface NoticeWatchOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly onBug: (error: unknown) => void;
}

/** A notice that is in effect. It stays the same object until it is withdrawn. */
export interface StandingNotice extends Omit<Notice, "leftMs"> {
  /** The monotonic time at which the machine is interrupted, or at which a rebalance recommendation expires. */
  readonly endsMs: number;
}

const READ_EVERY_MS = 1_000;
/**
 * The cloud's metadata service may report that a URL path for termination notices does not exist. That path is then polled with this
 * backoff. Google Kubernetes Engine (GKE) hides the path from pods permanently, but elsewhere it may be missing only for a moment.
 */
const ABSENT_RETRY: Backoff = { firstPauseMs: 2_000, maxPauseMs: 600_000 };
const FIRST_READ_WITHIN_MS = 1_000;
/**
 * The broker leaves the cluster this long before the cloud's scheduled maintenance of its machine. It does not leave at once, because
 * maintenance is announced up to days in advance.
 */
const MAINTENANCE_LEAD_MS = 60_000;
const UNCONFIRMED_MS = 60_000;

export class NoticeWatch {
  /** Resolves when the cloud has been polled once for each kind of interruption notice, and after a second at the latest. */
  readonly whenRead: Promise<void>;
  readonly #cloud: Cloud;
  readonly #options: NoticeWatchOptions;
  readonly #tasks: PeriodicTasks;
  readonly #standing = new Map<NoticeSource, readonly StandingNotice[]>();
  readonly #failing = new Set<NoticeSource>();
  /** For each URL path that is polled for notices, how often the metadata service has reported it missing since the last valid response. */
  readonly #absent = new Map<NoticeSource, number>();
  readonly #listeners: (() => void)[] = [];
  readonly #failures: Counter;

  constructor(cloud: Cloud, options: NoticeWatchOptions) {
    const { clock, metrics } = options;
    this.#cloud = cloud;
    this.#options = options;
    this.#tasks = new PeriodicTasks(options);
    this.#failures = metrics.counter("weir_cloud_read_failures_total", "Reads of the cloud's metadata service without a valid response.");
    for (const kind of NOTICE_KINDS) {
      const help = "1 while the cloud has an interruption notice of this kind for the machine. It is absent if no notices are read.";
      metrics.observedGauge("weir_cloud_notice", help, () => Number(this.#list().some((notice) => notice.kind === kind)), { kind });
    }
    const { promise, resolve } = Promise.withResolvers<void>();
    this.whenRead = promise;
    clock.schedule(FIRST_READ_WITHIN_MS, resolve);
    this.onRead(() => {
      if (this.#standing.size === cloud.sources.length) resolve();
    });
    for (const source of cloud.sources) {
      const pauseMs = (): number => {
        const absences = this.#absent.get(source);
        return absences === undefined ? READ_EVERY_MS : longestPauseMs(ABSENT_RETRY, absences);
      };
      this.#tasks.nowAndEvery(pauseMs, () => this.#read(source));
    }
  }

  /**
   * The cloud's interruption notice for which the broker must leave the cluster now, if any. Of several, it is the one with the earliest
   * deadline. A "pause" notice, which only freezes the machine for some seconds, is chosen only if there is no other.
   */
  get due(): StandingNotice | undefined {
    const soonMs = this.#options.clock.monotonicMs() + MAINTENANCE_LEAD_MS;
    const due = this.#list()
      .filter(({ kind, endsMs }) => kind === "spot" || kind === "scale-in" || (kind !== "rebalance" && endsMs <= soonMs))
      .sort((left, right) => left.endsMs - right.endsMs);
    return due.find(({ kind }) => kind !== "pause") ?? due[0];
  }

  get recommendation(): StandingNotice | undefined {
    return this.#list().find(({ kind }) => kind === "rebalance");
  }

  /** Registers a listener that is called after each poll of the cloud's metadata service, even a failed one. */
  onRead(listener: () => void): void {
    this.#listeners.push(listener);
  }

  close(): void {
    this.#tasks.close();
  }

  #list(): StandingNotice[] {
    return [...this.#standing.values()].flat();
  }

  async #read(source: NoticeSource): Promise<void> {
    const { clock, logger } = this.#options;
    const found = await source().catch(keepTrouble);
    if (this.#tasks.isClosed) return;
    this.#noteOutcome(source, found instanceof Trouble ? found : undefined);
    const nowMs = clock.monotonicMs();
    const before = this.#standing.get(source) ?? [];
    const after =
      found instanceof Trouble
        ? before.filter(({ endsMs }) => nowMs < endsMs + UNCONFIRMED_MS)
        : found.map(({ kind, reason, leftMs }) => before.find((old) => old.reason === reason) ?? { kind, reason, endsMs: nowMs + leftMs });
    this.#standing.set(source, after);
    for (const { kind, reason } of before.filter((notice) => !after.includes(notice))) {
      logger.info("cloud.notice-gone", `the cloud's interruption notice for this machine is gone: ${reason}`, {
        cloud: this.#cloud.name,
        kind,
      });
    }
    for (const { kind, reason, endsMs } of after.filter((notice) => !before.includes(notice))) {
      logger.warn("cloud.notice", reason, { cloud: this.#cloud.name, kind, leftMs: Math.max(0, Math.round(endsMs - nowMs)) });
    }
    for (const listener of this.#listeners) listener();
  }

  #noteOutcome(source: NoticeSource, trouble: Trouble | undefined): void {
    const { logger } = this.#options;
    const cloud = this.#cloud.name;
    if (trouble === undefined) {
      const [hasFailed, wasAbsent] = [this.#failing.delete(source), this.#absent.delete(source)];
      const hasRecovered = (hasFailed || wasAbsent) && this.#failing.size === 0;
      if (hasRecovered) logger.info("cloud.readable", "the cloud's interruption notices can be read again", { cloud });
      return;
    }
    const { code, message, remedy } = trouble;
    if (code === NO_NOTICES) {
      const absences = this.#absent.get(source) ?? 0;
      this.#absent.set(source, absences + 1);
      if (absences === 0)
        logger.warn("cloud.unreadable", `the cloud's interruption notices are not available: ${message}`, { cloud, code, remedy });
      return;
    }
    this.#failures.add(1);
    if (this.#failing.size === 0)
      logger.warn("cloud.unreadable", `the cloud's interruption notices cannot be read: ${message}`, { cloud, code, remedy });
    this.#failing.add(source);
  }
}

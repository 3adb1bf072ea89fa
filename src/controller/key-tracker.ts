/**
 * Makes the keys of one broker's segment objects, and tracks which are *unsettled*: neither committed to the metadata log nor marked for
 * deletion. Keys are numbered, and the lowest unsettled number is the broker's *settled count* (`metadata/maps/settled-counts.ts`). For
 * example, if keys 1, 2 and 4 are committed and key 3 is still being uploaded, the count is 3. The broker reports the count to the
 * controller along with later changes.
 *
 * A key is *given up* when its upload is aborted, or when the request to commit it was rejected or could not be sent. The key is marked for
 * deletion five minutes later, unless the request is sent again. The delay lets a PUT that is still in flight arrive first. An object that
 * appeared after its deletion would stay for ever, because the cleanup of leftover objects skips all keys below the settled count.
 */
import type { Clock } from "../base/clock.ts";
import { type PeriodicTask, PeriodicTasks } from "../base/periodic.ts";
import type { Random } from "../base/random.ts";
import { ignoreTrouble } from "../base/trouble.ts";
import { parseWriterKey } from "../metadata/log/keys.ts";
import type { MetadataLog } from "../metadata/log/metadata-log.ts";
import { getSettledCount, type Writer } from "../metadata/maps/settled-counts.ts";
import { type KeyRequest, type MakeObjectKey, makeObjectKeys } from "../storage/upload/object-keys.ts";
import type { Logger, Metrics } from "../telemetry/telemetry.ts";
import type { BrokerChannel } from "./broker-channel.ts";
import type { Change, ChangeOutcome } from "./changes.ts";

export interface KeyTrackerDependencies {
  readonly log: Pick<MetadataLog, "image">;
  readonly channel: Pick<BrokerChannel, "submit">;
  readonly writer: Writer;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly onBug: (error: unknown) => void;
}

/** A metadata change that either records an uploaded object in the metadata log, or marks it for deletion. */
export type ObjectChange = Extract<Change, { readonly objectKey: string; readonly kind: Exclude<Change["kind"], "page-in"> }>;

interface UnsettledKey {
  readonly key: string;
  readonly madeMs: number;
  readonly signal: AbortSignal | undefined;
  /** True while this broker waits for the controller to answer its request to commit the object or to mark it for deletion. */
  isSubmitted: boolean;
  givenUpMs: number | undefined;
}

const REVIEW_EVERY_MS = 60_000;
/**
 * How long after an upload was abandoned its object is marked for deletion. This is five times a PUT's deadline, so no PUT can still create
 * the object by then.
 */
const WRITE_OFF_AFTER_MS = 300_000;
const WARN_AFTER_MS = 900_000;
/**
 * The minimum interval at which a broker tells the controller which of its uploads are finished. An upload is finished when its object is
 * committed or marked for deletion. These reports are attached to requests that the broker sends anyway.
 */
const REPORT_EVERY_MS = 5_000;
/** If a broker sends no other request to the controller for this long, it reports its finished uploads in a request of their own. */
const REPORT_ALONE_AFTER_MS = 30_000;

export class KeyTracker {
  readonly #deps: KeyTrackerDependencies;
  readonly #makeKey: MakeObjectKey;
  readonly #tasks: PeriodicTasks;
  readonly #loneReports: PeriodicTask;
  readonly #reviews: PeriodicTask;
  /** This broker's new objects that are neither committed nor marked for deletion yet, by key, oldest first. */
  readonly #unsettled = new Map<string, UnsettledKey>();
  #warnedOf: string | undefined;
  #nextCount = 1;
  #reportedMs = Number.NEGATIVE_INFINITY;

  constructor(dependencies: KeyTrackerDependencies) {
    const { writer, random, clock, metrics } = dependencies;
    this.#deps = dependencies;
    this.#makeKey = makeObjectKeys(writer.brokerEpoch, writer.walId, random);
    this.#tasks = new PeriodicTasks(dependencies);
    // A broker tells the controller which of its uploads are finished, usually in the request that records its next upload. It sends a
    // separate request only if two or more uploads are unreported. Otherwise each upload in a cluster with little traffic would cost a
    // second metadata log entry.
    this.#loneReports = this.#tasks.every(
      () => (this.#countUnreported() > 1 ? REPORT_ALONE_AFTER_MS : undefined),
      () => this.#report(),
    );
    this.#reviews = this.#tasks.every(
      () => (this.#unsettled.size > 0 ? REVIEW_EVERY_MS : undefined),
      () => this.#review(),
    );
    metrics.observedGauge(
      "weir_unsettled_object_age_seconds",
      "Age of this broker's oldest object that is neither committed nor written off. Until then, its later objects stay in the metadata in memory.",
      () => (this.#oldest === undefined ? 0 : (clock.monotonicMs() - this.#oldest.madeMs) / 1_000),
    );
  }

  make(request: KeyRequest = {}): string {
    const { signal, insteadOf } = request;
    if (insteadOf !== undefined) this.giveUp(insteadOf);
    const key = this.#makeKey(request);
    this.#nextCount = countOf(key) + 1;
    this.#unsettled.set(key, { key, madeMs: this.#deps.clock.monotonicMs(), signal, isSubmitted: false, givenUpMs: undefined });
    this.#reviews.wake();
    return key;
  }

  /**
   * Notes that the uploaded object `key` will not be recorded in the metadata log, so that it is marked for deletion later. It does nothing
   * if the object is already recorded or marked.
   */
  giveUp(key: string): void {
    const unsettled = this.#unsettled.get(key);
    if (unsettled !== undefined) unsettled.givenUpMs ??= this.#deps.clock.monotonicMs();
  }

  /**
   * Asks the controller to commit an object or to mark it for deletion, and remembers whether that succeeded. Errors from
   * `BrokerChannel.submit` are passed on.
   */
  async submit(change: ObjectChange): Promise<ChangeOutcome> {
    const { channel, clock, log, onBug } = this.#deps;
    const { objectKey } = change;
    const unsettled = this.#unsettled.get(objectKey);
    if (unsettled === undefined) return await channel.submit(change);
    unsettled.isSubmitted = true;
    unsettled.givenUpMs = undefined;
    try {
      const answer = channel.submit(change);
      if (clock.monotonicMs() - this.#reportedMs >= REPORT_EVERY_MS) this.#report().catch(onBug);
      const outcome = await answer;
      if (outcome.kind !== "refused" || log.image.getObject(objectKey) !== undefined) this.#unsettled.delete(objectKey);
      return outcome;
    } finally {
      unsettled.isSubmitted = false;
      this.giveUp(objectKey);
      this.#loneReports.reschedule();
    }
  }

  close(): void {
    this.#tasks.close();
  }

  get #oldest(): UnsettledKey | undefined {
    return this.#unsettled.values().next().value;
  }

  get #settledCount(): number {
    return this.#oldest === undefined ? this.#nextCount : countOf(this.#oldest.key);
  }

  /**
   * Returns how many of this broker's uploads are finished but not yet reported to the controller. An upload is finished when its object,
   * and every earlier one, is committed or marked for deletion. For example, if uploads 1 to 5 are finished and 1 to 3 are reported, the
   * result is 2. It is 0 if this process was fenced, and its count has been removed since.
   */
  #countUnreported(): number {
    const stored = getSettledCount(this.#deps.log.image, this.#deps.writer);
    // `stored` is the sequence number below which this broker has reported all its uploads as finished. It begins at 0, but uploads are
    // numbered from 1, so 0 is treated as 1.
    return stored === undefined ? 0 : this.#settledCount - Math.max(1, stored);
  }

  #review(): void {
    const { clock, writer, logger, onBug } = this.#deps;
    const nowMs = clock.monotonicMs();
    for (const { key, signal, isSubmitted, givenUpMs = nowMs } of this.#unsettled.values()) {
      if (isSubmitted) continue;
      if (signal?.aborted === true) this.giveUp(key);
      if (nowMs - givenUpMs < WRITE_OFF_AFTER_MS) continue;
      this.submit({ kind: "write-off-object", objectKey: key, walId: writer.walId }).catch(ignoreTrouble).catch(onBug);
    }
    const oldest = this.#oldest;
    if (oldest === undefined || oldest.key === this.#warnedOf || nowMs - oldest.madeMs < WARN_AFTER_MS) return;
    this.#warnedOf = oldest.key;
    const message =
      "an uploaded segment object is neither committed nor abandoned, so the metadata of this broker's later objects stays in memory";
    logger.warn("objects.unsettled", message, { objectKey: oldest.key, waitedMs: Math.round(nowMs - oldest.madeMs) });
  }

  async #report(): Promise<void> {
    if (this.#countUnreported() <= 0) return;
    this.#reportedMs = this.#deps.clock.monotonicMs();
    await this.#deps.channel.submit({ kind: "settle", count: this.#settledCount }).catch(ignoreTrouble);
  }
}

function countOf(key: string): number {
  return parseWriterKey(key)!.count;
}

/**
 * Chooses the bucket for the WAL's remote replica, if the setting `wal` is `mirror:DEVICE,s3:` or uses `express:`. A bucket other than the
 * cluster's is used only after a test write (a probe) has succeeded. A bucket that has failed is used again only after a short pause
 * (`failure-series.ts`), and once a probe has succeeded quickly. A bucket that works is not probed.
 */
import type { Clock } from "../../base/clock.ts";
import { type PeriodicTask, PeriodicTasks } from "../../base/periodic.ts";
import { messageOf, Trouble } from "../../base/trouble.ts";
import { CallTimeout } from "../../base/waits/call-timeout.ts";
import { CLUSTER_STORE, type SidePlace, trySideStore } from "../../storage/wal/sides/wal-side.ts";
import { FailureSeries } from "./failure-series.ts";
import type { SidePreference } from "./side-preference.ts";

export interface WantedBucket {
  /** The bucket's location, in the form in which the metadata log stores it (`SidePlace`). */
  readonly store: string;
  /** The bucket's name in messages, such as "the bucket of zone b". */
  readonly name: string;
}

export interface BucketPreferenceOptions {
  /** The buckets in order of preference. */
  readonly buckets: readonly WantedBucket[];
  /** The explanation for operators if `buckets` is empty. */
  readonly whyNone?: string;
  /** Returns a reason why the bucket must not be used even if it works, or undefined if there is none. It is called before each probe. */
  readonly findObstacle?: (store: string) => Promise<string | undefined>;
  /**
   * Returns true while the results of `findObstacle` are only guesses, and may change. Meanwhile `findObstacle` is called even for the
   * buckets that work.
   */
  readonly isProvisional?: () => boolean;
  /** Proves that the bucket takes conditional writes. Rejects with a Trouble, or with the reason of `signal`. */
  readonly probe: (store: string, signal: AbortSignal) => Promise<unknown>;
  readonly clock: Clock;
  readonly onBug: (error: unknown) => void;
}

interface Candidate extends WantedBucket {
  /** The reason why the bucket is not used. */
  obstacle: string | undefined;
  /** The last result of `findObstacle`. */
  ban?: string | undefined;
  /** True if the reason not to use this bucket (`ban`) is only a guess, and may still change. */
  isProvisional?: boolean | undefined;
  readonly failures: FailureSeries;
  /** The duration of this bucket's quickest successful probe. */
  quickestMs: number;
  probing?: PeriodicTask;
}

const PROBE_EVERY_MS = 1_000;
/**
 * The timeout of a probe of a bucket, which makes four requests in sequence. It is `timesQuickest` times the bucket's quickest probe, but
 * between `leastMs` and `mostMs`. For example, a quickest probe of 40 ms gives 1 s, and one of 600 ms gives 1.8 s.
 */
const PROBE_WITHIN = { leastMs: 1_000, mostMs: 4_000, timesQuickest: 3 };
const UNASKED = "has not responded yet";
const RECOVERING = "has failed, and is tried again within seconds";

export class BucketPreference implements SidePreference {
  readonly #options: BucketPreferenceOptions;
  readonly #tasks: PeriodicTasks;
  readonly #candidates: readonly Candidate[];

  constructor(options: BucketPreferenceOptions) {
    this.#options = options;
    this.#tasks = new PeriodicTasks(options);
    this.#candidates = options.buckets.map((bucket) => {
      const obstacle = bucket.store === CLUSTER_STORE ? undefined : UNASKED;
      const candidate: Candidate = { ...bucket, obstacle, failures: new FailureSeries(), quickestMs: Number.POSITIVE_INFINITY };
      candidate.probing = this.#tasks.nowAndEvery(
        () => (candidate.obstacle === undefined && candidate.isProvisional !== true ? undefined : PROBE_EVERY_MS),
        (signal) => this.#probe(candidate, signal),
      );
      return candidate;
    });
  }

  isPreferred(place: SidePlace): boolean {
    return this.#find(place) !== undefined;
  }

  /**
   * Returns the most preferred bucket that is usable, or the reason why there is none. No bucket is returned while a more preferred one has
   * not responded to its first test write yet. It is worth waiting for that, because a WAL replica that works never moves to a better
   * bucket later.
   */
  choose(isUrgent = false): SidePlace | string {
    const nowMs = this.#options.clock.monotonicMs();
    const best = this.#candidates.find(
      ({ obstacle, failures }) => (obstacle === undefined || obstacle === UNASKED) && !failures.isPaused(nowMs, isUrgent),
    );
    if (best !== undefined) return best.obstacle === undefined ? { kind: "bucket", store: best.store } : describeObstacle(best);
    return this.#candidates.map(describeObstacle).join("; ") || (this.#options.whyNone ?? "no bucket is configured");
  }

  findFault(place: SidePlace): string | undefined {
    const ban = this.#find(place)?.ban;
    return ban && `its bucket ${ban}`;
  }

  noteLost(place: SidePlace): void {
    const candidate = this.#find(place);
    if (candidate === undefined) return;
    candidate.obstacle = RECOVERING;
    candidate.failures.noteFailure(this.#options.clock.monotonicMs());
    candidate.probing?.wake();
  }

  noteDeclined(place: SidePlace): void {
    this.noteLost(place);
  }

  close(): void {
    this.#tasks.close();
  }

  #find(place: SidePlace): Candidate | undefined {
    return this.#candidates.find(({ store }) => store === trySideStore(place));
  }

  async #probe(candidate: Candidate, closing: AbortSignal): Promise<void> {
    const { clock, probe, findObstacle, isProvisional } = this.#options;
    if (candidate.failures.isPaused(clock.monotonicMs())) return;
    // If the result of `findObstacle` is only a guess, it must be checked again later. `isProvisional` is called both before and after
    // `findObstacle`, because the guess may be replaced in between.
    const wasProvisional = isProvisional?.();
    candidate.ban = findObstacle && (await findObstacle(candidate.store));
    candidate.isProvisional = wasProvisional || isProvisional?.();
    candidate.obstacle = candidate.ban ?? candidate.obstacle;
    if (candidate.ban !== undefined || candidate.obstacle === undefined || closing.aborted) return;
    const { leastMs, mostMs, timesQuickest } = PROBE_WITHIN;
    const beganMs = clock.monotonicMs();
    const timeout = new CallTimeout(clock, Math.min(mostMs, Math.max(leastMs, Math.ceil(timesQuickest * candidate.quickestMs))), closing);
    try {
      await probe(candidate.store, timeout.signal);
      candidate.quickestMs = Math.min(candidate.quickestMs, clock.monotonicMs() - beganMs);
      candidate.obstacle = undefined;
    } catch (error) {
      if (!(error instanceof Trouble) && !timeout.signal.aborted) throw error;
      candidate.obstacle = `fails: ${messageOf(error)}`;
    } finally {
      timeout.dispose();
    }
  }
}

function describeObstacle({ name, obstacle }: Candidate): string {
  return `${name} ${obstacle ?? RECOVERING}`;
}

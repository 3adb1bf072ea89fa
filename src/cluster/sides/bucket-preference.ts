/**
 * Chooses the bucket for the WAL's remote replica, with `wal=mirror:DEVICE,s3:` and with `express:`. A bucket other than the cluster's may
 * be used from its first successful probe on, and after a failure when it has worked for 30 s. A bucket that may be used is not probed.
 */
import type { Clock } from "../../base/clock.ts";
import { type PeriodicTask, PeriodicTasks } from "../../base/periodic.ts";
import { messageOf, Trouble } from "../../base/trouble.ts";
import { CallTimeout } from "../../base/waits/call-timeout.ts";
import { CLUSTER_STORE, type SidePlace, trySideStore } from "../../storage/wal/sides/wal-side.ts";
import type { SidePreference } from "./side-preference.ts";

export interface WantedBucket {
  /** As in `SidePlace`. */
  readonly store: string;
  /** For messages, such as "the bucket of zone b". */
  readonly name: string;
}

export interface BucketPreferenceOptions {
  /** The best one first. */
  readonly buckets: readonly WantedBucket[];
  /** Why `buckets` is empty. */
  readonly whyNone?: string;
  /** Why the bucket must not be used although it may work. It is asked before each probe. */
  readonly findObstacle?: (store: string) => Promise<string | undefined>;
  /** Proves that the bucket takes conditional writes. Rejects with a Trouble, or with the reason of `signal`. */
  readonly probe: (store: string, signal: AbortSignal) => Promise<unknown>;
  readonly clock: Clock;
  readonly onBug: (error: unknown) => void;
}

interface Candidate extends WantedBucket {
  /** Why it is not used. */
  obstacle: string | undefined;
  /** Since when every probe has succeeded. Undefined: the last one has failed. */
  workingSinceMs: number | undefined;
  probing?: PeriodicTask;
}

const PROBE_EVERY_MS = 2_000;
/** A probe is four requests in sequence. */
const PROBE_WITHIN_MS = 4_000;
const RETURN_AFTER_MS = 30_000;
const UNASKED = "has not responded yet";
const RECOVERING = `has failed, and is used again when it has worked for ${RETURN_AFTER_MS / 1000} s`;

export class BucketPreference implements SidePreference {
  readonly #options: BucketPreferenceOptions;
  readonly #tasks: PeriodicTasks;
  readonly #candidates: readonly Candidate[];

  constructor(options: BucketPreferenceOptions) {
    this.#options = options;
    this.#tasks = new PeriodicTasks(options);
    this.#candidates = options.buckets.map((bucket) => {
      const candidate: Candidate = { ...bucket, obstacle: bucket.store === CLUSTER_STORE ? undefined : UNASKED, workingSinceMs: -Infinity };
      candidate.probing = this.#tasks.nowAndEvery(
        () => (candidate.obstacle === undefined ? undefined : PROBE_EVERY_MS),
        (signal) => this.#probe(candidate, signal),
      );
      return candidate;
    });
  }

  isPreferred(place: SidePlace): boolean {
    return this.#find(place) !== undefined;
  }

  /** The first answer of a better bucket is awaited, because a side that works is never moved. */
  choose(): SidePlace | string {
    const best = this.#candidates.find(({ obstacle }) => obstacle === undefined || obstacle === UNASKED);
    if (best !== undefined) return best.obstacle === undefined ? { kind: "bucket", store: best.store } : describeObstacle(best);
    return this.#candidates.map(describeObstacle).join("; ") || (this.#options.whyNone ?? "no bucket is configured");
  }

  findFault(): undefined {}

  noteLost(place: SidePlace): void {
    const candidate = this.#find(place);
    if (candidate === undefined) return;
    candidate.obstacle = RECOVERING;
    candidate.workingSinceMs = undefined;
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
    if (candidate.obstacle === undefined) return;
    const { clock, probe, findObstacle } = this.#options;
    const obstacle = findObstacle && (await findObstacle(candidate.store));
    if (obstacle !== undefined) candidate.obstacle = obstacle;
    if (obstacle !== undefined || closing.aborted) return;
    const timeout = new CallTimeout(clock, PROBE_WITHIN_MS, closing);
    try {
      await probe(candidate.store, timeout.signal);
      candidate.workingSinceMs ??= clock.monotonicMs();
      candidate.obstacle = clock.monotonicMs() - candidate.workingSinceMs < RETURN_AFTER_MS ? RECOVERING : undefined;
    } catch (error) {
      if (!(error instanceof Trouble) && !timeout.signal.aborted) throw error;
      candidate.obstacle = `fails: ${messageOf(error)}`;
      candidate.workingSinceMs = undefined;
    } finally {
      timeout.dispose();
    }
  }
}

function describeObstacle({ name, obstacle }: Candidate): string {
  return `${name} ${obstacle}`;
}

/** Looks in the bucket for the uploaded WAL replica of a failed broker, so that a broker without that replica can run the failover. */
import { longestPauseMs } from "../../base/backoff.ts";
import type { Clock } from "../../base/clock.ts";
import { ignoreTrouble } from "../../base/trouble.ts";
import type { RemoteWal } from "../../metadata/takeovers/takeover-state.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import { listUploadedReplicas } from "../../storage/wal/sides/uploaded-replica.ts";

export interface UploadWatchOptions {
  /** The object store, scoped to the cluster's prefix. */
  readonly store: ObjectStore;
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly onBug: (error: unknown) => void;
}

interface Search {
  isFound: boolean;
  count: number;
  nextMs: number;
}

/**
 * The backoff for polling the bucket for an uploaded replica of a failed broker's WAL. Normally the bucket is never polled, because the
 * broker that has the replica on its disk finishes the failover before the first poll is due.
 */
const PAUSE = { firstPauseMs: 2_000, maxPauseMs: 10_000 };

export class UploadWatch {
  readonly #options: UploadWatchOptions;
  /**
   * Maps each replica of a failed broker's WAL to whether an uploaded copy of it was found in the bucket, and when to poll again. The key
   * is the replica's description in the cluster metadata, which stays the same JavaScript object while the replica is in use.
   */
  readonly #searches = new WeakMap<RemoteWal["side"], Search>();

  constructor(options: UploadWatchOptions) {
    this.#options = options;
  }

  /**
   * Returns whether a replica of a failed broker's WAL is known to have been uploaded to the bucket. The answer comes from the last LIST
   * request. If that found nothing and the polling interval has passed, the call starts another one in the background.
   */
  isUploaded({ walId, side }: RemoteWal): boolean {
    const { clock, onBug } = this.#options;
    const search = this.#searches.getOrInsert(side, { isFound: false, count: 0, nextMs: clock.monotonicMs() + PAUSE.firstPauseMs });
    if (!search.isFound && clock.monotonicMs() >= search.nextMs) this.#check(search, walId, side.number).catch(onBug);
    return search.isFound;
  }

  async #check(search: Search, walId: string, sideNumber: number): Promise<void> {
    const { store, clock } = this.#options;
    search.nextMs = Number.POSITIVE_INFINITY;
    const found = await listUploadedReplicas(store, walId, sideNumber).catch(ignoreTrouble);
    if (found !== undefined) search.isFound = found.length > 0;
    search.nextMs = clock.monotonicMs() + longestPauseMs(PAUSE, ++search.count);
  }
}

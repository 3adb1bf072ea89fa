/**
 * Brokers send records to other zones through temporary objects, called parcels. This class deletes the parcels that stopped brokers have
 * left in the buckets of `zone.buckets`. Parcels in the cluster's own bucket are deleted by `orphan-sweep.ts`.
 *
 * The parcels of each broker epoch are cleaned up in two passes, because a fenced process that still runs may write more. The metadata log
 * records the first pass (`metadata/maps/parcel-buckets.ts`), so that any broker can run the second. After the second pass, the epoch's
 * entry is removed from the metadata.
 *
 * The buckets are cleaned in parallel, because a request to a bucket that is down fails only after a timeout.
 */
import { ignoreTrouble } from "../../base/trouble.ts";
import type { ConfigChange } from "../../metadata/cluster-metadata.ts";
import { parcelPrefix } from "../../metadata/log/keys.ts";
import { hasEnded } from "../../metadata/maps/ended-epochs.ts";
import { PARCEL_BUCKETS, PARCEL_SWEEPS, readParcelBuckets } from "../../metadata/maps/parcel-buckets.ts";
import { listWholeFolder, type ObjectStore } from "../../objectstore/object-store.ts";
import { BucketSweep, type TimedChore } from "./bucket-sweep.ts";
import type { DeletionResult } from "./limited-deletion.ts";
import type { OtherBuckets } from "./removed-buckets.ts";
import { getFirstSweepPauseMs, getSecondSweepPauseMs, type SweepDependencies } from "./sweep-times.ts";

/**
 * A job that deletes a stopped broker's leftover relay objects from one bucket. These are temporary objects that carry records between
 * availability zones.
 */
interface Chore extends TimedChore {
  readonly epoch: number;
  readonly store: string;
  readonly isLast: boolean;
}

export class ParcelSweep extends BucketSweep<Chore, SweepDependencies & OtherBuckets> {
  protected readonly what = "relay objects (parcels) of stopped brokers";
  readonly #readBuckets = PARCEL_BUCKETS.derive(readParcelBuckets);

  protected listChores(): readonly Chore[] {
    const { log, clock, sweepIntervalMs } = this.deps;
    const { image } = log;
    const buckets = this.#readBuckets(image);
    if (buckets.size === 0) return [];
    // The epochs of the running brokers are collected in a set, so that each lookup below need not scan all brokers. Speed matters because
    // this code runs for every metadata log entry.
    const running = new Set(image.brokers().flatMap(({ brokerEpoch, isFenced }) => (isFenced ? [] : brokerEpoch)));
    return [...buckets].flatMap(([epoch, store]) => {
      if (running.has(epoch) || !hasEnded(epoch, image)) return [];
      const firstAtMs = PARCEL_SWEEPS.get(image, epoch);
      const isLast = firstAtMs !== undefined;
      const pauseMs = isLast ? getSecondSweepPauseMs(firstAtMs, sweepIntervalMs, clock) : getFirstSweepPauseMs(sweepIntervalMs);
      const dueMs = clock.monotonicMs() + pauseMs;
      return { id: `${epoch} ${isLast}`, epoch, store, isLast, folder: parcelPrefix(epoch), firstAtMs, dueMs };
    });
  }

  protected async pass(due: readonly Chore[]): Promise<void> {
    const sweeps = [...Map.groupBy(due, ({ store }) => store)].map(async ([store, chores]) => {
      const done = await this.sweepBucket(store, chores);
      if (!this.tasks.isClosed) await Promise.all(done.map((chore) => this.#note(chore)));
    });
    await Promise.all(sweeps);
    this.postpone(due);
  }

  protected deleteFrom(store: ObjectStore, chores: readonly Chore[]): Promise<DeletionResult> {
    return this.delete(store, listParcels(store, chores, this.tasks.signal));
  }

  protected logDeleted(count: number): void {
    this.deps.logger.info("objects.orphans-deleted", "leftover cross-zone relay objects of stopped brokers were deleted", { count });
  }

  /**
   * Records in the metadata log that a stopped broker's temporary objects for cross-zone traffic were deleted. If this cannot be recorded,
   * the deletion is repeated later.
   */
  async #note({ epoch, isLast }: Chore): Promise<void> {
    const { log, clock, channel } = this.deps;
    const { image } = log;
    // The metadata names the bucket that holds a stopped broker's temporary objects until they are all deleted. If the name is gone,
    // another broker has already finished that cleanup and recorded it.
    if (PARCEL_BUCKETS.get(image, epoch) === undefined) return;
    const sweptAtMs = isLast ? undefined : Math.round(clock.latestWallMs());
    const bucket = PARCEL_BUCKETS.change(image, String(epoch), [[epoch, isLast ? undefined : PARCEL_BUCKETS.get(image, epoch)]]);
    const { sets } = PARCEL_SWEEPS.change(image, String(epoch), [[epoch, sweptAtMs]]);
    const change: ConfigChange = { ...bucket, sets: [...bucket.sets, ...sets] };
    await channel.submit({ kind: "alter-configs", change }).catch(ignoreTrouble);
  }
}

async function* listParcels(store: ObjectStore, chores: readonly Chore[], signal: AbortSignal): AsyncGenerator<readonly string[]> {
  for (const { folder } of chores) {
    for await (const objects of listWholeFolder(store, folder, { signal })) yield objects.map(({ key }) => key);
  }
}

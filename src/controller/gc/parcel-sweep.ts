/**
 * Deletes the parcels that ended broker epochs have left in the buckets of zones (`metadata/maps/parcel-buckets.ts`). Each epoch is swept
 * twice, because a process that does not know yet that it was replaced may still write. The log notes the first sweep, so any broker can
 * make the second. That one removes the note. Parcels in the cluster's bucket belong to `orphan-sweep.ts`.
 *
 * Buckets are swept side by side, because one that is down answers only at a deadline.
 */
import { type PeriodicTask, PeriodicTasks } from "../../base/periodic.ts";
import { ignoreTrouble, keepTrouble } from "../../base/trouble.ts";
import type { ConfigChange } from "../../metadata/cluster-metadata.ts";
import { parcelPrefix } from "../../metadata/log/keys.ts";
import { hasEnded } from "../../metadata/maps/ended-epochs.ts";
import { PARCEL_BUCKETS, PARCEL_SWEEPS, readParcelBuckets } from "../../metadata/maps/parcel-buckets.ts";
import { listWholeFolder, type ObjectStore } from "../../objectstore/object-store.ts";
import { withFolder } from "../../objectstore/scoped-store.ts";
import { type DeletionResult, deletePaced, logDeletionTrouble } from "./paced-deletion.ts";
import { type BucketChore, tryPassOver } from "./removed-buckets.ts";
import { getChorePauseMs, getFirstSweepPauseMs, getSecondSweepPauseMs } from "./sweep-times.ts";
import type { WalSweepDependencies } from "./wal-sweep.ts";

export type ParcelSweepDependencies = Omit<WalSweepDependencies, "store" | "crc32c" | "metrics">;

/** What comes next for one ended epoch. */
interface Chore extends BucketChore {
  readonly epoch: number;
  readonly store: string;
  readonly isLast: boolean;
  dueMs: number;
}

export class ParcelSweep {
  readonly #deps: ParcelSweepDependencies;
  readonly #tasks: PeriodicTasks;
  readonly #passes: PeriodicTask;
  readonly #readBuckets = PARCEL_BUCKETS.derive(readParcelBuckets);
  /** By epoch. */
  #chores = new Map<number, Chore>();

  constructor(dependencies: ParcelSweepDependencies) {
    this.#deps = dependencies;
    this.#tasks = new PeriodicTasks(dependencies);
    this.#passes = this.#tasks.every(
      () => getChorePauseMs(this.#chores, dependencies),
      () => this.#pass(),
    );
    dependencies.log.onImage(() => this.#plan());
    this.#plan();
  }

  close(): void {
    this.#tasks.close();
  }

  #plan(): void {
    const { log, clock, sweepIntervalMs } = this.#deps;
    const { image } = log;
    const buckets = this.#readBuckets(image);
    if (buckets.size === 0 && this.#chores.size === 0) return;
    // This runs for each slot, and `hasEnded` looks at all brokers.
    const running = new Set(image.brokers().flatMap(({ brokerEpoch, isFenced }) => (isFenced ? [] : brokerEpoch)));
    const chores = new Map<number, Chore>();
    for (const [epoch, store] of buckets) {
      if (running.has(epoch) || !hasEnded(epoch, image)) continue;
      const firstAtMs = PARCEL_SWEEPS.get(image, epoch);
      const isLast = firstAtMs !== undefined;
      const pauseMs = isLast ? getSecondSweepPauseMs(firstAtMs, sweepIntervalMs, clock) : getFirstSweepPauseMs(sweepIntervalMs);
      const before = this.#chores.get(epoch);
      const chore = { epoch, store, isLast, folder: parcelPrefix(epoch), firstAtMs, dueMs: clock.monotonicMs() + pauseMs };
      chores.set(epoch, before?.isLast === isLast ? before : chore);
    }
    this.#chores = chores;
    this.#passes.reschedule();
  }

  async #pass(): Promise<void> {
    const { clock, graceMs, sweepIntervalMs } = this.#deps;
    const due = [...this.#chores.values()].filter(({ dueMs }) => dueMs <= clock.monotonicMs());
    const sweep = async ([store, chores]: [string, Chore[]]): Promise<void> => {
      const done = (await tryPassOver(store, chores, this.#deps)) ?? ((await this.#sweepBucket(store, chores)) ? chores : []);
      if (!this.#tasks.isClosed) await Promise.all(done.map((chore) => this.#note(chore)));
    };
    await Promise.all(
      Array.from(
        Map.groupBy(due, ({ store }) => store),
        sweep,
      ),
    );
    // A chore that is done has been replaced by the next one.
    for (const chore of due) chore.dueMs = clock.monotonicMs() + Math.min(graceMs, sweepIntervalMs);
  }

  /** False when parcels may be left. */
  async #sweepBucket(place: string, chores: readonly Chore[]): Promise<boolean> {
    const { log, clock, logger, openSideStore } = this.#deps;
    const { signal } = this.#tasks;
    let result: DeletionResult;
    try {
      result = await withFolder(await openSideStore(place), log.image.clusterId, (store) =>
        deletePaced(listParcels(store, chores, signal), { store, clock, signal, mayGoOn: () => !signal.aborted }),
      );
    } catch (error) {
      result = { deletedCount: 0, keptCount: 0, trouble: keepTrouble(error) };
    }
    if (signal.aborted) return false;
    // An operator may delete a bucket that no broker uses any more.
    if (result.trouble?.code === "store-no-bucket") return true;
    logDeletionTrouble(logger, result, "parcels of stopped brokers");
    if (result.deletedCount > 0) {
      logger.info("objects.orphans-deleted", "parcels of stopped brokers were deleted", { count: result.deletedCount });
    }
    return result.trouble === undefined;
  }

  /** What the controller refuses or does not receive shows in the image, and is planned again. */
  async #note({ epoch, isLast }: Chore): Promise<void> {
    const { log, clock, channel } = this.#deps;
    const { image } = log;
    // Another broker may have swept meanwhile.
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

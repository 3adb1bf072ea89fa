/**
 * The scheduling and deletion code that two cleanups share. One deletes obsolete WAL objects, and the other deletes the temporary objects
 * that carried records between zones.
 *
 * A *chore* is one cleanup pass over one folder of a bucket. The list of chores is derived from the metadata after each change. So a chore
 * disappears once the metadata records it as done, and a failed chore is repeated.
 */
import { PeriodicTasks } from "../../base/periodic.ts";
import { keepTrouble } from "../../base/trouble.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import { withFolder } from "../../objectstore/scoped-store.ts";
import { CLUSTER_STORE } from "../../storage/wal/sides/wal-side.ts";
import { type DeletionResult, deleteAtLimitedRate, logDeletionTrouble } from "./limited-deletion.ts";
import { type BucketChore, type OtherBuckets, tryPassOver } from "./removed-buckets.ts";
import { getPauseUntilFirst, type SweepDependencies } from "./sweep-times.ts";

export interface TimedChore extends BucketChore {
  /**
   * Identifies a job that deletes leftover objects. The list of jobs is rebuilt after each metadata change, and a job whose id was already
   * in the list keeps its scheduled time.
   */
  readonly id: string;
  dueMs: number;
}

export abstract class BucketSweep<Chore extends TimedChore, Dependencies extends SweepDependencies & OtherBuckets> {
  protected readonly deps: Dependencies;
  protected readonly tasks: PeriodicTasks;
  /** Describes the kind of objects that this class deletes, for log messages. */
  protected abstract readonly what: string;
  #chores = new Map<string, Chore>();

  constructor(dependencies: Dependencies) {
    this.deps = dependencies;
    this.tasks = new PeriodicTasks(dependencies);
  }

  start(): this {
    const { log, clock, isInCharge } = this.deps;
    const passes = this.tasks.every(
      () => (this.#chores.size > 0 && isInCharge() ? getPauseUntilFirst(this.#chores.values(), clock) : undefined),
      () => this.pass([...this.#chores.values()].filter(({ dueMs }) => dueMs <= clock.monotonicMs())),
    );
    const plan = (): void => {
      this.#chores = new Map(this.listChores().map((chore) => [chore.id, this.#chores.get(chore.id) ?? chore]));
      passes.reschedule();
    };
    log.onImage(plan);
    plan();
    return this;
  }

  close(): void {
    this.tasks.close();
  }

  protected abstract listChores(): readonly Chore[];
  protected abstract pass(due: readonly Chore[]): Promise<void>;
  protected abstract deleteFrom(store: ObjectStore, chores: readonly Chore[]): Promise<DeletionResult>;
  protected abstract logDeleted(count: number, chores: readonly Chore[]): void;

  protected postpone(chores: readonly Chore[]): void {
    const { clock, graceMs, sweepIntervalMs } = this.deps;
    for (const chore of chores) chore.dueMs = clock.monotonicMs() + Math.min(graceMs, sweepIntervalMs);
  }

  /**
   * Runs the given cleanup jobs, each of which deletes leftover objects from one folder of the bucket `place`. Returns the jobs that are
   * finished.
   */
  protected async sweepBucket(place: string, chores: readonly Chore[]): Promise<readonly Chore[]> {
    const passed = await tryPassOver(place, chores, this.deps);
    if (passed !== undefined) return passed;
    const { log, logger, store, openSideStore } = this.deps;
    const sweep = (folder: ObjectStore) => this.deleteFrom(folder, chores);
    let result: DeletionResult;
    try {
      result = await (place === CLUSTER_STORE ? sweep(store) : withFolder(await openSideStore(place), log.image.clusterId, sweep));
    } catch (error) {
      result = { deletedCount: 0, keptCount: 0, trouble: keepTrouble(error) };
    }
    if (this.tasks.isClosed) return [];
    // If the bucket no longer exists, the deletion of its leftover objects counts as finished. An operator may delete a bucket that no
    // broker uses any more.
    if (place !== CLUSTER_STORE && result.trouble?.code === "store-no-bucket") return chores;
    logDeletionTrouble(logger, result, this.what);
    if (result.deletedCount > 0) this.logDeleted(result.deletedCount, chores);
    return result.trouble === undefined ? chores : [];
  }

  protected delete(store: ObjectStore, pages: AsyncIterable<readonly string[]>): Promise<DeletionResult> {
    const { signal } = this.tasks;
    return deleteAtLimitedRate(pages, { store, clock: this.deps.clock, signal, mayGoOn: () => !signal.aborted });
  }
}

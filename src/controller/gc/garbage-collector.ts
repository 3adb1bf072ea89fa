/**
 * Deletes segment objects that nothing refers to.
 *
 * An object is garbage when the metadata log shows that its last reference is gone, or that its writer has abandoned it. Garbage can never
 * gain a reference again, so safety depends on no clock. For example:
 * 1. Retention releases the last offset range of object A in entry 80 of the log. A is now garbage.
 * 2. A grace period of 60 s passes, for the readers that looked up A just before entry 80.
 * 3. The collector deletes A from the bucket, and only then removes A from the metadata. After a crash in between, the next controller
 * deletes A again, which is harmless.
 *
 * An object whose data was rewritten into other objects stays longer, by the wall clock. That allows recovery from a faulty rewrite.
 *
 * A *pass* deletes all objects that were garbage a grace period ago, in requests of up to 1,000 objects (`deletion-rate.ts`). If the store
 * rejects some objects of a request, the next pass retries them.
 *
 * To save memory, some objects are listed only in pages in the bucket. A pass loads the pages whose objects
 * are due for deletion (`due-objects.ts`). It also moves the metadata of rewritten objects from memory to new pages (`replaced-paging.ts`).
 */

import type { Crc32c } from "../../base/crc32c.ts";
import { PeriodicTasks } from "../../base/periodic.ts";
import { keepTrouble } from "../../base/trouble.ts";
import type { CowMap } from "../../metadata/cow-map.ts";
import type { ObjectState } from "../../metadata/entities.ts";
import { isSettled } from "../../metadata/maps/settled-counts.ts";
import type { Metrics } from "../../telemetry/telemetry.ts";
import type { PageWriter } from "../page-writer.ts";
import { DeadPages } from "./dead-pages.ts";
import { DeletionRate } from "./deletion-rate.ts";
import { DueObjects } from "./due-objects.ts";
import { HiddenExpiry } from "./hidden-expiry.ts";
import { deleteAtLimitedRate, logDeletionTrouble } from "./limited-deletion.ts";
import { OrphanSweep } from "./orphan-sweep.ts";
import { ParcelSweep } from "./parcel-sweep.ts";
import type { OtherBuckets } from "./removed-buckets.ts";
import { chooseReplaced, REPLACED_PER_PAGE } from "./replaced-paging.ts";
import { sweepRescued } from "./rescued-sweep.ts";
import { expireStops } from "./stop-expiry.ts";
import type { SweepDependencies } from "./sweep-times.ts";
import { UncleanedExpiry } from "./uncleaned-expiry.ts";
import { WalSweep } from "./wal-sweep.ts";

export interface GarbageCollectorDependencies extends Omit<SweepDependencies, "isInCharge">, Pick<OtherBuckets, "sideStores"> {
  readonly metrics: Metrics;
  readonly crc32c: Crc32c;
  readonly pageWriter: PageWriter;
  /**
   * Overrides how many objects one metadata page lists. A page is an object in the bucket that lists other objects or pages. Tests
   * set this low, so that a few objects already make several levels of pages.
   */
  readonly pageWidth: number | undefined;
  /**
   * Returns whether this broker is the controller. Only the controller collects garbage. A second collector would do no harm, but would
   * repeat the work.
   */
  readonly isActiveController: () => boolean;
  /**
   * Returns true if this broker should delete the objects that stopped brokers left behind. That is the controller's job. While the
   * controller is not serving, the serving broker with the lowest node id does it.
   */
  readonly isStandingIn: () => boolean;
  readonly openSideStore: OtherBuckets["openSideStore"] | undefined;
  /** How long an old segment object stays in the bucket after merging or log compaction has copied its data into other objects. */
  readonly replacedRetentionMs: number;
  /** How long log compaction can be undone. */
  readonly uncleanedRetentionMs: number;
  /** How long deleted topics are kept for `weir topic undelete`. If it is undefined, this process never removes any of them. */
  readonly undeleteMs: number | undefined;
  /** True if the broker runs with `--memory`. Fewer deleted topics are then kept for undeletion (`memory-surplus.ts`). */
  readonly isInMemory?: boolean;
}

/**
 * To delete old data objects, the garbage collector must first load the pages that list them. One run spends at
 * most this long on that. Otherwise deleting a large topic would hold up the deletion of all other unreferenced objects.
 */
const PAGE_IN_FOR_MS = 60_000;
const PAGE_WRITES_AT_ONCE = 8;
const MAX_PAGE_WRITES_PER_PASS = 256;

/** A snapshot of the set of unreferenced objects, and the time at which it was taken. The map is immutable, so it is not copied. */
interface Seen {
  readonly garbage: CowMap<ObjectState>;
  readonly atMs: number;
}

export class GarbageCollector {
  readonly #deps: GarbageCollectorDependencies;
  readonly #tasks: PeriodicTasks;
  readonly #sweeps: { close(): void }[];
  readonly #pages: DeadPages;
  readonly #rate = new DeletionRate();
  /**
   * The unreferenced objects that the garbage collector will delete in its next run. Each run selects the objects for the run after it. The
   * time in between is a grace period, in which readers that still use such an object can finish. It is counted from the start of the
   * selecting run.
   */
  #seen: Seen | undefined;
  /** The keys of the unreferenced pages that the garbage collector's last run left for the next run. */
  #leftPageKeys: readonly string[] = [];

  constructor(dependencies: GarbageCollectorDependencies) {
    this.#deps = dependencies;
    this.#tasks = new PeriodicTasks(dependencies, "garbage collection of objects");
    this.#pages = new DeadPages(dependencies);
    const { log, metrics } = dependencies;
    metrics.observedGauge(
      "weir_unreferenced_objects",
      "Segment objects that nothing refers to any more and that are not deleted yet.",
      () => this.#countGarbage(false),
    );
    metrics.observedGauge(
      "weir_replaced_objects",
      "Segment objects whose data was copied into others, and that are kept for replaced.object.retention.ms.",
      () => this.#countGarbage(true),
    );
    const passes = this.#tasks.every(
      () => this.#planPass(),
      () => this.#runPass(),
    );
    log.onImage(() => passes.wake());
    const { isActiveController, isStandingIn, openSideStore } = dependencies;
    this.#sweeps = [new OrphanSweep({ ...dependencies, isInCharge: () => isActiveController() || isStandingIn() })];
    if (openSideStore !== undefined) {
      const sweeping = { ...dependencies, openSideStore, isInCharge: isStandingIn };
      this.#sweeps.push(new WalSweep(sweeping).start(), new ParcelSweep(sweeping).start(), sweepRescued(sweeping));
    }
    this.#sweeps.push(new UncleanedExpiry(dependencies), new HiddenExpiry(dependencies), expireStops(dependencies));
  }

  close(): void {
    for (const sweep of this.#sweeps) sweep.close();
    this.#tasks.close();
  }

  #see(): Seen {
    return { garbage: this.#deps.log.image.parts.garbage, atMs: this.#deps.clock.monotonicMs() };
  }

  /**
   * Returns the delay until the garbage collector's next run, or undefined if no object is unreferenced. The run is due when the objects
   * that it will delete have been unreferenced for a whole grace period.
   */
  #planPass(): number | undefined {
    const { log, clock, graceMs } = this.#deps;
    this.#seen = log.image.garbage.size === 0 ? undefined : (this.#seen ?? this.#see());
    return this.#seen && Math.max(0, this.#seen.atMs + graceMs - clock.monotonicMs());
  }

  /**
   * Returns the current time minus the retention of objects that merging or log compaction has replaced. Objects that were replaced after
   * that time must not be deleted yet, so that a faulty rewrite can be undone.
   */
  #getKeptAfterMs(): number {
    return this.#deps.clock.earliestWallMs() - this.#deps.replacedRetentionMs;
  }

  /**
   * Counts the unreferenced objects that are not deleted yet. If `countsKept` is true, it counts those that are kept so that a rewrite of
   * their data can be undone. If it is false, it counts all others. A page that lists 100 objects counts as 100.
   */
  #countGarbage(countsKept: boolean): number {
    const keptAfterMs = this.#getKeptAfterMs();
    let count = 0;
    for (const state of this.#deps.log.image.garbage.values()) {
      if (isKept(state, keptAfterMs) === countsKept) count += state.object.page?.objectCount ?? 1;
    }
    return count;
  }

  async #runPass(): Promise<void> {
    const { garbage } = this.#seen!;
    this.#seen = this.#see();
    if (this.#deps.isActiveController()) await Promise.all([this.#deleteDue(garbage), this.#pageReplaced()]);
  }

  async #deleteDue(seen: CowMap<ObjectState>): Promise<void> {
    const { log, store, channel, logger, clock, isActiveController } = this.#deps;
    const { signal } = this.#tasks;
    const keptAfterMs = this.#getKeptAfterMs();
    const endMs = clock.monotonicMs() + PAGE_IN_FOR_MS;
    // Objects whose data was recently rewritten into other objects are kept for a while, so that a faulty rewrite can be undone. Most
    // unreferenced objects are of that kind. Leaving them out of the deletion candidates here saves a later lookup for each.
    const keys = new Set(this.#leftPageKeys);
    for (const state of seen.values()) if (!isKept(state, keptAfterMs)) keys.add(state.object.key);
    const due = new DueObjects(keys, {
      pages: this.#pages,
      findDue: (key) => {
        const state = log.image.garbage.get(key);
        return state === undefined || isKept(state, this.#getKeptAfterMs()) ? undefined : state;
      },
      mayPageIn: () => !signal.aborted && isActiveController() && clock.monotonicMs() < endMs,
    });
    const onDeleted = async (objectKeys: readonly string[]): Promise<void> => {
      due.noteDeleted(objectKeys.length);
      await channel.submit({ kind: "remove-objects", objectKeys });
    };
    const requestsPerSecond = this.#rate.choose(due.objectCount);
    const deleted = await deleteAtLimitedRate(due.requests(), {
      store,
      clock,
      mayGoOn: isActiveController,
      signal,
      requestsPerSecond,
      onDeleted,
    });
    this.#rate.notePass(requestsPerSecond, deleted);
    this.#leftPageKeys = due.pageKeys;
    const result = { ...deleted, trouble: deleted.trouble ?? due.trouble };
    if (result.trouble !== undefined) {
      if (!signal.aborted) logDeletionTrouble(logger, result, "unreferenced objects");
    } else if (result.deletedCount > 0) {
      logger.debug("objects.deleted", "unreferenced segment objects were deleted", { count: result.deletedCount });
    }
  }

  /**
   * Moves the metadata of replaced objects into pages, to save memory. An object is replaced when its data
   * has been rewritten into other objects, and is then kept for a while before it is deleted. If a write fails, the next garbage collection
   * tries again.
   */
  async #pageReplaced(): Promise<void> {
    const { log, clock, logger, pageWriter, replacedRetentionMs: retentionMs, isActiveController } = this.#deps;
    const width = this.#deps.pageWidth ?? REPLACED_PER_PAGE;
    const { signal } = this.#tasks;
    const { image } = log;
    if (image.garbage.size < width) return;
    const settled = image.garbage.values().filter(({ object, replacedAtMs }) => replacedAtMs !== undefined && isSettled(image, object.key));
    const chosen = [...chooseReplaced(settled, { width, retentionMs, nowMs: clock.latestWallMs() }).take(MAX_PAGE_WRITES_PER_PASS)];
    try {
      while (chosen.length > 0 && isActiveController()) {
        await Promise.all(chosen.splice(0, PAGE_WRITES_AT_ONCE).map((states) => pageWriter.writeReplaced(states, signal)));
      }
    } catch (error) {
      if (signal.aborted) return;
      const { code, message } = keepTrouble(error);
      logger.warn("objects.paging-failed", `writing a metadata page of replaced objects failed, and is retried: ${message}`, { code });
    }
  }
}

function isKept({ replacedAtMs }: ObjectState, keptAfterMs: number): boolean {
  return replacedAtMs !== undefined && replacedAtMs > keptAfterMs;
}

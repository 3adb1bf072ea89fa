/**
 * Deletes segment objects that nothing refers to.
 *
 * An object is garbage when the metadata log shows that its last reference is gone, or that its writer has given it up. Garbage can never
 * gain a reference again, so safety depends on no clock. For example:
 * 1. Retention releases the last offset range of object A in entry 80 of the log. A is now garbage.
 * 2. A grace period of 60 s passes, for the readers that looked up A just before entry 80.
 * 3. The collector deletes A from the bucket, and only then removes A from the metadata. After a crash in between, the next controller
 *    deletes A again, which is harmless.
 *
 * An object whose data was rewritten into other objects stays longer, by the wall clock. That allows recovery from a faulty rewrite.
 *
 * A *pass* deletes all objects that were garbage a grace period ago, in requests of up to 1,000 objects (`deletion-pace.ts`). If the store
 * rejects some objects of a request, the next pass retries them. A pass also loads the metadata pages whose objects are due
 * (`due-objects.ts`), and moves the metadata of rewritten objects out to pages (`replaced-paging.ts`).
 */

import type { Crc32c } from "../../base/crc32c.ts";
import { PeriodicTasks } from "../../base/periodic.ts";
import { keepTrouble } from "../../base/trouble.ts";
import { allows } from "../../metadata/cluster-format.ts";
import type { CowMap } from "../../metadata/cow-map.ts";
import type { ObjectState } from "../../metadata/entities.ts";
import { isSettled } from "../../metadata/maps/settled-counts.ts";
import type { Metrics } from "../../telemetry/telemetry.ts";
import type { PageWriter } from "../page-writer.ts";
import { DeadPages } from "./dead-pages.ts";
import { DeletionPace } from "./deletion-pace.ts";
import { DueObjects } from "./due-objects.ts";
import { HiddenExpiry } from "./hidden-expiry.ts";
import { OrphanSweep } from "./orphan-sweep.ts";
import { deletePaced, logDeletionTrouble } from "./paced-deletion.ts";
import { ParcelSweep } from "./parcel-sweep.ts";
import type { OtherBuckets } from "./removed-buckets.ts";
import { chooseReplaced, REPLACED_PER_PAGE } from "./replaced-paging.ts";
import { sweepRescued } from "./rescued-sweep.ts";
import type { SweepDependencies } from "./sweep-times.ts";
import { UncleanedExpiry } from "./uncleaned-expiry.ts";
import { WalSweep } from "./wal-sweep.ts";

export interface GarbageCollectorDependencies extends Omit<SweepDependencies, "isInCharge">, Pick<OtherBuckets, "sideStores"> {
  readonly metrics: Metrics;
  readonly crc32c: Crc32c;
  readonly pageWriter: PageWriter;
  /** Overrides how many objects a metadata page lists. Tests set it low, so that a few objects make a deep tree of pages. */
  readonly pageWidth: number | undefined;
  /** Only the controller collects garbage. A second collector would do no harm, but would repeat the work. */
  readonly isActiveController: () => boolean;
  /** Whether this broker does the controller's cleanup. It does if it is the controller, or stands in for one that has stopped. */
  readonly isStandingIn: () => boolean;
  readonly openSideStore: OtherBuckets["openSideStore"] | undefined;
  /** How long an object is kept after its data was rewritten into other objects. */
  readonly replacedRetentionMs: number;
  /** How long deleted topics are kept for `weir topic undelete`. If it is undefined, this process lets none expire. */
  readonly undeleteMs: number | undefined;
}

/**
 * After this time, a run of the garbage collector loads no more lists of older objects (metadata pages) from the bucket. So a large deleted
 * topic does not hold up the deletion of newer garbage.
 */
const PAGE_IN_FOR_MS = 60_000;
const PAGE_WRITES_AT_ONCE = 8;
const MAX_PAGE_WRITES_PER_PASS = 256;

/** The garbage objects at one moment. The metadata is immutable, so this keeps a reference to its map and needs no copy. */
interface Seen {
  readonly garbage: CowMap<ObjectState>;
  readonly atMs: number;
}

export class GarbageCollector {
  readonly #deps: GarbageCollectorDependencies;
  readonly #tasks: PeriodicTasks;
  readonly #sweeps: { close(): void }[];
  readonly #pages: DeadPages;
  readonly #pace = new DeletionPace();
  /**
   * The unreferenced objects that the next garbage collection deletes. They are noted when the previous collection begins, so their grace
   * period before deletion overlaps with that collection.
   */
  #seen: Seen | undefined;
  /** The keys of unreferenced lists of older objects (metadata pages) that the last garbage collection did not get to. */
  #leftPageKeys: readonly string[] = [];

  constructor(dependencies: GarbageCollectorDependencies) {
    this.#deps = dependencies;
    this.#tasks = new PeriodicTasks(dependencies);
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
    this.#sweeps.push(new UncleanedExpiry(dependencies), new HiddenExpiry(dependencies));
  }

  close(): void {
    for (const sweep of this.#sweeps) sweep.close();
    this.#tasks.close();
  }

  #see(): Seen {
    return { garbage: this.#deps.log.image.parts.garbage, atMs: this.#deps.clock.monotonicMs() };
  }

  /** Returns the time until the unreferenced objects that were last noted may be deleted, or undefined if there are none. */
  #planPass(): number | undefined {
    const { log, clock, graceMs } = this.#deps;
    this.#seen = log.image.garbage.size === 0 ? undefined : (this.#seen ?? this.#see());
    return this.#seen && Math.max(0, this.#seen.atMs + graceMs - clock.monotonicMs());
  }

  /** Returns the cut-off time for rewritten objects. Those that were rewritten later are kept, to allow recovery from a faulty rewrite. */
  #getKeptAfterMs(): number {
    return this.#deps.clock.earliestWallMs() - this.#deps.replacedRetentionMs;
  }

  /**
   * Counts unreferenced objects: either those that are kept for a time because their data was rewritten, or all others. An object that
   * lists older objects (a page) counts as the number of objects on its list.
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
    // Most unreferenced objects were rewritten recently and may not be deleted yet. Leaving them out here saves a lookup for each.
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
    const requestsPerSecond = this.#pace.choose(due.objectCount);
    const deleted = await deletePaced(due.requests(), { store, clock, mayGoOn: isActiveController, signal, requestsPerSecond, onDeleted });
    this.#pace.notePass(requestsPerSecond, deleted);
    this.#leftPageKeys = due.pageKeys;
    const result = { ...deleted, trouble: deleted.trouble ?? due.trouble };
    if (result.trouble !== undefined) {
      if (!signal.aborted) logDeletionTrouble(logger, result, "unreferenced objects");
    } else if (result.deletedCount > 0) {
      logger.debug("objects.deleted", "unreferenced segment objects were deleted", { count: result.deletedCount });
    }
  }

  /**
   * Moves the metadata of objects that were rewritten and wait for deletion out of memory, into lists in the bucket (pages). If a list
   * cannot be written, the next garbage collection tries again.
   */
  async #pageReplaced(): Promise<void> {
    const { log, clock, logger, pageWriter, replacedRetentionMs: retentionMs, isActiveController } = this.#deps;
    const width = this.#deps.pageWidth ?? REPLACED_PER_PAGE;
    const { signal } = this.#tasks;
    const { image } = log;
    if (!allows(image, "pages") || image.garbage.size < width) return;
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

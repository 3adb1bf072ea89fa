/**
 * Deletes segment objects that nothing refers to. That an object is garbage is derived from the applied log (references fell to zero, or its writer wrote it
 * off), and such an object can never gain a reference again, so the grace period protects only readers that resolved it a moment ago: no
 * clock is needed for safety. The objects go first, then the log forgets them; a repeated delete is harmless. Objects whose data was copied into others stay longer, by
 * the wall clock: they are a way back from a wrong copy.
 *
 * A *pass* takes all garbage that was there a grace period ago, whatever its number, in requests of up to 1,000 objects (`deletion-pace.ts`).
 * The store deletes some objects of a request and refuses others: the log forgets the former at once, the next pass asks for the latter. One log line tells
 * of a pass. A pass also pages in the pages that are due (`due-objects.ts`), and pages out replaced objects (`replaced-paging.ts`).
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
  /** As in `World`. */
  readonly pageWidth: number | undefined;
  /** Only the controller collects; another broker's run would be harmless but double. */
  readonly isActiveController: () => boolean;
  /** As `standsInForController`. It is true for a serving controller too. */
  readonly isStandingIn: () => boolean;
  readonly openSideStore: OtherBuckets["openSideStore"] | undefined;
  /** How long objects stay whose data was copied into others. */
  readonly replacedRetentionMs: number;
  /** How long hidden forks stay. Undefined: this process lets none expire. */
  readonly undeleteMs: number | undefined;
}

/** Then a pass pages in no more, so that a large deleted topic does not hold up newer garbage. */
const PAGE_IN_FOR_MS = 60_000;
const PAGE_WRITES_AT_ONCE = 8;
const MAX_PAGE_WRITES_PER_PASS = 256;

/** The garbage of an image, which is immutable and so is not copied. */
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
  /** What the next pass takes. Its grace period runs during the pass before it. */
  #seen: Seen | undefined;
  /** Due pages that the last pass has left. */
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

  /** Returns the pause before a pass, after which its garbage is old enough. */
  #planPass(): number | undefined {
    const { log, clock, graceMs } = this.#deps;
    this.#seen = log.image.garbage.size === 0 ? undefined : (this.#seen ?? this.#see());
    return this.#seen && Math.max(0, this.#seen.atMs + graceMs - clock.monotonicMs());
  }

  /** Objects that were replaced later are kept, as a way back from a wrong copy. */
  #getKeptAfterMs(): number {
    return this.#deps.clock.earliestWallMs() - this.#deps.replacedRetentionMs;
  }

  /** A page counts as the objects that it lists. */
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
    // Most are kept, and those cost no lookup.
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

  /** A page that is refused or cannot be written leaves its members to the next pass. */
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

/**
 * Deletes segment objects that nothing refers to. That an object is garbage is derived from the applied log (references fell to zero, or its writer wrote it
 * off), and such an object can never gain a reference again, so the grace period protects only readers that resolved it a moment ago: no
 * clock is needed for safety. The objects go first, then the log forgets them; a repeated delete is harmless. Objects whose data was copied into others stay longer, by
 * the wall clock: they are a way back from a wrong copy.
 *
 * A *pass* takes all garbage that was there a grace period ago, whatever its number, in requests of up to 1,000 objects and at most one request a second.
 * The store deletes some objects of a request and refuses others: the log forgets the former at once, the next pass asks for the latter. One log line tells
 * of a pass.
 */

import type { Clock } from "../../base/clock.ts";
import { PeriodicTasks } from "../../base/periodic.ts";
import type { CowMap } from "../../metadata/cow-map.ts";
import type { ObjectState } from "../../metadata/entities.ts";
import type { MetadataLog } from "../../metadata/log/metadata-log.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import type { Logger, Metrics } from "../../telemetry/telemetry.ts";
import type { BrokerChannel } from "../broker-channel.ts";
import { HiddenExpiry } from "./hidden-expiry.ts";
import { OrphanSweep } from "./orphan-sweep.ts";
import { deletePaced, logDeletionTrouble, MAX_KEYS_PER_REQUEST } from "./paced-deletion.ts";
import { UncleanedExpiry } from "./uncleaned-expiry.ts";
import { WalSweep, type WalSweepDependencies } from "./wal-sweep.ts";

export interface GarbageCollectorDependencies {
  readonly log: MetadataLog;
  readonly store: ObjectStore;
  readonly channel: BrokerChannel;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: Metrics;
  /** Only the controller collects; another broker's run would be harmless but double. */
  readonly isReigning: () => boolean;
  /** As `standsInForController`. It is true for a serving controller too. */
  readonly isStandingIn: () => boolean;
  readonly openSideStore: WalSweepDependencies["openSideStore"] | undefined;
  readonly sweepIntervalMs: number;
  readonly graceMs: number;
  /** How long objects stay whose data was copied into others. */
  readonly replacedRetentionMs: number;
  /** How long hidden forks stay. Undefined: this process lets none expire. */
  readonly undeleteMs: number | undefined;
  readonly onBug: (error: unknown) => void;
}

export class GarbageCollector {
  readonly #deps: GarbageCollectorDependencies;
  readonly #tasks: PeriodicTasks;
  readonly #orphans: OrphanSweep;
  readonly #wals: WalSweep | undefined;
  readonly #uncleaned: UncleanedExpiry;
  readonly #hidden: HiddenExpiry;
  /** What was garbage when the pause before the next pass began. */
  #seen: CowMap<ObjectState>;

  constructor(dependencies: GarbageCollectorDependencies) {
    this.#deps = dependencies;
    this.#tasks = new PeriodicTasks(dependencies);
    this.#seen = dependencies.log.image.parts.garbage;
    const { log, metrics } = dependencies;
    metrics.observedGauge(
      "weir_unreferenced_objects",
      "Segment objects that nothing refers to any more and that are not deleted yet.",
      () => [...log.image.garbage.values()].filter((state) => !this.#isKept(state)).length,
    );
    metrics.observedGauge(
      "weir_replaced_objects",
      "Segment objects whose data was copied into others, and that are kept for replaced.object.retention.ms.",
      () => [...log.image.garbage.values()].filter((state) => this.#isKept(state)).length,
    );
    const passes = this.#tasks.every(
      () => this.#planPass(),
      () => this.#collect(),
    );
    log.onImage(() => passes.wake());
    const { isReigning, isStandingIn, openSideStore } = dependencies;
    this.#orphans = new OrphanSweep({ ...dependencies, isInCharge: () => isReigning() || isStandingIn() });
    this.#wals = openSideStore && new WalSweep({ ...dependencies, openSideStore, isInCharge: isStandingIn });
    this.#uncleaned = new UncleanedExpiry(dependencies);
    this.#hidden = new HiddenExpiry(dependencies);
  }

  close(): void {
    this.#orphans.close();
    this.#wals?.close();
    this.#uncleaned.close();
    this.#hidden.close();
    this.#tasks.close();
  }

  /** Returns the pause before a pass, after which the current garbage is old enough. The image's map is immutable, so it is not copied. */
  #planPass(): number | undefined {
    const { garbage } = this.#deps.log.image.parts;
    this.#seen = garbage;
    return garbage.size === 0 ? undefined : this.#deps.graceMs;
  }

  /** A way back from a wrong copy. */
  #isKept({ replacedAtMs }: ObjectState): boolean {
    const { clock, replacedRetentionMs } = this.#deps;
    return replacedAtMs !== undefined && clock.earliestWallMs() - replacedAtMs < replacedRetentionMs;
  }

  async #collect(): Promise<void> {
    const { log, store, channel, logger, clock, isReigning } = this.#deps;
    const { signal } = this.#tasks;
    // Most are kept, and those cost no lookup.
    const isGarbage = (state: ObjectState): boolean => !this.#isKept(state) && log.image.garbage.get(state.object.key) !== undefined;
    const onDeleted = async (objectKeys: readonly string[]): Promise<void> => {
      await channel.submit({ kind: "remove-objects", objectKeys });
    };
    const result = await deletePaced(pagesOf(this.#seen.values(), isGarbage), { store, clock, mayGoOn: isReigning, signal, onDeleted });
    if (result.trouble !== undefined) {
      if (!signal.aborted) logDeletionTrouble(logger, result, "unreferenced objects");
    } else if (result.deletedCount > 0) {
      logger.debug("objects.deleted", "unreferenced segment objects were deleted", { count: result.deletedCount });
    }
  }
}

/** Made when they are asked for, so that a page holds what is still garbage then. */
function* pagesOf(seen: Iterable<ObjectState>, isGarbage: (state: ObjectState) => boolean): Generator<readonly string[]> {
  let page: string[] = [];
  for (const state of seen) {
    if (!isGarbage(state)) continue;
    page.push(state.object.key);
    if (page.length < MAX_KEYS_PER_REQUEST) continue;
    yield page;
    page = [];
  }
  if (page.length > 0) yield page;
}

/**
 * Deletes *orphans*, which are segment objects that were uploaded but never committed to the metadata log, because their broker stopped
 * first. Keys begin with the writer's broker epoch, and the metadata log records each epoch that ends (`metadata/maps/ended-epochs.ts`). So
 * only the objects of those epochs are listed. The same search, called a sweep, also deletes the temporary objects in the cluster's bucket
 * through which those brokers sent records to other zones (parcels).
 *
 * Safety depends on no clock. For example:
 * 1. A broker with epoch 40 uploads object A and crashes before it commits A.
 * 2. It restarts and registers in entry 57 of the log, which ends epoch 40. No later entry can commit an object of epoch 40.
 * 3. The metadata as of entry 57 does not have A, so the sweep deletes A.
 * 4. A fenced process that still runs may upload more. So epoch 40 is swept again an hour later, and only then forgotten.
 *
 * A committed object can be missing from the metadata in memory too, if its metadata was moved to a page.
 * So each broker stores a *settled count*: all its objects with a lower sequence number are committed or marked
 * for deletion. The sweep skips those objects, and skips an epoch that has no such count (rules D2 and D3 of `metadata/pages/README.md`).
 *
 * If the controller stops before the second sweep, the next controller continues. In a cluster with remote WAL replicas, every broker may
 * be replaced within the hour. So there the first sweep runs within seconds, and the metadata log records its time.
 */

import { type PeriodicTask, PeriodicTasks } from "../../base/periodic.ts";
import { ignoreTrouble } from "../../base/trouble.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import {
  DATA_PREFIX,
  PARCEL_PREFIX,
  parcelPrefix,
  parseParcelKey,
  parseWriterKey,
  writerEpochOf,
  writerPrefix,
} from "../../metadata/log/keys.ts";
import { ENDED_EPOCHS, type EndedEpoch, hasEnded, noteEpochSweeps, readEndedEpochs } from "../../metadata/maps/ended-epochs.ts";
import { findSettledCount, isBelowSettled, listUnsweptEpochs, listUnsweptWriters } from "../../metadata/maps/settled-counts.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import { keyPrefixAt } from "../../storage/upload/object-keys.ts";
import type { Change, SweptEpoch } from "../changes.ts";
import { deleteAtLimitedRate, logDeletionTrouble } from "./limited-deletion.ts";
import { getFirstSweepPauseMs, getPauseUntilFirst, getSecondSweepPauseMs, type SweepDependencies } from "./sweep-times.ts";

interface PlannedSweep {
  readonly dueMs: number;
  readonly isLast: boolean;
}

export class OrphanSweep {
  readonly #deps: SweepDependencies;
  readonly #tasks: PeriodicTasks;
  readonly #sweeps: PeriodicTask;
  readonly #planned = new Map<EndedEpoch, PlannedSweep>();
  #token: object | undefined;

  constructor(dependencies: SweepDependencies) {
    this.#deps = dependencies;
    this.#tasks = new PeriodicTasks(dependencies, "garbage collection of objects");
    this.#sweeps = this.#tasks.every(
      () => (this.#planned.size > 0 ? getPauseUntilFirst(this.#planned.values(), dependencies.clock) : undefined),
      () => this.#sweep(),
    );
    dependencies.log.onImage(() => this.#plan());
    this.#plan();
  }

  close(): void {
    this.#tasks.close();
  }

  #plan(): void {
    const { log, clock, sweepIntervalMs } = this.#deps;
    const token = ENDED_EPOCHS.getToken(log.image);
    if (token === this.#token) return;
    this.#token = token;
    const noted = new Set([...readEndedEpochs(log.image), ...listUnsweptEpochs(log.image)]);
    for (const epoch of this.#planned.keys()) if (!noted.has(epoch)) this.#planned.delete(epoch);
    for (const epoch of noted) {
      const firstAtMs = ENDED_EPOCHS.get(log.image, epoch)?.firstAtMs;
      const planned = this.#planned.get(epoch);
      if (planned !== undefined && (planned.isLast || firstAtMs === undefined)) continue;
      const pauseMs = firstAtMs === undefined ? this.#getFirstPauseMs() : getSecondSweepPauseMs(firstAtMs, sweepIntervalMs, clock);
      // When a broker epoch has ended, the bucket is normally searched twice for its objects that the metadata log has never recorded. If
      // `epoch` is undefined, the search covers all epochs, and runs only once. That is enough, because every epoch that ends later gets
      // its own two searches.
      this.#planned.set(epoch, { dueMs: clock.monotonicMs() + pauseMs, isLast: epoch === undefined || firstAtMs !== undefined });
    }
    this.#sweeps.reschedule();
  }

  get #hasRemoteSides(): boolean {
    return this.#deps.log.image.parts.takeovers.remoteWals.size > 0;
  }

  #getFirstPauseMs(): number {
    const { graceMs, sweepIntervalMs } = this.#deps;
    return this.#hasRemoteSides ? getFirstSweepPauseMs(sweepIntervalMs) : Math.min(graceMs, sweepIntervalMs);
  }

  async #sweep(): Promise<void> {
    const { log, clock, graceMs, sweepIntervalMs } = this.#deps;
    const due = [...this.#planned].filter(([, { dueMs }]) => dueMs <= clock.monotonicMs());
    const epochs = due.map(([epoch]) => epoch);
    const last = due.filter(([, { isLast }]) => isLast).map(([epoch]) => epoch);
    const first = this.#hasRemoteSides ? epochs.filter((epoch) => !last.includes(epoch)) : [];
    const swept = last.map((epoch) => ({ epoch, walParts: epoch === undefined ? [] : listUnsweptWriters(log.image, epoch) }));
    const isDone = (await this.#deleteOrphans(epochs)) && (await this.#note(swept, first));
    for (const [epoch, { isLast }] of due) {
      // A metadata change may have cancelled or rescheduled this broker epoch's cleanup while its objects were being deleted. Skip the
      // epoch then, so that its newer schedule is not overwritten.
      if ((this.#planned.get(epoch)?.dueMs ?? Number.POSITIVE_INFINITY) > clock.monotonicMs()) continue;
      const afterMs = isDone ? sweepIntervalMs : Math.min(graceMs, sweepIntervalMs);
      this.#planned.set(epoch, { dueMs: clock.monotonicMs() + afterMs, isLast: isLast || isDone });
    }
    // Force `#plan` to rebuild the schedule of searches for leftover objects, by clearing its cache token. Normally it rebuilds only when
    // the list of ended broker epochs changes. But the schedule also depends on the upload counters in the metadata (`settled-counts.ts`),
    // and this search may just have removed some.
    this.#token = undefined;
    this.#plan();
  }

  /**
   * Deletes the objects that brokers of the given epochs uploaded but never recorded in the metadata log. Returns false if some may be
   * left.
   */
  async #deleteOrphans(epochs: readonly EndedEpoch[]): Promise<boolean> {
    const { log, store, clock, logger, isInCharge } = this.#deps;
    const { signal } = this.#tasks;
    const mayGoOn = (): boolean => isInCharge() && !signal.aborted;
    if (!mayGoOn()) return false;
    const result = await deleteAtLimitedRate(
      listOrphans(store, () => log.image, epochs),
      { store, clock, mayGoOn, signal },
    );
    if (result.deletedCount > 0) {
      logger.info("objects.orphans-deleted", "uncommitted objects of stopped brokers were deleted", { count: result.deletedCount });
    }
    if (!signal.aborted) logDeletionTrouble(logger, result, "uncommitted objects of stopped brokers");
    return result.trouble === undefined && mayGoOn();
  }

  /**
   * Writes to the metadata log that the bucket was searched for the leftover objects of some broker epochs. Each epoch is searched twice.
   * `first` lists those that have had their first search, and `last` those that have had their final one. Returns false if the write may
   * have failed.
   */
  async #note(last: readonly SweptEpoch[], first: readonly EndedEpoch[]): Promise<boolean> {
    const { log, channel, clock } = this.#deps;
    const change = noteEpochSweeps(log.image, first, clock.latestWallMs());
    const changes: Change[] = change.sets.length === 0 ? [] : [{ kind: "alter-configs", change }];
    if (last.length > 0) changes.push({ kind: "forget-epochs", swept: last });
    const outcomes = await Promise.all(changes.map((each) => channel.submit(each).catch(ignoreTrouble)));
    return outcomes.every((outcome) => outcome?.kind === "done" || (outcome?.kind === "config" && outcome.outcome === "done"));
  }
}

/**
 * Yields the keys of the objects that were uploaded under the given broker epochs but never recorded in the metadata log. Each yielded list
 * comes from one LIST response. Rejects if the object store fails.
 */
async function* listOrphans(
  store: ObjectStore,
  getImage: () => ClusterImage,
  epochs: readonly EndedEpoch[],
): AsyncGenerator<readonly string[]> {
  const prefixes = epochs.map((epoch) => (epoch === undefined ? DATA_PREFIX : writerPrefix(epoch)));
  if (mayHaveParcels(getImage())) prefixes.push(...epochs.map((epoch) => (epoch === undefined ? PARCEL_PREFIX : parcelPrefix(epoch))));
  for (const prefix of prefixes) {
    for (let after: string | undefined; ;) {
      const page = await store.list(prefix, after);
      const image = getImage();
      const orphans = page.objects.map((object) => object.key).filter((key) => isOrphan(key, image));
      if (orphans.length > 0) yield orphans;
      if (page.next === undefined) break;
      after = skipSettled(page.next, image);
    }
  }
}

/**
 * Whether the bucket may hold parcels, the temporary objects through which brokers pass records to another availability zone. A cluster
 * that has never had a second broker has none. The current settings are not consulted, because parcels may remain from earlier settings.
 */
function mayHaveParcels(image: ClusterImage): boolean {
  return image.brokers().length > 1 || image.removedNodeId > 0;
}

/**
 * Returns the StartAfter key for the next LIST request in the search for orphans, which are objects that the metadata log has never
 * recorded. A broker numbers its objects, and reports a number below which every object is recorded or marked for deletion. The returned
 * key skips those objects, because there may be millions.
 */
function skipSettled(key: string, image: ClusterImage): string {
  const parsed = parseWriterKey(key);
  if (parsed === undefined || !isBelowSettled(image, key)) return key;
  const first = keyPrefixAt(parsed.brokerEpoch, parsed.walPart, findSettledCount(image, key)!);
  return first > key ? first : key;
}

export function isOrphan(key: string, image: ClusterImage): boolean {
  const parcel = parseParcelKey(key);
  if (parcel !== undefined) return hasEnded(parcel.brokerEpoch, image);
  const epoch = writerEpochOf(key);
  if (epoch === undefined || image.getObject(key) !== undefined) return false;
  if (findSettledCount(image, key) === undefined) return false;
  if (isBelowSettled(image, key)) return false;
  return hasEnded(epoch, image) || listUnsweptWriters(image, epoch).includes(parseWriterKey(key)?.walPart ?? "");
}

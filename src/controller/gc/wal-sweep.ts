/**
 * Deletes the bucket objects of fully uploaded (*retired*) WALs, and of WAL replicas (*sides*) that a newer replica has replaced.
 * For example, once the metadata log lists replica 3 for a WAL, the objects of replicas 1 and 2 are deleted.
 * Each folder is swept twice, because a late PUT can create a key again. The log records each sweep, so any broker can make the next one. A
 * retired WAL is then removed from the metadata (`../removal-rules.ts`).
 *
 * Invariants:
 * - Only the folders of WALs that the metadata knows are listed.
 * - A replica that is obsolete stays obsolete, so a sweep with outdated metadata deletes nothing that is needed.
 * - The object that fences a replica's writer is never deleted. Otherwise a paused old leader could write that key and acknowledge again.
 * - Records that the failover of a retired WAL has missed are saved first (`rescue.ts`).
 */
import { ignoreTrouble } from "../../base/trouble.ts";
import { ALL_SIDES, getDeadSideLimit, readSweepNote } from "../../metadata/takeovers/sweep-notes.ts";
import type { RemoteWal } from "../../metadata/takeovers/takeover-state.ts";
import { listWholeFolder, type ObjectStore } from "../../objectstore/object-store.ts";
import { listLeftProbes } from "../../objectstore/probe-store.ts";
import { isFence, parseSideKey, walPrefix } from "../../storage/wal/sides/bucket-keys.ts";
import { CLUSTER_STORE } from "../../storage/wal/sides/wal-side.ts";
import type { Change } from "../changes.ts";
import { listDeadClaims } from "../node-id.ts";
import { isStillNeeded, isSweptTwice } from "../removal-rules.ts";
import { BucketSweep, type TimedChore } from "./bucket-sweep.ts";
import { type DeletionResult, logDeletionTrouble, MAX_KEYS_PER_REQUEST } from "./limited-deletion.ts";
import type { OtherBuckets } from "./removed-buckets.ts";
import { Rescue, type RescueOptions } from "./rescue.ts";
import { getFirstSweepPauseMs, getSecondSweepPauseMs, type SweepDependencies } from "./sweep-times.ts";

/**
 * One pending step in the cleanup of a WAL's obsolete objects in the bucket. The steps "first" and "second" each list and delete the
 * objects. Two passes are needed because a delayed PUT can create an object after the first. If the whole WAL is out of use, the step
 * "remove" then removes the WAL from the cluster's metadata.
 */
interface Chore extends TimedChore {
  readonly remoteWal: RemoteWal;
  readonly step: "first" | "second" | "remove";
  readonly belowSide: number;
}

export class WalSweep extends BucketSweep<Chore, SweepDependencies & OtherBuckets & RescueOptions> {
  protected readonly what = "objects of fully uploaded WALs and of replaced WAL replicas";

  protected listChores(): readonly Chore[] {
    return [...this.deps.log.image.remoteWals()].flatMap((remoteWal) => this.#findChore(remoteWal) ?? []);
  }

  #findChore(remoteWal: RemoteWal): Chore | undefined {
    const { log, clock, sweepIntervalMs } = this.deps;
    const note = readSweepNote(log.image, remoteWal.walId);
    const belowSide = getDeadSideLimit(remoteWal);
    const after = (step: Chore["step"], pauseMs: number): Chore => {
      const firstAtMs = step === "second" ? note.firstAtMs : undefined;
      const folder = walPrefix(remoteWal.walId);
      return { id: `${folder} ${step} ${belowSide}`, remoteWal, step, belowSide, folder, firstAtMs, dueMs: clock.monotonicMs() + pauseMs };
    };
    if (note.belowSide < belowSide) return after("first", getFirstSweepPauseMs(sweepIntervalMs));
    if (note.firstAtMs !== undefined) return after("second", getSecondSweepPauseMs(note.firstAtMs, sweepIntervalMs, clock));
    return isSweptTwice(note) && !isStillNeeded(log.image, log.image.remoteWals(), remoteWal.walId) ? after("remove", 0) : undefined;
  }

  /**
   * Deletes obsolete WAL objects from the bucket, and records the deletion in the metadata log. The controller starts this work, but
   * finishes it even if it loses the controller role, because that role may move to another broker every second.
   */
  protected async pass(due: readonly Chore[]): Promise<void> {
    const { log, channel, sideStores = [] } = this.deps;
    const sweeps = due.filter(({ step }) => step !== "remove");
    const failed = new Set<Chore>();
    const listPlaces = ({ remoteWal }: Chore): readonly string[] => [CLUSTER_STORE, ...remoteWal.stores, ...sideStores];
    for (const place of new Set(sweeps.flatMap(listPlaces))) {
      const chores = sweeps.filter((chore) => listPlaces(chore).includes(place));
      const done = await this.sweepBucket(place, chores);
      for (const chore of chores) if (!done.includes(chore)) failed.add(chore);
    }
    const changes = due.filter((chore) => !failed.has(chore)).flatMap((chore) => this.#report(chore));
    // Records in the metadata log that the obsolete WAL objects are deleted. If that fails, the deletion is simply repeated later.
    if (!this.tasks.isClosed) await Promise.all(changes.map((change) => channel.submit(change))).catch(ignoreTrouble);
    this.postpone(due);
    const removed = due.filter(({ remoteWal }) => log.image.getWal(remoteWal.walId) === undefined);
    if (removed.length > 0) await this.#finishRemoval(removed.length);
  }

  protected async deleteFrom(store: ObjectStore, chores: readonly Chore[]): Promise<DeletionResult> {
    const retired = chores.filter(({ belowSide }) => belowSide === ALL_SIDES);
    for (const { remoteWal } of retired) await new Rescue(this.deps).runInBucket(store, remoteWal.walId, this.deps.log.image);
    return this.delete(store, gatherPages(listDeadKeys(store, chores, this.deps)));
  }

  protected logDeleted(count: number, chores: readonly Chore[]): void {
    this.deps.logger.info("wal.swept", "objects of fully uploaded WALs and of replaced WAL replicas were deleted", {
      count,
      wals: chores.length,
    });
  }

  #report({ remoteWal: { walId }, step, belowSide }: Chore): readonly Change[] {
    const removal: Change = { kind: "remove-wal", walId };
    if (step === "remove") return [removal];
    const firstAtMs = step === "first" ? Math.round(this.deps.clock.latestWallMs()) : undefined;
    const note: Change = { kind: "note-sweep", walId, note: { belowSide, firstAtMs } };
    return step === "second" && belowSide === ALL_SIDES ? [note, removal] : [note];
  }

  /**
   * A broker reserves its node id by writing an object to the bucket. This deletes those objects for brokers that the metadata no longer
   * lists. A failed deletion is retried the next time that a WAL is removed from the metadata.
   */
  async #finishRemoval(count: number): Promise<void> {
    const { log, store, logger } = this.deps;
    logger.info("wal.removed", "fully uploaded WALs and the registrations of their stopped brokers were removed from the metadata", {
      count,
    });
    const result = await this.delete(store, gatherPages(listDeadClaims(store, log.image)));
    if (!this.tasks.isClosed) logDeletionTrouble(logger, result, "claims of node ids");
  }
}

async function* listDeadKeys(store: ObjectStore, chores: readonly Chore[], deps: SweepDependencies): AsyncGenerator<string> {
  for (const { folder, belowSide } of chores) {
    for await (const objects of listWholeFolder(store, folder)) {
      for (const object of objects) {
        const sideNumber = parseSideKey(object.key)?.sideNumber;
        if (sideNumber !== undefined && sideNumber < belowSide && !isFence(object)) yield object.key;
      }
    }
  }
  if (chores.some(({ step }) => step === "second")) yield* listLeftProbes(store, deps.clock, deps.sweepIntervalMs);
}

async function* gatherPages(keys: AsyncIterable<string>): AsyncGenerator<readonly string[]> {
  const page: string[] = [];
  for await (const key of keys) if (page.push(key) === MAX_KEYS_PER_REQUEST) yield page.splice(0);
  if (page.length > 0) yield page;
}

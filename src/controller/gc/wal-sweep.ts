/**
 * Deletes the objects of retired WALs, and of sides with a lower number than the listed one. Each is swept twice, because late PUTs create
 * keys again. The log notes each sweep, so any broker can make the next one. A retired WAL then leaves the image (`../removal-rules.ts`).
 *
 * Invariants: only the folder of a WAL that the image knows is listed. What an image shows as dead is dead for ever, so a stale image does
 * no harm. A fence object is never deleted. Records that the takeover of a retired WAL lacked are rescued first (`rescue.ts`).
 */
import { type PeriodicTask, PeriodicTasks } from "../../base/periodic.ts";
import { Trouble } from "../../base/trouble.ts";
import { ALL_SIDES, getDeadSideLimit, readSweepNote } from "../../metadata/takeovers/sweep-notes.ts";
import type { RemoteWal } from "../../metadata/takeovers/takeover-state.ts";
import { listWholeFolder, type ObjectStore } from "../../objectstore/object-store.ts";
import { listLeftProbes } from "../../objectstore/probe-store.ts";
import { withFolder } from "../../objectstore/scoped-store.ts";
import { isFence, parseSideKey, walPrefix } from "../../storage/wal/sides/bucket-keys.ts";
import { CLUSTER_STORE } from "../../storage/wal/sides/wal-side.ts";
import type { BrokerChannel } from "../broker-channel.ts";
import type { Change } from "../changes.ts";
import { listDeadClaims } from "../node-id.ts";
import { isStillNeeded, isSweptTwice } from "../removal-rules.ts";
import { type DeletionResult, deletePaced, logDeletionTrouble, MAX_KEYS_PER_REQUEST } from "./paced-deletion.ts";
import { type BucketChore, type OtherBuckets, tryPassOver } from "./removed-buckets.ts";
import { Rescue, type RescueOptions } from "./rescue.ts";
import { getChorePauseMs, getFirstSweepPauseMs, getSecondSweepPauseMs } from "./sweep-times.ts";

export interface WalSweepDependencies extends OtherBuckets, RescueOptions {
  readonly channel: BrokerChannel;
  readonly isInCharge: () => boolean;
  /** From a failed sweep to the next attempt, at most. */
  readonly graceMs: number;
  readonly onBug: (error: unknown) => void;
}

/** What comes next for one WAL. */
interface Chore extends BucketChore {
  readonly remoteWal: RemoteWal;
  readonly step: "first" | "second" | "remove";
  readonly belowSide: number;
  dueMs: number;
}

export class WalSweep {
  readonly #deps: WalSweepDependencies;
  readonly #tasks: PeriodicTasks;
  readonly #passes: PeriodicTask;
  /** By WAL id. */
  #chores = new Map<string, Chore>();

  constructor(dependencies: WalSweepDependencies) {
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
    const chores = new Map<string, Chore>();
    for (const remoteWal of this.#deps.log.image.remoteWals()) {
      const chore = this.#findChore(remoteWal);
      if (chore === undefined) continue;
      const before = this.#chores.get(remoteWal.walId);
      chores.set(remoteWal.walId, before?.step === chore.step && before.belowSide === chore.belowSide ? before : chore);
    }
    this.#chores = chores;
    this.#passes.reschedule();
  }

  #findChore(remoteWal: RemoteWal): Chore | undefined {
    const { log, clock, sweepIntervalMs } = this.#deps;
    const note = readSweepNote(log.image, remoteWal.walId);
    const belowSide = getDeadSideLimit(remoteWal);
    const after = (step: Chore["step"], pauseMs: number): Chore => {
      const firstAtMs = step === "second" ? note.firstAtMs : undefined;
      return { remoteWal, step, belowSide, folder: walPrefix(remoteWal.walId), firstAtMs, dueMs: clock.monotonicMs() + pauseMs };
    };
    if (note.belowSide < belowSide) return after("first", getFirstSweepPauseMs(sweepIntervalMs));
    if (note.firstAtMs !== undefined) return after("second", getSecondSweepPauseMs(note.firstAtMs, sweepIntervalMs, clock));
    return isSweptTwice(note) && !isStillNeeded(log.image, log.image.remoteWals(), remoteWal.walId) ? after("remove", 0) : undefined;
  }

  /** A pass that has begun is finished also if another broker becomes the controller, because that may happen every second. */
  async #pass(): Promise<void> {
    const { log, clock, graceMs, sweepIntervalMs } = this.#deps;
    const due = [...this.#chores.values()].filter(({ dueMs }) => dueMs <= clock.monotonicMs());
    const sweeps = due.filter(({ step }) => step !== "remove");
    const failed = new Set<Chore>();
    const listPlaces = ({ remoteWal }: Chore): readonly string[] => [CLUSTER_STORE, ...remoteWal.stores, ...(this.#deps.sideStores ?? [])];
    for (const place of new Set(sweeps.flatMap(listPlaces))) {
      const chores = sweeps.filter((chore) => listPlaces(chore).includes(place));
      const done = (await tryPassOver(place, chores, this.#deps)) ?? ((await this.#sweepPlace(place, chores)) ? chores : []);
      for (const chore of chores) if (!done.includes(chore)) failed.add(chore);
    }
    await this.#submit(due.filter((chore) => !failed.has(chore)).flatMap((chore) => this.#report(chore)));
    // A chore that is done has been replaced by the next one.
    for (const chore of due) chore.dueMs = clock.monotonicMs() + Math.min(graceMs, sweepIntervalMs);
    const removed = due.filter(({ remoteWal }) => log.image.getWal(remoteWal.walId) === undefined);
    if (removed.length > 0) await this.#finishRemoval(removed.length);
  }

  /** False when objects may be left. */
  async #sweepPlace(place: string, chores: readonly Chore[]): Promise<boolean> {
    const { log, logger, openSideStore } = this.#deps;
    const sweep = async (store: ObjectStore): Promise<DeletionResult> => {
      const retired = chores.filter(({ belowSide }) => belowSide === ALL_SIDES);
      for (const { remoteWal } of retired) await new Rescue(this.#deps).runInBucket(store, remoteWal.walId, log.image);
      return this.#delete(store, listDeadKeys(store, chores, this.#deps));
    };
    let result: DeletionResult;
    try {
      result = await (place === CLUSTER_STORE
        ? sweep(this.#deps.store)
        : withFolder(await openSideStore(place), log.image.clusterId, sweep));
    } catch (error) {
      if (!(error instanceof Trouble)) throw error;
      result = { deletedCount: 0, keptCount: 0, trouble: error };
    }
    if (this.#tasks.isClosed) return false;
    // An operator may delete a bucket that no broker uses any more.
    if (place !== CLUSTER_STORE && result.trouble?.code === "store-no-bucket") return true;
    logDeletionTrouble(logger, result, "objects of retired WALs and former sides");
    if (result.deletedCount > 0)
      logger.info("wal.swept", "objects of retired WALs and former sides were deleted", {
        count: result.deletedCount,
        wals: chores.length,
      });
    return result.trouble === undefined;
  }

  #report({ remoteWal: { walId }, step, belowSide }: Chore): readonly Change[] {
    const removal: Change = { kind: "remove-wal", walId };
    if (step === "remove") return [removal];
    const firstAtMs = step === "first" ? Math.round(this.#deps.clock.latestWallMs()) : undefined;
    const note: Change = { kind: "note-sweep", walId, note: { belowSide, firstAtMs } };
    return step === "second" && belowSide === ALL_SIDES ? [note, removal] : [note];
  }

  /** What the controller refuses or does not receive shows in the image, and is planned again. */
  async #submit(changes: readonly Change[]): Promise<void> {
    if (this.#tasks.isClosed) return;
    try {
      await Promise.all(changes.map((change) => this.#deps.channel.submit(change)));
    } catch (error) {
      if (!(error instanceof Trouble)) throw error;
    }
  }

  /** A claim that stays is deleted after the next removal. */
  async #finishRemoval(count: number): Promise<void> {
    const { log, store, logger } = this.#deps;
    logger.info("wal.removed", "retired WALs and their ended registrations were removed from the metadata", { count });
    const result = await this.#delete(store, listDeadClaims(store, log.image));
    if (!this.#tasks.isClosed) logDeletionTrouble(logger, result, "claims of node ids");
  }

  #delete(store: ObjectStore, keys: AsyncIterable<string>): Promise<DeletionResult> {
    const { signal } = this.#tasks;
    return deletePaced(gatherPages(keys), { store, clock: this.#deps.clock, signal, mayGoOn: () => !signal.aborted });
  }
}

async function* listDeadKeys(store: ObjectStore, chores: readonly Chore[], deps: WalSweepDependencies): AsyncGenerator<string> {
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

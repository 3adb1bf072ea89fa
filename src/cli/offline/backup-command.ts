/** `weir backup create`, `list`, `prune` and `verify` (`backup/`). Each returns the exit code, and rejects with a Trouble. */

import { openAuditedCluster } from "../../audit/audited-cluster.ts";
import { Backup, REPAIR_REMEDY } from "../../backup/backup.ts";
import type { BackupWorld } from "../../backup/backup-world.ts";
import { type CreatedPoint, createPoint } from "../../backup/create-point.ts";
import { type Pruned, pruneBackup } from "../../backup/pruning.ts";
import { readBackupTime } from "../../backup/save-point.ts";
import { isOfOtherBucket } from "../../backup/source-bucket.ts";
import { verifyPoint } from "../../backup/verify-point.ts";
import { showElapsed } from "../../base/text/elapsed.ts";
import { renderBytes } from "../../base/text/render-bytes.ts";
import { renderTime } from "../../base/text/render-time.ts";
import { keepTrouble, nonRetryable, Trouble } from "../../base/trouble.ts";
import { listBucketNames } from "../../machine/bucket-names.ts";
import { readBucketIdentity } from "../../metadata/log/bucket-identity.ts";
import { counted, renderJson, renderLines, renderTable } from "../output.ts";
import { readConfig, type StartOptions } from "../read-config.ts";
import { printAll } from "../remote/broker-session.ts";
import { eraseStatusLine } from "../status-line.ts";
import { onStopSignal } from "../stop-signals.ts";
import { renderTrouble, writeLine } from "../terminal.ts";
import { type BackupPlace, choosePoint, describePartial, refuseOverlap, toJson, warnOfReplacedKey, withBackup } from "./backup-session.ts";
import { refuseMemory } from "./bucket-session.ts";
import { readChosenTime } from "./point-choice.ts";
import { describeSkippedInput } from "./skipped-input.ts";

/**
 * The maximum number of backup points that `weir backup list --max-age` checks. The limit keeps that command fast, because monitoring runs
 * it often. If the backup's store forbids deletions, it can contain thousands of unfinished points that release 0.2.0 has left behind.
 */
const CHECKS_WITH_MAX_AGE = 100;

export interface Schedule {
  readonly keepMs: number | undefined;
  /** The interval between backup points (`--every`). If it is undefined, a single point is created. */
  readonly everyMs: number | undefined;
  /** Whether to copy missing or damaged objects again (`--repair`). It applies only until one backup point has succeeded. */
  readonly repairs: boolean;
  /**
   * The value of `--moved-after`: the number of the last backup point from before the cluster moved to another bucket. With `--every`, it
   * is used only until one new point has been created.
   */
  readonly movedAfter: number | undefined;
}

export function runCreate(where: BackupPlace, start: StartOptions, { keepMs, everyMs, ...schedule }: Schedule): Promise<number> {
  const { objectStore, uploadIntervalMs } = readConfig(start).config;
  refuseMemory(objectStore);
  return withBackup(where, async ({ world, place, openBackup, open, blame }) => {
    refuseOverlap(place, objectStore);
    warnOfReplacedKey(place);
    const bucket = await open(objectStore, { isReadOnly: true });
    let store: Backup["store"] | undefined;
    let { repairs, movedAfter } = schedule;
    const addPoint = async (): Promise<void> => {
      const cluster = await openAuditedCluster(bucket, world);
      store ??= await openBackup(false);
      const backup = await Backup.openFor(cluster.clusterId, store, world);
      const source = { cluster, bucket: await readBucketIdentity(bucket, listBucketNames(objectStore)), movedAfter };
      const create = () => createPoint({ ...source, backup, uploadIntervalMs, keepMs, repairs }, world);
      const created = await create().catch(async (error: unknown) => {
        // To detect that the backup's store is full, check both the error and the store's `outage`. After several failed requests, the
        // store's client stops sending any, and its errors no longer have the code "store-full".
        const full = error instanceof Trouble ? [error, backup.store.outage].find((each) => each?.code === "store-full") : undefined;
        if (full !== undefined && keepMs !== undefined && (await makeRoom(backup, keepMs, world))) return create();
        throw full ?? error;
      });
      if (movedAfter !== undefined && !created.hasMoved)
        writeLine(2, "weir: warning: --moved-after was not needed, because the backup did not belong to another bucket");
      [repairs, movedAfter] = [false, undefined];
      if (where.output === "table") await printAll(describeCreated(created));
      const usual = { nowMs: created.point.timeMs, isUrgent: false, isLossAccepted: false };
      const pruned = keepMs === undefined ? undefined : await pruneBackup(backup, { keepMs, ...usual }, world).catch(keepTrouble);
      const { point, hasMoved: _, ...copied } = created;
      const done = pruned instanceof Trouble ? undefined : pruned;
      await printAll(where.output === "json" ? renderJson({ ...toJson(point), ...copied, pruned: done ?? null }) : describePruned(done));
      // Throw a new error, so that it has exit code 1 instead of 2. An error with exit code 2 would end the `--every` loop after the first
      // backup point.
      if (pruned instanceof Trouble && pruned.code === "data-loss-not-accepted")
        throw nonRetryable(pruned.code, `the point was added, but ${pruned.message}`, pruned.remedy);
      const reason = pruned instanceof Trouble ? blame(pruned).message : describeRefused(pruned);
      if (reason !== undefined)
        writeLine(2, `weir: warning: the point was added, but pruning is incomplete and will be repeated: ${reason}`);
    };
    if (everyMs === undefined) return addPoint().then(() => 0);
    // On a stop signal the process exits at once, which is safe even while a backup point is being created. The explicit handler is needed
    // in a container, where process 1 ignores signals that it does not handle.
    onStopSignal(world.clock, () => {
      eraseStatusLine();
      process.exit(0);
    });
    for (let isFirst = true; ; isFirst = false) {
      const dueMs = world.clock.monotonicMs() + everyMs;
      const trouble = await addPoint().catch(keepTrouble);
      // Exit code 2 means a mistake in the command line or the configuration, which retrying would not fix. So if the first backup point
      // fails that way, the command ends.
      if (trouble?.exitCode === 2 && isFirst) throw trouble;
      if (trouble !== undefined) writeLine(2, renderTrouble(blame(trouble)));
      await world.clock.sleep(Math.max(0, dueMs - world.clock.monotonicMs()));
    }
  });
}

/** Deletes old backup points because the backup's store is full. Returns false if nothing was deleted. */
async function makeRoom(backup: Backup, keepMs: number, world: BackupWorld): Promise<boolean> {
  const pruned = await pruneBackup(
    backup,
    { keepMs, nowMs: readBackupTime(backup, world), isUrgent: true, isLossAccepted: false },
    world,
  ).catch(keepTrouble);
  const outcome = pruned instanceof Trouble ? pruned.message : (describeRefused(pruned) ?? describePruned(pruned).trim());
  writeLine(2, `weir: warning: the backup's store is full${outcome === "" ? "" : `; ${outcome}`}`);
  return !(pruned instanceof Trouble) && pruned !== undefined && pruned.points + pruned.objects > 0;
}

export function runPrune(where: BackupPlace, keepMs: number, isLossAccepted: boolean): Promise<number> {
  return withBackup(where, async ({ world, openBackup }) => {
    // The backup is opened read-only first, because opening it for writing would create a folder even at a mistyped path.
    await Backup.open(await openBackup(true), world);
    const backup = await Backup.open(await openBackup(false), world);
    const pruned = await pruneBackup(backup, { keepMs, nowMs: readBackupTime(backup, world), isUrgent: true, isLossAccepted }, world);
    await printAll(
      where.output === "json" ? renderJson({ pruned: pruned ?? null }) : describePruned(pruned) || "the backup has no point\n",
    );
    const reason = describeRefused(pruned);
    if (reason === undefined) return 0;
    throw nonRetryable("backup-prune-refused", reason, "allow deletions in the backup's store, or wait until Object Lock has ended");
  });
}

function describeRefused(pruned: Pruned | undefined): string | undefined {
  return pruned?.refused && `${counted(pruned.refused.objects, "object")} could not be deleted: ${pruned.refused.reason}`;
}

function describeCreated({ point, copiedObjects, copiedBytes }: CreatedPoint): string {
  const size = `${counted(point.topics, "topic")}, ${renderBytes(point.bytes)}`;
  const copied = `copied ${counted(copiedObjects, "object")} (${renderBytes(copiedBytes)})`;
  return `point ${point.number} of ${renderTime(point.timeMs, "ms")}: ${size}; ${copied}\n${describePartial(point.partialTransactions)}${describeSkippedInput(point)}`;
}

function describePruned(pruned: Pruned | undefined): string {
  return pruned === undefined
    ? ""
    : `pruned ${counted(pruned.points, "point")}: deleted ${counted(pruned.objects, "object")} (${renderBytes(pruned.bytes)})\n`;
}

export function runList(where: BackupPlace, maxAgeMs: number | undefined): Promise<number> {
  return withBackup(where, async ({ world, openBackup }) => {
    const backup = await Backup.open(await openBackup(true), world);
    const { points, damaged, unchecked } = await backup.list(maxAgeMs === undefined ? undefined : CHECKS_WITH_MAX_AGE);
    const rows = points.map(({ number, timeMs, topics, objects, bytes, source: { bucket }, partialTransactions: { length } }, at) => {
      const notes = length === 0 ? [] : [`transactions of ${counted(length, "producer")} may be partial`];
      if (at > 0 && bucket !== undefined && isOfOtherBucket(points[at - 1]!, bucket)) notes.push(`moved to ${bucket.names[0]}`);
      return [number, renderTime(timeMs, "ms"), topics, objects, renderBytes(bytes), notes.join("; ") || null];
    });
    const table = () => renderTable(["point", "time", "topics", "objects", "bytes", "note"], rows);
    await printAll(where.output === "json" ? renderJson(points.map(toJson)) : table());
    for (const number of damaged) writeLine(2, `weir: warning: the manifest of point ${number} is damaged`);
    if (unchecked > 0) writeLine(2, `weir: warning: ${counted(unchecked, "older point")} may exist; list them without --max-age`);
    const newest = points.at(-1);
    const ageMs = readBackupTime(backup, world) - (newest?.timeMs ?? Number.NEGATIVE_INFINITY);
    if (maxAgeMs === undefined || Math.abs(ageMs) <= maxAgeMs) return 0;
    const state = ageMs < 0 ? `is ${showElapsed(-ageMs)} ahead of the clock` : `is ${showElapsed(ageMs)} old`;
    const message = newest === undefined ? "the backup has no point" : `the newest point ${state}`;
    throw nonRetryable("backup-too-old", message, "see the output of `weir backup create`");
  });
}

export function runVerify(where: BackupPlace, at: string | undefined): Promise<number> {
  return withBackup(where, async ({ world, openBackup }) => {
    const choice = choosePoint(at, world.clock.wallMs());
    const backup = await Backup.open(await openBackup(true), world);
    const atMs = await readChosenTime(choice, backup);
    const point = await backup.find(atMs);
    const { objects, bytes, faultCount, faults } = await verifyPoint(backup, point, world);
    const summary = `point ${point.number} of ${renderTime(point.timeMs, "ms")}: ${counted(objects, "object")} (${renderBytes(bytes)}) verified, ${faultCount} missing or damaged`;
    const json = { ...toJson(point), verifiedObjects: objects, verifiedBytes: bytes, faultCount, faults };
    await printAll(where.output === "json" ? renderJson(json) : renderLines([...faults, summary]));
    if (faultCount === 0) return 0;
    throw nonRetryable("backup-damaged", `point ${point.number} is not complete`, REPAIR_REMEDY);
  });
}

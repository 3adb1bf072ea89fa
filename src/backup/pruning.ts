/**
 * Deletes the expired restore points of a backup, and then the objects that only they needed. It writes nothing, so it works even if the
 * store is full. It takes no lock, and other commands may add points meanwhile.
 *
 * Manifests are deleted first. So if the store refuses to delete a point's manifest, that point keeps its objects.
 *
 * An object is deleted if the oldest remaining point does not need it, and no later point can need it. No later point can need it if:
 * - When the oldest remaining point was made, it was already too late to add the object to the cluster's metadata.
 * - Or an earlier point had the object. That means the cluster has dropped it since, and a dropped object is never referenced again.
 */
import { ignoreTrouble, mistake } from "../base/trouble.ts";
import { showAmount } from "../base/units.ts";
import { DATA_PREFIX } from "../metadata/log/keys.ts";
import { listPages } from "../objectstore/object-store.ts";
import type { Backup } from "./backup.ts";
import type { BackupWorld } from "./backup-world.ts";
import { listReferenced } from "./object-copier.ts";
import { IMAGE_PREFIX, type Point, pointKey, pointNumberOf } from "./point-format.ts";
import { findReached, isClosedAt } from "./point-objects.ts";

export interface PruneOptions {
  readonly keepMs: number;
  /** The current time. Restore points from before `nowMs - keepMs` have expired, except that the newest point never does. */
  readonly nowMs: number;
  /**
   * If this is false, nothing is pruned until the oldest restore point has been expired for a tenth of `keepMs`, or a day. If it is true,
   * pruning runs at once, and also deletes the objects that an interrupted run has left.
   */
  readonly isUrgent: boolean;
  /**
   * Whether `--accept-data-loss` was given. It allows a shortened `--keep` to delete most restore points earlier than they were meant to
   * expire.
   */
  readonly isLossAccepted: boolean;
}

export interface Pruned {
  readonly points: number;
  readonly objects: number;
  readonly bytes: number;
  /** What the store has refused to delete. The next pruning tries again. */
  readonly refused: { readonly objects: number; readonly reason: string } | undefined;
}

type Remove = (keys: readonly string[]) => Promise<ReadonlySet<string>>;

/**
 * Pruning is expensive, because it lists the whole backup. So it runs only when the oldest restore point has been expired for a tenth of
 * `--keep`, or for a day.
 */
const DUE_SHARE = 1 / 10;
const DUE_MS = 86_400_000;

/**
 * Deletes a backup's expired restore points and their objects. Returns undefined if it is not time to prune yet. It may reject, for example
 * with the error "data-loss-not-accepted". Even then, the remaining restore points are complete.
 */
export async function pruneBackup(backup: Backup, options: PruneOptions, world: BackupWorld): Promise<Pruned | undefined> {
  const { keepMs, nowMs, isUrgent, isLossAccepted } = options;
  if (!isUrgent && !(await isDue(backup, options))) return undefined;
  const { unverified, chain, damaged } = await backup.readManifests();
  const all = [...unverified, ...chain];
  const first = all.find(({ timeMs }) => timeMs >= nowMs - keepMs) ?? all.at(-1);
  if (first === undefined) return undefined;
  const expired = all.slice(0, all.indexOf(first));
  if (!isLossAccepted) requireConsent(all, expired, keepMs);

  let refused: Pruned["refused"];
  const remove: Remove = async (keys) => {
    const kept = keys.length === 0 ? [] : await backup.store.delete(keys);
    if (kept[0] !== undefined) refused = { objects: (refused?.objects ?? 0) + kept.length, reason: kept[0].trouble.message };
    return new Set(kept.map(({ key }) => key));
  };
  const keys = [...damaged.filter((number) => number < first.number), ...expired.map(({ number }) => number)].map(pointKey);
  const protectedKeys = await remove(keys);
  const points = keys.length - protectedKeys.size;
  const oldest = expired.find(({ number }) => protectedKeys.has(pointKey(number))) ?? first;
  // Delete data objects only if the oldest remaining restore point is in `chain`, the unbroken sequence of points up to the newest. A point
  // outside the chain may have newer metadata than later points, so it does not show which objects those need. In that case all objects
  // stay until that point is deleted.
  const sweeps = chain.includes(oldest) && (points > 0 || isUrgent);
  const total = sweeps ? await sweep(backup, oldest, chain.slice(0, chain.indexOf(oldest)), remove, world) : { objects: 0, bytes: 0 };
  return { points, ...total, refused };
}

async function isDue(backup: Backup, { keepMs, nowMs }: PruneOptions): Promise<boolean> {
  const [first, second] = await backup.listNumbers();
  if (first === undefined || second === undefined) return false;
  return nowMs - keepMs - ((await backup.tryRead(first))?.timeMs ?? 0) >= Math.min(DUE_MS, keepMs * DUE_SHARE);
}

/**
 * Guards against a typo in `--keep`. Throws if more restore points would be deleted early than would remain. A point is deleted early if
 * `keepMs` is shorter than the `--keep` it was created with. So a scheduled backup with an unchanged `--keep` always passes, even if all
 * its points have expired during an outage.
 */
function requireConsent(all: readonly Point[], expired: readonly Point[], keepMs: number): void {
  // Restore points from release 0.2.0 do not record their `--keep`, so it is estimated from the newest of them. For example, if a 5-day-old
  // point was still retained when the newest was made, `--keep` was at least 5 days.
  const unstated = all.findLast((point) => point.keepMs === undefined);
  // A restore point that was created without `--keep` inherits the value from the last earlier point that had one. For example, a schedule
  // may create points daily, and pass `--keep` only weekly.
  const inherited = new Map<Point, number | undefined>();
  let lastKeepMs: number | undefined;
  for (const point of all) {
    lastKeepMs = point.keepMs ?? lastKeepMs;
    inherited.set(point, lastKeepMs);
  }
  const getPlannedMs = (point: Point): number => {
    if (point.keepMs !== undefined) return inherited.get(point) ?? Number.POSITIVE_INFINITY;
    return point.number < unstated!.floor ? 0 : unstated!.timeMs - point.timeMs;
  };
  if (expired.filter((point) => getPlannedMs(point) > keepMs).length <= all.length - expired.length) return;
  const message = `nothing was pruned, because a --keep of ${showAmount(BigInt(keepMs), "ms")} would delete ${expired.length} of the ${all.length} points`;
  throw mistake("data-loss-not-accepted", message, "correct --keep, or run `weir backup prune` once with it and --accept-data-loss");
}

/** Deletes the objects that no point from `oldest` on needs. `gone` has the pruned points before `oldest`. */
async function sweep(
  backup: Backup,
  oldest: Point,
  gone: readonly Point[],
  remove: Remove,
  world: BackupWorld,
): Promise<Pick<Pruned, "objects" | "bytes">> {
  const image = await backup.loadImage(oldest);
  const reached = await findReached(image, backup.store, world).catch(async (error: unknown) => {
    // An object of the restore point could not be read. If a concurrent command has pruned the point, report that instead of a damaged
    // backup.
    await backup.refusePruned(oldest);
    throw error;
  });
  const committed = await findCommitted(backup, gone, (key) => isClosedAt(oldest, image, key));
  const chunks = new Set(oldest.snapshot.chunks.map(({ key }) => key));
  const isGarbage = (key: string): boolean => {
    // Keep every data object that the oldest remaining restore point needs, even if the object's key has the number of a pruned point. That
    // happens in a cluster that was itself restored, because its objects still have point numbers from the original cluster's backup.
    // Checking the oldest point is enough, because it needs every such object that a later point needs.
    if (key.startsWith(DATA_PREFIX) && reached.has(key)) return false;
    const number = pointNumberOf(key);
    return number === undefined ? committed.has(key) || isClosedAt(oldest, image, key) : number < oldest.number && !chunks.has(key);
  };
  const total = { objects: 0, bytes: 0 };
  // Delete the metadata images of pruned restore points before their data objects. `Backup.readManifests` relies on this order, because it
  // assumes that a restore point is complete if it has an image.
  for (const prefix of [IMAGE_PREFIX, DATA_PREFIX]) {
    for await (const objects of listPages(backup.store, prefix)) {
      const garbage = objects.filter(({ key }) => isGarbage(key));
      const kept = await remove(garbage.map(({ key }) => key));
      for (const { key, sizeBytes } of garbage) {
        if (kept.has(key)) continue;
        total.objects += 1;
        total.bytes += sizeBytes;
      }
      world.onProgress(() => `pruning: ${total.objects} objects deleted`);
    }
  }
  return total;
}

/**
 * Finds more objects that pruning may delete. An object may go only if it can never be added to the cluster's metadata again, which
 * `isClosed` normally shows. But brokers record that with a delay, so it shows only in a later restore point, and a full store has no room
 * for one. An object that a just-pruned point (`points`) referred to is safe too, because it was already added once. This returns the keys
 * of such objects for which `isClosed` is still false.
 */
async function findCommitted(backup: Backup, points: readonly Point[], isClosed: (key: string) => boolean): Promise<ReadonlySet<string>> {
  const keys = new Set<string>();
  for (const point of points.toReversed()) {
    // If a pruned point's metadata cannot be read, the search stops. The objects that are missed then are deleted by a later pruning.
    const image = await backup.loadImage(point).catch(ignoreTrouble);
    if (image === undefined) break;
    const open = [...listReferenced(image).filter(({ key }) => pointNumberOf(key) === undefined && !isClosed(key))];
    if (open.length === 0 && point.objects > 0) break;
    for (const { key } of open) keys.add(key);
  }
  return keys;
}

/**
 * Deletes the expired restore points of a backup, and then the objects that only they needed. It writes nothing, so it works in a full
 * store. It takes no lock, and other commands may add points meanwhile.
 *
 * Manifests are deleted first. So if the store refuses to delete a point's manifest, that point keeps its objects.
 *
 * An object is deleted if the oldest remaining point does not need it, and no later point can. The latter holds in two cases:
 * - At the time of the oldest remaining point, it was too late to add the object to the cluster's metadata.
 * - An earlier point had the object. The cluster has then dropped it, and never references a dropped object again.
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
 * Deletes a backup's expired restore points and their objects. Returns undefined if it is not time to prune yet. Rejects with the Trouble
 * "data-loss-not-accepted" or another one. Even then, the points that remain are complete.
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
  // Data objects are deleted only if the oldest remaining restore point is in `chain`, the unbroken sequence up to the newest point. A
  // point outside it may have newer metadata than its successors, so it does not show what they need. The objects then stay until that
  // point is deleted.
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
 * Throws if a shortened `--keep` would delete more restore points early than would remain. That guards against a typo. A deletion is early
 * if `keepMs` is shorter than the `--keep` with which the point was created. So a scheduled backup with an unchanged `--keep` passes, even
 * if an outage has let all its points expire.
 */
function requireConsent(all: readonly Point[], expired: readonly Point[], keepMs: number): void {
  // Restore points from release 0.2.0 do not record their `--keep`. It is estimated from the newest such point: if an older point was still
  // retained when that one was made, `--keep` was at least the time between the two.
  const unstated = all.findLast((point) => point.keepMs === undefined);
  // A restore point that was created without `--keep` counts with the last `--keep` before it. For example, a schedule may create points
  // daily, and pass `--keep` only weekly.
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
    // An object of the restore point could not be read. If a concurrent command has pruned the point, that is reported instead of damage.
    await backup.refusePruned(oldest);
    throw error;
  });
  const committed = await findCommitted(backup, gone, (key) => isClosedAt(oldest, image, key));
  const chunks = new Set(oldest.snapshot.chunks.map(({ key }) => key));
  const isGarbage = (key: string): boolean => {
    // Keep every data object that the oldest remaining restore point needs, even if its key has the number of a pruned point. A cluster
    // that was itself restored has objects with point numbers from its original's backup. If a later point needs such an object, the oldest
    // point does too.
    if (key.startsWith(DATA_PREFIX) && reached.has(key)) return false;
    const number = pointNumberOf(key);
    return number === undefined ? committed.has(key) || isClosedAt(oldest, image, key) : number < oldest.number && !chunks.has(key);
  };
  const total = { objects: 0, bytes: 0 };
  // The metadata images of pruned restore points are deleted before their data objects. `Backup.readManifests` relies on that order,
  // because it takes a point with an image for complete.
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
 * Finds more objects that pruning may delete. It returns the keys that the just-pruned restore `points` referred to, and for which
 * `isClosed` is false. Such an object was in the cluster's metadata once, so it cannot be added again. `isClosed` would show that only in a
 * later restore point, because brokers record it with a delay. A full store has no room for that point.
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

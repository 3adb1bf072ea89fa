/**
 * Deletes the expired points of a backup, and then the objects that only they have needed. It writes nothing, so it works in a full store.
 * It takes no lock, and other commands may add points meanwhile.
 *
 * Manifests are deleted first. If the store refuses to delete a point's manifest, that point therefore keeps its objects.
 *
 * An object is deleted if the oldest remaining point does not need it, and no later point can. That is proven in one of two ways. Either
 * the object could no longer be added to the cluster's metadata at that point, or an earlier point had it. In both cases it was garbage by
 * then, and garbage is never referenced again.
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
  /** Points from before `nowMs - keepMs` have expired. The newest never does. */
  readonly nowMs: number;
  /** If this is false, pruning waits until enough has expired. If it is true, pruning also deletes what an interrupted run has left. */
  readonly isUrgent: boolean;
  /** Whether the operator has agreed to delete most points earlier than planned. */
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

/** Pruning lists the whole backup, so it waits until a tenth of the kept time, or a day, can be deleted. */
const DUE_SHARE = 1 / 10;
const DUE_MS = 86_400_000;

/**
 * Returns undefined if nothing is due. Rejects with Trouble "data-loss-not-accepted" or another one, and then no kept point has lost
 * anything.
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
  // Objects are deleted only if the oldest remaining point is in the unbroken sequence (`chain`) up to the newest one. Any other point
  // may have newer metadata than the points after it. The objects then stay until that point is deleted.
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
 * Consent is needed if more points are deleted early than stay. A deletion is early if `keepMs` is shorter than the `--keep` that the point
 * was created with. So a schedule needs no consent after an outage, although all its points have expired.
 */
function requireConsent(all: readonly Point[], expired: readonly Point[], keepMs: number): void {
  // Release 0.2.0 does not store its `--keep`, so it is estimated from that release's newest point. It was at least the age that the
  // points still retained then had reached.
  const unstated = all.findLast((point) => point.keepMs === undefined);
  // A schedule may create daily without `--keep`, and weekly with it. A daily point then counts with the last weekly `--keep`.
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
    // Another command may have deleted this point and its pages.
    await backup.refusePruned(oldest);
    throw error;
  });
  const committed = await findCommitted(backup, gone, (key) => isClosedAt(oldest, image, key));
  const chunks = new Set(oldest.snapshot.chunks.map(({ key }) => key));
  const isGarbage = (key: string): boolean => {
    // Keep every data object that the oldest point needs, even if its key names an earlier point. A restored cluster has such keys from
    // the backup of its original. If a later point needs one, the oldest point does too.
    if (key.startsWith(DATA_PREFIX) && reached.has(key)) return false;
    const number = pointNumberOf(key);
    return number === undefined ? committed.has(key) || isClosedAt(oldest, image, key) : number < oldest.number && !chunks.has(key);
  };
  const total = { objects: 0, bytes: 0 };
  // Images are deleted first, which `Backup.readManifests` relies on.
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
 * Returns the keys of objects that the pruned `points` had, and for which `isClosed` is false. Brokers record only late that a key can no
 * longer be added to the metadata. A full store cannot wait for a point that shows this, so these points serve as the proof instead.
 */
async function findCommitted(backup: Backup, points: readonly Point[], isClosed: (key: string) => boolean): Promise<ReadonlySet<string>> {
  const keys = new Set<string>();
  for (const point of points.toReversed()) {
    // Objects that are missed here are deleted by a later pruning.
    const image = await backup.loadImage(point).catch(ignoreTrouble);
    if (image === undefined) break;
    const open = [...listReferenced(image).filter(({ key }) => pointNumberOf(key) === undefined && !isClosed(key))];
    if (open.length === 0 && point.objects > 0) break;
    for (const { key } of open) keys.add(key);
  }
  return keys;
}

/**
 * Deletes the objects of a backup that only expired points have needed, those below the backup's floor. It takes no lock, and other
 * commands may add points meanwhile.
 *
 * The rule needs one image, that of the oldest point that is kept. An object is deleted if that image does not reach it, and shows that it
 * can no longer be committed. It was garbage by then, and garbage never regains a reference, so no later point needs it.
 */

import { forEachAtOnce } from "../base/collections/lists.ts";
import { nonRetryable } from "../base/trouble.ts";
import type { ClusterImage } from "../metadata/image.ts";
import { DATA_PREFIX, parseWriterKey } from "../metadata/log/keys.ts";
import { hasEnded } from "../metadata/maps/ended-epochs.ts";
import { isBelowSettled } from "../metadata/maps/settled-counts.ts";
import { readPage } from "../metadata/pages/page-reader.ts";
import type { SegmentObject } from "../metadata/range-run.ts";
import { listPages } from "../objectstore/object-store.ts";
import type { Backup } from "./backup.ts";
import type { BackupWorld } from "./backup-world.ts";
import { listReferenced } from "./object-copier.ts";
import { IMAGE_PREFIX, pointKey, pointNumberOf } from "./point-format.ts";

export interface Pruned {
  readonly points: number;
  readonly objects: number;
  readonly bytes: number;
  /** What the store has refused to delete. The next pruning tries again. */
  readonly refused: { readonly objects: number; readonly reason: string } | undefined;
}

/** Pruning lists the whole backup, so it waits until a tenth of the kept time, or a day, can go. */
const DUE_SHARE = 1 / 10;
const DUE_MS = 86_400_000;
const PAGES_AT_ONCE = 8;
const COUNTS_PER_CHUNK = 8_192;

/** The oldest of `numbers` whose point is not older than `fromMs`, and at most the last. */
export async function chooseFloor(backup: Backup, numbers: readonly number[], floor: number, fromMs: number): Promise<number> {
  for (const number of numbers.slice(0, -1)) {
    if (number >= floor && ((await backup.tryRead(number))?.timeMs ?? 0) >= fromMs) return number;
  }
  return numbers.at(-1)!;
}

/** Undefined: nothing is due. Rejects with a Trouble, and then no kept point has lost anything. */
export async function pruneBackup(backup: Backup, keepMs: number, world: BackupWorld): Promise<Pruned | undefined> {
  const { store } = backup;
  const numbers = await backup.listNumbers();
  const floor = (await backup.readNewest(numbers))?.floor ?? 0;
  const givenUp = numbers.filter((number) => number < floor);
  const oldest = givenUp.length === 0 ? undefined : await backup.tryRead(floor);
  if (oldest === undefined) return undefined;
  const firstMs = (await backup.tryRead(givenUp[0]!))?.timeMs ?? 0;
  if (Math.abs(oldest.timeMs - firstMs) < Math.min(DUE_MS, keepMs * DUE_SHARE)) return undefined;

  const image = await backup.loadImage(oldest);
  const reached = await findReached(image, backup, world).catch(async (error: unknown) => {
    // Another command may have given up this point, and deleted its pages.
    await backup.refusePruned(oldest);
    throw error;
  });
  const chunks = new Set(oldest.snapshot.chunks.map(({ key }) => key));
  const isGarbage = (key: string): boolean => {
    // A restored cluster has such keys from the backup of its original. All its images that need one reach it.
    if (key.startsWith(DATA_PREFIX) && reached.has(key)) return false;
    const number = pointNumberOf(key);
    if (number !== undefined) return number < floor && !chunks.has(key);
    const writer = parseWriterKey(key);
    // The point's image is one slot ahead of the cluster's, and a broker may have registered in that slot.
    if (writer === undefined || writer.brokerEpoch > oldest.source.slot) return false;
    return hasEnded(writer.brokerEpoch, image) || isBelowSettled(image, key);
  };

  const total = { objects: 0, bytes: 0 };
  let refused: Pruned["refused"];
  const remove = async (keys: readonly string[]): Promise<ReadonlySet<string>> => {
    const kept = keys.length === 0 ? [] : await store.delete(keys);
    if (kept[0] !== undefined) refused = { objects: (refused?.objects ?? 0) + kept.length, reason: kept[0].trouble.message };
    return new Set(kept.map(({ key }) => key));
  };
  for (const prefix of [DATA_PREFIX, IMAGE_PREFIX]) {
    for await (const objects of listPages(store, prefix)) {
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
  // Until they are gone, these manifests make the next command prune again.
  const points = refused === undefined ? givenUp.length - (await remove(givenUp.map(pointKey))).size : 0;
  return { points, ...total, refused };
}

async function findReached(image: ClusterImage, { store }: Backup, { crc32c, onProgress }: BackupWorld): Promise<KeySet> {
  const reached = new KeySet();
  let pageCount = 0;
  const visit = async (objects: readonly SegmentObject[]): Promise<void> => {
    for (const { key } of objects) reached.add(key);
    const open = async ({ key, page }: SegmentObject): Promise<void> => {
      const members = await readPage(store, crc32c, key, page!.hash);
      if (members === undefined) throw nonRetryable("backup-damaged", `the backup lacks the page ${key}`);
      pageCount += 1;
      onProgress(() => `pruning: ${pageCount} pages read`);
      await visit(members.map(({ object }) => object));
    };
    const lowest = objects.filter(({ page }) => page?.depth === 1);
    if (lowest.length > 0) await forEachAtOnce(lowest, PAGES_AT_ONCE, open);
    for (const object of objects) if ((object.page?.depth ?? 0) > 1) await open(object);
  };
  await visit([...listReferenced(image)]);
  return reached;
}

/** One bit for each key, at its writer's count. Two keys with the same count share a bit, which can only keep an object. */
class KeySet {
  readonly #chunks = new Map<string, Uint8Array>();

  add(key: string): void {
    const { name, at, bit } = locate(key);
    this.#chunks.getOrInsertComputed(name, () => new Uint8Array(COUNTS_PER_CHUNK / 8))[at]! |= bit;
  }

  has(key: string): boolean {
    const { name, at, bit } = locate(key);
    return ((this.#chunks.get(name)?.[at] ?? 0) & bit) !== 0;
  }
}

function locate(key: string): { readonly name: string; readonly at: number; readonly bit: number } {
  const { brokerEpoch = -1, walPart = "", count = 0 } = parseWriterKey(key) ?? {};
  const index = count % COUNTS_PER_CHUNK;
  return { name: `${brokerEpoch} ${walPart} ${Math.floor(count / COUNTS_PER_CHUNK)}`, at: index >>> 3, bit: 1 << (index & 7) };
}

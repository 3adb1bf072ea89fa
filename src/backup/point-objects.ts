/** Finds the objects that a backup's restore point needs. For pruning, it also decides which objects no later point can need. */
import { forEachAtOnce } from "../base/collections/lists.ts";
import { nonRetryable } from "../base/trouble.ts";
import type { ClusterImage } from "../metadata/image.ts";
import { parseWriterKey } from "../metadata/log/keys.ts";
import { hasEnded } from "../metadata/maps/ended-epochs.ts";
import { isBelowSettled } from "../metadata/maps/settled-counts.ts";
import { readPage } from "../metadata/pages/page-reader.ts";
import type { SegmentObject } from "../metadata/range-run.ts";
import type { ObjectStore } from "../objectstore/object-store.ts";
import type { BackupWorld } from "./backup-world.ts";
import { listReferenced } from "./object-copier.ts";
import type { Point } from "./point-format.ts";

const PAGES_AT_ONCE = 8;
const COUNTS_PER_CHUNK = 8_192;

/**
 * Returns true if no broker could add the object `key` to the cluster's metadata after the restore point was taken. If the point does not
 * need such an object, no later point can need it, so pruning may delete it.
 */
export function isClosedAt({ source }: Point, image: ClusterImage, key: string): boolean {
  const writer = parseWriterKey(key);
  // A broker that registered after the restore point can still add objects. Its epoch is the number of the metadata log entry in which it
  // registered. Compare that with `source.slot`, and not with the position of `image`. The backup has added one entry of its own to
  // `image`, and the real log may have a broker's registration under that number.
  if (writer === undefined || writer.brokerEpoch > source.slot) return false;
  return hasEnded(writer.brokerEpoch, image) || isBelowSettled(image, key);
}

/**
 * Calls `visit` for each object that the cluster metadata refers to. If it returns true for a page, the page is read, and
 * the objects that it lists are visited too. Resolves with the keys of the pages that are missing.
 */
export async function walkObjects(
  image: ClusterImage,
  store: ObjectStore,
  { crc32c, onProgress }: BackupWorld,
  visit: (object: SegmentObject) => boolean,
): Promise<readonly string[]> {
  const missing: string[] = [];
  let pageCount = 0;
  const open = async ({ key, page }: SegmentObject): Promise<void> => {
    const members = await readPage(store, crc32c, key, page!.hash);
    if (members === undefined) missing.push(key);
    pageCount += 1;
    onProgress(() => `${pageCount} pages read`);
    await walk((members ?? []).map(({ object }) => object));
  };
  const walk = async (objects: Iterable<SegmentObject>): Promise<void> => {
    const pages = [...Iterator.from(objects).filter((object) => visit(object) && object.page !== undefined)];
    const lowest = pages.filter(({ page }) => page!.depth === 1);
    if (lowest.length > 0) await forEachAtOnce(lowest, PAGES_AT_ONCE, open);
    for (const object of pages) if (object.page!.depth > 1) await open(object);
  };
  await walk(listReferenced(image));
  return missing;
}

/**
 * Returns the keys of all objects that the metadata `image` refers to, directly or through pages. `store` is the backup.
 * Rejects with the error code "backup-damaged" or `PAGE_DAMAGED`, or with an error of the object store.
 */
export async function findReached(image: ClusterImage, store: ObjectStore, world: BackupWorld): Promise<KeySet> {
  const reached = new KeySet();
  const [missing] = await walkObjects(image, store, world, ({ key }) => {
    reached.add(key);
    return true;
  });
  if (missing !== undefined) throw nonRetryable("backup-damaged", `the backup lacks the page ${missing}`);
  return reached;
}

/**
 * A compact set of segment object keys, with one bit for each. A key names the broker that wrote the object, and a counter, which together
 * select the bit. Two keys with the same writer and counter share a bit. Such a false positive only makes pruning keep an object too long.
 */
export class KeySet {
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
  const { brokerEpoch = -1, walPart = key, count = 0 } = parseWriterKey(key) ?? {};
  const index = count % COUNTS_PER_CHUNK;
  return { name: `${brokerEpoch} ${walPart} ${Math.floor(count / COUNTS_PER_CHUNK)}`, at: index >>> 3, bit: 1 << (index & 7) };
}

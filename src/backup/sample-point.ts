/**
 * Quickly checks that the objects of a backup's restore point still exist, for `weir cluster checklist`. It reads one byte of each, so it
 * notices objects that are missing, truncated or archived. `verify-point.ts` reads all bytes instead.
 */
import { forEachAtOnce } from "../base/collections/lists.ts";
import { codeOf, unlessTrouble } from "../base/trouble.ts";
import { PAGE_DAMAGED, readPage } from "../metadata/pages/page-reader.ts";
import type { SegmentObject } from "../metadata/range-run.ts";
import type { Backup } from "./backup.ts";
import type { BackupWorld } from "./backup-world.ts";
import { listReferenced } from "./object-copier.ts";
import type { Point } from "./point-format.ts";

export interface Sample {
  /** The number of objects that were checked, including pages. */
  readonly objects: number;
  /** The first problem that would make a restore fail, such as "KEY is missing", where KEY is an object's key. */
  readonly fault: string | undefined;
}

/**
 * An object, and how many objects may be checked on its behalf. A page passes that number on to the objects that it
 * lists.
 */
type Share = readonly [SegmentObject, number];

const MOST_SAMPLES = 2_000;
const REQUESTS_AT_ONCE = 32;

/**
 * Checks that the objects of a backup's restore point exist and have the right size. If there are more than `mostSamples` objects, it
 * checks only that many, spread evenly by age. The oldest is always checked, because a lifecycle rule would delete it first. Rejects with
 * the error "backup-point-pruned", or with an object store error.
 */
export async function samplePoint(backup: Backup, point: Point, { crc32c }: BackupWorld, mostSamples = MOST_SAMPLES): Promise<Sample> {
  const { store } = backup;
  let [objects, fault]: [number, string | undefined] = [0, undefined];
  let level: Share[];
  try {
    level = spread([...listReferenced(await backup.loadImage(point))], point.objects > mostSamples ? mostSamples : Infinity);
  } catch (error) {
    if (codeOf(error) !== "backup-damaged") throw error;
    return { objects, fault: "its metadata is missing or damaged" };
  }
  const lookFor = async ([{ key, sizeBytes, page }, samples]: Share): Promise<string | undefined> => {
    objects += 1;
    if (page === undefined) {
      const tail = await store.getTail(key, 1, { objectBytes: sizeBytes });
      if (tail === undefined) return `${key} is missing`;
      return tail.sizeBytes === sizeBytes ? undefined : `${key} has ${tail.sizeBytes} bytes instead of ${sizeBytes}`;
    }
    const members = await unlessTrouble(readPage(store, crc32c, key, page.hash), PAGE_DAMAGED);
    if (members === undefined) return `${key} is missing or damaged`;
    const below = members.map(({ object }) => object);
    level.push(...spread(below, samples));
    return undefined;
  };
  while (level.length > 0) {
    await forEachAtOnce(level.splice(0), REQUESTS_AT_ONCE, async (share) => {
      const found = fault ?? (await lookFor(share));
      fault ??= found;
    });
  }
  if (fault !== undefined) await backup.refusePruned(point);
  return { objects, fault };
}

/**
 * Distributes `samples` evenly over the objects, in order of age. A page weighs as much as all the objects that it lists.
 * Objects that get no sample are left out.
 */
function spread(objects: readonly SegmentObject[], samples: number): Share[] {
  if (samples === Infinity) return objects.map((object) => [object, samples]);
  const weigh = ({ page }: SegmentObject): number => 1 + (page?.objectCount ?? 0);
  const total = objects.reduce((sum, object) => sum + weigh(object), 0);
  let passed = 0;
  const countUpTo = (weight: number): number => Math.ceil((weight * samples) / total);
  return objects
    .toSorted((left, right) => left.number - right.number)
    .flatMap((object): Share[] => {
      const before = countUpTo(passed);
      passed += weigh(object);
      return countUpTo(passed) > before ? [[object, countUpTo(passed) - before]] : [];
    });
}

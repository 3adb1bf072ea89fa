/**
 * Copies the segment objects that a metadata image refers to from one bucket to another. It verifies them, and writes only those that the
 * target lacks. It serves a backup, its verification and a restore. Only the objects in flight are held in memory.
 *
 * Invariant: a page (an object that lists other objects) is written after all the objects that it lists. So a page in the target
 * proves that those objects are there too.
 */
import { describeReference, findReferences } from "../audit/references.ts";
import { BufferPool } from "../base/buffer-pool.ts";
import { forEachAtOnce } from "../base/collections/lists.ts";
import { renderBytes } from "../base/text/render-bytes.ts";
import { Trouble, unlessTrouble } from "../base/trouble.ts";
import type { ClusterImage } from "../metadata/image.ts";
import { encodePage } from "../metadata/pages/page-format.ts";
import type { PageMember } from "../metadata/pages/page-members.ts";
import { PAGE_DAMAGED, readPage } from "../metadata/pages/page-reader.ts";
import type { SegmentObject } from "../metadata/range-run.ts";
import type { ObjectStore } from "../objectstore/object-store.ts";
import { MemoryBudget } from "../storage/cache/memory-budget.ts";
import { checkSegment } from "../storage/segment/check-segment.ts";
import type { BackupWorld } from "./backup-world.ts";

export interface CopyOptions {
  readonly from: ObjectStore;
  /** The target of the copy. If it is undefined, the objects are only verified. */
  readonly to: ObjectStore | undefined;
  /**
   * Returns true if the target bucket is known to have this object, so that no request is needed. For a page, true also
   * means that the target has all objects that it lists.
   */
  readonly isKnown?: (object: SegmentObject) => boolean;
  /**
   * How to check whether the target bucket already has an object, unless `isKnown` says so:
   * - "pages" (the default): it must exist with the right size. If a page does, the objects that it lists are not
   *   checked.
   * - "sizes": each object, including those listed in pages, must exist with the right size.
   * - "checksums": each object is read back and verified.
   */
  readonly trusts?: "pages" | "sizes" | "checksums";
  /** If this is set, a page is written even if some of the objects that it lists are missing or damaged. */
  readonly acceptsFaults?: boolean;
}

/** An object that is missing or damaged in the bucket that is being copied or verified. */
export interface Fault {
  readonly object: SegmentObject;
  /** A description of the damage, or undefined if the object is missing. */
  readonly damage: string | undefined;
  /**
   * The object that the cluster metadata refers to directly, and that leads to the missing or damaged object. It is either that object
   * itself, or the topmost page that lists it.
   */
  readonly root: SegmentObject;
  /** The faulty object's entry in the page that lists it. It is undefined if the metadata refers to the object directly. */
  readonly member: PageMember | undefined;
}

export interface CopyResult {
  /** Counts the objects that were read from the source. */
  readonly objects: number;
  readonly bytes: number;
  readonly faultCount: number;
  readonly faultyBytes: number;
  /** The first MAX_FAULTS objects that were found missing or damaged. */
  readonly faults: readonly Fault[];
}

/**
 * The memory limit for the objects that are being copied at one time. It holds two segment objects of the usual maximum size, 64 MiB plus
 * an index. An object that exceeds the limit is copied alone.
 */
const BUDGET_BYTES = 132 * 1024 * 1024;
/**
 * If the metadata image has more objects than this, only half of `BUDGET_BYTES` is used for copying. The image needs the other half, if the
 * command is to stay below 300 MB.
 */
const LARGE_IMAGE_OBJECTS = 20_000;
/** The size of a ranged GET. One connection to S3 carries about 90 MB/s, so a larger object is read in several ranges at once. */
const RANGE_BYTES = 8 * 1024 * 1024;
const RANGES_AT_ONCE = 8;
/** Each object that is being copied counts as at least this much of the memory limit. That caps small objects at 64 concurrent requests. */
const REQUEST_BYTES = BUDGET_BYTES / 64;
const OBJECTS_AT_ONCE = 64;
const PAGES_AT_ONCE = 4;
const MAX_FAULTS = 10_000;

export class ObjectCopier {
  readonly #options: CopyOptions;
  readonly #world: BackupWorld;
  #budget = new MemoryBudget(BUDGET_BYTES);
  readonly #pool: BufferPool;
  /**
   * The numbers of the segment objects that this copier has already copied or found in the target bucket. Objects that are only listed in
   * a page are not tracked.
   */
  readonly #finished = new Set<number>();
  #result = newResult();
  #passedBytes = 0;
  #failure: unknown;

  constructor(options: CopyOptions, world: BackupWorld) {
    this.#options = options;
    this.#world = world;
    this.#pool = new BufferPool({ clock: world.clock, retainedBytes: BUDGET_BYTES / 8, idleMs: 1_000 });
  }

  /**
   * Copies all objects that the image refers to. Calls must not overlap. Rejects with a Trouble of an object store, after all its requests
   * have ended.
   */
  async copy(image: ClusterImage): Promise<CopyResult> {
    [this.#result, this.#passedBytes, this.#failure] = [newResult(), 0, undefined];
    const isLarge = listReferenced(image).drop(LARGE_IMAGE_OBJECTS).next().done !== true;
    this.#budget = new MemoryBudget(this.#world.bufferBytes ?? (isLarge ? BUDGET_BYTES / 2 : BUDGET_BYTES));
    const total = renderBytes(measureImage(image).bytes);
    const verb = this.#options.to === undefined ? "verified" : "copied";
    const describe = (): string => `${renderBytes(this.#passedBytes)} of ${total} done; ${this.#result.objects} objects ${verb}`;
    await visitAll(
      () => listReferenced(image),
      (object) => object,
      async (object) => {
        if (await this.#visit(object, object, undefined, describe)) this.#finished.add(object.number);
      },
    );
    if (this.#failure !== undefined) throw this.#failure;
    return this.#result;
  }

  /**
   * Copies one object unless the target bucket has it. For a page, it first copies the objects that the page lists.
   * Resolves with whether the target now has all of them.
   */
  async #visit(object: SegmentObject, root: SegmentObject, member: PageMember | undefined, describe: () => string): Promise<boolean> {
    if (this.#failure !== undefined) return false;
    try {
      if (await this.#isPresent(object)) {
        this.#passedBytes += object.sizeBytes + (object.page?.storedBytes ?? 0);
        return true;
      }
      const outcome = object.page === undefined ? await this.#copySegment(object) : await this.#copyPage(object, root, describe);
      this.#passedBytes += object.sizeBytes;
      if (typeof outcome === "boolean") return outcome;
      this.#result.faultCount += 1;
      this.#result.faultyBytes += object.sizeBytes;
      if (this.#result.faults.length < MAX_FAULTS) this.#result.faults.push({ object, root, member, ...outcome });
    } catch (error) {
      this.#failure ??= error;
    } finally {
      this.#world.onProgress(describe);
    }
    return false;
  }

  async #isPresent(object: SegmentObject): Promise<boolean> {
    const { to, isKnown, trusts = "pages" } = this.#options;
    if (to === undefined) return false;
    if (this.#finished.has(object.number) || isKnown?.(object) === true) return true;
    if (object.page !== undefined && trusts !== "pages") return false;
    if ((await to.head(object.key))?.sizeBytes !== object.sizeBytes) return false;
    return trusts !== "checksums" || (await this.#withSegment(to, object, async () => {})) === true;
  }

  #copySegment(object: SegmentObject): Promise<true | Pick<Fault, "damage">> {
    return this.#withSegment(this.#options.from, object, (bytes) => this.#write(object, bytes));
  }

  async #copyPage(page: SegmentObject, root: SegmentObject, describe: () => string): Promise<boolean | Pick<Fault, "damage">> {
    const { from, acceptsFaults = false } = this.#options;
    const { crc32c } = this.#world;
    const members = await unlessTrouble(
      readPage(from, crc32c, page.key, page.page!.hash).then((found) => found ?? null),
      PAGE_DAMAGED,
    );
    if (members === undefined) return { damage: "its list is not the one that the image knows" };
    if (members === null) return { damage: undefined };
    let isWhole = true;
    await visitAll(
      () => members,
      ({ object }) => object,
      async (member) => {
        if (!(await this.#visit(member.object, root, member, describe))) isWhole = false;
      },
    );
    if (isWhole || (acceptsFaults && this.#failure === undefined)) await this.#write(page, encodePage(members, crc32c));
    return isWhole;
  }

  async #write({ key }: SegmentObject, bytes: Uint8Array): Promise<void> {
    await this.#options.to?.put(key, bytes);
    this.#result.objects += 1;
    this.#result.bytes += bytes.length;
  }

  /**
   * Calls `use` with the object if it is intact. An object that seems damaged is read again, because the damage may have happened in
   * transit.
   */
  async #withSegment(
    store: ObjectStore,
    object: SegmentObject,
    use: (bytes: Uint8Array) => Promise<void>,
  ): Promise<true | Pick<Fault, "damage">> {
    const { key, sizeBytes } = object;
    const lease = await this.#budget.acquire(Math.max(REQUEST_BYTES, sizeBytes));
    const memory = this.#pool.take(sizeBytes);
    try {
      for (let reads = 1; ; reads++) {
        if (this.#failure !== undefined) throw this.#failure;
        const bytes = await readWhole(store, object, memory.subarray(0, sizeBytes));
        if (!(bytes instanceof Uint8Array)) return bytes;
        const [damage] = (await checkSegment(key, bytes, this.#world.crc32c, this.#world.jobs)).damage;
        if (damage === undefined) return await use(bytes).then(() => true);
        if (reads === 2) return { damage: damage.message.replace(`segment object ${key}: `, "") };
      }
    } finally {
      this.#pool.give(memory);
      lease.release();
    }
  }
}

function newResult() {
  return { objects: 0, bytes: 0, faultCount: 0, faultyBytes: 0, faults: [] as Fault[] };
}

async function readWhole(
  store: ObjectStore,
  { key, sizeBytes }: SegmentObject,
  into: Uint8Array,
): Promise<Uint8Array | Pick<Fault, "damage">> {
  const count = Math.max(1, Math.round(sizeBytes / RANGE_BYTES));
  const errors: unknown[] = [];
  let isMissing = false;
  // Errors are collected instead of thrown, so that all reads have ended before the buffer `into` is reused.
  await forEachAtOnce(new Array(count).keys(), RANGES_AT_ONCE, async (index) => {
    if (isMissing || errors.length > 0) return;
    const [start, end] = [Math.floor((sizeBytes * index) / count), Math.floor((sizeBytes * (index + 1)) / count)];
    try {
      const bytes = await store.get(key, { start, end }, { into: into.subarray(start, end) });
      if (bytes === undefined) isMissing = true;
      else if (bytes.buffer !== into.buffer) into.set(bytes, start);
    } catch (error) {
      errors.push(error);
    }
  });
  if (isMissing) return { damage: undefined };
  if (errors.length === 0) return into;
  const [error] = errors;
  const found = error instanceof Trouble && !error.retryable ? await store.head(key) : undefined;
  if (found === undefined || found.sizeBytes === sizeBytes) throw error;
  return { damage: `it has ${found.sizeBytes} bytes instead of ${sizeBytes}` };
}

/**
 * Visits the segment objects, many at a time, and then the pages. Only a few pages are visited at a time, because each
 * starts many requests.
 */
async function visitAll<Item>(list: () => Iterable<Item>, objectOf: (item: Item) => SegmentObject, visit: (item: Item) => Promise<void>) {
  const select = (isPage: boolean) => Iterator.from(list()).filter((item) => (objectOf(item).page !== undefined) === isPage);
  await forEachAtOnce(select(false), OBJECTS_AT_ONCE, visit);
  await forEachAtOnce(select(true), PAGES_AT_ONCE, visit);
}

export function* listReferenced(image: ClusterImage): Generator<SegmentObject> {
  for (const { object, references } of image.objects()) if (references > 0) yield object;
}

/**
 * Counts the objects that a version of the cluster metadata refers to, and their bytes. That includes objects listed in pages.
 */
export function measureImage(image: ClusterImage): { readonly objects: number; readonly bytes: number } {
  let [objects, bytes] = [0, 0];
  for (const { sizeBytes, page } of listReferenced(image)) {
    objects += 1 + (page?.objectCount ?? 0);
    bytes += sizeBytes + (page?.storedBytes ?? 0);
  }
  return { objects, bytes };
}

/** Returns one line for each fault, with the object and the offsets that it holds. */
export function describeFaults(image: ClusterImage, faults: readonly Fault[]): readonly string[] {
  const references = findReferences(image, new Set(faults.map(({ root }) => root.key)));
  return faults.map(({ object, damage, root, member }) => {
    const held = (references.get(root.key) ?? []).flatMap((whole) => {
      if (member === undefined) return whole;
      const [baseOffset, endOffset] = [Math.max(whole.baseOffset, member.baseOffset), Math.min(whole.endOffset, member.endOffset)];
      return baseOffset < endOffset ? { ...whole, baseOffset, endOffset } : [];
    });
    const state = damage === undefined ? "is missing" : `is damaged (${damage})`;
    return `${object.key} ${state}; it holds ${held.map(describeReference).join(", ") || "no records that are still read"}`;
  });
}

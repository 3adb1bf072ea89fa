/**
 * Opens a backup in its bucket, and reads which cluster it belongs to and which restore points it has (`point-format.ts`).
 *
 * A restore point exists if its manifest and its objects do. Each manifest names the point before it. The unbroken sequence that ends with
 * the newest point is called the *chain*. Pruning deletes no object that a point of the chain needs.
 *
 * Points outside the chain are called *unverified*, and count only if all their objects are found. They arise in two ways:
 * - A backup that release 0.2.0 has pruned still has the manifests of its pruned points.
 * - A slow `weir backup create` may write a manifest under a number that has meanwhile been used and pruned.
 */
import { forEachAtOnce } from "../base/collections/lists.ts";
import { isObject, tryParseJson } from "../base/text/json.ts";
import { codeOf, mistake, nonRetryable, Trouble, unlessTrouble } from "../base/trouble.ts";
import type { ClusterImage } from "../metadata/image.ts";
import { BACKUP_KEY, DATA_PREFIX } from "../metadata/log/keys.ts";
import { rereadIfDamaged } from "../metadata/log/log-batch.ts";
import { readSnapshot } from "../metadata/log/snapshot-reader.ts";
import { PAGE_DAMAGED } from "../metadata/pages/page-reader.ts";
import { createOrRead } from "../objectstore/create-or-read.ts";
import { listPages, type ObjectStore } from "../objectstore/object-store.ts";
import type { BackupWorld } from "./backup-world.ts";
import { decodePoint, encodePoint, POINT_PREFIX, type Point, pointKey, pointNumberOf } from "./point-format.ts";
import { KeySet, walkObjects } from "./point-objects.ts";

export interface PointList {
  /** The restore points, oldest first. */
  readonly points: readonly Point[];
  /** The numbers of the points whose manifests are damaged. */
  readonly damaged: readonly number[];
  /** The number of old restore points that are not listed, because checking that their objects still exist would exceed `checkLimit`. */
  readonly unchecked: number;
}

/**
 * The restore points of a backup, each list oldest first. `chain` is the unbroken sequence up to the newest point. `unverified` has the
 * older points, whose objects may have been pruned.
 */
export interface Manifests extends Pick<PointList, "damaged"> {
  readonly unverified: readonly Point[];
  readonly chain: readonly Point[];
}

const PARALLEL_READS = 16;

export class Backup {
  readonly store: ObjectStore;
  readonly clusterId: string;
  readonly #world: BackupWorld;

  private constructor(store: ObjectStore, clusterId: string, world: BackupWorld) {
    this.store = store;
    this.clusterId = clusterId;
    this.#world = world;
  }

  /** Opens an existing backup. Rejects with the error code "backup-missing", or with an error of the object store. */
  static async open(store: ObjectStore, world: BackupWorld): Promise<Backup> {
    const bytes = await store.get(BACKUP_KEY);
    const ownerId = bytes === undefined ? await Backup.#findOwnerOfPoints(store, world) : decodeOwner(store, bytes);
    if (ownerId !== undefined) return new Backup(store, ownerId, world);
    throw mistake("backup-missing", `${store.description} holds no backup`, "name the URL that `weir backup create` was given");
  }

  /**
   * Opens the cluster's backup, or begins one if the store is empty. Rejects with the error code "backup-foreign" or "backup-not-empty", or
   * with an error of the object store.
   */
  static async openFor(clusterId: string, store: ObjectStore, world: BackupWorld): Promise<Backup> {
    // List the bucket before reading `weir.backup`, the marker object that a backup writes first. Otherwise another command could begin a
    // backup between the two steps. This one would then see objects but no marker, and reject them as foreign data.
    const [other] = (await store.list("")).objects;
    const bytes = await store.get(BACKUP_KEY);
    let ownerId = bytes === undefined ? await Backup.#findOwnerOfPoints(store, world) : decodeOwner(store, bytes);
    if (ownerId === undefined && other !== undefined) {
      const message = `${store.description} holds no backup, and has other objects, such as ${other.key}`;
      throw mistake("backup-not-empty", message, "name an empty prefix for the backup");
    }
    ownerId ??= await new Backup(store, clusterId, world).writeOwner();
    if (ownerId === clusterId) return new Backup(store, clusterId, world);
    const message = `${store.description} is the backup of cluster ${ownerId}, and object.store holds cluster ${clusterId}`;
    throw mistake("backup-foreign", message, "give each cluster a prefix of its own; a restored cluster is a new one");
  }

  /**
   * Returns the id of the backed-up cluster from the newest restore point. This is the fallback if the marker object `weir.backup` is
   * missing. A bucket lifecycle rule deletes that marker first, because it is the oldest object. The restore points may then still be
   * complete.
   */
  static async #findOwnerOfPoints(store: ObjectStore, world: BackupWorld): Promise<string | undefined> {
    const unnamed = new Backup(store, "", world);
    return (await unnamed.readNewest(await unnamed.listNumbers()))?.snapshot.clusterId;
  }

  /** Creates `weir.backup` with this cluster's id, unless it exists. Resolves with the cluster id that the object then has. */
  async writeOwner(): Promise<string> {
    const { store, clusterId } = this;
    return decodeOwner(store, await createOrRead(store, BACKUP_KEY, Buffer.from(`${JSON.stringify({ clusterId })}\n`)));
  }

  /** Lists the numbers of all manifests in ascending order. */
  async listNumbers(): Promise<readonly number[]> {
    const numbers: number[] = [];
    for await (const objects of listPages(this.store, POINT_PREFIX))
      numbers.push(...objects.flatMap(({ key }) => pointNumberOf(key) ?? []));
    return numbers;
  }

  /** Reads the manifest of the restore point with this number. Returns undefined if it is missing or damaged. */
  async tryRead(number: number): Promise<Point | undefined> {
    return (await this.#read(number)) ?? undefined;
  }

  /** Reads the manifest of the restore point with this number. Returns null if it is missing, and undefined if it is damaged. */
  #read(number: number): Promise<Point | null | undefined> {
    const key = pointKey(number);
    const read = async (): Promise<Point | null> => {
      const bytes = await this.store.get(key);
      return bytes === undefined ? null : decodePoint(bytes, key, this.#world.crc32c);
    };
    return unlessTrouble(rereadIfDamaged(read), "metadata-damaged");
  }

  /** Returns the newest point among `numbers` that can be read. */
  async readNewest(numbers: readonly number[]): Promise<Point | undefined> {
    for (const number of numbers.toReversed()) {
      const point = await this.tryRead(number);
      if (point !== undefined) return point;
    }
    return undefined;
  }

  async readManifests(): Promise<Manifests> {
    const numbers = await this.listNumbers();
    const read = new Map<number, Point | null | undefined>();
    await forEachAtOnce(numbers, PARALLEL_READS, async (number) => read.set(number, await this.#read(number)));
    // The newest manifest in the listing may be gone by now, because another command has added a restore point and pruned the older one. In
    // that case, start again.
    if (read.get(numbers.at(-1)!) === null && (await this.listNumbers()).at(-1) !== numbers.at(-1)) return this.readManifests();
    const damaged = numbers.filter((number) => read.get(number) === undefined);
    const points = numbers.flatMap((number) => read.get(number) ?? []);
    const floor = points.at(-1)?.floor ?? 0;
    const isLinked = (point: Point, next: Point | undefined): boolean =>
      next === undefined || (point.number >= floor && (follows(next, point) || damaged.includes(point.number + 1)));
    let start = points.findLastIndex((point, at) => !isLinked(point, points[at + 1])) + 1;
    // Skip old restore points whose copy of the cluster metadata (the image) is missing. Such a point was pruned, and then a retried PUT
    // brought its manifest back. Checking the image is enough, because pruning deletes it before any data object.
    while (start < points.length - 1 && !(await this.#hasImage(points[start]!))) start += 1;
    return { unverified: points.slice(0, start), chain: points.slice(start), damaged };
  }

  /**
   * Lists the restore points that are complete. Old points that pruning may have damaged are checked by reading their metadata image, and
   * `checkLimit` is the maximum number of such checks.
   */
  async list(checkLimit = Number.POSITIVE_INFINITY): Promise<PointList> {
    const { unverified, chain, damaged } = await this.readManifests();
    const unchecked = Math.max(0, unverified.length - checkLimit);
    const whole = await Array.fromAsync(this.#selectWhole(unverified.slice(unchecked)));
    return { points: [...whole, ...chain], damaged, unchecked };
  }

  async #hasImage({ snapshot }: Point): Promise<boolean> {
    return !(await Promise.all(snapshot.chunks.map(({ key }) => this.store.head(key)))).includes(undefined);
  }

  async *#selectWhole(points: readonly Point[]): AsyncGenerator<Point, undefined> {
    if (points.length === 0) return;
    const stored = new KeySet();
    for await (const objects of listPages(this.store, DATA_PREFIX)) for (const { key } of objects) stored.add(key);
    const wholePages = new Set<string>();
    for (const point of points) {
      this.#world.onProgress(() => `looking for the objects of point ${point.number}`);
      const opened: string[] = [];
      let isWhole = true;
      try {
        const image = await rereadIfDamaged(() => readSnapshot(this.store, point.snapshot, this.#world.crc32c));
        const missing = await walkObjects(image, this.store, this.#world, ({ key, page }) => {
          isWhole &&= stored.has(key);
          if (!isWhole || page === undefined || wholePages.has(key)) return false;
          opened.push(key);
          return true;
        });
        if (!isWhole || missing.length > 0) continue;
      } catch (error) {
        if (codeOf(error) === "metadata-damaged" || codeOf(error) === PAGE_DAMAGED) continue;
        throw error;
      }
      for (const key of opened) wholePages.add(key);
      yield point;
    }
  }

  /**
   * Finds the newest restore point at or before `atMs`. Without a time it returns the newest point. If that point's manifest is damaged, it
   * rejects instead of falling back to an older one. Rejects with a `Trouble` error.
   */
  async find(atMs: number | undefined): Promise<Point> {
    const { unverified, chain, damaged } = await this.readManifests();
    const isInTime = ({ timeMs }: Point): boolean => timeMs <= (atMs ?? Number.POSITIVE_INFINITY);
    const point = chain.findLast(isInTime) ?? (await this.#selectWhole(unverified.filter(isInTime).reverse()).next()).value;
    const { description } = this.store;
    if (atMs === undefined && damaged.some((number) => number > (point?.number ?? 0))) {
      const message = `the manifest of the newest point of ${description} is damaged`;
      throw nonRetryable("backup-damaged", message, "choose an older point of `weir backup list` with --at");
    }
    if (point !== undefined) return point;
    const oldest = (await this.#selectWhole(unverified).next()).value ?? chain[0];
    if (oldest === undefined) throw mistake("backup-point-missing", `${description} has no point`, "let `weir backup create` finish once");
    const message = `${description} has no point at or before ${new Date(atMs!).toISOString()}`;
    throw mistake("backup-point-missing", message, `its oldest point is of ${new Date(oldest.timeMs).toISOString()}`);
  }

  /**
   * Adds a restore point by storing its manifest. Returns false if a concurrent command has used the same point number, so that this point
   * was not added.
   */
  async add(point: Point): Promise<boolean> {
    const bytes = encodePoint(point, this.#world.crc32c);
    const stored = await createOrRead(this.store, pointKey(point.number), bytes);
    if (Buffer.compare(stored, bytes) !== 0) return false;
    if ((await this.listNumbers()).at(-1) === point.number) return true;
    // The manifest was written, but a newer restore point already exists. Perhaps another command created a point with the same number and
    // has since pruned it, which freed the key again. So this point counts only if the next point names it as its predecessor.
    const next = await this.tryRead(point.number + 1);
    return next !== undefined && next.floor <= point.number && follows(next, point);
  }

  /**
   * Reads the cluster metadata that a restore point has saved. Rejects with the error code "backup-point-pruned" or "backup-damaged", or
   * with an error of the object store.
   */
  async loadImage(point: Point): Promise<ClusterImage> {
    try {
      return await rereadIfDamaged(() => readSnapshot(this.store, point.snapshot, this.#world.crc32c));
    } catch (error) {
      if (!(error instanceof Trouble) || error.code !== "metadata-damaged") throw error;
      await this.refusePruned(point);
      const message = `the image of point ${point.number} cannot be read: ${error.message}`;
      throw nonRetryable("backup-damaged", message, REPAIR_REMEDY);
    }
  }

  /**
   * Throws if the restore point has been pruned meanwhile. Call it after finding one of its objects missing, to tell pruning from damage.
   */
  async refusePruned({ number, timeMs }: Point): Promise<void> {
    if ((await this.tryRead(number))?.timeMs === timeMs) return;
    const message = `point ${number} was pruned while it was read`;
    throw nonRetryable("backup-point-pruned", message, "choose a newer point, or pause `weir backup create --keep`");
  }
}

export const REPAIR_REMEDY = "choose another point with --at; `weir backup create --repair` makes a new one from the cluster";

function follows({ previousMs }: Point, { timeMs }: Point): boolean {
  return previousMs === undefined || previousMs === timeMs;
}

function decodeOwner(store: ObjectStore, bytes: Uint8Array): string {
  const owner = tryParseJson(new TextDecoder().decode(bytes));
  if (isObject(owner) && typeof owner.clusterId === "string") return owner.clusterId;
  const message = `${BACKUP_KEY} in ${store.description} is damaged`;
  throw nonRetryable("backup-damaged", message, 'replace it with {"clusterId":"ID"}, with the id of the cluster');
}

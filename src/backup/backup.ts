/**
 * Opens a backup in its bucket: which cluster it belongs to, and which restore points it has (`point-format.ts`).
 *
 * A point exists if its manifest does, and its number is not below the floor of the newest manifest. So one write adds a point and gives up
 * old ones, and a slow command that creates a deleted number again adds nothing.
 */
import { forEachAtOnce } from "../base/collections/lists.ts";
import { isObject, tryParseJson } from "../base/text/json.ts";
import { mistake, nonRetryable, Trouble, unlessTrouble } from "../base/trouble.ts";
import type { ClusterImage } from "../metadata/image.ts";
import { BACKUP_KEY } from "../metadata/log/keys.ts";
import { rereadIfDamaged } from "../metadata/log/log-batch.ts";
import { readSnapshot } from "../metadata/log/snapshot-reader.ts";
import { createOrRead } from "../objectstore/create-or-read.ts";
import { listPages, type ObjectStore } from "../objectstore/object-store.ts";
import type { BackupWorld } from "./backup-world.ts";
import { decodePoint, encodePoint, POINT_PREFIX, type Point, pointKey, pointNumberOf } from "./point-format.ts";

export interface PointList {
  /** The oldest first. */
  readonly points: readonly Point[];
  /** The numbers of the points whose manifests are damaged. */
  readonly damaged: readonly number[];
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

  /** Rejects with Trouble "backup-missing", or the store's. */
  static async open(store: ObjectStore, world: BackupWorld): Promise<Backup> {
    const bytes = await store.get(BACKUP_KEY);
    const ownerId = bytes === undefined ? await Backup.#findOwnerOfPoints(store, world) : decodeOwner(store, bytes);
    if (ownerId !== undefined) return new Backup(store, ownerId, world);
    throw mistake("backup-missing", `${store.description} holds no backup`, "name the URL that `weir backup create` was given");
  }

  /** Begins one if the store is empty. Rejects with Trouble "backup-foreign", "backup-not-empty", or the store's. */
  static async openFor(clusterId: string, store: ObjectStore, world: BackupWorld): Promise<Backup> {
    // The listing comes first, so the objects of a backup that another command begins are not taken for foreign ones.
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

  /** A lifecycle rule deletes `weir.backup` first, because it is the oldest object. The points may still be whole. */
  static async #findOwnerOfPoints(store: ObjectStore, world: BackupWorld): Promise<string | undefined> {
    const unnamed = new Backup(store, "", world);
    return (await unnamed.readNewest(await unnamed.listNumbers()))?.snapshot.clusterId;
  }

  /** Resolves with the id that `weir.backup` has then. */
  async writeOwner(): Promise<string> {
    const { store, clusterId } = this;
    return decodeOwner(store, await createOrRead(store, BACKUP_KEY, Buffer.from(`${JSON.stringify({ clusterId })}\n`)));
  }

  /** The numbers of all manifests, also those below the floor. Ascending. */
  async listNumbers(): Promise<readonly number[]> {
    const numbers: number[] = [];
    for await (const objects of listPages(this.store, POINT_PREFIX))
      numbers.push(...objects.flatMap(({ key }) => pointNumberOf(key) ?? []));
    return numbers;
  }

  /** Undefined: its manifest is gone or damaged. */
  tryRead(number: number): Promise<Point | undefined> {
    const key = pointKey(number);
    const read = async (): Promise<Point | undefined> => {
      const bytes = await this.store.get(key);
      return bytes && decodePoint(bytes, key, this.#world.crc32c);
    };
    return unlessTrouble(rereadIfDamaged(read), "metadata-damaged");
  }

  /** The newest of `numbers` that can be read. */
  async readNewest(numbers: readonly number[]): Promise<Point | undefined> {
    for (const number of numbers.toReversed()) {
      const point = await this.tryRead(number);
      if (point !== undefined) return point;
    }
    return undefined;
  }

  /** The number of the oldest point that is kept now. */
  async readFloor(): Promise<number> {
    return (await this.readNewest(await this.listNumbers()))?.floor ?? 0;
  }

  async list(): Promise<PointList> {
    for (;;) {
      const numbers = await this.listNumbers();
      const floor = (await this.readNewest(numbers))?.floor ?? 0;
      const kept = numbers.filter((number) => number >= floor);
      const read = new Map<number, Point | undefined>();
      await forEachAtOnce(kept, PARALLEL_READS, async (number) => read.set(number, await this.tryRead(number)));
      const damaged = kept.filter((number) => read.get(number) === undefined);
      // They may have been pruned meanwhile.
      if (damaged.length === 0 || (await this.readFloor()) === floor)
        return { points: kept.flatMap((number) => read.get(number) ?? []), damaged };
    }
  }

  /** The newest point at or before `atMs`. Without a time it is the newest, and never an older one in its place. Rejects with a Trouble. */
  async find(atMs: number | undefined): Promise<Point> {
    const { points, damaged } = await this.list();
    const point = points.findLast(({ timeMs }) => timeMs <= (atMs ?? Number.POSITIVE_INFINITY));
    const { description } = this.store;
    if (atMs === undefined && damaged.some((number) => number > (point?.number ?? 0))) {
      const message = `the manifest of the newest point of ${description} is damaged`;
      throw nonRetryable("backup-damaged", message, "choose an older point of `weir backup list` with --at");
    }
    if (point !== undefined) return point;
    const [oldest] = points;
    if (oldest === undefined) throw mistake("backup-point-missing", `${description} has no point`, "let `weir backup create` finish once");
    const message = `${description} has no point at or before ${new Date(atMs!).toISOString()}`;
    throw mistake("backup-point-missing", message, `its oldest point is of ${new Date(oldest.timeMs).toISOString()}`);
  }

  /** False: another command has taken the number, and this point does not exist. */
  async add(point: Point): Promise<boolean> {
    const bytes = encodePoint(point, this.#world.crc32c);
    const stored = await createOrRead(this.store, pointKey(point.number), bytes);
    return Buffer.compare(stored, bytes) === 0 && (await this.readFloor()) <= point.number;
  }

  /** Rejects with Trouble "backup-point-pruned", "backup-damaged", or the store's. */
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

  /** For a reader that has missed an object. */
  async refusePruned({ number }: Point): Promise<void> {
    if ((await this.readFloor()) <= number) return;
    const message = `point ${number} was pruned while it was read`;
    throw nonRetryable("backup-point-pruned", message, "choose a newer point, or pause `weir backup create --keep`");
  }
}

export const REPAIR_REMEDY = "choose another point with --at; `weir backup create --repair` makes a new one from the cluster";

function decodeOwner(store: ObjectStore, bytes: Uint8Array): string {
  const owner = tryParseJson(new TextDecoder().decode(bytes));
  if (isObject(owner) && typeof owner.clusterId === "string") return owner.clusterId;
  const message = `${BACKUP_KEY} in ${store.description} is damaged`;
  throw nonRetryable("backup-damaged", message, 'replace it with {"clusterId":"ID"}, with the id of the cluster');
}

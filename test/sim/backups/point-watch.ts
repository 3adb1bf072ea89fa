/**
 * Checks the backup's bucket after each manifest and each DELETE, in the same step. It uses no reference count.
 *
 *   incomplete-point   a listed point lacks an object
 *   early-page         a page is sent before one of its members
 *   unpruned-object    at the end, the backup has an object that its only point does not need
 */
import { Backup } from "../../../src/backup/backup.ts";
import type { BackupWorld } from "../../../src/backup/backup-world.ts";
import { POINT_PREFIX, type Point, pointKey, pointNumberOf } from "../../../src/backup/point-format.ts";
import { BACKUP_KEY } from "../../../src/metadata/log/keys.ts";
import { listPages, type ObjectStore } from "../../../src/objectstore/object-store.ts";
import type { History } from "../checkers/history.ts";
import type { BucketWatcher } from "../world/watched-bucket.ts";
import { BackupTally } from "./backup-tallies.ts";
import type { Original } from "./original.ts";

export interface PointWatchOptions {
  /** The backup, without latency and faults. */
  readonly store: ObjectStore;
  readonly original: Original;
  readonly history: History;
  readonly world: BackupWorld;
}

const identify = ({ number, timeMs }: Point): string => `${number} ${timeMs}`;

export class PointWatch implements BucketWatcher {
  /** Those that are listed now, the oldest first. */
  points: readonly Point[] = [];
  readonly #options: PointWatchOptions;
  /** By number and time, because a slow command can create a pruned number again. */
  readonly #needs = new Map<string, ReadonlySet<string>>();
  readonly #sentKeys = new Set<string>();

  constructor(options: PointWatchOptions) {
    this.#options = options;
  }

  /** For each PUT that a command sends. */
  notePut(key: string): void {
    const { original, history } = this.#options;
    this.#sentKeys.add(key);
    const unsent = original.pages.getMembers(key)?.find(({ object }) => !this.#sentKeys.has(object.key));
    if (unsent !== undefined) history.find("early-page", `${key} is sent before its member ${unsent.object.key}`);
  }

  onCreated(key: string): void {
    if (key.startsWith(POINT_PREFIX)) this.onDelete();
  }

  onDelete(): void {
    this.#check().catch((error: unknown) => this.#options.history.find("incomplete-point", String(error)));
  }

  async checkPruned(): Promise<void> {
    const needs = this.#needs.get(identify(this.points.at(-1)!))!;
    const left = [...(await this.#listKeys())].filter((key) => key !== BACKUP_KEY && !needs.has(key));
    if (left.length > 0) this.#options.history.find("unpruned-object", `${left.length} objects stay, such as ${left[0]}`);
  }

  async #check(): Promise<void> {
    const { store, history, world } = this.#options;
    const backup = await Backup.open(store, world);
    const { points, damaged } = await backup.list();
    this.points = points;
    if (damaged.length > 0) history.find("incomplete-point", `the manifests of ${damaged} are damaged`);
    const stored = await this.#listKeys();
    for (const point of points) {
      const needs = this.#needs.get(identify(point)) ?? (await this.#addPoint(backup, point));
      const missing = needs.difference(stored);
      if (missing.size > 0) history.find("incomplete-point", `point ${point.number} lacks ${[...missing].slice(0, 3)}`);
    }
  }

  async #addPoint(backup: Backup, point: Point): Promise<ReadonlySet<string>> {
    const { original, history } = this.#options;
    const image = await backup.loadImage(point);
    const needs = new Set([pointKey(point.number), ...point.snapshot.chunks.map(({ key }) => key)]);
    for (const key of original.pages.findNamed(image).keys()) needs.add(key);
    original.pages.forEachMember(image, ({ object }) => needs.add(object.key));
    this.#needs.set(identify(point), needs);
    history.tally(BackupTally.POINT);
    if (needs.values().some((key) => key.startsWith("data/") && pointNumberOf(key) !== undefined)) history.tally(BackupTally.COMPLETED);
    if (point.partialTransactions.length > 0) history.tally(BackupTally.LISTED);
    const objects = [...original.images.get(point.source.slot)!.objects()];
    if (objects.some(({ object, references }) => references === 0 && object.page !== undefined)) history.tally(BackupTally.DEAD_PAGES);
    return needs;
  }

  async #listKeys(): Promise<ReadonlySet<string>> {
    const keys = new Set<string>();
    for await (const objects of listPages(this.#options.store, "")) for (const { key } of objects) keys.add(key);
    return keys;
  }
}

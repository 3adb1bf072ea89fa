/**
 * Checks each DELETE that the bucket executes, and each slot of the metadata log, against the newest image and all its pages.
 *
 *   live-object-deleted    a range, an uncleaned step or a checkpoint leads to the object, or it is a page or a member that is not paged in
 *   early-object-deletion  an object that was replaced is deleted before `replaced.object.retention.ms` has passed
 *   missing-object         the log begins to name an object that is not in the bucket
 *   two-homes              an object is in the image and in a page, or in two pages
 *   leaked-object          a committed object is still in the bucket, and neither in the image nor in a page
 */
import type { ClusterImage } from "../../../src/metadata/image.ts";
import { DATA_PREFIX, parseWriterKey, writerEpochOf } from "../../../src/metadata/log/keys.ts";
import type { MetadataRecord } from "../../../src/metadata/records.ts";
import { toWalPart } from "../../../src/storage/upload/object-keys.ts";
import type { BucketWatcher, Slot, WatchedBucket } from "../world/watched-bucket.ts";
import { describeLog, PageTree } from "./page-tree.ts";

export interface ObjectWatchOptions {
  readonly bucket: WatchedBucket;
  /** By the true time, an object that was replaced stays at least so long after the time that its broker has stated. */
  readonly replacedKeptMs: number;
  /** The true time. */
  readonly wallMs: () => number;
  readonly find: (anomaly: string, detail: string) => void;
}

/** Other records only add what their own slot has written, or take references away. */
const MOVING: ReadonlySet<string> = new Set([
  "ranges-paged",
  "replaced-paged",
  "paged-in",
  "topic-forked",
  "topic-restored",
  "hidden-forked",
]);
const BOOKKEEPING: ReadonlySet<string> = new Set(["change-outcome", "config"]);

export class ObjectWatch implements BucketWatcher {
  readonly pages = new PageTree();
  /** By key: the segment objects and pages in the bucket. */
  readonly stored = new Set<string>();
  /** A PUT has arrived after the DELETE. In production they are minutes apart, and here seconds. No sweep looks at a settled key. */
  readonly revivedKeys = new Set<string>();
  /** They were created after the end of their writer, and may have outlasted both sweeps. */
  readonly zombieKeys = new Set<string>();
  readonly #options: ObjectWatchOptions;
  /** The log has known these, and nobody has deleted them. */
  readonly #committed = new Set<string>();
  readonly #deleted = new Set<string>();
  readonly #replacedAtMs = new Map<string, number>();

  constructor(options: ObjectWatchOptions) {
    this.#options = options;
    options.bucket.watchers.push(this);
  }

  onCreated(key: string, bytes: Uint8Array): void {
    const { image } = this.#options.bucket;
    if (writerEpochOf(key) === undefined) return;
    this.stored.add(key);
    this.pages.add(key, bytes);
    if (this.#deleted.has(key)) this.revivedKeys.add(key);
    if (image !== undefined && !hasRunningWriter(key, image)) this.zombieKeys.add(key);
  }

  onDelete(keys: readonly string[]): void {
    const { bucket, find, wallMs, replacedKeptMs } = this.#options;
    const objectKeys = keys.filter((key) => key.startsWith(DATA_PREFIX) && writerEpochOf(key) !== undefined);
    if (bucket.image === undefined || objectKeys.length === 0) return;
    const reasons = this.#findHeld(bucket.image, new Set(objectKeys));
    for (const key of objectKeys) {
      if (reasons.has(key)) find("live-object-deleted", `${key} is deleted, and ${reasons.get(key)}`);
      const keptMs = wallMs() - (this.#replacedAtMs.get(key) ?? Number.NEGATIVE_INFINITY);
      if (keptMs < replacedKeptMs) find("early-object-deletion", `${key} is deleted ${keptMs.toFixed(0)} ms after it was replaced`);
      this.#replacedAtMs.delete(key);
      this.#committed.delete(key);
      this.stored.delete(key);
      this.#deleted.add(key);
    }
  }

  onSlot(slot: Slot): void {
    const { records, after } = slot;
    for (const record of records) {
      if (record.type === "objects-removed") for (const key of record.objectKeys) this.#checkForgotten(key);
      if (record.type === "ranges-replaced") this.#noteReplaced(record, slot);
      if (!("objectKey" in record) || record.type === "paged-in") continue;
      this.#committed.add(record.objectKey);
      if (after.isReferenced(record.objectKey)) this.#checkStored(record.objectKey, `slot ${after.slot}`);
    }
    if (records.some(({ type }) => MOVING.has(type))) this.checkInvariant(after);
  }

  /** A committed object is either in the image or a member of exactly one page. */
  checkInvariant(image: ClusterImage): void {
    const { find } = this.#options;
    const homes = new Map<string, string>();
    this.pages.forEachMember(image, ({ object: { key } }, pageKey) => {
      const other = image.getObject(key) === undefined ? homes.get(key) : "the image";
      if (other !== undefined) find("two-homes", `${key} is in ${pageKey} and in ${other}`);
      homes.set(key, pageKey);
    });
    for (const key of this.#committed) if (!homes.has(key) && image.getObject(key) === undefined) this.#checkForgotten(key);
    for (const [key, log] of this.pages.findNamed(image)) if (!this.stored.has(key)) this.#checkStored(key, describeLog(log));
  }

  /** By key: why it must stay. */
  #findHeld(image: ClusterImage, keys: ReadonlySet<string>): ReadonlyMap<string, string> {
    const reasons = new Map<string, string>();
    // A slow collector may delete an object whose time is over, after the next one has put it into a page of replaced objects.
    this.pages.forEachMember(image, ({ object, replacedAtMs }, pageKey) => {
      if (keys.has(object.key) && (replacedAtMs === undefined || object.page !== undefined))
        reasons.set(object.key, `it is a member of ${pageKey}`);
    });
    const named = this.pages.findNamed(image);
    for (const key of keys) {
      if (image.getObject(key)?.object.page !== undefined) reasons.set(key, "it is a page that was not paged in");
      const log = named.get(key);
      if (log !== undefined) reasons.set(key, `${describeLog(log)} needs it`);
    }
    return reasons;
  }

  #checkStored(key: string, namer: string): void {
    if (!this.stored.has(key)) this.#options.find("missing-object", `${namer} names ${key}, which is not in the bucket`);
  }

  #checkForgotten(key: string): void {
    if (this.#committed.delete(key) && this.stored.has(key) && !this.revivedKeys.has(key))
      this.#options.find("leaked-object", `${key} is in the bucket, and neither in the image nor in a page`);
  }

  /** If the slot has other changes, one of those may have taken an object's last reference. Then only the image tells. */
  #noteReplaced(record: Extract<MetadataRecord, { type: "ranges-replaced" }>, { before, records, after }: Slot): void {
    const isAlone = records.every((other) => other === record || BOOKKEEPING.has(other.type));
    for (const { topicId, partition, baseOffset, endOffset } of record.replacements) {
      for (const { object } of before.getPartitionState(topicId, partition)?.ranges.findExactly(baseOffset, endOffset) ?? []) {
        const state = after.getObject(object.key);
        const atMs = isAlone ? record.replacedAtMs : state?.replacedAtMs;
        if (state?.references === 0 && atMs !== undefined) this.#replacedAtMs.set(object.key, atMs);
      }
    }
  }
}

/** Brokers that register in one slot share their epoch. */
function hasRunningWriter(key: string, image: ClusterImage): boolean {
  const writer = parseWriterKey(key);
  return image
    .brokers()
    .some(({ brokerEpoch, walId, isFenced }) => !isFenced && brokerEpoch === writer?.brokerEpoch && toWalPart(walId) === writer.walPart);
}

/**
 * Describes one segment object or page. The report says who wrote it, what it contains, which parts are still in use, and
 * whether its checksums are valid.
 */

import { nonRetryable, type Trouble, usage } from "../base/trouble.ts";
import { DamagedBytes } from "../metadata/byte-codec.ts";
import type { ClusterImage } from "../metadata/image.ts";
import { DATA_PREFIX, writerEpochOf } from "../metadata/log/keys.ts";
import { decodePage } from "../metadata/pages/page-format.ts";
import { hashMembers } from "../metadata/pages/page-members.ts";
import type { SegmentObject } from "../metadata/range-run.ts";
import { UnknownRecord } from "../metadata/records.ts";
import { type CheckedSegment, checkSegment } from "../storage/segment/check-segment.ts";
import type { SegmentIndex } from "../storage/segment/segment-index.ts";
import { isMergedKey, isPageKey, walPartOf } from "../storage/upload/object-keys.ts";
import type { AuditedCluster, AuditWorld } from "./audited-cluster.ts";
import { findPlaces, hasPages, type PlacedRange, type WalkedLog } from "./page-walk.ts";
import { countUncleanedReferences, describeReference, findReferences, type Reference, toReferences } from "./references.ts";
import { useOf } from "./walked-objects.ts";

export interface ObjectPart {
  /** The topic's name, or its id if it has been deleted. */
  readonly topic: string;
  readonly partition: number;
  readonly part: "block" | "checkpoint";
  /** The block's first offset. It is null for a checkpoint. */
  readonly baseOffset: number | null;
  /** The offset after the block's last record. For a checkpoint of producer state, it is the offset up to which that state goes. */
  readonly endOffset: number;
  readonly leaderEpoch: number | null;
  readonly batches: number | null;
  readonly storedBytes: number;
  /** The decompressed size. */
  readonly rawBytes: number | null;
  readonly isReferenced: boolean;
  readonly isWhole: boolean;
}

/** An object that a page lists. The offsets are null if the page lists objects that a merge has replaced. */
export interface ListedMember {
  readonly key: string;
  readonly baseOffset: number | null;
  readonly endOffset: number | null;
  readonly storedBytes: number;
}

export type ObjectUse =
  | "referenced"
  | "kept after compaction"
  | "replaced by a merge"
  | "unreferenced"
  | "not committed"
  | "unknown, because a page cannot be read";

/** What the cluster metadata, or a page that lists the object, says about an object's use. */
interface Status {
  readonly object: SegmentObject | undefined;
  readonly use: ObjectUse;
  readonly references: readonly Reference[];
  readonly page?: string;
}

const USE_IN_PAGE = { referenced: "referenced", keptAfterMerge: "replaced by a merge", garbage: "unreferenced" } as const;

export interface ObjectReport {
  readonly key: string;
  readonly sizeBytes: number;
  /** When the object was written, by the store's clock. */
  readonly writtenMs: number;
  readonly kind: "upload" | "merge" | "page";
  /** The writer's node id, or undefined if it is no longer known. */
  readonly nodeId: number | undefined;
  readonly walId: string | undefined;
  readonly brokerEpoch: number | undefined;
  readonly use: ObjectUse;
  /** The key of the metadata page that lists this object, if there is one. */
  readonly page?: string;
  readonly parts: readonly ObjectPart[];
  /** The objects that this object lists, if it is a page. */
  readonly members?: readonly ListedMember[];
  /**
   * If this object is a page, the partitions that use it. The page itself does not name them. An entry reads "orders-3
   * offsets 100 to 199". Each forked topic that shares the page has its own entry.
   */
  readonly usedBy?: readonly string[];
  readonly damage: readonly string[];
}

/**
 * Converts a URL or path of a segment object, as a user has pasted it, to its key in the cluster's folder. The bucket's prefix and the
 * cluster id may be left out. Throws a Trouble if the text names no segment object of this cluster.
 */
export function parseObjectKey(text: string, clusterId: string): string {
  const match = /^(?:(?:.*\/)?([^/]+)\/)?data\/([^/]+)$/.exec(text.trim()) ?? /^()(\d+-[^/]+)$/.exec(text.trim());
  const [, folder = "", name] = match ?? [];
  if (name === undefined)
    throw usage(
      `${text} is not the key of a segment object`,
      "name an object below data/, wal/ or parcels/, as `weir audit` or the bucket's listing shows it",
    );
  refuseOtherCluster(folder, clusterId);
  return DATA_PREFIX + name;
}

/** Throws a Trouble if `folder`, the part of a path just before the object's key, is the id of another cluster. */
export function refuseOtherCluster(folder: string, clusterId: string): void {
  if (/^[\w-]{22}$/.test(folder) && folder !== clusterId)
    throw usage(`the object belongs to cluster ${folder}, and object.store holds cluster ${clusterId}`, "correct object.store");
}

/** Reads and describes one segment object or page. Rejects with a Trouble, which is "object-missing" if the object does not exist. */
export async function reportObject(
  key: string,
  cluster: AuditedCluster,
  world: AuditWorld,
  onProgress?: (text: string) => void,
): Promise<ObjectReport> {
  const { store, log } = cluster;
  const [info, bytes] = [await store.head(key), await store.get(key)];
  const segment = bytes === undefined || isPageKey(key) ? undefined : await checkSegment(key, bytes, world.crc32c, world.jobs);
  const { object, use, references, page } = await findStatus(key, segment?.index, cluster, onProgress);
  if (info === undefined || bytes === undefined) throw missing(key, references);
  const walPart = walPartOf(key);
  const wal = [...log.image.wals()].find(({ walId }) => walPart !== undefined && walId.startsWith(walPart));
  const written = { key, sizeBytes: bytes.length, writtenMs: info.lastModifiedMs };
  const writer = { nodeId: object?.nodeId ?? wal?.nodeId, walId: object?.walId ?? wal?.walId, brokerEpoch: writerEpochOf(key) };
  const status = { use, ...(page && { page }) };
  if (segment === undefined) {
    const usedBy = references.map(describeReference);
    return { ...written, kind: "page", ...writer, ...status, parts: [], usedBy, ...explainPage(bytes, object, world) };
  }
  const parts = listParts(references, segment, log.image);
  const damage = segment.damage.map(({ message }) => message.replace(`segment object ${key}: `, ""));
  return { ...written, kind: isMergedKey(key) ? "merge" : "upload", ...writer, ...status, parts, damage };
}

/**
 * Finds out what refers to the object, in the metadata or in pages. If the object's `index` is given, only the pages of the partitions in
 * that index are read.
 */
async function findStatus(
  key: string,
  index: SegmentIndex | undefined,
  cluster: AuditedCluster,
  onProgress: ((text: string) => void) | undefined,
): Promise<Status> {
  const { log } = cluster;
  if (log.image.getObject(key) === undefined && hasPages(log.image)) {
    const isWanted = (walked: WalkedLog): boolean => index === undefined || mayHold(index, walked);
    const { places, lost } = await findPlaces(cluster, (object) => object.key === key, { isWanted, onProgress });
    const placed = places.get(key);
    if (placed !== undefined) return toStatus(placed);
    if (lost.length > 0) return { object: undefined, use: "unknown, because a page cannot be read", references: [] };
  }
  const { image } = log;
  return {
    object: image.getObject(key)?.object,
    use: describeUse(key, image),
    references: findReferences(image, new Set([key])).get(key) ?? [],
  };
}

function mayHold(index: SegmentIndex, { topic, partition }: WalkedLog): boolean {
  return [topic, ...(topic.fork?.sources ?? [])].some(({ topicId }) => index.findStream({ topicId, partition }) !== undefined);
}

function toStatus(places: readonly PlacedRange[]): Status {
  const placed = places.find(({ log }) => log !== undefined) ?? places[0]!;
  const page = placed.pages.at(-1)?.key;
  return { object: placed.range.object, use: USE_IN_PAGE[useOf(placed)], references: toReferences(places), ...(page && { page }) };
}

function explainPage(
  bytes: Uint8Array,
  known: SegmentObject | undefined,
  { crc32c }: AuditWorld,
): Pick<ObjectReport, "members" | "damage"> {
  try {
    const listed = decodePage(bytes, crc32c);
    const members = listed.map(({ object, baseOffset, endOffset }) => {
      const offsets = endOffset === baseOffset ? { baseOffset: null, endOffset: null } : { baseOffset, endOffset };
      return { key: object.key, ...offsets, storedBytes: object.sizeBytes };
    });
    const isOther = known?.page !== undefined && known.page.hash !== hashMembers(listed);
    return { members, damage: isOther ? ["its list is not the one that the metadata log knows"] : [] };
  } catch (error) {
    if (!(error instanceof DamagedBytes || error instanceof UnknownRecord)) throw error;
    return { members: [], damage: [error.message] };
  }
}

function describeUse(key: string, image: ClusterImage): ObjectUse {
  const state = image.getObject(key);
  if (state === undefined) return "not committed";
  if (state.references > (countUncleanedReferences(image).get(state.object.number) ?? 0)) return "referenced";
  if (state.references > 0) return "kept after compaction";
  return state.replacedAtMs === undefined ? "unreferenced" : "replaced by a merge";
}

function listParts(
  references: readonly Reference[],
  { index, damagedBlocks, damagedCheckpoints }: CheckedSegment,
  image: ClusterImage,
): readonly ObjectPart[] {
  if (index === undefined) return [];
  const parts: ObjectPart[] = [];
  for (let i = 0; i < index.streamCount; i += 1) {
    const { stream, firstBlock, blockCount, checkpoint } = index.getStream(i);
    const { topicId, partition } = stream;
    const own = references.filter((reference) => reference.storedTopicId === topicId && reference.partition === partition);
    const place = { topic: image.getTopicById(topicId)?.name ?? topicId, partition };
    for (let number = firstBlock; number < firstBlock + blockCount; number += 1) {
      const { baseOffset, endOffset, leaderEpoch, batchCount, storedBytes, rawBytes } = index.getBlock(number);
      parts.push({
        ...place,
        part: "block",
        baseOffset,
        endOffset,
        leaderEpoch: leaderEpoch,
        batches: batchCount,
        storedBytes,
        rawBytes,
        isReferenced: own.some((each) => each.what !== "producer-state" && each.baseOffset < endOffset && each.endOffset > baseOffset),
        isWhole: !damagedBlocks.has(number),
      });
    }
    if (checkpoint === undefined) continue;
    parts.push({
      ...place,
      part: "checkpoint",
      baseOffset: null,
      endOffset: checkpoint.endOffset,
      leaderEpoch: null,
      batches: null,
      storedBytes: checkpoint.sizeBytes,
      rawBytes: null,
      isReferenced: own.some((each) => each.what === "producer-state" && each.endOffset === checkpoint.endOffset),
      isWhole: !damagedCheckpoints.has(i),
    });
  }
  return parts;
}

function missing(key: string, lost: readonly Reference[]): Trouble {
  const message = `the object ${key} is not in the bucket${lost.length === 0 ? "" : `, and these cannot be read without it: ${lost.map(describeReference).join(", ")}`}`;
  return nonRetryable(
    "object-missing",
    message,
    lost.length === 0 ? "nothing refers to it; check the key" : "restore it from a backup or an earlier version of the object",
  );
}

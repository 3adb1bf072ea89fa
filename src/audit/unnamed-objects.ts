/**
 * Finds the segment objects that a lost metadata page may have listed. Those are the objects that neither the metadata nor a readable page
 * refers to, and that the cleanup of abandoned uploads would not delete.
 */
import { forEachAtOnce } from "../base/collections/lists.ts";
import type { Crc32c } from "../base/crc32c.ts";
import { DamagedBytes } from "../metadata/byte-codec.ts";
import { DATA_PREFIX, isProbeKey } from "../metadata/log/keys.ts";
import { isSettled } from "../metadata/maps/settled-counts.ts";
import { decodePage } from "../metadata/pages/page-format.ts";
import { describePage, type PageMember, spanMembers } from "../metadata/pages/page-members.ts";
import type { RangeEntry } from "../metadata/range-run.ts";
import { listPages, type ObjectInfo } from "../objectstore/object-store.ts";
import { readIndexIfWhole } from "../storage/segment/read-index.ts";
import type { StreamId } from "../storage/types.ts";
import { isPageKey } from "../storage/upload/object-keys.ts";
import type { AuditedCluster } from "./audited-cluster.ts";
import { WalkedObjects } from "./walked-objects.ts";

/** An offset range in an object that nothing refers to. The object's number and writer are unknown. */
export interface UnnamedRange extends RangeEntry {
  /**
   * The topic id and partition under which the object stores the records. For a page, it is that of the first object that the page lists.
   */
  readonly storedAs: StreamId;
}

export interface UnnamedSearch {
  readonly cluster: AuditedCluster;
  readonly crc32c: Crc32c;
  /** The objects that the cluster metadata and all its readable pages (index objects) refer to. */
  readonly named: WalkedObjects;
  /** Is called for each entry of a page (index object) that nothing refers to, and that a lost page may therefore have listed. */
  readonly onMember: (member: PageMember) => void;
  readonly onProgress: (text: string) => void;
}

const PARALLEL_REQUESTS = 32;
const UNKNOWN = { number: 0, nodeId: 0, walId: "" };

/**
 * Returns the offset ranges of the objects that nothing refers to, in offset order. Such an object can itself be a page (index object),
 * because a lost page may have listed other pages. That page is then returned, and the objects that it lists are not. Rejects with a
 * Trouble if the object store fails.
 */
export async function findUnnamedRanges(search: UnnamedSearch): Promise<readonly UnnamedRange[]> {
  const listed = new WalkedObjects();
  await forEachUnnamed(search, async ({ key }) => {
    for (const range of (isPageKey(key) && (await readUnnamedPage(key, search))) || []) {
      listed.add({ range, log: undefined, pages: [] });
      search.onMember(range);
    }
  });
  const found: UnnamedRange[] = [];
  await forEachUnnamed(search, async (object) => {
    const range = listed.getUse(object) === undefined ? await describeObject(object, search) : undefined;
    if (range !== undefined) found.push(range);
  });
  return found.sort((left, right) => left.baseOffset - right.baseOffset);
}

async function forEachUnnamed({ cluster, named, onProgress }: UnnamedSearch, visit: (object: ObjectInfo) => Promise<void>): Promise<void> {
  const { image } = cluster.log;
  const isUnnamed = (object: ObjectInfo): boolean =>
    image.getObject(object.key) === undefined &&
    named.getUse(object) === undefined &&
    isSettled(image, object.key) &&
    !isProbeKey(object.key);
  let count = 0;
  for await (const objects of listPages(cluster.store, DATA_PREFIX)) {
    await forEachAtOnce(objects.filter(isUnnamed), PARALLEL_REQUESTS, visit);
    count += objects.length;
    onProgress(`${count} objects listed`);
  }
}

/**
 * Returns the entries of an unreferenced page, or undefined if it is missing or damaged. It also returns undefined if the listed objects
 * are referenced elsewhere. Such a page is obsolete, and has come back from a backup.
 */
async function readUnnamedPage(key: string, { cluster, crc32c, named }: UnnamedSearch): Promise<readonly PageMember[] | undefined> {
  const bytes = await cluster.store.get(key);
  try {
    const members = bytes && decodePage(bytes, crc32c);
    const isNamed = ({ object }: PageMember): boolean => (named.getUse(object) ?? cluster.log.image.getObject(object.key)) !== undefined;
    return members?.some(isNamed) ? undefined : members;
  } catch (error) {
    if (error instanceof DamagedBytes) return undefined;
    throw error;
  }
}

/**
 * Returns the offset range that an unreferenced object holds. Returns undefined if the object is unreadable or has records of several
 * partitions, because a page lists only objects with one partition.
 */
async function describeObject(
  { key, sizeBytes }: Pick<ObjectInfo, "key" | "sizeBytes">,
  search: UnnamedSearch,
): Promise<UnnamedRange | undefined> {
  const object = { ...UNKNOWN, key, sizeBytes };
  if (isPageKey(key)) {
    const members = await readUnnamedPage(key, search);
    if (members === undefined || members[0]!.endOffset === 0) return undefined;
    const first = await describeObject(members[0]!.object, search);
    return first && { ...spanMembers(members, { ...object, page: describePage(members) }), storedAs: first.storedAs };
  }
  const index = await readIndexIfWhole(search.cluster.store, search.crc32c, key, sizeBytes);
  if (index === undefined) return undefined;
  const streams = Array.from({ length: index.streamCount }, (_, at) => index.getStream(at)).filter(({ blockCount }) => blockCount > 0);
  if (streams.length !== 1) return undefined;
  const blocks = Array.from({ length: index.blockCount }, (_, at) => index.getBlock(at));
  const ranges = blocks.map((block) => ({ ...block, sizeBytes: block.rawBytes, object }));
  return { ...spanMembers(ranges, object), storedAs: streams[0]!.stream };
}

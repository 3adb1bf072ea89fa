/**
 * A metadata page is an object that lists segment objects. If one is lost, this file finds the objects that it may have listed. An
 * object is a candidate if neither the metadata nor a readable page refers to it, unless the cleanup of abandoned uploads would delete it.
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
   * The topic id and partition under which the object stores the records. A page has those of the first object that it
   * lists.
   */
  readonly storedAs: StreamId;
}

export interface UnnamedSearch {
  readonly cluster: AuditedCluster;
  readonly crc32c: Crc32c;
  /** The objects that the cluster metadata and all its readable pages refer to. */
  readonly named: WalkedObjects;
  /** Called for each entry of an unreferenced page. A lost page may have listed that page. */
  readonly onMember: (member: PageMember) => void;
  readonly onProgress: (text: string) => void;
}

const PARALLEL_REQUESTS = 32;
const UNKNOWN = { number: 0, nodeId: 0, walId: "" };

/**
 * Finds the unreferenced objects in the bucket, and returns their offset ranges in offset order. Pages can be nested, so an
 * unreferenced object may itself be a page. The result then has that page, but not the objects that it lists. Rejects if the object store
 * fails.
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
 * Reads a page that nothing refers to, and returns its entries. Returns undefined if the page is missing or damaged, or if
 * any object that it lists is referenced elsewhere. In that last case the page is obsolete, and has come back from a backup.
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
 * Returns the offset range that an unreferenced object holds, or undefined if the object is unreadable. It also returns undefined for an
 * object with records of several partitions, because no page can have listed that.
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

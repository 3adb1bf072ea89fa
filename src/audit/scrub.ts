/**
 * Reads every referenced segment object and verifies its checksums, in the order of the keys and at a limited rate. A pass over a large
 * bucket takes days, so its position is saved continually, and the next run continues there. A new object whose key sorts before that
 * position is verified only in the next pass.
 *
 * The objects that are listed only in pages are found by reading all pages once at the beginning. The audit, which runs
 * first, has verified the pages themselves.
 */

import { groupBySize, mapAtOnce } from "../base/collections/lists.ts";
import { RateLimiter } from "../base/rates/rate-limiter.ts";
import { keepTrouble, Trouble } from "../base/trouble.ts";
import { DATA_PREFIX } from "../metadata/log/keys.ts";
import { listPages } from "../objectstore/object-store.ts";
import { type CheckedSegment, checkSegment } from "../storage/segment/check-segment.ts";
import { isPageKey } from "../storage/upload/object-keys.ts";
import type { AuditedCluster, AuditWorld } from "./audited-cluster.ts";
import { countObject, type Finding, type ObjectCount, type ReportFinding } from "./findings.ts";
import { findPlaces, hasPages, selectInUse, walkPages } from "./page-walk.ts";
import { findReferences, type Reference, selectDamaged, toReferences } from "./references.ts";
import { WalkedObjects } from "./walked-objects.ts";

export interface ScrubState {
  /** The last key that was verified, or undefined before the first one. */
  readonly after: string | undefined;
  /**
   * The keys of the damaged objects that this pass over the bucket has found so far. When an interrupted pass continues, they are verified
   * again, so that its final report includes them.
   */
  readonly damagedKeys: readonly string[];
  readonly verified: Readonly<ObjectCount>;
}

export interface ScrubOptions {
  readonly cluster: AuditedCluster;
  readonly world: AuditWorld;
  readonly bytesPerSecond: number;
  /** The saved position of an interrupted pass over the bucket, or undefined to start from the beginning. */
  readonly state: ScrubState | undefined;
  /** Saves the position of the pass over the bucket. It is called with undefined when the pass is complete. */
  readonly save: (state: ScrubState | undefined) => void;
  readonly report: ReportFinding;
  /** The keys of the objects that the audit has already reported as missing or corrupt. They are skipped. */
  readonly known: ReadonlySet<string>;
  readonly onProgress?: (verified: Readonly<ObjectCount>) => void;
}

const SAVE_EVERY_MS = 1_000;
/** The most objects that are read at once, and their bytes. Those are also limited to what the rate allows in a second. */
const AT_ONCE = { objects: 32, bytes: 64 * 1024 ** 2 };

/** An object that was missing or damaged when it was read. */
interface Suspect {
  readonly key: string;
  readonly sizeBytes: number;
  /** The result of verifying the object's checksums, or undefined if the object is missing. */
  readonly segment: CheckedSegment | undefined;
}

interface Verified {
  readonly sizeBytes: number;
  readonly suspect?: Suspect;
}

/**
 * Verifies the checksums of all referenced objects. Returns the totals of the whole pass over the bucket, including the earlier runs that
 * it continues. Rejects with a Trouble if the object store fails, and the saved position is then kept.
 */
export async function scrubBucket(options: ScrubOptions): Promise<Readonly<ObjectCount>> {
  const { cluster, world, bytesPerSecond, state, save, known, onProgress } = options;
  const { store, log } = cluster;
  const limiter = new RateLimiter(world.clock, bytesPerSecond);
  const damagedKeys = new Set<string>();
  const verified = { objects: 0, bytes: 0, ...state?.verified };
  const walked = new WalkedObjects();
  if (hasPages(log.image)) await walkPages(cluster, { visit: (placed) => walked.add(placed) });
  /**
   * The missing or damaged objects that the cluster metadata does not list directly. Only a page can list them. They are
   * collected here, so that one walk over all pages looks them all up.
   */
  const members: Suspect[] = [];
  const judge = async (key: string, { sizeBytes, suspect }: Verified): Promise<number> => {
    if (suspect !== undefined) {
      await log.readToEnd();
      if (log.image.getObject(key) === undefined) members.push(suspect);
      if (log.image.getObject(key) === undefined || reportInImage(suspect, options)) damagedKeys.add(key);
    }
    await limiter.spend(sizeBytes);
    return sizeBytes;
  };
  const reportMembers = async (): Promise<void> => {
    for (const key of await reportInPages(members.splice(0), options)) damagedKeys.delete(key);
  };

  for (const key of state?.damagedKeys ?? []) if (!known.has(key)) await judge(key, await verifyObject(key, options));
  await reportMembers();
  let savedMs = world.clock.monotonicMs();
  for await (const objects of listPages(store, DATA_PREFIX, state?.after)) {
    await log.readToEnd();
    const wanted = objects.filter((object) => {
      const { key } = object;
      const isUsed = log.image.getObject(key) === undefined ? walked.getUse(object) === "referenced" : log.image.isReferenced(key);
      return isUsed && !known.has(key) && !damagedKeys.has(key);
    });
    const groupBytes = Math.min(AT_ONCE.bytes, bytesPerSecond);
    for (const group of groupBySize(wanted, groupBytes, ({ sizeBytes }) => Math.max(sizeBytes, groupBytes / AT_ONCE.objects))) {
      const results = await mapAtOnce(group, group.length, async ({ key }) =>
        isPageKey(key) ? undefined : verifyObject(key, options).catch(keepTrouble),
      );
      for (const [at, { key, sizeBytes }] of group.entries()) {
        const result = results[at];
        if (result instanceof Trouble) throw result;
        countObject(verified, result === undefined ? sizeBytes : await judge(key, result));
        onProgress?.(verified);
        if (world.clock.monotonicMs() - savedMs < SAVE_EVERY_MS) continue;
        savedMs = world.clock.monotonicMs();
        save({ after: key, damagedKeys: [...damagedKeys], verified });
      }
    }
    await reportMembers();
  }
  save(undefined);
  return verified;
}

async function verifyObject(key: string, { cluster: { store }, world }: ScrubOptions): Promise<Verified> {
  // An object that seems missing or damaged is read a second time, because the damage may have happened in transit.
  for (let reads = 1; ; reads++) {
    const bytes = await store.get(key);
    const sizeBytes = bytes?.length ?? 0;
    const segment = bytes === undefined ? undefined : await checkSegment(key, bytes, world.crc32c, world.jobs);
    if (segment?.damage.length === 0) return { sizeBytes };
    if (reads === 2) return { sizeBytes, suspect: { key, sizeBytes, segment } };
  }
}

/**
 * Reports a missing or damaged object that the metadata lists directly. Returns false instead if the object was merged or has expired
 * meanwhile.
 */
function reportInImage(suspect: Suspect, { cluster: { log }, report }: ScrubOptions): boolean {
  const { key } = suspect;
  if (!log.image.isReferenced(key)) return false;
  report(toFinding(suspect, log.image.getObject(key)!.object.sizeBytes, findReferences(log.image, new Set([key])).get(key) ?? []));
  return true;
}

/** Reports the missing or damaged objects that pages still list as used. Returns the keys of the others, which are no longer in use. */
async function reportInPages(suspects: readonly Suspect[], { cluster, report }: ScrubOptions): Promise<ReadonlySet<string>> {
  const keys = new Set(suspects.map(({ key }) => key));
  if (keys.size === 0) return keys;
  const { places } = await findPlaces(cluster, ({ key }) => keys.has(key));
  for (const suspect of suspects) {
    const used = await selectInUse(cluster, places.get(suspect.key) ?? []);
    if (used.length === 0) continue;
    keys.delete(suspect.key);
    report(toFinding(suspect, used[0]!.range.object.sizeBytes, toReferences(used)));
  }
  return keys;
}

function toFinding({ key, sizeBytes, segment }: Suspect, committedBytes: number, references: readonly Reference[]): Finding {
  if (segment === undefined) {
    return { finding: "missing", key, sizeBytes: committedBytes, detail: `it had ${committedBytes} bytes`, unreadable: references };
  }
  const detail = segment.damage.map(({ message }) => message.replace(`segment object ${key}: `, "")).join(", ");
  return { finding: "corrupt", key, sizeBytes, detail, unreadable: selectDamaged(references, segment) };
}

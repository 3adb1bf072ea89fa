/**
 * Compares the segment objects in a bucket with the cluster's metadata. It works while brokers write. The metadata log is read, the bucket
 * is listed, and the metadata log is read again. Objects are created and deleted in between, so a problem is reported only if both reads
 * confirm it:
 *
 * - missing: Both reads refer to the object, and it is not in the bucket.
 * - orphaned: Neither read knows the object. Its writer had stopped before both reads, or does not add it to the metadata within
 *   `UPLOAD_WAIT_MS`.
 * - corrupt: Its size differs from the one in the metadata. `scrub.ts` verifies checksums.
 *
 * An unreferenced object is never referenced again, so an object that is referenced in both reads was so all the time. `member-audit.ts`
 * checks the pages and the objects that they list.
 */
import type { Clock } from "../base/clock.ts";
import type { ObjectState } from "../metadata/entities.ts";
import type { ClusterImage } from "../metadata/image.ts";
import { DATA_PREFIX, isProbeKey, writerEpochOf } from "../metadata/log/keys.ts";
import { hasEnded, isAwaitingSweep } from "../metadata/maps/ended-epochs.ts";
import { isBelowSettled, isSettled } from "../metadata/maps/settled-counts.ts";
import { listPages, type ObjectInfo } from "../objectstore/object-store.ts";
import type { AuditedCluster } from "./audited-cluster.ts";
import { countObject, type ObjectCount, type ReportFinding } from "./findings.ts";
import { MemberAudit, type MemberAuditOptions } from "./member-audit.ts";
import { countUncleanedReferences, findReferences } from "./references.ts";

export interface AuditSummary {
  readonly all: ObjectCount;
  readonly referenced: ObjectCount;
  /** The objects whose data was merged or compacted into others. They are kept for `replaced.object.retention.ms`. */
  readonly keptAfterMerge: ObjectCount;
  /** The objects that nothing refers to. Brokers delete them soon. */
  readonly garbage: ObjectCount;
}

export interface AuditOptions extends MemberAuditOptions {
  readonly clock: Clock;
}

/** How long the audit waits for an uploaded object to appear in the metadata log. Brokers add it right after its upload. */
const UPLOAD_WAIT_MS = 15_000;
const UPLOAD_POLL_MS = 500;
const PARALLEL_REQUESTS = 16;

/** Reports the missing, orphaned and wrongly sized segment objects, and returns the totals by use. Rejects with a Trouble. */
export async function auditBucket({ cluster, clock, report, onProgress }: AuditOptions): Promise<AuditSummary> {
  const { store, log } = cluster;
  const members = new MemberAudit({ cluster, report, onProgress });
  await members.begin();
  const before = log.image;
  const summary = { all: newCount(), referenced: newCount(), keptAfterMerge: newCount(), garbage: newCount() };
  const uncleaned = countUncleanedReferences(before);
  const found = new Set<ObjectState>();
  const uncommitted: ObjectInfo[] = [];
  const changed: ObjectInfo[] = [];
  for await (const objects of listPages(store, DATA_PREFIX)) {
    for (const object of objects) {
      if (isProbeKey(object.key)) continue;
      countObject(summary.all, object.sizeBytes);
      const state = before.getObject(object.key);
      const walkedUse = members.markListed(object);
      const use = state === undefined ? walkedUse : classify(state, uncleaned);
      if (use === undefined) uncommitted.push(object);
      else countObject(summary[use], object.sizeBytes);
      if (state === undefined) continue;
      found.add(state);
      if (state.references > 0 && state.object.sizeBytes !== object.sizeBytes) changed.push(object);
    }
    onProgress(`${summary.all.objects} objects listed`);
  }
  await log.readToEnd();

  const absent = [...before.objects()].filter((state) => state.references > 0 && !found.has(state));
  const reported = await reportDamage(absent, changed, cluster, report);
  const unnamed = await awaitCommits(uncommitted, before, { cluster, clock, onProgress });
  const { uses, hasLostPages } = await members.finish(unnamed, reported);
  const isOrphan = async ({ key }: ObjectInfo): Promise<boolean> =>
    !uses.has(key) && log.image.getObject(key) === undefined && (await store.head(key)) !== undefined;
  for (const { key, sizeBytes } of await select(unnamed, isOrphan)) {
    report({ finding: "orphaned", key, sizeBytes, detail: explainOrphan(key, log.image, hasLostPages), unreadable: [] });
  }
  for (const { key, sizeBytes } of uncommitted) {
    const state = log.image.getObject(key);
    const use = state === undefined ? uses.get(key) : classify(state, uncleaned);
    if (use !== undefined) countObject(summary[use], sizeBytes);
  }
  return summary;
}

/** Reports the objects that are missing or have the wrong size, if the newest metadata still refers to them. Returns their keys. */
async function reportDamage(
  absent: readonly ObjectState[],
  changed: readonly ObjectInfo[],
  { store, log }: AuditedCluster,
  report: ReportFinding,
): Promise<ReadonlySet<string>> {
  const isUsed = ({ key }: { readonly key: string }): boolean => log.image.isReferenced(key) && !log.image.getObject(key)?.object.page;
  const suspects = absent.map(({ object }) => object).filter(isUsed);
  const missing = await select(suspects, async ({ key }) => (await store.head(key)) === undefined);
  const corrupt = changed.filter(isUsed);
  const keys = new Set([...missing, ...corrupt].map(({ key }) => key));
  const references = findReferences(log.image, keys);
  for (const { key, sizeBytes } of missing) {
    report({ finding: "missing", key, sizeBytes, detail: `it had ${sizeBytes} bytes`, unreadable: references.get(key) ?? [] });
  }
  for (const { key, sizeBytes } of corrupt) {
    const detail = `it has ${sizeBytes} bytes instead of ${log.image.getObject(key)?.object.sizeBytes}`;
    report({ finding: "corrupt", key, sizeBytes, detail, unreadable: references.get(key) ?? [] });
  }
  return keys;
}

/**
 * Waits for uploaded objects to appear in the metadata log, and returns those that do not. Such an object may be an orphan. It may also be
 * listed only in a page, or have been deleted meanwhile.
 */
async function awaitCommits(
  uncommitted: readonly ObjectInfo[],
  before: ClusterImage,
  { cluster: { log }, clock, onProgress }: Pick<AuditOptions, "cluster" | "clock" | "onProgress">,
): Promise<readonly ObjectInfo[]> {
  const isCommitted = ({ key }: ObjectInfo): boolean => log.image.getObject(key) !== undefined;
  const isBeingWritten = ({ key }: ObjectInfo): boolean => {
    const epoch = writerEpochOf(key);
    return epoch !== undefined && epoch <= log.image.slot && !hasEnded(epoch, before) && !isBelowSettled(log.image, key);
  };
  let waiting = uncommitted.filter((object) => !isCommitted(object) && isBeingWritten(object));
  const endMs = clock.monotonicMs() + UPLOAD_WAIT_MS;
  while (waiting.length > 0 && clock.monotonicMs() < endMs) {
    onProgress(`waiting for brokers to commit ${waiting.length} uploaded objects`);
    await clock.sleep(UPLOAD_POLL_MS);
    await log.readToEnd();
    waiting = waiting.filter((object) => !isCommitted(object) && isBeingWritten(object));
  }
  // An object whose writer has stopped during the audit is not reported as an orphan.
  const hasJustEnded = ({ key }: ObjectInfo): boolean => {
    const epoch = writerEpochOf(key);
    return epoch !== undefined && !hasEnded(epoch, before) && hasEnded(epoch, log.image);
  };
  return uncommitted.filter((object) => !isCommitted(object) && !hasJustEnded(object));
}

function explainOrphan(key: string, image: ClusterImage, hasLostPages: boolean): string {
  const epoch = writerEpochOf(key);
  if (epoch === undefined) return "no broker of this cluster wrote it; it can be deleted";
  if (epoch > image.slot)
    return "its writer is newer than the metadata log, which may be an old copy or have lost its end; do not delete it";
  if (hasLostPages && isSettled(image, key)) return "it may be listed in a page that cannot be read; do not delete it";
  if (isBelowSettled(image, key)) return "the metadata does not refer to it; it can be deleted";
  if (!hasEnded(epoch, image)) return "its writer has not committed it; it is deleted after the next restart of that broker";
  const isSwept = isAwaitingSweep(epoch, image);
  return `its writer stopped before it was committed; ${isSwept ? "a running broker deletes it within about an hour" : "it can be deleted"}`;
}

function classify(
  { object, references, replacedAtMs }: ObjectState,
  uncleaned: ReadonlyMap<number, number>,
): "referenced" | "keptAfterMerge" | "garbage" {
  if (references > (uncleaned.get(object.number) ?? 0)) return "referenced";
  return references === 0 && replacedAtMs === undefined ? "garbage" : "keptAfterMerge";
}

function newCount(): ObjectCount {
  return { objects: 0, bytes: 0 };
}

async function select<T>(items: readonly T[], isWanted: (item: T) => Promise<boolean>): Promise<T[]> {
  const selected: T[] = [];
  for (let from = 0; from < items.length; from += PARALLEL_REQUESTS) {
    const some = items.slice(from, from + PARALLEL_REQUESTS);
    const verdicts = await Promise.all(some.map(isWanted));
    selected.push(...some.filter((_, at) => verdicts[at]));
  }
  return selected;
}

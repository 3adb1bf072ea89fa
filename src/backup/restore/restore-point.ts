/**
 * Creates a new cluster from a backup's restore point: `weir restore --from`. It needs no WAL, no broker, and no access to the original
 * cluster's buckets.
 *
 * It first writes the marker object `weir.restore` to the target bucket, with the chosen point and the new cluster's id. So a repeated or
 * concurrent command writes the same bytes. No broker starts on a bucket with that marker, until `weir.cluster` is written as the last
 * step.
 */

import { randomUuid } from "../../base/random.ts";
import { isObject, tryParseJson } from "../../base/text/json.ts";
import { ignoreTrouble, mistake, nonRetryable, type Trouble } from "../../base/trouble.ts";
import { readTableMode, TABLE_SETTING } from "../../config/tables/topic-table.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import type { ImageDraft } from "../../metadata/image-draft.ts";
import { listLinks } from "../../metadata/links/link-maps.ts";
import { encodeClusterId } from "../../metadata/log/cluster-id.ts";
import { Floor } from "../../metadata/log/floor.ts";
import { ImpatientStore } from "../../metadata/log/impatient-store.ts";
import { CLUSTER_KEY, RESTORE_KEY } from "../../metadata/log/keys.ts";
import { Snapshots } from "../../metadata/log/snapshots.ts";
import { createOrRead } from "../../objectstore/create-or-read.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import { ScopedStore } from "../../objectstore/scoped-store.ts";
import { MAX_EMPTY_OFFSETS, makeEmptyBatch } from "../../partition/batch/empty-batch.ts";
import { countSkippedOffsets } from "../../partition/offset-gap.ts";
import type { Backup } from "../backup.ts";
import type { BackupWorld } from "../backup-world.ts";
import { describeFaults, ObjectCopier } from "../object-copier.ts";
import type { Point } from "../point-format.ts";
import { SegmentBuilder } from "../segment-builder.ts";
import { dropLostObjects } from "./lost-objects.ts";
import { draftRestoredImage, type NewCluster } from "./restored-image.ts";

export interface RestoreOptions {
  readonly backup: Backup;
  /**
   * The time from `--at`, which selects the restore point. If it is undefined, an unfinished restore continues with its point, and a new
   * restore takes the newest.
   */
  readonly atMs: number | undefined;
  /** The bucket to restore into, which is the new cluster's `object.store`. */
  readonly target: ObjectStore;
  readonly nodeId: number;
  /** If this is set, missing and damaged objects are left out. */
  readonly isForced: boolean;
  /** This is called before anything is written. If it returns false, nothing is written. */
  readonly accept: (plan: RestorePlan) => boolean;
}

export interface RestorePlan {
  readonly point: Point;
  /** The names of the cluster links at the restore point. The restore fails their topics over and deletes the links. */
  readonly links: readonly string[];
  /** The topics that have an Iceberg table at the restore point. The restore turns those tables off. */
  readonly tables: readonly string[];
  /**
   * The `weir.table*` settings that each topic with an Iceberg table had at the restore point. The restore changes only `weir.table`
   * itself.
   */
  readonly tableSettings: Readonly<Record<string, Readonly<Record<string, string>>>>;
}

export interface Restored {
  readonly clusterId: string;
  /** Describes the missing or damaged objects that a restore with `--force` has left out. */
  readonly faults: readonly string[];
}

/** The JSON content of the marker object `weir.restore`, which a restore first writes to the target bucket. */
interface Claim extends NewCluster {
  readonly sourceClusterId: string;
  readonly pointNumber: number;
  readonly pointMs: number;
}

const FAULTS_NAMED = 20;

/**
 * Restores a backup as a new cluster in an empty bucket. Returns undefined if `accept` has declined the plan. If it rejects with a Trouble,
 * the restore has not created a cluster in the target.
 */
export async function restorePoint(options: RestoreOptions, world: BackupWorld): Promise<Restored | undefined> {
  const { backup, target, nodeId, isForced, accept } = options;
  const earlier = await findClaim(target);
  const point = await choosePoint(earlier, options);
  const image = await backup.loadImage(point);
  const tabled = [...image.topics()].filter(({ configs }) => readTableMode(configs) !== undefined);
  const tables = tabled.map(({ name }) => name);
  const tableSettings = Object.fromEntries(tabled.map(({ name, configs }) => [name, pickTableSettings(configs)]));
  const links = listLinks(image).map(({ name }) => name);
  if (!accept({ point, links: links.sort(), tables: tables.sort(), tableSettings })) return undefined;

  const choices = { clusterId: randomUuid(world.random), nodeId, timeMs: world.clock.wallMs() };
  const wanted: Claim = { ...choices, sourceClusterId: backup.clusterId, pointNumber: point.number, pointMs: point.timeMs };
  const claim = earlier ?? decodeClaim(target, await createOrRead(target, RESTORE_KEY, Buffer.from(`${JSON.stringify(wanted)}\n`)));
  if (claim.sourceClusterId !== backup.clusterId || claim.pointNumber !== point.number) throw otherRestore(target, claim);
  await refuseLateClaim(target);
  const store = new ScopedStore(target, claim.clusterId);

  // Compare the size of every object, instead of trusting the pages that the target already has. An earlier restore with `--force`
  // may have written a page without all the objects that it lists.
  const copying = { from: backup.store, to: store, acceptsFaults: isForced, trusts: "sizes" } as const;
  const { faults, faultCount } = await new ObjectCopier(copying, world).copy(image);
  if (faultCount > 0) await backup.refusePruned(point);
  const described = describeFaults(image, faults);
  if (faultCount > 0 && !isForced) {
    const message = `point ${point.number} lacks ${faultCount} of its objects: ${described.slice(0, FAULTS_NAMED).join(". ")}`;
    const remedy = "add --force to restore without them, or empty object.store and choose another point with --at";
    throw nonRetryable("backup-damaged", message, remedy);
  }
  if (faultCount > faults.length) {
    const message = `point ${point.number} lacks ${faultCount} of its objects, and --force leaves out at most ${faults.length}`;
    throw nonRetryable(
      "backup-damaged",
      message,
      "put them back into the backup, or empty object.store and choose another point with --at",
    );
  }

  const whole = faultCount === 0 ? image : await dropLostObjects(image, faults, store, world);
  const draft = draftRestoredImage(whole, claim);
  await commitGaps(image, draft, { store, claim }, world);
  const restored = draft.done();
  const floor = new Floor(new ImpatientStore(store, world.clock), world.crc32c);
  await floor.raise(restored.slot + 1);
  await new Snapshots({ ...world, store, floor }).write(restored);
  const clusterObject = encodeClusterId(claim.clusterId, world.crc32c);
  if (Buffer.compare(await createOrRead(target, CLUSTER_KEY, clusterObject), clusterObject) !== 0) throw notEmpty(target, CLUSTER_KEY);
  // The marker `weir.restore` is deleted. A failure is harmless, because the marker is ignored once `weir.cluster` exists.
  await target.delete([RESTORE_KEY]).catch(ignoreTrouble);
  return { clusterId: claim.clusterId, faults: described };
}

function pickTableSettings(configs: ReadonlyMap<string, string>): Record<string, string> {
  return Object.fromEntries([...configs].filter(([name]) => name.startsWith(TABLE_SETTING)).sort(([a], [b]) => (a < b ? -1 : 1)));
}

/**
 * Reads the marker object `weir.restore`, which an earlier attempt of the restore has left in the target bucket. Returns undefined if the
 * bucket is empty.
 */
async function findClaim(target: ObjectStore): Promise<Claim | undefined> {
  const [other] = (await target.list("")).objects;
  const bytes = await target.get(RESTORE_KEY);
  if ((await target.head(CLUSTER_KEY)) !== undefined) throw notEmpty(target, CLUSTER_KEY);
  if (bytes === undefined && other !== undefined) throw notEmpty(target, other.key);
  return bytes && decodeClaim(target, bytes);
}

/**
 * Throws if a cluster has appeared in the target bucket since it was found empty. Another restore may have finished, or a broker may have
 * created one. If this restore went on, the objects that it copied there would never be deleted.
 */
async function refuseLateClaim(target: ObjectStore): Promise<void> {
  if ((await target.head(CLUSTER_KEY)) === undefined) return;
  await target.delete([RESTORE_KEY]).catch(ignoreTrouble);
  throw notEmpty(target, CLUSTER_KEY);
}

async function choosePoint(earlier: Claim | undefined, { backup, atMs, target }: RestoreOptions): Promise<Point> {
  if (earlier === undefined) return backup.find(atMs);
  const isKept = earlier.sourceClusterId === backup.clusterId && (await backup.tryRead(earlier.pointNumber))?.timeMs === earlier.pointMs;
  const point = !isKept ? undefined : atMs === undefined ? await backup.tryRead(earlier.pointNumber) : await backup.find(atMs);
  if (point?.number !== earlier.pointNumber) throw otherRestore(target, earlier);
  return point;
}

/**
 * Makes each restored partition skip a large range of offsets, by appending empty batches. Consumers may have read records that the
 * original cluster received after the restore point, so those offsets must never be assigned again (`partition/offset-gap.ts`).
 */
async function commitGaps(
  image: ClusterImage,
  draft: ImageDraft,
  { store, claim }: { readonly store: ObjectStore; readonly claim: Claim },
  { crc32c }: BackupWorld,
): Promise<void> {
  const nonce = Buffer.from(claim.clusterId, "base64url").toString("hex", 0, 8);
  const builder = new SegmentBuilder({ store, crc32c, writer: "restore", nonce });
  // Sort the topics, so that a repeated restore writes the same bytes. An `ImageDraft` has no fixed order.
  for (const { topicId, partitions } of [...draft.topics()].sort((left, right) => (left.topicId < right.topicId ? -1 : 1))) {
    for (const [partition, { leaderEpoch, committedEndOffset }] of partitions.entries()) {
      const endOffset = committedEndOffset + countSkippedOffsets(image, topicId, partition);
      for (let baseOffset = committedEndOffset; baseOffset < endOffset; baseOffset += MAX_EMPTY_OFFSETS) {
        const bytes = makeEmptyBatch({ baseOffset, offsets: MAX_EMPTY_OFFSETS, leaderEpoch }, crc32c);
        const lastOffset = baseOffset + MAX_EMPTY_OFFSETS - 1;
        await builder.add({ topicId, partition }, leaderEpoch, { bytes, baseOffset, lastOffset, maxTimestampMs: claim.timeMs });
      }
    }
  }
  for (const record of await builder.finish()) draft.apply(record);
}

function decodeClaim(target: ObjectStore, bytes: Uint8Array): Claim {
  const claim = tryParseJson(new TextDecoder().decode(bytes));
  const hasNumbers = isObject(claim) && [claim.nodeId, claim.timeMs, claim.pointNumber, claim.pointMs].every(Number.isSafeInteger);
  if (hasNumbers && typeof claim.clusterId === "string" && /^[\w-]{22}$/.test(claim.clusterId)) return claim as unknown as Claim;
  throw notEmpty(target, RESTORE_KEY);
}

function notEmpty(target: ObjectStore, key: string): Trouble {
  const found = key === CLUSTER_KEY ? "holds a cluster already" : `is not empty: it has ${key}`;
  return mistake("restore-not-empty", `object.store ${target.description} ${found}`, "a backup is restored to an empty bucket or prefix");
}

function otherRestore(target: ObjectStore, { sourceClusterId, pointMs }: Claim): Trouble {
  const message = `object.store ${target.description} has an unfinished restore of cluster ${sourceClusterId} as of ${new Date(pointMs).toISOString()}`;
  return mistake("restore-not-empty", message, "continue it with that backup and time if the point is still listed, or empty object.store");
}

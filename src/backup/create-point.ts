/**
 * Adds a restore point to a backup: `weir backup create`. It only reads the cluster's bucket, while brokers write and delete there. A pass
 * copies what one image refers to. If objects have vanished meanwhile, the next pass begins with a newer image and keeps what was copied.
 *
 * An object never regains a reference. So what the image refers to, and the point before had a number for, is in the backup already.
 */
import type { AuditedCluster } from "../audit/audited-cluster.ts";
import { renderBytes } from "../base/text/render-bytes.ts";
import { codeOf, mistake, nonRetryable, Trouble, unlessTrouble } from "../base/trouble.ts";
import type { ClusterImage } from "../metadata/image.ts";
import { BACKUP_KEY } from "../metadata/log/keys.ts";
import { depthOf } from "../metadata/pages/page-members.ts";
import { PAGE_DAMAGED, readPage } from "../metadata/pages/page-reader.ts";
import type { SegmentObject } from "../metadata/range-run.ts";
import type { Backup } from "./backup.ts";
import type { BackupWorld } from "./backup-world.ts";
import { type CopyResult, describeFaults, listReferenced, measureImage, ObjectCopier } from "./object-copier.ts";
import { type Point, pointWriter } from "./point-format.ts";
import { makePointImage, writePointImage } from "./point-image.ts";
import { chooseFloor } from "./pruning.ts";
import { SegmentBuilder } from "./segment-builder.ts";
import { findCommits } from "./transactions/commit-search.ts";
import { completeCommits } from "./transactions/complete-commits.ts";
import { OBJECT_GONE } from "./transactions/range-batches.ts";

export interface CreateOptions {
  readonly cluster: AuditedCluster;
  readonly backup: Backup;
  /** The brokers' `upload.interval.ms`. */
  readonly uploadIntervalMs: number;
  /** Older points are given up. Undefined: none is. */
  readonly keepMs: number | undefined;
  /** True: everything that the point needs is read back, and copied again if it is missing or damaged. */
  readonly repairs: boolean;
}

export interface CreatedPoint {
  readonly point: Point;
  readonly copiedObjects: number;
  readonly copiedBytes: number;
}

const PASSES_WITHOUT_GAIN = 3;
const FAULTS_NAMED = 20;
/** The `Date` header has whole seconds. */
const CLOCK_TOLERANCE_MS = 5_000;

/** The store's time, if this machine's clock is wrong. A wrong time would give up points too early. */
export function readBackupTime({ store }: Backup, { clock }: BackupWorld): number {
  const skewMs = store.clockSkewMs ?? 0;
  return clock.wallMs() + (Math.abs(skewMs) > CLOCK_TOLERANCE_MS ? Math.round(skewMs) : 0);
}

/** Rejects with Trouble "backup-source-damaged", "backup-set-back", "backup-damaged", "backup-too-slow", or that of a store. No point is added then. */
export async function createPoint(options: CreateOptions, world: BackupWorld): Promise<CreatedPoint> {
  const { cluster, backup, keepMs, repairs } = options;
  const hasLostOwner = (await backup.store.head(BACKUP_KEY)) === undefined;
  if (hasLostOwner && !repairs) throw expiringBackup(backup);
  const copied = { copiedObjects: 0, copiedBytes: 0 };
  for (;;) {
    const numbers = await backup.listNumbers();
    const previous = await backup.readNewest(numbers);
    const number = (numbers.at(-1) ?? 0) + 1;
    // After the listing, so that the image is not older than that of any point.
    await cluster.log.readToEnd();
    if (previous !== undefined) refuseSetBack(cluster.log.image, previous);
    const trusted = previous?.number === number - 1 && !repairs && (await isIntact(previous, options, world)) ? previous : undefined;
    const content = await savePoint({ ...options, number, trusted, isFirst: previous === undefined, copied }, world);
    const oldFloor = previous?.floor ?? 0;
    const floor = keepMs === undefined ? oldFloor : await chooseFloor(backup, [...numbers, number], oldFloor, content.timeMs - keepMs);
    const point = { number, floor, ...content };
    if (await backup.add(point)) {
      if (hasLostOwner) await backup.writeOwner();
      return { point, ...copied };
    }
    world.onProgress(() => `another command has added point ${number}; beginning again`);
  }
}

function expiringBackup({ store }: Backup): Trouble {
  const message = `no point was added, because ${store.description} has lost ${BACKUP_KEY}, its oldest object. Its points may have lost objects too`;
  const remedy = "remove the lifecycle rule that deletes objects there, then run `weir backup create --repair`";
  return nonRetryable("backup-damaged", message, remedy);
}

/**
 * In a bucket that was set back, garbage has regained references, so pruning would delete objects of later points. Its brokers have
 * registered in slots that the point knows otherwise.
 */
function refuseSetBack(image: ClusterImage, { source, timeMs }: Point): void {
  const isStranger = image
    .brokers()
    .some((broker) => broker.brokerEpoch <= source.slot && !source.incarnations.includes(broker.incarnation));
  if (!isStranger && (image.slot > source.slot || image.hashText === source.hash)) return;
  const message = `no point was added, because the cluster's bucket was set back to a state before the point of ${new Date(timeMs).toISOString()}`;
  throw mistake("backup-set-back", message, "begin a new backup under another prefix; the points of this one can still be restored");
}

/** A few requests notice a lifecycle rule for a part of the backup. It removes the oldest objects first, and members before their page. */
async function isIntact(
  { source }: Point,
  { cluster: { log }, backup: { store } }: CreateOptions,
  { crc32c }: BackupWorld,
): Promise<boolean> {
  const findOldest = (objects: Iterable<SegmentObject>, rank: (object: SegmentObject) => number): SegmentObject | undefined => {
    let found: SegmentObject | undefined;
    for (const object of objects) {
      if (object.number >= source.nextObjectNumber) continue;
      if (found === undefined || (rank(object) - rank(found) || found.number - object.number) > 0) found = object;
    }
    return found;
  };
  const oldest = findOldest(listReferenced(log.image), () => 0);
  let deepest = findOldest(listReferenced(log.image), depthOf);
  while (deepest?.page !== undefined) {
    const members = await unlessTrouble(readPage(store, crc32c, deepest.key, deepest.page.hash), PAGE_DAMAGED);
    if (members === undefined) return false;
    deepest = findOldest(
      members.map(({ object }) => object),
      () => 0,
    );
  }
  const found = await Promise.all(
    [...new Set([oldest, deepest])].flatMap((object) => (object === undefined ? [] : store.head(object.key))),
  );
  return !found.includes(undefined);
}

interface SaveStep extends CreateOptions {
  readonly number: number;
  /** The point before, if all that it needs is taken to be there. */
  readonly trusted: Point | undefined;
  readonly isFirst: boolean;
  readonly copied: { copiedObjects: number; copiedBytes: number };
}

/** Stores everything but the manifest. */
async function savePoint(step: SaveStep, world: BackupWorld): Promise<Omit<Point, "number" | "floor">> {
  const { cluster, backup, number, trusted, isFirst, repairs, copied } = step;
  const isKnown = (object: SegmentObject): boolean => object.number < (trusted?.source.nextObjectNumber ?? 0);
  const trusts = repairs ? "checksums" : trusted === undefined && !isFirst ? "sizes" : "pages";
  const copier = new ObjectCopier({ from: cluster.store, to: backup.store, isKnown, trusts }, world);
  const pace = new PassPace(world);
  for (;;) {
    const { image: source } = cluster.log;
    const timeMs = readBackupTime(backup, world);
    const { result, completion } = await runPass(source, timeMs, copier, step, world);
    copied.copiedObjects += result.objects;
    copied.copiedBytes += result.bytes;
    if (result.faultCount === 0 && completion !== undefined) {
      const image = makePointImage(source, completion.records);
      const snapshot = await writePointImage(image, { store: backup.store, number, stored: trusted?.snapshot.chunks ?? [] }, world);
      const { slot, hashText: hash, nextObjectNumber } = source;
      const facts = { slot, hash, nextObjectNumber, incarnations: source.brokers().map(({ incarnation }) => incarnation) };
      const topics = [...image.topics()].filter(({ isInternal }) => !isInternal).length;
      const { partialTransactions } = completion;
      return { timeMs, topics, ...measureImage(image), source: facts, partialTransactions, snapshot };
    }
    await cluster.log.readToEnd();
    refuseLosses(cluster.log.image, result);
    pace.noteFailedPass(result);
  }
}

/** `completion` is undefined if an object has vanished. */
async function runPass(image: ClusterImage, pointMs: number, copier: ObjectCopier, step: SaveStep, world: BackupWorld) {
  const { cluster, backup, number, trusted, uploadIntervalMs } = step;
  // The point before has found each transaction whole, and nothing was uploaded since.
  const isProven = trusted?.partialTransactions.length === 0 && trusted.source.nextObjectNumber === image.nextObjectNumber;
  const stop = new AbortController();
  const complete = async () => {
    const found = isProven ? undefined : await findCommits({ cluster, pointMs, uploadIntervalMs, signal: stop.signal }, world);
    if (found === undefined) return { records: [], partialTransactions: [] };
    const nonce = Buffer.from(world.random.fillBytes(new Uint8Array(8))).toString("hex");
    const builder = new SegmentBuilder({ store: backup.store, crc32c: world.crc32c, writer: pointWriter(number), nonce });
    const records = await completeCommits({ ...found, image, store: cluster.store, builder }, world);
    return { records, partialTransactions: found.ledger.listPartial() };
  };
  // It begins at once, because the uploads that it needs may be deleted before a long copy ends.
  const completing = Promise.allSettled([complete()]);
  let result: CopyResult | undefined;
  try {
    result = await copier.copy(image);
  } finally {
    if (result?.faultCount !== 0) stop.abort();
    await completing;
  }
  const [completion] = await completing;
  if (completion.status === "fulfilled") return { result, completion: completion.value };
  if (stop.signal.aborted || codeOf(completion.reason) === OBJECT_GONE) return { result, completion: undefined };
  throw completion.reason;
}

/** `newer`: an image that was read after the faults were found. What it still refers to was not deleted by a broker. */
function refuseLosses(newer: ClusterImage, { faults }: CopyResult): void {
  const lost = faults.filter(({ root }) => newer.isReferenced(root.key));
  if (lost.length === 0) return;
  const more = lost.length > FAULTS_NAMED ? ". `weir audit --scrub` lists the others" : "";
  const message = `no point was added, because the cluster's bucket lacks data: ${describeFaults(newer, lost.slice(0, FAULTS_NAMED)).join(". ")}${more}`;
  const remedy = "put the objects back, repair pages with `weir object repair`, or delete those records";
  throw nonRetryable("backup-source-damaged", message, remedy);
}

/** Notices when the passes do not get shorter. */
class PassPace {
  readonly #world: BackupWorld;
  #leastBytes = Number.POSITIVE_INFINITY;
  #failures = 0;
  #startMs: number;
  #lastPassMs = 0;

  constructor(world: BackupWorld) {
    this.#world = world;
    this.#startMs = world.clock.monotonicMs();
  }

  /** Throws Trouble "backup-too-slow". */
  noteFailedPass({ bytes, faultyBytes }: CopyResult): void {
    const nowMs = this.#world.clock.monotonicMs();
    const passMs = nowMs - this.#startMs;
    // The cluster has written them during the pass before.
    const dueBytes = bytes + faultyBytes;
    this.#failures = dueBytes < this.#leastBytes ? 0 : this.#failures + 1;
    if (this.#failures === PASSES_WITHOUT_GAIN) {
      const rate = (amount: number, ms: number): string => `${renderBytes(Math.round((1000 * amount) / Math.max(1, ms)))}/s`;
      throw new Trouble({
        code: "backup-too-slow",
        message: `no point was added, because objects are deleted before they are copied: the cluster writes at least ${rate(dueBytes, this.#lastPassMs)}, and the backup copies ${rate(bytes, passMs)}`,
        remedy: "give the command a larger --buffer or a faster network, or raise the shortest retention",
        retryable: true,
      });
    }
    [this.#leastBytes, this.#startMs, this.#lastPassMs] = [Math.min(this.#leastBytes, dueBytes), nowMs, passMs];
  }
}

/**
 * Copies the data of one restore point into the backup. Each attempt (pass) copies the objects that one version of the cluster metadata
 * refers to. If the brokers have deleted some of them meanwhile, the next pass starts from newer metadata, and keeps what was already
 * copied.
 */
import type { AuditedCluster } from "../audit/audited-cluster.ts";
import { renderBytes } from "../base/text/render-bytes.ts";
import { codeOf, nonRetryable, Trouble } from "../base/trouble.ts";
import type { ClusterImage } from "../metadata/image.ts";
import type { BucketIdentity } from "../metadata/log/bucket-identity.ts";
import type { SegmentObject } from "../metadata/range-run.ts";
import type { Backup } from "./backup.ts";
import type { BackupWorld } from "./backup-world.ts";
import { completePoint } from "./complete-point.ts";
import { type CopyResult, describeFaults, measureImage, ObjectCopier } from "./object-copier.ts";
import { type Point, pointWriter } from "./point-format.ts";
import { makePointImage, writePointImage } from "./point-image.ts";
import { SegmentBuilder } from "./segment-builder.ts";
import { OBJECT_GONE } from "./transactions/range-batches.ts";

const PASSES_WITHOUT_GAIN = 3;
const FAULTS_NAMED = 20;
/**
 * This machine's clock is trusted if it differs from the object store's by at most this. The store's `Date` header has only whole seconds.
 */
const CLOCK_TOLERANCE_MS = 5_000;

/**
 * Returns the wall time, corrected by the object store's time if this machine's clock is wrong. With a wrong time, the backup's restore
 * points could be pruned too early.
 */
export function readBackupTime({ store }: Backup, { clock }: BackupWorld): number {
  const skewMs = store.clockSkewMs ?? 0;
  return clock.wallMs() + (Math.abs(skewMs) > CLOCK_TOLERANCE_MS ? Math.round(skewMs) : 0);
}

export interface SaveStep {
  readonly cluster: AuditedCluster;
  readonly bucket: BucketIdentity;
  readonly backup: Backup;
  /** The brokers' `upload.interval.ms`. */
  readonly uploadIntervalMs: number;
  /**
   * Whether `--repair` was given. Every object that the new restore point needs is then read back from the backup, and copied again if it
   * is missing or damaged.
   */
  readonly repairs: boolean;
  readonly number: number;
  /** The previous restore point, if its objects can be assumed to be in the backup without checking. Otherwise it is undefined. */
  readonly trusted: Point | undefined;
  readonly isFirst: boolean;
  readonly copied: { copiedObjects: number; copiedBytes: number };
}

/** Copies the data and the cluster metadata of a new restore point into the backup. The caller must then write the point's manifest. */
export async function savePoint(step: SaveStep, world: BackupWorld): Promise<Omit<Point, "number" | "floor">> {
  const { cluster, bucket, backup, number, trusted, isFirst, repairs, copied } = step;
  const isKnown = (object: SegmentObject): boolean => object.number < (trusted?.source.nextObjectNumber ?? 0);
  const trusts = repairs ? "checksums" : trusted === undefined && !isFirst ? "sizes" : "pages";
  const copier = new ObjectCopier({ from: cluster.store, to: backup.store, isKnown, trusts }, world);
  const passRate = new PassRate(world);
  for (;;) {
    const { image: source } = cluster.log;
    const { result, completion } = await runPass(source, copier, step, world);
    copied.copiedObjects += result.objects;
    copied.copiedBytes += result.bytes;
    if (result.faultCount === 0 && completion !== undefined) {
      const image = makePointImage(source, completion.records);
      const snapshot = await writePointImage(image, { store: backup.store, number, stored: trusted?.snapshot.chunks ?? [] }, world);
      const { slot, hashText: hash, nextObjectNumber } = source;
      const facts = { slot, hash, nextObjectNumber, incarnations: source.brokers().map(({ incarnation }) => incarnation), bucket };
      const topics = [...image.topics()].filter(({ isInternal }) => !isInternal).length;
      const { timeMs, partialTransactions, unconfirmedBrokers } = completion;
      return { timeMs, topics, ...measureImage(image), source: facts, partialTransactions, unconfirmedBrokers, snapshot };
    }
    await cluster.log.readToEnd();
    refuseLosses(cluster.log.image, result);
    passRate.noteFailedPass(result);
  }
}

/**
 * Makes one attempt to copy everything that `image`, the current cluster metadata, refers to. In the result, `completion` is undefined if a
 * broker has deleted a needed object meanwhile.
 */
async function runPass(image: ClusterImage, copier: ObjectCopier, step: SaveStep, world: BackupWorld) {
  const { cluster, backup, number, trusted, uploadIntervalMs } = step;
  // The search for transactions that the restore point has only in part can be skipped if the previous point had none, and the cluster has
  // uploaded nothing since.
  const hasWholeTransactions = trusted?.partialTransactions.length === 0 && trusted.source.nextObjectNumber === image.nextObjectNumber;
  const stop = new AbortController();
  const complete = async () => {
    const nonce = Buffer.from(world.random.fillBytes(new Uint8Array(8))).toString("hex");
    const builder = new SegmentBuilder({ store: backup.store, crc32c: world.crc32c, writer: pointWriter(number), nonce });
    const readTimeMs = (): number => readBackupTime(backup, world);
    return completePoint({ cluster, uploadIntervalMs, signal: stop.signal, builder, hasWholeTransactions, readTimeMs }, world);
  };
  // To be consistent across partitions, the restore point also needs some records that are uploaded after `image`. Collect them while the
  // main copy runs, because brokers may delete them before a long copy ends.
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

/**
 * Throws if the cluster still needs an object that the copy found missing or damaged. `newer` is cluster metadata that was read after the
 * copy. If it still refers to the object, no broker has deleted the object on purpose, so data is lost.
 */
function refuseLosses(newer: ClusterImage, { faults }: CopyResult): void {
  const lost = faults.filter(({ root }) => newer.isReferenced(root.key));
  if (lost.length === 0) return;
  const more = lost.length > FAULTS_NAMED ? ". `weir audit --scrub` lists the others" : "";
  const message = `no point was added, because the cluster's bucket lacks data: ${describeFaults(newer, lost.slice(0, FAULTS_NAMED)).join(". ")}${more}`;
  const remedy = "put the objects back, repair pages with `weir object repair`, or delete those records";
  throw nonRetryable("backup-source-damaged", message, remedy);
}

/**
 * Detects that a backup cannot catch up with the cluster. Each attempt (pass) to copy the cluster's objects fails if the brokers delete
 * some of them first. The backup is too slow if the repeated passes do not have fewer and fewer bytes to copy.
 */
class PassRate {
  readonly #world: BackupWorld;
  #leastBytes = Number.POSITIVE_INFINITY;
  #failures = 0;
  #startMs: number;
  #lastPassMs = 0;

  constructor(world: BackupWorld) {
    this.#world = world;
    this.#startMs = world.clock.monotonicMs();
  }

  /**
   * Records a copy attempt that failed because the brokers deleted objects meanwhile. An attempt makes progress if it has fewer bytes to
   * copy than all earlier ones. Throws the error "backup-too-slow" after `PASSES_WITHOUT_GAIN` attempts in a row without progress.
   */
  noteFailedPass({ bytes, faultyBytes }: CopyResult): void {
    const nowMs = this.#world.clock.monotonicMs();
    const passMs = nowMs - this.#startMs;
    // The bytes that this attempt (pass) had to copy into the backup. The cluster wrote them during the previous attempt.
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

/**
 * Saves the records that a failover has missed because a WAL replica (side) was unavailable at the time. This runs before a replica of a
 * former WAL is erased, on a device or in a bucket. For example:
 * 1. A failover can read only one replica, which ends at offset 100 of a partition. The new leader assigns offsets from 100 on.
 * 2. The other replica returns, and has offsets 100 to 105 from the old leader.
 * 3. Those records cannot return to the partition, because their offsets are taken. They are saved below `rescued/` for the operator
 * (`storage/wal/sides/rescued-keys.ts`).
 *
 * Even if the failover knew where the WAL ended, a replica often has writes beyond that end. Normally they were in flight and never
 * acknowledged. They are saved only if a later write shows that one of them was acknowledged.
 */
import { copyBytes } from "../../base/copy-bytes.ts";
import { Trouble } from "../../base/trouble.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import { listWholeFolder, type ObjectStore } from "../../objectstore/object-store.ts";
import { streamKey } from "../../storage/types.ts";
import { PayloadReader } from "../../storage/wal/payload-reader.ts";
import type { RecoveredRun } from "../../storage/wal/recovered-runs.ts";
import { WalScanner } from "../../storage/wal/scan.ts";
import { parseSideKey, sidePrefix, walPrefix } from "../../storage/wal/sides/bucket-keys.ts";
import { type LeftBatch, readLeftBatches } from "../../storage/wal/sides/bucket-remains.ts";
import { RESCUED_PREFIX, rescuedKey } from "../../storage/wal/sides/rescued-keys.ts";
import { type ReadableSide, type SurveyTools, surveySide } from "../../storage/wal/sides/side-survey.ts";
import { listUploadedReplicas, openUploadedReplica } from "../../storage/wal/sides/uploaded-replica.ts";
import { listWalEnds } from "../../storage/wal/sides/wal-ends.ts";
import type { PayloadPlace } from "../../storage/wal/wal.ts";
import type { WalHeader } from "../../storage/wal/wal-format.ts";
import type { Counter, Metrics } from "../../telemetry/telemetry.ts";

export type RescueImage = Pick<ClusterImage, "clusterId" | "getRemoteWal" | "getBroker" | "getTopicOrHidden">;

export interface RescueOptions extends SurveyTools {
  readonly metrics: Metrics;
  /** The cluster's object store. It adds the cluster's prefix to every key. */
  readonly store: ObjectStore;
}

interface Remains {
  readonly walId: string;
  /** Names the WAL replica in log messages. */
  readonly description: string;
  readonly wasReleased: boolean;
  /**
   * The record batches that a failover has missed, in WAL order for each partition. They are yielded a few at a time, to limit memory use.
   */
  readonly groups: AsyncIterable<readonly LeftBatch[]>;
}

const FILE_BYTES = 16 * 1024 * 1024;
const LOGGED_PARTITIONS = 20;

export class Rescue {
  readonly #options: RescueOptions;
  readonly #batches: Counter;

  constructor(options: RescueOptions) {
    this.#options = options;
    this.#batches = options.metrics.counter(
      "weir_wal_rescued_batches_total",
      "Batches that a failover missed, and that this broker found in a WAL replica on its device or in a bucket. They were saved below rescued/.",
    );
  }

  /**
   * Saves the records that a failover has missed because this WAL replica was unavailable at the time. They go below `rescued/` in the
   * bucket, for the operator. Returns whether there were any. Call it only if the metadata no longer lists the WAL, or shows that it will
   * never be used again. It is safe to repeat after an error.
   */
  async run(side: ReadableSide, image: RescueImage): Promise<boolean> {
    const { walId } = side.header;
    if (!mayHaveMore(side.header, image)) return false;
    const [end] = await listWalEnds(this.#options.store, walId);
    if (end === undefined || end.position.lsn >= (side.header.side?.endLsn ?? Number.POSITIVE_INFINITY)) return false;
    const { scan } = await surveySide(side, end.position, this.#options);
    const wasReleased = scan.releasedLsn > end.position.lsn;
    if (end.isKnown && !wasReleased) return false;
    const scanner = new WalScanner({ ...this.#options, ...side });
    const { runs } = await scanner.scan(end.position).finally(() => scanner.close());
    const groups = this.#readFiles(side, runs);
    return this.#save({ walId, description: side.device.description, wasReleased, groups }, image);
  }

  /**
   * Searches `bucket` for replicas of a failed broker's WAL that have records which the failover missed. It saves those records under
   * `rescued/` for the operator. No records were missed if the failover knew where the WAL ended. `bucket` must add the cluster's prefix to
   * every key. The call is safe to repeat after an error.
   */
  async runInBucket(bucket: ObjectStore, walId: string, image: RescueImage): Promise<void> {
    const { store, crc32c } = this.#options;
    const [end] = await listWalEnds(store, walId);
    if (end === undefined || end.isKnown) return;
    const objects = (await Array.fromAsync(listWholeFolder(bucket, walPrefix(walId)))).flat();
    for (const [sideNumber, ofSide] of Map.groupBy(objects, ({ key }) => parseSideKey(key)?.sideNumber)) {
      if (sideNumber === undefined) continue;
      const description = `${sidePrefix(walId, sideNumber)} in ${bucket.description}`;
      const groups = readLeftBatches(bucket, ofSide, end.position.lsn, crc32c);
      await this.#save({ walId, description, wasReleased: false, groups }, image);
      if (ofSide.some(({ key }) => parseSideKey(key)?.isOfCopy)) await this.#runOnCopies(bucket, walId, sideNumber, image);
    }
  }

  async #runOnCopies(store: ObjectStore, walId: string, sideNumber: number, image: RescueImage): Promise<void> {
    for (const replica of await listUploadedReplicas(store, walId, sideNumber)) {
      try {
        const device = await openUploadedReplica(replica, { ...this.#options, store });
        await this.run({ device, header: device.header }, image);
      } catch (error) {
        // Skip this copy of the WAL replica if some of its objects are missing from the bucket. An earlier cleanup was then interrupted
        // while it deleted the copy, and had already saved the records from it.
        if (!(error instanceof Trouble) || error.code !== "wal-not-reachable") throw error;
      }
    }
  }

  async *#readFiles(side: ReadableSide, runs: readonly RecoveredRun[]): AsyncGenerator<readonly LeftBatch[]> {
    const reader = new PayloadReader({ ...side, crc32c: this.#options.crc32c, assertNotReused: () => {} });
    for (const file of Map.groupBy(runs, ({ stream }) => streamKey(stream))
      .values()
      .flatMap(cutFiles)) {
      const batches: LeftBatch[] = [];
      const keep = (index: number, bytes: Uint8Array): void => {
        batches[index] = { ...file[index]!, bytes: copyBytes(bytes) };
      };
      await reader.readAll(file, keep, "catch-up");
      yield batches;
    }
  }

  async #save({ walId, description, wasReleased, groups }: Remains, image: RescueImage): Promise<boolean> {
    const { store, logger } = this.#options;
    const ranges = new Map<string, { readonly first: number; last: number }>();
    let count = 0;
    for await (const group of groups) {
      for (const batches of Map.groupBy(group, ({ stream }) => streamKey(stream)).values()) {
        const { stream, baseOffset } = batches[0]!;
        // Records that a failover did not recover from the WAL are saved for the operator. That includes the records of a deleted topic, as
        // long as the topic can still be restored.
        const topic = image.getTopicOrHidden(stream.topicId)?.name;
        if (topic === undefined) continue;
        const [key, file] = [rescuedKey(walId, topic, stream.partition, baseOffset), Buffer.concat(batches.map(({ bytes }) => bytes))];
        // Save the records that the failover missed. Another replica of the same WAL may already have been saved under this key, perhaps
        // with more records. So an existing object is overwritten only by a longer one.
        if (((await store.head(key))?.sizeBytes ?? 0) < file.length) await store.put(key, file);
        ranges.getOrInsert(`${topic}-${stream.partition}`, { first: baseOffset, last: 0 }).last = batches.at(-1)!.lastOffset;
        count += batches.length;
      }
    }
    if (count === 0) return false;
    this.#batches.add(count);
    const fate = wasReleased ? "some were acknowledged" : "they may have been acknowledged";
    const message = `${description} has ${count} batches that their partitions lack, and ${fate}; they are saved below ${RESCUED_PREFIX}${walId}/ in ${store.description}`;
    const remedy = "produce them again if they are needed; see docs/restore.md#rescued-records";
    const offsets = [...ranges].slice(0, LOGGED_PARTITIONS).map(([name, { first, last }]) => `${name}:${first}-${last}`);
    logger.error("wal.records-rescued", message, { walId, offsets: offsets.join(","), remedy });
    return true;
  }
}

/**
 * Returns whether the WAL replica with this header may have records that were never uploaded to segment objects. It has none if its broker
 * closed the WAL normally, after uploading everything.
 */
export function mayHaveMore({ walId, walEpoch, claimedBy }: WalHeader, image: RescueImage): boolean {
  if (walEpoch === 0 || claimedBy?.clusterId !== image.clusterId) return false;
  const remoteWal = image.getRemoteWal(walId);
  return remoteWal === undefined || remoteWal.attempt !== undefined || image.getBroker(claimedBy.nodeId)?.walId !== walId;
}

type FileBatch = PayloadPlace & Pick<LeftBatch, "lastOffset">;

/** Divides the batches of one partition into files. */
function* cutFiles(runs: readonly RecoveredRun[]): Generator<readonly FileBatch[]> {
  let [file, fileBytes]: [FileBatch[], number] = [[], 0];
  for (const { stream, leaderEpoch, index } of runs) {
    for (let sequence = 0; sequence < index.endSequence; sequence++) {
      if (fileBytes >= FILE_BYTES) {
        yield file;
        [file, fileBytes] = [[], 0];
      }
      const location = index.location(sequence);
      file.push({ stream, leaderEpoch, location, baseOffset: index.baseOffset(sequence), lastOffset: index.lastOffset(sequence) });
      fileBytes += location.length;
    }
  }
  yield file;
}

/**
 * One broker's view of the metadata log. It follows the log, keeps the resulting cluster metadata (the image) in memory, and proposes the
 * next entry (slot).
 *
 * An entry is applied only after two checks. First, the broker reads the floor, the number below which entries are obsolete (`floor.ts`).
 * If it has fetched entry 41 and the floor is 301, it discards the entry and loads a snapshot. Second, each entry states a hash, which the
 * image must have after the entry is applied.
 *
 * Proposals and changes of the image run one at a time, in a queue. Entries are fetched outside that queue, so a hanging read does not
 * block it.
 */

import { AssertionFailure, assert } from "../../base/assert.ts";
import type { Clock } from "../../base/clock.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import { type Random, randomUuid } from "../../base/random.ts";
import { nonRetryable, type Trouble } from "../../base/trouble.ts";
import { noteWork } from "../../base/work/loop-work.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import type { Logger } from "../../telemetry/telemetry.ts";
import { ClusterImage, emptyParts } from "../image.ts";
import { ImageDraft } from "../image-draft.ts";
import type { MetadataRecord } from "../records.ts";
import { Floor } from "./floor.ts";
import { ImpatientStore } from "./impatient-store.ts";
import { floorKey, slotKey } from "./keys.ts";
import { decodeLogBatch, encodeLogBatch, type LogBatch, mayReadAgain } from "./log-batch.ts";
import { LogReadQueue } from "./log-read-queue.ts";
import { type SlotOutcome, SlotWriter } from "./slot-writer.ts";
import { Snapshots } from "./snapshots.ts";

export interface MetadataLogDependencies {
  /** The object store, scoped to the cluster's key prefix. */
  readonly store: ObjectStore;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly crc32c: Crc32c;
}

/**
 * Receives the new cluster metadata (the image) after each change, with the ids of the changed topics. If the metadata was reloaded from a
 * snapshot, the set holds only "*", which means all topics.
 */
export type ImageListener = (image: ClusterImage, changedTopicIds: ReadonlySet<string>) => void;

/** A committed entry of the metadata log, with its number and the bytes of its object. */
export interface SlotCopy {
  readonly slot: number;
  readonly bytes: Uint8Array;
}

/** The records that the controller wants to write as the next metadata log entry. `draft` is the metadata with those records applied. */
export interface Proposal {
  readonly draft: ImageDraft;
  readonly records: readonly MetadataRecord[];
  readonly nodeId: number;
}

/**
 * How far a broker has seen the metadata log. `slot` is the number of the last entry. `floorStep` is the number of the newest object in
 * `meta/floor/`, which says up to where old entries are obsolete. The broker later checks that the bucket has not lost these two objects.
 */
export interface LogMark {
  readonly slot: number;
  readonly floorStep: number;
}

export interface SlowPollListener {
  /** The next entry is missing. The floor has not been read yet, so that entry may have been deleted. */
  onNothingNew(): void;
  /**
   * `preview` is the metadata at the end of the log. The newest entry cannot be applied while this broker's own PUT of an entry is in
   * flight, and the listener need not wait for that.
   */
  onEnd(preview: ImageDraft): void;
}

const EVERYTHING: ReadonlySet<string> = new Set(["*"]);
const MAX_READ_WINDOW = 32;
const FIRST_READ_WINDOW = 4;
const SLOW_POLL_WINDOW = 3;
/** The largest metadata log entry that is sent to other brokers directly. Each broker reads a larger entry from the bucket. */
const MAX_COPY_BYTES = 262_144;

export class MetadataLog {
  readonly snapshots: Snapshots;
  readonly #deps: MetadataLogDependencies;
  readonly #store: ImpatientStore;
  readonly #floor: Floor;
  readonly #writer: SlotWriter;
  readonly #listeners: ImageListener[] = [];
  #image: ClusterImage;
  #bytesSinceSnapshot = 0;
  #newest: SlotCopy | undefined;
  readonly #reads: LogReadQueue;
  /** The callers that wait for a certain metadata log entry. Each is resolved as soon as that entry is applied, by any read or write. */
  readonly #waiters = new Set<{ readonly slot: number; readonly resolve: () => void }>();
  #queueTail: Promise<unknown> = Promise.resolve();

  private constructor(clusterId: string, dependencies: MetadataLogDependencies) {
    const { store, logger, crc32c } = dependencies;
    this.#deps = dependencies;
    this.#reads = new LogReadQueue(dependencies.clock);
    this.#store = new ImpatientStore(store, dependencies.clock);
    this.#floor = new Floor(this.#store, crc32c);
    this.#writer = new SlotWriter({ ...dependencies, store: this.#store, floor: this.#floor });
    this.snapshots = new Snapshots({ store, floor: this.#floor, clock: dependencies.clock, logger, crc32c });
    this.#image = new ClusterImage(emptyParts(clusterId));
  }

  /**
   * Opens the metadata log: loads the newest snapshot from the bucket and applies the log entries after it. If `isNew` is true, the cluster
   * was just created, and the search for a snapshot is skipped.
   */
  static async open(clusterId: string, isNew: boolean, dependencies: MetadataLogDependencies): Promise<MetadataLog> {
    const log = new MetadataLog(clusterId, dependencies);
    if (!isNew) log.#image = (await log.snapshots.load(clusterId)) ?? log.#image;
    await log.readToEnd(FIRST_READ_WINDOW);
    return log;
  }

  get image(): ClusterImage {
    return this.#image;
  }

  /** The total size of the log entries that this broker has applied since the newest snapshot that it knows. */
  get bytesSinceSnapshot(): number {
    return this.#bytesSinceSnapshot;
  }

  /**
   * The last applied metadata log entry, for sending to other brokers so that they need not read it from the bucket. It is undefined if the
   * entry is larger than 256 KiB (MAX_COPY_BYTES), or if no entry was applied since a snapshot was loaded.
   */
  get newestSlot(): SlotCopy | undefined {
    return this.#newest;
  }

  get mark(): LogMark {
    return { slot: this.#image.slot, floorStep: this.#floor.step };
  }

  /**
   * Checks whether the bucket has lost a part of the metadata log that this broker saw earlier. Returns the key of a missing object that no
   * broker can have deleted, or undefined if there is none. For example, suppose that entry 40 is missing. If only the entries below 31
   * were declared obsolete, it is lost. If the entries below 41 were declared obsolete, it was deleted on purpose.
   */
  async findLoss({ slot, floorStep }: LogMark): Promise<string | undefined> {
    if ((await this.#store.head(slotKey(slot))) !== undefined) return undefined;
    if ((await this.#floor.read()) <= slot) return slotKey(slot);
    const key = floorKey(Math.max(1, floorStep));
    return (await this.#store.head(key)) === undefined ? key : undefined;
  }

  /** Calls `listener` with the new cluster metadata (the image) after each change, until the returned handle is disposed. */
  onImage(listener: ImageListener): Disposable {
    this.#listeners.push(listener);
    return { [Symbol.dispose]: () => void this.#listeners.splice(this.#listeners.indexOf(listener), 1) };
  }

  /** Reads and applies every metadata log entry that exists now. Rejects if the log cannot be read. */
  readToEnd(firstWindow = 1): Promise<void> {
    return this.#reads.run(() => this.#readToEnd(firstWindow));
  }

  /**
   * Waits until this broker has applied the metadata log entry with the number `slot`, and reads the log from the bucket if necessary. The
   * caller must know that the entry exists.
   */
  async reach(slot: number): Promise<void> {
    if (this.#image.slot >= slot) return;
    const { promise: reached, resolve } = Promise.withResolvers<void>();
    const waiter = { slot, resolve };
    this.#waiters.add(waiter);
    const read = this.#reads.run(async () => {
      if (this.#image.slot < slot) await this.#readToEnd(1);
    });
    try {
      await Promise.race([read, reached]);
    } finally {
      this.#waiters.delete(waiter);
    }
  }

  /**
   * Brings this broker's metadata up to a metadata log entry that another broker has sent. If it directly follows the last applied entry,
   * it is applied without any request to the bucket. That is safe because the sender has already validated and applied it. If entries are
   * missing in between, the log is read from the bucket.
   */
  async accept({ slot, bytes }: SlotCopy): Promise<void> {
    if (this.#image.slot >= slot) return;
    await this.#enqueue(async () => {
      if (this.#image.slot + 1 === slot) this.#applyBatch(bytes, slotKey(slot));
    });
    await this.reach(slot);
  }

  /**
   * Applies new entries, and costs one HEAD request if there are none. It does not prove that the log has ended, because the next entry
   * may have been deleted after a snapshot. Only `readToEnd` and `pollSlowStore` prove that.
   */
  async pollSlot(): Promise<void> {
    for (let slot = this.#image.slot + 1; (await this.#store.head(slotKey(slot))) !== undefined; slot = this.#image.slot + 1) {
      // The entry is often one that this broker is writing, or that it is sent. It need not be read then, but others may follow it.
      await this.#queueTail;
      if (this.#image.slot < slot) return this.readToEnd(FIRST_READ_WINDOW);
    }
  }

  /** Reads the log to its end when the object store is slow. It waits for no other read, and reports what it knows as early as it can. */
  pollSlowStore(listener: SlowPollListener): Promise<void> {
    return this.#readToEnd(SLOW_POLL_WINDOW, listener);
  }

  /**
   * Checks with one request whether this broker is so far behind that the next metadata log entry it needs may have been deleted after a
   * snapshot. Polling for that entry (`pollSlot`) would then never find it. In that case the broker loads the newest snapshot and the
   * entries after it.
   */
  async pollFloor(): Promise<void> {
    if ((await this.#floor.read()) > this.#image.slot + 1) await this.readToEnd(FIRST_READ_WINDOW);
  }

  /**
   * Tries to write the controller's proposed records as the next entry of the metadata log. Returns "won" if the entry is committed and
   * applied to `image`. Returns "lost" if another writer came first. The caller must then read the log to its end and evaluate its changes
   * again. While the object store is unavailable, the write is retried until `signal` aborts.
   */
  propose(proposal: Proposal, signal: AbortSignal): Promise<SlotOutcome> {
    return this.#enqueue(async () => {
      const { draft, records, nodeId } = proposal;
      if (draft.slot !== this.#image.slot + 1) return "lost";
      const nonce = randomUuid(this.#deps.random);
      const { clusterId } = this.#image;
      const controllerEpoch = draft.controller.epoch;
      const batch = { clusterId, slot: draft.slot, nonce, writerNodeId: nodeId, controllerEpoch, imageHashAfter: draft.hash, records };
      const bytes = encodeLogBatch(batch, this.#deps.crc32c);
      const outcome = await this.#writer.write(draft.slot, nonce, bytes, signal);
      if (outcome === "won") this.#adopt(draft, bytes);
      return outcome;
    });
  }

  /**
   * Looks in the bucket for a newer metadata snapshot that another broker has written. If there is one, this resets the counter of metadata
   * log bytes since the last snapshot, which helps to decide when the next snapshot is due.
   */
  async findSnapshot(): Promise<void> {
    const { newestSlot } = this.snapshots;
    const bytesBefore = this.#bytesSinceSnapshot;
    await this.snapshots.findNewest();
    if (this.snapshots.newestSlot > newestSlot) this.#bytesSinceSnapshot -= bytesBefore;
  }

  /**
   * Writes a snapshot of the cluster's current metadata. Then deletes the metadata log entries and snapshots that are no longer needed. If
   * that fails, the promise rejects, but the metadata log stays usable.
   */
  async takeSnapshot(): Promise<void> {
    const bytesBefore = this.#bytesSinceSnapshot;
    await this.snapshots.write(this.#image);
    this.#bytesSinceSnapshot -= bytesBefore;
    await this.snapshots.prune();
  }

  async #readToEnd(firstWindow: number, listener?: SlowPollListener): Promise<void> {
    for (let window = firstWindow, failures = 0; ; window = Math.min(MAX_READ_WINDOW, window * 2)) {
      const first = this.#image.slot + 1;
      const keys = Array.from({ length: window }, (_, index) => slotKey(first + index));
      // A single read is a poll, or a client waits for it. Many at once would each need a connection of Weir's own S3 client.
      const found = await Promise.all(keys.map((key) => this.#store.get(key, undefined, { isAwaited: window === 1 })));
      if (found[this.#image.slot + 1 - first] === undefined && found.includes(undefined)) listener?.onNothingNew();
      // The bucket stores the number of the oldest valid metadata log entry (the floor). Older entries have been replaced by a snapshot,
      // and must not be applied. Read the floor after fetching the entries, because only that order proves that they were still valid when
      // they were fetched.
      const floor = await this.#floor.read();
      if (floor > first) {
        await this.#enqueue(async () => {
          if (floor > this.#image.slot + 1) await this.#reload();
        });
        continue;
      }
      const count = found.includes(undefined) ? found.indexOf(undefined) : window;
      if (first + count - 1 > this.#image.slot) {
        try {
          if (count < window && first + count - 1 === this.#image.slot + 1)
            listener?.onEnd(this.#makeDraft(found[count - 1]!, keys[count - 1]!));
          await this.#enqueue(async () => {
            // Some of the fetched log entries may have been applied meanwhile, because this broker wrote them, was sent them or read them
            // in another call. Those are skipped.
            for (let index = this.#image.slot + 1 - first; index < count; index++) this.#applyBatch(found[index]!, keys[index]!);
          });
        } catch (error) {
          if (mayReadAgain(error, ++failures)) continue;
          throw error;
        }
      }
      if (count < window) return;
    }
  }

  async #reload(): Promise<void> {
    const image = await this.snapshots.load(this.#image.clusterId);
    const floor = await this.#floor.read();
    if (image === undefined || image.slot + 1 < floor) {
      throw nonRetryable(
        "metadata-snapshot-missing",
        `the metadata log begins at slot ${floor}, and the newest snapshot is ${image === undefined ? "missing" : `of slot ${image.slot}`}`,
        "Restore the bucket's meta/snapshot/ objects; nothing was changed.",
      );
    }
    assert(image.slot > this.#image.slot, `snapshot of slot ${image.slot} for an image of slot ${this.#image.slot}`);
    this.#bytesSinceSnapshot = 0;
    this.#newest = undefined;
    this.#publish(image, EVERYTHING);
  }

  #applyBatch(bytes: Uint8Array, key: string): void {
    this.#adopt(this.#makeDraft(bytes, key), bytes);
  }

  #makeDraft(bytes: Uint8Array, key: string): ImageDraft {
    noteWork("the metadata log");
    const batch = decodeLogBatch(bytes, key, this.#deps.crc32c);
    const draft = new ImageDraft(this.#image);
    if (batch.clusterId !== this.#image.clusterId || batch.slot !== draft.slot) {
      throw this.#mismatch(key, `it says slot ${batch.slot} of cluster ${batch.clusterId}`);
    }
    for (const record of batch.records) this.#applyStored(record, draft, key);
    this.#verify(batch, draft, key);
    return draft;
  }

  /**
   * Applies one record of a metadata log entry that was read from the bucket or received from another broker. `draft.apply` asserts that
   * the record is valid for the current metadata. For a record that this broker has just created, a failed assertion is a bug. But a stored
   * entry may belong to another history of the cluster, for example if the bucket was only partly restored. So the failure is turned into
   * the error "metadata-image-mismatch" here. The draft is then dropped, and the metadata stays unchanged.
   */
  #applyStored(record: MetadataRecord, draft: ImageDraft, key: string): void {
    try {
      draft.apply(record);
    } catch (error) {
      throw error instanceof AssertionFailure ? this.#mismatch(key, `its record ${record.type} is impossible (${error.message})`) : error;
    }
  }

  #verify(batch: LogBatch, draft: ImageDraft, key: string): void {
    const { nodeId, epoch } = draft.controller;
    if (batch.controllerEpoch !== epoch || batch.writerNodeId !== nodeId) {
      throw this.#mismatch(
        key,
        `broker ${batch.writerNodeId} wrote it under epoch ${batch.controllerEpoch}; the controller is ${nodeId}, ${epoch}`,
      );
    }
    if (batch.imageHashAfter === draft.hash) return;
    throw this.#mismatch(key, `the image's hash is ${draft.hash.toString(16)}, the batch states ${batch.imageHashAfter.toString(16)}`);
  }

  #mismatch(key: string, what: string): Trouble {
    return nonRetryable(
      "metadata-image-mismatch",
      `metadata log entry ${key} does not fit the state before it: ${what}`,
      "Run all brokers of the cluster with releases that know each other's formats, and report this.",
    );
  }

  #adopt(draft: ImageDraft, bytes: Uint8Array): void {
    this.#bytesSinceSnapshot += bytes.length;
    this.#newest = bytes.length <= MAX_COPY_BYTES ? { slot: draft.slot, bytes } : undefined;
    this.#publish(draft.done(), draft.changedTopicIds);
  }

  #publish(image: ClusterImage, changedTopicIds: ReadonlySet<string>): void {
    assert(image.slot > this.#image.slot, `image of slot ${image.slot} after slot ${this.#image.slot}`);
    this.#image = image;
    for (const listener of this.#listeners) listener(image, changedTopicIds);
    for (const { slot, resolve } of this.#waiters) if (slot <= image.slot) resolve();
  }

  #enqueue<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#queueTail.then(work, work);
    this.#queueTail = result.catch(() => {});
    return result;
  }
}

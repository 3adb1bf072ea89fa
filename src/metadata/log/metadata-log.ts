/**
 * One broker's view of the metadata log. It follows the log, keeps the image, and proposes batches for the next entry (slot).
 *
 * Reading a slot is not enough to apply it: the floor is read after the slot, and if it lies above, the image is reloaded from a snapshot. Every applied
 * batch must lead to the image hash that it states.
 *
 * Only proposals and changes of the image take turns. Requests that read slots are made outside, so one that hangs holds up nobody else.
 */

import { assert } from "../../base/assert.ts";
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
import { ReadTurns } from "./read-turns.ts";
import { type SlotOutcome, SlotWriter } from "./slot-writer.ts";
import { Snapshots } from "./snapshots.ts";

export interface MetadataLogDependencies {
  /** Scoped to the cluster's folder. */
  readonly store: ObjectStore;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly crc32c: Crc32c;
}

/** "*": everything may have changed (reload from a snapshot). */
export type ImageListener = (image: ClusterImage, changedTopicIds: ReadonlySet<string>) => void;

/** A slot that is certain, as it lies in the log. */
export interface SlotCopy {
  readonly slot: number;
  readonly bytes: Uint8Array;
}

/** A batch that was evaluated against `draft` and waits for its slot. */
export interface Proposal {
  readonly draft: ImageDraft;
  readonly records: readonly MetadataRecord[];
  readonly nodeId: number;
}

/** What the bucket had at one moment. */
export interface LogMark {
  readonly slot: number;
  readonly floorStep: number;
}

const EVERYTHING: ReadonlySet<string> = new Set(["*"]);
const MAX_READ_WINDOW = 32;
const FIRST_READ_WINDOW = 4;
const SLOW_POLL_WINDOW = 3;
/** Larger slots are read from the object store by everybody. */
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
  readonly #reads: ReadTurns;
  /** Callers of `reach`. Whatever brings the image to their slot ends their wait. */
  readonly #waiters = new Set<{ readonly slot: number; readonly resolve: () => void }>();
  #turn: Promise<unknown> = Promise.resolve();

  private constructor(clusterId: string, dependencies: MetadataLogDependencies) {
    const { store, logger, crc32c } = dependencies;
    this.#deps = dependencies;
    this.#reads = new ReadTurns(dependencies.clock);
    this.#store = new ImpatientStore(store, dependencies.clock);
    this.#floor = new Floor(this.#store, crc32c);
    this.#writer = new SlotWriter({ ...dependencies, store: this.#store, floor: this.#floor });
    this.snapshots = new Snapshots({ store, floor: this.#floor, clock: dependencies.clock, logger, crc32c });
    this.#image = new ClusterImage(emptyParts(clusterId));
  }

  /** Reads the whole log. Rejects with a Trouble. `isNew`: the cluster was created just now, so there is no snapshot to look for. */
  static async open(clusterId: string, isNew: boolean, dependencies: MetadataLogDependencies): Promise<MetadataLog> {
    const log = new MetadataLog(clusterId, dependencies);
    if (!isNew) log.#image = (await log.snapshots.load(clusterId)) ?? log.#image;
    await log.readToEnd(FIRST_READ_WINDOW);
    return log;
  }

  get image(): ClusterImage {
    return this.#image;
  }

  /** Log bytes applied since the newest snapshot known here. */
  get bytesSinceSnapshot(): number {
    return this.#bytesSinceSnapshot;
  }

  /** The slot that the image ends with, for brokers that follow. Undefined when it is large, or came from a snapshot. */
  get newestSlot(): SlotCopy | undefined {
    return this.#newest;
  }

  get mark(): LogMark {
    return { slot: this.#image.slot, floorStep: this.#floor.step };
  }

  /** The key of an object of the log that was there at `mark`, and that no broker can have deleted. Undefined: it is still there. */
  async findLoss({ slot, floorStep }: LogMark): Promise<string | undefined> {
    if ((await this.#store.head(slotKey(slot))) !== undefined) return undefined;
    if ((await this.#floor.read()) <= slot) return slotKey(slot);
    const key = floorKey(Math.max(1, floorStep));
    return (await this.#store.head(key)) === undefined ? key : undefined;
  }

  /** The listener is called until the result is disposed. */
  onImage(listener: ImageListener): Disposable {
    this.#listeners.push(listener);
    return { [Symbol.dispose]: () => void this.#listeners.splice(this.#listeners.indexOf(listener), 1) };
  }

  /** Applies every slot that exists now. Rejects with a Trouble. */
  readToEnd(firstWindow = 1): Promise<void> {
    return this.#reads.run(() => this.#readToEnd(firstWindow));
  }

  /** Reads to the end if the image is below `slot`, which somebody has seen. */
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

  /** As `reach`, with a copy of the slot from a broker that has applied it, and so has checked the floor: if it is the next one here, nothing is read. */
  async accept({ slot, bytes }: SlotCopy): Promise<void> {
    if (this.#image.slot >= slot) return;
    await this.#inTurn(async () => {
      if (this.#image.slot + 1 === slot) this.#applyBatch(bytes, slotKey(slot));
    });
    await this.reach(slot);
  }

  /** One request: is there a next slot? If so, reads on. */
  async pollSlot(): Promise<void> {
    const slot = this.#image.slot + 1;
    const next = await this.#store.head(slotKey(slot));
    if (next !== undefined) await this.#readFrom(slot);
  }

  /**
   * As `pollSlot`, for a slow object store. It asks for the slots themselves, which saves a round trip. An own proposal can delay the last
   * slot for several more. So `onEnd` receives a preview of that slot before it is applied.
   */
  pollSlowStore(onEnd: (preview: ImageDraft) => void): Promise<void> {
    return this.#readToEnd(SLOW_POLL_WINDOW, onEnd);
  }

  /** One request: has the floor passed us by, so that the next slot will never be seen? If so, reads on. */
  async pollFloor(): Promise<void> {
    if ((await this.#floor.read()) > this.#image.slot + 1) await this.readToEnd(FIRST_READ_WINDOW);
  }

  /**
   * Tries to make a batch the next slot. "won": it is certain, and `image` is the draft's. "lost": read to the end, then evaluate again. Rejects
   * only when `signal` aborts.
   */
  propose(proposal: Proposal, signal: AbortSignal): Promise<SlotOutcome> {
    return this.#inTurn(async () => {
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

  /** Counts a snapshot that another broker has written since the newest one known here. Rejects with a Trouble. */
  async findSnapshot(): Promise<void> {
    const { newestSlot } = this.snapshots;
    const bytesBefore = this.#bytesSinceSnapshot;
    await this.snapshots.findNewest();
    if (this.snapshots.newestSlot > newestSlot) this.#bytesSinceSnapshot -= bytesBefore;
  }

  /** Writes a snapshot of the image as it is now and removes what it makes superfluous. Rejects with a Trouble; the log goes on all the same. */
  async takeSnapshot(): Promise<void> {
    const bytesBefore = this.#bytesSinceSnapshot;
    await this.snapshots.write(this.#image);
    this.#bytesSinceSnapshot -= bytesBefore;
    await this.snapshots.prune();
  }

  async #readToEnd(firstWindow: number, onEnd?: (preview: ImageDraft) => void): Promise<void> {
    for (let window = firstWindow, failures = 0; ; window = Math.min(MAX_READ_WINDOW, window * 2)) {
      const first = this.#image.slot + 1;
      const keys = Array.from({ length: window }, (_, index) => slotKey(first + index));
      const found = await Promise.all(keys.map((key) => this.#store.get(key)));
      // A poll that has nothing to apply leaves the floor to `pollFloor`.
      if (onEnd !== undefined && found[this.#image.slot + 1 - first] === undefined && found.includes(undefined)) return;
      // Read after the slots: what they held was live at this moment, or it is not applied.
      const floor = await this.#floor.read();
      if (floor > first) {
        await this.#inTurn(async () => {
          if (floor > this.#image.slot + 1) await this.#reload();
        });
        continue;
      }
      const count = found.includes(undefined) ? found.indexOf(undefined) : window;
      if (first + count - 1 > this.#image.slot) {
        try {
          if (count < window && first + count - 1 === this.#image.slot + 1) onEnd?.(this.#makeDraft(found[count - 1]!, keys[count - 1]!));
          await this.#inTurn(async () => {
            // A proposal, a copy or another read may have brought some of them meanwhile.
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

  /** `slot` exists. It is often the one that this broker is writing, which needs no read. */
  async #readFrom(slot: number): Promise<void> {
    await this.#turn;
    if (this.#image.slot < slot) await this.readToEnd(FIRST_READ_WINDOW);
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
    for (const record of batch.records) draft.apply(record);
    this.#verify(batch, draft, key);
    return draft;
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

  #inTurn<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#turn.then(work, work);
    this.#turn = result.catch(() => {});
    return result;
  }
}

/**
 * Gives an empty topic of a stopped cluster the past of a week, in objects of 64 MiB.
 *
 * The past grows in rounds, from the oldest object on. After each round the broker's own planner chooses what is paged out, and each step is
 * a slot of the metadata log that the broker's own code has checked. So the builder never holds a larger image than a broker does.
 *
 * The old objects are not stored: the stand-in for S3 makes one when it is read. Listings show neither them nor their pages.
 */
import { SystemClock } from "../../../src/base/system/system-clock.ts";
import { PAGE_WIDTH, planPageOuts } from "../../../src/maintenance/paging/page-plan.ts";
import { ImageDraft } from "../../../src/metadata/image-draft.ts";
import { findClusterId } from "../../../src/metadata/log/cluster-id.ts";
import { parseWriterKey } from "../../../src/metadata/log/keys.ts";
import { MetadataLog } from "../../../src/metadata/log/metadata-log.ts";
import { encodePage } from "../../../src/metadata/pages/page-format.ts";
import { describePage } from "../../../src/metadata/pages/page-members.ts";
import type { MetadataRecord } from "../../../src/metadata/records.ts";
import { loadAddon } from "../../../src/native/load-addon.ts";
import { MemoryStore } from "../../../src/objectstore/memory-store.ts";
import { ScopedStore } from "../../../src/objectstore/scoped-store.ts";
import { encodeCheckpoint } from "../../../src/partition/checkpoint-format.ts";
import { keyPrefixAt, mergedKey, pageKey } from "../../../src/storage/upload/object-keys.ts";
import { type FakeS3, rangeOf, type SeenRequest } from "../../support/fake-s3.ts";
import { RecordingLogger } from "../../unit/support/recording-telemetry.ts";
import { SeededRandom } from "../../unit/support/seeded-random.ts";
import { HollowObjects, type HollowRange, OBJECT_BYTES, RECORDS_PER_OBJECT } from "./hollow-object.ts";

export const WEEK_MS = 7 * 86_400_000;
const ROUNDS_PER_SNAPSHOT = 50;
/** No broker has this epoch, so nobody sweeps its keys. */
const EPOCH = 0;
const PAST_KEY = /\/(data\/0-.*)$/;

const { crc32c } = loadAddon();

export interface PastOptions {
  /** Of the cluster in the bucket, without a slash. */
  readonly prefix: string;
  /** It has all its partitions on one broker. */
  readonly topic: string;
  readonly terabytes: number;
  readonly onRound?: (done: number, objectCount: number) => void;
}

export class Past {
  readonly objectCount: number;
  readonly endMs = Date.now();
  readonly #log: MetadataLog;
  readonly #topicId: string;
  readonly #partitionCount: number;
  readonly #owner: { readonly nodeId: number; readonly walId: string; readonly term: number };
  readonly #hollow = new HollowObjects(crc32c);
  readonly #pages = new Map<string, Uint8Array>();

  private constructor(log: MetadataLog, { topic, terabytes }: PastOptions) {
    const { topicId, partitionCount } = log.image.getTopic(topic)!;
    const { ownerNodeId: nodeId, ownerWalId: walId, term } = log.image.getPartitionState(topicId, 0)!;
    this.objectCount = Math.ceil((terabytes * 1e12) / OBJECT_BYTES);
    this.#log = log;
    this.#topicId = topicId;
    this.#partitionCount = partitionCount;
    this.#owner = { nodeId, walId, term };
  }

  /** The caller passes the bucket's requests to `answer`. */
  static async add(s3: FakeS3, options: PastOptions): Promise<Past> {
    const [clock, random] = [new SystemClock(), new SeededRandom(1)];
    const memory = new MemoryStore(clock);
    for (const [key, bytes] of s3.objects) await memory.put(key, bytes);
    const bucket = new ScopedStore(memory, options.prefix);
    const { clusterId } = await findClusterId({ store: bucket, random, crc32c });
    const store = new ScopedStore(bucket, clusterId);
    const past = new Past(
      await MetadataLog.open(clusterId, false, { store, clock, random, logger: new RecordingLogger(), crc32c }),
      options,
    );
    await past.#grow(options.onRound);
    s3.objects.clear();
    for (let after: string | undefined, isDone = false; !isDone; isDone = after === undefined) {
      const page = await memory.list("", after);
      for (const { key } of page.objects) s3.objects.set(key, (await memory.get(key))!);
      after = page.next;
    }
    return past;
  }

  get pageCount(): number {
    return this.#pages.size;
  }

  get snapshotBytes(): number {
    return this.#log.snapshots.newestBytes;
  }

  getEndOffset(partition: number): number {
    return this.#log.image.getPartitionState(this.#topicId, partition)!.committedEndOffset;
  }

  /** Undefined: the request does not read an object of the past. */
  answer({ method, key, headers }: SeenRequest): Response | undefined {
    const own = method === "GET" ? PAST_KEY.exec(key)?.[1] : undefined;
    if (own === undefined) return undefined;
    return rangeOf(this.#pages.get(own) ?? this.#makeObject(parseWriterKey(own)!.count), headers.get("range"));
  }

  #makeObject(number: number): Uint8Array {
    const range = this.#describe(number);
    const { endOffset, term } = range;
    const state = { endOffset, leaderEpochs: [{ epoch: term, startOffset: 0 }], producers: [], aborted: [] };
    return this.#hollow.make(range, { bytes: encodeCheckpoint(state, crc32c), endOffset });
  }

  #describe(number: number): HollowRange {
    const baseOffset = Math.floor(number / this.#partitionCount) * RECORDS_PER_OBJECT;
    return {
      topicId: this.#topicId,
      partition: number % this.#partitionCount,
      term: this.#owner.term,
      baseOffset,
      endOffset: baseOffset + RECORDS_PER_OBJECT,
      maxTimestampMs: Math.floor(this.endMs - WEEK_MS * (1 - number / this.objectCount)),
    };
  }

  async #grow(onRound: PastOptions["onRound"]): Promise<void> {
    const { nodeId, walId } = this.#owner;
    for (let [done, round] = [0, 1]; done < this.objectCount; round++) {
      const end = Math.min(this.objectCount, done + PAGE_WIDTH * this.#partitionCount);
      const records: MetadataRecord[] = [];
      for (; done < end; done++) {
        const ranges = [{ ...this.#describe(done), sizeBytes: OBJECT_BYTES, hasCheckpoint: done + this.#partitionCount >= end }];
        const objectKey = mergedKey(makeKey("old", done));
        records.push({ type: "object-committed", objectKey, sizeBytes: OBJECT_BYTES, nodeId, walId, walCommitted: undefined, ranges });
      }
      await this.#commit(records);
      for (let pages = this.#writePages(); pages.length > 0; pages = this.#writePages()) await this.#commit(pages);
      // A snapshot deletes old slots.
      if (round % ROUNDS_PER_SNAPSHOT === 0 || done === this.objectCount) await this.#log.takeSnapshot();
      onRound?.(done, this.objectCount);
    }
  }

  #writePages(): readonly MetadataRecord[] {
    const { nodeId, walId } = this.#owner;
    const topicId = this.#topicId;
    return Array.from({ length: this.#partitionCount }).flatMap((_, partition) =>
      planPageOuts(this.#log.image, { topicId, partition }, { width: PAGE_WIDTH }).map((run): MetadataRecord => {
        const [objectKey, bytes] = [pageKey(makeKey("list", this.#pages.size)), encodePage(run, crc32c)];
        this.#pages.set(objectKey, bytes);
        const page = { objectKey, sizeBytes: bytes.length, nodeId, walId, note: describePage(run) };
        return {
          type: "ranges-paged",
          ...page,
          topicIds: [topicId],
          partition,
          baseOffset: run[0]!.baseOffset,
          endOffset: run.at(-1)!.endOffset,
        };
      }),
    );
  }

  async #commit(records: readonly MetadataRecord[]): Promise<void> {
    const { image } = this.#log;
    const draft = new ImageDraft(image);
    for (const record of records) draft.apply(record);
    const outcome = await this.#log.propose({ draft, records, nodeId: image.controllerNodeId }, new AbortController().signal);
    if (outcome !== "won") throw new Error("another process has written to the metadata log");
  }
}

/** As long as a broker's key. */
function makeKey(kind: string, count: number): string {
  return `${keyPrefixAt(EPOCH, kind.padEnd(8, "x"), count)}-${Bun.hash.xxHash64(`${count}`).toString(16).padStart(16, "0")}`;
}

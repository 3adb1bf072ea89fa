/**
 * Gives an empty topic of a stopped cluster the past of a week, in objects of 64 MiB.
 *
 * Every partition gets the pages that the broker's own planner has made of one (`log-shape.ts`), with objects of its own. They enter the
 * image as in the repair of a page, because committing nine million objects one by one takes too long.
 *
 * Old objects and pages are not stored: the stand-in for S3 makes one when it is read. Listings do not show them.
 */
import { SystemClock } from "../../../src/base/system/system-clock.ts";
import { ImageDraft } from "../../../src/metadata/image-draft.ts";
import { findClusterId } from "../../../src/metadata/log/cluster-id.ts";
import { parseWriterKey } from "../../../src/metadata/log/keys.ts";
import { MetadataLog } from "../../../src/metadata/log/metadata-log.ts";
import { encodePage } from "../../../src/metadata/pages/page-format.ts";
import { describePage } from "../../../src/metadata/pages/page-members.ts";
import type { RangeEntry, SegmentObject } from "../../../src/metadata/range-run.ts";
import type { MetadataRecord } from "../../../src/metadata/records.ts";
import { loadAddon } from "../../../src/native/load-addon.ts";
import { MemoryStore } from "../../../src/objectstore/memory-store.ts";
import { ScopedStore } from "../../../src/objectstore/scoped-store.ts";
import { isPageKey, keyPrefixAt, mergedKey, pageKey } from "../../../src/storage/upload/object-keys.ts";
import { type FakeS3, rangeOf, type SeenRequest } from "../../support/fake-s3.ts";
import { encodePlain } from "../../unit/support/checkpoints.ts";
import { RecordingLogger } from "../../unit/support/recording-telemetry.ts";
import { SeededRandom } from "../../unit/support/seeded-random.ts";
import { HollowObjects, type HollowRange, OBJECT_BYTES, RECORDS_PER_OBJECT } from "./hollow-object.ts";
import { findLogShape, type LogShape, toPagedRecord } from "./log-shape.ts";

export const WEEK_MS = 7 * 86_400_000;
/** The numbers of old objects begin here, where the log never comes. */
const FIRST_NUMBER = 2 ** 27;
/** About. Nothing reads a page by its size. */
const MEMBER_BYTES = 130;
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
  readonly onPartition?: (done: number) => void;
  /** As in `HollowObjects`. Default false. */
  readonly hasDirectories?: boolean;
}

export class Past {
  readonly objectCount: number;
  readonly endMs = Date.now();
  readonly #log: MetadataLog;
  readonly #topicId: string;
  readonly #partitionCount: number;
  readonly #owner: { readonly nodeId: number; readonly walId: string; readonly leaderEpoch: number };
  readonly #hollow = new HollowObjects(crc32c);
  readonly #shape: LogShape;
  /** The one that `#hollow` has made last. */
  #made: { readonly number: number; readonly bytes: Uint8Array } | undefined;
  /** By number. */
  readonly #pages = new Map<number, SegmentObject>();

  private constructor(log: MetadataLog, { topic, terabytes, hasDirectories = false }: PastOptions) {
    const { topicId, partitionCount } = log.image.getTopic(topic)!;
    const { ownerNodeId: nodeId, ownerWalId: walId, leaderEpoch } = log.image.getPartitionState(topicId, 0)!;
    this.objectCount = Math.ceil((terabytes * 1e12) / OBJECT_BYTES / partitionCount) * partitionCount;
    this.#log = log;
    this.#hollow.hasDirectories = hasDirectories;
    this.#topicId = topicId;
    this.#partitionCount = partitionCount;
    this.#owner = { nodeId, walId, leaderEpoch };
    const commit = (index: number): MetadataRecord => this.#toCommit(`object-${index}`, this.#describe(index * partitionCount), true);
    this.#shape = findLogShape(log.image, { topicId, partition: 0 }, this.objectCount / partitionCount, commit);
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
    await past.#commit(options.onPartition);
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

  /** `sizeBytes`: as the image or its page has it. Undefined: the key is not one of the past. */
  find(key: string): { readonly number: number; readonly partition: number; readonly sizeBytes: number } | undefined {
    const own = PAST_KEY.exec(key)?.[1];
    const { count, walPart } = parseWriterKey(own ?? "") ?? {};
    if (count === undefined || !/^(?:old|list)x+$/.test(walPart!)) return undefined;
    const sizeBytes = isPageKey(own!) ? this.#pages.get(FIRST_NUMBER + count)!.sizeBytes : OBJECT_BYTES;
    return { number: count, partition: count % this.#partitionCount, sizeBytes };
  }

  /** Undefined: the request does not read an object of the past. */
  answer({ method, key, headers }: SeenRequest): Response | undefined {
    const own = method === "GET" ? PAST_KEY.exec(key)?.[1] : undefined;
    if (own === undefined) return undefined;
    const { count } = parseWriterKey(own)!;
    return rangeOf(isPageKey(own) ? encodePage(this.#listMembers(count), crc32c) : this.#makeObject(count), headers.get("range"));
  }

  #makeObject(number: number): Uint8Array {
    if (this.#made?.number === number) return this.#made.bytes;
    const range = this.#describe(number);
    const { endOffset, leaderEpoch } = range;
    const state = { endOffset, leaderEpochs: [{ epoch: leaderEpoch, startOffset: 0 }], producers: [], aborted: [] };
    this.#made = { number, bytes: this.#hollow.make(range, { bytes: encodePlain(state, crc32c), endOffset }) };
    return this.#made.bytes;
  }

  #describe(number: number): HollowRange {
    const baseOffset = Math.floor(number / this.#partitionCount) * RECORDS_PER_OBJECT;
    return {
      topicId: this.#topicId,
      partition: number % this.#partitionCount,
      leaderEpoch: this.#owner.leaderEpoch,
      baseOffset,
      endOffset: baseOffset + RECORDS_PER_OBJECT,
      maxTimestampMs: Math.floor(this.endMs - WEEK_MS * (1 - number / this.objectCount)),
    };
  }

  /** The range of the shape in that partition. */
  #place(range: RangeEntry, partition: number): RangeEntry {
    const count = (range.object.number - this.#shape.firstNumber) * this.#partitionCount + partition;
    const { nodeId, walId, sizeBytes } = range.object;
    const number = FIRST_NUMBER + count;
    if (range.object.page === undefined) {
      const key = mergedKey(makeKey("old", (range.baseOffset / RECORDS_PER_OBJECT) * this.#partitionCount + partition));
      return { ...range, object: { number, key, sizeBytes, nodeId, walId } };
    }
    const object = this.#pages.getOrInsertComputed(number, () => {
      const members = this.#listMembers(count);
      const key = pageKey(makeKey("list", count));
      return { number, key, sizeBytes: members.length * MEMBER_BYTES, nodeId, walId, page: describePage(members) };
    });
    return { ...range, object };
  }

  #listMembers(count: number): readonly RangeEntry[] {
    const members = this.#shape.members.get(this.#shape.firstNumber + Math.floor(count / this.#partitionCount))!;
    return members.map((member) => this.#place(member, count % this.#partitionCount));
  }

  #toCommit(objectKey: string, range: HollowRange, hasCheckpoint: boolean): MetadataRecord {
    const { nodeId, walId } = this.#owner;
    const ranges = [{ ...range, sizeBytes: OBJECT_BYTES, hasCheckpoint }];
    return { type: "object-committed", objectKey, sizeBytes: OBJECT_BYTES, nodeId, walId, walCommitted: undefined, ranges };
  }

  async #commit(onPartition: PastOptions["onPartition"]): Promise<void> {
    const { image } = this.#log;
    const topicId = this.#topicId;
    const draft = new ImageDraft(image);
    const records: MetadataRecord[] = [];
    const add = (record: MetadataRecord): void => {
      draft.apply(record);
      records.push(record);
    };
    for (let partition = 0; partition < this.#partitionCount && this.objectCount > 0; partition++) {
      const members = this.#shape.ranges.map((range) => this.#place(range, partition));
      const { key } = members.pop()!.object;
      const newest = this.#describe(this.objectCount - this.#partitionCount + partition);
      if (members.length > 0) {
        add(this.#toCommit("stand-in", { ...newest, baseOffset: 0, endOffset: newest.baseOffset }, false));
        add(toPagedRecord({ topicId, partition }, "lost", [...draft.getTopic(topicId)!.partitions[partition]!.ranges]));
        add({ type: "page-repaired", objectKey: "lost", topicIds: [topicId], partition, baseOffset: 0, members });
        add({ type: "objects-removed", objectKeys: ["lost"] });
      }
      add(this.#toCommit(key, newest, true));
      onPartition?.(partition + 1);
    }
    const outcome = await this.#log.propose({ draft, records, nodeId: image.controllerNodeId }, new AbortController().signal);
    if (outcome !== "won") throw new Error("another process has written to the metadata log");
    await this.#log.takeSnapshot();
  }
}

/** As long as a broker's key. */
function makeKey(kind: string, count: number): string {
  return `${keyPrefixAt(EPOCH, kind.padEnd(8, "x"), count)}-${Bun.hash.xxHash64(`${count}`).toString(16).padStart(16, "0")}`;
}

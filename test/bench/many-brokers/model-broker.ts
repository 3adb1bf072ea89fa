/** What one broker asks of the controller, without records and objects: it uploads, merges, pages out, and applies retention. */
import type { Change, Request } from "../../../src/controller/changes.ts";
import type { ClusterImage } from "../../../src/metadata/image.ts";
import { isBelowSettled } from "../../../src/metadata/maps/settled-counts.ts";
import { depthOf, hashMembers, type PageMember } from "../../../src/metadata/pages/page-members.ts";
import type { RangeEntry } from "../../../src/metadata/range-run.ts";
import type { CommitRange } from "../../../src/storage/ports.ts";
import type { StreamId } from "../../../src/storage/types.ts";
import { isMergedKey, keyPrefixAt, mergedKey, pageKey, toWalPart } from "../../../src/storage/upload/object-keys.ts";
import { findPagedRun, OBJECT_BYTES, type Plan, RECORD_BYTES, START_MS } from "./plan.ts";

/** Merging reads and writes seven times the rate of uploads at most. */
const MERGE_SPEED = 3.5;
const RETENTION_MS = 300_000;
const SETTLE_MS = 5_000;
const PAGE_MEMBER_BYTES = 110;

export type Commit = Extract<Change, { kind: "commit-object" }>;

/** Its epoch is its node id. */
export class ModelBroker {
  readonly nodeId: number;
  readonly walId: string;
  readonly streams: StreamId[] = [];
  /** By key: the lists of the pages that retention will reach. */
  readonly pages = new Map<string, readonly PageMember[]>();
  /** Where the next cut of each stream begins. */
  readonly endOffsets: number[] = [];
  readonly #plan: Plan;
  readonly #uploads: Commit[] = [];
  /** Streams that may have something to page out or in, once their newest object is below the settled count. */
  readonly #changed: { readonly stream: StreamId; readonly keyCount: number }[] = [];
  #keyCount = 0;
  #settledCount = 0;
  /** Keys that were made before the last report are committed at the next one. */
  #reportedKeyCount = 0;
  #nextSettleMs: number;
  #sequence = 0;
  #lsn = 0;
  #nextCutMs: number;
  #nextRetentionMs: number;
  #passMs: number;
  #mergedCount: number;

  /** The brokers are spread evenly over each period. */
  constructor(nodeId: number, plan: Plan) {
    const phase = (nodeId - 0.5) / plan.brokerCount;
    this.nodeId = nodeId;
    this.walId = Buffer.alloc(16, nodeId).toString("base64url");
    this.#plan = plan;
    this.#passMs = START_MS - phase * plan.mergeMs;
    this.#mergedCount = Math.min(plan.partitionsPerBroker, Math.floor((START_MS - this.#passMs) / this.#streamMs));
    this.#nextCutMs = this.#passMs - plan.mergeMs + (((nodeId * 37) % 100) / 100) * plan.cutMs;
    this.#nextSettleMs = START_MS + phase * SETTLE_MS;
    this.#nextRetentionMs = plan.hasRetention ? START_MS + phase * RETENTION_MS : Number.POSITIVE_INFINITY;
  }

  makeKey(): string {
    const count = ++this.#keyCount;
    const nonce = Bun.hash.xxHash64(`${this.nodeId}-${count}`).toString(16).padStart(16, "0");
    return `${keyPrefixAt(this.nodeId, toWalPart(this.walId), count)}-${nonce}`;
  }

  /** The uploads before the measured time, without the ranges that are merged by then. */
  takeEarlierUploads(): Commit[] {
    this.#cut(START_MS, (at) => at >= this.#mergedCount || this.#nextCutMs > this.#passMs);
    return this.#uploads.splice(0);
  }

  /** A broker has one request in flight, and commits one upload at a time. */
  makeRequest(nowMs: number, image: ClusterImage, more: readonly Change[]): Request | undefined {
    this.#cut(nowMs);
    const changes = [...this.#uploads.splice(0, 1), ...more];
    const dueCount = this.#changed.slice(0, 8).filter(({ keyCount }) => keyCount < this.#settledCount).length;
    for (const stream of new Set(this.#changed.splice(0, dueCount).map((each) => each.stream))) {
      changes.push(...this.#page(stream, image));
    }
    changes.push(...this.#merge(nowMs, image));
    if (nowMs >= this.#nextRetentionMs) changes.push(this.#retain(image));
    if (changes.length === 0) return undefined;
    if (nowMs >= this.#nextSettleMs) {
      [this.#settledCount, this.#reportedKeyCount, this.#nextSettleMs] = [this.#reportedKeyCount, this.#keyCount, nowMs + SETTLE_MS];
      changes.push({ kind: "settle", count: this.#settledCount });
    }
    return { kind: "changes", nodeId: this.nodeId, brokerEpoch: this.nodeId, sequence: ++this.#sequence, changes };
  }

  /** Between the merges of two streams in one pass. */
  get #streamMs(): number {
    return this.#plan.mergeMs / MERGE_SPEED / this.#plan.partitionsPerBroker;
  }

  *#merge(nowMs: number, image: ClusterImage): Generator<Change> {
    if (this.#mergedCount === this.streams.length) [this.#mergedCount, this.#passMs] = [0, this.#passMs + this.#plan.mergeMs];
    while (this.#mergedCount < this.streams.length && this.#passMs + this.#mergedCount * this.#streamMs <= nowMs) {
      const stream = this.streams[this.#mergedCount++]!;
      const inputs = listRanges(image, stream).filter((range) => !isLarge(range) && range.maxTimestampMs <= this.#passMs);
      yield this.#replace(stream, inputs, nowMs);
      this.#noteChanged(stream);
    }
  }

  #noteChanged(stream: StreamId): void {
    this.#changed.push({ stream, keyCount: this.#keyCount });
  }

  #cut(nowMs: number, isIncluded = (_at: number) => true): void {
    const { cutMs, partitionBytesPerSecond } = this.#plan;
    const sizeBytes = Math.round((partitionBytesPerSecond * cutMs) / 1000);
    const isOneObject = sizeBytes * this.streams.length <= 2 * OBJECT_BYTES;
    const perObject = isOneObject ? this.streams.length : Math.floor(OBJECT_BYTES / sizeBytes);
    for (; this.#nextCutMs <= nowMs; this.#nextCutMs += cutMs) {
      const ranges = this.streams.map((stream, at): CommitRange | undefined => {
        if (!isIncluded(at)) return undefined;
        const baseOffset = this.endOffsets[at]!;
        const endOffset = baseOffset + Math.ceil(sizeBytes / RECORD_BYTES);
        this.endOffsets[at] = endOffset;
        return {
          stream,
          leaderEpoch: 0,
          baseOffset,
          endOffset,
          maxTimestampMs: Math.floor(this.#nextCutMs),
          sizeBytes,
          hasCheckpoint: true,
        };
      });
      for (let at = 0; at < ranges.length; at += perObject) {
        const part = ranges.slice(at, at + perObject).filter((range) => range !== undefined);
        if (part.length === 0) continue;
        const object = { objectKey: this.makeKey(), sizeBytes: part.length * sizeBytes, walId: this.walId };
        const walCommitted = { lsn: ++this.#lsn, predecessorChecksum: 0, walEpoch: 0 };
        this.#uploads.push({ kind: "commit-object", ...object, walCommitted, ranges: part });
      }
    }
  }

  #replace(stream: StreamId, inputs: readonly RangeEntry[], nowMs: number): Change {
    const { endOffset, maxTimestampMs } = inputs.at(-1)!;
    const sizeBytes = inputs.reduce((sum, range) => sum + range.sizeBytes, 0);
    const objectKeys = inputs.map(({ object }) => object.key);
    const range = { baseOffset: inputs[0]!.baseOffset, endOffset, maxTimestampMs, sizeBytes };
    const replacements = [{ stream, ...range, objectKeys, checkpointKey: undefined }];
    const objectKey = mergedKey(this.makeKey());
    return { kind: "replace-ranges", objectKey, sizeBytes, walId: this.walId, replacedAtMs: Math.floor(nowMs), replacements };
  }

  #page(stream: StreamId, image: ClusterImage): Change[] {
    const ranges = listRanges(image, stream);
    const first = ranges[0]!.object;
    if (first.page !== undefined) {
      const members = this.pages.get(first.key);
      if (members === undefined) throw new Error("the model has pages for one pass of retention only");
      this.#noteChanged(stream);
      return [{ kind: "page-in", objectKey: first.key, stream, members }];
    }
    const depths = ranges.filter(isLarge).map(({ object }) => depthOf(object));
    const at = findPagedRun(depths, this.#plan);
    if (at < 0) return [];
    const run = ranges.slice(at, at + this.#plan.pageRanges);
    if (!run.every(({ object }) => isBelowSettled(image, object.key))) return [];
    const page = { objectKey: pageKey(this.makeKey()), sizeBytes: PAGE_MEMBER_BYTES * run.length, hash: hashMembers(run) };
    this.#noteChanged(stream);
    return [{ kind: "page-out", ...page, stream, baseOffset: run[0]!.baseOffset, endOffset: run.at(-1)!.endOffset }];
  }

  /** Each partition loses its first range. */
  #retain(image: ClusterImage): Change {
    this.#nextRetentionMs += RETENTION_MS;
    for (const stream of this.streams) this.#noteChanged(stream);
    const starts = this.streams.map(({ topicId, partition }) => {
      const offset = image.getPartitionState(topicId, partition)!.ranges.get(0).endOffset;
      return { topicId, partition, leaderEpoch: 0, offset, releaseBelow: 0 };
    });
    return { kind: "advance-log-starts", starts };
  }
}

function listRanges(image: ClusterImage, { topicId, partition }: StreamId): RangeEntry[] {
  return [...image.getTopicOrHidden(topicId)!.partitions[partition]!.ranges];
}

function isLarge({ object }: RangeEntry): boolean {
  return object.page !== undefined || isMergedKey(object.key);
}

/** The controller's decisions without a log or a store: each call is one slot. A follower applies the stored form of every record. */
import { expect } from "bun:test";
import type { Change, ChangeOutcome } from "../../../../src/controller/changes.ts";
import { Evaluation } from "../../../../src/controller/evaluate.ts";
import { register } from "../../../../src/controller/registration.ts";
import { ByteReader, ByteWriter } from "../../../../src/metadata/byte-codec.ts";
import { NEWEST_FORMAT } from "../../../../src/metadata/cluster-format.ts";
import type { TopicFork } from "../../../../src/metadata/cluster-metadata.ts";
import type { PartitionState } from "../../../../src/metadata/entities.ts";
import { ClusterImage, emptyParts } from "../../../../src/metadata/image.ts";
import { ImageDraft } from "../../../../src/metadata/image-draft.ts";
import { ImageLoader } from "../../../../src/metadata/log/image-loader.ts";
import { parseWriterKey } from "../../../../src/metadata/log/keys.ts";
import { decodeChunk, encodeChunks } from "../../../../src/metadata/log/snapshot-format.ts";
import { hashMembers, type PageMember } from "../../../../src/metadata/pages/page-members.ts";
import type { RangeEntry } from "../../../../src/metadata/range-run.ts";
import { readRecord, writeRecord } from "../../../../src/metadata/records.ts";
import { type MakeObjectKey, makeObjectKeys } from "../../../../src/storage/upload/object-keys.ts";
import { CLUSTER_ID, uuid } from "../../metadata/metadata-harness.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { tableCrc32c } from "../../support/table-crc32c.ts";
import { commitRange, LISTENERS, MEMBER, objectCommit } from "../cluster-harness.ts";

export const countOf = (key: string): number => parseWriterKey(key)!.count;

export class JudgedCluster {
  image = new ClusterImage(emptyParts(CLUSTER_ID));
  #followed = this.image;
  readonly #random = new SeededRandom(1);
  readonly #keyMakers = new Map<number, MakeObjectKey>();
  #serial = 0;

  constructor(nodeIds = [1]) {
    this.decide((evaluation) => evaluation.add({ type: "cluster-format", level: NEWEST_FORMAT }));
    this.register(...nodeIds);
  }

  decide<Result>(judge: (evaluation: Evaluation) => Result): Result {
    const evaluation = new Evaluation(new ImageDraft(this.image), true, () => true);
    const result = judge(evaluation);
    this.image = evaluation.draft.done();
    const follower = new ImageDraft(this.#followed);
    for (const record of evaluation.records) {
      const writer = new ByteWriter(256);
      writeRecord(writer, record);
      follower.apply(readRecord(new ByteReader(writer.finish())));
    }
    this.#followed = follower.done();
    expect(this.#followed.hash).toBe(this.image.hash);
    return result;
  }

  /** Both go on from a snapshot. Loading it computes the hash anew, and compares it. */
  reload(): void {
    const loader = new ImageLoader(CLUSTER_ID);
    for (const chunk of encodeChunks(this.image, tableCrc32c)) {
      if (chunk !== undefined) decodeChunk(chunk, "chunk", tableCrc32c, (kind, reader) => loader.add(kind, reader));
    }
    this.#followed = this.image;
    this.image = loader.finish(this.image.slot, this.image.hash);
  }

  /** In one slot. Answers their epoch. */
  register(...nodeIds: number[]): number {
    this.decide((evaluation) => {
      for (const nodeId of nodeIds) {
        const walId = `wal-${nodeId}`;
        const member = { ...MEMBER, formatLevel: NEWEST_FORMAT };
        const registration = { nodeId, incarnation: this.makeId(), walId, rack: undefined, listeners: LISTENERS, member };
        expect(register(evaluation, { kind: "register", registration }).kind).toBe("registered");
        this.#keyMakers.set(nodeId, makeObjectKeys(evaluation.draft.slot, walId, this.#random));
      }
    });
    return this.image.slot;
  }

  ask(change: Change, nodeId = 1): ChangeOutcome {
    return this.decide((evaluation) => evaluation.evaluateAll([change], evaluation.draft.getBroker(nodeId)!)[0]!);
  }

  makeId(): string {
    return uuid(++this.#serial);
  }

  makeKey(nodeId = 1): string {
    return this.#keyMakers.get(nodeId)!();
  }

  /** All keys that were made so far. */
  settle(nodeId = 1): void {
    this.ask({ kind: "settle", count: countOf(this.makeKey(nodeId)) }, nodeId);
  }

  getLog(topicId: string): PartitionState {
    return this.image.getTopicOrHidden(topicId)!.partitions[0]!;
  }

  getRanges(topicId: string): readonly RangeEntry[] {
    return [...this.getLog(topicId).ranges];
  }

  /** It belongs to the asker. Undefined: the fork is refused. */
  create(fork?: TopicFork, nodeId = 1): string | undefined {
    const topicId = this.makeId();
    const topic = { name: topicId, partitionCount: 1, replicationFactor: 1, configs: new Map(), ...(fork && { fork }) };
    this.ask({ kind: "create-topic", topicId, topic }, nodeId);
    return this.image.getTopicById(topicId)?.topicId;
  }

  /** Two offsets for each topic. */
  commit(objectKey: string, topicIds: readonly string[], hasCheckpoint = false, nodeId = 1): ChangeOutcome {
    const ranges = topicIds.map((topicId) => {
      const { committedEndOffset: end, leaderEpoch } = this.getLog(topicId);
      return commitRange(topicId, 0, end, end + 2, { leaderEpoch, hasCheckpoint });
    });
    const { walId, walCommitted } = objectCommit(objectKey, 1, ranges, `wal-${nodeId}`);
    return this.ask({ kind: "commit-object", objectKey, sizeBytes: 1_000, walId, walCommitted, ranges }, nodeId);
  }

  replace(objectKey: string, topicId: string, run: readonly RangeEntry[], isCompaction = false, nodeId = 1): ChangeOutcome {
    const objectKeys = run.map(({ object }) => object.key);
    const replacement = { ...commitRange(topicId, 0, run[0]!.baseOffset, run.at(-1)!.endOffset), objectKeys, checkpointKey: undefined };
    const cleaning = isCompaction ? { policy: undefined, endOffset: undefined, forkLimit: 0 } : undefined;
    const written = { objectKey, sizeBytes: 1_000, walId: `wal-${nodeId}` };
    return this.ask({ kind: "replace-ranges", ...written, replacedAtMs: 5, replacements: [replacement], cleaning }, nodeId);
  }

  trim(topicId: string, offset: number, releaseBelow = offset): void {
    const { leaderEpoch, ownerNodeId } = this.getLog(topicId);
    this.ask({ kind: "advance-log-starts", starts: [{ topicId, partition: 0, leaderEpoch, offset, releaseBelow }] }, ownerNodeId);
  }

  /** Without a topic, the members are objects without references. */
  pageOut(objectKey: string, topicId: string | undefined, members: readonly PageMember[], nodeId = 1): ChangeOutcome {
    const page = { objectKey, sizeBytes: 100, hash: hashMembers(members) };
    if (topicId === undefined)
      return this.ask({ kind: "page-replaced", ...page, memberKeys: members.map(({ object }) => object.key) }, nodeId);
    const run = { stream: { topicId, partition: 0 }, baseOffset: members[0]!.baseOffset, endOffset: members.at(-1)!.endOffset };
    return this.ask({ kind: "page-out", ...page, ...run }, nodeId);
  }

  pageIn(objectKey: string, topicId: string | undefined, members: readonly PageMember[]): ChangeOutcome {
    return this.ask({ kind: "page-in", objectKey, stream: topicId === undefined ? undefined : { topicId, partition: 0 }, members });
  }
}

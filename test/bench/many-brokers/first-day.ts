/** The image after the first day, made directly from the counts of `listShapes`. The uploads that wait for their merge are real records. */
import { Evaluation } from "../../../src/controller/evaluate.ts";
import { NEWEST_FORMAT } from "../../../src/metadata/cluster-format.ts";
import { ObjectEdits } from "../../../src/metadata/edits/object-edits.ts";
import { TopicMap } from "../../../src/metadata/edits/topic-map.ts";
import { ENTITY } from "../../../src/metadata/entities.ts";
import { ClusterImage, emptyParts } from "../../../src/metadata/image.ts";
import { ImageDraft } from "../../../src/metadata/image-draft.ts";
import { ImageHash } from "../../../src/metadata/image-hash.ts";
import { settledCountRecord } from "../../../src/metadata/maps/settled-counts.ts";
import { describePage } from "../../../src/metadata/pages/page-members.ts";
import { type PageNote, type RangeEntry, RangeRun, type SegmentObject } from "../../../src/metadata/range-run.ts";
import { mergedKey, pageKey } from "../../../src/storage/upload/object-keys.ts";
import { CLUSTER_ID, INCARNATION, uuid } from "../../unit/metadata/metadata-harness.ts";
import type { ModelBroker } from "./model-broker.ts";
import { REPLACED_PER_PAGE } from "./model-collector.ts";
import { DAY_MS, listShapes, OBJECT_BYTES, type Plan, RECORD_BYTES, START_MS } from "./plan.ts";

const SHAPE_COUNT = 128;

export function makeFirstDay(plan: Plan, brokers: readonly ModelBroker[]): ClusterImage {
  let image = new OldRanges(plan, makeCluster(plan, brokers)).addTo(brokers);
  for (const broker of brokers) {
    const evaluation = new Evaluation(new ImageDraft(image), true, () => false);
    evaluation.evaluateAll(broker.takeEarlierUploads(), image.getBroker(broker.nodeId)!);
    image = evaluation.draft.done();
  }
  return image;
}

/** Each topic is spread over all brokers. */
function makeCluster({ brokerCount, partitionsPerBroker, topicCount }: Plan, brokers: readonly ModelBroker[]): ClusterImage {
  let draft = new ImageDraft(new ClusterImage(emptyParts(CLUSTER_ID)));
  draft.apply({ type: "controller-elected", nodeId: 1, epoch: 1, incarnation: INCARNATION });
  draft.apply({ type: "cluster-format", level: NEWEST_FORMAT });
  for (const { nodeId, walId } of brokers) {
    const listeners = [{ name: "PLAINTEXT", host: `broker-${nodeId}`, port: 9092, securityProtocol: "PLAINTEXT" }];
    draft.apply({ type: "broker-registered", nodeId, incarnation: INCARNATION, walId, rack: undefined, listeners });
    const process = { formatLevel: NEWEST_FORMAT, machineId: `machine-${nodeId}`, walPlace: "memory:", processId: 1, processStart: "" };
    const member = { ...process, peerHost: `broker-${nodeId}`, peerPort: 9192, fingerprint: "f".repeat(64) };
    draft.apply({ type: "broker-member", nodeId, brokerEpoch: draft.slot, member });
    draft.apply(settledCountRecord(draft, { brokerEpoch: draft.slot, walId }, 0));
    draft = new ImageDraft(draft.done());
  }
  const partitionCount = (brokerCount * partitionsPerBroker) / topicCount;
  for (let topic = 0; topic < topicCount; topic++) {
    const topicId = uuid(topic);
    const placements = Array.from({ length: partitionCount }, (_, partition) => {
      const { nodeId, walId, streams } = brokers[(topic * partitionCount + partition) % brokerCount]!;
      streams.push({ topicId, partition });
      return { nodeId, walId, count: 1 };
    });
    draft.apply({
      type: "topic-created",
      topicId,
      name: `t${topic}`,
      replicationFactor: 1,
      isInternal: false,
      configs: new Map(),
      placements,
    });
  }
  return draft.done();
}

class OldRanges {
  readonly #plan: Plan;
  readonly #base: ClusterImage;
  readonly #rangeBytes: number;
  #objectCount = 0;

  constructor(plan: Plan, base: ClusterImage) {
    this.#plan = plan;
    this.#base = base;
    this.#rangeBytes = Math.round((plan.partitionBytesPerSecond * plan.mergeMs) / 1000);
  }

  addTo(brokers: readonly ModelBroker[]): ClusterImage {
    const { parts } = this.#base;
    const hash = new ImageHash(parts.hash);
    const [topics, objects] = [new TopicMap(parts, hash), new ObjectEdits(parts, hash)];
    const shapes = listShapes(this.#plan, SHAPE_COUNT);
    for (const broker of brokers) {
      for (const [at, { topicId, partition }] of broker.streams.entries()) {
        let ranges = RangeRun.EMPTY;
        let endOffset = 0;
        for (const depth of shapes[(at + broker.nodeId) % SHAPE_COUNT]!) {
          const range = this.#makeRange(broker, endOffset, depth, ranges.count === 1);
          objects.add(range.object);
          objects.refer(range.object, 1);
          ranges = ranges.append(range);
          endOffset = range.endOffset;
        }
        topics.setPartition(topicId, partition, { ...topics.requirePartition(topicId, partition), ranges, committedEndOffset: endOffset });
        topics.rehashRanges(topicId, partition, [], ranges);
        broker.endOffsets.push(endOffset);
      }
    }
    const { brokerCount, partitionsPerBroker, partitionBytesPerSecond } = this.#plan;
    const uploadCount = (brokerCount * partitionsPerBroker * partitionBytesPerSecond * DAY_MS) / 1000 / OBJECT_BYTES;
    for (let replaced = 0; replaced < uploadCount; replaced += REPLACED_PER_PAGE) {
      const page = this.#makeObject(brokers[0]!, this.#makeNote(1));
      objects.add(page);
      objects.release(page, 0, START_MS - Math.floor((DAY_MS * replaced) / uploadCount));
    }
    const counters = { ...parts.counters, nextObjectNumber: this.#objectCount };
    hash.replace(ENTITY.counters, undefined, counters);
    return new ClusterImage({ ...parts, ...topics.done(), ...objects.done(), counters, hash: hash.value });
  }

  /** Only a page that retention reaches next has a list. */
  #makeRange(broker: ModelBroker, baseOffset: number, depth: number, isNext: boolean): RangeEntry {
    const { pageRanges } = this.#plan;
    const recordCount = Math.ceil(this.#rangeBytes / RECORD_BYTES) * pageRanges ** depth;
    const makeMember = (at: number): RangeEntry =>
      this.#makeRange(broker, baseOffset + (at * recordCount) / pageRanges, depth - 1, at === 0);
    const members = depth > 0 && isNext ? Array.from({ length: pageRanges }, (_, at) => makeMember(at)) : undefined;
    const object = this.#makeObject(
      broker,
      depth === 0 ? undefined : members === undefined ? this.#makeNote(depth) : describePage(members),
    );
    if (members !== undefined) broker.pages.set(object.key, members);
    const sizeBytes = this.#rangeBytes * pageRanges ** depth;
    return { baseOffset, endOffset: baseOffset + recordCount, maxTimestampMs: START_MS - DAY_MS, sizeBytes, object };
  }

  #makeObject(broker: ModelBroker, page: PageNote | undefined): SegmentObject {
    const { nodeId, walId } = broker;
    const number = this.#objectCount++;
    if (page === undefined) return { number, key: mergedKey(broker.makeKey()), sizeBytes: this.#rangeBytes, nodeId, walId };
    return { number, key: pageKey(broker.makeKey()), sizeBytes: 3_500, nodeId, walId, page };
  }

  #makeNote(depth: number): PageNote {
    const objectCount = this.#plan.pageRanges ** depth;
    const hash = Bun.hash.xxHash64(String(this.#objectCount)).toString(16).padStart(16, "0");
    return { depth, hash, objectCount, storedBytes: objectCount * this.#rangeBytes, hasYielded: false };
  }
}

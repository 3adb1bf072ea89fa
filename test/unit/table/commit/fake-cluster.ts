/** The metadata log of a few brokers: real images, which a test changes and each broker sees after a delay of its own. */
import type { ConfigChange, ConfigOutcome } from "../../../../src/metadata/cluster-metadata.ts";
import type { BrokerState, PartitionState, TopicState } from "../../../../src/metadata/entities.ts";
import { ClusterImage, type ImageParts } from "../../../../src/metadata/image.ts";
import { TABLE_BINDINGS } from "../../../../src/metadata/maps/table-bindings.ts";
import { changeResource } from "../../../../src/metadata/resource-configs.ts";
import type { SimProcess } from "../../../sim/world/process.ts";
import { makeImage } from "../../support/make-image.ts";

const OBJECT = { number: 0, key: "", sizeBytes: 0, nodeId: 1, walId: "" };

export class FakeCluster {
  image: ClusterImage;
  readonly views = new Set<MetadataView>();

  constructor(nodeIds: readonly number[]) {
    this.image = makeImage({ brokers: nodeIds.map((nodeId) => ({ nodeId })) });
  }

  createTopic(name: string, owners: readonly number[], configs: Record<string, string>, topicId = name): void {
    const made = makeImage({ brokers: [], topics: { [name]: owners }, topicConfigs: { [name]: configs } });
    this.#setTopic(topicId, { ...made.getTopicOrHidden(name)!, topicId });
  }

  deleteTopic(topicId: string): void {
    this.#setTopic(topicId, undefined);
  }

  /** As the controller does it. The new topic's log ends at `endOffset`. */
  undelete(formerId: string, topicId: string, endOffset: number): void {
    const former = this.image.getTopicOrHidden(formerId)!;
    const binding = { ...TABLE_BINDINGS.get(this.image, formerId)!, isInherited: true };
    const fork = { sources: [{ topicId: formerId, objectNumber: 0, endOffsets: former.partitions.map(() => endOffset) }] };
    const partitions = former.partitions.map((state) => ({
      ...state,
      committedEndOffset: endOffset,
      ranges: state.ranges.below(endOffset),
    }));
    this.deleteTopic(formerId);
    this.#setTopic(topicId, { ...former, topicId, fork, partitions });
    this.alter(TABLE_BINDINGS.change(this.image, topicId, [[topicId, binding]]));
  }

  configure(topicId: string, configs: Record<string, string>): void {
    const topic = this.image.getTopicOrHidden(topicId)!;
    this.#setTopic(topicId, { ...topic, configs: new Map([...topic.configs, ...Object.entries(configs)]) });
  }

  addPartition(topicId: string, owner: number): void {
    const topic = this.image.getTopicOrHidden(topicId)!;
    const { partitions } = makeImage({ brokers: [], topics: { new: [owner] } }).getTopicOrHidden("new")!;
    this.#setTopic(topicId, { ...topic, partitionCount: topic.partitionCount + 1, partitions: [...topic.partitions, ...partitions] });
  }

  /** One upload. Without `only`, it has records of all partitions. */
  upload(topicId: string, records: number, upload: { recordBytes: number; timestampMs: number }, only?: readonly number[]): void {
    this.editPartitions(topicId, only, ({ committedEndOffset: baseOffset, ranges }) => {
      const range = { baseOffset, endOffset: baseOffset + records, sizeBytes: records * upload.recordBytes, object: OBJECT };
      return { committedEndOffset: range.endOffset, ranges: ranges.append({ ...range, maxTimestampMs: upload.timestampMs }) };
    });
  }

  move(topicId: string, partition: number, ownerNodeId: number): void {
    this.editPartitions(topicId, [partition], () => ({ ownerNodeId, ownerWalId: `wal-${ownerNodeId}` }));
  }

  deleteRecords(topicId: string, partition: number, logStartOffset: number): void {
    this.editPartitions(topicId, [partition], ({ ranges }) => ({ logStartOffset, ranges: ranges.dropBelow(logStartOffset) }));
  }

  editPartitions(topicId: string, only: readonly number[] | undefined, edit: (state: PartitionState) => Partial<PartitionState>): void {
    const topic = this.image.getTopicOrHidden(topicId)!;
    const partitions = topic.partitions.map((state, index) => ((only?.includes(index) ?? true) ? { ...state, ...edit(state) } : state));
    this.#setTopic(topicId, { ...topic, partitions });
  }

  editBroker(nodeId: number, change: Partial<BrokerState>): void {
    this.#publish({ brokersById: new Map(this.image.parts.brokersById).set(nodeId, { ...this.image.getBroker(nodeId)!, ...change }) });
  }

  alter({ resource, sets }: ConfigChange): ConfigOutcome {
    if (resource.kind !== "other") throw new Error("a committer changes no topic");
    const { type: resourceType, name: resourceName } = resource;
    if (sets.some(({ name, expected }) => this.image.getConfigs(resourceType, resourceName).get(name) !== expected)) return "conflict";
    const base = this.image.parts.configs;
    const change = (configs: typeof base, { name, value }: ConfigChange["sets"][number]) =>
      changeResource(configs, base, { resourceType, resourceName, name, value }).configs;
    this.#publish({ configs: sets.reduce(change, base) });
    return "done";
  }

  #setTopic(topicId: string, topic: TopicState | undefined): void {
    const topics = this.image.parts.topicsById.edit();
    if (topic === undefined) topics.delete(topicId);
    else topics.set(topicId, topic);
    this.#publish({ topicsById: topics.done() }, topicId);
  }

  #publish(parts: Partial<ImageParts>, topicId?: string): void {
    this.image = new ClusterImage({ ...this.image.parts, ...parts });
    for (const view of this.views) view.notice(topicId);
  }
}

export class MetadataView {
  image: ClusterImage;
  isController = false;
  /** Until it sees a change. */
  delayMs = 1;
  readonly #cluster: FakeCluster;
  readonly #process: SimProcess;
  readonly #listeners: ((topicIds: ReadonlySet<string>) => void)[] = [];
  /** Undefined: it has seen everything. */
  #unseen: Set<string> | undefined;

  constructor(cluster: FakeCluster, process: SimProcess) {
    this.#cluster = cluster;
    this.#process = process;
    this.image = cluster.image;
    cluster.views.add(this);
    process.deathListeners.add(() => cluster.views.delete(this));
  }

  onChange(listener: (topicIds: ReadonlySet<string>) => void): void {
    this.#listeners.push(listener);
  }

  async alterConfigs(changes: readonly ConfigChange[]): Promise<readonly ConfigOutcome[]> {
    await this.#process.clock.sleep(5);
    const outcomes = changes.map((change) => this.#cluster.alter(change));
    this.catchUp();
    return outcomes;
  }

  notice(topicId: string | undefined): void {
    if (this.#unseen === undefined) this.#process.post(this.delayMs, "slot", () => this.catchUp());
    this.#unseen ??= new Set();
    if (topicId !== undefined) this.#unseen.add(topicId);
  }

  catchUp(): void {
    const topicIds = this.#unseen;
    if (topicIds === undefined) return;
    this.#unseen = undefined;
    this.image = this.#cluster.image;
    for (const listener of this.#listeners) listener(topicIds);
  }
}

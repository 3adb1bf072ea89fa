/** A cluster of one in memory: changes apply at once, and listeners are told. */

import { NEWEST_FORMAT } from "../../../src/metadata/cluster-format.ts";
import type {
  BrokerView,
  ClusterMetadata,
  ConfigChange,
  ConfigOutcome,
  FeatureOutcome,
  FeatureUpdate,
  HiddenTopic,
  ImageView,
  LogStart,
  NewTopic,
  PartitionView,
  RemoteWalView,
  TopicGrowth,
  TopicOutcome,
  TopicView,
} from "../../../src/metadata/cluster-metadata.ts";
import { unifyCollisionChars } from "../../../src/metadata/edits/dotted-names.ts";
import { resolveTopic } from "../../../src/metadata/entities.ts";
import { planAssignments } from "../../../src/metadata/replica-assignments.ts";

export class FakeMetadata implements ClusterMetadata {
  readonly nodeId: number;
  formatLevel = NEWEST_FORMAT;
  readonly clusterId = "TestClusterIdTestClust";
  readonly topics = new Map<string, TopicView>();
  readonly partitions = new Map<string, PartitionView[]>();
  readonly hidden: HiddenTopic[] = [];
  /** By "TYPE:NAME". */
  readonly configs = new Map<string, Map<string, string>>();
  readonly features = new Map<string, number>([
    ["metadata.version", 33],
    ["group.version", 1],
    ["share.version", 2],
    ["streams.version", 1],
  ]);
  brokers: BrokerView[];
  removedNodeId = 0;
  remoteWals: RemoteWalView[] = [];
  /** When set, changes reject with it. */
  failure: Error | undefined;
  /** `ImageView.findCompactionMs` of all partitions. */
  findPassedMs: (offset: number) => number | undefined = () => undefined;
  #nextTopic = 1;
  #nextProducerId = 1000;
  #slot = 1;
  #configsToken = {};
  /** By topic id. */
  readonly #mostPartitions = new Map<string, number>();
  #listeners: ((topicIds: ReadonlySet<string>) => void)[] = [];

  constructor(nodeId = 1) {
    this.nodeId = nodeId;
    const listeners = [{ name: "PLAINTEXT", host: "127.0.0.1", port: 9092, securityProtocol: "PLAINTEXT" }];
    this.brokers = [{ nodeId, brokerEpoch: 1, rack: undefined, listeners, isFenced: false, lastSequence: 1 }];
  }

  get image(): ImageView {
    const { topics, partitions } = this;
    return {
      clusterId: this.clusterId,
      formatLevel: this.formatLevel,
      slot: this.#slot,
      controllerNodeId: this.nodeId,
      controllerEpoch: 1,
      getTopic: (name) => topics.get(name),
      listCollidingTopics: (name) => [...topics.keys()].filter((each) => unifyCollisionChars(each) === unifyCollisionChars(name)),
      countTenantPartitions: (tenant) =>
        topics.values().reduce((sum, { name, partitionCount }) => sum + (name.startsWith(`${tenant}.`) ? partitionCount : 0), 0),
      getTopicById: (id) => [...topics.values()].find((topic) => topic.topicId === id),
      getPartition: (topicId, partition) => partitions.get(topicId)?.[partition],
      findCompactionMs: (_topicId, _partition, offset) => this.findPassedMs(offset),
      // These images are views of one state, so every partition that a topic has ever had counts as changed.
      listChangedPartitions: (_before, topicId) => Array.from({ length: this.#mostPartitions.get(topicId) ?? 0 }, (_, index) => index),
      topics: () => topics.values(),
      hiddenTopics: () => this.hidden,
      brokers: () => this.brokers,
      removedNodeId: this.removedNodeId,
      getFinalizedFeatures: () => this.features,
      getConfigsToken: () => this.#configsToken,
      getConfigs: (type, name) => this.configs.get(`${type}:${name}`) ?? new Map(),
      remoteWals: () => this.remoteWals,
      isGone: () => false,
      configuredResources: (type) =>
        [...this.configs.keys()].filter((key) => key.startsWith(`${type}:`)).map((key) => key.slice(key.indexOf(":") + 1)),
    };
  }

  onChange(listener: (topicIds: ReadonlySet<string>) => void): void {
    this.#listeners.push(listener);
  }

  /** When set, another broker uses the cluster, and this is what it has done when the image reads on. False: the object store does not answer. */
  onReadOn: (() => unknown) | undefined;

  readOn(): Promise<boolean> | undefined {
    const { onReadOn } = this;
    return onReadOn === undefined ? undefined : Promise.resolve().then(() => onReadOn() !== false);
  }

  /** Replaces all entries of a resource. */
  replaceConfigs(resource: string, texts: Map<string, string>): void {
    this.configs.set(resource, texts);
    this.#configsToken = {};
  }

  notify(topicId: string): void {
    this.#mostPartitions.set(topicId, Math.max(this.#mostPartitions.get(topicId) ?? 0, this.partitions.get(topicId)?.length ?? 0));
    this.#slot += 1;
    for (const listener of this.#listeners) listener(new Set([topicId]));
  }

  addTopic(name: string, partitionCount = 1, configs: Record<string, string> = {}, replicationFactor = 1): TopicView {
    const id = Buffer.alloc(16);
    id.writeUInt32BE(0x57000000 + this.#nextTopic++, 12);
    const topicId = id.toString("base64url");
    const isInternal = name === "__consumer_offsets";
    const topic = resolveTopic({ name, topicId, partitionCount, replicationFactor, configs: new Map(Object.entries(configs)), isInternal });
    this.topics.set(name, topic);
    const view = { ownerNodeId: this.nodeId, leaderEpoch: 0, logStartOffset: 0, committedEndOffset: 0 };
    this.partitions.set(
      topicId,
      Array.from({ length: partitionCount }, () => view),
    );
    this.notify(topicId);
    return topic;
  }

  setPartition(topicId: string, partition: number, change: Partial<PartitionView>): void {
    const views = this.partitions.get(topicId);
    const view = views?.[partition];
    if (views === undefined || view === undefined) throw new Error("no such partition");
    views[partition] = { ...view, ...change };
    this.notify(topicId);
  }

  createTopics(topics: readonly NewTopic[]): Promise<readonly TopicOutcome[]> {
    if (this.failure !== undefined) return Promise.reject(this.failure);
    return Promise.resolve(
      topics.map((topic): TopicOutcome => {
        if (this.topics.has(topic.name)) return { kind: "exists" };
        const configs = Object.fromEntries(topic.configs);
        const created = this.addTopic(topic.name, topic.partitionCount, configs, topic.replicationFactor);
        for (const [partition, ownerNodeId] of topic.owners?.entries() ?? [])
          this.setPartition(created.topicId, partition, { ownerNodeId });
        this.#assign(created.topicId, 0, topic.assignments);
        return { kind: "done", topic: created };
      }),
    );
  }

  #assign(topicId: string, firstPartition: number, lists: readonly (readonly number[])[] = []): void {
    const edits = lists.map((replicas, index) => ({ topicId, partition: firstPartition + index, leaderEpoch: 0, replicas }));
    for (const change of planAssignments(this.image, edits)) this.#alterConfig(change);
  }

  deleteTopics(topicIds: readonly string[]): Promise<readonly TopicOutcome[]> {
    return Promise.resolve(
      topicIds.map((topicId): TopicOutcome => {
        const topic = this.image.getTopicById(topicId);
        if (topic === undefined) return { kind: "unknown-topic" };
        this.topics.delete(topic.name);
        this.partitions.delete(topicId);
        this.notify(topicId);
        return { kind: "done", topic };
      }),
    );
  }

  createPartitions(changes: readonly TopicGrowth[]): Promise<readonly TopicOutcome[]> {
    return Promise.resolve(
      changes.map(({ topicId, totalCount, owners, assignments }): TopicOutcome => {
        const topic = this.image.getTopicById(topicId);
        const views = this.partitions.get(topicId);
        if (topic === undefined || views === undefined) return { kind: "unknown-topic" };
        while (views.length < totalCount) {
          const ownerNodeId = owners?.[views.length - topic.partitionCount] ?? this.nodeId;
          views.push({ ownerNodeId, leaderEpoch: 0, logStartOffset: 0, committedEndOffset: 0 });
        }
        this.#assign(topicId, topic.partitionCount, assignments);
        const grown = { ...topic, partitionCount: totalCount };
        this.topics.set(topic.name, grown);
        this.notify(topicId);
        return { kind: "done", topic: grown };
      }),
    );
  }

  alterConfigs(changes: readonly ConfigChange[]): Promise<readonly ConfigOutcome[]> {
    if (this.failure !== undefined) return Promise.reject(this.failure);
    return Promise.resolve(changes.map((change) => this.#alterConfig(change)));
  }

  #alterConfig({ resource, sets }: ConfigChange): ConfigOutcome {
    const topic = resource.kind === "topic" ? this.image.getTopicById(resource.topicId) : undefined;
    if (resource.kind === "topic" && topic === undefined) return "unknown-topic";
    const key = resource.kind === "topic" ? "" : `${resource.type}:${resource.name}`;
    const configs = new Map(topic?.configs ?? this.configs.get(key));
    for (const { name, value, expected } of sets) {
      if (configs.get(name) !== expected) return "conflict";
      if (value === undefined) configs.delete(name);
      else configs.set(name, value);
    }
    if (topic !== undefined) this.topics.set(topic.name, { ...topic, configs });
    else {
      if (configs.size > 0) this.configs.set(key, configs);
      else this.configs.delete(key);
      this.#configsToken = {};
    }
    this.notify(topic?.topicId ?? "");
    return "done";
  }

  updateFeatures(updates: readonly FeatureUpdate[]): Promise<FeatureOutcome> {
    if (this.failure !== undefined) return Promise.reject(this.failure);
    if (updates.some(({ name, expected }) => (this.features.get(name) ?? 0) !== expected)) return Promise.resolve("conflict");
    for (const { name, level } of updates) this.features.set(name, level);
    this.notify("");
    return Promise.resolve("done");
  }

  /** The newest that all brokers read. */
  readableFormat = Number.POSITIVE_INFINITY;

  raiseFormat(level: number): Promise<boolean> {
    if (this.failure !== undefined) return Promise.reject(this.failure);
    return Promise.resolve(level <= this.readableFormat);
  }

  removeHidden(): Promise<void> {
    return Promise.resolve();
  }

  noteRetentions(): Promise<void> {
    return Promise.resolve();
  }

  advanceLogStarts(starts: readonly LogStart[]): Promise<readonly boolean[]> {
    if (this.failure !== undefined) return Promise.reject(this.failure);
    return Promise.resolve(
      starts.map(({ topicId, partition, leaderEpoch, offset }) => {
        const view = this.partitions.get(topicId)?.[partition];
        if (view === undefined || view.leaderEpoch !== leaderEpoch) return false;
        if (offset > view.logStartOffset) this.setPartition(topicId, partition, { logStartOffset: offset });
        return true;
      }),
    );
  }

  allocateProducerId(): Promise<number> {
    return this.failure === undefined ? Promise.resolve(this.#nextProducerId++) : Promise.reject(this.failure);
  }
}

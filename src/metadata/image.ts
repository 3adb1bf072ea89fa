/**
 * An image is the cluster's metadata in memory after one entry (slot) of the metadata log. An image is immutable. Each entry produces the
 * next image through an `ImageDraft`, and the two images share what did not change.
 *
 * `hash` is the sum, modulo 2^64, of the hashes of all entities (entities.ts). Every log entry and every snapshot states the hash that the
 * image must have after it. A mismatch is fatal, so a broker whose replay goes wrong notices at once.
 */

import { formatLevelOf, isOwnFeature } from "./cluster-format.ts";
import type { ImageView, PartitionView, TopicView } from "./cluster-metadata.ts";
import { CowMap } from "./cow-map.ts";
import { type DottedNames, NO_DOTTED_NAMES, unifyCollisionChars } from "./edits/dotted-names.ts";
import { ObjectMap } from "./edits/object-map.ts";
import {
  type BrokerState,
  type ControllerState,
  type CounterState,
  findForkLimit,
  type HiddenFork,
  type MemberState,
  type ObjectState,
  type PartitionState,
  type TopicState,
  type WalState,
} from "./entities.ts";
import type { MemberInfo } from "./record-parts.ts";
import type { ResourceConfigs } from "./resource-configs.ts";
import { NO_TAKEOVERS, type RemoteWal, type Suspicion, type TakeoverState } from "./takeovers/takeover-state.ts";
import { findStoredGaps } from "./topics/stored-gaps.ts";
import { findPurgedEnd } from "./uncleaned.ts";

export interface ImageParts {
  readonly clusterId: string;
  readonly slot: number;
  readonly hash: bigint;
  readonly controller: ControllerState;
  readonly counters: CounterState;
  readonly features: ReadonlyMap<string, number>;
  readonly brokersById: ReadonlyMap<number, BrokerState>;
  /**
   * Maps a node id to details of that broker's process, such as its address. An entry may be left over from before the broker last
   * registered.
   */
  readonly members: ReadonlyMap<number, MemberState>;
  readonly wals: ReadonlyMap<string, WalState>;
  readonly takeovers: TakeoverState;
  readonly configs: ResourceConfigs;
  readonly topicsById: CowMap<TopicState>;
  readonly topicIdsByName: CowMap<string>;
  /**
   * Lookup tables for the topics that have a dot in their names. They are computed from the topics, so the metadata's checksum leaves them
   * out.
   */
  readonly dotted: DottedNames;
  /**
   * Hidden copies of topics, by the copy's topic id. They are kept so that `weir topic undelete` can restore deleted records. Clients do
   * not see them, but the objects that they refer to are not deleted.
   */
  readonly hiddenById: CowMap<TopicState>;
  /**
   * The number of stored offset ranges of all topics. It includes ranges that are kept only so that a deletion or a log compaction can be
   * undone. It is computed from the topics, so the metadata's checksum leaves it out.
   */
  readonly rangeCount: number;
  /**
   * Maps a topic id to the partitions that the most recently applied metadata log entry has changed. The map is empty right after a
   * snapshot was loaded. The metadata's checksum leaves it out.
   */
  readonly changedPartitions: ReadonlyMap<string, ReadonlySet<number>>;
  /**
   * The objects in the bucket whose metadata is in memory, by key. The metadata of the others was moved to pages in the bucket, to
   * save memory (`pages/README.md`).
   */
  readonly objects: ObjectMap;
  /**
   * The objects in the bucket that no partition refers to any more. This map is derived from `objects`, so it is not part of the metadata's
   * checksum.
   */
  readonly garbage: CowMap<ObjectState>;
  /**
   * Maps a WAL id to the number of partitions that are assigned to that WAL. A WAL without partitions has no entry. The map is computed
   * from the topics, so the metadata's checksum leaves it out.
   */
  readonly partitionCounts: ReadonlyMap<string, number>;
}

/** Returns the empty metadata of a new cluster, as it is before the first entry of the metadata log. */
export function emptyParts(clusterId: string): ImageParts {
  return {
    clusterId,
    slot: 0,
    hash: 0n,
    controller: { nodeId: -1, epoch: 0 },
    counters: { nextProducerId: 0, nextObjectNumber: 0 },
    features: new Map(),
    brokersById: new Map(),
    members: new Map(),
    wals: new Map(),
    takeovers: NO_TAKEOVERS,
    configs: new Map(),
    topicsById: CowMap.empty(),
    topicIdsByName: CowMap.empty(),
    dotted: NO_DOTTED_NAMES,
    hiddenById: CowMap.empty(),
    rangeCount: 0,
    changedPartitions: new Map(),
    objects: ObjectMap.EMPTY,
    garbage: CowMap.empty(),
    partitionCounts: new Map(),
  };
}

const NO_CONFIGS: ReadonlyMap<string, string> = new Map();

export class ClusterImage implements ImageView {
  /**
   * The raw data of this version of the cluster's metadata. Only code in `metadata/` should read it. Other code uses this class's methods.
   */
  readonly parts: ImageParts;
  #kafkaFeatures: ReadonlyMap<string, number> | undefined;

  constructor(parts: ImageParts) {
    this.parts = parts;
  }

  get clusterId(): string {
    return this.parts.clusterId;
  }

  /** Returns a copy of this metadata with another cluster id. The metadata's checksum stays valid, because it does not cover the id. */
  withClusterId(clusterId: string): ClusterImage {
    return new ClusterImage({ ...this.parts, clusterId });
  }

  get slot(): number {
    return this.parts.slot;
  }

  get hash(): bigint {
    return this.parts.hash;
  }

  /**
   * The checksum of the cluster's metadata, as 16 hex digits. A broker stores it in its WAL's header, with the number of the metadata log
   * entry that it belongs to.
   */
  get hashText(): string {
    return this.parts.hash.toString(16).padStart(16, "0");
  }

  get controllerNodeId(): number {
    return this.parts.controller.nodeId;
  }

  get controllerEpoch(): number {
    return this.parts.controller.epoch;
  }

  getTopic(name: string): TopicView | undefined {
    const topicId = this.parts.topicIdsByName.get(name);
    return topicId === undefined ? undefined : this.parts.topicsById.get(topicId);
  }

  listCollidingTopics(name: string): readonly string[] {
    const unified = unifyCollisionChars(name);
    return [...(this.getTopic(unified) === undefined ? [] : [unified]), ...(this.parts.dotted.byUnified.get(unified) ?? [])];
  }

  countTenantPartitions(tenant: string): number {
    return this.parts.dotted.partitionCounts.get(tenant) ?? 0;
  }

  getTopicById(topicId: string): TopicView | undefined {
    return this.parts.topicsById.get(topicId);
  }

  /**
   * Returns a partition's state. `ownerNodeId` is -1 while the partition is offline. That is the case if its leader is no longer
   * registered, is fenced, or has registered with a different WAL.
   */
  getPartition(topicId: string, partition: number): PartitionView | undefined {
    const state = this.getPartitionState(topicId, partition);
    if (state === undefined) return undefined;
    const isOffline = this.#isOffline(state);
    const online = {
      ownerNodeId: state.ownerNodeId,
      leaderEpoch: state.leaderEpoch,
      logStartOffset: state.logStartOffset,
      committedEndOffset: state.committedEndOffset,
    };
    const owned = isOffline ? { ...online, ownerNodeId: -1, offlineOwnerNodeId: state.ownerNodeId } : online;
    const gaps = findStoredGaps(state);
    const view = gaps === undefined ? owned : { ...owned, ...gaps };
    const completeFromOffset = findForkLimit(state);
    if (completeFromOffset === 0) return view;
    const purgedEndOffset = findPurgedEnd(state);
    const endOffset = state.compactedEndOffset ?? 0;
    return { ...view, compaction: { completeFromOffset, purgedEndOffset, ...(endOffset < completeFromOffset && { endOffset }) } };
  }

  getPartitionState(topicId: string, partition: number): PartitionState | undefined {
    return this.parts.topicsById.get(topicId)?.partitions[partition];
  }

  findCompactionMs(topicId: string, partition: number, offset: number): number | undefined {
    const steps = this.getPartitionState(topicId, partition)?.uncleaned;
    return steps?.findLast(({ compactedEndOffset }) => compactedEndOffset <= offset)?.replacedAtMs;
  }

  topics(): Iterable<TopicState> {
    return this.parts.topicsById.values();
  }

  getTopicOrHidden(topicId: string): TopicState | undefined {
    return this.parts.topicsById.get(topicId) ?? this.parts.hiddenById.get(topicId);
  }

  hiddenTopics(): Iterable<HiddenFork> {
    return this.parts.hiddenById.values() as Iterable<HiddenFork>;
  }

  /**
   * Yields all topics, including the hidden copies that are kept so that a deletion can be undone. Together, these topics hold all
   * references to the data objects in the bucket.
   */
  *topicsAndHidden(): Generator<TopicState> {
    yield* this.parts.topicsById.values();
    yield* this.parts.hiddenById.values();
  }

  listChangedPartitions(before: ImageView, topicId: string): readonly number[] {
    const countIn = (image: ImageView): number => image.getTopicById(topicId)?.partitionCount ?? 0;
    const changed = this.parts.changedPartitions.get(topicId);
    const isKnown = changed !== undefined && before.slot + 1 === this.slot && countIn(before) === countIn(this);
    if (isKnown) return [...changed].sort((left, right) => left - right);
    return Array.from({ length: Math.max(countIn(before), countIn(this)) }, (_, index) => index);
  }

  /** Counts the stored offset ranges of the cluster, including those that are kept only to undo log compaction. */
  countRanges(): number {
    return this.parts.rangeCount;
  }

  brokers(): readonly BrokerState[] {
    return [...this.parts.brokersById.values()];
  }

  getBroker(nodeId: number): BrokerState | undefined {
    return this.parts.brokersById.get(nodeId);
  }

  isGone(nodeId: number): boolean {
    const broker = this.getBroker(nodeId);
    return broker?.isFenced === true && this.getRemoteWal(broker.walId)?.retiredSlot !== undefined;
  }

  /** Returns whether any partition is assigned to this WAL. If so, the WAL may hold records that are not uploaded yet. */
  hasPartitionsOf(walId: string): boolean {
    return this.parts.partitionCounts.has(walId);
  }

  countPartitionsOf(walId: string): number {
    return this.parts.partitionCounts.get(walId) ?? 0;
  }

  /**
   * Returns what a broker reported about its process when it last registered, such as the id of its machine. Returns undefined if that
   * registration has no such details, because it was written in format 1.
   */
  getMember(nodeId: number): MemberInfo | undefined {
    const state = this.parts.members.get(nodeId);
    return state !== undefined && state.brokerEpoch === this.getBroker(nodeId)?.brokerEpoch ? state.member : undefined;
  }

  /** The cluster format (`cluster-format.ts`). */
  get formatLevel(): number {
    return formatLevelOf(this.parts.features);
  }

  getWal(walId: string): WalState | undefined {
    return this.parts.wals.get(walId);
  }

  /** Returns the state of a WAL that has a remote replica. Returns undefined if the WAL has no such replica, or is unknown. */
  getRemoteWal(walId: string): RemoteWal | undefined {
    return this.parts.takeovers.remoteWals.get(walId);
  }

  remoteWals(): Iterable<RemoteWal> {
    return this.parts.takeovers.remoteWals.values();
  }

  /**
   * Returns the open report that the broker `nodeId` is unresponsive and may have failed. Returns undefined if there is no such report. A
   * report from before the broker's latest registration does not count.
   */
  getSuspicion(nodeId: number): Suspicion | undefined {
    return this.parts.takeovers.suspicions.get(nodeId);
  }

  /**
   * The highest node id among the brokers that have left the cluster and were removed from the metadata, or 0. Removals are counted only
   * from version 6 of the cluster's metadata format on.
   */
  get removedNodeId(): number {
    return this.parts.takeovers.removedNodeId;
  }

  /** Lists every WAL that a broker has registered and that has not been removed. */
  wals(): Iterable<WalState> {
    return this.parts.wals.values();
  }

  /**
   * Returns a segment object with its reference count. Returns undefined if the object was never recorded, has been removed, or is so old
   * that it is listed only in the bucket (in a metadata page).
   */
  getObject(key: string): ObjectState | undefined {
    return this.parts.objects.get(key);
  }

  objects(): Iterable<ObjectState> {
    return this.parts.objects.values();
  }

  /** Returns whether any partition still uses records or a producer state checkpoint in this segment object. */
  isReferenced(key: string): boolean {
    return (this.getObject(key)?.references ?? 0) > 0;
  }

  /** The objects that no partition refers to any more, by key. */
  get garbage(): CowMap<ObjectState> {
    return this.parts.garbage;
  }

  /** The number that the next object will get. Objects are numbered in the order in which the metadata log records them. */
  get nextObjectNumber(): number {
    return this.parts.counters.nextObjectNumber;
  }

  /** The first producer id that no broker has reserved. */
  get nextProducerId(): number {
    return this.parts.counters.nextProducerId;
  }

  getConfigs(resourceType: number, resourceName: string): ReadonlyMap<string, string> {
    return this.parts.configs.get(resourceType)?.get(resourceName)?.configs ?? NO_CONFIGS;
  }

  getConfigsToken(resourceType: number): object {
    return this.parts.configs.get(resourceType) ?? NO_CONFIGS;
  }

  configuredResources(resourceType: number): Iterable<string> {
    return this.parts.configs.get(resourceType)?.keys() ?? [];
  }

  getFinalizedFeatures(): ReadonlyMap<string, number> {
    this.#kafkaFeatures ??= new Map([...this.parts.features].filter(([name]) => !isOwnFeature(name)));
    return this.#kafkaFeatures;
  }

  #isOffline({ ownerNodeId, ownerWalId }: PartitionState): boolean {
    const owner = this.parts.brokersById.get(ownerNodeId);
    return owner === undefined || owner.isFenced || owner.walId !== ownerWalId;
  }
}

/**
 * The cluster's metadata in memory after one entry (slot) of the metadata log. It is immutable. Each entry makes the next image through an
 * `ImageDraft`, sharing what did not change.
 *
 * `hash` is the sum (mod 2^64) of the hashes of all entities (entities.ts). Every log batch states the hash after it and every snapshot the hash
 * of what it holds; a difference is fatal, so "image = snapshot + log" is checked all the time.
 */

import { allows, formatLevelOf, isOwnFeature } from "./cluster-format.ts";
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
  /** By node id; with entries of replaced registrations. */
  readonly members: ReadonlyMap<number, MemberState>;
  readonly wals: ReadonlyMap<string, WalState>;
  readonly takeovers: TakeoverState;
  readonly configs: ResourceConfigs;
  /** By topic id. */
  readonly topicsById: CowMap<TopicState>;
  readonly topicIdsByName: CowMap<string>;
  /** Derived, not hashed. */
  readonly dotted: DottedNames;
  /** Hidden forks, by their own id. They refer to objects like topics, and are no topics in any other way. */
  readonly hiddenById: CowMap<TopicState>;
  /** The ranges of topics and hidden forks, with the uncleaned ones. Derived, not hashed. */
  readonly rangeCount: number;
  /** By topic id: the partitions that the image's own slot has changed. Empty after a snapshot. Not hashed. */
  readonly changedPartitions: ReadonlyMap<string, ReadonlySet<number>>;
  /** By object key. Without the members of pages. */
  readonly objects: ObjectMap;
  /** Those of `objects` that nothing refers to. Derived, not hashed. */
  readonly garbage: CowMap<ObjectState>;
  /** By WAL id: how many partitions depend on it. Without those that have none. Derived, not hashed. */
  readonly partitionCounts: ReadonlyMap<string, number>;
}

/** The image before slot 1. */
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
  /** For this module, which makes, hashes and stores images. Other modules use the queries below. */
  readonly parts: ImageParts;
  #kafkaFeatures: ReadonlyMap<string, number> | undefined;

  constructor(parts: ImageParts) {
    this.parts = parts;
  }

  get clusterId(): string {
    return this.parts.clusterId;
  }

  /** The hash does not cover the id. */
  withClusterId(clusterId: string): ClusterImage {
    return new ClusterImage({ ...this.parts, clusterId });
  }

  get slot(): number {
    return this.parts.slot;
  }

  get hash(): bigint {
    return this.parts.hash;
  }

  /** 16 hex digits: what a WAL header keeps of the newest slot it has seen. */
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

  /** `ownerNodeId` is -1 while the partition is offline: its owner is gone or fenced, or has another WAL. */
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
    const view = gaps === undefined ? owned : { ...owned, gaps };
    const completeFromOffset = findForkLimit(state);
    if (completeFromOffset === 0) return view;
    const purgedEndOffset = allows(this, "uncleaned") ? findPurgedEnd(state) : 0;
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

  /** Everything that refers to objects. */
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

  /** With the uncleaned ones. */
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

  /** Whether a partition depends on the WAL. */
  hasPartitionsOf(walId: string): boolean {
    return this.parts.partitionCounts.has(walId);
  }

  countPartitionsOf(walId: string): number {
    return this.parts.partitionCounts.get(walId) ?? 0;
  }

  /** What the broker's present registration says of its process; undefined when it says nothing (before cluster format 2). */
  getMember(nodeId: number): MemberInfo | undefined {
    const state = this.parts.members.get(nodeId);
    return state !== undefined && state.brokerEpoch === this.getBroker(nodeId)?.brokerEpoch ? state.member : undefined;
  }

  /** See `cluster-format.ts`. */
  get formatLevel(): number {
    return formatLevelOf(this.parts.features);
  }

  getWal(walId: string): WalState | undefined {
    return this.parts.wals.get(walId);
  }

  /** Undefined: the WAL has no remote side, or is unknown. */
  getRemoteWal(walId: string): RemoteWal | undefined {
    return this.parts.takeovers.remoteWals.get(walId);
  }

  remoteWals(): Iterable<RemoteWal> {
    return this.parts.takeovers.remoteWals.values();
  }

  /** The open suspicion against the broker's present registration. */
  getSuspicion(nodeId: number): Suspicion | undefined {
    return this.parts.takeovers.suspicions.get(nodeId);
  }

  /** The highest node id whose registration was removed in cluster format 6 or later, or 0. */
  get removedNodeId(): number {
    return this.parts.takeovers.removedNodeId;
  }

  /** Every WAL that was registered and has not been removed. */
  wals(): Iterable<WalState> {
    return this.parts.wals.values();
  }

  /** Undefined if the object was never committed or written off, has been removed from the log, or is a member of a page. */
  getObject(key: string): ObjectState | undefined {
    return this.parts.objects.get(key);
  }

  objects(): Iterable<ObjectState> {
    return this.parts.objects.values();
  }

  /** Whether a range or a checkpoint lies in the object. */
  isReferenced(key: string): boolean {
    return (this.getObject(key)?.references ?? 0) > 0;
  }

  /** The objects that nothing refers to, by key. */
  get garbage(): CowMap<ObjectState> {
    return this.parts.garbage;
  }

  /** Objects are numbered in the order in which the log learns of them. */
  get nextObjectNumber(): number {
    return this.parts.counters.nextObjectNumber;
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

/**
 * Builds an image from the entities of a snapshot. Checks while it goes: the hash over all entities is the manifest's, every reference
 * resolves, and each object's reference count is what the ranges and checkpoints add up to.
 */
import { type ByteReader, DamagedBytes } from "../byte-codec.ts";
import { FORMAT_FEATURE, refuseNewerFormat } from "../cluster-format.ts";
import type { HiddenState, TopicRetention, TopicView } from "../cluster-metadata.ts";
import { addCount } from "../counts.ts";
import { CowMap } from "../cow-map.ts";
import {
  type BrokerState,
  type ControllerState,
  type CounterState,
  ENTITY,
  type Entity,
  type ForkState,
  hashEntity,
  type MemberState,
  type ObjectState,
  type PartitionState,
  type ResourceConfig,
  readPartition,
  readRangeEntry,
  readUncleanedStep,
  type TopicState,
  type WalState,
} from "../entities.ts";
import { ClusterImage, emptyParts } from "../image.ts";
import type { Layout } from "../layout.ts";
import type { SegmentObject } from "../range-run.ts";
import { UnknownRecord } from "../records.ts";
import type { Suspicion, WalCustody } from "../takeovers/takeover-state.ts";

interface LoadedTopic {
  readonly view: TopicView;
  readonly partitions: PartitionState[];
  readonly fork?: ForkState;
  readonly hidden?: HiddenState;
  readonly retention?: TopicRetention;
}

export class ImageLoader {
  #hash = 0n;
  #controller: ControllerState;
  #counters: CounterState;
  readonly #clusterId: string;
  readonly #features = new Map<string, number>();
  readonly #brokers = new Map<number, BrokerState>();
  readonly #members = new Map<number, MemberState>();
  readonly #custodies = new Map<string, WalCustody>();
  readonly #suspicions = new Map<number, Suspicion>();
  #removedNodeId = 0;
  readonly #wals = new Map<string, WalState>();
  readonly #configs = new Map<number, Map<string, ResourceConfig>>();
  readonly #objects = new Map<number, ObjectState>();
  readonly #references = new Map<number, number>();
  readonly #topics = new Map<string, LoadedTopic>();
  readonly #partitionCounts = new Map<string, number>();

  constructor(clusterId: string) {
    const empty = emptyParts(clusterId);
    this.#clusterId = clusterId;
    this.#controller = empty.controller;
    this.#counters = empty.counters;
  }

  /** One entity; objects come before what refers to them, a topic before its partitions, a partition before its ranges. */
  add(kind: number, reader: ByteReader): void {
    switch (kind) {
      case ENTITY.controller.kind:
        this.#controller = this.#read(ENTITY.controller, reader);
        return;
      case ENTITY.counters.kind:
        this.#counters = this.#read(ENTITY.counters, reader);
        return;
      case ENTITY.feature.kind: {
        const { name, level } = this.#read(ENTITY.feature, reader);
        if (name === FORMAT_FEATURE) refuseNewerFormat(level);
        this.#features.set(name, level);
        return;
      }
      case ENTITY.broker.kind: {
        const broker = this.#read(ENTITY.broker, reader);
        this.#brokers.set(broker.nodeId, broker);
        return;
      }
      case ENTITY.member.kind: {
        const member = this.#read(ENTITY.member, reader);
        this.#members.set(member.nodeId, member);
        return;
      }
      case ENTITY.wal.kind: {
        const wal = this.#read(ENTITY.wal, reader);
        this.#wals.set(wal.walId, wal);
        return;
      }
      case ENTITY.custody.kind: {
        const custody = this.#read(ENTITY.custody, reader);
        this.#custodies.set(custody.walId, custody);
        return;
      }
      case ENTITY.suspicion.kind: {
        const suspicion = this.#read(ENTITY.suspicion, reader);
        this.#suspicions.set(suspicion.nodeId, suspicion);
        return;
      }
      case ENTITY.removedNodeId.kind:
        this.#removedNodeId = this.#read(ENTITY.removedNodeId, reader);
        return;
      case ENTITY.config.kind: {
        const config = this.#read(ENTITY.config, reader);
        const ofType = this.#configs.get(config.resourceType) ?? new Map<string, ResourceConfig>();
        this.#configs.set(config.resourceType, ofType.set(config.resourceName, config));
        return;
      }
      case ENTITY.object.kind: {
        const state = this.#read(ENTITY.object, reader);
        this.#objects.set(state.object.number, state);
        return;
      }
      case ENTITY.replaced.kind: {
        const { objectNumber, replacedAtMs } = this.#read(ENTITY.replaced, reader);
        this.#objects.set(objectNumber, { ...this.#object(objectNumber), replacedAtMs });
        return;
      }
      case ENTITY.page.kind: {
        const { objectNumber, note } = this.#read(ENTITY.page, reader);
        const state = this.#object(objectNumber);
        this.#objects.set(objectNumber, { ...state, object: { ...state.object, page: note } });
        return;
      }
      case ENTITY.topic.kind: {
        const view = this.#read(ENTITY.topic, reader);
        this.#topics.set(view.topicId, { view, partitions: [] });
        return;
      }
      case ENTITY.fork.kind: {
        const { topicId, fork } = this.#read(ENTITY.fork, reader);
        this.#topics.set(topicId, { ...this.#topic(topicId), fork });
        return;
      }
      case ENTITY.hidden.kind: {
        const { topicId, hidden } = this.#read(ENTITY.hidden, reader);
        this.#topics.set(topicId, { ...this.#topic(topicId), hidden });
        return;
      }
      case ENTITY.retention.kind: {
        const { topicId, retention } = this.#read(ENTITY.retention, reader);
        this.#topics.set(topicId, { ...this.#topic(topicId), retention });
        return;
      }
      case ENTITY.partition.kind:
        this.#addPartition(reader);
        return;
      case ENTITY.compacted.kind:
      case ENTITY.forkLimit.kind:
      case ENTITY.range.kind:
      case ENTITY.uncleaned.kind:
        this.#addToPartition(kind, reader);
        return;
      default:
        throw new UnknownRecord(`entity kind ${kind}`);
    }
  }

  /** Throws DamagedBytes when the parts do not make the whole that the manifest states. */
  finish(slot: number, expectedHash: bigint): ClusterImage {
    if (this.#hash !== expectedHash)
      throw new DamagedBytes(`image hash is ${this.#hash.toString(16)}, stated ${expectedHash.toString(16)}`);
    const objects = CowMap.empty<ObjectState>().edit();
    const garbage = CowMap.empty<ObjectState>().edit();
    for (const state of this.#objects.values()) {
      const counted = this.#references.get(state.object.number) ?? 0;
      if (counted !== state.references) throw new DamagedBytes(`${state.object.key} has ${counted} references, stated ${state.references}`);
      objects.set(state.object.key, state);
      if (counted === 0) garbage.set(state.object.key, state);
    }
    const topicsById = CowMap.empty<TopicState>().edit();
    const topicIdsByName = CowMap.empty<string>().edit();
    const hiddenById = CowMap.empty<TopicState>().edit();
    for (const { view, ...rest } of this.#topics.values()) {
      const { length } = rest.partitions;
      if (length !== view.partitionCount) throw new DamagedBytes(`topic ${view.name} has ${length} partitions`);
      (rest.hidden === undefined ? topicsById : hiddenById).set(view.topicId, { ...view, ...rest });
      if (rest.hidden === undefined) topicIdsByName.set(view.name, view.topicId);
    }
    return new ClusterImage({
      clusterId: this.#clusterId,
      slot,
      hash: this.#hash,
      controller: this.#controller,
      counters: this.#counters,
      features: this.#features,
      brokersById: this.#brokers,
      members: this.#members,
      takeovers: { custodies: this.#custodies, suspicions: this.#suspicions, removedNodeId: this.#removedNodeId },
      wals: this.#wals,
      configs: this.#configs,
      topicsById: topicsById.done(),
      topicIdsByName: topicIdsByName.done(),
      hiddenById: hiddenById.done(),
      objects: objects.done(),
      garbage: garbage.done(),
      partitionCounts: this.#partitionCounts,
    });
  }

  #addPartition(reader: ByteReader): void {
    const topicId = reader.uuid();
    const index = reader.varint();
    const { partitions, hidden } = this.#topic(topicId);
    if (index !== partitions.length) throw new DamagedBytes(`partition ${index} after ${partitions.length}`);
    const partition = readPartition(reader, (objectNumber) => this.#refer(objectNumber));
    partitions.push(partition);
    if (hidden === undefined) addCount(this.#partitionCounts, partition.ownerWalId, 1);
    this.#count(ENTITY.partition, { topicId, index, value: partition });
  }

  #addToPartition(kind: number, reader: ByteReader): void {
    const topicId = reader.uuid();
    const index = reader.varint();
    const partitions = this.#topic(topicId).partitions;
    const partition = partitions[index];
    if (partition === undefined) throw new DamagedBytes(`entity of kind ${kind} of unknown partition ${topicId}-${index}`);
    const refer = (objectNumber: number): SegmentObject => this.#refer(objectNumber);
    if (kind === ENTITY.range.kind) {
      const range = readRangeEntry(reader, refer);
      partitions[index] = { ...partition, ranges: partition.ranges.append(range) };
      this.#count(ENTITY.range, { topicId, index, value: range });
    } else if (kind === ENTITY.uncleaned.kind) {
      const step = readUncleanedStep(reader, refer);
      partitions[index] = { ...partition, uncleaned: [...(partition.uncleaned ?? []), step] };
      this.#count(ENTITY.uncleaned, { topicId, index, value: step });
    } else {
      const offset = reader.varint();
      const isCompacted = kind === ENTITY.compacted.kind;
      partitions[index] = { ...partition, [isCompacted ? "compactedEndOffset" : "forkLimitOffset"]: offset };
      this.#count(isCompacted ? ENTITY.compacted : ENTITY.forkLimit, { topicId, index, value: offset });
    }
  }

  #topic(topicId: string): LoadedTopic {
    const topic = this.#topics.get(topicId);
    if (topic === undefined) throw new DamagedBytes(`partition of unknown topic ${topicId}`);
    return topic;
  }

  #object(objectNumber: number): ObjectState {
    const state = this.#objects.get(objectNumber);
    if (state === undefined) throw new DamagedBytes(`reference to unknown object ${objectNumber}`);
    return state;
  }

  #refer(objectNumber: number): SegmentObject {
    const state = this.#object(objectNumber);
    this.#references.set(objectNumber, (this.#references.get(objectNumber) ?? 0) + 1);
    return state.object;
  }

  #read<Value>(entity: Entity<Value> & Layout<Value>, reader: ByteReader): Value {
    const value = entity.read(reader);
    this.#count(entity, value);
    return value;
  }

  #count<Value>(entity: Entity<Value>, value: Value): void {
    this.#hash = BigInt.asUintN(64, this.#hash + hashEntity(entity, value));
  }
}

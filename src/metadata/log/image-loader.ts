/**
 * Builds the in-memory cluster metadata from a snapshot's items, such as topics, partitions and segment objects. It makes three checks:
 * - The checksum over all items equals the one that the snapshot's manifest states.
 * - Every reference to a segment object names an object that is in the snapshot.
 * - Each object's stored reference count equals the number of references that were found.
 */
import { type ByteReader, DamagedBytes } from "../byte-codec.ts";
import { FORMAT_FEATURE, refuseNewerFormat } from "../cluster-format.ts";
import type { HiddenState, TopicRetention, TopicView } from "../cluster-metadata.ts";
import { addCount } from "../counts.ts";
import { CowMap } from "../cow-map.ts";
import { indexDottedNames } from "../edits/dotted-names.ts";
import { ObjectMap } from "../edits/object-map.ts";
import {
  type BrokerState,
  type ControllerState,
  type CounterState,
  countRangesOf,
  ENTITY,
  type ForkState,
  hashRead,
  type MemberState,
  type ObjectState,
  type PartitionState,
  type ResourceConfig,
  readPartition,
  readRangeEntry,
  readUncleanedStep,
  resolveTopic,
  type TopicState,
  type WalState,
} from "../entities.ts";
import { ClusterImage, emptyParts } from "../image.ts";
import type { RangeRun, SegmentObject } from "../range-run.ts";
import { UnknownRecord } from "../records.ts";
import type { RemoteWal, Suspicion } from "../takeovers/takeover-state.ts";

interface LoadedTopic {
  readonly view: TopicView;
  readonly partitions: PartitionState[];
  readonly fork?: ForkState;
  readonly hidden?: HiddenState;
  readonly retention?: TopicRetention;
}

interface LoadedObject {
  state: ObjectState;
  /** How many references to this S3 object have been found so far in the metadata snapshot that is being loaded. */
  counted: number;
}

/**
 * Collects the offset ranges of one partition, which follow each other in a metadata snapshot. The partition's state is updated only once,
 * after its last range was read.
 */
interface OpenRanges {
  readonly partitions: PartitionState[];
  readonly index: number;
  ranges: RangeRun;
}

export class ImageLoader {
  /**
   * The checksum of the metadata snapshot that is being loaded. It is the sum of the hashes of the entries (topics, brokers and so on) read
   * so far. `finish` truncates it to 64 bits and compares it with the checksum that the snapshot states.
   */
  #hash = 0n;
  #controller: ControllerState;
  #counters: CounterState;
  readonly #clusterId: string;
  readonly #features = new Map<string, number>();
  readonly #brokers = new Map<number, BrokerState>();
  readonly #members = new Map<number, MemberState>();
  readonly #remoteWals = new Map<string, RemoteWal>();
  readonly #suspicions = new Map<number, Suspicion>();
  #removedNodeId = 0;
  readonly #wals = new Map<string, WalState>();
  readonly #configs = new Map<number, Map<string, ResourceConfig>>();
  readonly #objects = new Map<number, LoadedObject>();
  #open: OpenRanges | undefined;
  readonly #topics = new Map<string, LoadedTopic>();
  readonly #partitionCounts = new Map<string, number>();

  constructor(clusterId: string) {
    const empty = emptyParts(clusterId);
    this.#clusterId = clusterId;
    this.#controller = empty.controller;
    this.#counters = empty.counters;
  }

  /**
   * Loads the next item of a metadata snapshot, such as a topic or the description of an S3 object. An S3 object must be loaded before any
   * item that refers to it, a topic before its partitions, and a partition before its offset ranges.
   */
  add(kind: number, reader: ByteReader): void {
    const start = reader.position;
    this.#take(kind, reader);
    this.#hash += hashRead(kind, reader, start);
  }

  #take(kind: number, reader: ByteReader): void {
    if (kind !== ENTITY.range.kind) this.#endRanges();
    switch (kind) {
      case ENTITY.controller.kind:
        this.#controller = ENTITY.controller.read(reader);
        return;
      case ENTITY.counters.kind:
        this.#counters = ENTITY.counters.read(reader);
        return;
      case ENTITY.feature.kind: {
        const { name, level } = ENTITY.feature.read(reader);
        if (name === FORMAT_FEATURE) refuseNewerFormat(level);
        this.#features.set(name, level);
        return;
      }
      case ENTITY.broker.kind: {
        const broker = ENTITY.broker.read(reader);
        this.#brokers.set(broker.nodeId, broker);
        return;
      }
      case ENTITY.member.kind: {
        const member = ENTITY.member.read(reader);
        this.#members.set(member.nodeId, member);
        return;
      }
      case ENTITY.wal.kind: {
        const wal = ENTITY.wal.read(reader);
        this.#wals.set(wal.walId, wal);
        return;
      }
      case ENTITY.remoteWal.kind: {
        const remoteWal = ENTITY.remoteWal.read(reader);
        this.#remoteWals.set(remoteWal.walId, remoteWal);
        return;
      }
      case ENTITY.suspicion.kind: {
        const suspicion = ENTITY.suspicion.read(reader);
        this.#suspicions.set(suspicion.nodeId, suspicion);
        return;
      }
      case ENTITY.removedNodeId.kind:
        this.#removedNodeId = ENTITY.removedNodeId.read(reader);
        return;
      case ENTITY.config.kind: {
        const config = ENTITY.config.read(reader);
        const ofType = this.#configs.get(config.resourceType) ?? new Map<string, ResourceConfig>();
        this.#configs.set(config.resourceType, ofType.set(config.resourceName, config));
        return;
      }
      case ENTITY.object.kind: {
        const state = ENTITY.object.read(reader);
        this.#objects.set(state.object.number, { state, counted: 0 });
        return;
      }
      case ENTITY.replaced.kind: {
        const { objectNumber, replacedAtMs } = ENTITY.replaced.read(reader);
        const loaded = this.#object(objectNumber);
        loaded.state = { ...loaded.state, replacedAtMs };
        return;
      }
      case ENTITY.page.kind: {
        const { objectNumber, note } = ENTITY.page.read(reader);
        const loaded = this.#object(objectNumber);
        const { number, key, sizeBytes, nodeId, walId } = loaded.state.object;
        // This copy names each property, because the JavaScript engine would allocate more memory for a copy made with spread syntax.
        loaded.state = { ...loaded.state, object: { number, key, sizeBytes, nodeId, walId, page: note } };
        return;
      }
      case ENTITY.topic.kind: {
        const view = resolveTopic(ENTITY.topic.read(reader));
        this.#topics.set(view.topicId, { view, partitions: [] });
        return;
      }
      case ENTITY.fork.kind: {
        const { topicId, fork } = ENTITY.fork.read(reader);
        this.#topics.set(topicId, { ...this.#topic(topicId), fork });
        return;
      }
      case ENTITY.hidden.kind: {
        const { topicId, hidden } = ENTITY.hidden.read(reader);
        this.#topics.set(topicId, { ...this.#topic(topicId), hidden });
        return;
      }
      case ENTITY.retention.kind: {
        const { topicId, retention } = ENTITY.retention.read(reader);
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

  /**
   * Returns the cluster metadata that was loaded from a snapshot. Throws DamagedBytes if the loaded data does not match the checksum, the
   * objects' reference counts or the topics' partition counts that the snapshot states.
   */
  finish(slot: number, expectedHash: bigint): ClusterImage {
    this.#endRanges();
    const hash = BigInt.asUintN(64, this.#hash);
    if (hash !== expectedHash) throw new DamagedBytes(`image hash is ${hash.toString(16)}, stated ${expectedHash.toString(16)}`);
    const objects = ObjectMap.EMPTY.edit();
    const garbage = CowMap.empty<ObjectState>().edit();
    for (const { state, counted } of this.#objects.values()) {
      if (counted !== state.references) throw new DamagedBytes(`${state.object.key} has ${counted} references, stated ${state.references}`);
      objects.set(state);
      if (counted === 0) garbage.set(state.object.key, state);
    }
    const topicsById = CowMap.empty<TopicState>().edit();
    const topicIdsByName = CowMap.empty<string>().edit();
    const hiddenById = CowMap.empty<TopicState>().edit();
    let rangeCount = 0;
    for (const { view, ...rest } of this.#topics.values()) {
      const { length } = rest.partitions;
      if (length !== view.partitionCount) throw new DamagedBytes(`topic ${view.name} has ${length} partitions`);
      for (const partition of rest.partitions) rangeCount += countRangesOf(partition);
      (rest.hidden === undefined ? topicsById : hiddenById).set(view.topicId, { ...view, ...rest });
      if (rest.hidden === undefined) topicIdsByName.set(view.name, view.topicId);
    }
    return new ClusterImage({
      clusterId: this.#clusterId,
      slot,
      hash,
      controller: this.#controller,
      counters: this.#counters,
      features: this.#features,
      brokersById: this.#brokers,
      members: this.#members,
      takeovers: { remoteWals: this.#remoteWals, suspicions: this.#suspicions, removedNodeId: this.#removedNodeId },
      wals: this.#wals,
      configs: this.#configs,
      dotted: indexDottedNames(topicsById.values()),
      topicsById: topicsById.done(),
      topicIdsByName: topicIdsByName.done(),
      hiddenById: hiddenById.done(),
      rangeCount,
      changedPartitions: new Map(),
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
    const partition = readPartition(reader, this.#refer);
    partitions.push(partition);
    if (hidden === undefined) addCount(this.#partitionCounts, partition.ownerWalId, 1);
  }

  #addToPartition(kind: number, reader: ByteReader): void {
    const topicId = reader.uuid();
    const index = reader.varint();
    const partitions = this.#topic(topicId).partitions;
    const partition = partitions[index];
    if (partition === undefined) throw new DamagedBytes(`entity of kind ${kind} of unknown partition ${topicId}-${index}`);
    if (kind === ENTITY.range.kind) {
      if (this.#open?.partitions !== partitions || this.#open.index !== index) this.#endRanges();
      this.#open ??= { partitions, index, ranges: partition.ranges };
      this.#open.ranges = this.#open.ranges.append(readRangeEntry(reader, this.#refer));
    } else if (kind === ENTITY.uncleaned.kind) {
      const step = readUncleanedStep(reader, this.#refer);
      partitions[index] = { ...partition, uncleaned: [...(partition.uncleaned ?? []), step] };
    } else {
      const offset = reader.varint();
      const isCompacted = kind === ENTITY.compacted.kind;
      partitions[index] = { ...partition, [isCompacted ? "compactedEndOffset" : "forkLimitOffset"]: offset };
    }
  }

  #endRanges(): void {
    if (this.#open === undefined) return;
    const { partitions, index, ranges } = this.#open;
    partitions[index] = { ...partitions[index]!, ranges: ranges.compact() };
    this.#open = undefined;
  }

  #topic(topicId: string): LoadedTopic {
    const topic = this.#topics.get(topicId);
    if (topic === undefined) throw new DamagedBytes(`partition of unknown topic ${topicId}`);
    return topic;
  }

  #object(objectNumber: number): LoadedObject {
    const loaded = this.#objects.get(objectNumber);
    if (loaded === undefined) throw new DamagedBytes(`reference to unknown object ${objectNumber}`);
    return loaded;
  }

  readonly #refer = (objectNumber: number): SegmentObject => {
    const loaded = this.#object(objectNumber);
    loaded.counted++;
    return loaded.state.object;
  };
}

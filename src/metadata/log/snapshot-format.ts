/**
 * The format of a metadata snapshot, which stores the cluster's metadata as of one log entry. A snapshot consists of several objects,
 * called chunks, and a manifest that lists them. A chunk holds encoded items, such as topics and partitions (`entities.ts`). Its content
 * depends only on the metadata, so writing it twice is harmless. If a chunk has not changed since the last snapshot, the new manifest lists
 * the existing object.
 *
 * Both kinds of object begin with 8 bytes of magic, the format version 1 as a u32, and the CRC32C of the rest as a u32.
 *
 * | object   | magic    | rest                                                                                                       |
 * |----------|----------|------------------------------------------------------------------------------------------------------------|
 * | chunk    | WEIRSNAP | entities: kind u8, length varint, body                                                                     |
 * | manifest | WEIRMANI | cluster id uuid, slot i64, image hash u64, floor step i64, floor i64, chunks: count varint, then each      |
 * |          |          | key string (below the cluster's folder), size varint, xxHash64 of its bytes u64; to be read in this order  |
 */

import type { Crc32c } from "../../base/crc32c.ts";
import { sortInSteps } from "../../base/work/steps.ts";
import { type ByteReader, ByteWriter, DamagedBytes } from "../byte-codec.ts";
import type { CowMap } from "../cow-map.ts";
import { countRangesOf, ENTITY, type Entity, type ObjectState, type PartitionState, type TopicState } from "../entities.ts";
import type { ClusterImage } from "../image.ts";
import { beginChecked, openChecked, sealChecked, troubleOf } from "./log-batch.ts";

export interface SnapshotChunkRef {
  readonly key: string;
  readonly sizeBytes: number;
  readonly hash: bigint;
}

export interface SnapshotManifest {
  readonly clusterId: string;
  readonly slot: number;
  readonly imageHash: bigint;
  readonly floorStep: number;
  readonly floor: number;
  readonly chunks: readonly SnapshotChunkRef[];
}

const CHUNK_MAGIC = "WEIRSNAP";
const MANIFEST_MAGIC = "WEIRMANI";
const VERSION = 1;
/**
 * The objects that hold records are numbered in sequence. A metadata snapshot lists them in chunks, each for this many consecutive numbers.
 * New objects affect only the last chunks, so the next snapshot can often reuse the others.
 */
const OBJECTS_PER_CHUNK = 16_384;
/**
 * A metadata snapshot is split into objects (chunks), and the hash of a topic's id selects its chunk. Each chunk should hold up to about
 * this many partitions and offset ranges together.
 */
const ENTITIES_PER_TOPIC_CHUNK = 16_384;
const MAX_TOPIC_CHUNKS = 256;
/**
 * A metadata snapshot is split into objects (chunks). When a chunk with topics reaches this size, the next chunk begins. That may be in the
 * middle of a topic, because a topic can have 100,000 partitions.
 */
const TOPIC_CHUNK_BYTES = 2 * 1024 * 1024;
/**
 * The encoder of a metadata snapshot yields after about this many items, such as partitions or offset ranges, so that it does not block the
 * event loop.
 */
const STEP_ENTITIES = 128;

/** The snapshot encoder yields the bytes of each finished snapshot object, or undefined when it only pauses to let other work run. */
type Steps = Generator<Uint8Array | undefined>;

export function chunkHash(bytes: Uint8Array): bigint {
  return Bun.hash.xxHash64(bytes);
}

/**
 * Encodes a metadata snapshot, and yields the bytes of its objects (chunks) in the order in which they must be read. In between it yields
 * undefined, so that the caller can let other work run.
 */
export function* encodeChunks(image: ClusterImage, crc32c: Crc32c): Steps {
  yield sealChecked(yield* encodeCluster(image), crc32c);
  yield* encodeObjects(image, crc32c);
  yield* encodeTopics(image.parts.topicsById, crc32c);
  yield* encodeTopics(image.parts.hiddenById, crc32c);
}

/**
 * Decodes one object (chunk) of a metadata snapshot. Calls `visit` for each item in it, such as a topic or a partition, with a reader that
 * is positioned at the item's data. Throws a Trouble that names `key` if the chunk is damaged.
 */
export function decodeChunk(bytes: Uint8Array, key: string, crc32c: Crc32c, visit: (kind: number, reader: ByteReader) => void): void {
  try {
    const reader = openChecked(bytes, CHUNK_MAGIC, VERSION, crc32c);
    while (reader.remaining > 0) {
      const kind = reader.u8();
      const length = reader.count(1);
      const end = reader.position + length;
      visit(kind, reader);
      if (reader.position !== end) throw new DamagedBytes(`entity of kind ${kind} is off its length`);
    }
  } catch (error) {
    throw troubleOf(error, key);
  }
}

export function encodeManifest(manifest: SnapshotManifest, crc32c: Crc32c): Uint8Array {
  const writer = beginChecked(MANIFEST_MAGIC, VERSION);
  writer.uuid(manifest.clusterId);
  writer.i64(manifest.slot);
  writer.u64(manifest.imageHash);
  writer.i64(manifest.floorStep);
  writer.i64(manifest.floor);
  writer.varint(manifest.chunks.length);
  for (const chunk of manifest.chunks) {
    writer.string(chunk.key);
    writer.varint(chunk.sizeBytes);
    writer.u64(chunk.hash);
  }
  return sealChecked(writer, crc32c);
}

export function decodeManifest(bytes: Uint8Array, key: string, crc32c: Crc32c): SnapshotManifest {
  try {
    const reader = openChecked(bytes, MANIFEST_MAGIC, VERSION, crc32c);
    const head = { clusterId: reader.uuid(), slot: reader.i64(), imageHash: reader.u64(), floorStep: reader.i64(), floor: reader.i64() };
    const chunks: SnapshotChunkRef[] = [];
    for (let rest = reader.count(10); rest > 0; rest--) {
      chunks.push({ key: reader.string(), sizeBytes: reader.varint(), hash: reader.u64() });
    }
    reader.expectEnd();
    return { ...head, chunks };
  } catch (error) {
    throw troubleOf(error, key);
  }
}

function* encodeCluster({ parts }: ClusterImage): Generator<undefined, ByteWriter> {
  const writer = beginChecked(CHUNK_MAGIC, VERSION);
  if (parts.controller.epoch > 0) writeEntity(writer, ENTITY.controller, parts.controller);
  const { nextProducerId, nextObjectNumber } = parts.counters;
  if (nextProducerId > 0 || nextObjectNumber > 0) writeEntity(writer, ENTITY.counters, parts.counters);
  for (const [name, level] of sortedEntries(parts.features)) writeEntity(writer, ENTITY.feature, { name, level });
  for (const [, broker] of sortedEntries(parts.brokersById)) writeEntity(writer, ENTITY.broker, broker);
  for (const [, member] of sortedEntries(parts.members)) writeEntity(writer, ENTITY.member, member);
  for (const [, wal] of sortedEntries(parts.wals)) writeEntity(writer, ENTITY.wal, wal);
  const { remoteWals, suspicions, removedNodeId } = parts.takeovers;
  for (const [, remoteWal] of sortedEntries(remoteWals)) writeEntity(writer, ENTITY.remoteWal, remoteWal);
  // Reports of unresponsive brokers are written to the snapshot in order of node id. The ids are sorted as strings, so 10 comes before 9.
  for (const nodeId of [...suspicions.keys()].sort()) writeEntity(writer, ENTITY.suspicion, suspicions.get(nodeId)!);
  if (removedNodeId > 0) writeEntity(writer, ENTITY.removedNodeId, removedNodeId);
  // The settings of brokers, groups and other resources are written in the order of the string `TYPE:NAME`. So type 16 comes before type 4.
  for (const [, ofType] of [...parts.configs].sort(([left], [right]) => (`${left}:` < `${right}:` ? -1 : 1))) {
    for (const name of yield* sortInSteps([...ofType.keys()])) {
      writeEntity(writer, ENTITY.config, ofType.get(name)!);
      yield;
    }
  }
  return writer;
}

function* encodeObjects({ parts }: ClusterImage, crc32c: Crc32c): Steps {
  const byChunk = new Map<number, ObjectState[]>();
  let count = 0;
  for (const state of parts.objects.values()) {
    if (++count % STEP_ENTITIES === 0) yield;
    const chunk = Math.floor(state.object.number / OBJECTS_PER_CHUNK);
    const states = byChunk.get(chunk);
    if (states === undefined) byChunk.set(chunk, [state]);
    else states.push(state);
  }
  for (const [, states] of sortedEntries(byChunk)) {
    const writer = beginChecked(CHUNK_MAGIC, VERSION);
    const byNumber = new Array<ObjectState | undefined>(OBJECTS_PER_CHUNK).fill(undefined);
    for (const state of states) byNumber[state.object.number % OBJECTS_PER_CHUNK] = state;
    for (const state of byNumber) {
      if (state === undefined) continue;
      if (++count % STEP_ENTITIES === 0) yield;
      const { object, replacedAtMs } = state;
      writeEntity(writer, ENTITY.object, state);
      if (object.page !== undefined) writeEntity(writer, ENTITY.page, { objectNumber: object.number, note: object.page });
      if (replacedAtMs !== undefined) writeEntity(writer, ENTITY.replaced, { objectNumber: object.number, replacedAtMs });
    }
    yield sealChecked(writer, crc32c);
  }
}

function* encodeTopics(topicsById: CowMap<TopicState>, crc32c: Crc32c): Steps {
  let [entities, count] = [0, 0];
  for (const { partitions } of topicsById.values()) {
    entities += 1 + partitions.length;
    for (const partition of partitions) {
      entities += countRangesOf(partition);
      if (++count % STEP_ENTITIES === 0) yield;
    }
  }
  let groups = 1;
  while (groups < MAX_TOPIC_CHUNKS && entities / groups > ENTITIES_PER_TOPIC_CHUNK) groups *= 2;
  for (let group = 0; group < groups; group++) {
    const topics = topicsById.valuesOfGroup(group, groups);
    topics.sort((left, right) => (left.topicId < right.topicId ? -1 : 1));
    if (topics.length > 0) yield* encodeGroup(topics, crc32c);
    if (groups > 1) yield;
  }
}

function* encodeGroup(topics: readonly TopicState[], crc32c: Crc32c): Steps {
  let writer = beginChecked(CHUNK_MAGIC, VERSION);
  let stepEntities = 0;
  for (const topic of topics) {
    writeTopic(writer, topic);
    for (const [index, partition] of topic.partitions.entries()) {
      if (writer.length >= TOPIC_CHUNK_BYTES) {
        yield sealChecked(writer, crc32c);
        writer = beginChecked(CHUNK_MAGIC, VERSION);
      }
      writePartition(writer, topic.topicId, index, partition);
      stepEntities += 1 + countRangesOf(partition);
      if (stepEntities < STEP_ENTITIES) continue;
      stepEntities = 0;
      yield;
    }
  }
  yield sealChecked(writer, crc32c);
}

function writeTopic(writer: ByteWriter, topic: TopicState): void {
  const { topicId } = topic;
  writeEntity(writer, ENTITY.topic, topic);
  if (topic.fork !== undefined) writeEntity(writer, ENTITY.fork, { topicId, fork: topic.fork });
  if (topic.hidden !== undefined) writeEntity(writer, ENTITY.hidden, { topicId, hidden: topic.hidden });
  if (topic.retention !== undefined) writeEntity(writer, ENTITY.retention, { topicId, retention: topic.retention });
}

function writePartition(writer: ByteWriter, topicId: string, index: number, partition: PartitionState): void {
  writeEntity(writer, ENTITY.partition, { topicId, index, value: partition });
  const { compactedEndOffset, forkLimitOffset } = partition;
  if (compactedEndOffset !== undefined) writeEntity(writer, ENTITY.compacted, { topicId, index, value: compactedEndOffset });
  if (forkLimitOffset !== undefined) writeEntity(writer, ENTITY.forkLimit, { topicId, index, value: forkLimitOffset });
  partition.ranges.forEach((range) => {
    writeEntity(writer, ENTITY.range, { topicId, index, value: range });
  });
  for (const step of partition.uncleaned ?? []) writeEntity(writer, ENTITY.uncleaned, { topicId, index, value: step });
}

const scratch = new ByteWriter(512);

function writeEntity<Value>(writer: ByteWriter, { kind, write }: Entity<Value>, value: NoInfer<Value>): void {
  scratch.clear();
  write(scratch, value);
  writer.u8(kind);
  writer.bytes(scratch.view());
}

function sortedEntries<K extends string | number, V>(map: ReadonlyMap<K, V>): [K, V][] {
  return [...map].sort(([left], [right]) => (left < right ? -1 : left > right ? 1 : 0));
}

/**
 * Codecs for the embedded messages that consumers of the classic group protocol exchange through the coordinator. They are
 * ConsumerProtocolSubscription and ConsumerProtocolAssignment, versions 0-3. For a classic member of a KIP-848 group, the coordinator
 * itself reads the subscription and writes the assignment ("online migration").
 *
 * - Subscription: int16 version, array of string, nullable bytes. v1 adds the owned partitions as array of (string, array of int32), v2 an
 *   int32 generation, and v3 a nullable string rack.
 * - Assignment: int16 version, array of (string, array of int32), nullable bytes.
 *
 * An unknown later version is read like version 3, because new versions only append fields.
 */
import { DecodeError } from "./codec-error.ts";
import { Reader } from "./reader.ts";
import { Writer } from "./writer.ts";

export interface EmbeddedSubscription {
  readonly version: number;
  readonly topics: readonly string[];
  readonly owned: ReadonlyMap<string, readonly number[]>;
  readonly rackId: string | undefined;
}

export interface EmbeddedAssignment {
  /** Maps each topic name to its assigned partitions. */
  readonly partitions: ReadonlyMap<string, readonly number[]>;
  /** Whether the assignment has user data. Only the client-side assignor that wrote it understands that data. */
  readonly hasUserData: boolean;
}

/** Returns undefined if the bytes are not a subscription. */
export function readSubscription(metadata: Uint8Array): EmbeddedSubscription | undefined {
  return tryRead(metadata, (reader) => {
    const version = reader.readInt16();
    const topics = reader.readStringArray(reader.readArrayLength("topics"), "topics");
    reader.readNullableBytes();
    const owned = version >= 1 ? readPartitions(reader) : new Map();
    if (version >= 2) reader.readInt32();
    const rackId = version >= 3 ? (reader.readNullableString("rackId") ?? undefined) : undefined;
    return { version, topics, owned, rackId };
  });
}

/** Reads only the topic list, with which every version begins. Returns undefined if the bytes are not a subscription. */
export function readSubscribedTopics(metadata: Uint8Array): readonly string[] | undefined {
  return tryRead(metadata, (reader) => {
    reader.readInt16();
    return reader.readStringArray(reader.readArrayLength("topics"), "topics");
  });
}

export function readAssignment(bytes: Uint8Array): EmbeddedAssignment | undefined {
  if (bytes.length === 0) return { partitions: new Map(), hasUserData: false };
  return tryRead(bytes, (reader) => {
    reader.readInt16();
    const partitions = readPartitions(reader);
    return { partitions, hasUserData: (reader.readNullableBytes()?.length ?? 0) > 0 };
  });
}

/**
 * Removes topics from a subscription. Returns the same bytes if all topics are kept. Otherwise the user data is removed too, because
 * assignors put topic names into it.
 */
export function filterSubscription(metadata: Uint8Array, isKept: (topic: string) => boolean): Uint8Array {
  const { topics = [], owned = new Map<string, readonly number[]>() } = readSubscription(metadata) ?? {};
  if ([...topics, ...owned.keys()].every(isKept)) return metadata;
  const [writer, kept] = [new Writer(), topics.filter(isKept)];
  writer.writeInt16(1);
  writer.writeArrayLength(kept.length);
  for (const topic of kept) writer.writeString(topic, "topic");
  writer.writeInt32(-1);
  const keptOwned = [...owned].filter(([topic]) => isKept(topic));
  writePartitions(writer, keptOwned);
  return writer.toBytes();
}

/** Removes topics from an assignment. Returns the same bytes if all topics are kept. Otherwise the user data is removed too. */
export function filterAssignment(bytes: Uint8Array, isKept: (topic: string) => boolean): Uint8Array {
  const partitions = readAssignment(bytes)?.partitions;
  if (partitions === undefined || partitions.keys().every(isKept)) return bytes;
  const kept = [...partitions].filter(([topic]) => isKept(topic));
  return encodeAssignment(kept, 0);
}

type NamedPartitions = readonly (readonly [topic: string, partitions: readonly number[]])[];

/** Encodes an assignment without user data. */
export function encodeAssignment(partitions: NamedPartitions, version: number): Uint8Array {
  const writer = new Writer();
  writer.writeInt16(version);
  writePartitions(writer, partitions);
  writer.writeInt32(-1);
  return writer.toBytes();
}

function writePartitions(writer: Writer, topics: NamedPartitions): void {
  writer.writeArrayLength(topics.length);
  for (const [topic, partitions] of topics) {
    writer.writeString(topic, "topic");
    writer.writeArrayLength(partitions.length);
    for (const partition of partitions) writer.writeInt32(partition);
  }
}

type Rename = (topic: string) => string;

/** Renames the topics in a subscription, and changes nothing else. Bytes that are not a subscription are returned unchanged. */
export function renameSubscription(metadata: Uint8Array, rename: Rename): Uint8Array {
  return rewrite(metadata, (reader, writer, version, keep) => {
    const topics = reader.readStringArray(reader.readArrayLength("topics"), "topics");
    writer.writeArrayLength(topics.length);
    for (const topic of topics) writer.writeString(rename(topic), "topic");
    // `keep()` saves the renamed topic list, even if the rest of the subscription cannot be parsed. That happens with some clients. They
    // put their assignor's version into the version field, and then omit the owned partitions that a subscription of that version must
    // have.
    keep();
    if (version < 1) return;
    const userDataAt = reader.pos;
    reader.readNullableBytes();
    writer.writeRaw(metadata.subarray(userDataAt, reader.pos));
    renamePartitions(reader, writer, rename);
  });
}

/** Renames the topics in an assignment, and changes nothing else. Bytes that are not an assignment are returned unchanged. */
export function renameAssignment(bytes: Uint8Array, rename: Rename): Uint8Array {
  return rewrite(bytes, (reader, writer) => renamePartitions(reader, writer, rename));
}

/**
 * Rewrites a consumer's subscription or assignment. The callback `copy` reads the fields after the version, and writes their new form. Any
 * bytes that it does not read are appended unchanged. It may call `keep` to save its progress. After a decode error, the output is cut back
 * to the last saved point, and the remaining input is appended unchanged.
 */
function rewrite(bytes: Uint8Array, copy: (reader: Reader, writer: Writer, version: number, keep: () => void) => void): Uint8Array {
  const writer = new Writer();
  let [readBytes, writtenBytes] = [0, 0];
  tryRead(bytes, (reader) => {
    const keep = (): void => {
      [readBytes, writtenBytes] = [reader.pos, writer.sizeBytes];
    };
    const version = reader.readInt16();
    writer.writeInt16(version);
    copy(reader, writer, version, keep);
    keep();
  });
  return Buffer.concat([writer.toBytes().subarray(0, writtenBytes), bytes.subarray(readBytes)]);
}

function renamePartitions(reader: Reader, writer: Writer, rename: Rename): void {
  const length = reader.readArrayLength("topics");
  writer.writeArrayLength(length);
  for (let index = 0; index < length; index++) {
    writer.writeString(rename(reader.readString("topic")), "topic");
    const count = reader.readArrayLength("partitions");
    writer.writeArrayLength(count);
    writer.writeRaw(reader.readRaw(4 * count));
  }
}

function readPartitions(reader: Reader): Map<string, readonly number[]> {
  const partitions = new Map<string, readonly number[]>();
  const length = reader.readArrayLength("topics");
  for (let index = 0; index < length; index++) {
    const topic = reader.readString("topic");
    partitions.set(topic, reader.readInt32Array(reader.readArrayLength("partitions")));
  }
  return partitions;
}

function tryRead<T>(bytes: Uint8Array, read: (reader: Reader) => T): T | undefined {
  try {
    return read(new Reader(bytes));
  } catch (error) {
    if (error instanceof DecodeError) return undefined;
    throw error;
  }
}

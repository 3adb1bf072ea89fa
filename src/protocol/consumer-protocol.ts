/**
 * What consumers of the classic protocol tell each other through the coordinator: ConsumerProtocolSubscription and
 * ConsumerProtocolAssignment, versions 0-3. A consumer group that has such members reads the one and writes the other (KIP-848, "online
 * migration").
 *
 *     subscription   int16 version, array of string, nullable bytes; v1+: array of (string, array of int32) owned;
 *                    v2+: int32 generation; v3+: nullable string rack
 *     assignment     int16 version, array of (string, array of int32), nullable bytes
 *
 * A later version begins as the last one known does.
 */
import { DecodeError } from "./codec-error.ts";
import { Reader } from "./reader.ts";

export interface EmbeddedSubscription {
  readonly version: number;
  readonly topics: readonly string[];
  readonly owned: ReadonlyMap<string, readonly number[]>;
  readonly rackId: string | undefined;
}

export interface EmbeddedAssignment {
  /** By topic name. */
  readonly partitions: ReadonlyMap<string, readonly number[]>;
  /** Of an assignor of the clients' own: nobody else understands it. */
  readonly hasUserData: boolean;
}

/** Undefined when the bytes are something else. */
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

export function readAssignment(bytes: Uint8Array): EmbeddedAssignment | undefined {
  if (bytes.length === 0) return { partitions: new Map(), hasUserData: false };
  return tryRead(bytes, (reader) => {
    reader.readInt16();
    const partitions = readPartitions(reader);
    return { partitions, hasUserData: (reader.readNullableBytes()?.length ?? 0) > 0 };
  });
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

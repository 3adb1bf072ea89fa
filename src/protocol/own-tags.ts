/**
 * The tagged fields that Weir adds to Kafka's messages. Servers and clients that do not know a tag ignore it. The tags begin at 10,100, far
 * above those that Kafka assigns one by one. Declaring a tag twice fails an assertion at startup.
 *
 * A *call* is a request of Weir's own that travels as a tagged field of DescribeCluster. Its response uses the same tag. Each call is
 * declared beside its types, and `api/own/own-calls.ts` serves them.
 */
import { assert } from "../base/assert.ts";
import { encodeJsonInSlices, parseJsonInSlices } from "../base/text/json-in-slices.ts";
import type { TimeSlices } from "../base/time-slices.ts";
import type { UnknownTaggedField } from "./field-types.ts";

export interface Tagged {
  readonly unknownTaggedFields?: readonly UnknownTaggedField[];
}

export interface TagCodec<Value> {
  encode(value: Value): Uint8Array;
  /** Decodes the field's bytes, which in a request may be anything that a client sends. If it returns undefined, the field is ignored. */
  decode(data: Uint8Array): Value | undefined;
}

export interface OwnField<Value> {
  /** Encodes a value as the `unknownTaggedFields` of a message. */
  write(value: Value): UnknownTaggedField[];
  /** Returns the field's value, or undefined if the message lacks the field. If a response lacks it, the server does not know the tag. */
  read(message: Tagged): Value | undefined;
  /**
   * These work like `write` and `read`, but spread the JSON encoding or parsing over event-loop iterations. They are for values whose size
   * grows with the cluster.
   */
  writeInSlices(value: Value, slices: TimeSlices): Promise<UnknownTaggedField[]>;
  readInSlices(message: Tagged, startSlices: () => TimeSlices): Promise<Value | undefined>;
}

export interface OwnCall<Request, Answer> {
  readonly tag: number;
  readonly request: OwnField<Request>;
  readonly answer: OwnField<Answer>;
}

/** The largest JSON value of a tagged field that is parsed synchronously. A larger one is parsed over several event-loop iterations. */
const SHORT_JSON_BYTES = 64 * 1024;

const OWN_TAGS = { from: 10_100, below: 11_000 };
/** The calls of the schema registry and of `weir restore --topic`. Their bytes are not parsed as a whole, and have limits of their own. */
const TAGS_WITH_BYTES: readonly number[] = [10_111, 10_210];
/** The memory that a byte of JSON can take when it is parsed. The three bytes of "{}," become an object of 64 bytes, and its reference. */
const JSON_COST_FACTOR = 32;

/** Returns the memory that is charged for the content of a tagged field in a request. */
export function estimateTagCost(tag: number, sizeBytes: number): number {
  return tag < OWN_TAGS.from || tag >= OWN_TAGS.below || TAGS_WITH_BYTES.includes(tag) ? 0 : JSON_COST_FACTOR * sizeBytes;
}

const declared = new Set<number>();

export function ownField<Value>(tag: number, codec: TagCodec<Value>): OwnField<Value> {
  assert(!declared.has(tag), `tag ${tag} is declared twice`);
  declared.add(tag);
  return makeField(tag, codec);
}

export function ownCall<Request, Answer>(tag: number, request: TagCodec<Request>, answer: TagCodec<Answer>): OwnCall<Request, Answer> {
  return { tag, request: ownField(tag, request), answer: makeField(tag, answer) };
}

function makeField<Value>(tag: number, { encode, decode }: TagCodec<Value>): OwnField<Value> {
  const findData = ({ unknownTaggedFields }: Tagged) => unknownTaggedFields?.find((field) => field.tag === tag)?.data;
  return {
    write: (value) => [{ tag, data: encode(value) }],
    read(message) {
      const data = findData(message);
      return data && decode(data);
    },
    writeInSlices: async (value, slices) => [
      { tag, data: encode === encodeJson ? await encodeJsonInSlices(slices, value) : encode(value) },
    ],
    async readInSlices(message, startSlices) {
      const data = findData(message);
      const isLong = data !== undefined && data.length > SHORT_JSON_BYTES && decode === decodeJson;
      return isLong ? ((await parseJsonInSlices(startSlices(), data)) as Value) : data && decode(data);
    },
  };
}

const encodeJson = (value: unknown): Uint8Array => Buffer.from(JSON.stringify(value));
const decodeJson = <Value>(data: Uint8Array): Value => JSON.parse(Buffer.from(data).toString()) as Value;

/** The codec of a field without data, whose presence is the whole message. */
export const EMPTY: TagCodec<null> = { encode: () => new Uint8Array(), decode: () => null };

/** A JSON codec that validates nothing, so it is meant for responses. */
export function json<Value>(): TagCodec<Value> {
  return { encode: encodeJson, decode: decodeJson };
}

export function pickStrings(list: unknown): string[] {
  return Array.isArray(list) ? [...new Set(list.filter((each) => typeof each === "string"))] : [];
}

/**
 * Returns a JSON codec for a request that clients send. `read` validates the parsed fields, and builds the request. If the JSON is invalid
 * or `read` throws, the tagged field is ignored.
 */
export function checked<Request>(read: (fields: Record<string, unknown>) => Request): TagCodec<Request> {
  return {
    ...json<Request>(),
    decode(data) {
      try {
        return read(json<Record<string, unknown> | null>().decode(data) ?? {});
      } catch {
        return undefined;
      }
    },
  };
}

/**
 * A tagged field of AlterPartitionReassignments, which `weir cluster move` and `weir cluster drain` send. The request then names one broker
 * for each partition. That broker becomes the leader, and the replication factor does not change. With `isDrain`, the partitions are not
 * pinned to their new brokers.
 */
export const OWNER_MOVE = ownField<{ readonly isDrain: boolean }>(10_102, {
  encode: ({ isDrain }) => (isDrain ? Uint8Array.of(1) : new Uint8Array()),
  decode: (data) => ({ isDrain: data[0] === 1 }),
});

/** A tagged field of the Metadata request that also asks for the leaders of topics that are being restored. */
export const OWNER_LISTING = ownField(10_105, EMPTY);

/** A tagged field of the DescribeCluster request that asks for the brokers' own addresses, also if the client's zone has relays. */
export const OWN_ADDRESSES = ownField(10_107, EMPTY);

/**
 * A tagged field of ListGroups. It asks for the number of `__consumer_offsets` partitions that have no leader. No broker lists the consumer
 * groups of those partitions, so a number above 0 means that the list may be incomplete.
 */
export const OFFLINE_GROUPS = ownCall(10_106, EMPTY, json<number>());

/** Makes requests of any API with one very long list. The codecs say which lists there are, so a new one needs no entry here. */
import type { AnyApiDefinition } from "../../../src/protocol/api-definition.ts";
import { ITEM_BYTES, MAX_ARRAY_ELEMENTS, Reader, ZERO_UUID } from "../../../src/protocol/reader.ts";
import { Writer } from "../../../src/protocol/writer.ts";
import { encodeRequest } from "../../support/kafka-connection.ts";

type Struct = Record<string, unknown>;
/** The fields that lead to a list. The first element of each list on the way is taken. */
type Path = readonly string[];

export interface LargeRequest {
  readonly name: string;
  make(): Buffer;
}

const LONG_CHARS = 30_000;
const isStruct = (value: unknown): value is Struct => typeof value === "object" && value !== null && !(value instanceof Uint8Array);

/** Returns a request that has one element in each list. */
function makeSample(api: AnyApiDefinition, version: number): Struct {
  const answerFor = (method: string): unknown => {
    if (method.endsWith("ArrayLength")) return 1;
    if (method.endsWith("StringArray")) return ["s"];
    if (method.endsWith("Array")) return [method === "readInt64Array" ? 0n : 0];
    if (method.endsWith("String")) return "s";
    if (method.endsWith("Bytes")) return new Uint8Array();
    const fixed: Struct = { readBool: false, readInt64: 0n, readUuid: ZERO_UUID, readUnknownTags: undefined };
    return method in fixed ? fixed[method] : 0;
  };
  const reader = new Proxy(
    {},
    { get: (_, method: string) => (name: unknown) => (method.startsWith("toStored") ? name : answerFor(method)) },
  );
  return api.readRequest(reader as Reader, version) as Struct;
}

function* listPaths(struct: Struct, above: Path = []): Generator<Path> {
  for (const [field, value] of Object.entries(struct)) {
    const isList = Array.isArray(value);
    if (isList && value.length > 0) yield [...above, field];
    const inner = isList ? value[0] : value;
    if (isStruct(inner)) yield* listPaths(inner, [...above, field]);
  }
}

/** Returns `base` with the list at `path` made from its first element. What `base` lacks on the way comes from `sample`. */
function replaceList(base: Struct, sample: Struct, [field, ...rest]: Path, make: (element: unknown) => unknown[]): Struct {
  const firstOf = (value: unknown) => (Array.isArray(value) ? value[0] : value);
  const [ofSample, ofBase] = [firstOf(sample[field!]), firstOf(base[field!])];
  if (rest.length === 0) return { ...base, [field!]: make(ofBase ?? ofSample) };
  const inner = replaceList((ofBase ?? ofSample) as Struct, ofSample as Struct, rest, make);
  return { ...base, [field!]: Array.isArray(sample[field!]) ? [inner] : inner };
}

const isName = (value: unknown, field: string): value is string =>
  typeof value === "string" && value !== "" && !/(opic|Directory)Id$/.test(field);

/** Returns a variant of an element, with other names and another partition. */
function vary(element: unknown, index: number, chars: number, field = "index"): unknown {
  if (isName(element, field)) return `${element}${index}`.padEnd(chars, "x");
  if (typeof element === "number") return /^(index|partition|partitionIndex)$/.test(field) ? index : element;
  if (!isStruct(element) || Array.isArray(element)) return element;
  const varied = { ...element };
  for (const key in varied) varied[key] = vary(varied[key], index, chars, key);
  return varied;
}

/** Encodes a request with `count` equal elements, from its encodings with one and with two. */
function repeatElement(one: Buffer, two: Buffer, count: number, isCompact: boolean): Buffer {
  const start = one.findIndex((byte, at) => byte !== two[at]) + 1;
  const end = start + two.length - one.length;
  const length = new Writer();
  length.writeListLength(count, isCompact);
  // The broker closes the connection after the length of a larger frame, and never reads the rest.
  const elements = Buffer.alloc(Math.min(count * (end - start), 101 * 1024 ** 2), one.subarray(start, end));
  return Buffer.concat([one.subarray(0, start - (isCompact ? 1 : 4)), length.toBytes(), elements, one.subarray(end)]);
}

/** `base` is an ordinary request. `limitBytes` is the work memory of one request. */
export function* listLargeRequests(api: AnyApiDefinition, version: number, base: unknown, limitBytes: number): Generator<LargeRequest> {
  const sample = makeSample(api, version);
  for (const path of listPaths(sample)) {
    const encode = (make: (element: unknown) => unknown[]) =>
      encodeRequest(api, version, replaceList(base as Struct, sample, path, make), 1);
    const repeat = (count: number) => encode((element) => Array(count).fill(element));
    const repeatFast = (count: number) => repeatElement(repeat(1), repeat(2), count, version >= api.flexibleFrom);
    const differ = (count: number, chars: number) =>
      encode((element) => Array.from({ length: count }, (_, at) => vary(element, at, chars)));
    /** Returns how many elements just fit the limit. */
    const countFitting = (make: (count: number) => Buffer): number => {
      const [one, two] = [measure(api, version, make(1)), measure(api, version, make(2))];
      return Math.floor((limitBytes - one) / (two - one));
    };
    const name = `${api.name} ${path.join(".")}`;
    yield { name: `${name}: equal items at the limit`, make: () => repeatFast(countFitting(repeat)) };
    const makeDiffering = (chars: number) => () =>
      differ(
        countFitting((count) => differ(count, chars)),
        chars,
      );
    yield { name: `${name}: different items at the limit`, make: makeDiffering(24) };
    if (differ(1, LONG_CHARS).length > LONG_CHARS) yield { name: `${name}: long strings at the limit`, make: makeDiffering(LONG_CHARS) };
    yield { name: `${name}: a million items`, make: () => repeatFast(MAX_ARRAY_ELEMENTS) };
    yield { name: `${name}: ten times the limit`, make: () => repeatFast(10 * countFitting(repeat)) };
  }
}

function measure(api: AnyApiDefinition, version: number, request: Buffer): number {
  const reader = new Reader(request, 10 + request.readInt16BE(8) + api.requestHeaderVersion(version) - 1);
  // These are Produce and Fetch.
  if (api.key <= 1) reader.itemBytes = ITEM_BYTES / 2;
  api.readRequest(reader, version);
  return reader.costBytes;
}

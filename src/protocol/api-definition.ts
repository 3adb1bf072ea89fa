/**
 * Describes one Kafka API with its generated codecs. The fields of messages have these types:
 *
 * - int8, int16, int32, uint16, uint32 and float64 are numbers.
 * - int64 is a bigint. Clients may send any value, so handlers check its range.
 * - A uuid is its 22-character base64url string. Kafka's zero uuid is "AAAAAAAAAAAAAAAAAAAAAA".
 * - bytes is a view into the frame, and records is `Records | null`.
 * - Strings and arrays are JavaScript's own, and a nullable field is `T | null`.
 * - Unknown tagged fields are kept in `unknownTaggedFields`, which is absent if there are none.
 */

import type { Steps } from "../base/work/steps.ts";
import type { Reader } from "./reader.ts";
import type { Writer } from "./writer.ts";

export interface ApiDefinition<Request, Response> {
  readonly key: number;
  /** The API's name as in Kafka's ApiKeys, such as "Produce". */
  readonly name: string;
  /** The range of valid versions, according to the message definitions of Kafka 4.4. */
  readonly minVersion: number;
  readonly maxVersion: number;
  /** Whether the highest version is unstable. It is then served only if unstable API versions are enabled. */
  readonly latestVersionUnstable: boolean;
  /** The first flexible version (KIP-482), or 32767 if the API has none. */
  readonly flexibleFrom: number;
  /** Returns the version of the request header for an API version. It is 1 or 2. */
  requestHeaderVersion(version: number): number;
  /** Returns the version of the response header for an API version. It is 0 or 1, and always 0 for ApiVersions. */
  responseHeaderVersion(version: number): number;
  readRequest(reader: Reader, version: number): Request;
  writeRequest(writer: Writer, message: Request, version: number): void;
  readResponse(reader: Reader, version: number): Response;
  writeResponse(writer: Writer, message: Response, version: number): void;
  /**
   * These decode the same messages as `readRequest` and `readResponse`, but in steps that can be spread over event-loop iterations. They
   * are missing if the message has no list to split, or if the API carries records.
   */
  readRequestInSteps?(reader: Reader, version: number): Steps<Request>;
  readResponseInSteps?(reader: Reader, version: number): Steps<Response>;
}

/** The definition of any API, for maps and lists that hold all of them. */
export type AnyApiDefinition = ApiDefinition<unknown, unknown>;

/**
 * Describes one type of record in an internal topic, such as `__consumer_offsets`. The stored key is an int16 record type followed by the
 * key's fields. The stored value is an int16 version followed by the value's fields. `coordinator-record.ts` encodes and decodes both.
 */
export interface CoordinatorRecordDefinition<Key, Value> {
  readonly type: number;
  /** The name of the record type, such as "OffsetCommit". */
  readonly name: string;
  readonly minValueVersion: number;
  readonly maxValueVersion: number;
  readKey(reader: Reader): Key;
  writeKey(writer: Writer, key: Key): void;
  readValue(reader: Reader, version: number): Value;
  writeValue(writer: Writer, value: Value, version: number): void;
}

export type AnyCoordinatorRecordDefinition = CoordinatorRecordDefinition<unknown, unknown>;

/**
 * The types for a request to Confluent's Schema Registry REST API, and for its response. Weir carries them over HTTP, over Kafka's
 * protocol, and between brokers.
 */
import { ownCall, type TagCodec } from "./own-tags.ts";

export const REGISTRY_CONTENT_TYPE = "application/vnd.schemaregistry.v1+json";
/** The maximum size of a request. The largest schema fits, even with the escapes of a JSON string. */
export const MAX_REGISTRY_REQUEST_BYTES = 2 * 1024 ** 2;
/** The maximum size of a response. In base64 it still fits into a message between brokers. */
export const MAX_REGISTRY_ANSWER_BYTES = 11 * 1024 ** 2;

export const LEVELS = ["NONE", "BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE"] as const;
export type Level = (typeof LEVELS)[number];
export const MODES = ["READWRITE", "READONLY", "READONLY_OVERRIDE", "IMPORT"] as const;
export type Mode = (typeof MODES)[number];

/** The special subject name whose settings apply to all contexts of the registry. */
export const GLOBAL_SCOPE = ":.__GLOBAL:";

export interface RegistryRequest {
  readonly method: string;
  /** The path below the registry's root and the query, both percent-encoded: "/subjects/a%2Fb/versions?normalize=true". */
  readonly target: string;
  /** The request body, which is JSON or empty. */
  readonly body: Uint8Array;
  /**
   * Whether the request may name subjects with their tenant's prefix. The broker sets this for the `weir` command and the console. A member
   * of the tenant `shop` can then write `shop.orders-value` for the subject of its topic `orders`.
   */
  readonly hasStoredNames?: boolean;
}

export interface RegistryAnswer {
  readonly status: number;
  /** The response body, which is JSON or the bare text of a schema. With a status of 400 or more, it has `error_code` and `message`. */
  readonly body: Uint8Array;
}

/** The error codes of Confluent's Schema Registry. The first three digits are the HTTP status. */
export const RegistryErrorCodes = {
  BAD_REQUEST: 400,
  FORBIDDEN: 40301,
  NO_SUCH_ROUTE: 404,
  SUBJECT_NOT_FOUND: 40401,
  VERSION_NOT_FOUND: 40402,
  SCHEMA_NOT_FOUND: 40403,
  SUBJECT_SOFT_DELETED: 40404,
  SUBJECT_NOT_SOFT_DELETED: 40405,
  VERSION_SOFT_DELETED: 40406,
  VERSION_NOT_SOFT_DELETED: 40407,
  SUBJECT_CONFIG_NOT_FOUND: 40408,
  SUBJECT_MODE_NOT_FOUND: 40409,
  METHOD_NOT_ALLOWED: 405,
  INCOMPATIBLE_SCHEMA: 40901,
  TOO_LARGE: 413,
  INVALID_SCHEMA: 42201,
  INVALID_VERSION: 42202,
  INVALID_COMPATIBILITY_LEVEL: 42203,
  INVALID_MODE: 42204,
  OPERATION_NOT_PERMITTED: 42205,
  REFERENCE_EXISTS: 42206,
  INVALID_SUBJECT: 42208,
  SCHEMA_TOO_LARGE: 42209,
  INVALID_RULESET: 42210,
  CONTEXT_NOT_EMPTY: 42211,
  TOO_MANY_REQUESTS: 42901,
  STORE_ERROR: 50001,
  TIMEOUT: 50002,
} as const;

export function answerError(errorCode: number, message: string, more?: object): RegistryAnswer {
  const status = errorCode < 1000 ? errorCode : Math.floor(errorCode / 100);
  return { status, body: Buffer.from(JSON.stringify({ error_code: errorCode, message, ...more })) };
}

const REQUEST_LINE = /^([A-Z]{1,10}) (\/[!-~]*)$/;
const STATUS_BYTES = 3;

/**
 * Encodes a registry request as "METHOD TARGET", a line feed and the body. Malformed bytes are decoded as a request with an empty method.
 */
const REQUEST_CODEC: TagCodec<RegistryRequest> = {
  encode: ({ method, target, body }) => Buffer.concat([Buffer.from(`${method} ${target}\n`), body]),
  decode(data) {
    const end = data.subarray(0, MAX_REGISTRY_REQUEST_BYTES).indexOf(0x0a);
    const [, method = "", target = ""] = REQUEST_LINE.exec(Buffer.from(data.subarray(0, Math.max(end, 0))).toString("latin1")) ?? [];
    return { method, target, body: data.subarray(end + 1) };
  },
};

/** Encodes a registry response as its HTTP status in three digits, followed by the body. */
const ANSWER_CODEC: TagCodec<RegistryAnswer> = {
  encode: ({ status, body }) => Buffer.concat([Buffer.from(String(status)), body]),
  decode: (data) => ({ status: Number(Buffer.from(data.subarray(0, STATUS_BYTES)).toString()), body: data.subarray(STATUS_BYTES) }),
};

export const SCHEMAS_CALL = ownCall(10_111, REQUEST_CODEC, ANSWER_CODEC);

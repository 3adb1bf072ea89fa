/**
 * The messages of the protocol between brokers. Each frame is a length (4 bytes, big-endian) and a message as `body-codec.ts` writes it.
 *
 * The connecting side sends `hello`, and the accepting side answers with its own. Both name the highest protocol version they speak, and
 * the lower one counts. After that the connecting side sends `request`, and `tell`, which needs no response. The accepting side sends one
 * `answer` or `failure` for each request, in any order. A newer release may add properties and kinds of requests. A new message type needs
 * a new protocol version.
 */
import { nonRetryable } from "../base/trouble.ts";
import { decodeBody, encodeBody, type Renames } from "./body-codec.ts";

/**
 * The version of the protocol between brokers. It promises that each kind of request has its own limit on open requests (`open-calls.ts`).
 */
export const PROTOCOL_VERSION = 2;
export const FRAME_HEADER_BYTES = 4;
/**
 * The size limit of a message between brokers. A request to add a segment object with many thousands of partitions to the metadata stays
 * below it.
 */
export const MESSAGE_BYTES_MAX = 16 * 1024 ** 2;

export type PeerMessage =
  | { readonly type: "hello"; readonly version: number }
  | { readonly type: "request"; readonly id: number; readonly kind: string; readonly body?: unknown }
  | { readonly type: "tell"; readonly kind: string; readonly body?: unknown }
  | { readonly type: "answer"; readonly id: number; readonly body?: unknown }
  | { readonly type: "failure"; readonly id: number; readonly code: string; readonly message: string; readonly retryable: boolean };

/**
 * The kinds of requests in which some fields have different names on the wire and in the code. Renaming the fields is safe for these kinds,
 * because none of their property names comes from a user.
 */
const RENAMED_CALLS: ReadonlySet<unknown> = new Set(["controller", "relay", "give", "share-state"]);
const TO_WIRE: Renames = [
  ["leaderEpoch", "term"],
  ["recoveringBroker", "custodian"],
];
const FROM_WIRE: Renames = TO_WIRE.map(([name, onWire]) => [onWire, name]);

function isRenamed(message: unknown): boolean {
  return RENAMED_CALLS.has((message as { readonly kind?: unknown } | null)?.kind);
}

/**
 * Encodes a message with its length prefix. Throws an error with the code "peer-message-too-large" if the message exceeds the size limit.
 */
export function encodeFrame(message: PeerMessage): Uint8Array {
  const body = encodeBody(message, isRenamed(message) ? TO_WIRE : []);
  if (body.length > MESSAGE_BYTES_MAX) {
    throw nonRetryable("peer-message-too-large", `a message to another broker has ${body.length} bytes; the limit is ${MESSAGE_BYTES_MAX}`);
  }
  const frame = Buffer.allocUnsafeSlow(FRAME_HEADER_BYTES + body.length);
  frame.writeUInt32BE(body.length);
  frame.set(body, FRAME_HEADER_BYTES);
  return frame;
}

const FIELDS: Readonly<Record<PeerMessage["type"], Readonly<Record<string, string>>>> = {
  hello: { version: "number" },
  request: { id: "number", kind: "string" },
  tell: { kind: "string" },
  answer: { id: "number" },
  failure: { id: "number", code: "string", message: "string", retryable: "boolean" },
};

/** Throws if the bytes are not a valid message. */
export function decodeMessage(bytes: Uint8Array): PeerMessage {
  const value = decodeBody(bytes, (json) => (isRenamed(json) ? FROM_WIRE : [])) as Readonly<Record<string, unknown>> | null;
  const type = value?.type;
  if (value === null || typeof type !== "string" || !Object.hasOwn(FIELDS, type)) throw new TypeError("unknown message type");
  for (const [field, wanted] of Object.entries(FIELDS[type as PeerMessage["type"]])) {
    if (typeof value[field] !== wanted) throw new TypeError(`${type}.${field} is not a ${wanted}`);
  }
  return value as PeerMessage;
}

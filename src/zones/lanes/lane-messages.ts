/**
 * The protocol between a relay and a partition leader in another zone. One connection from the relay to the leader carries the
 * requests of all clients. The requests of one client connection form a *lane*, which has a number.
 *
 * The relay begins the connection with the byte STREAM_BYTE. Each frame has a length (4 bytes, big-endian), a type, the lane's number, and
 * the fields of its type, coded by `metadata/byte-codec.ts`. The encoding is compact, because these bytes are cross-zone traffic.
 *
 * | type | from   | name   | fields                                          | meaning                                                  |
 * |------|--------|--------|-------------------------------------------------|----------------------------------------------------------|
 * | 1    | relay  | open   | principal, host, listener, client id            | a client connection has its first request for the leader |
 * | 2    | relay  | ask    | number, API key, version, time left, head, body | a request, numbered within its lane                      |
 * | 3    | relay  | bytes  | number, bytes                                   | the body that the leader has asked for with `want`       |
 * | 4    | relay  | wake   |                                                 | the leader must answer a waiting Fetch now               |
 * | 5    | leader | answer | number, bytes                                   | the response to a request                                |
 * | 6    | leader | want   | number                                          | the leader cannot read the body from the bucket          |
 * | 7    | both   | end    | reason                                          | no further request of the lane is started or answered    |
 * | 8    | leader | packed | number, bytes, repeats (at, distance, length)   | an answer with records (`repeated-batches.ts`)           |
 *
 * The body of an `ask` is either bytes, or a location in a temporary object in a bucket (a parcel). An `ask` ends with the authorization
 * groups of the client's user if they have changed. A lane begins with none.
 *
 * A later release may append fields. A new type needs a new cluster format.
 */
import { ByteReader, ByteWriter, DamagedBytes } from "../../metadata/byte-codec.ts";
import { readList } from "../../metadata/layout.ts";
import { type ParcelPlace, readPlace, writePlace } from "../parcels/parcel-place.ts";
import type { PackedAnswer } from "./repeated-batches.ts";

/**
 * The first byte that a relay sends on its connection to a partition leader, "R". It distinguishes the connection from those for WAL
 * replication, which begin with other bytes.
 */
export const STREAM_BYTE = 0x52;

/** The Kafka client whose requests a relay forwards to a partition leader. The leader authorizes them with this identity. */
export interface LaneClient {
  readonly principal: string;
  readonly host: string;
  readonly listenerName: string;
  readonly clientId: string;
}

export interface LaneRequest {
  readonly apiKey: number;
  readonly apiVersion: number;
  /** The time left for the request. The leader does not begin it after that, because its client has given up. */
  readonly leftMs: number;
  /**
   * The header that the relay adds to the client's request. It is always sent directly to the leader, even if the request's body
   * travels through a temporary object in a bucket (a parcel).
   */
  readonly head: Uint8Array;
  /** The authorization groups of the client's user, from this request on. If the field is absent, they are unchanged. */
  readonly groups?: readonly string[];
}

export interface AskMessage extends LaneRequest {
  readonly type: "ask";
  readonly number: number;
  readonly body: Uint8Array | ParcelPlace;
}

export type LaneContent =
  | ({ readonly type: "open" } & LaneClient)
  | AskMessage
  | { readonly type: "bytes" | "answer"; readonly number: number; readonly bytes: Uint8Array }
  | ({ readonly type: "packed"; readonly number: number } & PackedAnswer)
  | { readonly type: "wake" }
  | { readonly type: "want"; readonly number: number }
  | { readonly type: "end"; readonly reason: string };

export type LaneMessage = LaneContent & { readonly lane: number };

const TYPES = ["open", "ask", "bytes", "wake", "answer", "want", "end", "packed"] as const;

/** Encodes a message as a frame with its length prefix. */
export function encodeLaneMessage(message: LaneMessage): Uint8Array {
  const body = "bytes" in message ? message.bytes : "body" in message ? message.body : undefined;
  const w = new ByteWriter(64 + (body instanceof Uint8Array ? body.length : 0));
  w.u32(0);
  w.u8(TYPES.indexOf(message.type) + 1);
  w.varint(message.lane);
  if ("number" in message) w.varint(message.number);
  if ("bytes" in message) w.bytes(message.bytes);
  if (message.type === "open") for (const text of [message.principal, message.host, message.listenerName, message.clientId]) w.string(text);
  if (message.type === "ask") writeAsk(w, message);
  if (message.type === "end") w.string(message.reason);
  if (message.type === "packed") {
    w.varint(message.repeats.length);
    for (const { at, distance, length } of message.repeats) for (const value of [at, distance, length]) w.varint(value);
  }
  const frame = w.view();
  new DataView(frame.buffer, frame.byteOffset).setUint32(0, frame.length - 4);
  return frame;
}

function writeAsk(w: ByteWriter, { apiKey, apiVersion, leftMs, head, body, groups }: AskMessage): void {
  for (const value of [apiKey, apiVersion, leftMs]) w.varint(value);
  w.bytes(head);
  w.boolean(body instanceof Uint8Array);
  if (body instanceof Uint8Array) w.bytes(body);
  else writePlace(w, body);
  if (groups === undefined) return;
  w.varint(groups.length);
  for (const group of groups) w.string(group);
}

/** Decodes a frame without its length prefix. Throws DamagedBytes. */
export function decodeLaneMessage(frame: Uint8Array): LaneMessage {
  const r = new ByteReader(frame);
  const type = TYPES[r.u8() - 1];
  const lane = r.varint();
  switch (type) {
    case "open":
      return { type, lane, principal: r.string(), host: r.string(), listenerName: r.string(), clientId: r.string() };
    case "ask": {
      const request = { number: r.varint(), apiKey: r.varint(), apiVersion: r.varint(), leftMs: r.varint(), head: r.bytes() };
      const ask = { type, lane, ...request, body: r.boolean() ? r.bytes() : readPlace(r) };
      return r.remaining === 0 ? ask : { ...ask, groups: Array.from({ length: r.count(1) }, () => r.string()) };
    }
    case "bytes":
    case "answer":
      return { type, lane, number: r.varint(), bytes: r.bytes() };
    case "packed": {
      const answer = { type, lane, number: r.varint(), bytes: r.bytes() };
      return { ...answer, repeats: readList(r, 3, () => ({ at: r.varint(), distance: r.varint(), length: r.varint() })) };
    }
    case "wake":
      return { type, lane };
    case "want":
      return { type, lane, number: r.varint() };
    case "end":
      return { type, lane, reason: r.string() };
    default:
      throw new DamagedBytes(`unknown type ${frame[0]}`);
  }
}

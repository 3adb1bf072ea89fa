/**
 * The protocol between a zone proxy (relay) and a partition leader (owner). A lane is the requests of one client connection to one leader.
 * One stream from the relay to the owner carries all lanes between them. The relay begins it with the byte STREAM_BYTE. Each frame is a
 * length (4 bytes, big-endian), a type, the lane, and the fields below, coded by `metadata/byte-codec.ts`. These bytes cross zones, so they
 * are few.
 *
 * | type | from  | name   | fields                                        | meaning                                                  |
 * |------|-------|--------|-----------------------------------------------|----------------------------------------------------------|
 * | 1    | relay | open   | principal, host, listener, client id          | a client's connection has its first request for the owner |
 * | 2    | relay | ask    | number, API key, version, time left, head, body | the body is bytes or a place in a parcel               |
 * | 3    | relay | bytes  | number, bytes                                 | the body that the owner wants                            |
 * | 4    | relay | wake   |                                               | a Fetch that waits is answered now                       |
 * | 5    | owner | answer | number, bytes                                 |                                                          |
 * | 6    | owner | want   | number                                        | the owner cannot read the parcel                         |
 * | 7    | both  | end    | reason                                        | nothing more of this lane is admitted or answered        |
 *
 * An `ask` ends with the client's groups if they differ from those of the lane so far. A lane begins with none.
 *
 * A later release may append fields. A new type needs a new cluster format.
 */
import { ByteReader, ByteWriter, DamagedBytes } from "../../metadata/byte-codec.ts";
import { type ParcelPlace, readPlace, writePlace } from "../parcels/parcel-place.ts";

/** The first byte of a relay stream, "R". The streams of WAL replicas begin with other bytes. */
export const STREAM_BYTE = 0x52;

/** The client that sends the requests of a lane. */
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
  /** The header that the relay adds to the client's request. It never goes into a parcel. */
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
  | { readonly type: "wake" }
  | { readonly type: "want"; readonly number: number }
  | { readonly type: "end"; readonly reason: string };

export type LaneMessage = LaneContent & { readonly lane: number };

const TYPES = ["open", "ask", "bytes", "wake", "answer", "want", "end"] as const;

/** Encodes a message as a frame with its length prefix. */
export function encodeLaneMessage(message: LaneMessage): Uint8Array {
  const w = new ByteWriter(64);
  w.u32(0);
  w.u8(TYPES.indexOf(message.type) + 1);
  w.varint(message.lane);
  if ("number" in message) w.varint(message.number);
  if ("bytes" in message) w.bytes(message.bytes);
  if (message.type === "open") for (const text of [message.principal, message.host, message.listenerName, message.clientId]) w.string(text);
  if (message.type === "ask") writeAsk(w, message);
  if (message.type === "end") w.string(message.reason);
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

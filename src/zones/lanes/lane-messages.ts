/**
 * The protocol of a *lane*, the stream from a relay to one owner in another zone. It carries the bytes of all relayed connections.
 *
 * The relay begins with the byte LANE_BYTE. Each frame has a length (4 bytes, big-endian) and whole messages. A message has a type, the
 * number of its connection, and the fields of its type, coded by `metadata/byte-codec.ts`. A *position* counts the bytes of one direction
 * of one connection.
 *
 * | type | from  | name    | fields                          | meaning                                                             |
 * |------|-------|---------|---------------------------------|---------------------------------------------------------------------|
 * | 1    | relay | open    | listener, address, TLS, subject | A client has connected. The owner confirms that with a credit.      |
 * | 2    | both  | data    | bytes                           | The next bytes.                                                     |
 * | 3    | owner | records | bytes                           | The same. They also enter the window of `repeated-batches.ts`.      |
 * | 4    | owner | repeat  | distance, size                  | The next bytes are in that window.                                  |
 * | 5    | both  | parcel  | place                           | The next bytes are in a parcel.                                     |
 * | 6    | owner | stored  | partition, offsets, CRC, ranges | The next bytes are these batches of segment objects.                |
 * | 7    | both  | want    | position                        | The bucket has failed for the `parcel` or `stored` at the position. |
 * | 8    | both  | wanted  | position, bytes                 | Its bytes.                                                          |
 * | 9    | both  | credit  | position                        | The bytes below it have left the receiver's memory.                 |
 * | 10   | owner | login   | tenant, whether parcels may do  | The client is logged in, or its topics have changed that choice.    |
 * | 11   | owner | ask     |                                 | Is the client still there?                                          |
 * | 12   | relay | client  | state                           | The answer. `closed` is also sent unasked.                          |
 * | 13   | both  | close   | way                             | The sender has closed the connection, behind its last bytes.        |
 * | 14   | owner | drop    |                                 | The connection is over. Its socket is closed at once.               |
 * | 15   | relay | leave   |                                 | The relay stops, so the owner must close the connection.            |
 * | 16   | both  | full    |                                 | The sender's window is full, so the next credit must not wait.      |
 *
 * A new type or field needs a new cluster format.
 */
import type { PeerState } from "../../base/transport.ts";
import { ByteReader, type ByteWriter, DamagedBytes } from "../../metadata/byte-codec.ts";
import { readList } from "../../metadata/layout.ts";
import type { CommittedRange } from "../../storage/ports.ts";
import type { StreamId } from "../../storage/types.ts";
import { type ParcelPlace, readPlace, writePlace } from "../parcels/parcel-place.ts";

/** The first byte of a lane, "L". The streams of WAL replicas and HTTP users begin with other bytes. */
export const LANE_BYTE = 0x4c;

const STATES = ["open", "awaited", "closed"] as const satisfies readonly PeerState[];
/** They are named after the methods of `TransportConnection`. */
const CLOSE_WAYS = ["close", "closeAndReset", "halfClose"] as const;
export type CloseWay = (typeof CLOSE_WAYS)[number];

export interface LaneClient {
  readonly listenerName: string;
  readonly remoteAddress: string;
  readonly isTls: boolean;
  /** The subject of the certificate that the relay has verified. */
  readonly peerSubject: string | undefined;
}

export interface StoredBatches {
  readonly stream: StreamId;
  readonly fromOffset: number;
  readonly endOffset: number;
  readonly sizeBytes: number;
  /** The CRC32C of the bytes that the owner has read. The relay sends nothing else. */
  readonly crc: number;
  readonly ranges: readonly CommittedRange[];
}

/** A message that stands for bytes in a bucket. */
export type Reference = ({ readonly type: "parcel" } & ParcelPlace) | ({ readonly type: "stored" } & StoredBatches);

export type LaneMessage =
  | ({ readonly type: "open" } & LaneClient)
  | { readonly type: "data" | "records"; readonly bytes: Uint8Array }
  | { readonly type: "repeat"; readonly distance: number; readonly sizeBytes: number }
  | Reference
  | { readonly type: "want" | "credit"; readonly position: number }
  | { readonly type: "wanted"; readonly position: number; readonly bytes: Uint8Array }
  | { readonly type: "login"; readonly tenant: string; readonly allowsParcels: boolean }
  | { readonly type: "client"; readonly state: PeerState }
  | { readonly type: "close"; readonly way: CloseWay }
  | { readonly type: "ask" | "drop" | "leave" | "full" };

// biome-ignore format: the order is that of the table.
const TYPES = ["open", "data", "records", "repeat", "parcel", "stored", "want", "wanted", "credit", "login", "ask", "client", "close", "drop", "leave", "full"] as const;

export function writeLaneMessage(w: ByteWriter, connection: number, message: LaneMessage): void {
  w.u8(TYPES.indexOf(message.type) + 1);
  w.varint(connection);
  if ("position" in message) w.varint(message.position);
  if ("bytes" in message) w.bytes(message.bytes);
  else if (message.type === "repeat") for (const value of [message.distance, message.sizeBytes]) w.varint(value);
  else if (message.type === "parcel") writePlace(w, message);
  else if (message.type === "stored") writeStored(w, message);
  else if (message.type === "client") w.u8(STATES.indexOf(message.state));
  else if (message.type === "close") w.u8(CLOSE_WAYS.indexOf(message.way));
  else if (message.type === "login") {
    w.string(message.tenant);
    w.boolean(message.allowsParcels);
  } else if (message.type === "open") {
    for (const text of [message.listenerName, message.remoteAddress]) w.string(text);
    w.boolean(message.isTls);
    w.boolean(message.peerSubject !== undefined);
    if (message.peerSubject !== undefined) w.string(message.peerSubject);
  }
}

/** Decodes a frame without its length into the number of each connection and its message. Throws DamagedBytes. */
export function decodeLaneFrame(frame: Uint8Array): (readonly [number, LaneMessage])[] {
  const r = new ByteReader(frame);
  const messages: (readonly [number, LaneMessage])[] = [];
  while (r.remaining > 0) {
    const type = choose(TYPES, r.u8() - 1);
    messages.push([r.varint(), readFields(r, type)]);
  }
  return messages;
}

function readFields(r: ByteReader, type: LaneMessage["type"]): LaneMessage {
  switch (type) {
    case "open":
      return {
        type,
        listenerName: r.string(),
        remoteAddress: r.string(),
        isTls: r.boolean(),
        peerSubject: r.boolean() ? r.string() : undefined,
      };
    case "data":
    case "records":
      return { type, bytes: r.bytes() };
    case "repeat":
      return { type, distance: r.varint(), sizeBytes: r.varint() };
    case "parcel":
      return { type, ...readPlace(r) };
    case "stored": {
      const batches = { stream: readStream(r), fromOffset: r.varint(), endOffset: r.varint(), sizeBytes: r.varint(), crc: r.u32() };
      return { type, ...batches, ranges: readList(r, 4, readRange) };
    }
    case "want":
    case "credit":
      return { type, position: r.varint() };
    case "wanted":
      return { type, position: r.varint(), bytes: r.bytes() };
    case "login":
      return { type, tenant: r.string(), allowsParcels: r.boolean() };
    case "client":
      return { type, state: choose(STATES, r.u8()) };
    case "close":
      return { type, way: choose(CLOSE_WAYS, r.u8()) };
    default:
      return { type };
  }
}

function choose<Value>(values: readonly Value[], index: number): Value {
  if (values[index] === undefined) throw new DamagedBytes(`${index} is none of ${values.join(", ")}`);
  return values[index];
}

function writeStored(w: ByteWriter, { stream, fromOffset, endOffset, sizeBytes, crc, ranges }: StoredBatches): void {
  writeStream(w, stream);
  for (const value of [fromOffset, endOffset, sizeBytes]) w.varint(value);
  w.u32(crc);
  w.varint(ranges.length);
  for (const range of ranges) {
    w.string(range.objectKey);
    for (const value of [range.baseOffset, range.endOffset]) w.varint(value);
    w.boolean(range.storedAs !== undefined);
    if (range.storedAs !== undefined) writeStream(w, range.storedAs);
  }
}

/** A range's timestamp and size are not sent, because reading its records needs neither. */
function readRange(r: ByteReader): CommittedRange {
  const range = { objectKey: r.string(), baseOffset: r.varint(), endOffset: r.varint(), maxTimestampMs: -1, sizeBytes: 0 };
  return r.boolean() ? { ...range, storedAs: readStream(r) } : range;
}

function writeStream(w: ByteWriter, { topicId, partition }: StreamId): void {
  w.uuid(topicId);
  w.varint(partition);
}

function readStream(r: ByteReader): StreamId {
  return { topicId: r.uuid(), partition: r.varint() };
}

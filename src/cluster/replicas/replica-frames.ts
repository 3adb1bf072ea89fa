/**
 * The protocol of WAL replication between the WAL's broker (the owner) and the broker that stores the replica (the holder), on a connection
 * of its own. The first byte of a frame is its type.
 *
 * A commit is sent as it is stored (`storage/wal/wal-format.ts`), without the zeros that pad it. Its magic begins with the type, and its
 * header has the length. So it goes from the owner's ring to the socket without a copy. Every other frame is a message: the type, the
 * length of the body in two bytes, little-endian, and the body in the encoding of `metadata/byte-codec.ts`.
 *
 * | type | from   | frame     | body                                        | meaning                                                   |
 * |------|--------|-----------|---------------------------------------------|-----------------------------------------------------------|
 * | 1    | owner  | begin     | header block                                | takes a region; once, and before the first commit         |
 * | 2    | owner  | discard   | WAL id string, count varint, number varints | the metadata log will never list these sides              |
 * | 3    | owner  | confirm   |                                             | asks whether the replica is still open                    |
 * | 87   | owner  | commit    |                                             | follows the commit before it                              |
 * | 4    | holder | begun     |                                             | the header is durable                                     |
 * | 5    | holder | durable   | LSN varint                                  | all commits below it are durable                          |
 * | 6    | holder | confirmed |                                             | answers the oldest `confirm`                              |
 * | 7    | holder | move      |                                             | the holder drains                                         |
 * | 8    | holder | refused   | code string, reason string                  | the last frame: nothing is written or confirmed any more  |
 *
 * A later release may append to a body. A new type needs a new cluster format.
 */
import { ByteReader, ByteWriter, DamagedBytes } from "../../metadata/byte-codec.ts";
import { readList } from "../../metadata/layout.ts";
import { WAL_BLOCK_BYTES } from "../../storage/wal/wal-device.ts";
import { COMMIT_HEADER_BYTES, type CommitHeader, decodeCommitHeader, mayBeginCommit } from "../../storage/wal/wal-format.ts";

export type ReplicaMessage =
  | { readonly type: "begin"; readonly header: Uint8Array }
  | { readonly type: "discard"; readonly walId: string; readonly numbers: readonly number[] }
  | { readonly type: "confirm" | "begun" | "confirmed" | "move" }
  | { readonly type: "durable"; readonly lsn: number }
  | { readonly type: "refused"; readonly code: string; readonly reason: string };

/** A frame of WAL replication between brokers. The `bytes` of a "commit" or "entries" frame are valid until the reader is called again. */
export type ReplicaFrame =
  | ReplicaMessage
  | { readonly type: "commit"; readonly header: CommitHeader; readonly bytes: Uint8Array }
  /** A part of the body of a WAL commit. Such frames follow until the length in the commit's header is reached. */
  | { readonly type: "entries"; readonly bytes: Uint8Array };

const TYPES = ["begin", "discard", "confirm", "begun", "durable", "confirmed", "move", "refused"] as const;
const PREFIX_BYTES = 3;
const BODY_BYTES_MAX = 2 * WAL_BLOCK_BYTES;
const REASON_LENGTH_MAX = 1000;

/** All messages share this writer, because a new one costs more than encoding a message. */
const w = new ByteWriter();

export function encodeReplicaMessage(message: ReplicaMessage): Uint8Array {
  w.clear();
  w.u8(TYPES.indexOf(message.type) + 1);
  // Reserve two bytes for the length of the body, which is filled in at the end.
  w.u8(0);
  w.u8(0);
  if (message.type === "begin") w.raw(message.header);
  if (message.type === "durable") w.varint(message.lsn);
  if (message.type === "discard") {
    w.string(message.walId);
    for (const value of [message.numbers.length, ...message.numbers]) w.varint(value);
  }
  if (message.type === "refused") {
    w.string(message.code);
    w.string(message.reason.slice(0, REASON_LENGTH_MAX));
  }
  const frame = w.finish();
  const bodyBytes = frame.length - PREFIX_BYTES;
  frame[1] = bodyBytes & 0xff;
  frame[2] = bodyBytes >> 8;
  return frame;
}

function decodeMessage(type: ReplicaMessage["type"], r: ByteReader): ReplicaMessage {
  switch (type) {
    case "begin":
      if (r.remaining < WAL_BLOCK_BYTES) throw new DamagedBytes(`a header of ${r.remaining} bytes`);
      return { type, header: Uint8Array.from(r.raw(WAL_BLOCK_BYTES)) };
    case "discard":
      return { type, walId: r.string(), numbers: readList(r, 1, (reader) => reader.varint()) };
    case "durable":
      return { type, lsn: r.varint() };
    case "refused":
      return { type, code: r.string(), reason: r.string() };
    default:
      return { type };
  }
}

/**
 * Splits the bytes of a WAL replication connection into frames. It buffers only control messages and the headers of WAL commits, and
 * returns a commit's body in pieces as it arrives. So its memory use is fixed.
 */
export class ReplicaFrameReader {
  readonly #recycle: (chunk: Uint8Array) => void;
  readonly #chunks: Uint8Array[] = [];
  /** The read position within the first chunk. */
  #at = 0;
  readonly #gathered = Buffer.alloc(PREFIX_BYTES + BODY_BYTES_MAX);
  readonly #commitHeader = this.#gathered.subarray(0, COMMIT_HEADER_BYTES);
  #gatheredBytes = 0;
  /** The number of bytes of the current WAL commit that have not been returned yet. */
  #missingBytes = 0;

  /** `recycle` receives each chunk when nothing refers to it any more. */
  constructor(recycle: (chunk: Uint8Array) => void = () => {}) {
    this.#recycle = recycle;
  }

  push(chunk: Uint8Array): void {
    this.#chunks.push(chunk);
  }

  /**
   * Returns the next frame, or undefined if more bytes are needed. An "entries" frame has at most `maxEntryBytes` bytes, which must be
   * positive. After this method has thrown DamagedBytes, it must not be called again.
   */
  next(maxEntryBytes: number): ReplicaFrame | undefined {
    if (this.#missingBytes > 0) return this.#nextEntries(maxEntryBytes);
    if (!this.#gather(PREFIX_BYTES)) return undefined;
    return mayBeginCommit(this.#gathered, 0) ? this.#nextCommit() : this.#nextMessage();
  }

  #nextEntries(maxBytes: number): ReplicaFrame | undefined {
    const chunk = this.#findUnread();
    if (chunk === undefined) return undefined;
    const length = Math.min(chunk.length - this.#at, this.#missingBytes, maxBytes);
    const bytes = length === chunk.length ? chunk : chunk.subarray(this.#at, this.#at + length);
    this.#at += length;
    this.#missingBytes -= length;
    return { type: "entries", bytes };
  }

  #nextCommit(): ReplicaFrame | undefined {
    if (!this.#gather(COMMIT_HEADER_BYTES)) return undefined;
    const header = decodeCommitHeader(this.#gathered);
    if (header === undefined) throw new DamagedBytes("a commit without a valid header");
    this.#gatheredBytes = 0;
    this.#missingBytes = header.usedBytes - COMMIT_HEADER_BYTES;
    return { type: "commit", header, bytes: this.#commitHeader };
  }

  #nextMessage(): ReplicaMessage | undefined {
    const type = TYPES[this.#gathered.readUInt8(0) - 1];
    const bodyBytes = this.#gathered.readUInt16LE(1);
    if (type === undefined) throw new DamagedBytes(`a frame of type ${this.#gathered[0]}`);
    if (bodyBytes > BODY_BYTES_MAX) throw new DamagedBytes(`a message of ${bodyBytes} bytes`);
    if (!this.#gather(PREFIX_BYTES + bodyBytes)) return undefined;
    this.#gatheredBytes = 0;
    return decodeMessage(type, new ByteReader(this.#gathered, PREFIX_BYTES, PREFIX_BYTES + bodyBytes));
  }

  /** Copies received bytes into `#gathered` until it has the first `wantedBytes` of the frame. Returns false if more must arrive first. */
  #gather(wantedBytes: number): boolean {
    while (this.#gatheredBytes < wantedBytes) {
      const chunk = this.#findUnread();
      if (chunk === undefined) return false;
      // Copy byte by byte. For so few bytes, that is cheaper than creating a view of the chunk with `subarray`.
      while (this.#gatheredBytes < wantedBytes && this.#at < chunk.length) this.#gathered[this.#gatheredBytes++] = chunk[this.#at++]!;
    }
    return true;
  }

  /** Returns the first chunk that has unread bytes, and recycles those before it. */
  #findUnread(): Uint8Array | undefined {
    for (let chunk = this.#chunks[0]; chunk !== undefined; chunk = this.#chunks[0]) {
      if (this.#at < chunk.length) return chunk;
      this.#chunks.shift();
      this.#at = 0;
      this.#recycle(chunk);
    }
    return undefined;
  }
}

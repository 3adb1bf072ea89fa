/**
 * The framing of messages between a sandboxed child process and its parent. A frame is a length of 4 bytes, little-endian, and that many
 * bytes. A message is a frame whose first byte is its kind.
 */

export const LENGTH_BYTES = 4;

export interface Message<Kind extends string> {
  readonly kind: Kind;
  readonly body: Buffer;
}

/** The child has sent something that it never sends unless it is damaged or compromised. */
export class BrokenProtocol extends Error {
  override readonly name = "BrokenProtocol";
}

export function frame(chunks: readonly Uint8Array[]): Uint8Array[] {
  const length = Buffer.allocUnsafe(LENGTH_BYTES);
  length.writeUInt32LE(chunks.reduce((sum, chunk) => sum + chunk.length, 0));
  return [length, ...chunks];
}

/** Cuts a stream into messages. It holds at most one message and one chunk. */
export class MessageReader<Kind extends string> {
  readonly #kinds: readonly Kind[];
  readonly #maxBodyBytes: number;
  #chunks: Uint8Array[] = [];
  #heldBytes = 0;
  #neededBytes = LENGTH_BYTES;

  constructor(kinds: readonly Kind[], maxBodyBytes: number) {
    this.#kinds = kinds;
    this.#maxBodyBytes = maxBodyBytes;
  }

  /** Adds a chunk of the stream, and yields the messages that are now complete. Throws BrokenProtocol for an invalid one. */
  *read(chunk: Uint8Array): Generator<Message<Kind>> {
    this.#chunks.push(chunk);
    this.#heldBytes += chunk.length;
    if (this.#heldBytes < this.#neededBytes) return;
    const bytes = Buffer.concat(this.#chunks);
    let at = 0;
    for (;;) {
      this.#neededBytes = LENGTH_BYTES;
      if (bytes.length - at < LENGTH_BYTES) break;
      const length = bytes.readUInt32LE(at);
      if (length < 1 || length > 1 + this.#maxBodyBytes) throw new BrokenProtocol(`a response of ${length} bytes`);
      this.#neededBytes += length;
      if (bytes.length - at < this.#neededBytes) break;
      const kind = this.#kinds[bytes[at + LENGTH_BYTES]!];
      if (kind === undefined) throw new BrokenProtocol("a response of an unknown kind");
      const body = bytes.subarray(at + LENGTH_BYTES + 1, at + this.#neededBytes);
      at += this.#neededBytes;
      yield { kind, body };
    }
    this.#heldBytes = bytes.length - at;
    this.#chunks = this.#heldBytes === 0 ? [] : [bytes.subarray(at)];
  }
}

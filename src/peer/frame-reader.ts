/**
 * Splits the chunks of a connection into frames (`messages.ts`). Memory use depends on the bytes that have arrived, not on the announced
 * length.
 */
import { FRAME_HEADER_BYTES } from "./messages.ts";

export class FrameReader {
  /** The maximum frame size. It is raised after the first message, so that an unknown process can send only a small frame. */
  maxFrameBytes: number;
  private chunks: Uint8Array[] = [];
  private heldBytes = 0;
  /** The size of the next frame, including its header. While its length is unknown, it is the size of the header. */
  private neededBytes = FRAME_HEADER_BYTES;

  constructor(maxFrameBytes: number) {
    this.maxFrameBytes = maxFrameBytes;
  }

  push(chunk: Uint8Array): void {
    this.chunks.push(chunk);
    this.heldBytes += chunk.length;
  }

  /** The next whole message, or undefined. Throws when the frame is larger than allowed. */
  next(): Uint8Array | undefined {
    if (this.heldBytes < this.neededBytes) return undefined;
    const held = this.join();
    const frameBytes = held.readUInt32BE(0);
    if (frameBytes > this.maxFrameBytes) throw new RangeError(`a frame of ${frameBytes} bytes; the limit is ${this.maxFrameBytes}`);
    const end = FRAME_HEADER_BYTES + frameBytes;
    if (held.length < end) {
      this.neededBytes = end;
      return undefined;
    }
    this.neededBytes = FRAME_HEADER_BYTES;
    this.chunks = held.length === end ? [] : [held.subarray(end)];
    this.heldBytes -= end;
    return held.subarray(FRAME_HEADER_BYTES, end);
  }

  private join(): Buffer {
    const [first] = this.chunks;
    const joined =
      this.chunks.length === 1 && first !== undefined
        ? Buffer.from(first.buffer, first.byteOffset, first.byteLength)
        : Buffer.concat(this.chunks, this.heldBytes);
    this.chunks = [joined];
    return joined;
  }
}

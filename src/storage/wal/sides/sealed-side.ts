/**
 * Presents a failed broker's WAL replica as a WAL device, after a failover has blocked further writes to the replica. So the same recovery
 * code works for every kind of replica. The replica is only read. Recovery also rewrites the WAL's header, and that write is kept in
 * memory.
 */
import { assert } from "../../../base/assert.ts";
import type { Crc32c } from "../../../base/crc32c.ts";
import { WAL_BLOCK_BYTES, type WalDevice } from "../wal-device.ts";
import { deviceBytesOf, encodeHeader, HEADER_COPIES, type WalHeader } from "../wal-format.ts";

/**
 * Gives read access to the commits of a WAL replica. Reads use the byte offsets that the commits have on the device of the broker that
 * wrote the WAL.
 */
export type SideContent = Pick<WalDevice, "description" | "read" | "close">;

export class SealedSide implements WalDevice {
  readonly description: string;
  readonly capacityBytes: number;
  readonly header: WalHeader;
  readonly #content: SideContent;
  readonly #headerBlocks = new Uint8Array(HEADER_COPIES * WAL_BLOCK_BYTES);

  constructor(content: SideContent, header: WalHeader, crc32c: Crc32c) {
    this.description = content.description;
    this.capacityBytes = deviceBytesOf(header);
    this.header = header;
    this.#content = content;
    for (let copy = 0; copy < HEADER_COPIES; copy++) this.#headerBlocks.set(encodeHeader(header, crc32c), copy * WAL_BLOCK_BYTES);
  }

  async write(bytes: Uint8Array, deviceOffset: number): Promise<void> {
    assert(deviceOffset + bytes.length <= this.#headerBlocks.length, `a commit is appended to ${this.description}, which is sealed`);
    this.#headerBlocks.set(bytes, deviceOffset);
  }

  async read(deviceOffset: number, lengthBytes: number): Promise<Uint8Array> {
    const end = deviceOffset + lengthBytes;
    return end <= this.#headerBlocks.length ? this.#headerBlocks.slice(deviceOffset, end) : this.#content.read(deviceOffset, lengthBytes);
  }

  async flush(): Promise<void> {}

  close(): Promise<void> {
    return this.#content.close();
  }
}

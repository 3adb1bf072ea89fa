/**
 * A stand-in for the local disk of a WAL that is stored only in a bucket. It keeps the WAL's header in memory, and discards all other
 * writes. The records are never read from it, because the WAL's memory buffer keeps them until they are uploaded
 * (`OpenWalOptions.isRingOnly`).
 */
import { WAL_BLOCK_BYTES, type WalDevice } from "./wal-device.ts";
import { HEADER_COPIES } from "./wal-format.ts";

export class HeaderOnlyDevice implements WalDevice {
  readonly description: string;
  readonly capacityBytes: number;
  readonly #headers = new Uint8Array(HEADER_COPIES * WAL_BLOCK_BYTES);

  constructor(description: string, capacityBytes: number) {
    this.description = description;
    this.capacityBytes = capacityBytes;
  }

  async write(bytes: Uint8Array, deviceOffset: number): Promise<void> {
    if (deviceOffset < this.#headers.length) this.#headers.set(bytes, deviceOffset);
  }

  /** Reads from a stand-in for a WAL disk that keeps only the WAL's header. Everything after the header reads as zeros. */
  async read(deviceOffset: number, lengthBytes: number): Promise<Uint8Array> {
    const bytes = new Uint8Array(lengthBytes);
    bytes.set(this.#headers.subarray(deviceOffset, deviceOffset + lengthBytes));
    return bytes;
  }

  async flush(): Promise<void> {}

  async close(): Promise<void> {}
}

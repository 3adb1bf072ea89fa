/** The interface of the disk under a WAL: aligned blocks and durable writes. `native-wal-device.ts` is the real one. */
export const WAL_BLOCK_BYTES = 4096;

export interface WalDevice {
  /** Describes the device for log messages, with its path, its kind and the way it is written. */
  readonly description: string;
  /** The usable size of the device in bytes. It is a multiple of WAL_BLOCK_BYTES. */
  readonly capacityBytes: number;
  /**
   * Writes `bytes`, and resolves only when they are durable. Their length and `deviceOffset` must be multiples of WAL_BLOCK_BYTES. The
   * caller must not change `bytes` until the promise settles. Concurrent writes may complete in any order.
   *
   * A failed write rejects with a `Trouble` error, and leaves unknown content in the range. The caller must then write the same bytes to
   * the same place again, or stop acknowledging for good.
   */
  write(bytes: Uint8Array, deviceOffset: number): Promise<void>;
  /**
   * Reads a byte range into a new buffer that belongs to the caller. The range need not be aligned. Rejects with a `Trouble` error if the
   * read fails.
   */
  read(deviceOffset: number, lengthBytes: number): Promise<Uint8Array>;
  /**
   * Flushes the device's write cache. Crash recovery needs this, because it may have read records that were only in that cache and not yet
   * durable.
   */
  flush(): Promise<void>;
  close(): Promise<void>;
}

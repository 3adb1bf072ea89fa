/**
 * A reference to bytes that a response will send, such as fetched records. A response cannot hold a view of the WAL's ring buffer, because
 * such a view is valid only until the code yields to the event loop. So it holds this reference, and the connection reads the bytes when
 * its socket is writable.
 */
export interface ByteSource {
  /** The exact size, which does not change. */
  readonly sizeBytes: number;
  /**
   * Copies bytes [from, from + length) of the source into `target` at `targetOffset`, if all of them are in memory now.
   * Returns false (and leaves garbage in `target`) when they are not: call `load`.
   */
  tryCopy(from: number, length: number, target: Uint8Array, targetOffset: number): boolean;
  /**
   * Returns a view of the contiguous bytes that start at `from`, or undefined if there are none. The view is valid only in this synchronous
   * section, because it may point into the WAL's ring buffer. A source without such memory lacks this method.
   */
  tryView?(from: number): Uint8Array | undefined;
  /**
   * Loads the bytes into private memory. If it rejects with a Trouble, the caller must close the connection, because the response's size
   * has already been sent.
   */
  load(): Promise<void>;
  /** Releases the memory and its budget. It must be called exactly once, even if the connection closes before the response is written. */
  release(): void;
}

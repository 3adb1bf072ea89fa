/**
 * A reference to bytes that a response will send, such as fetched records. A response cannot hold a view of the WAL's ring buffer, because
 * such a view is valid only until the code yields to the event loop. So it holds this reference, and the connection reads the bytes when
 * its socket is writable.
 */
export interface ByteSource {
  /** The exact size, which does not change. */
  readonly sizeBytes: number;
  /**
   * Copies the bytes [from, from + length) of the source into `target` at `targetOffset`. If they are not all in memory, it returns false,
   * and `target` may hold garbage. The caller must then call `load`.
   */
  tryCopy(from: number, length: number, target: Uint8Array, targetOffset: number): boolean;
  /**
   * Returns a view of the contiguous bytes that start at `from`, or undefined if there are none. The view may point into the WAL's ring
   * buffer, so it is valid only until the caller yields to the event loop. A source that cannot provide views does not have this method.
   */
  tryView?(from: number): Uint8Array | undefined;
  /**
   * Loads the bytes into a buffer of their own. If that fails, the caller must close the connection, because the response's size has
   * already been sent.
   */
  load(): Promise<void>;
  /** Releases the memory and its budget. It must be called exactly once, even if the connection closes before the response is written. */
  release(): void;
}

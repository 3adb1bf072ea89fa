/**
 * Bytes that a response refers to without holding them. A view of the WAL's ring buffer must not outlive the synchronous section that made
 * it. So a response holds a reference, which the connection resolves when its socket is writable.
 */
export interface ByteSource {
  /** Exact; does not change. */
  readonly sizeBytes: number;
  /**
   * Copies bytes [from, from + length) of the source into `target` at `targetOffset`, if all of them are in memory now.
   * Returns false (and leaves garbage in `target`) when they are not: call `load`.
   */
  tryCopy(from: number, length: number, target: Uint8Array, targetOffset: number): boolean;
  /**
   * Bytes from `from` on, as far as they lie in one piece of memory; undefined where they do not. The view is valid only in this
   * synchronous section, since it may be one of the ring. A source without such memory has no such method.
   */
  tryView?(from: number): Uint8Array | undefined;
  /** Brings the bytes into private memory. Rejects with a Trouble; then close the connection: the response's size is already sent. */
  load(): Promise<void>;
  /** Gives memory and budget back. Exactly once, also when the connection closes before the response was written. */
  release(): void;
}

/** Reads the body of an HTTP response, into the caller's buffer if the caller provides one. */

export interface ReadBody {
  readonly bytes: Uint8Array;
  /**
   * The number of body bytes that arrived. If it exceeds the length of `bytes`, the body did not fit the buffer and was not read to its
   * end.
   */
  readonly receivedBytes: number;
}

/**
 * A response body that a worker thread has already read completely. It is wrapped as a stream so that the AWS SDK and the other store
 * clients can handle it like any other body.
 */
export class ArrivedBody extends ReadableStream<Uint8Array> {
  readonly read: ReadBody;

  constructor(read: ReadBody) {
    super({
      pull(stream) {
        if (read.bytes.length > 0) stream.enqueue(read.bytes);
        stream.close();
      },
    });
    this.read = read;
  }
}

/**
 * Reads a response body into `into`, or into new memory if `into` is undefined. Nothing is written to `into` after `signal` has aborted.
 */
export async function readBodyInto(
  body: ReadableStream<Uint8Array> | null | undefined,
  into: Uint8Array | undefined,
  signal: AbortSignal,
): Promise<ReadBody> {
  if (body instanceof ArrivedBody) return body.read;
  if (body === undefined || body === null || into === undefined) {
    const bytes = await new Response(body).bytes();
    return { bytes, receivedBytes: bytes.length };
  }
  const reader = body.getReader();
  try {
    for (let filled = 0; ;) {
      const { done, value } = await reader.read();
      signal.throwIfAborted();
      const receivedBytes = filled + (value?.length ?? 0);
      if (done || receivedBytes > into.length) return { bytes: into.subarray(0, filled), receivedBytes };
      into.set(value, filled);
      filled = receivedBytes;
    }
  } finally {
    reader.cancel().catch(() => undefined);
  }
}

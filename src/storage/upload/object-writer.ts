/**
 * Writes segment objects to the bucket with conditional PUTs. An attempt that seemed to fail may have succeeded. So if the key already
 * exists, the object's footer, which has its size and checksums, is compared with ours. If the object is another writer's, a new key is
 * used, because the content of a key never changes.
 */

import type { Priority } from "../../flow/network/bandwidth.ts";
import type { EndlessRetry } from "../../objectstore/endless-retry.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import { FOOTER_BYTES } from "../segment/segment-format.ts";
import type { KeyRequest, MakeObjectKey } from "./object-keys.ts";

export interface ObjectWriterOptions {
  readonly store: ObjectStore;
  readonly retry: EndlessRetry;
  readonly makeObjectKey: MakeObjectKey;
}

const PUT_DEADLINE_MS = 60_000;

/** A function that is called with each segment object after it was written to the bucket. `bytes` is valid only during the call. */
export type WrittenListener = (key: string, bytes: Uint8Array) => void;

export class ObjectWriter {
  readonly #options: ObjectWriterOptions;
  #onWritten: WrittenListener | undefined;

  constructor(options: ObjectWriterOptions) {
    this.#options = options;
  }

  onWritten(listener: WrittenListener): void {
    this.#onWritten = listener;
  }

  /**
   * Writes a segment object to the bucket, and returns its key. It retries for as long as the store is unavailable. Unless `signal` aborts,
   * the caller must then record the key in the metadata log or mark it for deletion.
   */
  async write(bytes: Uint8Array, priority: Priority, signal: AbortSignal, name?: KeyRequest["name"]): Promise<string> {
    const { store, retry, makeObjectKey } = this.#options;
    const options = { signal, priority, deadlineMs: PUT_DEADLINE_MS };
    let key = makeObjectKey({ name, signal });
    await retry.run(
      `writing segment objects to ${store.description}`,
      signal,
      () => true,
      async () => {
        for (;;) {
          const { outcome } = await store.createOnce(key, bytes, options);
          if (outcome === "created") return;
          const tail = await store.getTail(key, FOOTER_BYTES, { ...options, objectBytes: bytes.length });
          if (tail?.sizeBytes === bytes.length && Buffer.compare(tail.bytes, bytes.subarray(-FOOTER_BYTES)) === 0) return;
          key = makeObjectKey({ name, signal, insteadOf: key });
        }
      },
    );
    this.#onWritten?.(key, bytes);
    return key;
  }
}

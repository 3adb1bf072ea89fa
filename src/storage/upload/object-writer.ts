/**
 * Writes segment objects to the bucket with conditional PUTs. A failed or repeated attempt may have succeeded unseen. So if the key exists,
 * the object's last bytes (size and CRCs) tell whose it is. If it is another writer's, a new key is taken: a key has one content for ever.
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

/** The bytes are valid during the call. */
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

  /** Returns the object's key. Waits out an outage of the store. The caller commits the key or writes it off, unless `signal` aborts. */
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

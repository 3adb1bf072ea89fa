/**
 * Uploads metadata pages, and asks the controller to record them in the metadata log. A page is an object that lists old segment
 * objects, so that their metadata need not stay in memory (`metadata/pages/README.md`).
 */
import type { Crc32c } from "../base/crc32c.ts";
import type { ObjectState } from "../metadata/entities.ts";
import { encodePage } from "../metadata/pages/page-format.ts";
import { hashMembers, type PageMember, toReplacedMember } from "../metadata/pages/page-members.ts";
import type { RangeEntry } from "../metadata/range-run.ts";
import type { ObjectStore } from "../objectstore/object-store.ts";
import type { StreamId } from "../storage/types.ts";
import { pageKey } from "../storage/upload/object-keys.ts";
import type { WrittenPage } from "./changes.ts";
import type { KeyTracker, ObjectChange } from "./key-tracker.ts";

const PUT_DEADLINE_MS = 60_000;

/**
 * Uploads pages, and asks the controller to commit them. A page lists data objects, so that brokers need not keep the
 * metadata of those objects in memory. Each method returns undefined on success, or the reason if the page is rejected. It throws if a
 * request fails or is aborted.
 */
export class PageWriter {
  readonly #store: ObjectStore;
  readonly #keys: KeyTracker;
  readonly #crc32c: Crc32c;

  constructor(store: ObjectStore, keys: KeyTracker, crc32c: Crc32c) {
    this.#store = store;
    this.#keys = keys;
    this.#crc32c = crc32c;
  }

  writeRanges(stream: StreamId, members: readonly RangeEntry[], signal: AbortSignal): Promise<string | undefined> {
    const run = { stream, baseOffset: members[0]!.baseOffset, endOffset: members.at(-1)!.endOffset };
    return this.#write(members, signal, (page) => ({ kind: "page-out", ...page, ...run }));
  }

  /**
   * Uploads a page that lists objects which await deletion, because their records were copied into other objects. Brokers
   * can then drop the metadata of the listed objects from memory.
   */
  writeReplaced(states: readonly ObjectState[], signal: AbortSignal): Promise<string | undefined> {
    const memberKeys = states.map(({ object }) => object.key);
    return this.#write(states.map(toReplacedMember), signal, (page) => ({ kind: "page-replaced", ...page, memberKeys }));
  }

  async #write(members: readonly PageMember[], signal: AbortSignal, toChange: (page: WrittenPage) => ObjectChange) {
    signal.throwIfAborted();
    const bytes = encodePage(members, this.#crc32c);
    const objectKey = this.#keys.make({ name: pageKey });
    try {
      if (!(await this.#create(objectKey, bytes, signal))) return `${objectKey} exists with other content`;
      const outcome = await this.#keys.submit(toChange({ objectKey, sizeBytes: bytes.length, hash: hashMembers(members) }));
      return outcome.kind === "refused" ? outcome.message : undefined;
    } finally {
      this.#keys.giveUp(objectKey);
    }
  }

  /**
   * Uploads an object unless its key already exists, and returns whether the key now holds `bytes`. An existing object with the same bytes
   * counts as success, because the response to an earlier PUT may have been lost.
   */
  async #create(key: string, bytes: Uint8Array, signal: AbortSignal): Promise<boolean> {
    const options = { signal, deadlineMs: PUT_DEADLINE_MS };
    const { outcome } = await this.#store.createOnce(key, bytes, options);
    if (outcome === "created") return true;
    const found = await this.#store.get(key, undefined, options);
    return found !== undefined && Buffer.compare(found, bytes) === 0;
  }
}

/** Writes metadata pages, which list old objects, to the bucket, and has the controller commit them (`metadata/pages/README.md`). */
import type { Crc32c } from "../base/crc32c.ts";
import type { ObjectState } from "../metadata/entities.ts";
import { encodePage } from "../metadata/pages/page-format.ts";
import { hashMembers, type PageMember, toReplacedMember } from "../metadata/pages/page-members.ts";
import type { RangeEntry } from "../metadata/range-run.ts";
import type { ObjectStore } from "../objectstore/object-store.ts";
import type { StreamId } from "../storage/types.ts";
import { pageKey } from "../storage/upload/object-keys.ts";
import type { WrittenPage } from "./changes.ts";
import type { KeyLedger, ObjectChange } from "./key-ledger.ts";

const PUT_DEADLINE_MS = 60_000;

/**
 * Writes metadata pages, which are objects that list older objects so that their metadata need not stay in memory. Each method returns the
 * reason if the controller rejects the page, and undefined on success. A failure rejects with a Trouble, and an abort with the signal's
 * reason.
 */
export class PageWriter {
  readonly #store: ObjectStore;
  readonly #keys: KeyLedger;
  readonly #crc32c: Crc32c;

  constructor(store: ObjectStore, keys: KeyLedger, crc32c: Crc32c) {
    this.#store = store;
    this.#keys = keys;
    this.#crc32c = crc32c;
  }

  writeRanges(stream: StreamId, members: readonly RangeEntry[], signal: AbortSignal): Promise<string | undefined> {
    const run = { stream, baseOffset: members[0]!.baseOffset, endOffset: members.at(-1)!.endOffset };
    return this.#write(members, signal, (page) => ({ kind: "page-out", ...page, ...run }));
  }

  /**
   * Uploads a list (a metadata page) of objects whose data was rewritten elsewhere and that wait for their deletion. Their metadata then
   * need not stay in memory.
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
   * Creates the object. An existing object with the same bytes counts as success, because the response to an earlier PUT may have been
   * lost.
   */
  async #create(key: string, bytes: Uint8Array, signal: AbortSignal): Promise<boolean> {
    const options = { signal, deadlineMs: PUT_DEADLINE_MS };
    const { outcome } = await this.#store.createOnce(key, bytes, options);
    if (outcome === "created") return true;
    const found = await this.#store.get(key, undefined, options);
    return found !== undefined && Buffer.compare(found, bytes) === 0;
  }
}

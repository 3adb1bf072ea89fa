/**
 * Fences (*seals*) a failed broker's WAL replica in a bucket against further writes, and presents it as a device for recovery.
 *
 * The old broker creates each object with a conditional PUT, and each object names the key of the next one. Recovery follows the keys from
 * the committed position, and creates an empty object (the fence) at the first missing key. For example:
 * 1. Objects 10 and 11 exist, and object 11 names 12 as the next key.
 * 2. Recovery creates an empty object 12.
 * 3. The old broker's conditional PUT of 12 now fails. It acknowledges in order, so it can acknowledge nothing more, even if its PUT of 13
 *    succeeds.
 *
 * Now suppose that object 13 states that everything below 13 was durable. Then object 12 did exist, somebody has deleted it, and the old
 * broker is already past the fence. So recovery follows the keys further and creates a second fence. The scan reports the hole as damage.
 *
 * Listings of the bucket only show which objects to prefetch, and which objects lie beyond a fence. In a long replica, the keys are followed
 * only from the LSN on that its last object states as durable. The old broker is past all earlier keys, so no fence belongs there. The scan
 * reads those objects anyway, and follows their keys then (`SideObject.isUnread`).
 */
import { assert } from "../../../base/assert.ts";
import { forEachAtOnce } from "../../../base/collections/lists.ts";
import { nonRetryable, Trouble } from "../../../base/trouble.ts";
import type { StoreCallOptions } from "../../../objectstore/object-store.ts";
import type { Lsn, WalPosition } from "../../types.ts";
import { WAL_BLOCK_BYTES } from "../wal-device.ts";
import { decodeHeader, deviceOffsetOf, type WalHeader } from "../wal-format.ts";
import { commitsKey, FENCE, parseSideKey, sideHeaderKey, sidePrefix } from "./bucket-keys.ts";
import {
  BucketReader,
  type BucketReaderOptions,
  type BucketSidePlace,
  type FoundObject,
  PARALLEL_REQUESTS,
  type SideObject,
} from "./bucket-reader.ts";
import { SealedSide } from "./sealed-side.ts";

/**
 * A failover fences a failed broker by creating an empty object at the key of its next WAL object. This is the most attempts to do so. An
 * attempt is repeated if the conditional PUT reports that the key exists, but a GET then finds no object there.
 */
const MAX_FENCE_ATTEMPTS = 20;

/**
 * Reads the header object of a WAL replica. Rejects with Trouble "wal-not-reachable" if the header is missing or damaged. Such a replica
 * must never count as empty, because the bucket may have lost its records too.
 */
export async function readSideHeader(
  { store, walId, sideNumber }: BucketSidePlace,
  { crc32c }: BucketReaderOptions,
  call?: StoreCallOptions,
): Promise<WalHeader> {
  const key = sideHeaderKey(walId, sideNumber);
  const bytes = await store.get(key, undefined, call);
  const read = bytes?.length === WAL_BLOCK_BYTES ? decodeHeader(bytes, crc32c) : undefined;
  if (read?.kind === "valid" && read.header.walId === walId && read.header.side?.number === sideNumber) return read.header;
  throw new Trouble({
    code: "wal-not-reachable",
    message: `${key} in ${store.description} is ${bytes === undefined ? "missing" : "damaged"}`,
    remedy:
      "restore the objects below wal/, start the broker with its device, or use `weir wal abandon`, which rescues what is left; check that no lifecycle rule covers wal/",
    retryable: false,
  });
}

interface ListedObject {
  readonly lsn: number;
  readonly sizeBytes: number;
}

export class BucketSeal {
  readonly #place: BucketSidePlace;
  readonly #header: WalHeader;
  readonly #options: BucketReaderOptions;
  readonly #reader: BucketReader;
  /**
   * Caches the result of reading each object of a WAL replica in a bucket, by the WAL position (LSN) in its key. These objects are never
   * overwritten, so one that was prefetched before the failover began need not be read again.
   */
  readonly #found = new Map<number, Promise<FoundObject>>();
  #isReadingAhead = false;

  constructor(place: BucketSidePlace, header: WalHeader, options: BucketReaderOptions) {
    this.#place = place;
    this.#header = header;
    this.#options = options;
    this.#reader = new BucketReader(place, options);
  }

  /**
   * Starts to prefetch the objects that hold the failed broker's WAL, from the position `fromLsn` on. Prefetching changes nothing in the
   * bucket, so it may begin before the metadata log has accepted the failover.
   */
  readAhead(fromLsn: number): void {
    if (this.#isReadingAhead) return;
    this.#isReadingAhead = true;
    const end = (): void => {
      this.#isReadingAhead = false;
    };
    // An error of the prefetch is ignored, because the object is requested again when it is needed.
    this.#readListed(fromLsn).then(end, end);
  }

  /**
   * Fences the WAL replica against its old broker, and returns it as a read-only device. Several recoveries may fence the same replica.
   *
   * `from` is the position up to which the WAL was uploaded. It must come from metadata that already includes this failover. Rejects with a
   * Trouble if the bucket fails. Rejects with "wal-damaged" if the last object is damaged, because the next key to fence is then unknown.
   */
  async seal(from: WalPosition): Promise<SealedSide> {
    const { store, walId, sideNumber } = this.#place;
    const { objects, endLsn } = await this.#followKeys(from.lsn);
    // Recovery reads the WAL by byte offset, as if it were on a circular device, but the bucket stores it by log position (LSN). A circular
    // device reuses each offset on every lap. So an offset is translated to the first matching LSN at or after `from.lsn`, where recovery
    // starts.
    const [lapBytes, fromOffset] = [this.#header.capacityBlocks * WAL_BLOCK_BYTES, deviceOffsetOf(from.lsn, this.#header)];
    const read = (offset: number, lengthBytes: number): Promise<Uint8Array> =>
      this.#reader.read(objects, from.lsn * WAL_BLOCK_BYTES + ((offset - fromOffset + lapBytes) % lapBytes), lengthBytes);
    const description = `${sidePrefix(walId, sideNumber)} in ${store.description}`;
    // When recovery finds a gap in the WAL, it looks for later commits only within `maxInFlightBytes` after the gap. A replica in a bucket
    // can have a gap of any size, if objects were lost. So the limit is set to cover the whole rest of the replica.
    const maxInFlightBytes = (endLsn - from.lsn) * WAL_BLOCK_BYTES;
    const shown = { ...this.#header, maxInFlightBytes, side: { number: sideNumber, first: from, endLsn: endLsn as Lsn } };
    return new SealedSide({ description, read, close: async () => this.close() }, shown, this.#options.crc32c);
  }

  /** Cancels all open requests to the bucket. */
  close(): void {
    this.#reader.close();
  }

  /**
   * Fences a WAL replica in a bucket. The replica is a chain of objects, each of which determines the key of the next. This follows the
   * chain, and creates an empty object at the first free key, so that the old broker's next conditional PUT fails. Returns the chain's
   * objects and the WAL position (LSN) of the empty object.
   */
  async #followKeys(fromLsn: number): Promise<{ objects: readonly SideObject[]; endLsn: number }> {
    const objects: SideObject[] = [];
    await this.#readListed(fromLsn);
    for (let lsn = fromLsn; ;) {
      const found = await this.#findOrFence(lsn);
      if (typeof found === "object") {
        // The objects must be in WAL order and must not overlap, because `BucketReader.read` finds them by a binary search on their
        // position.
        assert(found.lsn >= (objects.at(-1)?.endLsn ?? fromLsn), "the objects of a sealed side overlap", found.lsn);
        objects.push(found);
        lsn = found.endLsn;
        continue;
      }
      const behind = await this.#listBehind(lsn);
      if (found === "fence" && !behind.some(({ durableLsn }) => durableLsn > lsn)) return { objects, endLsn: lsn };
      if (behind[0] === undefined) throw this.#damaged(lsn);
      lsn = behind[0].lsn;
    }
  }

  async #findOrFence(lsn: number): Promise<Exclude<FoundObject, "missing">> {
    const { store, walId, sideNumber } = this.#place;
    const key = commitsKey(walId, sideNumber, lsn);
    let found = await this.#found.get(lsn);
    for (let attempt = 1; found === undefined || found === "missing"; attempt++) {
      if (attempt > MAX_FENCE_ATTEMPTS)
        throw new Trouble({ code: "store-conflict", message: `${key} can be neither created nor read`, retryable: true });
      // Fences the failed broker by creating an empty object at the key to which it would write its WAL next. If the response to this
      // conditional PUT is lost, the retry finds that the key exists. The object is then read, and an empty one counts as success, whoever
      // created it.
      const { outcome } = await this.#reader.ask((options) => store.createOnce(key, FENCE, options));
      if (outcome === "created") return "fence";
      // The empty object that should fence the broker could not be created, because its key is taken. So the broker may still be writing.
      // Trying the following keys one by one costs two requests each, which may be too slow to catch up with it. Instead, its later WAL
      // objects are listed and prefetched in parallel.
      this.readAhead(lsn + 1);
      found = await this.#reader.find(lsn, undefined);
    }
    return found;
  }

  /**
   * Returns the WAL replica's objects in the bucket that start after the position `lsn`, in WAL order. Only objects that hold WAL data are
   * included.
   */
  async #listBehind(lsn: number): Promise<readonly SideObject[]> {
    await this.#readListed(lsn + 1);
    const found = await Promise.all([...this.#found].filter(([at]) => at > lsn).map(([, finding]) => finding));
    return found.filter((each) => typeof each === "object").sort((left, right) => left.lsn - right.lsn);
  }

  /**
   * Lists and reads the objects that hold the failed broker's WAL, from the position `fromLsn` on. They are read in WAL order, so that the
   * cache holds what recovery needs first.
   */
  async #readListed(fromLsn: number): Promise<void> {
    const rest = (await this.#list(fromLsn)).sort((left, right) => left.lsn - right.lsn);
    let durableLsn: Promise<number> | undefined;
    await forEachAtOnce([...rest.entries()], PARALLEL_REQUESTS, async ([at, listed]) => {
      const { lsn, sizeBytes } = listed;
      if (this.#found.has(lsn)) return;
      const endLsn = rest[at + 1]?.lsn;
      if (endLsn !== undefined && sizeBytes > 0 && !this.#reader.hasRoomFor(sizeBytes)) {
        durableLsn ??= this.#readDurableLsn(rest);
        const unread: SideObject = { lsn, endLsn, durableLsn: 0, sizeBytes, isUnread: true };
        if (endLsn <= (await durableLsn)) this.#found.getOrInsert(lsn, Promise.resolve(unread));
      }
      await this.#find(listed);
    });
  }

  /** Returns the durable LSN that the last listed object states, or 0 if it cannot be read. */
  async #readDurableLsn(listed: readonly ListedObject[]): Promise<number> {
    const last = await this.#find(listed.findLast(({ sizeBytes }) => sizeBytes > 0)!);
    return typeof last === "object" ? last.durableLsn : 0;
  }

  #find({ lsn, sizeBytes }: ListedObject): Promise<FoundObject> {
    return this.#found.getOrInsertComputed(lsn, () => {
      const finding = this.#reader.find(lsn, sizeBytes);
      finding.catch(() => this.#found.delete(lsn));
      return finding;
    });
  }

  async #list(fromLsn: number): Promise<ListedObject[]> {
    const { store, walId, sideNumber } = this.#place;
    const listed: ListedObject[] = [];
    let token: string | undefined;
    do {
      const page = await this.#reader.ask((options) => store.listFolder(sidePrefix(walId, sideNumber), token, options));
      for (const { key, sizeBytes } of page.objects) {
        const lsn = parseSideKey(key)?.lsn;
        if (lsn !== undefined && lsn >= fromLsn) listed.push({ lsn, sizeBytes });
      }
      token = page.token;
    } while (token !== undefined);
    return listed;
  }

  #damaged(lsn: number): Trouble {
    const { store, walId, sideNumber } = this.#place;
    const message = `${commitsKey(walId, sideNumber, lsn)} in ${store.description} is damaged, and it is the last object of its WAL replica`;
    const remedy = "restore the object, or evacuate the broker's device; if its records are lost for good, use `weir wal abandon --force`";
    return nonRetryable("wal-damaged", message, remedy);
  }
}

/**
 * Fences (*seals*) a failed broker's WAL replica in a bucket against further writes, and presents it as a device for recovery.
 *
 * It follows the keys from the committed position, and creates a fence object at the first missing one. The owner cannot release that
 * key, and so no later one. Listings only tell what is worth fetching early, and what lies behind the fence.
 *
 * An object behind the fence that states a durable LSN above it proves that the key was deleted. The owner is then past that fence, so the
 * keys are followed further. The scan learns where the side ends, and reports every break before that end as damage.
 */
import { forEachAtOnce } from "../../../base/collections/lists.ts";
import { nonRetryable, Trouble } from "../../../base/trouble.ts";
import type { StoreCallOptions } from "../../../objectstore/object-store.ts";
import type { Lsn, WalPosition } from "../../types.ts";
import { WAL_BLOCK_BYTES } from "../wal-device.ts";
import { decodeHeader, deviceOffsetOf, type WalHeader } from "../wal-format.ts";
import { commitsKey, parseSideKey, sideHeaderKey, sidePrefix } from "./bucket-keys.ts";
import {
  BucketReader,
  type BucketReaderOptions,
  type BucketSidePlace,
  type FoundObject,
  PARALLEL_REQUESTS,
  type SideObject,
} from "./bucket-reader.ts";
import { SealedSide } from "./sealed-side.ts";

const FENCE = new Uint8Array(0);
/** A key that exists for a PUT and is missing for a GET is asked for so often. */
const MAX_FENCE_ATTEMPTS = 20;

/** Rejects with Trouble "wal-not-reachable" when the side has no header: such a side is never taken for empty. */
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

export class BucketSeal {
  readonly #place: BucketSidePlace;
  readonly #header: WalHeader;
  readonly #options: BucketReaderOptions;
  readonly #reader: BucketReader;
  /** By LSN. An object never changes, so what was read before the takeover stays true. */
  readonly #found = new Map<number, Promise<FoundObject>>();
  #isReadingAhead = false;

  /** `header`: from `readSideHeader`. */
  constructor(place: BucketSidePlace, header: WalHeader, options: BucketReaderOptions) {
    this.#place = place;
    this.#header = header;
    this.#options = options;
    this.#reader = new BucketReader(place, options);
  }

  /** Begins to read the objects from that LSN on. It changes nothing, so it may run while the takeover is written to the log. */
  readAhead(fromLsn: number): void {
    if (this.#isReadingAhead) return;
    this.#isReadingAhead = true;
    const end = (): void => {
      this.#isReadingAhead = false;
    };
    // An object that could not be read is asked for again when it is needed.
    this.#readListed(fromLsn).then(end, end);
  }

  /**
   * `from`: the committed position in an image that shows this takeover. Another takeover may seal the side too. Rejects with a Trouble of
   * the store, and with "wal-damaged" when damage hides the key at which the owner continues.
   */
  async seal(from: WalPosition): Promise<SealedSide> {
    const { store, walId, sideNumber } = this.#place;
    const { objects, endLsn } = await this.#followKeys(from.lsn);
    // A place of the device stands for the one LSN that lies less than a lap above the committed position.
    const [lapBytes, fromOffset] = [this.#header.capacityBlocks * WAL_BLOCK_BYTES, deviceOffsetOf(from.lsn, this.#header)];
    const read = (offset: number, lengthBytes: number): Promise<Uint8Array> =>
      this.#reader.read(objects, from.lsn * WAL_BLOCK_BYTES + ((offset - fromOffset + lapBytes) % lapBytes), lengthBytes);
    const description = `${sidePrefix(walId, sideNumber)} in ${store.description}`;
    // A damaged stretch may be as long as the tail.
    const maxInFlightBytes = (endLsn - from.lsn) * WAL_BLOCK_BYTES;
    const shown = { ...this.#header, maxInFlightBytes, side: { number: sideNumber, first: from, endLsn: endLsn as Lsn } };
    return new SealedSide({ description, read, close: async () => this.close() }, shown, this.#options.crc32c);
  }

  /** Cancels all requests. */
  close(): void {
    this.#reader.close();
  }

  /** The objects before the last fence, and its LSN. */
  async #followKeys(fromLsn: number): Promise<{ objects: readonly SideObject[]; endLsn: number }> {
    const objects: SideObject[] = [];
    await this.#readListed(fromLsn);
    for (let lsn = fromLsn; ; ) {
      const found = await this.#findOrFence(lsn);
      if (typeof found === "object") {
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
      // After an unknown outcome, the repeated request may meet its own fence. Anybody's fence will do.
      const { outcome } = await this.#reader.ask((options) => store.createOnce(key, FENCE, options));
      if (outcome === "created") return "fence";
      // The owner still writes. Following it key by key takes two requests for each object, which may be slower than the owner.
      this.readAhead(lsn + 1);
      found = await this.#reader.find(lsn, undefined);
    }
    return found;
  }

  /** In LSN order. */
  async #listBehind(lsn: number): Promise<readonly SideObject[]> {
    await this.#readListed(lsn + 1);
    const found = await Promise.all([...this.#found].filter(([at]) => at > lsn).map(([, finding]) => finding));
    return found.filter((each) => typeof each === "object").sort((left, right) => left.lsn - right.lsn);
  }

  /** The lowest LSNs first, because the cache keeps those for the scan. */
  async #readListed(fromLsn: number): Promise<void> {
    const rest = (await this.#list(fromLsn)).sort((left, right) => left.lsn - right.lsn);
    await forEachAtOnce(rest, PARALLEL_REQUESTS, async ({ lsn, sizeBytes }) => {
      if (this.#found.has(lsn)) return;
      const finding = this.#reader.find(lsn, sizeBytes);
      this.#found.set(lsn, finding);
      finding.catch(() => this.#found.delete(lsn));
      await finding;
    });
  }

  async #list(fromLsn: number): Promise<{ lsn: number; sizeBytes: number }[]> {
    const { store, walId, sideNumber } = this.#place;
    const listed: { lsn: number; sizeBytes: number }[] = [];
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

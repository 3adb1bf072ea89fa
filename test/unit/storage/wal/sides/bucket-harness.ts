/** A WAL whose only side is a bucket, over a store that a test can script. Time is virtual. */

import { Bandwidth } from "../../../../../src/flow/network/bandwidth.ts";
import { MemoryStore } from "../../../../../src/objectstore/memory-store.ts";
import type {
  FolderPage,
  GetOptions,
  KeptObject,
  ObjectInfo,
  PutResult,
  StoreCallOptions,
} from "../../../../../src/objectstore/object-store.ts";
import { s3Trouble } from "../../../../../src/objectstore/s3/s3-errors.ts";
import type { StoreTroubleCode } from "../../../../../src/objectstore/troubles.ts";
import type { WalLocation, WalPosition } from "../../../../../src/storage/types.ts";
import { HeaderOnlyDevice } from "../../../../../src/storage/wal/header-only-device.ts";
import { BLANK_POSITION, formatWal } from "../../../../../src/storage/wal/open-wal.ts";
import { commitsKey, parseSideKey } from "../../../../../src/storage/wal/sides/bucket-keys.ts";
import { BucketSeal, readSideHeader } from "../../../../../src/storage/wal/sides/bucket-seal.ts";
import { BucketSide, type SideTiming } from "../../../../../src/storage/wal/sides/bucket-side.ts";
import { CLUSTER_STORE } from "../../../../../src/storage/wal/sides/wal-side.ts";
import type { Wal } from "../../../../../src/storage/wal/wal.ts";
import { WAL_BLOCK_BYTES } from "../../../../../src/storage/wal/wal-device.ts";
import { drive } from "../../../controller/cluster-harness.ts";
import { ManualClock } from "../../../support/manual-clock.ts";
import { onBug } from "../../../support/on-bug.ts";
import { NO_METRICS, RecordingLogger } from "../../../support/recording-telemetry.ts";
import { SeededRandom } from "../../../support/seeded-random.ts";
import { appendOne, crc32c, deviceBytes, entryOf, makePayload, openTestWal, type TestWal, TOPIC_A } from "../wal-harness.ts";

export const STREAM = { topicId: TOPIC_A, partition: 0 };
export const INTERVAL_MS = 50;
export const LATENCY_MS = 20;
const WAL_ID = "AAAAAAAAAAAAAAAAAAAAAg";

export interface StoreRequest {
  readonly operation: "createOnce" | "get" | "head" | "list" | "delete";
  readonly key: string;
  readonly atMs: number;
  /** Of a PUT or a range. */
  readonly sizeBytes?: number | undefined;
}

/** "silent": never applied or answered. "lost-reply": applied, with an unknown outcome. A code: refused with it. A number: its latency. */
export type Fate = "silent" | "lost-reply" | StoreTroubleCode | number | undefined;

export class ScriptedBucket extends MemoryStore {
  readonly requests: StoreRequest[] = [];
  decide: (request: StoreRequest) => Fate = () => undefined;
  /** False: a HEAD is answered at once, and not as a request. */
  servesHeads = false;
  readonly #clock: ManualClock;

  constructor(clock: ManualClock) {
    super(clock);
    this.#clock = clock;
  }

  override createOnce(key: string, bytes: Uint8Array, options?: StoreCallOptions): Promise<PutResult> {
    // Like a network, it may apply a request that its sender has cancelled.
    const sent = bytes.slice();
    return this.#serve("createOnce", key, sent.length, options, () => super.createOnce(key, sent));
  }

  override get(key: string, range?: { start: number; end: number }, options?: GetOptions): Promise<Uint8Array | undefined> {
    return this.#serve("get", key, range && range.end - range.start, options, () => super.get(key, range));
  }

  override listFolder(folder: string, token?: string, options?: StoreCallOptions): Promise<FolderPage> {
    return this.#serve("list", folder, undefined, options, () => super.listFolder(folder, token));
  }

  override delete(keys: readonly string[]): Promise<readonly KeptObject[]> {
    return this.#serve("delete", keys.join(), undefined, undefined, () => super.delete(keys));
  }

  override head(key: string, options?: StoreCallOptions): Promise<ObjectInfo | undefined> {
    return this.servesHeads ? this.#serve("head", key, undefined, options, () => super.head(key)) : super.head(key);
  }

  /** At once, and not as a request. */
  async change(key: string, edit: (bytes: Uint8Array) => Uint8Array | undefined): Promise<void> {
    const bytes = edit((await super.get(key)) ?? new Uint8Array(0));
    await (bytes === undefined ? super.delete([key]) : this.put(key, bytes));
  }

  of(operation: StoreRequest["operation"]): readonly StoreRequest[] {
    return this.requests.filter((request) => request.operation === operation);
  }

  async #serve<T>(
    operation: StoreRequest["operation"],
    key: string,
    sizeBytes: number | undefined,
    options: StoreCallOptions | undefined,
    apply: () => Promise<T>,
  ): Promise<T> {
    const request = { operation, key, sizeBytes, atMs: this.#clock.monotonicMs() };
    this.requests.push(request);
    const fate = this.decide(request) ?? LATENCY_MS;
    const fail = (code: StoreTroubleCode) => s3Trouble(code, { store: "test", operation, key, detail: "scripted" });
    if (fate === "silent") {
      await this.#clock.sleep(options?.deadlineMs ?? 1e9, options?.signal);
      throw fail("store-timeout");
    }
    await this.#clock.sleep(typeof fate === "number" ? fate : LATENCY_MS);
    if (typeof fate === "number") return apply();
    if (fate === "lost-reply") await apply();
    throw fail(fate === "lost-reply" ? "store-outcome-unknown" : fate);
  }
}

export class BucketWorld {
  readonly clock = new ManualClock();
  readonly bandwidth = new Bandwidth(this.clock);
  readonly logger = new RecordingLogger();
  readonly bucket = new ScriptedBucket(this.clock);
  readonly random = new SeededRandom(1);
  /** The offsets that the owner has released, in order. */
  readonly acknowledged: number[] = [];
  readonly locations: WalLocation[] = [];
  hasLease = true;
  /** As the metadata log names the bucket. */
  store = CLUSTER_STORE;
  wal!: Wal;

  static async open({
    ringBlocks = 1_024,
    capacityBlocks = 2_048,
    pace = { intervalMs: INTERVAL_MS } as SideTiming,
    store = CLUSTER_STORE,
  } = {}): Promise<BucketWorld> {
    const world = new BucketWorld();
    world.store = store;
    await world.run(world.openOwner(ringBlocks, capacityBlocks, pace));
    world.bucket.requests.length = 0;
    return world;
  }

  async openOwner(ringBlocks: number, capacityBlocks: number, pace: SideTiming = { intervalMs: INTERVAL_MS }): Promise<void> {
    const { clock, logger, random } = this;
    const device = new HeaderOnlyDevice("s3:", deviceBytes(capacityBlocks));
    await formatWal(device, crc32c, random, { walId: WAL_ID, regionBlocks: 0 });
    const side = new BucketSide({
      ...{ clock, logger, random, crc32c, onBug, metrics: NO_METRICS },
      bandwidth: this.bandwidth,
      store: this.bucket,
      walId: WAL_ID,
      listing: { number: 1, place: { kind: "bucket", store: this.store } },
      ...pace,
      confirmByLog: async () => {},
      hasLease: () => this.hasLease,
    });
    const ring = new Uint8Array(ringBlocks * WAL_BLOCK_BYTES);
    this.wal = (await openTestWal(device, { clock, logger, ring, side, isRingOnly: true, maxCommitBytes: 16 * WAL_BLOCK_BYTES })).wal;
  }

  keyOf(lsn: number): string {
    return commitsKey(WAL_ID, 1, lsn);
  }

  /** The payload of offset n is `makePayload(n, sizeBytes)`. */
  append(sizeBytes = 100): void {
    const offset = this.locations.length;
    this.locations.push(appendOne(this.wal, entryOf(STREAM, offset, makePayload(offset, sizeBytes))));
    this.wal.whenDurable().then(
      () => this.acknowledged.push(offset),
      () => {},
    );
  }

  /** One object for each. Small ones have the keys 0, 1, 2, ... */
  async write(count: number, sizeBytes?: number): Promise<void> {
    for (let left = count; left > 0; left--) {
      this.append(sizeBytes);
      await this.pass(INTERVAL_MS + 5);
    }
  }

  async pass(ms: number, stepMs = 5): Promise<void> {
    await this.clock.settle();
    for (let left = ms; left > 0; left -= stepMs) {
      await this.clock.advance(Math.min(stepMs, left));
      await this.clock.settle();
    }
  }

  run<T>(work: Promise<T>): Promise<T> {
    return drive(this.clock, work, 5, 50_000);
  }

  /** Seals and scans the side, as an evacuation does. */
  async takeOver(from: WalPosition = BLANK_POSITION, more: { readonly sideCacheBytes?: number } = {}): Promise<TestWal> {
    return this.scan(await this.reach(more), from);
  }

  async reach(more: { readonly sideCacheBytes?: number } = {}): Promise<BucketSeal> {
    const { clock, random } = this;
    const place = { store: this.bucket, walId: WAL_ID, sideNumber: 1 };
    const options = { clock, random, crc32c, ...more };
    return new BucketSeal(place, await readSideHeader(place, options), options);
  }

  async scan(side: BucketSeal, from: WalPosition): Promise<TestWal> {
    return openTestWal(await side.seal(from), { clock: this.clock, getCommittedPosition: () => from });
  }

  /** The objects of commits and the fences, by LSN, with their sizes. */
  async listObjects(): Promise<ReadonlyMap<number, number>> {
    const { objects } = await this.bucket.list("wal/");
    const entries = objects.map(({ key, sizeBytes }) => [parseSideKey(key)?.lsn ?? -1, sizeBytes] as const);
    return new Map(entries.filter(([lsn]) => lsn >= 0));
  }
}

export function offsetsOf({ recovered }: TestWal): readonly number[] {
  return recovered.map(({ baseOffset }) => baseOffset);
}

export function upTo(count: number): number[] {
  return Array.from({ length: count }, (_, index) => index);
}

/** Gives `fate` to the first `count` requests that match. */
export function atFirst(count: number, matches: (request: StoreRequest) => boolean, fate: Fate): (request: StoreRequest) => Fate {
  let left = count;
  return (request) => (matches(request) && left-- > 0 ? fate : undefined);
}

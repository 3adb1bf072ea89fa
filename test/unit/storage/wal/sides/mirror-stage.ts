/** A real WAL as a mirror, between fake sides and a fake metadata log. Nothing outside the WAL happens until the test says so. */
import { expect } from "bun:test";
import { crc32 } from "node:zlib";
import type { Crc32c } from "../../../../../src/base/crc32c.ts";
import { Trouble } from "../../../../../src/base/trouble.ts";
import type { Lsn, WalPosition } from "../../../../../src/storage/types.ts";
import { MemoryWalDevice } from "../../../../../src/storage/wal/memory-wal-device.ts";
import { BLANK_POSITION, formatWal } from "../../../../../src/storage/wal/open-wal.ts";
import type { RemoteSides } from "../../../../../src/storage/wal/sides/remote-sides.ts";
import {
  CLUSTER_STORE,
  describeSide,
  type SideCommit,
  type SideListing,
  type SidePlace,
  type WalSide,
} from "../../../../../src/storage/wal/sides/wal-side.ts";
import type { OpenWalOptions } from "../../../../../src/storage/wal/wal.ts";
import type { WalDevice } from "../../../../../src/storage/wal/wal-device.ts";
import { commitChecksumMatches, decodeCommitHeader, type WalHeader } from "../../../../../src/storage/wal/wal-format.ts";
import { SeededRandom } from "../../../support/seeded-random.ts";
import { deviceBytes, entryOf, openTestWal, type TestWal, TOPIC_A, tryAppend } from "../wal-harness.ts";

/** Any checksum serves here, and this one is fast enough for copies of many megabytes. */
const crc32c: Crc32c = (bytes, start, end, seed = 0) => crc32(bytes.subarray(start, end), seed);

export const BUCKET: SidePlace = { kind: "bucket", store: CLUSTER_STORE };
export const peer = (nodeId: number): SidePlace => ({ kind: "peer", nodeId });
export const troubleOf = (code: string): Trouble => new Trouble({ code, message: code, retryable: false });

export class FakeSide implements WalSide {
  readonly listing: SideListing;
  readonly description: string;
  /** Calls without an answer, oldest first. */
  readonly open: { readonly finish: () => void; readonly reject: (trouble: Trouble) => void }[] = [];
  /** LSN -> end LSN of each durable commit. */
  readonly stored = new Map<number, number>();
  /** Where an object of a bucket would begin: the first position, and the cuts that were noted in time. */
  readonly boundaries = new Set<number>();
  /** It answers each call at once. */
  isPrompt = true;
  isClosed = false;
  isDiscarded = false;
  confirmCount = 0;
  sentLsn = 0;
  header: WalHeader | undefined;
  askToMove = (): void => {};
  #failure: Trouble | undefined;

  constructor(listing: SideListing) {
    this.listing = listing;
    this.description = describeSide(listing);
  }

  begin(header: WalHeader): Promise<void> {
    this.sentLsn = header.side!.first.lsn;
    this.boundaries.add(this.sentLsn);
    return this.#call(() => {
      this.header = header;
    });
  }

  getWaitMs(): number {
    return 0;
  }

  write({ lsn, endLsn, bytes }: SideCommit): Promise<void> {
    expect([this.isClosed, this.header !== undefined, lsn]).toEqual([false, true, this.sentLsn as Lsn]);
    this.sentLsn = endLsn;
    // The bytes are read as late as a side may read them.
    return this.#call(() => {
      const commit = decodeCommitHeader(bytes);
      expect(commit?.lsn === lsn && commitChecksumMatches(bytes, commit, crc32c), `the bytes of commit ${lsn}`).toBe(true);
      this.stored.set(lsn, endLsn);
    });
  }

  noteCut(lsn: Lsn): void {
    if (lsn >= this.sentLsn) this.boundaries.add(lsn);
  }

  trim(lsn: Lsn): void {
    for (const first of this.stored.keys()) if (first < lsn) this.stored.delete(first);
  }

  confirm(): Promise<void> {
    this.confirmCount += 1;
    return this.#call(() => {});
  }

  close(): void {
    this.isClosed = true;
    this.open.length = 0;
  }

  discard(): void {
    this.isDiscarded = true;
  }

  onAskedToMove(listener: () => void): void {
    this.askToMove = listener;
  }

  /** Answers what is open, and each later call at once. */
  resume(): void {
    this.isPrompt = true;
    for (const call of this.open.splice(0)) call.finish();
  }

  /** Rejects what is open, and each later call. */
  fail(trouble = troubleOf("refused")): void {
    this.#failure = trouble;
    for (const call of this.open.splice(0)) call.reject(trouble);
  }

  #call(apply: () => void): Promise<void> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const finish = (): void => {
      apply();
      resolve();
    };
    if (this.isPrompt) finish();
    else this.open.push({ finish, reject });
    return promise;
  }
}

/** A `set-side` that was sent. */
export interface Proposal {
  readonly side: FakeSide;
  /** The slot lands. The owner does not know it yet. */
  land(): void;
  /** The owner learns the outcome, which is a refusal if the slot has not landed. */
  answer(): void;
  fence(): void;
}

export class MirrorStage {
  readonly wal: TestWal["wal"];
  readonly clock: TestWal["clock"];
  readonly logger: TestWal["logger"];
  readonly sides: RemoteSides;
  /** As the log has them. */
  listed: FakeSide;
  position: WalPosition = BLANK_POSITION;
  proposal: Proposal | undefined;
  releasedLsn = 0;
  #nextOffset = 0;

  private constructor({ wal, clock, logger }: TestWal, first: FakeSide) {
    [this.wal, this.clock, this.logger, this.sides, this.listed] = [wal, clock, logger, wal.sides!, first];
    wal.onReleased((lsn) => {
      this.releasedLsn = lsn;
    });
  }

  static async open(
    place: SidePlace,
    { device = new MemoryWalDevice(deviceBytes(256)), ...options }: Partial<OpenWalOptions> = {},
  ): Promise<MirrorStage> {
    await formatWal(device, crc32c, new SeededRandom(1), { regionBlocks: 0 });
    const side = new FakeSide({ number: 1, place });
    return new MirrorStage(await openTestWal(device, { side, crc32c, changesSides: true, ...options }), side);
  }

  /** False: there is no room. */
  tryAppend(bytes = 100): boolean {
    const entry = entryOf({ topicId: TOPIC_A, partition: 0 }, this.#nextOffset++, new Uint8Array(bytes).fill(this.#nextOffset));
    return tryAppend(this.wal, entry) !== undefined;
  }

  /** Appends a commit of its own. */
  async append(bytes = 100): Promise<void> {
    expect(this.tryAppend(bytes)).toBe(true);
    await this.settle();
  }

  async settle(): Promise<void> {
    for (let round = 0; round < 4; round++) await this.clock.settle();
  }

  get isAllReleased(): boolean {
    return this.releasedLsn === this.wal.headLsn;
  }

  makeSide(place: SidePlace, isPrompt = true): FakeSide {
    return Object.assign(new FakeSide({ number: this.sides.nextNumber, place }), { isPrompt });
  }

  changeTo(side: FakeSide): Promise<Trouble | undefined> {
    return this.sides.changeTo(side, () => this.propose(side));
  }

  propose(side: FakeSide): Promise<string | undefined> {
    const { promise, resolve, reject } = Promise.withResolvers<string | undefined>();
    this.proposal = {
      side,
      land: () => {
        this.listed = side;
      },
      answer: () => {
        this.proposal = undefined;
        resolve(this.listed === side ? undefined : "the holder is gone");
      },
      fence: () => reject(troubleOf("broker-fenced")),
    };
    return promise;
  }

  async accept(): Promise<void> {
    this.proposal!.land();
    this.proposal!.answer();
    await this.settle();
  }

  /** The log commits an upload up to `position`, and the owner learns it. */
  commit(position: WalPosition): void {
    this.position = position;
    this.wal.trimTo(position);
  }

  /** A takeover would now find every released commit on the listed side, and on a side whose slot may still land. */
  expectNothingLost(): void {
    for (const side of [this.listed, this.proposal?.side ?? this.listed]) {
      let lsn: number = this.position.lsn;
      while (side.stored.has(lsn)) lsn = side.stored.get(lsn)!;
      const isKey = side.boundaries.has(this.position.lsn);
      if (side.header !== undefined && isKey && lsn >= this.releasedLsn) continue;
      const found = `has [${this.position.lsn}, ${lsn}), ${isKey ? "from" : "not from"} the start of an object`;
      throw new Error(`${side.description} ${found}, and ${this.releasedLsn} is released`);
    }
  }
}

/** Its operations take effect and end when the test says so. */
export class SlowDevice implements WalDevice {
  readonly description = "slow";
  readonly capacityBytes: number;
  readonly open: (() => void)[] = [];
  isPrompt = true;
  readonly #memory: MemoryWalDevice;

  constructor(blocks: number) {
    this.#memory = new MemoryWalDevice(deviceBytes(blocks));
    this.capacityBytes = this.#memory.capacityBytes;
  }

  async write(bytes: Uint8Array, deviceOffset: number): Promise<void> {
    await this.#turn();
    return this.#memory.write(bytes, deviceOffset);
  }

  async read(deviceOffset: number, lengthBytes: number): Promise<Uint8Array> {
    await this.#turn();
    return this.#memory.read(deviceOffset, lengthBytes);
  }

  async flush(): Promise<void> {}

  async close(): Promise<void> {}

  resume(): void {
    this.isPrompt = true;
    for (const finish of this.open.splice(0)) finish();
  }

  #turn(): Promise<void> | undefined {
    return this.isPrompt ? undefined : new Promise((resolve) => this.open.push(resolve));
  }
}

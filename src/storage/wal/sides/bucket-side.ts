/**
 * Writes a WAL replica (*side*) to a bucket. Commits are grouped into objects (`bucket-object.ts`) under the keys of `bucket-keys.ts`.
 *
 * After an idle time, the first commit is sent at once. From then on, the waiting commits are sent once in each interval, or earlier if
 * enough bytes wait. A broker that suspects a failover sends less often. The failover fences the broker by creating the WAL's next object
 * before the broker does. It needs two requests for each try, so it could never win that race against a broker at full speed.
 *
 * A key is only ever written with one content. A new object begins wherever an upload to segment objects ends (a cut). For example, with a
 * cut at LSN 20, commits 18 to 23 become the objects 18 and 20. So recovery always finds a key exactly at the uploaded position.
 */
import { assert } from "../../../base/assert.ts";
import { BufferPool } from "../../../base/buffer-pool.ts";
import type { TimerHandle } from "../../../base/clock.ts";
import type { Crc32c } from "../../../base/crc32c.ts";
import { nonRetryable, Trouble } from "../../../base/trouble.ts";
import type { Lsn } from "../../types.ts";
import { encodeHeader, type WalHeader } from "../wal-format.ts";
import { commitsKey, sideHeaderKey, sidePrefix } from "./bucket-keys.ts";
import { encodeObject } from "./bucket-object.ts";
import { BucketTrimmer } from "./bucket-trimmer.ts";
import { BucketWriter, type BucketWriterOptions } from "./bucket-writer.ts";
import { HeaderWatch } from "./header-watch.ts";
import { checkUnsealed } from "./seal-check.ts";
import { describeSide, isInOtherBucket, SIDE_SEALED, type SideCommit, type SideListing, type WalSide } from "./wal-side.ts";

export interface SideTiming {
  /** The usual time between two PUTs that write the WAL to a bucket. Appends that arrive in between share one object. */
  readonly intervalMs: number;
  /**
   * If this many bytes of WAL data are waiting, they are sent to the bucket at once, before `intervalMs` has passed. The default is the
   * size of a full object, 4 MiB.
   */
  readonly sendBytes?: number;
  /**
   * If true, the configured interval between PUTs is met on average: a PUT that is slightly late shortens the next interval. Timers fire
   * only on whole milliseconds, which would otherwise make a short interval a fifth longer.
   */
  readonly keepsRate?: boolean;
}

export interface BucketSideOptions extends BucketWriterOptions, SideTiming {
  readonly walId: string;
  readonly listing: SideListing;
  /**
   * Reads the metadata log to its end, and rejects if a failover has taken over this broker's WAL. Reading the log is enough, because a
   * failover is recorded there before it blocks writes to the WAL's replica. This check is used if the replica is in the cluster's main
   * bucket.
   */
  readonly confirmByLog: () => Promise<void>;
  /** True if the WAL switches to another replica when this one fails. */
  readonly isReplaceable?: boolean;
  /**
   * Returns false if this broker has had no proof for `LEASE_MS` that it still leads its partitions (its lease has expired). No new WAL
   * object is sent to the bucket while this returns false.
   */
  readonly hasLease: () => boolean;
  /**
   * Returns true if another broker may be trying to take over this broker's WAL in the bucket. That broker stops further WAL writes by
   * creating the WAL's next object before this broker does. While this is true, WAL objects are sent only every 50 ms or when they reach
   * 4 MiB (`DOUBTED_TIMING`), so that the other broker can win that race.
   */
  readonly mayBeTakenOver?: () => boolean;
  readonly crc32c: Crc32c;
}

const OBJECT_BYTES = 4 * 1024 * 1024;
const DOUBTED_TIMING = { intervalMs: 50, sendBytes: OBJECT_BYTES };
const MAX_OPEN_OBJECTS = 16;
/**
 * How long the timer for a PUT of WAL data fires after the PUT is due. The WAL keeps collecting appends until the due time, and only then
 * passes them to this replica. The delay lets those last appends get into the same PUT.
 */
const WAIT_FOR_OPEN_COMMIT_MS = 2;
/**
 * How far the PUTs of WAL objects may deviate from their schedule when `keepsRate` is set. A PUT may be sent up to `early` ms before it is
 * due. If it is up to `late` ms late, the next one stays on schedule. With an interval of 5 ms, a PUT that is 1 ms late is followed by the
 * next after 4 ms.
 */
const SLACK_MS = { early: 0.5, late: 1 };
const LEASE_CHECK_MS = 50;
const POOL = { retainedBytes: 4 * OBJECT_BYTES, idleMs: 2_000 };

interface Waiting extends SideCommit {
  readonly durable: PromiseWithResolvers<void>;
}

export class BucketSide implements WalSide {
  readonly listing: SideListing;
  readonly description: string;
  readonly #options: BucketSideOptions;
  readonly #writer: BucketWriter;
  readonly #trimmer: BucketTrimmer;
  readonly #pool: BufferPool;
  /**
   * The WAL positions (LSNs) at which this replica must begin a new object in the bucket. Each is a position at which an upload of the
   * WAL's records to segment objects may end. Crash recovery starts reading there, and needs an object whose key has exactly that LSN.
   */
  readonly #cuts = new Set<Lsn>();
  readonly #waiting: Waiting[] = [];
  #headerWatch: HeaderWatch | undefined;
  #onFailed: ((trouble: Trouble) => void) | undefined;
  /**
   * The WAL position (LSN) at which this replica's next object in the bucket will begin. It is undefined until the replica's header object
   * is stored.
   */
  #nextLsn: number | undefined;
  #waitingBytes = 0;
  #openObjects = 0;
  /** If this many bytes of WAL data are waiting, they are sent to the bucket at once, even if the next PUT is not due yet. */
  #sendBytes: number;
  #intervalEndMs = Number.NEGATIVE_INFINITY;
  #timer: TimerHandle | undefined;
  #isSendDeferred = false;
  #isSlowed = false;
  /** True once this replica was closed, or fenced by a failover. It then sends nothing more. */
  #hasEnded = false;
  #seal: Trouble | undefined;

  constructor(options: BucketSideOptions) {
    this.#options = options;
    this.#sendBytes = options.sendBytes ?? OBJECT_BYTES;
    this.listing = options.listing;
    this.description = describeSide(options.listing);
    this.#writer = new BucketWriter(this.description, options);
    this.#trimmer = new BucketTrimmer({ ...options, folder: sidePrefix(options.walId, options.listing.number) });
    this.#pool = new BufferPool({ clock: options.clock, ...POOL });
  }

  get intervalMs(): number {
    return this.#options.intervalMs;
  }

  get silentMs(): number {
    return this.#writer.silentMs;
  }

  isSendingSince(ageMs: number): boolean {
    return this.#writer.isSendingSince(ageMs);
  }

  async begin(header: WalHeader): Promise<void> {
    const { number, place } = this.listing;
    const [key, bytes] = [sideHeaderKey(header.walId, number), encodeHeader(header, this.#options.crc32c)];
    await this.#writer.create({ key, bytes, givesUp: true });
    if (this.#hasEnded) return;
    this.#nextLsn = header.side?.first.lsn ?? 0;
    this.#headerWatch = new HeaderWatch({
      ...this.#options,
      key,
      bytes,
      firstLsn: this.#nextLsn,
      description: this.description,
      checksWhenIdle: isInOtherBucket(place),
      onLost: this.#options.isReplaceable === true ? (trouble) => this.#onFailed?.(trouble) : undefined,
    });
  }

  onFailed(listener: (trouble: Trouble) => void): void {
    this.#onFailed = listener;
  }

  getWaitMs(usedBytes: number): number {
    return this.#waitingBytes + usedBytes >= this.#sendBytes ? 0 : this.#getIntervalLeftMs();
  }

  write(commit: SideCommit): Promise<void> {
    if (this.#seal !== undefined) return Promise.reject(this.#seal);
    const durable = Promise.withResolvers<void>();
    this.#waiting.push({ ...commit, durable });
    this.#waitingBytes += commit.bytes.length;
    this.#deferSend();
    return durable.promise;
  }

  noteCut(lsn: Lsn): void {
    this.#cuts.add(lsn);
  }

  trim(lsn: Lsn): void {
    if (this.#hasEnded) return;
    this.#trimmer.trim(lsn);
    this.#headerWatch?.noteTrimmed(lsn);
  }

  async confirm(): Promise<void> {
    const { store, walId, confirmByLog } = this.#options;
    const { description, listing } = this;
    if (this.#seal !== undefined) throw this.#seal;
    // An open replica in a separate bucket looks in that bucket for a failover's fence. Any other replica asks the metadata log instead. A
    // closed one must, because it has cancelled its PUTs, and no longer knows which keys exist.
    if (!isInOtherBucket(listing.place) || this.#nextLsn === undefined || this.#hasEnded) return confirmByLog();
    try {
      await checkUnsealed({
        store,
        walId,
        sideNumber: listing.number,
        description,
        nextLsn: this.#nextLsn,
        openPuts: this.#writer.openPuts,
      });
    } catch (error) {
      if (error instanceof Trouble && error.code === SIDE_SEALED && !this.#hasEnded) this.#noteSealed(error, []);
      throw error;
    }
    // Check again whether a failover has fenced the replica. A PUT of WAL data may have hit the fence just before `checkUnsealed` began.
    // That PUT was no longer pending, so `checkUnsealed` did not see its failure.
    if (this.#seal !== undefined) throw this.#seal;
  }

  close(): void {
    this.#hasEnded = true;
    this.#timer?.cancel();
    this.#waiting.length = 0;
    this.#trimmer.close();
    this.#headerWatch?.close();
    this.#writer.close(nonRetryable("wal-closed", `${this.description} is closed`));
  }

  #getIntervalLeftMs(): number {
    const { clock, keepsRate } = this.#options;
    return Math.max(0, this.#intervalEndMs - clock.monotonicMs() - (keepsRate ? SLACK_MS.early : 0));
  }

  #beginInterval(): void {
    const { clock, keepsRate, mayBeTakenOver } = this.#options;
    const isDoubted = mayBeTakenOver?.() === true;
    this.#noteSlowed(isDoubted && this.#options.intervalMs < DOUBTED_TIMING.intervalMs);
    const { intervalMs, sendBytes = OBJECT_BYTES } = isDoubted ? DOUBTED_TIMING : this.#options;
    this.#sendBytes = sendBytes;
    const nowMs = clock.monotonicMs();
    const lateMs = nowMs - this.#intervalEndMs;
    const isInStep = keepsRate && lateMs >= -SLACK_MS.early && lateMs <= SLACK_MS.late;
    this.#intervalEndMs = (isInStep ? this.#intervalEndMs : nowMs) + Math.max(intervalMs, this.#options.intervalMs);
  }

  #noteSlowed(isSlowed: boolean): void {
    if (isSlowed === this.#isSlowed) return;
    this.#isSlowed = isSlowed;
    const { logger } = this.#options;
    const slowed = `${this.description} is written only every ${DOUBTED_TIMING.intervalMs} ms, because this broker may have been taken over`;
    if (isSlowed) logger.info("wal.side-slowed", slowed);
    else logger.info("wal.side-resumed", `${this.description} is written at its usual pace again`);
  }

  /** Sends the waiting commits to the bucket at the end of the current event-loop iteration, so that all its commits share one PUT. */
  #deferSend(): void {
    if (this.#isSendDeferred) return;
    this.#isSendDeferred = true;
    this.#options.clock.defer(() => {
      this.#isSendDeferred = false;
      this.#send();
    });
  }

  #send(): void {
    const { clock, hasLease } = this.#options;
    this.#timer?.cancel();
    if (this.#hasEnded || this.#waiting.length === 0) return;
    const isLeased = hasLease();
    const leastBytes = this.#getIntervalLeftMs() === 0 ? 1 : this.#sendBytes;
    while (isLeased && this.#waitingBytes >= leastBytes && this.#openObjects < MAX_OPEN_OBJECTS) {
      this.#beginInterval();
      this.#store(this.#takeObject()).catch(this.#options.onBug);
    }
    if (this.#waiting.length === 0 || this.#openObjects >= MAX_OPEN_OBJECTS) return;
    const waitMs = isLeased ? Math.ceil(this.#getIntervalLeftMs()) + WAIT_FOR_OPEN_COMMIT_MS : LEASE_CHECK_MS;
    this.#timer = clock.schedule(waitMs, () => this.#send());
  }

  #takeObject(): readonly Waiting[] {
    let [count, bytes] = [0, 0];
    for (const commit of this.#waiting) {
      if (count > 0 && (bytes + commit.bytes.length > OBJECT_BYTES || this.#cuts.has(commit.lsn))) break;
      count += 1;
      bytes += commit.bytes.length;
    }
    for (const cut of this.#cuts) if (cut <= this.#waiting[0]!.lsn) this.#cuts.delete(cut);
    this.#waitingBytes -= bytes;
    return this.#waiting.splice(0, count);
  }

  async #store(commits: readonly Waiting[]): Promise<void> {
    const { walId, crc32c } = this.#options;
    const key = commitsKey(walId, this.listing.number, commits[0]!.lsn);
    // Each WAL object must be at the key that the previous object names. A failover fences this broker by creating an empty object at that
    // key, and a PUT to any other key would get past that fence.
    assert(commits[0]!.lsn === this.#nextLsn, "an object is not at the next key", commits[0]!.lsn, this.#nextLsn);
    const sources = commits.map(({ bytes }) => bytes);
    const bytes = encodeObject(sources, (minBytes) => this.#pool.take(minBytes), crc32c);
    const onUnused = (): void => this.#pool.give(new Uint8Array(bytes.buffer));
    const { endLsn } = commits.at(-1)!;
    this.#openObjects += 1;
    this.#nextLsn = endLsn;
    this.#headerWatch?.noteSent(endLsn);
    try {
      const { hasLateCopies } = await this.#writer.create({ key, bytes, onUnused });
      this.#trimmer.add({ key, endLsn, hasLateCopies });
      this.#headerWatch?.noteCreated();
      for (const { durable } of commits) durable.resolve();
    } catch (error) {
      if (!(error instanceof Trouble)) throw error;
      if (!this.#hasEnded) this.#noteSealed(error, commits);
    }
    this.#openObjects -= 1;
    if (this.#waiting.length > 0) this.#deferSend();
  }

  #noteSealed(seal: Trouble, commits: readonly Waiting[]): void {
    this.#seal = seal;
    for (const { durable } of [...commits, ...this.#waiting]) durable.reject(seal);
    this.close();
    this.#onFailed?.(seal);
  }
}

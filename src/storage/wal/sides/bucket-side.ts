/**
 * Writes a WAL replica (*side*) to a bucket. Commits gather into objects (`bucket-object.ts`) under the keys of `bucket-keys.ts`.
 *
 * An idle side sends at once. After that it sends all that waits once in each interval, and earlier only when enough bytes wait.
 * An owner that may have been taken over slows down. A takeover needs two requests for each object, and could not overtake it otherwise.
 *
 * Invariants: a key has one content. No object crosses an upload cut, so the committed position is always a key.
 */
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
import { CLUSTER_STORE, describeSide, type SideCommit, type SideListing, type WalSide } from "./wal-side.ts";

export interface SidePace {
  /** Between two objects. */
  readonly intervalMs: number;
  /** So many bytes leave before the interval has ended. Default: a full object. */
  readonly sendBytes?: number;
  /** The interval is an average. Timers count whole milliseconds, which would make a short interval a fifth longer. */
  readonly keepsRate?: boolean;
}

export interface BucketSideOptions extends BucketWriterOptions, SidePace {
  readonly walId: string;
  readonly listing: SideListing;
  /** Reads the metadata log to its end, and rejects if this broker is fenced. A takeover is in the log before it seals a bucket. */
  readonly confirmByLog: () => Promise<void>;
  /** True: another side takes the place of this one if it fails. */
  readonly isReplaceable?: boolean;
  /** False: no new object is begun. */
  readonly hasLease: () => boolean;
  /** True: the side keeps `DOUBTED_PACE` at most. */
  readonly mayBeTakenOver?: () => boolean;
  readonly crc32c: Crc32c;
}

const OBJECT_BYTES = 4 * 1024 * 1024;
const DOUBTED_PACE = { intervalMs: 50, sendBytes: OBJECT_BYTES };
const MAX_OPEN_OBJECTS = 16;
/** The WAL closes its open commit when the interval ends. This side waits a little longer, so the commit need not wait for the next. */
const WAIT_FOR_OPEN_COMMIT_MS = 2;
/** With `keepsRate`: how early an object may leave, and how much of its delay the next one makes up for. */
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
  /** Those at which no object has begun yet. */
  readonly #cuts = new Set<Lsn>();
  readonly #waiting: Waiting[] = [];
  #headerWatch: HeaderWatch | undefined;
  #onFailed: ((trouble: Trouble) => void) | undefined;
  #waitingBytes = 0;
  #openObjects = 0;
  /** For the present interval. */
  #sendBytes: number;
  #intervalEndMs = Number.NEGATIVE_INFINITY;
  #timer: TimerHandle | undefined;
  #isSendDeferred = false;
  #isSlowed = false;
  /** It is closed or sealed. */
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
    this.#headerWatch = new HeaderWatch({
      ...this.#options,
      key,
      bytes,
      firstLsn: header.side?.first.lsn ?? 0,
      description: this.description,
      checksWhenIdle: place.kind === "bucket" && place.store !== CLUSTER_STORE,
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

  confirm(): Promise<void> {
    return this.#seal === undefined ? this.#options.confirmByLog() : Promise.reject(this.#seal);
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
    this.#noteSlowed(isDoubted && this.#options.intervalMs < DOUBTED_PACE.intervalMs);
    const { intervalMs, sendBytes = OBJECT_BYTES } = isDoubted ? DOUBTED_PACE : this.#options;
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
    const slowed = `${this.description} is written only every ${DOUBTED_PACE.intervalMs} ms, because this broker may have been taken over`;
    if (isSlowed) logger.info("wal.side-slowed", slowed);
    else logger.info("wal.side-resumed", `${this.description} is written at its usual pace again`);
  }

  /** The commits of one turn of the event loop share an object. */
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
    const sources = commits.map(({ bytes }) => bytes);
    const bytes = encodeObject(sources, (minBytes) => this.#pool.take(minBytes), crc32c);
    const onUnused = (): void => this.#pool.give(new Uint8Array(bytes.buffer));
    const { endLsn } = commits.at(-1)!;
    this.#openObjects += 1;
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
  }
}

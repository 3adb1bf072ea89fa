/**
 * The write-ahead log, with group commit. A *commit* is a group of appends that is written to the device together. Appends are collected in
 * an open commit at the head of the ring buffer. Commits are written to the device, and acknowledged (*released*) strictly in LSN order.
 *
 * The moment at which the open commit is closed and written depends on the writes in flight:
 * - With no write in flight, it is written at the end of the event-loop iteration. So an idle broker acknowledges after one device write.
 * - With fewer writes in flight than allowed, it is written once it has GATHER_BYTES. A large commit does not wait for the end of
 *   the iteration.
 * - Otherwise it is written when another write completes. It is closed earlier if the next entry does not fit.
 *
 * A commit stays open for longer while the volume is at its limit (`flow/volume/volume-budget.ts`), or while the remote replica would not send
 * it yet. With a remote replica, a commit is released only when both the device and the replica have it.
 *
 * A batch that is too large for an ordinary commit gets a commit of its own. The first such batch waits until the header allows longer
 * commits. A WAL that never sees one can keep less of its device free, and its recovery scans less.
 *
 * A commit goes through these states:
 * 1. Open: it accepts appends. Only the last commit can be open.
 * 2. Closed: it is padded to whole blocks, and its end LSN is fixed.
 * 3. Submitted: its header and checksum are filled in, and its write has begun. Commits are submitted in LSN order.
 * 4. Durable: the device has it.
 * 5. Released: it and all earlier commits are durable, so it leaves `#commits`.
 *
 * The positions are always in this order: trimmed <= released <= submitted <= head <= trimmed + capacity.
 *
 * See also `wal.ts` (the interface), `reservations.ts` (space), `durable-writer.ts` (retries), `../ring/` (memory) and `wal-format.ts`.
 */
import { assert } from "../../base/assert.ts";
import type { TimerHandle } from "../../base/clock.ts";
import { nonRetryable, Trouble } from "../../base/trouble.ts";
import { OPERATION_BYTES } from "../../flow/volume/allowance.ts";
import type { ReadPurpose } from "../../flow/volume/read-queue.ts";
import { VolumeBudget } from "../../flow/volume/volume-budget.ts";
import type { MemoryRing } from "../ring/memory-ring.ts";
import type { Lsn, Reservation, WalLocation, WalPosition } from "../types.ts";
import { type Commit, endOf, openCommit, waitFor } from "./commit.ts";
import { DurableWriter } from "./durable-writer.ts";
import { EntryCount } from "./entry-count.ts";
import { type GroupCommitOptions, inFlightBytesOf } from "./group-commit-options.ts";
import { HeaderNotes } from "./header-notes.ts";
import { PayloadReader } from "./payload-reader.ts";
import { Prewriter } from "./prewriter.ts";
import { ReadWatch } from "./read-watch.ts";
import { Reservations } from "./reservations.ts";
import { RemoteSides } from "./sides/remote-sides.ts";
import type { OwnPayload, PayloadPlace, TakePayload, Wal, WalCut, WalEntryInput, WalState } from "./wal.ts";
import { WalCondition } from "./wal-condition.ts";
import { WAL_BLOCK_BYTES } from "./wal-device.ts";
import {
  blocksFor,
  COMMIT_HEADER_BYTES,
  type CommitKind,
  deviceOffsetOf,
  ENTRY_HEADER_BYTES,
  encodeEntryHeader,
  fitsAt,
  sealCommit,
  writtenBytesOf,
} from "./wal-format.ts";
import { WalMetrics } from "./wal-metrics.ts";

/** While one device write is in flight, a second one starts only when at least this many appended bytes are waiting. */
const GATHER_BYTES = 64 * 1024;

const RESOLVED: Promise<void> = Promise.resolve();

export class GroupCommitWal implements Wal {
  readonly #options: GroupCommitOptions;
  readonly #ring: MemoryRing;
  readonly #writer: DurableWriter;
  readonly #reservations: Reservations;
  readonly #payloads: PayloadReader;
  readonly #entries: EntryCount;
  readonly #reads: ReadWatch;
  readonly #notes: HeaderNotes;
  readonly #meters: WalMetrics;
  readonly #budget: VolumeBudget | undefined;
  readonly #prewriter: Prewriter | undefined;
  readonly #releaseListeners: ((releasedThrough: Lsn) => void)[] = [];
  readonly #condition: WalCondition;
  readonly sides: RemoteSides | undefined;
  readonly maxCommitBytes: number;
  readonly maxPayloadBytes: number;
  /**
   * How many of the WAL's newest blocks can still be read back. For a WAL on a disk, that is the device's capacity. A WAL without a disk
   * can read back only from its memory buffer. The value is then at most the buffer's size minus the size of the largest commit, because
   * that much may stay unused where the buffer wraps around.
   */
  readonly #keptBlocks: number;

  /**
   * The size limit for one WAL commit, in blocks, as it is now stored in the WAL's header. Crash recovery relies on that limit, and would
   * not find a longer commit.
   */
  #allowedBlocks: number;
  /**
   * Commits are written concurrently, so a crash can leave intact commits behind an incomplete one. Recovery searches only this many bytes
   * past the incomplete commit. So commits may run at most this far ahead of the durable end of the WAL. The WAL's header stores the value.
   */
  #allowedInFlightBytes: number;
  #allowing: Promise<void> | undefined;
  /**
   * An upper bound for the length of any commit in this WAL, in blocks. At least that many blocks of the device are kept free. They protect
   * the newest commit that is already uploaded from being overwritten, because recovery compares that commit with the metadata log.
   */
  #longestBlocks: number;
  /**
   * A record batch that exceeds the usual size limit of a WAL commit gets a larger commit to itself. This counts such commits that are not
   * yet acknowledged.
   */
  #largeCommits = 0;
  readonly #commits: Commit[] = [];
  #headLsn: Lsn;
  #trimLsn: Lsn;
  /** The WAL position after the last commit that is durable and may be acknowledged to producers. */
  #released: WalPosition;
  /**
   * The checksum of the last commit that has begun. The next commit stores it in its header, so that recovery can verify that the two
   * belong together.
   */
  #chainChecksum: number;
  /** The log sequence number up to which writes to the WAL's device have been started. They may not have finished yet. */
  #submittedLsn: Lsn;
  #isPumpDeferred = false;
  #isPumpQueued = false;
  #delayTimer: TimerHandle | undefined;
  #onCommitTime: ((tookMs: number) => void) | undefined;
  #onDelivered: Parameters<Wal["onDelivered"]>[0] | undefined;
  /**
   * The total size of the appends since the WAL was opened. `#releasedBytes` is the part that is durable and may be acknowledged. Neither
   * counts the padding that fills a commit up to whole blocks.
   */
  #appendedBytes = 0;
  #releasedBytes = 0;
  #failure: Trouble | undefined;
  #isClosing = false;

  constructor(options: GroupCommitOptions) {
    const { trimmed, head, header } = options;
    assert(
      trimmed.lsn <= head.lsn && head.lsn <= trimmed.lsn + header.capacityBlocks,
      "the head is outside the WAL",
      head.lsn,
      trimmed.lsn,
    );
    assert(options.side === undefined || head.lsn === trimmed.lsn, "the first side lacks recovered commits", head.lsn, trimmed.lsn);
    assert(options.maxCommitBlocks <= header.maxCommitBlocks, "the header does not allow ordinary commits", header.maxCommitBlocks);
    this.#options = options;
    this.#ring = options.ring;
    this.#entries = new EntryCount(options.entryCount);
    this.#headLsn = options.head.lsn;
    this.#trimLsn = options.trimmed.lsn;
    this.#released = options.head;
    this.#chainChecksum = options.head.predecessorChecksum;
    this.#submittedLsn = options.head.lsn;
    this.#allowedBlocks = options.header.maxCommitBlocks;
    this.#allowedInFlightBytes = options.header.maxInFlightBytes;
    this.#longestBlocks = options.header.maxCommitBlocks;
    this.maxCommitBytes = options.largestCommitBlocks * WAL_BLOCK_BYTES;
    this.maxPayloadBytes = this.maxCommitBytes - COMMIT_HEADER_BYTES - ENTRY_HEADER_BYTES;
    const ringBlocks = options.isRingOnly ? options.ring.capacityBlocks - options.largestCommitBlocks : Number.POSITIVE_INFINITY;
    this.#keptBlocks = Math.min(options.header.capacityBlocks, ringBlocks);
    this.#condition = new WalCondition(options.logger, options.header.walId);
    this.#reads = new ReadWatch({
      ...options,
      onUnreadable: (reason) => this.#condition.noteUnreadable(reason),
      onReadable: () => this.#condition.noteReadable(),
      onLost: (trouble) => this.#fail(trouble),
    });
    this.#budget = options.volume && new VolumeBudget({ ...options, stated: options.volume });
    this.#prewriter = options.prewrites
      ? new Prewriter({ ...options, onBegun: (bytes) => this.#budget?.countOtherWrite(bytes), onSettled: () => this.#pump() })
      : undefined;
    this.#payloads = new PayloadReader({
      admit: (bytes, purpose) => this.#budget?.admitRead(bytes, purpose),
      isShortRead: (bytes) => this.#budget?.isShortRead(bytes) ?? true,
      device: this.#reads,
      header: options.header,
      crc32c: options.crc32c,
      cache: {
        clock: options.clock,
        capacityBytes: options.readCacheBytes ?? 0,
        getDurableAddress: () => this.#released.lsn * WAL_BLOCK_BYTES,
      },
      assertNotReused: ({ location }) => this.#assertNotReused(location),
    });
    this.sides =
      options.side &&
      new RemoteSides({
        ...options,
        first: options.side,
        changesSides: options.changesSides === true,
        device: this.#reads,
        onProgress: () => this.#onDurable(true),
        onTrimmed: (lsn) => this.#reuseBelow(lsn),
        onFailed: (trouble) => this.#fail(trouble),
      });
    this.#notes = new HeaderNotes(options.device, options.crc32c, options.header);
    this.#writer = new DurableWriter(options.device, options.clock, options.failAfterMs, {
      onFailing: (reason, failingWrites) => {
        this.#meters.failedWrites.add(1);
        this.#condition.noteWriteFailing(reason, failingWrites);
      },
      onWorking: (repeats) => this.#condition.noteWritesWorking(repeats),
      onGivenUp: (trouble) => this.#fail(trouble),
    });
    this.#reservations = new Reservations({
      // Appends may reserve all of the WAL's in-memory ring buffer except a margin. A commit must be contiguous, so up to one commit's size
      // is wasted at the buffer's end. The margin also has room for the one-block marker that is written when the WAL wraps around on disk.
      ringBlocks: () => options.ring.capacityBlocks - Math.min(this.#allowedBlocks, options.largestCommitBlocks) - 2,
      // Appends may use all of the WAL device except the space for two commits of the maximum size. One of those spaces covers the blocks
      // that are skipped at the device's end, where a commit cannot wrap around. The other protects the newest commit that is already
      // uploaded, because the next recovery compares it with the metadata log.
      deviceBlocks: () => Math.min(options.header.capacityBlocks - 2 * this.#allowedBlocks, this.#keptBlocks),
      maxPayloadBytes: this.maxPayloadBytes,
      heldRingBlocks: () => this.#ring.heldBlocks,
      smallPayloadBytes: options.maxCommitBlocks * WAL_BLOCK_BYTES - COMMIT_HEADER_BYTES - ENTRY_HEADER_BYTES,
      heldDeviceBlocks: () => this.usedBlocks,
      heldLargeBatches: () => this.#largeCommits,
    });
    this.#meters = new WalMetrics(options.metrics, {
      usedBlocks: () => this.usedBlocks,
      capacityBlocks: () => this.#keptBlocks,
      inFlightWrites: () => this.#writer.inFlight,
      waitingReservations: () => this.#reservations.waiting,
    });
  }

  get walId(): string {
    return this.#options.header.walId;
  }

  get walEpoch(): number {
    return this.#options.header.walEpoch;
  }

  get state(): WalState {
    return this.#condition.state;
  }

  get capacityBlocks(): number {
    return this.#options.header.capacityBlocks;
  }

  get usedBlocks(): number {
    const entryShare = Math.min(this.#entries.count / (this.#options.maxEntries ?? Number.POSITIVE_INFINITY), 1);
    return Math.max(this.#headLsn - this.#trimLsn, Math.floor(entryShare * this.#keptBlocks));
  }

  get headLsn(): Lsn {
    return this.#headLsn;
  }

  get submittedLsn(): Lsn {
    return this.#submittedLsn;
  }

  get usedShare(): number {
    return this.#reservations.deviceShare;
  }

  get pendingBytes(): number {
    return this.#appendedBytes - this.#releasedBytes + this.#reservations.reservedBlocks * WAL_BLOCK_BYTES;
  }

  tryReserve(bytes: number, entries: number): Reservation | undefined {
    return this.#condition.isFull || this.#needsLongerCommits(bytes) ? undefined : this.#reservations.tryReserve(bytes, entries);
  }

  reserve(bytes: number, entries: number, signal?: AbortSignal): Promise<Reservation> {
    const isOpen = this.#failure === undefined && !this.#isClosing;
    if (isOpen && this.#needsLongerCommits(bytes)) return this.#allowLongerCommits().then(() => this.reserve(bytes, entries, signal));
    const reserved = this.#reservations.reserve(bytes, entries, signal);
    this.#updateFull();
    if (signal !== undefined) reserved.catch(() => this.#updateFull());
    return reserved;
  }

  append(entry: WalEntryInput, reservation: Reservation): WalLocation {
    if (this.#failure !== undefined) throw this.#failure;
    const payloadBytes = entry.end - entry.start;
    assert(payloadBytes > 0 && payloadBytes <= this.maxPayloadBytes, "payload size out of range", payloadBytes);
    assert(entry.start >= 0 && entry.end <= entry.source.length, "a payload lies outside its source", entry.start, entry.end);
    this.#reservations.spend(reservation, payloadBytes);
    const commit = this.#openCommitFor(ENTRY_HEADER_BYTES + payloadBytes);
    const offset = commit.usedBytes + ENTRY_HEADER_BYTES;
    this.#growTo(commit, offset + payloadBytes);
    const place = this.#ring.placeOf(commit.ringBlock) + offset;
    const { source } = entry;
    this.#ring.bytes.set(payloadBytes === source.length ? source : source.subarray(entry.start, entry.end), place);
    encodeEntryHeader(this.#ring.bytes, place - ENTRY_HEADER_BYTES, entry, payloadBytes, this.#options.crc32c);
    commit.entryCount += 1;
    this.#entries.noteAppend();
    this.#meters.appendedBytes.add(payloadBytes);
    this.#pumpAfterAppend(commit);
    return { lsn: commit.lsn, ringBlock: commit.ringBlock, offset, length: payloadBytes };
  }

  cut(): WalCut {
    const last = this.#tryNewestUnreleased();
    if (this.#failure !== undefined) return { lsn: this.#headLsn, durable: rejected(this.#failure) };
    this.sides?.noteCut(this.#headLsn);
    this.#entries.noteCut(this.#headLsn);
    if (last === undefined) return { lsn: this.#released.lsn, durable: Promise.resolve(this.#released) };
    if (last.isOpen) {
      this.#close(last);
      this.#deferPump();
    }
    return { lsn: endOf(last), durable: waitFor(last).promise };
  }

  whenDurable(): Promise<void> {
    if (this.#failure !== undefined) return rejected(this.#failure);
    const last = this.#tryNewestUnreleased();
    if (last === undefined) return RESOLVED;
    if (last.released === undefined) {
      last.released = waitFor(last).promise.then(() => undefined);
      last.released.catch(() => undefined);
    }
    return last.released;
  }

  onReleased(listener: (releasedThrough: Lsn) => void): void {
    this.#releaseListeners.push(listener);
  }

  onCommitTime(listener: (tookMs: number) => void): void {
    this.#onCommitTime = listener;
  }

  onDelivered(listener: Parameters<Wal["onDelivered"]>[0]): void {
    this.#onDelivered = listener;
  }

  onStateChange(listener: (state: WalState) => void): void {
    this.#condition.onChange(listener);
  }

  tryView(location: WalLocation): Uint8Array | undefined {
    return location.ringBlock < 0 ? undefined : this.#ring.tryView(location.ringBlock, location.offset, location.length);
  }

  isInRing({ ringBlock, offset }: WalLocation): boolean {
    return ringBlock >= 0 && this.#ring.holds(ringBlock, offset);
  }

  get ringMemory(): Buffer {
    return this.#ring.bytes;
  }

  findInRing({ ringBlock, offset }: WalLocation): number {
    return this.#ring.placeOf(ringBlock) + offset;
  }

  readOne(place: PayloadPlace): Promise<OwnPayload> {
    return this.#payloads.readOne(place);
  }

  readAll(places: readonly PayloadPlace[], take: TakePayload, purpose: ReadPurpose = "catch-up"): Promise<void> {
    return this.#payloads.readAll(places, take, purpose);
  }

  get windowBlocks(): number {
    return this.#payloads.windowBlocks;
  }

  isOnDevice(lsn: Lsn): boolean {
    return lsn >= this.#headLsn - this.#keptBlocks;
  }

  trimTo(position: WalPosition): void {
    assert(position.lsn <= this.#released.lsn, "trim of what is not released", position.lsn, this.#released.lsn);
    if (position.lsn <= this.#trimLsn) return;
    if (this.sides === undefined) this.#reuseBelow(position.lsn);
    else this.sides.trim(position);
  }

  noteMetadataSlot(slot: number, slotHash: string): Promise<void> {
    return this.#notes.note(slot, slotHash);
  }

  rewriteHeader(): Promise<void> {
    return this.#isClosing ? Promise.resolve() : this.#notes.rewrite();
  }

  get isVolumeLimiting(): boolean {
    return this.#budget?.isLimiting ?? false;
  }

  countReplicaWrite(bytes: number): void {
    this.#budget?.countReplicaWrite(bytes);
  }

  async close(): Promise<void> {
    if (this.#isClosing) return;
    this.#isClosing = true;
    this.#reservations.close(new Trouble({ code: "wal-closed", message: "the WAL is closing", retryable: true }));
    await this.cut().durable.catch(() => undefined);
    this.#writer.stop();
    this.#reads.stop();
    this.sides?.close();
    this.#budget?.close();
    this.#payloads.close();
    await this.#notes.idle();
    await this.#prewriter?.idle();
    await this.#options.device.close();
  }

  /**
   * Returns the newest commit that is not acknowledged yet, or undefined if there is none. Once that commit is acknowledged, all appends so
   * far are durable.
   */
  #tryNewestUnreleased(): Commit | undefined {
    const last = this.#commits.at(-1);
    const coveredLsn = last === undefined ? this.#released.lsn : endOf(last);
    assert(coveredLsn === this.#headLsn, "a wait for durability misses an append", coveredLsn, this.#headLsn);
    return last;
  }

  /**
   * Returns whether a batch of `bytes` needs a larger commit than the limit in the WAL's header allows. That limit must then be raised
   * first, because crash recovery relies on it.
   */
  #needsLongerCommits(bytes: number): boolean {
    const blocks = blocksFor(COMMIT_HEADER_BYTES + ENTRY_HEADER_BYTES + bytes);
    return this.#allowedBlocks < this.#options.largestCommitBlocks && blocks > this.#allowedBlocks;
  }

  #allowLongerCommits(): Promise<void> {
    const { largestCommitBlocks: maxCommitBlocks } = this.#options;
    const maxInFlightBytes = Math.max(this.#allowedInFlightBytes, inFlightBytesOf(this.#options, maxCommitBlocks));
    this.#allowing ??= this.#notes
      .allowCommits({ maxCommitBlocks, maxInFlightBytes })
      .then(() => {
        this.#allowedBlocks = maxCommitBlocks;
        this.#allowedInFlightBytes = maxInFlightBytes;
      })
      .finally(() => {
        this.#allowing = undefined;
      });
    return this.#allowing;
  }

  /**
   * Returns the commit to which `bytes` more bytes can be added. That is the newest commit if it still accepts appends and has room, and
   * otherwise a new one.
   */
  #openCommitFor(bytes: number): Commit {
    const last = this.#commits.at(-1);
    if (last?.isOpen) {
      if (blocksFor(last.usedBytes + bytes) <= last.maxBlocks) return last;
      this.#close(last);
    }
    const needed = blocksFor(COMMIT_HEADER_BYTES + bytes);
    const deviceLeft = this.#deviceLeft();
    if (deviceLeft < needed) {
      this.#ring.claim(1);
      const skip = this.#addCommit("skip", this.#ring.head - 1, deviceLeft);
      skip.blockCount = deviceLeft;
      skip.ringEnd = this.#ring.head;
      this.#headLsn = (this.#headLsn + deviceLeft) as Lsn;
      this.#close(skip);
    }
    if (this.#ring.contiguousBlocks < needed) this.#ring.skipToStart();
    this.#longestBlocks = Math.max(this.#longestBlocks, needed);
    if (needed > this.#options.maxCommitBlocks) this.#largeCommits += 1;
    const maxBlocks = Math.min(Math.max(this.#options.maxCommitBlocks, needed), this.#deviceLeft(), this.#ring.contiguousBlocks);
    return this.#addCommit("entries", this.#ring.head, maxBlocks);
  }

  #addCommit(kind: CommitKind, ringBlock: number, maxBlocks: number): Commit {
    assert(this.#commits.at(-1)?.isOpen !== true, "two commits are open", this.#headLsn);
    const commit = openCommit(kind, this.#headLsn, ringBlock, maxBlocks, this.#options.clock.monotonicMs(), this.#releasedBytes);
    this.#appendedBytes += commit.usedBytes;
    this.#commits.push(commit);
    return commit;
  }

  /** Returns the number of blocks from the WAL's append position to the end of the device's data area, where the WAL wraps around. */
  #deviceLeft(): number {
    return this.capacityBlocks - (this.#headLsn % this.capacityBlocks);
  }

  #growTo(commit: Commit, usedBytes: number): void {
    const blocks = blocksFor(usedBytes) - commit.blockCount;
    this.#ring.claim(blocks);
    commit.ringEnd = this.#ring.head;
    commit.blockCount += blocks;
    this.#appendedBytes += usedBytes - commit.usedBytes;
    commit.usedBytes = usedBytes;
    this.#headLsn = (this.#headLsn + blocks) as Lsn;
    assert(commit.blockCount <= commit.maxBlocks, "a commit grew beyond the space that was reserved for it");
    assert(this.#headLsn - this.#trimLsn + this.#longestBlocks <= this.capacityBlocks, "the WAL's head ran into its tail");
  }

  #close(commit: Commit): void {
    const place = this.#ring.placeOf(commit.ringBlock);
    this.#ring.bytes.fill(0, place + commit.usedBytes, place + writtenBytesOf(commit));
    commit.isOpen = false;
  }

  #pumpAfterAppend(commit: Commit): void {
    if (commit.usedBytes >= OPERATION_BYTES) this.#pumpAfterEvent();
    // Schedule a write to the WAL's device for the end of this event-loop iteration. Skip that if the write is being delayed on purpose and
    // its timer is already running.
    if (this.#delayTimer === undefined || this.#commits.at(-2)?.isSubmitted === false || !this.#isDelayed(commit)) this.#deferPump();
  }

  /**
   * Submits the waiting commits in a microtask, instead of at the end of the event-loop iteration. The device then writes while the event
   * loop reads the remaining sockets.
   */
  #pumpAfterEvent(): void {
    if (this.#isPumpQueued) return;
    this.#isPumpQueued = true;
    void RESOLVED.then(() => {
      this.#isPumpQueued = false;
      this.#pump();
    });
  }

  #deferPump(): void {
    if (this.#isPumpDeferred) return;
    this.#isPumpDeferred = true;
    this.#options.clock.defer(() => {
      this.#isPumpDeferred = false;
      this.#pump();
    });
  }

  /** Submits the commits that are ready, in log order. It stops at the first one that must still wait. */
  #pump(): void {
    for (const commit of this.#commits) {
      if (this.#failure !== undefined || this.#writer.inFlight >= this.#options.writeDepth) return;
      if (commit.isSubmitted) continue;
      if (commit.isOpen && this.#writer.inFlight > 0 && commit.usedBytes < GATHER_BYTES) return;
      if (this.#prewriter?.isInTheWay(endOf(commit)) || this.#isDelayed(commit)) return;
      if (commit.isOpen) this.#close(commit);
      if (this.#isTooFarAhead(commit)) return;
      this.#submit(commit);
    }
  }

  /**
   * Returns whether the write of this WAL commit must be delayed. It must if the volume is at its IOPS or throughput limit, or if the WAL's
   * remote replica is not ready for another commit. A timer is then set to try again.
   */
  #isDelayed(commit: Commit): boolean {
    const { clock } = this.#options;
    const sideMs = commit.isOpen ? (this.sides?.getWaitMs(commit.usedBytes) ?? 0) : 0;
    const waitMs = sideMs || (this.#budget?.getWriteWaitMs(clock.monotonicMs(), commit.usedBytes, commit.isOpen) ?? 0);
    if (waitMs === 0 || this.#isClosing) return false;
    this.#delayTimer ??= clock.schedule(Math.ceil(waitMs), () => {
      this.#delayTimer = undefined;
      this.#pump();
    });
    return true;
  }

  /**
   * Returns whether this commit must wait because it would end too far beyond the acknowledged end of the WAL. After a crash, recovery
   * searches only `maxInFlightBytes` beyond an incomplete commit, and would miss a commit that lies further ahead.
   *
   * Without a remote replica, only oversized commits need this check, because the limit on concurrent writes bounds the ordinary ones. With
   * a remote replica every commit needs it, because the replica can lag behind the device by any number of commits.
   */
  #isTooFarAhead(commit: Commit): boolean {
    const isBoundByDepth = this.sides === undefined && commit.blockCount <= this.#options.maxCommitBlocks;
    if (isBoundByDepth || commit.lsn === this.#released.lsn) return false;
    return (endOf(commit) - this.#released.lsn) * WAL_BLOCK_BYTES > this.#allowedInFlightBytes;
  }

  #submit(commit: Commit): void {
    assert(!commit.isOpen && !commit.isSubmitted, "a commit is submitted once, after it was closed", commit.lsn);
    assert(commit.blockCount > 0 && (commit.kind === "skip" || commit.entryCount > 0), "a commit is empty", commit.lsn);
    assert(commit.lsn === this.#submittedLsn, "a commit does not follow the last one", commit.lsn, this.#submittedLsn);
    // The next two assertions check the position and the length of the commit against the limits in the WAL's header. Crash recovery would
    // lose a commit that breaks them, because it would either reject the commit or not search far enough for it.
    assert(fitsAt(commit, commit.lsn % this.capacityBlocks, this.#options.header), "a commit does not fit at its place", commit.lsn);
    assert(commit.blockCount <= this.#allowedBlocks, "a commit is longer than the header allows", commit.blockCount, this.#allowedBlocks);
    assert(endOf(commit) <= this.#trimLsn + this.capacityBlocks, "a commit overwrites what is not uploaded", commit.lsn, this.#trimLsn);
    this.#submittedLsn = endOf(commit);
    const place = this.#ring.placeOf(commit.ringBlock);
    const writtenBytes = writtenBytesOf(commit);
    assert(blocksFor(commit.usedBytes) * WAL_BLOCK_BYTES === writtenBytes, "a commit has a wrong length", commit.usedBytes, writtenBytes);
    const header = {
      kind: commit.kind,
      walId: this.walId,
      walEpoch: this.walEpoch,
      lsn: commit.lsn,
      blockCount: commit.blockCount,
      usedBytes: commit.usedBytes,
      entryCount: commit.entryCount,
      predecessorChecksum: this.#chainChecksum,
      durableLsn: this.#released.lsn,
    };
    commit.checksum = sealCommit(this.#ring.bytes, place, writtenBytes, header, this.#options.crc32c);
    this.#chainChecksum = commit.checksum;
    commit.isSubmitted = true;
    const submittedMs = this.#options.clock.monotonicMs();
    commit.submittedMs = submittedMs;
    this.#meters.commitBytes.observe(writtenBytes);
    const watched = this.#budget?.beginWrite(submittedMs, commit.usedBytes, writtenBytes);
    const bytes = this.#ring.bytes.subarray(place, place + writtenBytes);
    this.#writer.write(bytes, deviceOffsetOf(commit.lsn, this.#options.header), () => {
      const durableMs = this.#options.clock.monotonicMs();
      this.#meters.writeSeconds.observe((durableMs - submittedMs) / 1000);
      if (watched !== undefined) this.#budget?.endWrite(durableMs, watched);
      commit.isDurable = true;
      this.#onDurable(false);
    });
    this.sides?.write({ lsn: commit.lsn, endLsn: endOf(commit), bytes });
    this.#prewriter?.noteCommit(commit.blockCount, this.#headLsn);
  }

  #onDurable(isSideLast: boolean): void {
    if (this.#failure !== undefined) return;
    this.#releaseInOrder(isSideLast);
    this.#pump();
  }

  /**
   * Releases finished commits for acknowledgement to producers, in log order. It stops at the first commit that is not yet durable on the
   * local device, or on the WAL's remote replica if there is one.
   */
  #releaseInOrder(isSideLast: boolean): void {
    const nowMs = this.#options.clock.monotonicMs();
    let oldest: Commit | undefined;
    for (let first = this.#commits[0]; first?.isDurable === true; first = this.#commits[0]) {
      if (this.sides !== undefined && endOf(first) > this.sides.durableLsn) break;
      assert(endOf(first) <= this.#submittedLsn, "a commit is released before its write", first.lsn, this.#submittedLsn);
      assert(!this.#writer.isWriting(deviceOffsetOf(first.lsn, this.#options.header)), "a commit is released during its write", first.lsn);
      this.#commits.shift();
      this.sides?.noteReleased();
      oldest ??= first;
      this.#releasedBytes += first.usedBytes;
      this.#onCommitTime?.(nowMs - first.submittedMs);
      if (first.kind === "entries" && first.blockCount > this.#options.maxCommitBlocks) this.#largeCommits -= 1;
      assert(first.lsn === this.#released.lsn, "release out of order", first.lsn, this.#released.lsn);
      this.#released = { lsn: endOf(first), predecessorChecksum: first.checksum, walEpoch: this.walEpoch };
      this.#ring.release(first.ringEnd);
      for (const listener of this.#releaseListeners) listener(this.#released.lsn);
      first.waiting?.resolve(this.#released);
    }
    if (this.#commits.length === 0) this.#assertAllReleased();
    this.#admit();
    if (oldest !== undefined) this.#onDelivered?.(this.#releasedBytes - oldest.releasedBeforeBytes, nowMs - oldest.openedMs, isSideLast);
  }

  /**
   * Asserts that all counters of pending data are 0 when no commit is pending. A counter that has drifted would block new appends for ever.
   */
  #assertAllReleased(): void {
    assert(this.#releasedBytes === this.#appendedBytes, "bytes are pending without a commit", this.#releasedBytes, this.#appendedBytes);
    assert(this.#ring.heldBlocks === 0, "the ring is held without a commit", this.#ring.heldBlocks);
    assert(this.#largeCommits === 0, "a large batch is counted without a commit", this.#largeCommits);
  }

  #assertNotReused({ lsn, offset }: WalLocation): void {
    if (lsn + Math.floor((offset - ENTRY_HEADER_BYTES) / WAL_BLOCK_BYTES) >= this.#headLsn - this.#keptBlocks) return;
    throw nonRetryable("wal-range-gone", `LSN ${lsn} of WAL ${this.walId} has been reused`);
  }

  #reuseBelow(lsn: Lsn): void {
    assert(lsn > this.#trimLsn, "the trimmed position does not rise", lsn, this.#trimLsn);
    assert(lsn <= this.#released.lsn, "space is reused before its release", lsn, this.#released.lsn);
    this.#trimLsn = lsn;
    this.#entries.trimTo(lsn);
    this.#admit();
  }

  #admit(): void {
    this.#reservations.admitWaiting();
    this.#updateFull();
  }

  #updateFull(): void {
    const { usedBlocks } = this;
    const batches = usedBlocks > this.#headLsn - this.#trimLsn ? this.#entries.count : undefined;
    this.#condition.setFull(this.#reservations.isWaitingForDevice, usedBlocks, this.#keptBlocks, batches);
  }

  #fail(trouble: Trouble): void {
    if (this.#failure !== undefined) return;
    this.#failure = trouble;
    this.#writer.stop();
    this.#reads.stop();
    this.sides?.close();
    this.#options.logger.error("wal.failed", trouble.message, { walId: this.walId, releasedLsn: this.#released.lsn });
    this.#reservations.close(trouble);
    this.#condition.noteFailed(trouble);
    for (const commit of this.#commits) commit.waiting?.reject(trouble);
  }
}

/** Returns a rejected promise that does not end the process with an unhandled rejection if the caller ignores it. */
function rejected<T>(reason: unknown): Promise<T> {
  const promise = Promise.reject<T>(reason);
  promise.catch(() => undefined);
  return promise;
}

/**
 * The interface of the write-ahead log (WAL): reserve space, append, wait for durability, read back, trim. `open-wal.ts` opens a WAL,
 * `group-commit-wal.ts` implements it, and `wal-format.ts` has its format on disk.
 *
 * Appends are copied into a ring buffer in memory (the ring), and written to the device in groups (commits). A log sequence number (LSN)
 * counts the 4 KiB blocks since the WAL began. A commit is *released* when its records may be acknowledged.
 *
 * Callers may rely on these rules:
 * - Commits are released strictly in LSN order. If the write at LSN 12 finishes before the write at LSN 10, it waits for that write.
 * - An append is never undone. A failed write is retried with the same bytes at the same LSN, or the WAL fails for good.
 * - Ring memory may be reused once its commit is released, even before the upload. Device space is reused only after `trimTo`.
 */
import type { Clock } from "../../base/clock.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import type { Random } from "../../base/random.ts";
import type { ReadPurpose } from "../../flow/volume/read-queue.ts";
import type { StatedVolumeLimits } from "../../flow/volume/volume-budget.ts";
import type { Logger, Metrics } from "../../telemetry/telemetry.ts";
import type { Lsn, Reservation, StreamId, WalLocation, WalPosition } from "../types.ts";
import type { CountHeadBytes, RecoveredRun } from "./recovered-runs.ts";
import type { RemoteSides } from "./sides/remote-sides.ts";
import type { WalSide } from "./sides/wal-side.ts";
import type { WalDevice } from "./wal-device.ts";
import type { EntryFields } from "./wal-format.ts";

/** The kind of a WAL entry that holds a record batch. Recovery rejects entries of any other kind (1 to 255) as a newer format. */
export const BATCH_ENTRY_KIND = 0;

/**
 * How long the local device of a WAL with a remote replica (a mirrored WAL) may fail or hang. After that, the WAL stops for good, and a
 * failover recovers its records from the remote replica.
 */
export const MIRROR_DEVICE_LIMIT_MS = 2_000;

export interface WalEntryInput extends EntryFields {
  /** The payload is the bytes of `source` from `start` up to `end`. It is never empty, and it is copied before `append` returns. */
  readonly source: Uint8Array;
  readonly start: number;
  readonly end: number;
}

/** The location of a payload on the device, with the partition, leader epoch and base offset that a read expects to find there. */
export interface PayloadPlace {
  readonly location: WalLocation;
  readonly stream: StreamId;
  readonly leaderEpoch: number;
  readonly baseOffset: number;
}

/** A payload that was read from the device. `payload` is a view into the buffer `memory`, which now belongs to the caller. */
export interface OwnPayload {
  readonly payload: Uint8Array;
  readonly memory: Uint8Array;
}

/** Receives one payload from `Wal.readAll`. `index` is the position of that payload in the list that was requested. */
export type TakePayload = (index: number, bytes: Uint8Array) => void;

/**
 * Describes lost or corrupt blocks in the middle of the WAL. They cannot be a write that a crash interrupted, because a later commit, or
 * the header of a closed replica, proves that they were durable.
 */
export interface DamageReport {
  /** The LSN ranges [fromLsn, toLsn) in which no valid commit could be read. The scan continued after each range. */
  readonly gaps: readonly { readonly fromLsn: Lsn; readonly toLsn: Lsn; readonly reason: string }[];
  /**
   * The partitions that are known to have lost records in a damaged part of the WAL. For example, a partition ends at offset 99 before the
   * damage and continues at offset 120 after it. The list can be incomplete. A loss goes unnoticed if the partition has no records after
   * the damage.
   */
  readonly streams: readonly { readonly stream: StreamId; readonly expectedOffset: number; readonly foundOffset: number }[];
}

export interface WalCut {
  /**
   * The WAL's end position at the moment when `Wal.cut` was called. All earlier appends lie below it, and all later ones at or above it.
   */
  readonly lsn: Lsn;
  /**
   * Resolves once everything that was appended before the call of `Wal.cut` is durable, with the WAL position directly after that data.
   * Rejects with a Trouble if the WAL fails.
   */
  readonly durable: Promise<WalPosition>;
}

export interface WalState {
  /**
   * The health of the WAL:
   * - "serving": appends are accepted.
   * - "full": new appends wait until an upload frees space.
   * - "device-failing": failed writes are being retried, or the device cannot be read at all.
   * - "failed": the WAL has stopped for good, and acknowledges nothing more.
   */
  readonly kind: "serving" | "full" | "device-failing" | "failed";
  readonly reason?: string;
  /** The error code with which the WAL has failed. It is set only in the state "failed". */
  readonly code?: string;
}

export interface Wal {
  /** The WAL's id: the 16 bytes from its header, as 22 characters of base64url. */
  readonly walId: string;
  /** The WAL's epoch, which rises by one each time the WAL is opened. It is durable in the header before `openWal` resolves. */
  readonly walEpoch: number;
  /** The largest size of a commit. A reservation for a batch that does not fit into one commit is rejected. */
  readonly maxCommitBytes: number;
  /** The largest payload that one WAL entry may have. */
  readonly maxPayloadBytes: number;
  readonly state: WalState;
  /** The size of the WAL's data area, in blocks of 4 KiB. */
  readonly capacityBlocks: number;
  /**
   * The blocks that hold records which `trimTo` has not freed yet. Very small batches count as more than they take, so that the WAL is full
   * at `maxEntries`.
   */
  readonly usedBlocks: number;
  /** The LSN directly after everything that was appended so far. The next commit begins there. */
  readonly headLsn: Lsn;
  /** The end LSN of the newest commit whose write to the device has begun. */
  readonly submittedLsn: Lsn;
  /** How full the WAL is, as a share of the space that appends may use. At 1 the WAL is full. */
  readonly usedShare: number;
  /**
   * The bytes that are on their way through the WAL. They are the appends that are not durable yet, plus the space that is reserved for
   * coming appends.
   */
  readonly pendingBytes: number;
  /** Manages the WAL's remote replica, which is in a bucket or on another broker. It is undefined if the WAL has only its local device. */
  readonly sides: RemoteSides | undefined;

  /**
   * Reserves space in memory and on the device for `entries` entries whose payloads total `bytes`. Returns undefined if there is no space
   * now, or if earlier callers are waiting for space.
   */
  tryReserve(bytes: number, entries: number): Reservation | undefined;
  /**
   * Waits until space for the entries is reserved. Callers are served in order of arrival. Rejects with `signal.reason` after an abort,
   * with the WAL's error if the WAL has failed, and with the error "batch-too-large" if the entries could never fit.
   */
  reserve(bytes: number, entries: number, signal?: AbortSignal): Promise<Reservation>;

  /** Appends an entry by copying its payload into the memory ring. The call never waits, so `reservation` must have enough space left. */
  append(entry: WalEntryInput, reservation: Reservation): WalLocation;

  /**
   * Closes the open commit, so that later appends go into a new commit. Returns the WAL position between the two. An upload uses it as the
   * end of the records that it takes.
   */
  cut(): WalCut;

  /**
   * Resolves when everything that was appended so far is durable and may be acknowledged. All callers that wait for the same commit share
   * one promise. Rejects with a Trouble if the WAL fails.
   */
  whenDurable(): Promise<void>;

  /**
   * Adds a listener that is called, in LSN order, for each commit that may now be acknowledged. `releasedThrough` is the LSN after that
   * commit. The listener runs before any `whenDurable` promise of the commit resolves.
   */
  onReleased(listener: (releasedThrough: Lsn) => void): void;

  /**
   * Sets the listener that receives, for each commit, the time from its start until it could be acknowledged. There can be only one
   * listener.
   */
  onCommitTime(listener: (tookMs: number) => void): void;

  /**
   * Sets the only listener for measuring the WAL's throughput. It is called whenever commits become ready to be acknowledged. `tookMs` is
   * the age of the oldest of those commits. `bytes` is the size of all commits that became ready in the last `tookMs`. `isSideLast` is true
   * if the WAL's remote replica finished later than the local device.
   */
  onDelivered(listener: (bytes: number, tookMs: number, isSideLast: boolean) => void): void;

  /** Adds a listener that is called whenever the WAL's health (`state.kind`) changes, for example from "serving" to "full". */
  onStateChange(listener: (state: WalState) => void): void;

  /**
   * Returns a view of the payload in the memory ring, or undefined if the ring does not hold it. The view must not be kept across an
   * `await`, because later appends overwrite the ring.
   */
  tryView(location: WalLocation): Uint8Array | undefined;

  isInRing(location: WalLocation): boolean;

  /**
   * The memory of the WAL's ring buffer, for copying payloads out of it. Appends may overwrite a payload during a background job, so a
   * job must check after its copy that the payload is still in the buffer (`isInRing`).
   */
  readonly ringMemory: Buffer;

  /** Returns the byte offset of a payload in `ringMemory`. The payload must still be in the ring (`isInRing`). */
  findInRing(location: WalLocation): number;

  /**
   * Reads payloads from the device. `places` must be in LSN order, and their commits must be durable already. Each entry is checked against
   * the expected partition, leader epoch and base offset, and against its CRC32C.
   *
   * `take` is called once for each payload, in any order. The bytes are valid only during that call.
   *
   * Rejects with the error "wal-damaged" if a check fails, and with "wal-range-gone" if a payload was trimmed and overwritten. No read is
   * still running when the promise rejects.
   */
  readAll(places: readonly PayloadPlace[], take: TakePayload, purpose?: ReadPurpose): Promise<void>;

  /**
   * Reads and verifies one record batch from the device, for a lagging consumer. Unlike `readAll`, it hands the read buffer to the caller,
   * which saves a copy.
   */
  readOne(place: PayloadPlace): Promise<OwnPayload>;

  /** The length of a window, in blocks. Reads of small batches share the device's reads while they stay in one window (`chunk-cache.ts`). */
  readonly windowBlocks: number;

  /**
   * Returns whether the WAL's data at the position `lsn` can still be read. Data that `trimTo` has freed stays readable until new commits
   * overwrite it.
   */
  isOnDevice(lsn: Lsn): boolean;

  /**
   * Lets the WAL reuse its space below `position`, because those records are committed to objects in the bucket. A position at or below the
   * previous one is ignored.
   */
  trimTo(position: WalPosition): void;

  /**
   * Records the number (slot) and hash of the newest known metadata log entry in the WAL's header. The next start uses them to detect an
   * outdated copy of the bucket. Resolves when the header is durable. Calls during a header write share the next write.
   */
  noteMetadataSlot(slot: number, slotHash: string): Promise<void>;

  /**
   * Writes the WAL's header again, so that the write latency of an idle volume can be measured. Rejects with a Trouble if the device fails.
   */
  rewriteHeader(): Promise<void>;

  /** True if the volume's IOPS or throughput limit has delayed writes or reads of the WAL in the last few seconds. */
  readonly isVolumeLimiting: boolean;

  /**
   * Counts a write for another broker's WAL replica on the same volume. That write is never delayed, but it leaves less of the volume's
   * IOPS and throughput for this WAL.
   */
  countReplicaWrite(bytes: number): void;

  /** Writes everything that was appended, waits until it is durable, and closes the device. New reservations are rejected. */
  close(): Promise<void>;
}

export interface OpenWalOptions {
  readonly device: WalDevice;
  /** The memory for the WAL's ring buffer. Its length is a multiple of WAL_BLOCK_BYTES, and a real device needs it page-aligned. */
  readonly ring: Uint8Array;
  /**
   * Has the kernel map the memory pages of a part of the WAL's ring buffer before their first use, so that appends cause no page faults.
   */
  readonly populateRing?: ((part: Uint8Array) => void) | undefined;
  readonly crc32c: Crc32c;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly clusterId: string;
  readonly nodeId: number;
  /**
   * Looks up in the metadata log how far this WAL has been uploaded to the bucket. Returns undefined if the metadata log does not know the
   * WAL. Such a WAL can be opened only if it was never written to. This function is called once, after the WAL's header has been validated.
   */
  readonly getCommittedPosition: (walId: string) => WalPosition | undefined;
  /**
   * The number of the newest metadata log entry that this broker has read. If the WAL's header names a later entry, the bucket is outdated,
   * and opening fails with the error "bucket-behind".
   */
  readonly metadataSlot: number;
  readonly metadataSlotHash: string;
  /**
   * If this is set, a blank device is formatted at once, with a WAL id from this random source. It is set for WALs in a file or in memory.
   * A block device needs `weir wal format` instead.
   */
  readonly formatBlankWith?: Random | undefined;
  /** If this is set, the recovery keeps the head of each batch (`RecoveredRun.heads`). */
  readonly countHeadBytes?: CountHeadBytes;
  /**
   * The WAL is full when it has this many entries that are not trimmed. Each of them takes memory, in the running broker and in a recovery.
   * By default only the device's size counts.
   */
  readonly maxEntries?: number;
  /** The memory for chunks of the device that lagging consumers share (`chunk-cache.ts`). By default none are cached. */
  readonly readCacheBytes?: number;
  /** The most writes that may be in flight to the device at once. The default is 4. */
  readonly writeDepth?: number;
  /**
   * The size limit of an ordinary commit, which groups several record batches. The default is 4 MiB (LARGE_BATCH_BYTES). The limit is
   * capped at a quarter of the WAL's memory buffer and a quarter of the device.
   */
  readonly maxCommitBytes?: number;
  /**
   * The size limit for a single record batch that exceeds `maxCommitBytes`. Such a batch gets a commit of its own. The limit is capped at a
   * third of the WAL's memory buffer and a quarter of the device. By default such batches are rejected.
   */
  readonly largestCommitBytes?: number;
  /**
   * The configured IOPS and throughput limits of the volume. If this option is left out, no write or read is ever delayed for the volume.
   */
  readonly volume?: StatedVolumeLimits | undefined;
  /**
   * Set this if the device is a file whose blocks were allocated but never written. The WAL then fills those blocks with zeros shortly
   * before it needs them, which speeds up small writes (`prewriter.ts`).
   */
  readonly prewrites?: boolean | undefined;
  /** The first remote replica of a new, empty WAL. The metadata log must list this replica already. Closing the WAL closes it too. */
  readonly side?: WalSide | undefined;
  /** True if the caller replaces a remote replica that fails. Otherwise the failure of the replica fails the whole WAL. */
  readonly changesSides?: boolean | undefined;
  /**
   * True if the WAL has no local disk. Its memory buffer (the ring) then keeps all records until they are uploaded, so the buffer's size
   * limits the WAL's capacity.
   */
  readonly isRingOnly?: boolean;
  /** How long failing writes are retried before the WAL fails. The default is 30 s, or MIRROR_DEVICE_LIMIT_MS for a mirrored WAL. */
  readonly failAfterMs?: number;
  /**
   * Fills each part of the WAL's ring buffer with 0xDB before that part is reused. Tests and the simulator set this, to expose code that
   * still reads the old bytes.
   */
  readonly poisonReused?: boolean;
}

export interface OpenedWal {
  readonly wal: Wal;
  /** The entries from `start` on. Their payloads are not included, and can be read with `Wal.readAll`. */
  readonly recovered: readonly RecoveredRun[];
  readonly damage: DamageReport | undefined;
  /** The position at which the recovery scan began. The metadata log says that all records below it are uploaded. */
  readonly start: WalPosition;
  /** The position after the last valid commit that the recovery scan found. */
  readonly end: WalPosition;
}

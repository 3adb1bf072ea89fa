/**
 * Size limits that depend on each other. A record batch must fit into a request, a WAL commit, the WAL's ring buffer in memory and an
 * object in the bucket. Together these determine the largest batch.
 *
 *   batch    <= largestBatchBytes     also if `max.message.bytes` is higher
 *   commit   =  batch + one page      durable in one write: at most a third of the ring, a quarter of the WAL
 *   request  >  batch                 at most socket.request.max.bytes; charged to request.memory.bytes before it is read
 *   object   >= batch                 cut at upload.size.bytes; a larger batch is a block, and nearly an object, by itself
 *
 * A *large* batch is one above LARGE_BATCH_BYTES. Small batches are collected into commits of up to that size. A large batch has a commit
 * of its own, and its own shares of request and catch-up memory, so that small batches do not wait for it.
 */
import { assert } from "../base/assert.ts";
import type { ClientStateLimits } from "../flow/client-state.ts";

const MEBIBYTE = 1024 ** 2;
const GIBIBYTE = 1024 ** 3;
export const PAGE_BYTES = 4096;

/** The maximum of the setting `brokers`. */
export const MOST_BROKERS = 64;

export const DEFAULT_DECODER_TIMEOUT_MS = 2_000;
export const DEFAULT_DECODER_MEMORY_BYTES = 512 * MEBIBYTE;

export const LARGE_BATCH_BYTES = 4 * MEBIBYTE;
/**
 * The WAL's ring buffer in memory must be at least this many times as large as the largest WAL commit. There are two reasons. A batch that
 * does not fit before the end of the ring leaves that space unused, which wastes up to the batch's own size. And small batches need room
 * beside a large one.
 */
const RING_PARTS = 3;
/**
 * The WAL must be at least this many times as large as its largest write (commit). The WAL's format requires that, because recovery rejects
 * any write that is larger.
 */
const WAL_PARTS = 4;

export interface SizeLimits {
  /** Includes the batch header, as `max.message.bytes` does. */
  readonly largestBatchBytes: number;
  readonly largestCommitBytes: number;
  /** The setting that determines `largestBatchBytes`. Error messages name it. */
  readonly boundBy: "socket.request.max.bytes" | "ring.capacity.bytes" | "wal";
}

export interface SizesInUse {
  readonly ringCapacityBytes: number;
  /** The size of the WAL's data area. Undefined until it is known. */
  readonly walCapacityBytes?: number | undefined;
  /** socket.request.max.bytes */
  readonly maxFrameBytes: number;
}

const floorToPages = (bytes: number): number => Math.floor(bytes / PAGE_BYTES) * PAGE_BYTES;
const clampToPages = (bytes: number, least: number, most: number): number => floorToPages(Math.min(Math.max(bytes, least), most));

export function deriveSizeLimits({ ringCapacityBytes, walCapacityBytes = Number.MAX_SAFE_INTEGER, maxFrameBytes }: SizesInUse): SizeLimits {
  const bounds = [
    { boundBy: "socket.request.max.bytes", bytes: maxFrameBytes },
    { boundBy: "ring.capacity.bytes", bytes: floorToPages(ringCapacityBytes / RING_PARTS) - PAGE_BYTES },
    { boundBy: "wal", bytes: floorToPages(walCapacityBytes / WAL_PARTS) - PAGE_BYTES },
  ] as const;
  const least = bounds.reduce((best, bound) => (bound.bytes < best.bytes ? bound : best));
  const largestCommitBytes = floorToPages(least.bytes + PAGE_BYTES - 1) + PAGE_BYTES;
  assert(least.bytes > 0, "a batch has room in ring and WAL");
  assert(largestCommitBytes * RING_PARTS <= ringCapacityBytes, "the largest commit is at most a third of the ring");
  assert(largestCommitBytes * WAL_PARTS <= walCapacityBytes, "the largest commit is at most a quarter of the WAL");
  return { largestBatchBytes: least.bytes, largestCommitBytes, boundBy: least.boundBy };
}

/**
 * Returns the size of a WAL in memory (`wal=memory:`), between 64 and 512 MiB. Within that range, it is just large enough for the largest
 * batch that the ring buffer accepts.
 */
export function deriveMemoryWalBytes(ringCapacityBytes: number): number {
  return clampToPages((ringCapacityBytes * WAL_PARTS) / RING_PARTS + MEBIBYTE, 64 * MEBIBYTE, 512 * MEBIBYTE);
}

/**
 * The minimum size of the default WAL file. It fits a batch of 100 MiB, the default of `socket.request.max.bytes`. So the file stays large
 * enough if the machine later gets more memory, which allows larger batches.
 */
const LEAST_QUICK_START_WAL_BYTES = 416 * MEBIBYTE;

/**
 * Returns the size of the default WAL file, for a broker whose object store is the default local folder. A folder has no outages that the
 * WAL must bridge, so the WAL only has to fit the largest batch.
 */
export function deriveQuickStartWalBytes(sizes: SizesInUse): number {
  const neededBytes = deriveSizeLimits(sizes).largestCommitBytes * WAL_PARTS + MEBIBYTE;
  return Math.min(4 * GIBIBYTE, Math.max(LEAST_QUICK_START_WAL_BYTES, Math.ceil(neededBytes / MEBIBYTE) * MEBIBYTE));
}

/**
 * Returns the nominal capacity of a WAL that has no device, such as `wal=s3:`. It costs no memory, and is chosen so that the WAL accepts
 * the same batches as the ring buffer.
 */
export function deriveRingOnlyWalBytes(ringCapacityBytes: number): number {
  return clampToPages((ringCapacityBytes * WAL_PARTS) / RING_PARTS + MEBIBYTE, MEBIBYTE, Number.POSITIVE_INFINITY);
}

/**
 * Returns text for an error or warning. It states the largest batch size that this broker can store, and which setting limits that size.
 */
export function describeLargestBatch({ largestBatchBytes, boundBy }: SizeLimits): string {
  const bounds = {
    "socket.request.max.bytes": "socket.request.max.bytes",
    "ring.capacity.bytes": "a third of ring.capacity.bytes",
    wal: "a quarter of the WAL",
  };
  return `${largestBatchBytes}, the largest record batch that this broker can store (${bounds[boundBy]})`;
}

/**
 * With at least this much memory, a broker's default ring buffer for the WAL is large enough for batches of 64 MiB. The value is below 1
 * GiB, because a machine that is sold with 1 GiB has a little less.
 */
const ROOMY_LIMIT_BYTES = 0.9 * GIBIBYTE;
const ROOMY_RING_BYTES = RING_PARTS * 66 * MEBIBYTE;

/** Defaults of the memory settings, for a process that may use `limitBytes`. Their sum stays well below it. */
export function deriveMemoryDefaults(limitBytes: number): Readonly<Record<string, number>> {
  const leastRingBytes = limitBytes < ROOMY_LIMIT_BYTES ? 32 * MEBIBYTE : ROOMY_RING_BYTES;
  // The WAL's ring buffer is capped at 512 MiB, because a larger one costs page faults and resident memory. Older records are read from the
  // WAL device or the block cache instead.
  const ringBytes = clampToPages(limitBytes / 8, leastRingBytes, 512 * MEBIBYTE);
  return {
    "ring.capacity.bytes": ringBytes,
    "request.memory.bytes": clampToPages(limitBytes / 16, 16 * MEBIBYTE, GIBIBYTE),
    "block.cache.bytes": clampToPages(limitBytes / 16, 16 * MEBIBYTE, 2 * GIBIBYTE),
    "catch.up.memory.bytes": clampToPages(limitBytes / 16, 16 * MEBIBYTE, GIBIBYTE),
    "upload.size.bytes": clampToPages(limitBytes / 32, 8 * MEBIBYTE, 64 * MEBIBYTE),
  };
}

/** The large buffers of a process that leads partitions. */
export interface StorageBuffers {
  readonly ringCapacityBytes: number;
  readonly blockCacheBytes: number;
  readonly catchUpMemoryBytes: number;
  readonly uploadSizeBytes: number;
  /** The memory of all running uploads together. The default fits four of `uploadSizeBytes`. */
  readonly uploadMemoryBytes?: number;
}

/**
 * Returns the buffers of a takeover, which runs beside a broker that has `broker` and may use `limitBytes`. Both count against that limit,
 * and after an outage of the bucket both fill their buffers. So a takeover's buffers take about a sixth of it. Its ring still holds the
 * usual tail of a failed broker, and only a backlog is read twice.
 */
export function deriveTakeoverBuffers(limitBytes: number, broker: StorageBuffers): StorageBuffers {
  const share = (parts: number, leastBytes: number, mostBytes: number): number => clampToPages(limitBytes / parts, leastBytes, mostBytes);
  return {
    ringCapacityBytes: share(16, 32 * MEBIBYTE, broker.ringCapacityBytes),
    blockCacheBytes: share(64, 16 * MEBIBYTE, broker.blockCacheBytes),
    catchUpMemoryBytes: share(64, 16 * MEBIBYTE, broker.catchUpMemoryBytes),
    uploadSizeBytes: Math.min(share(64, 8 * MEBIBYTE, GIBIBYTE), broker.uploadSizeBytes),
    uploadMemoryBytes: share(16, 32 * MEBIBYTE, GIBIBYTE),
  };
}

/**
 * Returns how many batches may wait in the WAL of a process that may use `limitBytes`. Each takes 50 bytes in the broker's index, and 120
 * bytes in a start or a takeover. A broker of a cluster needs room for its own backlog and that of a failed broker at once. Decision 0080
 * in docs/decisions has the measurements.
 */
export function deriveWalBatchLimit(limitBytes: number, isAlone: boolean): number {
  return Math.floor(limitBytes / (isAlone ? 512 : 1_024));
}

/**
 * Returns the memory limits for state that clients create, such as producer ids, groups and committed offsets, for a process that may use
 * `limitBytes`. A broker that is alone in its cluster allows more, because it never inherits a failed broker's state. Decision 0071 in
 * docs/decisions has the measurements.
 */
export function deriveClientStateLimits(limitBytes: number, isAlone = false): ClientStateLimits {
  const share = (parts: number): number => Math.floor(limitBytes / parts);
  const total = share(isAlone ? 3 : 5);
  return { producers: share(8), transactional_ids: share(8), groups: total, members: total, offsets: total, share_state: total, total };
}

/**
 * Returns how many aborted transactions a process that may use `limitBytes` should have at most. Nothing enforces that. A stop or a move
 * writes them into checkpoints, with 32 bytes for each. That then takes an eighth of the memory.
 */
export function deriveAbortedLimit(limitBytes: number): number {
  return Math.floor(limitBytes / 256);
}

/**
 * Returns the maximum number of partitions in all fetch sessions together, for a process that may use `limitBytes`. Each takes about 400
 * bytes, so they can take a tenth of the memory.
 */
export function deriveFetchPartitionLimit(limitBytes: number): number {
  return Math.floor(limitBytes / 4_096);
}

/** Returns the memory that the decoded items and the response of one request may take (`api/work-memory.ts`). */
export function deriveWorkLimit(config: { readonly memoryBytes: number; getNumber(name: "memory.overcommit.factor"): number }): number {
  return Math.floor((config.memoryBytes * config.getNumber("memory.overcommit.factor")) / 8);
}

/**
 * Normally client connections may use only 90 % of the process's file descriptors. If the process has fewer descriptors than this, that
 * limit is not applied, because the broker's own files could use up the remaining tenth.
 */
const FEWEST_SHARED_DESCRIPTORS = 4_096;

/**
 * The memory that is budgeted for one connection. An idle connection takes a little less: 4.9 kB including kernel memory, or 11.3 kB with
 * TLS. The surplus is left for the rest of the broker.
 */
const CONNECTION_BYTES = { plain: 6 * 1024, tls: 14 * 1024 };

/**
 * Returns the broker's connection limit, which is derived from the memory and from 90 % of the file descriptors. Above this limit, the
 * broker restricts how many more connections each client application may open. The reserve, and the connections that have sent no
 * request, can add a tenth to the limit. That still fits both resources.
 */
export function deriveConnectionLimit(limitBytes: number, hasTls: boolean, descriptorCount = Number.POSITIVE_INFINITY): number {
  const byDescriptors = descriptorCount < FEWEST_SHARED_DESCRIPTORS ? Number.POSITIVE_INFINITY : descriptorCount * 0.9;
  return Math.floor(Math.min(limitBytes / CONNECTION_BYTES[hasTls ? "tls" : "plain"], byDescriptors));
}

/**
 * The minimum time for which an admin request waits for the controller, even if the client's timeout is shorter. A client with such a short
 * timeout only wants to start the change, and may treat a timeout as success. So the change goes on even after this wait has timed out.
 */
export const MIN_DEADLINE_MS = 1_000;

/** With `auto:` or `peer:`, a WAL's device has this many regions. The first is the broker's own WAL, and the others store replicas. */
export const REGION_COUNT = 4;
/** The size of a region, if the device has room for it and `wal.region.bytes` is not set. */
export const DEFAULT_REGION_BYTES = 4 * 1024 ** 3;

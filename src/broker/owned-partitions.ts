/**
 * Constructs what a process needs to lead partitions: an opened WAL, the storage layer on it, and the partitions' logs. A serving broker
 * adds more (`wire-up.ts`). The process that recovers a failed broker's WAL needs only this (`evacuation.ts`).
 */

import type { Config } from "../config/config.ts";
import { deriveSizeLimits, deriveTakeoverBuffers, deriveWalBatchLimit, type StorageBuffers } from "../config/limits.ts";
import type { LiveConfig } from "../config/live-config.ts";
import { findBatchSizeWarning } from "../config/topics/batch-limit.ts";
import { changesSides, getWalKind } from "../config/wal-kinds.ts";
import type { BrokerMetadata } from "../controller/broker-metadata.ts";
import type { ClientState } from "../flow/client-state.ts";
import type { StatedVolumeLimits } from "../flow/volume/volume-budget.ts";
import { getCutMsPerRange } from "../metadata/crowding.ts";
import type { ObjectStore } from "../objectstore/object-store.ts";
import { isBatchCompressed } from "../partition/batch/batch-layout.ts";
import { countHeadBytes } from "../partition/batch/stored-batches.ts";
import { HandOver } from "../partition/hand-over.ts";
import { Ownership } from "../partition/ownership.ts";
import { PartitionRegistry } from "../partition/partition-registry.ts";
import { TopicRulesCache } from "../partition/topic-rules.ts";
import { LocalStorage } from "../storage/local-storage.ts";
import { toWalPosition, type WalPosition } from "../storage/types.ts";
import type { CutRoom } from "../storage/upload/cut-delay.ts";
import { openWal } from "../storage/wal/open-wal.ts";
import type { WalSide } from "../storage/wal/sides/wal-side.ts";
import type { OpenedWal, Wal } from "../storage/wal/wal.ts";
import { WAL_BLOCK_BYTES, type WalDevice } from "../storage/wal/wal-device.ts";
import type { WalHeader } from "../storage/wal/wal-format.ts";
import type { World } from "./world.ts";

/** The share of the broker's memory for the index of uploaded batches that are still in the WAL. */
const RETAINED_INDEX_SHARE = 1 / 32;
/** The cache for lagging consumers' reads of the WAL has this share of `catch.up.memory.bytes`, up to a limit. */
const READ_CACHE = { share: 1 / 4, maxBytes: 64 * 1024 * 1024 };

/** Formats a hash of the cluster metadata as the WAL's header stores it, in hexadecimal. */
export const hashText = (hash: bigint): string => hash.toString(16);

/**
 * Derives the size limits of record batches from the WAL's capacity, which is known only once its header is read. A higher
 * `message.max.bytes` causes a warning and does not stop the start, because batches that fit the WAL still work.
 */
export function limitSizes(config: LiveConfig, { logger }: World, { capacityBlocks }: WalHeader): void {
  const { ringCapacityBytes } = config;
  const maxFrameBytes = config.getNumber("socket.request.max.bytes");
  const limits = deriveSizeLimits({ ringCapacityBytes, walCapacityBytes: capacityBlocks * WAL_BLOCK_BYTES, maxFrameBytes });
  config.limitSizes(limits);
  const warning = findBatchSizeWarning(limits, "message.max.bytes", config.get("message.max.bytes"));
  if (warning !== undefined) logger.warn("config.warning", warning, { key: "message.max.bytes" });
}

export interface OpenWalStep {
  readonly config: Config;
  readonly world: World;
  readonly device: WalDevice;
  readonly nodeId: number;
  readonly metadata: BrokerMetadata;
  /** True if the metadata log already listed this WAL before this process registered. */
  readonly wasKnown: boolean;
  /**
   * The I/O limits of the WAL's volume. They serve to keep throttling by the volume from delaying producers, so a process without clients
   * omits them.
   */
  readonly volume?: StatedVolumeLimits | undefined;
  /** The first remote replica of a new WAL. */
  readonly side?: WalSide | undefined;
  /**
   * True if the WAL has a remote replica, and is opened only to be read in a failover. Opening it is then not recorded in the metadata log,
   * because different failover attempts may read different replicas.
   */
  readonly isTakenOver?: boolean;
  /**
   * Whether the process serves clients. The default is true. If false, it only recovers and uploads a failed broker's WAL, so its uploads
   * are urgent, and it shares the memory with a broker.
   */
  readonly hasClients?: boolean;
}

function findBuffers({ config, hasClients = true }: Pick<OpenWalStep, "config" | "hasClients">): StorageBuffers {
  const { memoryBytes, ringCapacityBytes, blockCacheBytes, catchUpMemoryBytes, uploadSizeBytes } = config;
  const buffers = { ringCapacityBytes, blockCacheBytes, catchUpMemoryBytes, uploadSizeBytes };
  return hasClients ? buffers : deriveTakeoverBuffers(memoryBytes, buffers);
}

export function getCommittedPosition(metadata: BrokerMetadata): WalPosition {
  return toWalPosition(metadata.wal.committed);
}

export async function openOwnWal(step: OpenWalStep): Promise<OpenedWal> {
  const { config, world, device, metadata, wasKnown, nodeId, volume, side, isTakenOver = false } = step;
  const { image } = metadata;
  const buffers = findBuffers(step);
  const batchMemoryBytes = config.memoryBytes * config.getNumber("memory.overcommit.factor");
  const opened = await openWal({
    ...world,
    device,
    ring: world.allocateRing(buffers.ringCapacityBytes),
    clusterId: image.clusterId,
    nodeId,
    // A WAL that is new to the metadata log has no recorded upload position, and is opened as an empty WAL.
    getCommittedPosition: () => (wasKnown ? getCommittedPosition(metadata) : undefined),
    metadataSlot: image.slot,
    metadataSlotHash: hashText(image.hash),
    largestCommitBytes: config.sizeLimits.largestCommitBytes,
    countHeadBytes,
    maxEntries: world.maxWalEntries ?? deriveWalBatchLimit(batchMemoryBytes, config.get("cluster.brokers") === "one"),
    readCacheBytes: Math.min(buffers.catchUpMemoryBytes * READ_CACHE.share, READ_CACHE.maxBytes),
    volume,
    side,
    isRingOnly: side !== undefined && getWalKind(config.wal).path === undefined,
    changesSides: side !== undefined && changesSides(config),
    prewrites: getWalKind(config.wal).filePath !== undefined,
  });
  if (isTakenOver) return opened;
  try {
    await metadata.recordWalOpened(opened.wal.walEpoch, opened.wal.headLsn);
    return opened;
  } catch (error) {
    await opened.wal.close();
    throw error;
  }
}

export interface OwnedPartitions {
  readonly wal: Wal;
  readonly storage: LocalStorage;
  readonly ownership: Ownership;
  readonly topicRules: TopicRulesCache;
  readonly partitions: PartitionRegistry;
  readonly handOver: HandOver;
}

export interface OwnPartitionsStep extends Omit<OpenWalStep, "device" | "wasKnown" | "volume" | "side" | "isTakenOver"> {
  /** The object store, scoped to the cluster's prefix. */
  readonly clusterStore: ObjectStore;
  readonly opened: OpenedWal;
  readonly clientState?: ClientState;
}

export function ownPartitions(step: OwnPartitionsStep): OwnedPartitions {
  const { config, world, nodeId, metadata, clusterStore, opened, clientState, hasClients = true } = step;
  const { wal, recovered, damage } = opened;
  const ranges = metadata.committedRanges;
  const ownership = new Ownership({ metadata, nodeId });
  const storage = new LocalStorage({
    ...world,
    wal,
    recovered,
    damage,
    listStreams: () => ownership.list(),
    store: clusterStore,
    // Use the upload position from the time when the WAL was opened, and not the one in the current metadata. If this process was fenced
    // meanwhile, the metadata may have its successor's position, which lies beyond the end of this WAL.
    committedPosition: opened.start,
    commits: metadata,
    ranges,
    makeObjectKey: (request) => metadata.makeObjectKey(request),
    isBatchCompressed,
    ...findBuffers(step),
    retainedIndexBytes: config.memoryBytes * RETAINED_INDEX_SHARE,
    keepsTailShort: hasClients && config.get("cluster.brokers") === "many" && !config.isSet("upload.size.bytes"),
    cutRoom: hasClients ? findCutRoom(config, wal, metadata) : undefined,
    isUrgent: !hasClients,
    uploadIntervalMs: config.uploadIntervalMs,
    segmentZstdLevel: config.segmentZstdLevel,
    yieldsTo: isYielding(config) ? world.processor : undefined,
  });
  const topicRules = new TopicRulesCache(config);
  const partitions = new PartitionRegistry({ ...world, storage, metadata, ownership, config, topicRules, ranges, clientState });
  const handOver = new HandOver({ ...world, partitions, storage, metadata });
  return { wal, storage, ownership, topicRules, partitions, handOver };
}

/**
 * In a cluster of several brokers, one upload is at most this multiple of `upload.size.bytes`. That keeps failovers short, because a
 * failover must read and upload all records that are only in the WAL.
 */
const TAKEOVER_CUT_SHARE = 3;

/**
 * Returns the limits for the size of an upload (cut), or undefined if the operator has set `upload.size.bytes`, which then applies
 * unchanged.
 */
function findCutRoom(config: Config, wal: Wal, metadata: Pick<BrokerMetadata, "image">): CutRoom | undefined {
  if (config.isSet("upload.size.bytes")) return undefined;
  const ringBytes = config.ringCapacityBytes;
  // One upload is limited to a quarter of the WAL's capacity, and to the size of the WAL's memory buffer. The rest of the WAL is for
  // records that arrive during uploads and outages. With `wal=s3:`, the first limit is the lower one: it equals a third of the buffer.
  const maxBytes = Math.min(ringBytes, (wal.capacityBlocks * WAL_BLOCK_BYTES) / 4);
  if (config.get("cluster.brokers") !== "many") return { ringBytes, maxBytes };
  const crowding = { maxBytes, getMsPerRange: () => getCutMsPerRange(metadata.image) };
  return { ringBytes, maxBytes: Math.min(maxBytes, TAKEOVER_CUT_SHARE * config.uploadSizeBytes), crowding };
}

/**
 * Returns whether uploads may lower their zstd level while the CPU is busy. By default they may, unless the operator has set
 * `segment.zstd.level`. `segment.zstd.yield` overrides that.
 */
function isYielding(config: Config): boolean {
  return config.isSet("segment.zstd.yield") ? config.get("segment.zstd.yield") === "true" : !config.isSet("segment.zstd.level");
}

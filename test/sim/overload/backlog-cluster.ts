/**
 * Healthy brokers on volumes with a tenth of gp3's limits. The first one gets more batches a second than its volume has IOPS, each with one
 * record of 1 kB, for its 50 partitions in turn.
 */
import { WAL_BLOCK_BYTES } from "../../../src/storage/wal/wal-device.ts";
import { TOPIC } from "../machines/failure-scripts.ts";
import type { SimHost, WalKindName } from "../world/sim-hosts.ts";
import { LimitedCluster } from "./limited-cluster.ts";

const MEBIBYTE = 1024 * 1024;
export const RING_BYTES = MEBIBYTE;
export const BATCHES_PER_SECOND = 500;
const SIZES = { ringBytes: RING_BYTES, diskBytes: 24 * MEBIBYTE, uploadSizeBytes: MEBIBYTE / 4 };
const VOLUME = { iops: 300, bytesPerSecond: 12.5 * MEBIBYTE };
const SPREADING = { recordBytes: 900, batches: 10, pauseMs: (1000 * 10) / BATCHES_PER_SECOND };

export class BacklogCluster extends LimitedCluster {
  /** The host of broker 1, and the partitions that it leads at first. */
  readonly first: SimHost = this.hosts[0]!;
  readonly partitions = this.listOwners(TOPIC).flatMap((nodeId, partition) => (nodeId === 1 ? [partition] : []));
  /** The longest time until a batch was acknowledged. */
  longestMs = 0;

  constructor(kind: WalKindName, seed?: number, settings: readonly string[] = []) {
    super(kind, seed, settings, { sizes: SIZES, partitions: 150 });
    this.faults.volumeLimit = VOLUME;
    this.loads.spread(this.partitions, SPREADING, (tookMs) => {
      this.longestMs = Math.max(this.longestMs, tookMs);
    });
  }

  get usedBytes(): number {
    return this.first.current!.world.getUsedWalBlocks()! * WAL_BLOCK_BYTES;
  }

  /** Returns the highest use of the WAL in the next 5 s. */
  measureUsualBytes(): number {
    const samples = Array.from({ length: 100 }, () => {
      this.run(50);
      return this.usedBytes;
    });
    return Math.max(...samples);
  }

  /** Begins an outage of the cluster's bucket, and runs until the WAL has so many rings. Returns the function that ends the outage. */
  fill(rings: number): () => void {
    const end = this.addStoreRule(({ isClusterBucket }) => (isClusterBucket ? { kind: "refuse" } : undefined));
    while (this.usedBytes < rings * RING_BYTES) this.run(100);
    return end;
  }
}

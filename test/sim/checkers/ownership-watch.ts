/**
 * Follows the metadata log as each slot is written, and knows at any moment who owns what. Several brokers must not break this:
 *
 *   two-owners    a partition has another owner under the same leader epoch, or a lower one
 *   missing-tail  what was acknowledged above a partition's committed end does not lie in the WAL that the log names, or lies in another one as well
 */

import { GROUPS_TOPIC, TRANSACTIONS_TOPIC } from "../../../src/config/topics/topic-names.ts";
import { shardOfKey } from "../../../src/coordinator/shard-of-key.ts";
import { isRunning } from "../../../src/metadata/broker-status.ts";
import type { PartitionState } from "../../../src/metadata/entities.ts";
import type { ClusterImage } from "../../../src/metadata/image.ts";
import type { Lsn } from "../../../src/storage/types.ts";
import { readHeader } from "../../../src/storage/wal/header-store.ts";
import { MemoryWalDevice } from "../../../src/storage/wal/memory-wal-device.ts";
import { WalScanner } from "../../../src/storage/wal/scan.ts";
import { RecordingLogger } from "../../unit/support/recording-telemetry.ts";
import { listEntries, type RecoveredEntry } from "../../unit/support/recovered-entries.ts";
import { simCrc } from "../workloads/sim-batch.ts";
import type { Target } from "../workloads/sim-routes.ts";
import type { SimProcess } from "../world/process.ts";
import type { SimDisk } from "../world/sim-disk.ts";
import type { WatchedBucket } from "../world/watched-bucket.ts";
import type { LogModel } from "./history.ts";

type Find = (anomaly: string, detail: string) => void;

interface WatchedPartition extends PartitionState {
  readonly name: string;
  readonly topicId: string;
  readonly partition: number;
  readonly acknowledgedEnd: number;
}

export interface Tenure {
  readonly leaderEpoch: number;
  readonly nodeId: number;
}

export class OwnershipWatch {
  /** Of the newest slot. */
  image: ClusterImage | undefined;
  onImage: (image: ClusterImage) => void = () => {};
  private readonly observer: SimProcess;
  private readonly find: Find;
  /** A partition has changed hands. */
  private readonly onMove: () => void;
  /** Owner of each partition under its newest leader epoch. */
  private readonly owners = new Map<string, Tenure>();

  constructor(bucket: WatchedBucket, observer: SimProcess, find: Find, onMove: () => void) {
    this.observer = observer;
    this.find = find;
    this.onMove = onMove;
    bucket.watchers.push({ onSlot: ({ after }) => this.follow(after) });
  }

  /** The node that the log names as the owner of a partition, or of the one that a group or a transactional id belongs to. */
  getOwner(target: Target): number | undefined {
    const topic = this.image?.getTopic("topic" in target ? target.topic : "groupId" in target ? GROUPS_TOPIC : TRANSACTIONS_TOPIC);
    if (topic === undefined) return undefined;
    const { topicId, partitionCount } = topic;
    const partition =
      "topic" in target ? target.partition : shardOfKey("groupId" in target ? target.groupId : target.transactionalId, partitionCount);
    return this.image?.getPartitionState(topicId, partition)?.ownerNodeId;
  }

  tryGetTenure(topic: string, partition: number): Tenure | undefined {
    return this.owners.get(`${this.image?.getTopic(topic)?.topicId}-${partition}`);
  }

  /** No partition waits for the WAL that this node was last registered with, and none can be given to it any more. */
  isEmptyHanded(nodeId: number): boolean {
    const broker = this.image?.getBroker(nodeId);
    return broker !== undefined && !isRunning(broker) && this.image?.hasPartitionsOf(broker.walId) === false;
  }

  /** Of all partitions, those of coordinators too. `logs`: what clients know of some. Takes no time. */
  async checkTails(disks: readonly SimDisk[], logs: ReadonlyMap<string, LogModel>): Promise<void> {
    const { image } = this;
    if (image === undefined) return;
    const tails = new Map<string, readonly RecoveredEntry[]>();
    for (const disk of disks) {
      const tail = await this.readTail(disk, image);
      if (tail !== undefined) tails.set(tail.walId, tail.entries);
    }
    for (const { name, topicId, partitions } of image.parts.topicsById.values()) {
      for (const [partition, state] of partitions.entries()) {
        const acknowledgedEnd = logs.get(`${name}-${partition}`)?.acknowledgedEnd ?? 0;
        this.checkTail({ name: `${name}-${partition}`, topicId, partition, acknowledgedEnd, ...state }, tails);
      }
    }
  }

  private checkTail(watched: WatchedPartition, tails: ReadonlyMap<string, readonly RecoveredEntry[]>): void {
    const { name, topicId, partition, acknowledgedEnd, committedEndOffset, ownerWalId, leaderEpoch } = watched;
    for (const [walId, entries] of tails) {
      const own = entries.filter(
        ({ stream, lastOffset }) => stream.topicId === topicId && stream.partition === partition && lastOffset >= committedEndOffset,
      );
      if (walId !== ownerWalId) {
        const stray = own[0];
        if (stray !== undefined)
          this.find(
            "missing-tail",
            `${name}: offset ${stray.lastOffset} lies above the committed end ${committedEndOffset} in WAL ${walId}, and ${ownerWalId} is the owner's`,
          );
        continue;
      }
      let end = committedEndOffset;
      for (const entry of own) if (entry.leaderEpoch === leaderEpoch && entry.baseOffset <= end) end = Math.max(end, entry.lastOffset + 1);
      if (end < acknowledgedEnd)
        this.find("missing-tail", `${name}: acknowledged to ${acknowledgedEnd}, committed to ${committedEndOffset}, in the WAL to ${end}`);
    }
  }

  /** What a recovery of this volume would find now. */
  private async readTail(
    disk: SimDisk,
    image: ClusterImage,
  ): Promise<{ readonly walId: string; readonly entries: readonly RecoveredEntry[] } | undefined> {
    const device = new MemoryWalDevice(disk.bytes.length, disk.bytes);
    const read = await readHeader(device, simCrc);
    if (read.kind !== "valid") return undefined;
    const { header } = read;
    const committed = image.getWal(header.walId)?.committed;
    if (committed === undefined) return undefined;
    const { clock } = this.observer;
    const scanner = new WalScanner({ device, header, crc32c: simCrc, clock, logger: new RecordingLogger() });
    const { lsn, predecessorChecksum, walEpoch } = committed;
    const { runs } = await scanner.scan({ lsn: lsn as Lsn, predecessorChecksum, walEpoch });
    scanner.close();
    return { walId: header.walId, entries: listEntries(runs) };
  }

  private follow(image: ClusterImage): void {
    this.image = image;
    this.checkLeaderEpochs(image);
    this.onImage(image);
  }

  private checkLeaderEpochs({ parts }: ClusterImage): void {
    for (const { name, topicId, partitions } of parts.topicsById.values()) {
      for (const [index, { leaderEpoch, ownerNodeId: nodeId }] of partitions.entries()) {
        const key = `${topicId}-${index}`;
        const before = this.owners.get(key);
        if (before?.leaderEpoch === leaderEpoch && before.nodeId === nodeId) continue;
        if (before !== undefined) this.onMove();
        if (before !== undefined && leaderEpoch <= before.leaderEpoch)
          this.find(
            "two-owners",
            `${name}-${index}: broker ${nodeId} under leader epoch ${leaderEpoch} after ${before.nodeId} under ${before.leaderEpoch}`,
          );
        this.owners.set(key, { leaderEpoch, nodeId });
      }
    }
  }
}

/**
 * When a WAL is lost, a transaction can be open at the end of a partition's uploaded records. This file lists such transactions, for the
 * output of `weir restore` and `weir wal abandon`. It only reads the bucket. `abandonment.ts` writes the markers of the transactions that
 * are proven to be committed. The partitions' next leaders end all others (`transaction/reconciliation.ts`).
 */
import { forEachAtOnce } from "../base/collections/lists.ts";
import { Trouble } from "../base/trouble.ts";
import { hashText, limitSizes } from "../broker/owned-partitions.ts";
import { Undo } from "../broker/undo.ts";
import type { World } from "../broker/world.ts";
import type { Config } from "../config/config.ts";
import { deriveMemoryWalBytes } from "../config/limits.ts";
import { LiveConfig } from "../config/live-config.ts";
import { TRANSACTIONS_TOPIC } from "../config/topics/topic-names.ts";
import type { OpenedCluster } from "../controller/open-cluster-metadata.ts";
import { ImageCommittedRanges } from "../metadata/committed-ranges.ts";
import type { ClusterImage } from "../metadata/image.ts";
import { PageReader } from "../metadata/pages/page-reader.ts";
import type { Decompress } from "../partition/batch/batch-validation.ts";
import { Ownership } from "../partition/ownership.ts";
import type { PartitionLog } from "../partition/partition-log.ts";
import { PartitionRegistry } from "../partition/partition-registry.ts";
import { TopicRulesCache } from "../partition/topic-rules.ts";
import type { OpenTransaction } from "../partition/transaction-ports.ts";
import { decompress } from "../protocol/compression.ts";
import { LocalStorage } from "../storage/local-storage.ts";
import type { CommittedRangesPort } from "../storage/ports.ts";
import type { StreamId } from "../storage/types.ts";
import { MemoryWalDevice } from "../storage/wal/memory-wal-device.ts";
import { formatWal, openWal } from "../storage/wal/open-wal.ts";
import { findCandidates, isProvenCommit, readHistories, TransactionHistory } from "../transaction/transaction-history.ts";

export interface TransactionAtGap extends StreamId {
  readonly topic: string;
  readonly firstOffset: number;
  readonly producerId: number;
  readonly producerEpoch: number;
  /** The coordinator epoch of the producer's last transaction marker in the partition, or -1 if there is no marker yet. */
  readonly coordinatorEpoch: number;
  /** The offset at which the partition's uploaded records end. The open transaction has no commit or abort marker below this offset. */
  readonly committedEndOffset: number;
  /** The producer's transactional id, or null if no coordinator's log in the bucket mentions the producer. */
  readonly transactionalId: string | null;
  /**
   * Whether the open transaction is to be committed or aborted. The value is "undecided" if the transaction coordinator's decision cannot
   * be read now, or may be in a WAL that still exists.
   */
  readonly outcome: "commit" | "abort" | "undecided";
}

export interface TransactionSearch {
  readonly config: Config;
  readonly world: World;
  readonly cluster: OpenedCluster;
  /** The ids of the lost WALs. `weir restore` or `weir wal abandon` accepts the loss of their records that were not yet uploaded. */
  readonly walIds: readonly string[];
}

interface Found {
  readonly id: StreamId;
  readonly topic: string;
  readonly open: OpenTransaction;
  readonly history: TransactionHistory;
}

const NOBODY = -1;
const PARALLEL_READS = 16;
/**
 * The number of attempts to read a partition from the bucket. Retrying keeps one damaged download from hiding an open transaction, or the
 * evidence that it was committed.
 */
const READ_TRIES = 3;

/** Lists the open transactions in the partitions of the lost WALs. A partition that cannot be read is logged and left out. */
export async function listOpenTransactions(search: TransactionSearch): Promise<readonly TransactionAtGap[]> {
  const { image } = search.cluster;
  if (image.getTopic(TRANSACTIONS_TOPIC) === undefined) return [];
  const undo = new Undo();
  try {
    const ranges = new ImageCommittedRanges({ image }, new PageReader(search.cluster.clusterStore, search.world.crc32c));
    return await new TransactionFinder(search, image, ranges, await openReader(search, image, ranges, undo)).list();
  } finally {
    await undo.run();
  }
}

class TransactionFinder {
  readonly #search: TransactionSearch;
  readonly #image: ClusterImage;
  readonly #ranges: CommittedRangesPort;
  readonly #reader: PartitionRegistry;

  constructor(search: TransactionSearch, image: ClusterImage, ranges: CommittedRangesPort, reader: PartitionRegistry) {
    this.#search = search;
    this.#image = image;
    this.#ranges = ranges;
    this.#reader = reader;
  }

  async list(): Promise<readonly TransactionAtGap[]> {
    const found = await this.#findOpen();
    if (found.length === 0) return [];
    const { final, isAllFinal } = await this.#readCoordinators(found.map(({ history }) => history));
    const listed: TransactionAtGap[] = [];
    for (const each of found) {
      const { id, topic, open, history } = each;
      const { firstOffset, producerId, producerEpoch, coordinatorEpoch } = open;
      const place = { ...id, topic, firstOffset, committedEndOffset: this.#ranges.getCommittedEnd(id) };
      const outcome = await this.#findOutcome(each, isAllFinal || final.has(history));
      const transactionalId = history.transactionalId ?? null;
      listed.push({ ...place, producerId, producerEpoch, coordinatorEpoch, transactionalId, outcome });
    }
    return listed.sort((a, b) => a.topic.localeCompare(b.topic) || a.partition - b.partition || a.firstOffset - b.firstOffset);
  }

  async #findOpen(): Promise<readonly Found[]> {
    const ids = [...this.#image.topics()].flatMap(({ topicId, name, partitions }) =>
      name === TRANSACTIONS_TOPIC ? [] : partitions.map((_, partition) => ({ topicId, partition, topic: name })),
    );
    const waiting = ids.filter((id) => this.#isLost(id) && this.#ranges.getCommittedEnd(id) > 0);
    const found: Found[] = [];
    await forEachAtOnce(waiting, PARALLEL_READS, async ({ topic, ...id }) => {
      for (const open of (await this.#read(id, async (log) => log.listOpenTransactions(), READ_TRIES)) ?? []) {
        // Skips a transaction that this topic inherited when it was forked from another topic. A fork always aborts such transactions, so
        // the loss of a WAL does not affect them.
        if (open.firstOffset < (this.#ranges.getForkedEnd(id) ?? 0)) continue;
        found.push({ id, topic, open, history: new TransactionHistory({ ...open, topic, partition: id.partition }) });
      }
    });
    return found;
  }

  /**
   * Reads the transaction coordinators' logs from the bucket, to learn whether each producer's transactions were committed or aborted. A
   * result is final if the coordinator's own WAL is lost, because no further records of its log can then turn up.
   */
  async #readCoordinators(histories: readonly TransactionHistory[]) {
    const { topicId, partitionCount } = this.#image.getTopic(TRANSACTIONS_TOPIC)!;
    const { blockCodecs } = this.#search.world;
    const unpack: Decompress = (codec, bytes, start, end, maxBytes) => decompress(codec, bytes.subarray(start, end), maxBytes, blockCodecs);
    const final = new Set<TransactionHistory>();
    let isAllFinal = true;
    for (let partition = 0; partition < partitionCount; partition++) {
      const id = { topicId, partition };
      const sought = histories.filter(({ transactionalId }) => transactionalId === undefined);
      if (sought.length === 0) return { final, isAllFinal: false };
      const isRead = await this.#read(id, (log) => readHistories(log, sought, unpack).then(() => true));
      const isFinal = isRead === true && this.#isLost(id);
      isAllFinal &&= isFinal;
      for (const history of sought) {
        history.noteGap();
        if (isFinal && history.transactionalId !== undefined) final.add(history);
      }
    }
    return { final, isAllFinal };
  }

  async #findOutcome({ id, open, history }: Found, isFinal: boolean): Promise<TransactionAtGap["outcome"]> {
    const wasCompacted = this.#image.getPartition(id.topicId, id.partition)?.compaction !== undefined;
    const candidates = await this.#read(
      id,
      (log) => findCandidates(history.endings, { log, open, ranges: this.#ranges, wasCompacted }),
      READ_TRIES,
    );
    if (candidates === undefined) return "undecided";
    if (isProvenCommit(candidates, open)) return "commit";
    return isFinal || candidates.includes("abort") ? "abort" : "undecided";
  }

  #isLost({ topicId, partition }: StreamId): boolean {
    return this.#search.walIds.includes(this.#image.getPartitionState(topicId, partition)!.ownerWalId);
  }

  /**
   * Calls `examine` with the partition's log and returns its result, or undefined if the log cannot be read. Each retry calls `examine`
   * again, so it must have no side effects if `tries` is above 1.
   */
  async #read<Result>(id: StreamId, examine: (log: PartitionLog) => Promise<Result>, tries = 1): Promise<Result | undefined> {
    try {
      return await this.#reader.inspect(id, this.#image.getPartition(id.topicId, id.partition)!, examine);
    } catch (error) {
      if (!(error instanceof Trouble)) throw error;
      if (tries > 1) return await this.#read(id, examine, tries - 1);
      const fields = { topic: this.#image.getTopicById(id.topicId)!.name, partition: id.partition, code: error.code };
      this.#search.world.logger.warn(
        "partition.open-failed",
        `a partition cannot be read, so the report of open transactions may be incomplete: ${error.message}`,
        fields,
      );
      return undefined;
    }
  }
}

/** Opens a reader of the partitions in the bucket. The storage layer requires a WAL, so it gets one in memory that stays empty. */
async function openReader(search: TransactionSearch, image: ClusterImage, ranges: CommittedRangesPort, undo: Undo) {
  const { world, cluster } = search;
  const config = new LiveConfig(search.config);
  const device = new MemoryWalDevice(deriveMemoryWalBytes(config.ringCapacityBytes));
  limitSizes(config, world, await formatWal(device, world.crc32c, world.random));
  const { wal } = await openWal({
    ...world,
    device,
    ring: world.allocateRing(config.ringCapacityBytes),
    clusterId: image.clusterId,
    nodeId: cluster.nodeId,
    getCommittedPosition: () => undefined,
    metadataSlot: image.slot,
    metadataSlotHash: hashText(image.hash),
    largestCommitBytes: config.sizeLimits.largestCommitBytes,
  });
  const neverWritten = (): never => {
    throw new Error("a reader of the bucket uploads nothing");
  };
  const { blockCacheBytes, catchUpMemoryBytes, uploadSizeBytes, uploadIntervalMs, segmentZstdLevel } = config;
  const storage = new LocalStorage({
    ...world,
    ...{ blockCacheBytes, catchUpMemoryBytes, uploadSizeBytes, uploadIntervalMs, segmentZstdLevel },
    wal,
    recovered: [],
    listStreams: () => [],
    committedPosition: undefined,
    store: cluster.clusterStore,
    ranges,
    commits: { commitObject: neverWritten, writeOffObject: neverWritten },
    makeObjectKey: neverWritten,
    isBatchCompressed: neverWritten,
  });
  undo.push(() => storage.close());
  const metadata = {
    image,
    onChange: () => {},
    advanceLogStarts: () => Promise.reject(new Error("a log that is only inspected keeps its start")),
  };
  const ownership = new Ownership({ metadata, nodeId: NOBODY });
  const topicRules = new TopicRulesCache(config);
  const reader = undo.add(
    new PartitionRegistry({ ...world, storage, metadata, ownership, config, topicRules, ranges, clientState: undefined }),
  );
  return reader;
}

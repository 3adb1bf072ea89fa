/**
 * Lists the transactions that are open in this broker's partitions, with what their coordinators know of them. A partition knows only the
 * producer id and not the transactional id, so all coordinators are asked. A transaction is reported as hanging if all coordinators have
 * answered, and none of them knows it as open in that partition.
 */

import type { Clock } from "../base/clock.ts";
import { TimeSlices } from "../base/time-slices.ts";
import { ignoreTrouble } from "../base/trouble.ts";
import { TRANSACTIONS_TOPIC } from "../config/topics/topic-names.ts";
import type { TopicPartition } from "../coordinator/topic-partition.ts";
import type { ClusterMetadata } from "../metadata/cluster-metadata.ts";
import { findGaps } from "../partition/offset-gap.ts";
import { PartitionLog } from "../partition/partition-log.ts";
import type { PartitionRegistry } from "../partition/partition-registry.ts";
import type { OpenTransaction } from "../partition/transaction-ports.ts";
import { peerCall } from "../peer/peer-call.ts";
import type { PeerNetwork } from "../peer/peer-network.ts";
import type { OpenTransactionFields } from "../protocol/open-transaction.ts";
import type { TransactionOutcome, TransactionPlace } from "../protocol/transaction-abort.ts";
import type { TransactionCoordinator } from "./transaction-coordinator.ts";
import { NO_TIMEOUT_MS } from "./transaction-entry.ts";

interface Known {
  readonly transactionalId: string;
  readonly producerId: number;
  readonly isEnding: boolean;
  readonly ageMs: number;
  /** The wall-clock start of the transaction. */
  readonly startTimestampMs: number;
  readonly timeoutMs: number;
  readonly partitions: readonly TopicPartition[];
}

interface Reply {
  readonly known: readonly Known[];
  /** The partitions of __transaction_state that were searched. */
  readonly searched: readonly number[];
}

export const FIND_TRANSACTIONS = peerCall<{ readonly producerIds: readonly number[] }, Reply>("find-transactions");

export interface OpenTransactionsOptions {
  readonly nodeId: number;
  readonly clock: Clock;
  readonly metadata: Pick<ClusterMetadata, "image">;
  readonly partitions: Pick<PartitionRegistry, "listOpen" | "open">;
  readonly peers: Pick<PeerNetwork, "request" | "handle">;
  readonly transactions: Pick<TransactionCoordinator, "listShards">;
}

const PEER_DEADLINE_MS = 1_000;
/**
 * The minimum age of a transaction that is reported as hanging. Just after a restart or a move, its coordinator may not have begun to load.
 */
const HANGS_FROM_MS = 2_000;

export class OpenTransactions {
  readonly #options: OpenTransactionsOptions;

  constructor(options: OpenTransactionsOptions) {
    this.#options = options;
    options.peers.handle(FIND_TRANSACTIONS, async (_, { producerIds }) => this.#search(producerIds));
  }

  /**
   * Lists the open transactions in the partition logs that this broker has loaded. It asks no coordinator unless some transaction has been
   * open in its partition for `leastAgeMs`. The caller must still hide producers that its user may not see.
   */
  async list(isWanted: (topic: string) => boolean, leastAgeMs = 0): Promise<OpenTransactionFields[]> {
    const { partitions, metadata, clock } = this.#options;
    const found: { log: PartitionLog; topic: string; open: OpenTransaction; ageMs: number }[] = [];
    const slices = new TimeSlices(clock, "a report");
    for (const log of partitions.listOpen()) {
      if (slices.isOver) await slices.next();
      if (!log.isServing || log.lastStableOffset === log.highWatermark) continue;
      const topic = metadata.image.getTopicById(log.topicId)?.name;
      if (topic === undefined || !isWanted(topic)) continue;
      for (const open of log.listOpenTransactions()) {
        const ageMs = Math.max(0, clock.wallMs() - (log.getTransactionStartMs(open) ?? 0));
        if (ageMs >= leastAgeMs) found.push({ log, topic, open, ageMs });
      }
    }
    if (found.length === 0) return [];
    const { byProducer, isComplete } = await this.#askCoordinators([...new Set(found.map(({ open }) => open.producerId))]);
    // Leave out the transactions that have ended while the coordinators were asked. Their coordinator no longer knows them as open, so they
    // would wrongly be reported as hanging.
    const stillOpen = found.filter(({ log, open }) => log.isServing && log.getTransactionStartMs(open) !== undefined);
    return stillOpen.map(({ log, topic, open, ageMs }): OpenTransactionFields => {
      const { partition, highWatermark: endOffset } = log;
      const producer = { id: open.producerId, epoch: open.producerEpoch, coordinatorEpoch: open.coordinatorEpoch };
      const gaps = findGaps(log, metadata.image.getPartition(log.topicId, partition));
      const fields = { topic, partition, firstOffset: open.firstOffset, endOffset, ...(gaps && { gaps }), producer };
      const known = log.isCopy ? undefined : byProducer.get(open.producerId);
      if (!known?.partitions.some((each) => each.topic === topic && each.partition === partition)) {
        const state = log.isCopy ? "copied" : isComplete && ageMs >= HANGS_FROM_MS ? "hanging" : "unknown";
        return { ...fields, ageMs, state, transactionalId: null, coordinator: null, timesOutInMs: null };
      }
      const { transactionalId, coordinator, isEnding, timeoutMs, startTimestampMs } = known;
      const timesOutInMs = isEnding || timeoutMs === NO_TIMEOUT_MS ? null : Math.max(0, timeoutMs - known.ageMs);
      const state = isEnding ? "ending" : "ongoing";
      return { ...fields, ageMs: Math.max(ageMs, known.ageMs), state, transactionalId, coordinator, timesOutInMs, startTimestampMs };
    });
  }

  async findOutcome({ topic, partition, firstOffset }: TransactionPlace): Promise<TransactionOutcome> {
    const { metadata, partitions } = this.#options;
    const topicId = metadata.image.getTopic(topic)?.topicId;
    if (topicId === undefined || metadata.image.getPartition(topicId, partition) === undefined) return "not-owner";
    const log = await partitions.open(topicId, partition).catch(ignoreTrouble);
    if (!(log instanceof PartitionLog) || !log.isServing) return "not-owner";
    const isMeant = (each: { readonly firstOffset: number }): boolean => each.firstOffset === firstOffset;
    if (log.listOpenTransactions().some(isMeant)) return "open";
    if (log.listAborted(firstOffset, firstOffset + 1).some(isMeant)) return "aborted";
    return firstOffset < Math.max(log.logStartOffset, log.purgedEndOffset) ? "deleted" : "committed";
  }

  async #askCoordinators(producerIds: readonly number[]) {
    const { metadata, nodeId, peers } = this.#options;
    const { image } = metadata;
    const topic = image.getTopic(TRANSACTIONS_TOPIC);
    const length = topic?.partitionCount ?? 0;
    const owners = new Set(Array.from({ length }, (_, partition) => image.getPartition(topic!.topicId, partition)?.ownerNodeId ?? -1));
    owners.delete(-1);
    const byProducer = new Map<number, Known & { readonly coordinator: number }>();
    const searched = new Set<number>();
    const work = Array.from(owners, async (owner) => {
      const reply =
        owner === nodeId
          ? this.#search(producerIds)
          : await peers.request(owner, FIND_TRANSACTIONS, { producerIds }, PEER_DEADLINE_MS).catch(ignoreTrouble);
      for (const partition of reply?.searched ?? []) searched.add(partition);
      for (const known of reply?.known ?? []) byProducer.set(known.producerId, { ...known, coordinator: owner });
    });
    await Promise.all(work);
    return { byProducer, isComplete: searched.size === length };
  }

  #search(producerIds: readonly number[]): Reply {
    const { transactions, metadata, nodeId, clock } = this.#options;
    const { shards, isLoading } = transactions.listShards();
    const wanted = new Set(producerIds);
    const known: Known[] = [];
    for (const shard of shards) {
      for (const { transactionalId, fields } of shard.entries({ producerIds: wanted })) {
        const { producerId, state, timeoutMs, startTimestampMs } = fields;
        if (!wanted.has(producerId) || fields.partitions.size === 0) continue;
        const ageMs = Math.max(0, clock.wallMs() - startTimestampMs);
        known.push({
          transactionalId,
          producerId,
          isEnding: state !== "Ongoing",
          ageMs,
          startTimestampMs,
          timeoutMs,
          partitions: [...fields.partitions.values()],
        });
      }
    }
    const topic = metadata.image.getTopic(TRANSACTIONS_TOPIC);
    if (topic === undefined || isLoading) return { known, searched: [] };
    // Report which partitions of __transaction_state were searched. An empty one that this broker leads counts too. It is never loaded, but
    // it cannot know any transaction.
    const searched = [...Array(topic.partitionCount).keys()].filter((partition) => {
      const view = metadata.image.getPartition(topic.topicId, partition);
      return view?.ownerNodeId === nodeId && (view.committedEndOffset === 0 || shards.some((shard) => shard.partition === partition));
    });
    return { known, searched };
  }
}

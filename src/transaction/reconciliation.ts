/**
 * Ends the transactions that a lost WAL has left open in partitions of this broker. `weir restore` and `weir wal abandon` cannot do that,
 * because the coordinator's newest records may be in the WAL of a running broker. A log that has lost records with a WAL skips a large
 * range of offsets, which is called a gap. There are two cases:
 *
 * - The partition has a gap after the transaction's first record, so the transaction's marker may be lost. The partition accepts nothing
 *   from the producer or its coordinator until the transaction is ended here. Otherwise the marker of a later transaction would commit or
 *   abort this one.
 * - The coordinator's log has a gap. The coordinator has then forgotten its producers (`transaction-shard.ts`), and will not end their
 *   transactions.
 *
 * A partition knows only the producer id, so all coordinators are asked. `transaction-history.ts` decides between commit and abort. Nothing
 * is stored except the marker. After a restart or a move, the partition's next leader finds the same open transactions and starts over.
 */

import { longestPauseMs } from "../base/backoff.ts";
import type { Clock } from "../base/clock.ts";
import { type PeriodicTask, PeriodicTasks } from "../base/periodic.ts";
import { ignoreTrouble, Trouble } from "../base/trouble.ts";
import { TRANSACTIONS_TOPIC } from "../config/topics/topic-names.ts";
import type { MarkerWriter } from "../coordinator/marker-writer.ts";
import type { TopicPartition } from "../coordinator/topic-partition.ts";
import type { ClusterMetadata, ImageView, PartitionView } from "../metadata/cluster-metadata.ts";
import { LINKED_TOPICS } from "../metadata/topics/copied-topics.ts";
import { SKIPPED_OFFSETS } from "../partition/offset-gap.ts";
import type { Ownership } from "../partition/ownership.ts";
import type { PartitionLog } from "../partition/partition-log.ts";
import type { PartitionRegistry } from "../partition/partition-registry.ts";
import type { OpenTransaction } from "../partition/transaction-ports.ts";
import { peerCall } from "../peer/peer-call.ts";
import type { CommittedRangesPort } from "../storage/ports.ts";
import { type StreamId, streamKey } from "../storage/types.ts";
import type { Counter, Logger, Metrics } from "../telemetry/telemetry.ts";
import type { PeerCalls } from "./confirmed-peers.ts";
import type { TransactionCoordinator } from "./transaction-coordinator.ts";
import { findCandidates, isProvenCommit } from "./transaction-history.ts";
import type { ProducerReview, ReviewAnswer, ReviewRequest } from "./transaction-types.ts";

export interface ReconciliationOptions {
  readonly nodeId: number;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly metadata: Pick<ClusterMetadata, "image" | "onChange">;
  readonly ownership: Ownership;
  readonly partitions: PartitionRegistry;
  readonly ranges: CommittedRangesPort;
  readonly peers: PeerCalls;
  readonly transactions: TransactionCoordinator;
  /** The marker writer for the partitions of this broker. */
  readonly markers: MarkerWriter;
  readonly onBug: (error: unknown) => void;
}

interface Doubt {
  readonly log: PartitionLog;
  readonly firstOffset: number;
  failures: number;
}

/** The request that asks the transaction coordinator on another broker how a producer's transactions in one partition ended. */
export const REVIEW = peerCall<ReviewRequest, ReviewAnswer>("review");

const ANSWER_WITHIN_MS = 10_000;
/**
 * A partition counts as in use if its newest record is younger than this. A new leader checks such a partition for transactions that a lost
 * WAL has left open. The value is the default of `transaction.max.timeout.ms`.
 */
const IN_USE_MS = 900_000;
const RETRIES = { firstPauseMs: 20, maxPauseMs: 1_000 } as const;
/**
 * How often ending a transaction may fail before a warning is logged. The first failures are normal after a broker starts, because the
 * transaction coordinators need a moment to load.
 */
const QUIET_FAILURES = 10;

export class Reconciliation {
  readonly #options: ReconciliationOptions;
  readonly #tasks: PeriodicTasks;
  readonly #resolving: PeriodicTask;
  /** The open transactions whose outcome a lost WAL may have made uncertain, by partition and first offset. */
  readonly #doubts = new Map<string, Doubt>();
  readonly #ended: Readonly<Record<"commit" | "abort", Counter>>;
  #image: ImageView;

  constructor(options: ReconciliationOptions) {
    const { metadata, metrics, ownership, partitions, peers, transactions, onBug } = options;
    this.#options = options;
    this.#tasks = new PeriodicTasks(options);
    this.#resolving = this.#tasks.every(
      () => this.#getPauseMs(),
      () => this.#resolveAll(),
    );
    this.#image = metadata.image;
    const help = "Transactions that a lost WAL had left open in a partition, and that this broker has ended there.";
    const count = (outcome: string): Counter => metrics.counter("weir_transactions_reconciled_total", help, { outcome });
    this.#ended = { commit: count("commit"), abort: count("abort") };
    metrics.observedGauge(
      "weir_transactions_in_doubt",
      "Transactions that a lost WAL may have left open in partitions of this broker, and that wait for a response from their coordinator.",
      () => this.#doubts.size,
    );
    peers.handle(REVIEW, (_from, request) => transactions.review(request));
    partitions.onOpened((log) => this.#findDoubts(log));
    ownership.onChange(({ gained }) => void this.#openBehindGaps(gained).catch(onBug));
    metadata.onChange((topicIds) => this.#followGaps(topicIds));
  }

  start(): void {
    this.#openBehindGaps([...this.#options.ownership.list()]).catch(this.#options.onBug);
  }

  close(): void {
    this.#tasks.close(new Trouble({ code: "closing", message: "the broker is closing", retryable: true }));
  }

  /**
   * Opens the logs of those partitions that may have an open transaction from before a lost WAL, so that it gets ended. This does not wait
   * until a client uses the partition, because by then compaction may have removed the transaction's outcome from __transaction_state.
   */
  async #openBehindGaps(ids: readonly StreamId[]): Promise<void> {
    const { clock, metadata, partitions, ranges } = this.#options;
    if (metadata.image.getTopic(TRANSACTIONS_TOPIC) === undefined) return;
    for (const id of ids) {
      if (this.#tasks.isClosed) return;
      const committedEnd = ranges.getCommittedEnd(id);
      if (committedEnd <= SKIPPED_OFFSETS || ranges.getForkedEnd(id) === committedEnd) continue;
      const newest = ranges.findRange(id, committedEnd - 1);
      if (newest === undefined) continue;
      // Open the partition if a lost WAL may have left a transaction open in it. That is so if its newest uploaded data is the range of
      // offsets that was skipped after the loss. Older Weir releases let the transaction's producer go on writing after that range, so a
      // partition is also opened if it was written recently.
      const isInUse = clock.earliestWallMs() - newest.maxTimestampMs < IN_USE_MS;
      if (!isInUse && committedEnd - newest.baseOffset < SKIPPED_OFFSETS / 2) continue;
      // A failure to open the partition is ignored. The first client request tries again and reports the cause.
      await partitions.open(id.topicId, id.partition).catch(ignoreTrouble);
    }
  }

  /**
   * Detects partitions that have just skipped offsets because a WAL was given up as lost, and aborts the ongoing transactions that include
   * them.
   */
  #followGaps(topicIds: ReadonlySet<string>): void {
    const { metadata, partitions, transactions } = this.#options;
    const before = this.#image;
    const { image } = metadata;
    this.#image = image;
    if (image.getTopic(TRANSACTIONS_TOPIC) === undefined) return;
    const lost: TopicPartition[] = [];
    for (const topicId of topicIds.has("*") ? Array.from(image.topics(), (topic) => topic.topicId) : topicIds) {
      // A large jump in offsets normally means a lost WAL. But a cluster link's mirror topic can also get such jumps from its source
      // cluster, or from a failover of the link, so it is skipped. Such a jump may be uploaded only after the topic has stopped being a
      // mirror. So the topic is also skipped if it was a mirror in the previous metadata.
      const entry = LINKED_TOPICS.get(image, topicId) ?? LINKED_TOPICS.get(before, topicId);
      if (entry !== undefined && entry.hasLostWal !== true) continue;
      const { name: topic = "", partitionCount = 0 } = before.getTopicById(topicId) ?? {};
      for (const partition of image.listChangedPartitions(before, topicId)) {
        if (partition >= partitionCount) break;
        const grownBy = this.#options.ranges.getCommittedEnd({ topicId, partition }) - getEnd(before.getPartition(topicId, partition));
        if (grownBy >= SKIPPED_OFFSETS / 2) lost.push({ topic, partition });
      }
    }
    if (lost.length === 0) return;
    transactions.abortUsing(lost);
    if (lost.some(({ topic }) => topic === TRANSACTIONS_TOPIC)) for (const log of partitions.listOpen()) this.#findDoubts(log);
  }

  #findDoubts(log: PartitionLog): void {
    const open = log.listOpenTransactions();
    if (open.length === 0 || log.copy !== undefined) return;
    const hasCoordinatorGap = this.#listCoordinators().some((view) => getEnd(view) >= SKIPPED_OFFSETS);
    for (const { firstOffset, isAtGap } of open) {
      if (isAtGap || hasCoordinatorGap) this.#doubts.set(`${streamKey(log)}/${firstOffset}`, { log, firstOffset, failures: 0 });
    }
    this.#resolving.wake();
  }

  /** Returns the backoff before the next attempt, or undefined if no transaction is in doubt. */
  #getPauseMs(): number | undefined {
    if (this.#doubts.size === 0) return undefined;
    const failures = [...this.#doubts.values()].reduce((least, doubt) => Math.min(least, doubt.failures), Number.POSITIVE_INFINITY);
    return failures === 0 ? 0 : longestPauseMs(RETRIES, failures);
  }

  /** Tries to end each transaction that a lost WAL has left in doubt. One that fails is retried later, and does not hold up the others. */
  async #resolveAll(): Promise<void> {
    for (const [key, doubt] of [...this.#doubts]) {
      if (this.#tasks.isClosed) return;
      try {
        await this.#resolve(doubt);
        if (this.#doubts.get(key) === doubt) this.#doubts.delete(key);
      } catch (error) {
        if (!(error instanceof Trouble)) throw error;
        doubt.failures += 1;
        if (doubt.failures <= QUIET_FAILURES) continue;
        const { log, firstOffset } = doubt;
        const fields = { topic: this.#image.getTopicById(log.topicId)?.name ?? "", partition: log.partition, firstOffset };
        const message = `a transaction that a lost WAL may have left open cannot be ended yet: ${error.message}`;
        this.#options.logger.warn("transaction.in-doubt", message, fields);
      }
    }
  }

  /**
   * Asks the coordinators for the outcome of one open transaction, and writes its marker. Rejects with a Trouble if it must be tried again.
   */
  async #resolve({ log, firstOffset }: Doubt): Promise<void> {
    const { partitions, ranges } = this.#options;
    const { topicId, partition } = log;
    const topic = this.#image.getTopicById(topicId)?.name;
    const open = log.listOpenTransactions().find((each) => each.firstOffset === firstOffset);
    if (topic === undefined || open === undefined || !partitions.isCurrent(log)) return;
    const { producerId, producerEpoch, isAtGap, hasRecordsBehindGap } = open;
    const place = { producerId, producerEpoch, topic, partition };
    let review = await this.#ask({ ...place, isAtGap, abortsOngoing: hasRecordsBehindGap });
    if (review?.isActive === true && !isAtGap) return;
    const step = { log, open, ranges, wasCompacted: this.#image.getPartition(topicId, partition)?.compaction !== undefined };
    let candidates = await findCandidates(review?.endings ?? [], step);
    if (candidates.includes("ongoing")) {
      // The partition's open transaction may be the one that is still ongoing at the coordinator. Ask the coordinator to abort its ongoing
      // transaction. Some of the records may be lost, and the producer must not commit the rest.
      review = await this.#ask({ ...place, isAtGap, abortsOngoing: true });
      candidates = await findCandidates(review?.endings ?? [], step);
    }
    await this.#end({ topic, partition }, open, isProvenCommit(candidates, open), review?.transactionalId);
  }

  async #end(place: TopicPartition, open: OpenTransaction, isCommit: boolean, transactionalId: string | undefined): Promise<void> {
    const { markers, logger } = this.#options;
    const { producerId, producerEpoch, coordinatorEpoch, firstOffset } = open;
    const marker = { producerId, producerEpoch, coordinatorEpoch, isCommit, transactionVersion: 0, onlyFirstOffset: firstOffset } as const;
    const [result] = await markers.write(marker, [place], this.#tasks.signal);
    if (result !== "written") throw notYet(`its marker was not written (${result})`);
    const outcome = isCommit ? "commit" : "abort";
    this.#ended[outcome].add(1);
    const reason = isCommit ? "committed, as its coordinator had decided" : "aborted, because its coordinator has no proof of a commit";
    const fields = { ...place, firstOffset, transactionalId: transactionalId ?? "", producerId, producerEpoch, outcome };
    logger.warn("transaction.reconciled", `a transaction that a lost WAL had left open was ${reason}`, fields);
  }

  /**
   * Asks all coordinators about the producer, and returns undefined if none knows it. Rejects with a Trouble if a coordinator that may know
   * it has not responded.
   */
  async #ask(request: ReviewRequest): Promise<ProducerReview | undefined> {
    const { nodeId, peers, transactions } = this.#options;
    const coordinators = this.#listCoordinators();
    const owners = new Set(coordinators.map((view) => view?.ownerNodeId ?? -1).filter((owner) => owner >= 0));
    let reason = "they are offline or being loaded";
    const askOne = async (owner: number): Promise<ReviewAnswer> => {
      try {
        if (owner === nodeId) return await transactions.review(request);
        return await peers.request(owner, REVIEW, request, ANSWER_WITHIN_MS);
      } catch (error) {
        if (!(error instanceof Trouble)) throw error;
        reason = error.message;
        return { review: null, searched: [] };
      }
    };
    const answers = await Promise.all(Array.from(owners, askOne));
    for (const { review } of answers) if (review !== null) return review;
    const missingCount = coordinators.length - new Set(answers.flatMap(({ searched }) => searched)).size;
    if (missingCount > 0) throw notYet(`${missingCount} partitions of ${TRANSACTIONS_TOPIC} have not responded: ${reason}`);
    return undefined;
  }

  #listCoordinators(): readonly (PartitionView | undefined)[] {
    const { image } = this.#options.metadata;
    const { topicId = "", partitionCount = 0 } = image.getTopic(TRANSACTIONS_TOPIC) ?? {};
    return Array.from({ length: partitionCount }, (_, partition) => image.getPartition(topicId, partition));
  }
}

function getEnd(view: PartitionView | undefined): number {
  return view?.committedEndOffset ?? 0;
}

function notYet(message: string): Trouble {
  return new Trouble({ code: "transaction-in-doubt", message, retryable: true });
}

/**
 * The transaction coordinator of this broker. It has a shard, which is the in-memory state of one partition of __transaction_state, for
 * each such partition that it leads and that is in use. It also aborts transactions that time out, and expires unused transactional ids.
 *
 * Before a partition accepts a transaction's first batch, its leader verifies the transaction with this class (KIP-890). `cluster-gate.ts`
 * does that if the coordinator is on another broker.
 *
 * Neighbours: `transaction-shard.ts` (the transactions), `coordinator/marker-writer.ts`, the api module (Kafka's requests), the group
 * module (offsets in transactions).
 */

import { compilePattern } from "../base/linear-pattern.ts";
import { PeriodicTasks } from "../base/periodic.ts";
import { runSteps, visitInSteps } from "../base/work/steps.ts";
import { TRANSACTIONS_TOPIC } from "../config/topics/topic-names.ts";
import type { CoordinatorOptions } from "../coordinator/coordinator-options.ts";
import { LogRewrites, type LogRewritesOptions } from "../coordinator/log-rewrite.ts";
import type { MarkerWriter } from "../coordinator/marker-writer.ts";
import { readMaxBatchBytes } from "../coordinator/max-batch-bytes.ts";
import type { ShardLog } from "../coordinator/shard-log.ts";
import { ShardSet } from "../coordinator/shard-set.ts";
import { TimerQueue } from "../coordinator/timer-queue.ts";
import type { TopicPartition } from "../coordinator/topic-partition.ts";
import type { ClientState } from "../flow/client-state.ts";
import type { ImageView } from "../metadata/cluster-metadata.ts";
import type { TransactionGate, VerificationRequest } from "../partition/transaction-ports.ts";
import { TRANSACTION_STATES } from "../protocol/transaction-states.ts";
import { ForcedAborts } from "./forced-aborts.ts";
import { RetryDelay } from "./retry-delay.ts";
import type { TransactionVersion } from "./transaction-entry.ts";
import { partitionKey, type TransactionEntry, type TransactionState } from "./transaction-entry.ts";
import { transactionErrorCode } from "./transaction-errors.ts";
import { declareTransactionMetrics, type TransactionMetrics } from "./transaction-metrics.ts";
import { type ProducerAnswer, TransactionShard, type TransactionShardSettings } from "./transaction-shard.ts";
import type {
  AbortRequest,
  AddPartitionsRequest,
  EndRequest,
  InitRequest,
  ListedTransaction,
  ListFilter,
  ReviewAnswer,
  ReviewRequest,
  TransactionDescription,
  TransactionError,
  TransactionListing,
} from "./transaction-types.ts";

const VERSION_FEATURE = "transaction.version";

export interface TransactionCoordinatorOptions extends CoordinatorOptions {
  readonly markers: MarkerWriter;
  readonly clientState: Pick<ClientState, "budgets">;
  /**
   * Tells whether the coordinator's log must keep its old records for now. If a WAL may be lost, they may be needed to find out how
   * transactions ended (`reconciliation.ts`).
   */
  readonly keepsHistory?: LogRewritesOptions["keepsHistory"];
  /** Returns whether a producer must get a new id, because the source cluster of a cluster link may have assigned the same one. */
  readonly isRetiredProducerId: (image: ImageView, producerId: number) => boolean;
  readonly onBug: (error: unknown) => void;
}

export class TransactionCoordinator implements TransactionGate {
  readonly forcedAborts = new ForcedAborts();
  readonly #options: TransactionCoordinatorOptions;
  readonly #settings: TransactionShardSettings;
  readonly #metrics: TransactionMetrics;
  readonly #timers: TimerQueue;
  readonly #markerRetries: RetryDelay;
  readonly #rewrites: LogRewrites;
  readonly #shards: ShardSet<TransactionShard>;
  readonly #tasks: PeriodicTasks;

  constructor(options: TransactionCoordinatorOptions) {
    const { config, clock, metrics, logger } = options;
    this.#options = options;
    this.#tasks = new PeriodicTasks(options, "the expiry of transactions");
    this.#timers = new TimerQueue(clock);
    this.#markerRetries = new RetryDelay(clock);
    this.#settings = {
      loadBufferBytes: config.getNumber("transaction.state.log.load.buffer.size"),
      idExpirationMs: config.getNumber("transactional.id.expiration.ms"),
      answerTimeoutMs: config.getNumber("request.timeout.ms"),
    };
    this.#rewrites = new LogRewrites({ ...options, topicName: TRANSACTIONS_TOPIC });
    this.#shards = new ShardSet<TransactionShard>({
      ...options,
      topicName: TRANSACTIONS_TOPIC,
      describeTopic: () => this.#describeTopic(),
      createShard: (log) => this.#createShard(log),
      onLoaded: () => {},
      onUnloaded: ({ partition, count }, reason, level) =>
        logger[level]("transaction.unloaded", `the transaction coordinator has unloaded a partition of ${TRANSACTIONS_TOPIC}: ${reason}`, {
          partition,
          transactionalIds: count,
        }),
      onOpenFailed: (partition, message) =>
        logger.warn("transaction.open-failed", `a partition of ${TRANSACTIONS_TOPIC} cannot be opened: ${message}`, { partition }),
      onTopicNotCreated: (message) =>
        logger.warn("transaction.topic-not-created", `an internal topic could not be created: ${message}`, { topic: TRANSACTIONS_TOPIC }),
    });
    this.#metrics = declareTransactionMetrics(metrics, {
      countTransactions: (state) => this.#countTransactions(state),
      countLoading: () => this.#countLoading(),
    });
    this.#tasks.every(
      () => config.getNumber("transaction.abort.timed.out.transaction.cleanup.interval.ms"),
      () => this.#abortTimedOut(),
    );
    this.#tasks.every(
      () => config.getNumber("transaction.remove.expired.transaction.cleanup.interval.ms"),
      () => this.#expireIds(),
    );
  }

  /**
   * Describes __transaction_state as Kafka creates it. That includes configs that have no effect in Weir, so that DescribeConfigs shows the
   * usual values.
   */
  #describeTopic() {
    const { config } = this.#options;
    return {
      name: TRANSACTIONS_TOPIC,
      partitionCount: config.getNumber("transaction.state.log.num.partitions"),
      replicationFactor: config.getNumber("transaction.state.log.replication.factor"),
      configs: new Map([
        ["unclean.leader.election.enable", "false"],
        ["compression.type", "uncompressed"],
        ["cleanup.policy", "compact"],
        ["min.insync.replicas", config.get("transaction.state.log.min.isr")],
        ["segment.bytes", config.get("transaction.state.log.segment.bytes")],
      ]),
    };
  }

  #createShard(log: ShardLog): TransactionShard {
    const { metadata, config } = this.#options;
    return new TransactionShard(
      {
        ...this.#options,
        partition: log.log.partition,
        settings: this.#settings,
        timers: this.#timers,
        markerRetries: this.#markerRetries,
        metrics: this.#metrics,
        rewrites: this.#rewrites,
        forcedAborts: this.forcedAborts,
        maxBatchBytes: () => readMaxBatchBytes(this.#options, TRANSACTIONS_TOPIC),
        serverVersion: () => this.#serverVersion(),
        isRetired: (producerId) => this.#options.isRetiredProducerId(metadata.image, producerId),
        allocateProducerId: () => metadata.allocateProducerId(config.getNumber("request.timeout.ms")),
      },
      log,
    );
  }

  #serverVersion(): TransactionVersion {
    const level = this.#options.metadata.image.getFinalizedFeatures().get(VERSION_FEATURE) ?? 0;
    return level >= 2 ? 2 : level === 1 ? 1 : 0;
  }

  // --- lifecycle ---

  /** Returns the node id of the transactional id's coordinator. Creates __transaction_state if it does not exist yet. */
  findCoordinator(transactionalId: string): Promise<number | "not-available"> {
    return this.#shards.findOwner(transactionalId);
  }

  loadOwned(): void {
    this.#shards.loadOwned();
  }

  /**
   * Starts to abort the timed-out transactions in all loaded partitions of __transaction_state. It does not await that, so a slow partition
   * delays neither the others nor the next check.
   */
  #abortTimedOut(): void {
    for (const shard of this.#shards.all()) if (shard.state === "active") shard.abortTimedOut().catch(this.#options.onBug);
  }

  #expireIds(): void {
    for (const shard of this.#shards.all()) if (shard.state === "active") shard.expire();
  }

  /** Closes the coordinator. Waiting requests get NOT_COORDINATOR, and later requests are rejected. */
  close(): void {
    if (this.#shards.isClosed) return;
    this.#tasks.close();
    this.#shards.close();
    this.#timers.close();
  }

  // --- requests ---

  async initProducerId(request: InitRequest): Promise<ProducerAnswer> {
    const { config } = this.#options;
    const { transactionalId, timeoutMs, enableTwoPhaseCommit } = request;
    if (transactionalId === "") return "invalid-request";
    if (enableTwoPhaseCommit && !config.getBoolean("transaction.two.phase.commit.enable")) return "two-phase-commit-refused";
    if (request.keepPreparedTransaction) return "keep-prepared-unsupported";
    const isInRange = timeoutMs > 0 && timeoutMs <= config.getNumber("transaction.max.timeout.ms");
    if (!enableTwoPhaseCommit && !isInRange) return "invalid-timeout";
    const shard = await this.#shards.shardOf(transactionalId);
    return typeof shard === "string" ? shard : shard.init(request);
  }

  /**
   * Aborts a transaction at an operator's request. The result "concurrent-transactions" means either that the abort has begun, or that it
   * must be retried.
   */
  async abort(request: AbortRequest): Promise<TransactionError> {
    if (request.transactionalId === "") return "invalid-request";
    const shard = await this.#shards.shardOf(request.transactionalId);
    return typeof shard === "string" ? shard : shard.abort(request);
  }

  async addPartitions(request: AddPartitionsRequest, mayBeHeld = true): Promise<TransactionError | undefined> {
    if (request.transactionalId === "") return "invalid-request";
    const shard = await this.#shards.shardOf(request.transactionalId);
    return typeof shard === "string" ? shard : shard.addPartitions(request, mayBeHeld);
  }

  /**
   * Checks that the partitions are in the producer's transaction. Returns one error for the whole request, or else a result for each
   * partition: undefined if it is in the transaction, and an error if not.
   */
  async verifyPartitions(request: AddPartitionsRequest): Promise<TransactionError | readonly (TransactionError | undefined)[]> {
    if (request.transactionalId === "") return "invalid-request";
    const shard = await this.#shards.shardOf(request.transactionalId);
    return typeof shard === "string" ? shard : shard.verify(request);
  }

  /** Handles EndTxn, and returns the producer id and epoch for the next transaction. Both are -1 before transaction version 2. */
  async end(request: EndRequest): Promise<ProducerAnswer> {
    if (request.transactionalId === "") return "invalid-request";
    const shard = await this.#shards.shardOf(request.transactionalId);
    return typeof shard === "string" ? shard : shard.end(request);
  }

  async verify(
    { mode, partitions, transactionVersion = 2, ...producer }: VerificationRequest,
    mayBeHeld = true,
  ): Promise<readonly number[]> {
    const request: AddPartitionsRequest = {
      ...producer,
      partitions: partitions.map(({ topicName, partition }) => ({ topic: topicName, partition })),
      transactionVersion,
    };
    const result = mode === "add" ? await this.addPartitions(request, mayBeHeld) : await this.verifyPartitions(request);
    return partitions.map((_, index) => transactionErrorCode(Array.isArray(result) ? result[index] : result));
  }

  // --- after a lost WAL (`reconciliation.ts`) ---

  /**
   * After a WAL was lost, finds out what this broker's part of __transaction_state says about a producer's transactions in one partition.
   * Rejects if the request must be retried.
   */
  async review(request: ReviewRequest): Promise<ReviewAnswer> {
    const length = this.#options.metadata.image.getTopic(TRANSACTIONS_TOPIC)?.partitionCount ?? 0;
    const shards = await Promise.all(Array.from({ length }, (_, partition) => this.#shards.shardAt(partition)));
    const searched: number[] = [];
    for (const shard of shards) {
      if (typeof shard === "string" || !shard.isServing) continue;
      const review = await shard.review(request);
      if (review !== undefined) return { review, searched };
      searched.push(shard.partition);
    }
    return { review: null, searched };
  }

  /** Aborts the ongoing transactions that include a partition which has lost its newest records. */
  abortUsing(lost: readonly TopicPartition[]): void {
    const keys = new Set(lost.map(partitionKey));
    for (const shard of this.#shards.all()) if (shard.state === "active") shard.abortUsing(keys);
  }

  // --- administration ---

  async describe(transactionalId: string): Promise<TransactionDescription | TransactionError> {
    if (this.#shards.isClosed) return "not-available";
    if (transactionalId === "") return "invalid-request";
    const shard = await this.#shards.shardOf(transactionalId);
    if (typeof shard === "string") return shard;
    const entry = shard.get(transactionalId);
    if (entry === undefined) return "unknown-transactional-id";
    const { producerId, producerEpoch, state, timeoutMs, startTimestampMs, partitions } = entry.fields;
    return { transactionalId, producerId, producerEpoch, state, timeoutMs, startTimestampMs, partitions: [...partitions.values()] };
  }

  /** Lists the transactional ids of this broker that match the filter. */
  async list(filter: ListFilter): Promise<TransactionListing | TransactionError> {
    if (this.#shards.isClosed) return "not-available";
    if (this.#countLoading() > 0) return "loading";
    const includes = makeFilter(filter, this.#options.clock.wallMs());
    if (includes === undefined) return "invalid-pattern";
    const transactions: ListedTransaction[] = [];
    // The listing yields to the event loop, so a partition of __transaction_state may move away meanwhile. Its transactional ids are still
    // listed completely, because unloading a partition does not clear them.
    const entries = [...this.#shards.all()].values().flatMap((shard) => [...shard.entries()]);
    const steps = visitInSteps(entries, (entry) => {
      const { producerId, state } = entry.fields;
      if (includes(entry)) transactions.push({ transactionalId: entry.transactionalId, producerId, state });
    });
    await runSteps(this.#options.clock, "ListTransactions", steps);
    return { unknownStateNames: filter.stateNames.filter((name) => !isState(name)), transactions };
  }

  /**
   * Returns the coordinator's state for each partition of __transaction_state that it serves. `isLoading` is true if some transactional ids
   * may be missing, because a partition is still loading or the coordinator is closed.
   */
  listShards(): { readonly shards: readonly TransactionShard[]; readonly isLoading: boolean } {
    const shards = [...this.#shards.all()].filter(({ isServing }) => isServing);
    return { shards, isLoading: this.#shards.isClosed || this.#countLoading() > 0 };
  }

  #countTransactions(state: TransactionState): number {
    let count = 0;
    for (const shard of this.#shards.all()) count += shard.countInState(state);
    return count;
  }

  #countLoading(): number {
    let count = this.#shards.openingCount;
    for (const shard of this.#shards.all()) if (shard.state === "loading") count += 1;
    return count;
  }
}

function isState(name: string): boolean {
  return TRANSACTION_STATES.some((state) => state === name);
}

/** Returns undefined if the pattern is not a valid RE2 regular expression, or is too large. */
function makeFilter(filter: ListFilter, nowMs: number): ((entry: TransactionEntry) => boolean) | undefined {
  const { producerIds, stateNames, durationMs, pattern, prefix = "" } = filter;
  const compiled = pattern === undefined || pattern === "" ? undefined : compilePattern(pattern);
  if (compiled?.kind === "invalid-pattern") return undefined;
  return ({ transactionalId, fields }) => {
    if (producerIds.size > 0 && !producerIds.has(fields.producerId)) return false;
    if (stateNames.length > 0 && !stateNames.includes(fields.state)) return false;
    if (durationMs >= 0 && nowMs - fields.startTimestampMs <= durationMs) return false;
    return transactionalId.startsWith(prefix) && (compiled === undefined || compiled.matches(transactionalId.slice(prefix.length)));
  };
}

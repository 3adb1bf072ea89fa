/**
 * Coordinates the transactional ids of one partition of __transaction_state. Their state is in memory and is rebuilt from the log. A change
 * takes effect only once its record is durable.
 *
 * A transaction ends in four steps:
 * 1. The PrepareCommit or PrepareAbort record becomes durable, which makes the decision final.
 * 2. The client gets its response.
 * 3. The markers become durable in all partitions.
 * 4. The CompleteCommit or CompleteAbort record becomes durable. The next transaction's first record can share that write.
 *
 * After a crash in between, the load finds the Prepare record and writes the markers again. A duplicate marker in a partition has no
 * effect. Decision 0049 says which of these waits safety needs.
 *
 * Invariants
 * - The state in memory matches the log. A change is applied when it is durable. Until then, only an addition of partitions may follow it.
 * - A load ends at the log end as it was when it began.
 * - At an offset gap in the log, which a lost WAL leaves, all transactional ids are forgotten. Their state may be outdated, so their
 *   markers could end later transactions, and their epochs could be assigned twice. Each id continues with a new producer id, and
 *   `reconciliation.ts` ends the transactions of the old one.
 * - If an append fails or the partition moves away, the partition is unloaded. Waiting requests get "not-coordinator". The next load reads
 *   the log.
 *
 * Neighbours: `coordinator/shard-log.ts` (the log), `transaction-rules.ts` (the decisions), `coordinator/marker-writer.ts`,
 * `transaction-coordinator.ts`.
 */

import type { Clock } from "../base/clock.ts";
import { groupBySize } from "../base/collections/lists.ts";
import type { Crc32c } from "../base/crc32c.ts";
import { messageOf, Trouble } from "../base/trouble.ts";
import { TRANSACTIONS_TOPIC } from "../config/topics/topic-names.ts";
import { loadToEnd } from "../coordinator/load-to-end.ts";
import { LogRewrite, type LogRewrites } from "../coordinator/log-rewrite.ts";
import type { MarkerWriter } from "../coordinator/marker-writer.ts";
import { PendingAnswers } from "../coordinator/pending-answers.ts";
import { recordBytes } from "../coordinator/plain-batch.ts";
import type { ShardLog } from "../coordinator/shard-log.ts";
import type { LogShard, ShardState } from "../coordinator/shard-set.ts";
import type { TimerQueue } from "../coordinator/timer-queue.ts";
import type { TopicPartition } from "../coordinator/topic-partition.ts";
import { reportUnreadable } from "../coordinator/unreadable-records.ts";
import type { ClientState } from "../flow/client-state.ts";
import { UNKNOWN_OWNER } from "../flow/state/state-owners.ts";
import type { Decompress } from "../partition/batch/batch-validation.ts";
import { PRODUCER_ENTRY_BYTES } from "../partition/producers/producer-table.ts";
import type { Logger } from "../telemetry/telemetry.ts";
import type { ForcedAbort, ForcedAborts } from "./forced-aborts.ts";
import { HeldRequests } from "./held-requests.ts";
import { type IdleIdFilter, measureIdleId } from "./idle-ids.ts";
import type { RetryDelay } from "./retry-delay.ts";
import type { TransactionVersion } from "./transaction-entry.ts";
import {
  NO_EPOCH,
  NO_PRODUCER_ID,
  NO_TIMEOUT_MS,
  newTransactionFields,
  partitionKey,
  TransactionEntry,
  type TransactionFields,
  type TransactionState,
} from "./transaction-entry.ts";
import { readHistories, TransactionHistory } from "./transaction-history.ts";
import type { TransactionMetrics } from "./transaction-metrics.ts";
import {
  buildTransactionBatch,
  encodeTombstone,
  encodeTransaction,
  replayTransactions,
  type TransactionRecord,
} from "./transaction-records.ts";
import {
  type Decision,
  decideAbort,
  decideAdd,
  decideEnd,
  decideFence,
  decideInit,
  type RuleContext,
  verifyPartitions,
} from "./transaction-rules.ts";
import { TransactionStateRecords } from "./transaction-state-records.ts";
import { TransactionTimeouts } from "./transaction-timeouts.ts";
import type {
  AbortRequest,
  AddPartitionsRequest,
  EndRequest,
  InitRequest,
  ProducerIdentity,
  ProducerReview,
  ReviewRequest,
  TransactionError,
} from "./transaction-types.ts";
import { TransactionalIds } from "./transactional-ids.ts";

export interface TransactionShardSettings {
  readonly loadBufferBytes: number;
  readonly idExpirationMs: number;
  /** The maximum time for which a response waits for its write to be durable. */
  readonly answerTimeoutMs: number;
}

export interface TransactionShardOptions {
  readonly partition: number;
  readonly settings: TransactionShardSettings;
  readonly clock: Clock;
  readonly timers: TimerQueue;
  readonly logger: Logger;
  readonly metrics: TransactionMetrics;
  readonly markers: MarkerWriter;
  readonly markerRetries: RetryDelay;
  readonly crc32c: Crc32c;
  readonly decompress: Decompress;
  readonly rewrites: LogRewrites;
  readonly forcedAborts: ForcedAborts;
  readonly clientState: Pick<ClientState, "budgets">;
  /** Returns the size of the largest batch that the topic accepts now. */
  maxBatchBytes(): number;
  /** Returns the cluster's current transaction.version. */
  serverVersion(): TransactionVersion;
  /** Allocates a new producer id. Rejects with a Trouble. */
  allocateProducerId(): Promise<number>;
  readonly isRetired?: RuleContext["isRetired"];
}

export type ProducerAnswer = ProducerIdentity | TransactionError;

/** The minimum backoff before markers that could not be written are retried. */
const MARKER_RETRY_MS = 100;
/** The interval for polling whether a change of a transactional id is durable. */
const PENDING_RETRY_MS = 2;
/**
 * The maximum number of expired transactional ids that are deleted at a time. This bounds memory. An idle id is stored compactly in a
 * buffer, but deleting it unpacks it into an object until its tombstone is durable.
 */
const EXPIRED_AT_ONCE = 2_000;

export class TransactionShard implements LogShard {
  readonly partition: number;
  readonly #entries: TransactionalIds;
  readonly #options: TransactionShardOptions;
  readonly #log: ShardLog;
  readonly #rewrite: LogRewrite<TransactionRecord>;
  /**
   * Maps a producer id to its transactional id, for the transactional ids that the coordinator has dropped because of a gap in this log. A
   * lost WAL leaves such a gap.
   */
  readonly #forgotten = new Map<number, string>();
  #state: ShardState = "loading";
  readonly #answers: PendingAnswers;
  readonly #timeouts: TransactionTimeouts;
  readonly #held: HeldRequests;
  /** Is aborted when this partition of __transaction_state is unloaded. That cancels the marker writes in progress. */
  readonly #closing = new AbortController();

  constructor(options: TransactionShardOptions, log: ShardLog) {
    this.partition = options.partition;
    this.#options = options;
    this.#log = log;
    this.#entries = new TransactionalIds(options.clientState.budgets.transactional_ids);
    this.#timeouts = new TransactionTimeouts(options.clock);
    this.#answers = new PendingAnswers(options.timers, options.settings.answerTimeoutMs);
    this.#held = new HeldRequests(options.clock, (transactionalId) => !this.#isClosed() && this.get(transactionalId)?.isPending === true);
    this.#rewrite = new LogRewrite(options.rewrites, log, new TransactionStateRecords({ entries: this.#entries }, options));
  }

  get state(): ShardState {
    return this.#state;
  }

  get isServing(): boolean {
    return this.#log.log.isServing;
  }

  get count(): number {
    return this.#entries.size;
  }

  countInState(state: TransactionState): number {
    return this.#entries.count(state);
  }

  /** Lists the entries of the transactional ids. They must not be changed, and the iteration must end before the caller awaits anything. */
  entries(filter?: IdleIdFilter): Iterable<TransactionEntry> {
    return this.#entries.list(filter);
  }

  /** Returns the entry of a transactional id. It must not be changed, and may be a copy that does not show later changes. */
  get(transactionalId: string): TransactionEntry | undefined {
    return this.#entries.get(transactionalId);
  }

  // --- load ---

  async load(): Promise<void> {
    const { clock, logger, settings, decompress, partition } = this.#options;
    const startedMs = clock.monotonicMs();
    const count = this.#options.metrics.unreadableRecords;
    const onUnreadable = reportUnreadable({ event: "transaction.record-unreadable", partition, logger, count });
    const endOffset = await loadToEnd({
      log: this.#log,
      clock,
      bufferBytes: settings.loadBufferBytes,
      isClosed: () => this.#isClosed(),
      replay: (bytes, fromOffset) =>
        replayTransactions(bytes, fromOffset, decompress, {
          onTransaction: (id, fields) => this.#replay(id, fields),
          onGap: () => this.#forgetAll(),
          onUnreadable,
          onUnknown: (recordType) =>
            logger.warn("transaction.record-ignored", `a record of unknown type in ${TRANSACTIONS_TOPIC} is ignored`, {
              partition,
              recordType,
            }),
        }),
      onProblem: ({ isMalformed, message, offset }) =>
        logger.warn(
          isMalformed ? "transaction.load-failed" : "transaction.load-waits",
          `the transaction coordinator cannot load a partition yet: ${message}`,
          {
            partition,
            offset,
            endOffset: this.#log.log.logEndOffset,
          },
        ),
    });
    if (this.#isClosed()) return;
    this.#state = "active";
    let unfinished = 0;
    for (const entry of this.#entries.listInUse()) {
      if (entry.fields.state !== "PrepareCommit" && entry.fields.state !== "PrepareAbort") continue;
      unfinished += 1;
      void this.#finish(entry, entry.prepareComplete(clock.latestWallMs()));
    }
    this.#rewrite.onLoaded();
    if (endOffset === 0) return;
    const tookMs = Math.round(clock.monotonicMs() - startedMs);
    const message = `the transaction coordinator has loaded a partition of ${TRANSACTIONS_TOPIC}`;
    logger.info("transaction.loaded", message, { partition, transactionalIds: this.#entries.size, unfinished, endOffset, tookMs });
  }

  #isClosed(): boolean {
    return this.#state === "closed";
  }

  #replay(transactionalId: string, fields: TransactionFields | undefined): void {
    this.#entries.delete(transactionalId);
    if (fields === undefined) return;
    const entry = new TransactionEntry(transactionalId, fields);
    this.#entries.add(entry);
    this.#entries.pack(entry);
  }

  #forgetAll(): void {
    for (const { transactionalId, fields } of this.#entries.list()) this.#forgotten.set(fields.producerId, transactionalId);
    this.#entries.clear();
  }

  // --- requests ---

  /** Handles InitProducerId. Resolves with the producer id and epoch when they are durable. */
  init(request: InitRequest): Promise<ProducerAnswer> {
    return this.#hold(request, () => this.#tryInit(request));
  }

  async #tryInit(request: InitRequest): Promise<ProducerAnswer> {
    const { transactionalId, expected, enableTwoPhaseCommit, owner = UNKNOWN_OWNER } = request;
    const { budgets } = this.#options.clientState;
    const timeoutMs = enableTwoPhaseCommit ? NO_TIMEOUT_MS : request.timeoutMs;
    const serverVersion = this.#options.serverVersion();
    let created: TransactionEntry | undefined;
    const decided = await this.#decide((context) => {
      created = this.#entries.use(transactionalId);
      if (created === undefined) {
        if (!budgets.transactional_ids.admit(owner, measureIdleId(transactionalId))) return { kind: "refused", error: "too-many-ids" };
        // A new transactional id is also rejected if the memory budget for producer state is full. Its transaction markers would add
        // producer entries to partitions, and markers cannot be rejected.
        if (!budgets.producers.admit(owner, PRODUCER_ENTRY_BYTES)) return { kind: "refused", error: "too-many-producers" };
        if (context.freshProducerId === undefined) return { kind: "needs-producer-id" };
        created = new TransactionEntry(transactionalId, newTransactionFields(context.freshProducerId, timeoutMs, context.nowMs), owner);
        this.#entries.add(created);
      }
      return decideInit(created, { timeoutMs, expected, serverVersion }, context);
    });
    if (typeof decided === "string") return decided;
    if (decided.kind === "refused") return decided.error;
    const entry = created as TransactionEntry;
    if (decided.kind === "abort-first") {
      const failure = await this.#end(entry, decided.next);
      return typeof failure === "string" ? failure : "concurrent-transactions";
    }
    if (decided.kind !== "append") return "invalid-transaction-state";
    const failure = await this.#store(entry, decided.next);
    this.#entries.pack(entry);
    return failure ?? { producerId: decided.next.producerId, producerEpoch: decided.next.producerEpoch };
  }

  /** If the named transaction is ongoing, aborts it and fences its producer, as `init` does. Otherwise it changes nothing. */
  async abort(request: AbortRequest): Promise<TransactionError> {
    const serverVersion = this.#options.serverVersion();
    const [decided, entry] = await this.#decideFor(request, "invalid-transaction-state", (each, context) =>
      decideAbort(each, request, serverVersion, context),
    );
    if (typeof decided === "string") return decided;
    if (decided.kind !== "abort-first") return decided.kind === "refused" ? decided.error : "invalid-transaction-state";
    this.#noteForced(entry, "operator");
    const failure = await this.#end(entry, decided.next);
    return typeof failure === "string" ? failure : "concurrent-transactions";
  }

  /** Adds partitions to the transaction. Resolves with undefined once that is durable, or with an error. */
  addPartitions(request: AddPartitionsRequest, mayBeHeld = true): Promise<TransactionError | undefined> {
    return mayBeHeld ? this.#hold(request, () => this.#tryAdd(request)) : this.#tryAdd(request);
  }

  async #tryAdd(request: AddPartitionsRequest): Promise<TransactionError | undefined> {
    const entry = this.#entries.use(request.transactionalId);
    if (entry === undefined) return "invalid-producer-id-mapping";
    const decided = decideAdd(entry, request, { nowMs: this.#options.clock.latestWallMs(), freshProducerId: undefined });
    if (decided.kind === "refused") return decided.error;
    if (decided.kind !== "append") return undefined;
    const failure = await this.#store(entry, decided.next);
    if (failure !== "record-too-large" || decided.next.expected === undefined) return failure;
    entry.expectNothing();
    return this.#tryAdd(request);
  }

  /**
   * Verifies that partitions are in the producer's transaction. Returns one error for the whole request, or a result for each partition.
   */
  verify(request: AddPartitionsRequest): TransactionError | readonly (TransactionError | undefined)[] {
    const entry = this.#entries.get(request.transactionalId);
    return entry === undefined ? "invalid-producer-id-mapping" : verifyPartitions(entry, request);
  }

  /**
   * Handles EndTxn. Resolves when the decision to commit or abort is durable. The result is the producer id and epoch for the next
   * transaction. Both are -1 before transaction version 2.
   */
  end(request: EndRequest): Promise<ProducerAnswer> {
    // Before transaction version 2, an EndTxn does not say which transaction it means. This request may wait while the transactional id is
    // busy. If a new transaction begins during that wait, the request fails, so that it does not end the wrong one.
    const countBegun = (): number | undefined => this.get(request.transactionalId)?.beginCount;
    const begunBefore = countBegun();
    return this.#hold(request, async () =>
      request.transactionVersion === 2 || countBegun() === begunBefore ? this.#tryEnd(request) : "not-available",
    );
  }

  async #tryEnd(request: EndRequest): Promise<ProducerAnswer> {
    const isNew = request.transactionVersion === 2;
    const [decided, entry] = await this.#decideFor(request, "invalid-producer-id-mapping", (each, context) =>
      decideEnd(each, request, context),
    );
    if (typeof decided === "string") return decided;
    if (decided.kind === "refused") return decided.error;
    if (decided.kind === "done") return isNew ? identityOf(entry.fields) : NOBODY;
    if (decided.kind !== "append") return "invalid-transaction-state";
    const ended = await this.#end(entry, decided.next);
    return isNew || typeof ended === "string" ? ended : NOBODY;
  }

  /**
   * Looks up an existing transactional id, and calls `decide` to work out what a request does to it. `decide` runs again if a producer id
   * had to be allocated first. The entry is then looked up again, because the id may have been moved to the compact buffer of idle ids
   * meanwhile.
   */
  async #decideFor(
    { transactionalId }: { readonly transactionalId: string },
    unknownError: TransactionError,
    decide: (entry: TransactionEntry, context: RuleContext) => Decision,
  ) {
    let entry: TransactionEntry | undefined;
    const decided = await this.#decide((context) => {
      entry = this.#entries.use(transactionalId);
      return entry === undefined ? { kind: "refused", error: unknownError } : decide(entry, context);
    });
    // The cast is safe, because the entry is undefined only if the request was rejected.
    return [decided, entry as TransactionEntry] as const;
  }

  /**
   * Calls `decide`, which works out what a request does to a transactional id. If the result is that a new producer id is needed, it
   * allocates one and calls `decide` again.
   */
  async #decide(decide: (context: RuleContext) => Decision): Promise<Exclude<Decision, { kind: "needs-producer-id" }> | TransactionError> {
    const { clock, logger } = this.#options;
    let freshProducerId: number | undefined;
    for (;;) {
      const decided = decide({ nowMs: clock.latestWallMs(), freshProducerId, isRetired: this.#options.isRetired });
      if (decided.kind !== "needs-producer-id") return decided;
      try {
        freshProducerId = await this.#options.allocateProducerId();
      } catch (error) {
        logger.warn("producer.id-unavailable", `no producer id could be allocated: ${messageOf(error)}`);
        return "no-producer-id";
      }
      if (this.#isClosed()) return "not-coordinator";
    }
  }

  #hold<Answer>(
    { transactionalId }: { readonly transactionalId: string },
    attempt: () => Promise<Answer | TransactionError>,
  ): Promise<Answer | TransactionError> {
    return this.#held.run(transactionalId, async () => (this.#isClosed() ? "not-coordinator" : attempt()));
  }

  // --- the end of a transaction ---

  #noteForced({ transactionalId, fields: { producerEpoch, timeoutMs } }: TransactionEntry, cause: ForcedAbort["cause"]): void {
    const { forcedAborts, clock } = this.#options;
    forcedAborts.set(transactionalId, { transactionalId, cause, producerEpoch, timeoutMs, atMs: clock.monotonicMs() });
  }

  /**
   * Writes the PrepareCommit or PrepareAbort record `next`, and resolves when it is durable. The markers are then written in the
   * background.
   */
  async #end(entry: TransactionEntry, next: TransactionFields): Promise<ProducerAnswer> {
    const { promise, resolve } = this.#answers.create<ProducerAnswer>();
    const failure = this.#append(entry, next, () => {
      const complete = entry.prepareComplete(this.#options.clock.latestWallMs());
      resolve(identityOf(complete));
      void this.#finish(entry, complete);
    });
    if (failure !== undefined) resolve(failure);
    return promise;
  }

  /**
   * Writes the markers of a decided transaction, and then its CompleteCommit or CompleteAbort. It retries until a partition rejects the
   * epoch of the producer or of the coordinator. Never rejects.
   */
  async #finish(entry: TransactionEntry, complete: TransactionFields): Promise<void> {
    const { markers, markerRetries, metrics } = this.#options;
    const { producerId, producerEpoch, clientVersion, state, lastUpdateTimestampMs } = entry.fields;
    const isCommit = state === "PrepareCommit";
    const coordinatorEpoch = this.#log.log.leaderEpoch;
    const commitMs = isCommit ? lastUpdateTimestampMs : undefined;
    const marker = { producerId, producerEpoch, isCommit, coordinatorEpoch, transactionVersion: clientVersion, commitMs };
    let left: readonly TopicPartition[] = [...entry.fields.partitions.values()];
    while (left.length > 0) {
      const results = await markers.write(marker, left, this.#closing.signal);
      if (this.#isClosed()) return;
      const refused = left.findIndex((_, index) => results[index] === "stale-epoch" || results[index] === "coordinator-fenced");
      if (refused >= 0) {
        this.#reportRefusal(entry, left[refused] as TopicPartition, results[refused] as string);
        return;
      }
      const done = left.filter((_, index) => results[index] === "written" || results[index] === "gone");
      metrics.markers.add(done.length);
      entry.removePartitions(done);
      left = left.filter((_, index) => results[index] !== "written" && results[index] !== "gone");
      if (left.length === 0) break;
      await markerRetries.pause(MARKER_RETRY_MS);
      if (this.#isClosed()) return;
    }
    const failure = this.#append(entry, complete, () => {
      (isCommit ? metrics.commits : metrics.aborts).add(1);
    });
    if (failure !== undefined)
      this.#options.logger.error("transaction.not-stored", "the state of a transaction is too large for one batch; it was not written", {
        transactionalId: entry.transactionalId,
      });
  }

  /**
   * Logs that a partition has rejected a transaction marker because of its producer epoch or coordinator epoch. As in Kafka, that means
   * that a newer producer or coordinator has taken over the transactional id. This coordinator gives up, and leaves the id's state
   * unchanged until the next load.
   */
  #reportRefusal(entry: TransactionEntry, { topic, partition }: TopicPartition, why: string): void {
    const { transactionalId, fields } = entry;
    const message = `a transaction marker was rejected (${why}): a newer producer epoch or coordinator epoch has written to the partition`;
    this.#options.logger.error("transaction.marker-refused", message, { transactionalId, producerId: fields.producerId, topic, partition });
  }

  // --- after a lost WAL ---

  /**
   * Is used after a WAL was lost. Reports how a producer's transactions in one partition ended. Returns undefined if this coordinator does
   * not know the producer. Rejects with a Trouble if the request must be retried.
   */
  async review(request: ReviewRequest): Promise<ProducerReview | undefined> {
    const { producerId, isAtGap, abortsOngoing } = request;
    const [entry] = this.#entries.list({ producerIds: new Set([producerId]) });
    const transactionalId = entry?.transactionalId ?? this.#forgotten.get(producerId);
    if (transactionalId === undefined) return undefined;
    const isActive = (): boolean => {
      const fields = this.get(transactionalId)?.fields;
      return fields?.producerId === producerId && fields.partitions.has(partitionKey(request));
    };
    if (isActive() && !isAtGap) return { transactionalId, isActive: true, endings: [] };
    if (entry !== undefined && abortsOngoing && isActive()) await this.#abortAfterLoss(entry, isActive);
    const history = new TransactionHistory(request);
    await readHistories(this.#log.log, [history], this.#options.decompress);
    if (this.#isClosed() || !this.isServing)
      throw new Trouble({ code: "coordinator-closed", message: "the transaction coordinator was closed", retryable: true });
    return { transactionalId, isActive: isActive(), endings: history.endings };
  }

  /**
   * Aborts the ongoing transactions that include a partition which has lost records with a WAL. `lost` has the `partitionKey` of each such
   * partition.
   */
  abortUsing(lost: ReadonlySet<string>): void {
    for (const entry of this.#entries.listInUse()) {
      const { state, startTimestampMs, partitions } = entry.fields;
      if (state !== "Ongoing" || !partitions.keys().some((key) => lost.has(key))) continue;
      this.#abortAfterLoss(entry, () => entry.fields.startTimestampMs === startTimestampMs).catch((error) => {
        if (!(error instanceof Trouble)) throw error;
        this.#options.logger.warn(
          "transaction.in-doubt",
          `a transaction that may have lost records with a WAL cannot be aborted yet: ${error.message}`,
          { transactionalId: entry.transactionalId },
        );
      });
    }
  }

  /**
   * Aborts a transaction that may have lost records with a WAL. Resolves when it is durably no longer ongoing. Rejects with a Trouble if it
   * cannot be aborted now.
   */
  async #abortAfterLoss(entry: TransactionEntry, isAffected: () => boolean): Promise<void> {
    const isOngoing = (): boolean => entry.fields.state === "Ongoing" && isAffected();
    while (isOngoing()) {
      if (entry.isPending && !this.#isClosed()) {
        await this.#options.clock.sleep(PENDING_RETRY_MS);
        continue;
      }
      const { transactionalId } = entry;
      const { producerId, producerEpoch } = entry.fields;
      const decide = (context: RuleContext): Decision =>
        isOngoing() && !entry.isPending ? decideFence(entry, this.#options.serverVersion(), context) : { kind: "done" };
      const decided = this.#isClosed() ? "not-coordinator" : await this.#decide(decide);
      if (typeof decided !== "string" && decided.kind !== "abort-first") continue;
      if (typeof decided !== "string") this.#noteForced(entry, "lost-wal");
      const ended = typeof decided === "string" ? decided : await this.#end(entry, decided.next);
      if (typeof ended === "string")
        throw new Trouble({ code: "transaction-in-doubt", message: `its coordinator cannot abort it now (${ended})`, retryable: true });
      const message = "an ongoing transaction was aborted, because some of its records may have been lost with a WAL";
      this.#options.logger.warn("transaction.reconciled", message, { transactionalId, producerId, producerEpoch, outcome: "abort" });
    }
  }

  // --- housekeeping ---

  /**
   * Aborts the transactions that have been open for longer than their producer's timeout. It also moves idle ids to a compact buffer
   * (`idle-ids.ts`).
   */
  async abortTimedOut(): Promise<void> {
    const { logger, metrics } = this.#options;
    for (const entry of this.#entries.listInUse()) {
      // The partitions of an id's last transaction are remembered to speed up its next one. If the id has no transaction now, they are
      // dropped to save memory, because it may stay unused for days.
      if (!entry.isPending && entry.fields.state !== "Ongoing") entry.expectNothing();
      this.#entries.pack(entry);
      if (!this.#timeouts.isOver(entry)) continue;
      const decided = await this.#decide((context) =>
        this.#timeouts.isOver(entry) ? decideFence(entry, this.#options.serverVersion(), context) : { kind: "done" },
      );
      if (this.#isClosed()) return;
      if (typeof decided === "string" || decided.kind !== "abort-first") continue;
      const { transactionalId, fields } = entry;
      const { producerId, producerEpoch, timeoutMs } = fields;
      metrics.timeouts.add(1);
      logger.info("transaction.timed-out", "a transaction exceeded its timeout and is aborted", {
        transactionalId,
        producerId,
        producerEpoch,
        timeoutMs,
      });
      this.#noteForced(entry, "timeout");
      void this.#end(entry, decided.next);
    }
  }

  /** Forgets ids that nobody has used for `transactional.id.expiration.ms`. */
  expire(): void {
    const { clock, settings, metrics, logger, partition } = this.#options;
    const latestMs = clock.earliestWallMs() - settings.idExpirationMs;
    const expired = this.#entries.useExpired(latestMs, EXPIRED_AT_ONCE);
    const sizeOf = (entry: TransactionEntry): number => recordBytes(encodeTombstone(entry.transactionalId));
    for (const entries of groupBySize(expired, this.#options.maxBatchBytes() / 2, sizeOf)) {
      for (const entry of entries) entry.prepareDead();
      const records = entries.map((entry) => encodeTombstone(entry.transactionalId));
      const done = (): void => {
        for (const entry of entries) {
          if (this.get(entry.transactionalId) === entry) this.#entries.delete(entry.transactionalId);
          this.#held.wake(entry.transactionalId);
        }
        metrics.expired.add(entries.length);
        if (entries.at(-1) === expired[EXPIRED_AT_ONCE - 1] && !this.#isClosed()) this.expire();
      };
      if (this.#appendRecords(records, done) !== undefined) for (const entry of entries) entry.giveUp();
      else for (const entry of entries) entry.noteGiven();
    }
    if (expired.length > 0) {
      logger.info(
        "transaction.ids-expired",
        "transactional ids were removed because they were not used for transactional.id.expiration.ms",
        {
          partition,
          transactionalIds: expired.length,
        },
      );
    }
  }

  /** Unloads this partition of __transaction_state. Waiting and later requests get the error "not-coordinator". */
  close(): void {
    if (this.#state === "closed") return;
    this.#state = "closed";
    this.#entries.close();
    this.#log.close();
    this.#closing.abort(new Trouble({ code: "coordinator-closed", message: "the transaction coordinator was closed", retryable: true }));
    this.#answers.close();
    this.#held.wakeAll();
  }

  // --- appends ---

  /**
   * Writes `next` to the log as the transactional id's new state. Resolves with undefined once it is durable and applied to `entry`, or
   * with an error.
   */
  #store(entry: TransactionEntry, next: TransactionFields): Promise<TransactionError | undefined> {
    const { promise, resolve } = this.#answers.create<TransactionError | undefined>();
    const failure = this.#append(entry, next, () => resolve(undefined));
    if (failure !== undefined) resolve(failure);
    return promise;
  }

  /** Appends `next` to the log as the transactional id's new state. `done` runs when it is durable and has been applied to `entry`. */
  #append(entry: TransactionEntry, next: TransactionFields, done: () => void): TransactionError | undefined {
    const record = encodeTransaction(entry.transactionalId, next, this.#options.serverVersion());
    const failure = this.#appendRecords([record], () => {
      entry.complete(next);
      done();
      this.#held.wake(entry.transactionalId);
    });
    if (failure === undefined) entry.noteGiven();
    else entry.giveUp();
    this.#held.wake(entry.transactionalId);
    return failure;
  }

  #appendRecords(records: readonly TransactionRecord[], done: () => void): TransactionError | undefined {
    const { clock, crc32c, maxBatchBytes } = this.#options;
    const batch = buildTransactionBatch(records, clock.latestWallMs(), maxBatchBytes(), crc32c);
    if (batch === undefined) return "record-too-large";
    this.#log.append([batch], done);
    return undefined;
  }
}

const NOBODY: ProducerIdentity = { producerId: NO_PRODUCER_ID, producerEpoch: NO_EPOCH };

function identityOf({ producerId, producerEpoch }: TransactionFields): ProducerIdentity {
  return { producerId, producerEpoch };
}

/**
 * One producer of a benchmark run. It sends its planned records as they become due, and retries them until they are acknowledged. If the
 * cluster no longer accepts its producer id, it continues with a new id or epoch, and the records in flight count as unacknowledged.
 */
import type { BufferPool } from "../../base/buffer-pool.ts";
import type { TimerHandle } from "../../base/clock.ts";
import { codeOf, keepTrouble, type Trouble } from "../../base/trouble.ts";
import { type ProducerIdentity, requestProducerId } from "../../client/producer.ts";
import { Codec } from "../../protocol/compression.ts";
import type { BenchLoad, BenchWorld } from "../bench-options.ts";
import type { AcknowledgedBatch } from "../check/offset-ledger.ts";
import { ABORTED_SEQUENCE, type RecordValues } from "../check/record-values.ts";
import type { WriteCounts, Writer } from "../check/write-counts.ts";
import type { Measurements } from "../measure/measurements.ts";
import { BatchSender } from "./batch-sender.ts";
import type { Leaders } from "./leaders.ts";
import { findMaxBatchBytes, measureStoredBytes, type OutgoingBatch } from "./outgoing-batch.ts";
import { PatientClient } from "./patient-client.ts";
import { RecordPlan } from "./record-plan.ts";
import { Transactions } from "./transactions.ts";

/** The buffer memory of all producers together, like Java's `buffer.memory`. */
export const BUFFER_BYTES = 48 * 1024 * 1024;
/**
 * With `--rate max`, the maximum bytes of batches that wait to be sent while the leaders' requests in flight are at their limit. Queueing
 * more would only add latency.
 */
const MAX_UNSENT_BYTES = 2 * 1024 * 1024;
/** The maximum bytes of records that a producer generates in one event-loop iteration, so that responses are not kept waiting. */
const ITERATION_BYTES = 1024 * 1024;
/** The interval between transaction commits. It is the default of Kafka Streams with exactly-once processing. */
const COMMIT_INTERVAL_MS = 100;
const ABORT_EVERY = 10;
const ABORTED_RECORDS = 3;
const NEW_WRITER_PAUSE_MS = 100;
/** A producer gives up after it has used this many producer ids in a row without getting any record acknowledged. */
const MAX_FAILED_WRITERS = 100;
/** A producer that is behind its plan keeps writing overdue records for this long after the planned end of the run. */
const LATE_MS = 2_000;
/** After these errors, a producer can continue under a new id or epoch. */
const PRODUCER_STATE_ERRORS: ReadonlySet<string> = new Set([
  "out-of-order-sequence-number",
  "unknown-producer-id",
  "invalid-producer-epoch",
  "producer-fenced",
  "invalid-producer-id-mapping",
  "invalid-txn-state",
  "transaction-abortable",
  "unknown-server-error",
]);

export interface LoadProducerOptions {
  readonly load: BenchLoad;
  readonly codecs: BenchWorld["codecs"];
  readonly leaders: Leaders;
  readonly writes: WriteCounts;
  readonly values: RecordValues;
  readonly measurements: Measurements;
  readonly pool: BufferPool;
  /** Aborts when the run ends. The producer then stops retrying and waiting. */
  readonly signal: AbortSignal;
  /** Returns whether the producers are too far ahead of the consumer groups. With `--rate max` they then wait. */
  isAhead(): boolean;
}

type StoredBatch = AcknowledgedBatch & Pick<OutgoingBatch, "plannedMs">;

/** The state of one producer id. */
interface Session {
  readonly identity: ProducerIdentity;
  readonly writer: Writer;
  readonly sender: BatchSender;
  /** The stored batches of the open transaction. */
  readonly uncommitted: StoredBatch[];
  failure: Trouble | undefined;
}

export class LoadProducer {
  readonly plan: RecordPlan;
  readonly #options: LoadProducerOptions;
  readonly #client: PatientClient;
  readonly #transactions: Transactions | undefined;
  readonly #maxBatchBytes: number;
  /** The bytes written since the producer last switched to another partition. */
  #stickyBytes = 0;
  #session: Session | undefined;
  #failedWriters = 0;
  #wake: (() => void) | undefined;
  #timer: TimerHandle | undefined;

  constructor(options: LoadProducerOptions, number: number, transactionalId: string | undefined) {
    this.#options = options;
    this.#maxBatchBytes = findMaxBatchBytes(options.load);
    this.plan = new RecordPlan(options.load, number);
    this.#client = new PatientClient(options.leaders, options.signal, (trouble) => options.measurements.noteError(trouble));
    this.#transactions = transactionalId === undefined ? undefined : new Transactions(transactionalId);
    options.signal.addEventListener("abort", () => this.#session?.sender.close(), { once: true });
  }

  /** Gets a producer id. Rejects with a Trouble. */
  async prepare(): Promise<void> {
    this.#session = await this.#openSession();
  }

  /** Returns whether all leaders are connected. */
  connect(): boolean {
    return this.#session!.sender.connect();
  }

  /**
   * Produces the records. Resolves when all planned records are sent and no request is in flight, or when the run's signal aborts. Rejects
   * with a Trouble if the producer cannot continue.
   */
  async run(): Promise<void> {
    const { signal, measurements, leaders, writes } = this.#options;
    let lastTrouble: Trouble | undefined;
    while (!signal.aborted) {
      try {
        this.#session ??= await this.#openSession();
        if (this.#transactions === undefined) await this.#produce(this.#session);
        else if (!(await this.#transact(this.#session, this.#transactions))) {
          this.#closeSession();
          continue;
        }
        break;
      } catch (error) {
        const trouble = keepTrouble(error);
        if (signal.aborted) return;
        if (!PRODUCER_STATE_ERRORS.has(trouble.code) || ++this.#failedWriters >= MAX_FAILED_WRITERS) throw trouble;
        lastTrouble = trouble;
        measurements.noteError(trouble);
        this.noteWaits();
        this.#closeSession();
        await leaders.options.clock.sleep(NEW_WRITER_PAUSE_MS);
      }
    }
    if (lastTrouble !== undefined && writes.acknowledgedCount === 0) throw lastTrouble;
  }

  tick(): void {
    this.#session?.sender.tick();
    this.wake();
  }

  wake(): void {
    this.#timer?.cancel();
    this.#wake?.();
    this.#timer = this.#wake = undefined;
  }

  /** The planned time of the oldest record that is not acknowledged, or infinity. */
  findOldestMs(): number {
    const nextMs = this.plan.getNextMs(this.#options.measurements.nowMs);
    return this.#listWaiting().reduce((oldestMs, { plannedMs }) => Math.min(oldestMs, plannedMs[0]!), nextMs);
  }

  /**
   * Records how long the unacknowledged records have waited so far. Call it when they are given up. They will never be acknowledged, but
   * their wait must still count as a stall.
   */
  noteWaits(): void {
    const { measurements } = this.#options;
    for (const { partition, plannedMs } of this.#listWaiting())
      measurements.noteWait("acknowledgementMs", partition, plannedMs[0]!, measurements.nowMs);
  }

  #listWaiting(): Pick<OutgoingBatch, "partition" | "plannedMs">[] {
    return this.#session === undefined ? [] : [...this.#session.uncommitted, ...this.#session.sender.listWaiting()];
  }

  async #openSession(): Promise<Session> {
    const { load, codecs, leaders, writes, values, measurements, pool } = this.#options;
    const transactions = this.#transactions;
    const identity = await this.#client.call((client) => transactions?.init(client) ?? requestProducerId(client));
    const writer = writes.addWriter();
    const isTransactional = transactions !== undefined;
    const limits = { codec: Codec[load.compression], maxBytes: this.#maxBatchBytes };
    const sender = new BatchSender({
      format: { ...identity, ...limits, writerId: writer.id, isTransactional, values, codecs, pool },
      leaders,
      transactionalId: transactions?.id ?? null,
      lingerMs: load.lingerMs ?? 0,
      onStored: ({ partition, firstSequence, plannedMs, timestampMs }, baseOffset) => {
        if (firstSequence === ABORTED_SEQUENCE) return;
        const count = plannedMs.length;
        const stored = { partition, firstSequence, count, baseOffset, timestampMs, bytes: measureStoredBytes(load, count), plannedMs };
        if (isTransactional) session.uncommitted.push(stored);
        else this.#acknowledge(writer, stored);
      },
      onProgress: () => this.wake(),
      onError: (trouble) => measurements.noteError(trouble),
      onFailure: (trouble) => {
        session.failure = trouble;
        this.wake();
      },
    });
    const session: Session = { identity, writer, sender, uncommitted: [], failure: undefined };
    return session;
  }

  #closeSession(): void {
    this.#session?.sender.close();
    this.#session = undefined;
  }

  #acknowledge(writer: Writer, batch: StoredBatch): void {
    this.#failedWriters = 0;
    this.#options.writes.noteAcknowledged(writer, batch);
    this.#options.measurements.noteAcknowledged(batch.partition, batch.plannedMs);
  }

  async #produce(session: Session): Promise<void> {
    while (!this.#isOver()) {
      const isMore = this.#writeDue(session, ITERATION_BYTES);
      session.sender.mayLinger = this.#hasMemory(session);
      session.sender.send();
      await this.#wait(session, isMore ? 0 : this.#findPauseMs());
    }
    await this.#flush(session);
  }

  /**
   * Produces in transactions, each with all records that are due. After every tenth one, a further transaction with a few records is
   * aborted on purpose. Returns true when the load has ended, and false if the producer needs a new epoch to continue.
   */
  async #transact(session: Session, transactions: Transactions): Promise<boolean> {
    const { measurements, writes } = this.#options;
    const { writer, sender, uncommitted } = session;
    for (let count = 0; !this.#isOver();) {
      const startMs = measurements.nowMs;
      sender.hold();
      this.#writeDue(session, Number.POSITIVE_INFINITY);
      if (!sender.isEmpty) {
        await this.#store(session, transactions);
        writer.readable.set(writer.written);
        const isCommitSettled = await this.#end(session, transactions, true);
        for (const batch of uncommitted.splice(0)) this.#acknowledge(writer, batch);
        if (!isCommitSettled) return false;
        if (count++ % ABORT_EVERY === 0) {
          sender.hold();
          for (let record = 0; record < ABORTED_RECORDS; record++)
            sender.add(count % writes.partitions, undefined, ABORTED_SEQUENCE, measurements.nowMs);
          await this.#store(session, transactions);
          const isAbortSettled = await this.#end(session, transactions, false);
          writes.abortedCount += ABORTED_RECORDS;
          if (!isAbortSettled) return false;
        }
      }
      const nextMs = this.#options.load.rate === "max" && !this.#options.isAhead() ? 0 : startMs + COMMIT_INTERVAL_MS;
      while (measurements.nowMs < nextMs && !this.#isOver()) await this.#wait(session, nextMs - measurements.nowMs);
    }
    return true;
  }

  /**
   * Commits or aborts the transaction. Returns false if an attempt got no response. That EndTxn request can still arrive, and would end the
   * next transaction of this producer epoch (KIP-890).
   */
  async #end({ identity }: Session, transactions: Transactions, committed: boolean): Promise<boolean> {
    let isSettled = true;
    await this.#client.call((client) =>
      transactions.end(client, identity, committed).catch((error: unknown) => {
        if (codeOf(error) === "broker-unreachable") isSettled = false;
        throw error;
      }),
    );
    return isSettled;
  }

  async #store(session: Session, transactions: Transactions): Promise<void> {
    const partitions = session.sender.listWaiting().map(({ partition }) => partition);
    await this.#client.call((client) => transactions.addPartitions(client, session.identity, this.#options.leaders.topic, partitions));
    session.sender.release();
    await this.#flush(session);
  }

  async #flush(session: Session): Promise<void> {
    session.sender.mayLinger = false;
    session.sender.send();
    while (!session.sender.isEmpty) await this.#wait(session, undefined);
  }

  #isOver(): boolean {
    const { nowMs } = this.#options.measurements;
    return this.plan.getNextMs(nowMs) === Number.POSITIVE_INFINITY || nowMs >= this.plan.endMs + LATE_MS;
  }

  /** Returns how long to sleep until the next record is due. Returns undefined if a record is already due but has to wait for room. */
  #findPauseMs(): number | undefined {
    const { nowMs } = this.#options.measurements;
    const pauseMs = Math.min(this.plan.getNextMs(nowMs), this.plan.endMs) - nowMs;
    return pauseMs > 0 ? pauseMs : this.#hasRoom(this.#session!) ? 0 : undefined;
  }

  #hasRoom(session: Session): boolean {
    return this.#hasMemory(session) && (this.#options.load.rate !== "max" || !this.#options.isAhead());
  }

  #hasMemory({ sender }: Session): boolean {
    const { load } = this.#options;
    if (sender.memoryBytes >= BUFFER_BYTES / load.producers) return false;
    return load.rate !== "max" || load.transactions || sender.unsentBytes < Math.max(MAX_UNSENT_BYTES, 2 * this.#maxBatchBytes);
  }

  /**
   * Generates the records that are due, and adds them to batches. Returns whether it stopped because it reached `maxBytes`. Records without
   * a key go to the same partition until the event-loop iteration ends or the batch is full. With `batch.size` or `linger.ms`, the
   * partition changes only after a full batch's worth of bytes, as in Java's producer (KIP-794).
   */
  #writeDue(session: Session, maxBytes: number): boolean {
    const { measurements, values, load } = this.#options;
    const { writer, sender } = session;
    const [{ plan }, { nowMs }] = [this, measurements];
    const isSticky = load.batchBytes !== undefined || load.lingerMs !== undefined;
    let [bytes, isBatchOpen] = [0, false];
    for (let plannedMs = plan.getNextMs(nowMs); plannedMs <= nowMs && bytes < maxBytes && this.#hasRoom(session);) {
      const key = plan.take();
      const partition = key?.partition ?? plan.partition;
      const sequence = writer.written[partition]!++;
      if (!load.transactions) writer.readable[partition] = sequence + 1;
      isBatchOpen = sender.add(partition, key?.bytes, sequence, plannedMs);
      this.#stickyBytes += values.sizeBytes;
      if (!isBatchOpen || (isSticky && this.#stickyBytes >= this.#maxBatchBytes)) {
        plan.nextPartition();
        this.#stickyBytes = 0;
      }
      bytes += values.sizeBytes;
      plannedMs = plan.getNextMs(nowMs);
    }
    if (isBatchOpen && !isSticky && load.rate !== "max") plan.nextPartition();
    return bytes >= maxBytes;
  }

  /**
   * Waits until a Produce response arrives or the run's periodic timer fires, and at most for `pauseMs`. Rejects if the producer cannot
   * continue with its current producer id.
   */
  async #wait(session: Session, pauseMs: number | undefined): Promise<void> {
    const { leaders, signal } = this.#options;
    const { promise, resolve } = Promise.withResolvers<void>();
    if (pauseMs === 0) leaders.options.clock.defer(resolve);
    else {
      this.#wake = resolve;
      if (pauseMs !== undefined) this.#timer = leaders.options.clock.schedule(pauseMs, () => this.wake());
    }
    await promise;
    if (session.failure !== undefined) throw session.failure;
    signal.throwIfAborted();
  }
}

/**
 * A producer that carries on after a loss, as Java's does: it asks for a new epoch or producer id when a batch is refused. With
 * transactions it speaks either generation of the protocol, and commits the number of each transaction as the offset of a group.
 */
import { addOffsetsToTxnApi, newAddOffsetsToTxnRequest } from "../../../../src/protocol/messages/add-offsets-to-txn.ts";
import { endTxnApi, newEndTxnRequest } from "../../../../src/protocol/messages/end-txn.ts";
import { initProducerIdApi, newInitProducerIdRequest } from "../../../../src/protocol/messages/init-producer-id.ts";
import { type TxnOffsetCommitResponse, txnOffsetCommitApi } from "../../../../src/protocol/messages/txn-offset-commit.ts";
import type { RecoveryLog, RecoveryModel, SentRecord, Write } from "../../checkers/recovery-model.ts";
import { encodeChangelogBatch } from "../changelogs/changelog-batch.ts";
import type { ClientPlace } from "../sim-clients.ts";
import { TxnChannel } from "../transactions/txn-channel.ts";
import { sendBatches, type UnsentBatch } from "../transactions/txn-produce.ts";
import { addPartitions, findCoordinators, GROUP, offsetCommitRequest, type ProducerName } from "../transactions/txn-requests.ts";

const COMMIT_PERCENT = 60;
const GENERATION_2_PERCENT = 60;
const WITH_OFFSET_PERCENT = 30;
/** Of 100 transactions, so many stay open for a while. An upload then separates their records from their markers. */
const SLOW_PERCENT = 30;
const LARGEST_PAUSE_MS = 2_000;
/** Of 100 transactions, so many are the last of their transactional id. No later marker then ends what a loss has left open. */
const LAST_PERCENT = 4;
export const LONGEST_TIMEOUT_MS = 60_000;
const TIMEOUTS_MS = [8_000, LONGEST_TIMEOUT_MS];
/** A key is written a few times and then never again, so that a lost value stays lost. */
const RECORDS_PER_KEY = 16;
const LIVE_KEYS = 4;
const LARGEST_VALUE_BYTES = 200;
/** OUT_OF_ORDER_SEQUENCE_NUMBER and UNKNOWN_PRODUCER_ID. */
const AFTER_LOSS: ReadonlySet<number> = new Set([45, 59]);
/** Also INVALID_PRODUCER_EPOCH, INVALID_TXN_STATE, INVALID_PRODUCER_ID_MAPPING, PRODUCER_FENCED and TRANSACTION_ABORTABLE. */
const AFTER_ABORT: ReadonlySet<number> = new Set([...AFTER_LOSS, 47, 48, 49, 90, 120]);

class Refused extends Error {}

interface Batch extends UnsentBatch<RecoveryLog> {
  readonly records: readonly SentRecord[];
}

export interface WriterOptions {
  readonly place: ClientPlace;
  readonly model: RecoveryModel;
  /** The beginning of its transactional ids, and the partition for which it commits offsets. Default: no transactions. */
  readonly transactions?: { readonly name: string; readonly input: RecoveryLog };
}

export class RecoveryWriter {
  /** The logs of the write that is under way. */
  readonly busyLogs = new Set<RecoveryLog>();
  /** The newest transaction that has committed an offset. */
  lastWithOffset: Write | undefined;
  readonly #options: WriterOptions;
  readonly #channel: TxnChannel;
  /** The next sequence number in each log, and how many gaps the log had at the first one. */
  readonly #sequences = new Map<RecoveryLog, { next: number; readonly gapCount: number }>();
  #transactionalId: string | null = null;
  #idCount = 0;
  #generation: 1 | 2 = 2;
  #producerId = -1;
  #producerEpoch = -1;
  #isStopping = false;

  constructor(options: WriterOptions) {
    this.#options = options;
    this.#channel = new TxnChannel(options.place);
  }

  stop(): void {
    this.#isStopping = true;
  }

  async run(): Promise<void> {
    const { place, model } = this.#options;
    await this.#beginAnew();
    while (!this.#isStopping) {
      const write = model.beginWrite(this.#transactionalId, this.#producerId);
      const { losses } = this.#channel;
      let needsEpoch = false;
      try {
        if (write.transactionalId === null) await this.#send([this.#makeBatch(write)], write);
        else await this.#transact(write);
        // In generation 1 the next transaction has the same epoch, so a request that arrives late would count in it.
        needsEpoch = this.#generation === 1 && this.#channel.losses > losses;
      } catch (error) {
        if (!(error instanceof Refused)) throw error;
        needsEpoch = true;
      }
      this.busyLogs.clear();
      if (write.transactionalId !== null && place.process.random.chance(needsEpoch ? 30 : LAST_PERCENT)) await this.#beginAnew();
      else if (needsEpoch) await this.#initialize();
    }
    this.#channel.close();
  }

  async #beginAnew(): Promise<void> {
    const { place, transactions } = this.#options;
    if (transactions !== undefined) {
      this.#transactionalId = `${transactions.name}-${++this.#idCount}`;
      this.#generation = place.process.random.chance(GENERATION_2_PERCENT) ? 2 : 1;
      await findCoordinators(this.#channel, this.#transactionalId);
    }
    await this.#initialize();
  }

  async #initialize(): Promise<void> {
    const transactionalId = this.#transactionalId;
    const transactionTimeoutMs = this.#options.place.process.random.pick(TIMEOUTS_MS);
    const request = newInitProducerIdRequest({ transactionalId, transactionTimeoutMs, producerId: -1n, producerEpoch: -1 });
    const target = transactionalId === null ? undefined : { transactionalId };
    for (;;) {
      const { answer } = await this.#channel.ask(target, "init-producer-id", initProducerIdApi, 4, request, ({ errorCode }) => [errorCode]);
      if (answer.errorCode === 0) return this.#takeIdentity(answer);
      await this.#channel.turnAway();
    }
  }

  #takeIdentity({ producerId, producerEpoch }: { readonly producerId: bigint; readonly producerEpoch: number }): void {
    this.#producerId = Number(producerId);
    this.#producerEpoch = producerEpoch;
    this.#sequences.clear();
  }

  async #transact(write: Write): Promise<void> {
    const { process, history } = this.#options.place;
    const { random, clock } = process;
    const name = { transactionalId: write.transactionalId!, producerId: this.#producerId, producerEpoch: this.#producerEpoch };
    write.sharesEpoch = this.#generation === 1;
    const batches = Array.from({ length: 1 + random.nextInt(3) }, () => this.#makeBatch(write));
    if (this.#generation === 1)
      for (const code of await addPartitions(this.#channel, name, [...this.busyLogs])) this.#expectSuccess("AddPartitionsToTxn", code);
    await this.#send(batches, write);
    const hasOffset = random.chance(WITH_OFFSET_PERCENT);
    if (hasOffset) await this.#commitOffset(name, write);
    if (random.chance(SLOW_PERCENT)) await clock.sleep(random.nextFloat() * LARGEST_PAUSE_MS);
    const committed = random.chance(COMMIT_PERCENT);
    if (committed) write.commitSentMs = history.nowMs;
    const request = newEndTxnRequest({ ...name, producerId: BigInt(name.producerId), committed });
    const version = this.#generation === 1 ? 3 : 5;
    const { answer, isRepeated } = await this.#channel.ask(name, "end-txn", endTxnApi, version, request, ({ errorCode }) => [errorCode]);
    if (answer.errorCode !== 0 && !isRepeated) write.commitSentMs = undefined;
    this.#expectSuccess("EndTxn", answer.errorCode);
    history.done(committed ? "transaction committed" : "transaction aborted");
    write.isCommitted ||= committed;
    if (committed && hasOffset) this.lastWithOffset = write;
    if (this.#generation === 2) this.#takeIdentity(answer);
  }

  async #commitOffset(name: ProducerName, write: Write): Promise<void> {
    if (this.#generation === 1) {
      const request = newAddOffsetsToTxnRequest({ ...name, producerId: BigInt(name.producerId), groupId: GROUP });
      const { answer } = await this.#channel.ask(name, "add-offsets", addOffsetsToTxnApi, 3, request, ({ errorCode }) => [errorCode]);
      this.#expectSuccess("AddOffsetsToTxn", answer.errorCode);
    }
    const request = offsetCommitRequest(name, this.#options.transactions!, write.number);
    const codesOf = ({ topics }: TxnOffsetCommitResponse): number[] =>
      topics.flatMap(({ partitions }) => partitions.map(({ errorCode }) => errorCode));
    const version = this.#generation === 1 ? 4 : 5;
    const { answer } = await this.#channel.ask({ groupId: GROUP }, "txn-offset-commit", txnOffsetCommitApi, version, request, codesOf);
    for (const code of codesOf(answer)) this.#expectSuccess("TxnOffsetCommit", code);
  }

  #makeBatch(write: Write): Batch {
    const { place, model } = this.#options;
    const { random, clock } = place.process;
    const log = random.pick(model.logs);
    this.busyLogs.add(log);
    const pickKey = (): number => Math.floor(model.recordCount / RECORDS_PER_KEY) + random.nextInt(LIVE_KEYS);
    const records = Array.from({ length: 1 + random.nextInt(2) }, () => model.send(log, write, pickKey()));
    const sequence = this.#sequences.get(log) ?? { next: 0, gapCount: model.getGaps(log.name).length };
    const timestampMs = clock.wallMs();
    const producer = { producerId: this.#producerId, producerEpoch: this.#producerEpoch, baseSequence: sequence.next };
    sequence.next += records.length;
    this.#sequences.set(log, sequence);
    const contents = records.map(({ id, key }) => ({ id, key, timestampMs, valueBytes: random.nextInt(LARGEST_VALUE_BYTES) }));
    const bytes = encodeChangelogBatch(contents, { ...producer, timestampMs, isTransactional: write.transactionalId !== null }, false);
    return { log, records, firstIndex: 0, count: records.length, bytes };
  }

  async #send(batches: readonly Batch[], write: Write): Promise<void> {
    const { place, model } = this.#options;
    const { transactionalId } = write;
    await sendBatches<RecoveryLog>({
      place,
      channel: this.#channel,
      transactionalId,
      version: this.#generation === 1 ? 11 : 12,
      batches,
      pace: () => place.pace.next(),
      isNewest: () => true,
      settle: (batch, code, baseOffset) => {
        const { log, records } = batch as Batch;
        const hasLostBatches = model.getGaps(log.name).length > (this.#sequences.get(log)?.gapCount ?? 0);
        if (AFTER_LOSS.has(code) && hasLostBatches) throw new Refused();
        this.#expectSuccess(`Produce to ${log.name}`, code);
        write.isAcknowledged = true;
        write.isCommitted ||= transactionalId === null;
        if (baseOffset >= 0) for (const [index, record] of records.entries()) log.place(record, baseOffset + index, "was acknowledged at");
      },
    });
  }

  /** Any transaction can time out during an outage. */
  #expectSuccess(request: string, code: number): void {
    if (code === 0) return;
    if (this.#transactionalId === null || !AFTER_ABORT.has(code))
      this.#options.place.history.find("unexpected-error", `${request} of producer id ${this.#producerId} was answered with error ${code}`);
    throw new Refused();
  }
}

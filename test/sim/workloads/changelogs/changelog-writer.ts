/** Writes keyed records and tombstones to a compacted topic: batch by batch, or several of them in a transaction, which is committed or aborted. */
import { endTxnApi, newEndTxnRequest } from "../../../../src/protocol/messages/end-txn.ts";
import { initProducerIdApi, newInitProducerIdRequest } from "../../../../src/protocol/messages/init-producer-id.ts";
import { type ChangelogLog, type ChangelogModel, ChangelogWrite, OLDEST_MS } from "../../checkers/changelog-model.ts";
import type { ClientPlace } from "../sim-clients.ts";
import { TxnChannel } from "../transactions/txn-channel.ts";
import { sendBatches, type UnsentBatch } from "../transactions/txn-produce.ts";
import { findCoordinators } from "../transactions/txn-requests.ts";
import { encodeChangelogBatch } from "./changelog-batch.ts";

const KEYS = 24;
const TOMBSTONE_PERCENT = 25;
const COMMIT_PERCENT = 70;
const COMPRESSED_PERCENT = 40;
const LARGEST_VALUE_BYTES = 900;
/** No transaction ends by itself. */
const TIMEOUT_MS = 900_000;
const PRODUCE_VERSION = 12;
const OUT_OF_ORDER_SEQUENCE = 45;
const UNKNOWN_PRODUCER_ID = 59;

/** The broker has refused something: what became of it is not known, and the producer starts over. */
class Refused extends Error {}

interface ChangelogBatchToSend extends UnsentBatch<ChangelogLog> {
  readonly write: ChangelogWrite;
}

export class ChangelogWriter {
  private readonly place: ClientPlace;
  private readonly model: ChangelogModel;
  private readonly channel: TxnChannel;
  /** null: without transactions. */
  private readonly transactionalId: string | null;
  private readonly sequences = new Map<ChangelogLog, number>();
  private readonly largestValueBytes: number;
  private producerId = -1;
  private producerEpoch = -1;
  private isStopping = false;

  constructor(place: ClientPlace, model: ChangelogModel, transactionalId: string | null, largestValueBytes = LARGEST_VALUE_BYTES) {
    this.largestValueBytes = largestValueBytes;
    this.place = place;
    this.model = model;
    this.transactionalId = transactionalId;
    this.channel = new TxnChannel(place);
  }

  pickKey = (_log: ChangelogLog): number => this.place.process.random.nextInt(KEYS);

  stop(): void {
    this.isStopping = true;
  }

  /** Ends when nothing is open. */
  async run(): Promise<void> {
    if (this.transactionalId !== null) await findCoordinators(this.channel, this.transactionalId);
    await this.initialise();
    while (!this.isStopping) {
      await this.place.pace.next();
      const write = new ChangelogWrite(this.transactionalId);
      try {
        if (this.transactionalId === null) await this.send([this.makeBatch(write)]);
        else await this.transact(write);
      } catch (error) {
        if (!(error instanceof Refused)) throw error;
        // Ends what is open.
        await this.initialise();
        if (write.outcome === "open") this.model.settle(write, this.transactionalId === null ? "unknown" : "aborted");
      }
    }
    this.channel.close();
  }

  private async initialise(): Promise<void> {
    const { transactionalId } = this;
    const request = newInitProducerIdRequest({ transactionalId, transactionTimeoutMs: TIMEOUT_MS, producerId: -1n, producerEpoch: -1 });
    const target = transactionalId === null ? undefined : { transactionalId };
    for (;;) {
      const { answer } = await this.channel.ask(target, "init-producer-id", initProducerIdApi, 4, request, ({ errorCode }) => [errorCode]);
      if (answer.errorCode === 0) return this.take(answer);
      await this.channel.turnAway();
    }
  }

  private take({ producerId, producerEpoch }: { readonly producerId: bigint; readonly producerEpoch: number }): void {
    this.producerId = Number(producerId);
    this.producerEpoch = producerEpoch;
    this.sequences.clear();
  }

  private async transact(write: ChangelogWrite): Promise<void> {
    const { random } = this.place.process;
    const count = 1 + random.nextInt(3);
    await this.send(Array.from({ length: count }, () => this.makeBatch(write)));
    const committed = random.chance(COMMIT_PERCENT);
    const transactionalId = this.transactionalId!;
    const name = { transactionalId, producerId: BigInt(this.producerId), producerEpoch: this.producerEpoch };
    const request = newEndTxnRequest({ ...name, committed });
    const { answer } = await this.channel.ask({ transactionalId }, "end-txn", endTxnApi, 5, request, ({ errorCode }) => [errorCode]);
    if (answer.errorCode !== 0) {
      if (committed) this.model.settle(write, "unknown");
      throw new Refused(`EndTxn: ${answer.errorCode}`);
    }
    this.model.settle(write, committed ? "committed" : "aborted");
    this.take(answer);
  }

  private makeBatch(write: ChangelogWrite): ChangelogBatchToSend {
    const { random, clock } = this.place.process;
    const log = random.pick(this.model.openLogs);
    const nowMs = clock.wallMs();
    const records = Array.from({ length: 1 + random.nextInt(4) }, () =>
      this.model.send(log, write, {
        key: this.pickKey(log),
        timestampMs: nowMs - random.nextInt(OLDEST_MS),
        valueBytes: random.chance(TOMBSTONE_PERCENT) ? -1 : random.nextInt(this.largestValueBytes),
      }),
    );
    const count = records.length;
    const baseSequence = this.sequences.get(log) ?? 0;
    this.sequences.set(log, baseSequence + count);
    const { producerId, producerEpoch } = this;
    const isTransactional = this.transactionalId !== null;
    const identity = { producerId, producerEpoch, baseSequence, timestampMs: records[0]!.timestampMs, isTransactional };
    const bytes = encodeChangelogBatch(records, identity, random.chance(COMPRESSED_PERCENT));
    return { log, write, firstIndex: write.records.length - count, count, bytes };
  }

  private async send(batches: readonly ChangelogBatchToSend[]): Promise<void> {
    const { place, channel, transactionalId } = this;
    await sendBatches<ChangelogLog>({
      place,
      channel,
      transactionalId,
      version: PRODUCE_VERSION,
      batches,
      pace: () => place.pace.next(),
      isNewest: () => true,
      settle: (batch, code, baseOffset) => {
        if (code === OUT_OF_ORDER_SEQUENCE || code === UNKNOWN_PRODUCER_ID)
          batch.log.find("unexpected-error", `a batch that follows an acknowledged one was answered with error ${code}`);
        if (code !== 0) throw new Refused(`Produce: ${code}`);
        const { write } = batch as ChangelogBatchToSend;
        const records = write.records.slice(batch.firstIndex, batch.firstIndex + batch.count);
        if (baseOffset >= 0) for (const [at, record] of records.entries()) batch.log.place(record, baseOffset + at, "was acknowledged at");
        if (transactionalId === null) this.model.settle(write, baseOffset >= 0 ? "committed" : "unknown");
      },
    });
  }
}

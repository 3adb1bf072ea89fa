/** Topics with Iceberg tables. Writers send keyed records and tombstones, with and without transactions. In the end a consumer reads them all. */
import { type FetchResponse, fetchApi } from "../../../../src/protocol/messages/fetch.ts";
import { ChangelogLog, ChangelogModel, ChangelogTopic } from "../../checkers/changelog-model.ts";
import { IcebergModel, type IcebergTopic, KEYS_PER_PARTITION } from "../../checkers/iceberg-model.ts";
import { IcebergStrikes, type IcebergStrikesPlan } from "../../faults/iceberg-strikes.ts";
import { decodeChangelogBatches, type ReadChangelogRecord } from "../changelogs/changelog-batch.ts";
import { ChangelogWriter } from "../changelogs/changelog-writer.ts";
import { type ClientPlace, createSimTopic } from "../sim-clients.ts";
import { TxnChannel } from "../transactions/txn-channel.ts";
import { abortedFilter, FETCH_VERSION, fetchRequest } from "../transactions/txn-requests.ts";
import type { Workload, WorkloadContext } from "../workload.ts";

export interface IcebergPlan {
  readonly topics: readonly IcebergTopic[];
  readonly partitions: number;
  readonly intervalMs: number;
  readonly strikes: IcebergStrikesPlan;
  /** Of a round of `soak.ts --tables`, so many seeds run this. */
  readonly soakShare: number;
}

/** Of three writers, two use transactions. */
const WRITERS = 3;
const VALUE_BYTES = 60;
/** The first partition has so few keys that most commits need a rewrite, and the last so many that small files pile up. */
const KEY_COUNTS = [6, 40, 900];
const COMPACTED = { "cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0", "segment.ms": "300", "delete.retention.ms": "5000" };
/** After the faults, for transactions to end and the tables to have everything. */
const CATCH_UP_MS = 90_000;

export class SimIceberg implements Workload {
  readonly #context: WorkloadContext;
  readonly #plan: IcebergPlan;
  readonly #sent: ChangelogModel;
  readonly #tables: IcebergModel[] = [];
  readonly #writers: ChangelogWriter[] = [];

  constructor(context: WorkloadContext, plan: IcebergPlan) {
    this.#context = context;
    this.#plan = plan;
    this.#sent = new ChangelogModel(context.history);
  }

  async prepare(driver: ClientPlace): Promise<void> {
    const { topics, partitions, intervalMs } = this.#plan;
    for (const topic of topics) {
      this.#tables.push(new IcebergModel(topic, this.#context.history, this.#context.getBucket()));
      const table = { "weir.table": topic.mode, "weir.table.interval.ms": String(intervalMs), "weir.table.history.ms": "0" };
      await createSimTopic(driver, topic.name, partitions, { ...table, ...(topic.isCompacted ? COMPACTED : {}) });
      const written = new ChangelogTopic(topic.name, topic.isCompacted ? "compact" : "delete", -1);
      for (let partition = 0; partition < partitions; partition++) written.logs.push(new ChangelogLog(written, partition, this.#sent));
      this.#sent.topics.push(written);
    }
  }

  start(): void {
    new IcebergStrikes(this.#context, this.#plan.strikes);
    for (let index = 0; index < WRITERS; index++) {
      const name = `lake-writer-${index}`;
      const place = this.#context.lasting(name);
      const writer = new ChangelogWriter(place, this.#sent, index === 0 ? null : name, VALUE_BYTES);
      writer.pickKey = ({ partition }) =>
        partition * KEYS_PER_PARTITION + place.process.random.nextInt(KEY_COUNTS[partition % KEY_COUNTS.length]!);
      this.#writers.push(writer);
      this.#context.begin(name, writer.run());
    }
  }

  stop(): void {
    for (const writer of this.#writers) writer.stop();
  }

  /** Before the restart, because a committer that hangs would be replaced by it. */
  checkBeforeRestart(driver: ClientPlace): Promise<void> {
    return this.#check(driver);
  }

  checkAfterRestart(driver: ClientPlace): Promise<void> {
    return this.#check(driver);
  }

  async #check(driver: ClientPlace): Promise<void> {
    const { history, process } = driver;
    const channel = new TxnChannel(driver);
    for (const [index, table] of this.#tables.entries()) {
      const records: ReadChangelogRecord[] = [];
      const endMs = history.nowMs + CATCH_UP_MS;
      for (const log of this.#sent.topics[index]!.logs) {
        const end = await readCommitted(channel, log, records, () => history.nowMs > endMs);
        while (table.getOffset(log.partition) < end && history.nowMs <= endMs) await process.clock.sleep(250);
        const offset = table.getOffset(log.partition);
        if (offset < end) return log.find("stuck", `the table is at offset ${offset} of ${end}, ${CATCH_UP_MS} ms after the faults`);
      }
      table.compare(records);
    }
    channel.close();
  }
}

/** Adds the committed records of the log to `records`, and returns its end. */
async function readCommitted(
  channel: TxnChannel,
  log: ChangelogLog,
  records: ReadChangelogRecord[],
  isLate: () => boolean,
): Promise<number> {
  const codesOf = ({ errorCode, responses }: FetchResponse) => [
    errorCode,
    ...responses.flatMap(({ partitions }) => partitions[0]!.errorCode),
  ];
  for (let position = 0; ;) {
    const request = fetchRequest({ positions: new Map([[log, position]]), isCommitted: true, maxBytes: 131_072, maxWaitMs: 200 });
    const { answer, isCurrent } = await channel.ask(log, "poll", fetchApi, FETCH_VERSION, request, codesOf);
    const part = answer.responses[0]?.partitions[0];
    if (part === undefined || part.errorCode !== 0 || isLate()) {
      log.find("stuck", `the consumer does not get past offset ${position}, with error ${part?.errorCode ?? answer.errorCode}`);
      return position;
    }
    const counts = abortedFilter(part.abortedTransactions ?? []);
    for (const batch of decodeChangelogBatches(part.records instanceof Uint8Array ? part.records : new Uint8Array(0))) {
      if (counts(batch)) records.push(...batch.records.filter(({ offset }) => offset >= position));
      position = Math.max(position, batch.lastOffset + 1);
    }
    if (!isCurrent) await channel.turnAway();
    else if (position >= Number(part.highWatermark)) return position;
  }
}

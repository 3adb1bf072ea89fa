/**
 * The clients of scenarios in which WALs are lost: producers with and without transactions, a reader of both isolation levels, and somebody
 * who deletes records and forks topics. They all use the same three topics and their forks. `disasters.ts` tells them what the recovery
 * commands announce.
 *
 *   hanging-transaction  the last stable offset of a log, or the offsets of a group, still wait for a transaction long after its time-out
 *   aborted-offset       a group is told an offset that no transaction has committed
 *   nonmonotonic-offset  a group's offset is older than the last one committed, and no loss explains that
 */

import { GROUPS_TOPIC, TRANSACTIONS_TOPIC } from "../../../../src/config/topics/topic-names.ts";
import { shardOfKey } from "../../../../src/coordinator/shard-of-key.ts";
import { RecoveryLog, RecoveryModel } from "../../checkers/recovery-model.ts";
import type { AnnouncedLoss } from "../../faults/disasters.ts";
import type { ClientPlace } from "../sim-clients.ts";
import { TxnChannel } from "../transactions/txn-channel.ts";
import { GROUP, readOffset } from "../transactions/txn-requests.ts";
import type { Workload, WorkloadContext } from "../workload.ts";
import { RecoveryOperator, requestTopic, type TopicPlan } from "./recovery-operator.ts";
import { RecoveryReader } from "./recovery-reader.ts";
import { LONGEST_TIMEOUT_MS, RecoveryWriter } from "./recovery-writer.ts";

const JOURNAL: TopicPlan = { name: "journal", partitions: 2, settings: {} };
const QUEUE: TopicPlan = { name: "queue", partitions: 1, settings: {} };
const COMPACTED = { "cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0.1", "segment.ms": "1000", "delete.retention.ms": "30000" };
const TABLE: TopicPlan = { name: "table", partitions: 1, settings: COMPACTED };
/** Of both coordinators' topics. */
const COORDINATOR_PARTITIONS = 2;
const END_BOUND_MS = LONGEST_TIMEOUT_MS + 30_000;
/** While things break, coordinators can be offline again and again. */
const RETIRE_BOUND_MS = 600_000;

class Overdue extends Error {}

export class SimRecovery implements Workload {
  readonly #context: WorkloadContext;
  readonly #model: RecoveryModel;
  readonly #reader: RecoveryReader;
  readonly #keeper: RecoveryOperator;
  readonly #keeperPlace: ClientPlace;
  readonly #plainWriter: RecoveryWriter;
  /** By the partition for which each commits offsets. */
  readonly #transactors = new Map<RecoveryLog, RecoveryWriter>();
  /** When the group's coordinator last lost its tail. */
  #offsetsLostMs = -1;

  constructor(context: WorkloadContext) {
    // The producers and the reader are one client.
    const place = context.lasting("recovery");
    this.#keeperPlace = context.place("keeper");
    const model = new RecoveryModel(context.history);
    model.logs = [JOURNAL, QUEUE, TABLE].flatMap((topic) =>
      Array.from({ length: topic.partitions }, (_, partition) => new RecoveryLog(topic.name, partition, topic === TABLE, model)),
    );
    this.#context = context;
    this.#model = model;
    this.#reader = new RecoveryReader(place, model);
    this.#keeper = new RecoveryOperator(this.#keeperPlace, model);
    this.#plainWriter = new RecoveryWriter({ place, model });
    for (const input of model.logs.filter(({ topic }) => topic === JOURNAL.name))
      this.#transactors.set(input, new RecoveryWriter({ place, model, transactions: { name: `writer-${input.partition}`, input } }));
  }

  async prepare(driver: ClientPlace): Promise<void> {
    const channel = new TxnChannel(driver);
    for (const topic of [JOURNAL, QUEUE, TABLE]) await requestTopic(channel, topic);
    channel.close();
  }

  start(): void {
    const { begin } = this.#context;
    for (const [index, writer] of this.#writers.entries()) begin(`recovery-writer-${index}`, writer.run());
    begin("recovery-reader", this.#reader.run());
    begin("recovery-deleter", this.#keeper.deleteOften(this.#model.logs.find(({ topic }) => topic === QUEUE.name)!));
    begin(
      "recovery-forker",
      this.#keeper.forkOften((logs) => this.#retire(logs)),
    );
  }

  stop(): void {
    for (const client of [...this.#writers, this.#reader, this.#keeper]) client.stop();
  }

  announce({ partitions, transactions, lostMs }: AnnouncedLoss): void {
    for (const { topic, partition, committedEndOffset } of partitions) {
      const isCoordinatorOf = (key: string): boolean => shardOfKey(key, COORDINATOR_PARTITIONS) === partition;
      const doubtful = transactions.filter((open) => open.topic === topic && open.partition === partition && open.outcome !== "commit");
      const doubtfulProducerIds = new Set(doubtful.map(({ producerId }) => producerId));
      this.#model.announce(`${topic}-${partition}`, { from: committedEndOffset, lostMs, doubtfulProducerIds });
      if (topic === TRANSACTIONS_TOPIC) this.#model.orphan(isCoordinatorOf, lostMs);
      if (topic === GROUPS_TOPIC && isCoordinatorOf(GROUP)) this.#offsetsLostMs = Math.max(this.#offsetsLostMs, lostMs);
    }
  }

  checkBeforeRestart(driver: ClientPlace): Promise<void> {
    return this.#checkLogs(driver);
  }

  checkAfterRestart(driver: ClientPlace): Promise<void> {
    return this.#checkLogs(driver);
  }

  /** Nobody writes any more. */
  async #checkLogs(driver: ClientPlace): Promise<void> {
    const reader = new RecoveryReader(driver, this.#model);
    const endMs = driver.history.nowMs + END_BOUND_MS;
    for (const log of this.#model.logs) await reader.checkWhole(log, Math.max(endMs - driver.history.nowMs, 10_000));
    reader.close();
    for (const [input, writer] of this.#transactors) await this.#checkOffset(driver, input, writer);
  }

  get #writers(): readonly RecoveryWriter[] {
    return [this.#plainWriter, ...this.#transactors.values()];
  }

  async #retire(logs: readonly RecoveryLog[]): Promise<void> {
    const keeper = this.#keeperPlace;
    this.#model.logs = this.#model.logs.filter((log) => !logs.includes(log));
    while (this.#writers.some(({ busyLogs }) => logs.some((log) => busyLogs.has(log)))) await keeper.process.clock.sleep(200);
    const reader = new RecoveryReader(keeper, this.#model);
    for (const log of logs) await reader.checkWhole(log, RETIRE_BOUND_MS);
    reader.close();
  }

  async #checkOffset(driver: ClientPlace, input: RecoveryLog, { lastWithOffset: due }: RecoveryWriter): Promise<void> {
    const offset = await readStableOffset(driver, input);
    if (offset === undefined) return input.find("hanging-transaction", "the group's offset still waits for a transaction");
    if (offset >= 0 && this.#model.getWrite(offset)?.commitSentMs === undefined)
      input.find("aborted-offset", `the group has the offset of transaction ${offset}, which nobody has committed`);
    if (due !== undefined && offset < due.number && !due.isOrphaned && due.beganMs > this.#offsetsLostMs)
      input.find("nonmonotonic-offset", `the group has the offset of transaction ${offset}, and ${due.number} was committed`);
  }
}

/** undefined: a transaction that has committed an offset does not end. */
async function readStableOffset(driver: ClientPlace, input: RecoveryLog): Promise<number | undefined> {
  const channel = new TxnChannel(driver);
  const endMs = driver.history.nowMs + END_BOUND_MS;
  const onTry = (): void => {
    if (driver.history.nowMs > endMs) throw new Overdue();
  };
  try {
    for (;;) {
      const { offset, isCurrent } = await readOffset(channel, { input }, true, onTry);
      if (isCurrent) return offset;
      await channel.turnAway();
    }
  } catch (error) {
    if (error instanceof Overdue) return undefined;
    throw error;
  } finally {
    channel.close();
  }
}

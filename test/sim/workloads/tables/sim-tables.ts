/**
 * The clients of compacted topics: writers of keyed records and tombstones, with and without transactions, and readers who want the newest record of each key. There is one
 * such topic, and where it is asked for, somebody who changes, forks and deletes it (`table-keeper.ts`).
 */
import {
  createTopicsApi,
  newCreatableTopic,
  newCreatableTopicConfig,
  newCreateTopicsRequest,
} from "../../../../src/protocol/messages/create-topics.ts";
import type { History } from "../../checkers/history.ts";
import { TableLog, TableModel, TableTopic } from "../../checkers/table-model.ts";
import type { ClientPlace } from "../sim-clients.ts";
import { TxnChannel } from "../transactions/txn-channel.ts";
import { TableKeeper } from "./table-keeper.ts";
import { TableReader } from "./table-reader.ts";
import { TableWriter } from "./table-writer.ts";

const TOPIC = "table";
const TOPIC_EXISTS = 36;
const DELETE_RETENTION_MS = 10_000;
/** Every upload is worth a run. */
const CONFIGS = {
  "cleanup.policy": "compact",
  "min.cleanable.dirty.ratio": "0",
  "segment.ms": "300",
  "delete.retention.ms": String(DELETE_RETENTION_MS),
};

export interface TablesOptions {
  /** Writers, and as many readers. */
  readonly count: number;
  readonly partitions: number;
  /** Topics are forked, deleted and get other settings all the time. */
  readonly changesTopics: boolean;
  readonly history: History;
  lasting(name: string): ClientPlace;
  place(name: string): ClientPlace;
  begin(name: string, work: Promise<void>): void;
}

export class SimTables {
  private readonly options: TablesOptions;
  private readonly model: TableModel;
  private readonly clients: (TableWriter | TableReader | TableKeeper)[] = [];

  constructor(options: TablesOptions) {
    this.options = options;
    this.model = new TableModel(options.history);
  }

  async prepare(driver: ClientPlace): Promise<void> {
    const { count, partitions } = this.options;
    if (count === 0) return;
    const configs = Object.entries(CONFIGS).map(([name, value]) => newCreatableTopicConfig({ name, value }));
    const topics = [newCreatableTopic({ name: TOPIC, numPartitions: partitions, replicationFactor: 1, configs })];
    const request = newCreateTopicsRequest({ topics, timeoutMs: 8_000 });
    const channel = new TxnChannel(driver);
    const codesOf = (answer: ReturnType<typeof createTopicsApi.readResponse>): number[] => answer.topics.map(({ errorCode }) => errorCode);
    const { answer } = await channel.ask(undefined, "create-topic", createTopicsApi, 7, request, codesOf);
    channel.close();
    for (const code of codesOf(answer))
      if (code !== 0 && code !== TOPIC_EXISTS)
        this.options.history.find("unexpected-error", `CreateTopics of ${TOPIC} was answered with error ${code}`);
    const topic = new TableTopic(TOPIC, CONFIGS["cleanup.policy"], -1);
    for (let partition = 0; partition < partitions; partition++) topic.logs.push(new TableLog(topic, partition, this.model));
    this.model.topics.push(topic);
  }

  start(): void {
    const { count, changesTopics, lasting, begin } = this.options;
    for (let index = 0; index < count; index++) {
      const name = `table-writer-${index}`;
      const writer = new TableWriter(lasting(name), this.model, index % 2 === 0 ? name : null);
      const reader = new TableReader(lasting(`table-reader-${index}`), `reader ${index}`, this.model, DELETE_RETENTION_MS / 2);
      this.clients.push(writer, reader);
      begin(name, writer.run());
      begin(`table-reader-${index}`, reader.run());
    }
    if (count === 0 || !changesTopics) return;
    const place = this.options.place("table-keeper");
    const keeper = new TableKeeper(place, this.model, new TableReader(place, "the keeper", this.model, DELETE_RETENTION_MS / 2));
    this.clients.push(keeper);
    begin("table-keeper", keeper.run());
  }

  stop(): void {
    for (const client of this.clients) client.stop();
  }

  /** Nobody writes any more: readers of both isolation levels reach the end, from the beginning and from everywhere else. */
  async checkEnd(driver: ClientPlace): Promise<void> {
    if (this.options.count === 0) return;
    const { random } = driver.process;
    const reader = new TableReader(driver, "the last reader", this.model, Number.POSITIVE_INFINITY);
    for (const log of this.model.logs) {
      for (const isCommitted of [false, true]) {
        const count = await reader.readTable(log, log.startOffset, isCommitted);
        if (!isCommitted && count !== undefined && count < log.knownCount / 2) this.options.history.done("compacted-log");
        await reader.readTable(log, log.startOffset + random.nextInt(Math.max(log.knownEnd - log.startOffset, 0) + 1), isCommitted);
      }
      await reader.checkTimes(log);
    }
    reader.close();
  }
}

/**
 * The clients of compacted topics: writers of keyed records and tombstones, with and without transactions, and readers who want the newest record of each key. There is one
 * such topic, and where it is asked for, somebody who changes, forks and deletes it (`changelog-operator.ts`).
 */
import {
  createTopicsApi,
  newCreatableTopic,
  newCreatableTopicConfig,
  newCreateTopicsRequest,
} from "../../../../src/protocol/messages/create-topics.ts";
import { ChangelogLog, ChangelogModel, ChangelogTopic } from "../../checkers/changelog-model.ts";
import type { ClientPlace } from "../sim-clients.ts";
import { TxnChannel } from "../transactions/txn-channel.ts";
import type { Workload, WorkloadContext } from "../workload.ts";
import { ChangelogOperator } from "./changelog-operator.ts";
import { ChangelogReader } from "./changelog-reader.ts";
import { ChangelogWriter } from "./changelog-writer.ts";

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

export class SimChangelogs implements Workload {
  readonly #context: WorkloadContext;
  readonly #model: ChangelogModel;
  readonly #clients: (ChangelogWriter | ChangelogReader | ChangelogOperator)[] = [];

  constructor(context: WorkloadContext) {
    this.#context = context;
    this.#model = new ChangelogModel(context.history);
  }

  async prepare(driver: ClientPlace): Promise<void> {
    const { partitions } = this.#context.scenario;
    const configs = Object.entries(CONFIGS).map(([name, value]) => newCreatableTopicConfig({ name, value }));
    const topics = [newCreatableTopic({ name: TOPIC, numPartitions: partitions, replicationFactor: 1, configs })];
    const request = newCreateTopicsRequest({ topics, timeoutMs: 8_000 });
    const channel = new TxnChannel(driver);
    const codesOf = (answer: ReturnType<typeof createTopicsApi.readResponse>): number[] => answer.topics.map(({ errorCode }) => errorCode);
    const { answer } = await channel.ask(undefined, "create-topic", createTopicsApi, 7, request, codesOf);
    channel.close();
    for (const code of codesOf(answer))
      if (code !== 0 && code !== TOPIC_EXISTS)
        this.#context.history.find("unexpected-error", `CreateTopics of ${TOPIC} was answered with error ${code}`);
    const topic = new ChangelogTopic(TOPIC, CONFIGS["cleanup.policy"], -1);
    for (let partition = 0; partition < partitions; partition++) topic.logs.push(new ChangelogLog(topic, partition, this.#model));
    this.#model.topics.push(topic);
  }

  start(): void {
    const { scenario, lasting, begin } = this.#context;
    const { changelogClients = 0, changesChangelogs = false, changelogValueBytes, leisure = 1 } = scenario;
    for (let index = 0; index < changelogClients; index++) {
      const name = `table-writer-${index}`;
      const writer = new ChangelogWriter(lasting(name), this.#model, index % 2 === 0 ? name : null, changelogValueBytes);
      const reader = new ChangelogReader(lasting(`table-reader-${index}`), `reader ${index}`, this.#model, DELETE_RETENTION_MS / 2);
      this.#clients.push(writer, reader);
      begin(name, writer.run());
      begin(`table-reader-${index}`, reader.run());
    }
    if (!changesChangelogs) return;
    const place = this.#context.place("table-keeper");
    const keeper = new ChangelogOperator(
      place,
      this.#model,
      new ChangelogReader(place, "the keeper", this.#model, DELETE_RETENTION_MS / 2),
    );
    this.#clients.push(keeper);
    begin("table-keeper", keeper.run(leisure));
  }

  stop(): void {
    for (const client of this.#clients) client.stop();
  }

  checkBeforeRestart(driver: ClientPlace): Promise<void> {
    return this.#checkLogs(driver);
  }

  checkAfterRestart(driver: ClientPlace): Promise<void> {
    return this.#checkLogs(driver);
  }

  /** Nobody writes any more: readers of both isolation levels reach the end, from the beginning and from everywhere else. */
  async #checkLogs(driver: ClientPlace): Promise<void> {
    const { random } = driver.process;
    const reader = new ChangelogReader(driver, "the last reader", this.#model, Number.POSITIVE_INFINITY);
    for (const log of this.#model.logs) {
      for (const isCommitted of [false, true]) {
        const count = await reader.readChangelog(log, log.startOffset, isCommitted);
        if (!isCommitted && count !== undefined && count < log.knownCount / 2) this.#context.history.done("compacted-log");
        await reader.readChangelog(log, log.startOffset + random.nextInt(Math.max(log.knownEnd - log.startOffset, 0) + 1), isCommitted);
      }
      await reader.checkTimes(log);
    }
    reader.close();
  }
}

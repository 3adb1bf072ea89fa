/** Deletes records up to the end of a log, as Kafka Streams does with its repartition topics, and forks topics. */
import { FORK_AT, FORK_SOURCE } from "../../../../src/config/fork-settings.ts";
import {
  type CreateTopicsResponse,
  createTopicsApi,
  newCreatableTopic,
  newCreatableTopicConfig,
  newCreateTopicsRequest,
} from "../../../../src/protocol/messages/create-topics.ts";
import {
  deleteRecordsApi,
  newDeleteRecordsPartition,
  newDeleteRecordsRequest,
  newDeleteRecordsTopic,
} from "../../../../src/protocol/messages/delete-records.ts";
import { RecoveryLog, type RecoveryModel } from "../../checkers/recovery-model.ts";
import { type ClientPlace, deleteSimTopic } from "../sim-clients.ts";
import { TxnChannel } from "../transactions/txn-channel.ts";

const TIMEOUT_MS = 4_000;
const TOPIC_EXISTS = 36;
const LARGEST_DELETE_PAUSE_MS = 4_000;
const TO_THE_END_PERCENT = 70;
const LARGEST_FORK_PAUSE_MS = 40_000;
const MAX_FORKS = 2;

export interface TopicPlan {
  readonly name: string;
  /** -1 for a fork. */
  readonly partitions: number;
  readonly settings: Readonly<Record<string, string>>;
}

export async function requestTopic(channel: TxnChannel, { name, partitions, settings }: TopicPlan) {
  const configs = Object.entries(settings).map(([key, value]) => newCreatableTopicConfig({ name: key, value }));
  const topics = [newCreatableTopic({ name, numPartitions: partitions, replicationFactor: -1, configs })];
  const request = newCreateTopicsRequest({ topics, timeoutMs: TIMEOUT_MS });
  const codesOf = (answer: CreateTopicsResponse): number[] => answer.topics.map(({ errorCode }) => errorCode);
  return (await channel.ask(undefined, "create-topic", createTopicsApi, 7, request, codesOf)).answer.topics[0];
}

export class RecoveryOperator {
  readonly #place: ClientPlace;
  readonly #model: RecoveryModel;
  #isStopping = false;

  constructor(place: ClientPlace, model: RecoveryModel) {
    this.#place = place;
    this.#model = model;
  }

  stop(): void {
    this.#isStopping = true;
  }

  async deleteOften(log: RecoveryLog): Promise<void> {
    const { random, clock } = this.#place.process;
    const channel = new TxnChannel(this.#place);
    while (!this.#isStopping) {
      await clock.sleep(random.nextFloat() * LARGEST_DELETE_PAUSE_MS);
      const offset = random.chance(TO_THE_END_PERCENT) ? log.seenEnd : log.getOffsetFromEnd(1 + random.nextInt(10));
      log.deletedEnd = Math.max(log.deletedEnd, offset);
      const partitions = [newDeleteRecordsPartition({ partitionIndex: log.partition, offset: BigInt(offset) })];
      const request = newDeleteRecordsRequest({ topics: [newDeleteRecordsTopic({ name: log.topic, partitions })], timeoutMs: TIMEOUT_MS });
      const { answer } = await channel.ask(log, "delete-records", deleteRecordsApi, 2, request, ({ topics }) => [
        topics[0]?.partitions[0]?.errorCode ?? -1,
      ]);
      const errorCode = answer.topics[0]?.partitions[0]?.errorCode;
      if (errorCode === 0) log.confirmedStart = Math.max(log.confirmedStart, offset);
      else log.find("unexpected-error", `DeleteRecords up to ${offset} was answered with error ${errorCode}`);
    }
    channel.close();
  }

  /** `retire` resolves when the oldest fork has been checked and can be deleted. */
  async forkOften(retire: (logs: readonly RecoveryLog[]) => Promise<void>): Promise<void> {
    const { random, clock } = this.#place.process;
    const channel = new TxnChannel(this.#place);
    const forks: (readonly RecoveryLog[])[] = [];
    for (let number = 1; ; number++) {
      await clock.sleep(random.nextFloat() * LARGEST_FORK_PAUSE_MS);
      if (this.#isStopping) return channel.close();
      const oldest = forks.length === MAX_FORKS ? forks.shift() : undefined;
      if (oldest !== undefined) {
        await retire(oldest);
        for (const log of oldest) log.isGone = true;
        await deleteSimTopic(this.#place, oldest[0]!.topic);
      }
      const fork = await this.#tryFork(channel, random.pick(this.#model.logs).topic, `fork-${number}`);
      if (fork === undefined) continue;
      forks.push(fork);
      this.#model.logs = [...this.#model.logs, ...fork];
    }
  }

  /** The fork has everything that is uploaded. */
  async #tryFork(channel: TxnChannel, source: string, name: string): Promise<readonly RecoveryLog[] | undefined> {
    const { history, process } = this.#place;
    const sources = this.#model.logs.filter(({ topic }) => topic === source);
    const settings = { [FORK_SOURCE]: source, [FORK_AT]: sources.map(({ confirmedStart }) => `${confirmedStart}+`).join(",") };
    const result = await requestTopic(channel, { name, partitions: -1, settings });
    const ends = result?.configs?.find((config) => config.name === FORK_AT)?.value?.split(",");
    if (result?.errorCode !== 0 || ends === undefined) {
      // If an earlier try has made the fork, nobody knows where it was cut.
      if (result?.errorCode === TOPIC_EXISTS) await deleteSimTopic(this.#place, name);
      else if (result?.errorMessage?.includes("no longer complete") !== true)
        history.find("unexpected-error", `a fork of ${source} was answered with error ${result?.errorCode} (${result?.errorMessage})`);
      return undefined;
    }
    history.done("fork");
    process.scheduler.remember(`${source} is forked as ${name} at ${ends.join(",")}`);
    return sources.map((log) => {
      const fork = new RecoveryLog(name, log.partition, log.isCompacted, this.#model);
      fork.forkFrom(log, Number(ends[log.partition]));
      return fork;
    });
  }
}

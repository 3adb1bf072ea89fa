/** The requests of whoever sets share groups up, watches them and resets them. Each is repeated until it is answered. */
import {
  alterShareGroupOffsetsApi,
  newAlterShareGroupOffsetsRequest,
} from "../../../../src/protocol/messages/alter-share-group-offsets.ts";
import { createTopicsApi, newCreatableTopic, newCreateTopicsRequest } from "../../../../src/protocol/messages/create-topics.ts";
import { deleteRecordsApi, newDeleteRecordsRequest } from "../../../../src/protocol/messages/delete-records.ts";
import {
  deleteShareGroupOffsetsApi,
  newDeleteShareGroupOffsetsRequest,
} from "../../../../src/protocol/messages/delete-share-group-offsets.ts";
import {
  type DescribeShareGroupOffsetsResponse,
  describeShareGroupOffsetsApi,
  newDescribeShareGroupOffsetsRequest,
} from "../../../../src/protocol/messages/describe-share-group-offsets.ts";
import { type FetchResponse, fetchApi } from "../../../../src/protocol/messages/fetch.ts";
import { findCoordinatorApi, newFindCoordinatorRequest } from "../../../../src/protocol/messages/find-coordinator.ts";
import {
  incrementalAlterConfigsApi,
  newIncrementalAlterConfigsRequest,
} from "../../../../src/protocol/messages/incremental-alter-configs.ts";
import {
  type ListOffsetsResponse,
  listOffsetsApi,
  newListOffsetsPartition,
  newListOffsetsRequest,
} from "../../../../src/protocol/messages/list-offsets.ts";
import type { Queue } from "../../checkers/share-model.ts";
import type { ClientPlace } from "../sim-clients.ts";
import { TxnChannel } from "../transactions/txn-channel.ts";
import { FETCH_VERSION, fetchRequest, type PartitionName } from "../transactions/txn-requests.ts";
import { decodeTextBatches, type TextRecord } from "./share-batch.ts";

const GROUP_RESOURCE = 32;
const SET = 0;
const TIMEOUT_MS = 4_000;
const NON_EMPTY_GROUP = 68;
const GROUP_ID_NOT_FOUND = 69;
const RETRY_MS = 500;

type Settings = Readonly<Record<string, string | number | boolean>>;
type Coded = { readonly errorCode: number };

const listCodes = (parts: readonly Coded[]): number[] => parts.map(({ errorCode }) => errorCode);
const listNestedCodes = (topics: readonly { readonly partitions: readonly Coded[] }[]): number[] =>
  topics.flatMap(({ partitions }) => listCodes(partitions));

export class ShareAdmin {
  readonly #place: ClientPlace;
  readonly #channel: TxnChannel;

  constructor(place: ClientPlace) {
    this.#place = place;
    this.#channel = new TxnChannel(place);
  }

  close(): void {
    this.#channel.close();
  }

  /** Answers its id. Nothing is broken yet. */
  async createTopic(name: string, numPartitions: number, settings: Settings): Promise<string> {
    const configs = Object.entries(settings).map(([key, value]) => ({ name: key, value: String(value) }));
    const topics = [newCreatableTopic({ name, numPartitions, replicationFactor: 1, configs })];
    const request = newCreateTopicsRequest({ topics, timeoutMs: TIMEOUT_MS });
    const { answer } = await this.#channel.ask(undefined, "create-topic", createTopicsApi, 7, request, (each) => listCodes(each.topics));
    this.#expect(`CreateTopics of ${name}`, listCodes(answer.topics));
    return answer.topics[0]!.topicId;
  }

  async configureGroup(groupId: string, settings: Settings): Promise<void> {
    const configs = Object.entries(settings).map(([name, value]) => ({ name, configOperation: SET, value: String(value) }));
    const request = newIncrementalAlterConfigsRequest({ resources: [{ resourceType: GROUP_RESOURCE, resourceName: groupId, configs }] });
    const { answer } = await this.#channel.ask(undefined, "configure", incrementalAlterConfigsApi, 1, request, (each) =>
      listCodes(each.responses),
    );
    this.#expect(`the settings of ${groupId} (${answer.responses[0]?.errorMessage})`, listCodes(answer.responses));
    // This creates the coordinators' topic.
    const find = newFindCoordinatorRequest({ key: groupId, keyType: 0 });
    await this.#channel.ask(undefined, "find-coordinator", findCoordinatorApi, 2, find, ({ errorCode }) => [errorCode]);
  }

  /** Of the queues of one group, in their order. -1: there is none yet. */
  async readStarts(queues: readonly Queue[]): Promise<number[]> {
    const { groupId } = queues[0]!.rules;
    const topics = [...Map.groupBy(queues, ({ log }) => log.topic)].map(([topicName, own]) => ({
      topicName,
      partitions: own.map(({ log }) => log.partition),
    }));
    const request = newDescribeShareGroupOffsetsRequest({ groups: [{ groupId, topics }] });
    const codesOf = ({ groups }: DescribeShareGroupOffsetsResponse): number[] => [
      ...listCodes(groups),
      ...listNestedCodes(groups[0]!.topics),
    ];
    const { answer } = await this.#channel.ask({ groupId }, "describe-offsets", describeShareGroupOffsetsApi, 1, request, codesOf);
    this.#expect(`DescribeShareGroupOffsets of ${groupId}`, codesOf(answer), GROUP_ID_NOT_FOUND);
    return queues.map(({ log }) => {
      const topic = answer.groups[0]!.topics.find(({ topicName }) => topicName === log.topic);
      return Number(topic?.partitions.find(({ partitionIndex }) => partitionIndex === log.partition)?.startOffset ?? -1);
    });
  }

  /** As the present owner has it. */
  async readOffset(log: PartitionName, which: "start" | "end"): Promise<number> {
    const partitions = [newListOffsetsPartition({ partitionIndex: log.partition, timestamp: which === "start" ? -2n : -1n })];
    const request = newListOffsetsRequest({ replicaId: -1, topics: [{ name: log.topic, partitions }] });
    const codesOf = ({ topics }: ListOffsetsResponse): number[] => listNestedCodes(topics);
    for (;;) {
      const { answer, isCurrent } = await this.#channel.ask(log, "list-offsets", listOffsetsApi, 7, request, codesOf);
      if (isCurrent && codesOf(answer)[0] === 0) return Number(answer.topics[0]!.partitions[0]!.offset);
      await this.#channel.turnAway();
    }
  }

  async deleteRecords(log: PartitionName, offset: number): Promise<void> {
    const topics = [{ name: log.topic, partitions: [{ partitionIndex: log.partition, offset: BigInt(offset) }] }];
    const request = newDeleteRecordsRequest({ topics, timeoutMs: TIMEOUT_MS });
    await this.#channel.ask(log, "delete-records", deleteRecordsApi, 2, request, (each) => listNestedCodes(each.topics));
  }

  /** Waits until the group is empty. */
  alterStart({ rules: { groupId }, log }: Queue, offset: number): Promise<void> {
    const topics = [{ topicName: log.topic, partitions: [{ partitionIndex: log.partition, startOffset: BigInt(offset) }] }];
    const request = newAlterShareGroupOffsetsRequest({ groupId, topics });
    return this.#whenEmpty(`AlterShareGroupOffsets of ${groupId}`, async () => {
      const codesOf = (each: ReturnType<typeof alterShareGroupOffsetsApi.readResponse>) => [
        each.errorCode,
        ...listNestedCodes(each.responses),
      ];
      return codesOf((await this.#channel.ask({ groupId }, "alter-offsets", alterShareGroupOffsetsApi, 0, request, codesOf)).answer);
    });
  }

  /** Of all partitions of the queue's topic. Waits until the group is empty. */
  deleteStarts({ rules: { groupId }, log }: Queue): Promise<void> {
    const request = newDeleteShareGroupOffsetsRequest({ groupId, topics: [{ topicName: log.topic }] });
    return this.#whenEmpty(`DeleteShareGroupOffsets of ${groupId}`, async () => {
      const codesOf = (each: ReturnType<typeof deleteShareGroupOffsetsApi.readResponse>) => [each.errorCode, ...listCodes(each.responses)];
      // UNKNOWN_TOPIC_OR_PARTITION is final here: an earlier try has deleted the offsets.
      const withoutUnknown = (each: Parameters<typeof codesOf>[0]): number[] => codesOf(each).filter((code) => code !== 3);
      return withoutUnknown(
        (await this.#channel.ask({ groupId }, "delete-offsets", deleteShareGroupOffsetsApi, 0, request, withoutUnknown)).answer,
      );
    });
  }

  async readAll(log: PartitionName): Promise<TextRecord[]> {
    const all: TextRecord[] = [];
    const codesOf = ({ errorCode, responses }: FetchResponse): number[] => [errorCode, ...listNestedCodes(responses)];
    const end = await this.readOffset(log, "end");
    for (let position = 0; position < end;) {
      const request = fetchRequest({ positions: new Map([[log, position]]), isCommitted: false, maxBytes: 100_000, maxWaitMs: 100 });
      const { answer } = await this.#channel.ask(log, "poll", fetchApi, FETCH_VERSION, request, codesOf);
      const read = decodeTextBatches(answer.responses[0]?.partitions[0]?.records);
      all.push(...read.records.values());
      position = Math.max(position, read.end);
    }
    return all;
  }

  async #whenEmpty(what: string, ask: () => Promise<readonly number[]>): Promise<void> {
    for (;;) {
      const codes = await ask();
      if (!codes.includes(NON_EMPTY_GROUP)) return this.#expect(what, codes);
      await this.#place.process.clock.sleep(RETRY_MS);
    }
  }

  #expect(what: string, codes: readonly number[], allowed = 0): void {
    const code = codes.find((each) => each !== 0 && each !== allowed);
    if (code !== undefined) this.#place.history.find("unexpected-error", `${what} got error ${code}`);
  }
}

/** The requests of the archives' clients. Each is repeated until a broker answers it that has not been replaced. */
import type { ApiDefinition } from "../../../../src/protocol/api-definition.ts";
import {
  type CreatableTopicResult,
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
import { deleteTopicsApi, newDeleteTopicState, newDeleteTopicsRequest } from "../../../../src/protocol/messages/delete-topics.ts";
import { type FetchResponse, fetchApi } from "../../../../src/protocol/messages/fetch.ts";
import {
  incrementalAlterConfigsApi,
  newAlterableConfig,
  newAlterConfigsResource,
  newIncrementalAlterConfigsRequest,
} from "../../../../src/protocol/messages/incremental-alter-configs.ts";
import { initProducerIdApi, newInitProducerIdRequest } from "../../../../src/protocol/messages/init-producer-id.ts";
import {
  listOffsetsApi,
  newListOffsetsPartition,
  newListOffsetsRequest,
  newListOffsetsTopic,
} from "../../../../src/protocol/messages/list-offsets.ts";
import { produceApi } from "../../../../src/protocol/messages/produce.ts";
import { PURGE } from "../../../../src/protocol/topics/deleted-topics.ts";
import { produceRequest } from "../../../support/raw-client.ts";
import type { ArchiveLog } from "../../checkers/archive-model.ts";
import type { ClientPlace } from "../sim-clients.ts";
import { TxnChannel } from "../transactions/txn-channel.ts";
import { FETCH_VERSION, fetchRequest } from "../transactions/txn-requests.ts";

export const LATEST = -1;
export const EARLIEST = -2;
export const UNKNOWN_TOPIC = 3;
const TIMEOUT_MS = 8_000;
const TOPIC_RESOURCE = 2;

export type Settings = Readonly<Record<string, string>>;

/** The topic was deleted while a request was repeated. */
export class ArchiveGone extends Error {}

interface Coded {
  readonly errorCode: number;
}

export class ArchiveRequests {
  readonly #channel: TxnChannel;

  constructor(place: ClientPlace) {
    this.#channel = new TxnChannel(place);
  }

  close(): void {
    this.#channel.close();
  }

  async initProducerId(): Promise<number> {
    const request = newInitProducerIdRequest({ transactionalId: null, transactionTimeoutMs: 60_000, producerId: -1n, producerEpoch: -1 });
    return Number((await this.#ask(undefined, "init-producer-id", initProducerIdApi, 4, request, (answer) => answer)).producerId);
  }

  produce(log: ArchiveLog, batch: Uint8Array) {
    const request = produceRequest(log.topic, log.partition, batch);
    return this.#ask(log, "send", produceApi, 12, request, ({ responses }) => responses[0]!.partitionResponses[0]!);
  }

  fetch(log: ArchiveLog, position: number, maxBytes: number) {
    const request = fetchRequest({ positions: new Map([[log, position]]), isCommitted: false, maxBytes, maxWaitMs: 500 });
    const partOf = ({ responses }: FetchResponse) => responses[0]!.partitions[0]!;
    return this.#ask(log, "poll", fetchApi, FETCH_VERSION, request, partOf);
  }

  async listOffset(log: ArchiveLog, timestampMs: number): Promise<number> {
    const partitions = [newListOffsetsPartition({ partitionIndex: log.partition, timestamp: BigInt(timestampMs) })];
    const request = newListOffsetsRequest({ replicaId: -1, topics: [newListOffsetsTopic({ name: log.topic, partitions })] });
    const part = await this.#ask(log, "list-offsets", listOffsetsApi, 7, request, ({ topics }) => topics[0]!.partitions[0]!);
    if (part.errorCode !== 0) log.find("unexpected-error", `ListOffsets of ${timestampMs} was answered with error ${part.errorCode}`);
    return Number(part.offset);
  }

  deleteRecords(log: ArchiveLog, offset: number) {
    const partitions = [newDeleteRecordsPartition({ partitionIndex: log.partition, offset: BigInt(offset) })];
    const request = newDeleteRecordsRequest({ topics: [newDeleteRecordsTopic({ name: log.topic, partitions })], timeoutMs: TIMEOUT_MS });
    return this.#ask(log, "delete-records", deleteRecordsApi, 2, request, ({ topics }) => topics[0]!.partitions[0]!);
  }

  /** With settings that make the topic of another one. */
  deriveTopic(name: string, settings: Settings): Promise<CreatableTopicResult> {
    const configs = Object.entries(settings).map(([key, value]) => newCreatableTopicConfig({ name: key, value }));
    const topics = [newCreatableTopic({ name, numPartitions: -1, replicationFactor: -1, configs })];
    const request = newCreateTopicsRequest({ topics, timeoutMs: TIMEOUT_MS });
    return this.#ask(undefined, "fork", createTopicsApi, 7, request, (answer) => answer.topics[0]!, UNKNOWN_TOPIC);
  }

  alter(resourceName: string, settings: Settings): Promise<Coded> {
    const configs = Object.entries(settings).map(([name, value]) => newAlterableConfig({ name, configOperation: 0, value }));
    const resources = [newAlterConfigsResource({ resourceType: TOPIC_RESOURCE, resourceName, configs })];
    const request = newIncrementalAlterConfigsRequest({ resources });
    return this.#ask(undefined, "alter-configs", incrementalAlterConfigsApi, 1, request, ({ responses }) => responses[0]!);
  }

  deleteTopic(name: string, isPurged: boolean): Promise<Coded> {
    const request = newDeleteTopicsRequest({ topics: [newDeleteTopicState({ name })], timeoutMs: TIMEOUT_MS });
    if (isPurged) request.unknownTaggedFields = PURGE.write(null);
    return this.#ask(undefined, "delete-topic", deleteTopicsApi, 6, request, ({ responses }) => responses[0]!, UNKNOWN_TOPIC);
  }

  /** `finalCode` is an answer here, although clients usually ask again. */
  async #ask<Request, Answer, Part extends Coded>(
    log: ArchiveLog | undefined,
    operation: string,
    api: ApiDefinition<Request, Answer>,
    version: number,
    request: Request,
    partOf: (answer: Answer) => Part,
    finalCode = 0,
  ): Promise<Part> {
    const codesOf = (answer: Answer): number[] => [partOf(answer).errorCode].filter((code) => code !== finalCode);
    const onTry = (): void => {
      if (log?.of.isGone === true) throw new ArchiveGone();
    };
    for (;;) {
      const { answer, isCurrent } = await this.#channel.ask(log, operation, api, version, request, codesOf, onTry);
      if (isCurrent) return partOf(answer);
      await this.#channel.turnAway();
    }
  }
}

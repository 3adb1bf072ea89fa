/** A source of one topic that speaks Kafka's protocol in memory. It has long polls and fetch sessions, and a test can falsify its answers. */
import type { Clock } from "../../../../src/base/clock.ts";
import type { ConnectionEvents, Transport, TransportConnection } from "../../../../src/base/transport.ts";
import { KafkaClient } from "../../../../src/client/kafka-client.ts";
import type { ApiDefinition } from "../../../../src/protocol/api-definition.ts";
import { ErrorCodes } from "../../../../src/protocol/error-codes.ts";
import { apiVersionsApi, newApiVersionsResponse } from "../../../../src/protocol/messages/api-versions.ts";
import * as fetch from "../../../../src/protocol/messages/fetch.ts";
import { readRequestHeader, writeResponseHeader } from "../../../../src/protocol/messages/headers.ts";
import * as offsets from "../../../../src/protocol/messages/list-offsets.ts";
import * as metadata from "../../../../src/protocol/messages/metadata.ts";
import * as epochs from "../../../../src/protocol/messages/offset-for-leader-epoch.ts";
import { Reader } from "../../../../src/protocol/reader.ts";
import { Writer } from "../../../../src/protocol/writer.ts";
import { type BatchSpec, makeBatch } from "../../support/record-batches.ts";
import { SeededRandom } from "../../support/seeded-random.ts";

export const TOPIC = "orders";
export const SOURCE_TOPIC_ID = "SourceTopicSourceTopiA";

export class SourceLog {
  batches: { readonly offset: number; readonly epoch: number; readonly bytes: Uint8Array }[] = [];
  start = 0;
  end = 0;
  /** Default: the end. */
  stableEnd: number | undefined;
  epoch = 0;
  leaderId = 1;
}

type Session = Map<number, { wanted: fetch.FetchPartition; toldEnd?: number }>;

export class ScriptedSource implements Pick<Transport, "connect"> {
  readonly logs: SourceLog[];
  readonly fetches: fetch.FetchRequest[] = [];
  readonly connections = new Set<ConnectionEvents>();
  readonly sessions = new Map<number, Session>();
  topicId = SOURCE_TOPIC_ID;
  hasTopic = true;
  /** 10 is that of Kafka 2.1. */
  fetchVersion = 16;
  falsify: (response: fetch.FetchResponse) => void = () => {};
  #isDown = false;
  #lastSessionId = 0;
  readonly #polls = new Set<() => void>();
  readonly #clock: Clock;

  constructor(clock: Clock, partitions: number) {
    this.#clock = clock;
    this.logs = Array.from({ length: partitions }, () => new SourceLog());
  }

  open(): KafkaClient {
    return new KafkaClient({
      ...{ transport: this, clock: this.#clock, random: new SeededRandom(1), softwareVersion: "test", clientId: "test" },
      ...{ bootstrap: [{ host: "source", port: 1 }], connectTimeoutMs: 5_000, requestTimeoutMs: 15_000, retries: 0, retryBackoffMs: 100 },
    });
  }

  /** One batch of one record. */
  write(partition: number, value: string, spec: BatchSpec = {}): Uint8Array {
    const log = this.logs[partition]!;
    const bytes = makeBatch({ records: [{ key: "k", value }], baseOffset: BigInt(log.end), leaderEpoch: log.epoch, ...spec });
    log.batches.push({ offset: log.end++, epoch: log.epoch, bytes });
    for (const poll of [...this.#polls]) poll();
    return bytes;
  }

  setDown(isDown: boolean): void {
    this.#isDown = isDown;
    for (const events of this.connections) if (isDown && this.connections.delete(events)) events.ended();
  }

  async connect(_host: string, port: number, events: ConnectionEvents): Promise<TransportConnection> {
    if (this.#isDown) throw new Error("connection refused");
    this.connections.add(events);
    const close = () => void this.connections.delete(events);
    let line = Promise.resolve();
    const write = (frame: Uint8Array): number => {
      line = line.then(async () => {
        const answer = await this.#answer(port, frame.subarray(4));
        if (this.connections.has(events)) events.data(answer);
      });
      return frame.length;
    };
    return { remoteAddress: "source", write, close, terminate: close, pause: () => {}, resume: () => {} };
  }

  async #answer(nodeId: number, frame: Uint8Array): Promise<Uint8Array> {
    const [key, version] = [frame[1]!, frame[3]!];
    const serve = async <In, Out>(api: ApiDefinition<In, Out>, handle: (request: In) => Out | Promise<Out>) => {
      const [reader, writer] = [new Reader(frame), new Writer()];
      const { correlationId } = readRequestHeader(reader, api.requestHeaderVersion(version));
      writeResponseHeader(writer, { correlationId }, api.responseHeaderVersion(version));
      api.writeResponse(writer, await handle(api.readRequest(reader, version)), version);
      const answer = Buffer.concat([Buffer.alloc(4), writer.toBytes()]);
      answer.writeInt32BE(answer.length - 4);
      return answer;
    };
    if (key === fetch.fetchApi.key) return serve(fetch.fetchApi, (request) => this.#fetch(nodeId, request));
    if (key === metadata.metadataApi.key) return serve(metadata.metadataApi, () => this.#describe());
    if (key === offsets.listOffsetsApi.key) return serve(offsets.listOffsetsApi, (request) => this.#listOffsets(request));
    if (key === epochs.offsetForLeaderEpochApi.key) return serve(epochs.offsetForLeaderEpochApi, (request) => this.#findEpochEnds(request));
    const highest = { 1: this.fetchVersion, 2: 4, 3: this.fetchVersion > 12 ? 12 : 7, 23: 2 };
    const apiKeys = Object.entries(highest).map(([apiKey, maxVersion]) => ({ apiKey: Number(apiKey), minVersion: 0, maxVersion }));
    return serve(apiVersionsApi, () => newApiVersionsResponse({ apiKeys }));
  }

  #describe(): metadata.MetadataResponse {
    const partitions = this.logs.map(({ leaderId, epoch }, partitionIndex) =>
      metadata.newMetadataResponsePartition({ partitionIndex, leaderId, leaderEpoch: epoch }),
    );
    const found = this.hasTopic ? { topicId: this.topicId, partitions } : { errorCode: ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION };
    return metadata.newMetadataResponse({
      brokers: [1, 2].map((nodeId) => ({ nodeId, host: "source", port: nodeId, rack: null })),
      topics: [metadata.newMetadataResponseTopic({ name: TOPIC, ...found })],
    });
  }

  #listOffsets({ topics }: offsets.ListOffsetsRequest): offsets.ListOffsetsResponse {
    const partitions = topics[0]!.partitions.map(({ partitionIndex, timestamp, currentLeaderEpoch }) => {
      if (currentLeaderEpoch >= 0 && currentLeaderEpoch < this.logs[partitionIndex]!.epoch)
        return offsets.newListOffsetsPartitionResponse({ partitionIndex, errorCode: ErrorCodes.FENCED_LEADER_EPOCH });
      const { start, end } = this.logs[partitionIndex]!;
      return offsets.newListOffsetsPartitionResponse({ partitionIndex, offset: BigInt(timestamp === -2n ? start : end) });
    });
    return offsets.newListOffsetsResponse({ topics: [{ name: TOPIC, partitions }] });
  }

  #findEpochEnds({ topics }: epochs.OffsetForLeaderEpochRequest): epochs.OffsetForLeaderEpochResponse {
    const partitions = topics[0]!.partitions.map(({ partition, leaderEpoch }) => {
      const log = this.logs[partition]!;
      const end = leaderEpoch > log.epoch ? -1 : (log.batches.find(({ epoch }) => epoch > leaderEpoch)?.offset ?? log.end);
      return epochs.newEpochEndOffset({ partition, leaderEpoch, endOffset: BigInt(end) });
    });
    return epochs.newOffsetForLeaderEpochResponse({ topics: [{ topic: TOPIC, partitions }] });
  }

  async #fetch(nodeId: number, request: fetch.FetchRequest): Promise<fetch.FetchResponse> {
    this.fetches.push(request);
    const session: Session | undefined = request.sessionEpoch > 0 ? this.sessions.get(request.sessionId) : new Map();
    if (session === undefined) return fetch.newFetchResponse({ errorCode: ErrorCodes.FETCH_SESSION_ID_NOT_FOUND });
    const sessionId = request.sessionEpoch === 0 ? ++this.#lastSessionId : request.sessionId;
    if (sessionId !== 0) this.sessions.set(sessionId, session);
    for (const wanted of request.topics.flatMap(({ partitions }) => partitions)) session.set(wanted.partition, { wanted });
    for (const partition of request.forgottenTopicsData.flatMap(({ partitions }) => partitions)) session.delete(partition);
    const isIdle = () => [...session].every(([partition, { wanted }]) => Number(wanted.fetchOffset) === this.logs[partition]!.end);
    if (isIdle() && request.maxWaitMs > 0) {
      const { promise, resolve } = Promise.withResolvers<void>();
      const timer = this.#clock.schedule(request.maxWaitMs, resolve);
      this.#polls.add(resolve);
      await promise;
      timer.cancel();
      this.#polls.delete(resolve);
    }
    const partitions: fetch.PartitionData[] = [];
    let leftBytes = request.maxBytes;
    for (const [partitionIndex, state] of session) {
      const log = this.logs[partitionIndex]!;
      // Older Kafka forgets the leader epochs of a session.
      const isUnchecked = this.fetchVersion < 12 && request.sessionEpoch > 0;
      const errorCode = this.#findError(nodeId, log, isUnchecked ? { ...state.wanted, currentLeaderEpoch: -1 } : state.wanted);
      const all = errorCode === 0 ? log.batches.filter(({ offset }) => offset >= state.wanted.fetchOffset).map(({ bytes }) => bytes) : [];
      const leastBytes = leftBytes === request.maxBytes ? (all[0]?.length ?? 0) : 0;
      const records = Buffer.concat(all).subarray(0, Math.max(leastBytes, Math.min(leftBytes, state.wanted.partitionMaxBytes)));
      leftBytes -= records.length;
      if (errorCode === 0 && records.length === 0 && state.toldEnd === log.end) continue;
      state.toldEnd = log.end;
      const ends = {
        highWatermark: BigInt(log.end),
        lastStableOffset: BigInt(log.stableEnd ?? log.end),
        logStartOffset: BigInt(log.start),
      };
      partitions.push(fetch.newPartitionData({ partitionIndex, errorCode, records, ...ends }));
    }
    const responses = partitions.length === 0 ? [] : [{ topic: TOPIC, topicId: SOURCE_TOPIC_ID, partitions }];
    const response = fetch.newFetchResponse({ sessionId, responses });
    this.falsify(response);
    return response;
  }

  #findError(nodeId: number, log: SourceLog, { currentLeaderEpoch, fetchOffset }: fetch.FetchPartition): number {
    if (!this.hasTopic || this.topicId !== SOURCE_TOPIC_ID) return ErrorCodes.UNKNOWN_TOPIC_ID;
    if (log.leaderId !== nodeId) return ErrorCodes.NOT_LEADER_OR_FOLLOWER;
    if (currentLeaderEpoch >= 0 && currentLeaderEpoch !== log.epoch) return ErrorCodes.FENCED_LEADER_EPOCH;
    return fetchOffset < log.start || fetchOffset > log.end ? ErrorCodes.OFFSET_OUT_OF_RANGE : ErrorCodes.NONE;
  }
}

/**
 * Sends the batches of one topic to the leaders of their partitions. Batches that are ready together share a request for each leader and
 * megabyte, and one look-up of the leaders. Requests do not wait for each other. Retries are left to the caller (`producer.ts`).
 */
import { groupBySize } from "../base/collections/lists.ts";
import { TimeSlices } from "../base/time-slices.ts";
import { keepTrouble, Trouble } from "../base/trouble.ts";
import { ErrorCodes } from "../protocol/error-codes.ts";
import { newProduceRequest, newTopicProduceData, type PartitionProduceResponse, produceApi } from "../protocol/messages/produce.ts";
import type { ClientConnection } from "./client-connection.ts";
import { kafkaTrouble } from "./client-troubles.ts";
import type { KafkaClient, TopicInfo } from "./kafka-client.ts";

export interface LeaderRequestsOptions {
  readonly client: KafkaClient;
  readonly topic: string;
  /** The topic's leaders, if the caller has just read them. */
  readonly known?: TopicInfo;
  readonly acks: -1 | 0 | 1;
  /** The `timeoutMs` of each request. */
  readonly timeoutMs?: number;
  /** Receives the throttle time of each response that has one. */
  readonly onThrottle?: ((throttleMs: number) => void) | undefined;
}

/** The leader's response for a batch, or undefined with acks=0. A Trouble means that no response came, so the batch may be stored. */
export type BatchOutcome = PartitionProduceResponse | Trouble | undefined;

interface WaitingBatch extends PromiseWithResolvers<BatchOutcome> {
  readonly index: number;
  readonly records: Uint8Array;
}

/** Later versions identify topics by id instead of name. */
const VERSIONS = { max: 12 };
const TIMEOUT_MS = 30_000;
export const REQUEST_BYTES = 1024 ** 2;
/** The least time between two look-ups. The retries of a thousand partitions come one by one, and would otherwise each make their own. */
const LOOKUP_PAUSE_MS = 50;

export class LeaderRequests {
  readonly #options: LeaderRequestsOptions;
  readonly #waiting: WaitingBatch[] = [];
  #known: TopicInfo | undefined;
  #lookedUpMs = Number.NEGATIVE_INFINITY;

  constructor(options: LeaderRequestsOptions) {
    this.#options = options;
    this.#known = options.known;
  }

  /** Makes one attempt. It rejects with a Trouble only if the batch was not sent. A partition may have only one call at a time. */
  send(partition: number, records: Uint8Array): Promise<BatchOutcome> {
    const batch = { index: partition, records, ...Promise.withResolvers<BatchOutcome>() };
    if (this.#waiting.push(batch) === 1) void this.#sendWaiting();
    return batch.promise;
  }

  async #sendWaiting(): Promise<void> {
    try {
      // The batches that the same task sends arrive during this wait.
      const topic = await (this.#known ?? this.#lookUp());
      const byLeader = Map.groupBy(this.#waiting.splice(0), ({ index }) => topic.partitions[index]?.leaderId ?? -1);
      for (const [leaderId, batches] of byLeader) this.#sendTo(leaderId, batches).catch((error: unknown) => this.#fail(batches, error));
    } catch (error) {
      this.#fail(this.#waiting.splice(0), error);
    }
  }

  async #lookUp(): Promise<TopicInfo> {
    const { client, topic } = this.#options;
    const { clock } = client.options;
    const pauseMs = this.#lookedUpMs + LOOKUP_PAUSE_MS - clock.monotonicMs();
    if (pauseMs > 0) await clock.sleep(pauseMs);
    this.#lookedUpMs = clock.monotonicMs();
    const [found] = await client.topics([topic]);
    this.#known = found;
    return found!;
  }

  async #sendTo(leaderId: number, batches: readonly WaitingBatch[]): Promise<void> {
    const { client, topic } = this.#options;
    if (leaderId < 0) {
      for (const batch of batches) this.#fail([batch], kafkaTrouble(ErrorCodes.LEADER_NOT_AVAILABLE, `partition ${topic}-${batch.index}`));
      return;
    }
    const leader = await client.broker(leaderId);
    const slices = new TimeSlices(client.options.clock, "a producer");
    for (const some of groupBySize(batches, REQUEST_BYTES, ({ records }) => records.length)) {
      if (slices.isOver) await slices.next();
      this.#request(leader, some).catch((error: unknown) => this.#fail(some, error));
    }
  }

  async #request(leader: ClientConnection, batches: readonly WaitingBatch[]): Promise<void> {
    const { topic, acks, timeoutMs = TIMEOUT_MS, onThrottle } = this.#options;
    const partitionData = batches.map(({ index, records }) => ({ index, records }));
    const request = newProduceRequest({ acks, timeoutMs, topicData: [newTopicProduceData({ name: topic, partitionData })] });
    const sending =
      acks === 0 ? leader.sendOnly(produceApi, request, VERSIONS).then(() => undefined) : leader.request(produceApi, request, VERSIONS);
    const response = await sending.catch(keepTrouble);
    if (response instanceof Trouble) this.#known = undefined;
    if (response instanceof Trouble || response === undefined) {
      for (const { resolve } of batches) resolve(response);
      return;
    }
    if (response.throttleTimeMs > 0) onThrottle?.(response.throttleTimeMs);
    const results = new Map(response.responses[0]?.partitionResponses.map((each) => [each.index, each]));
    for (const { index, resolve } of batches) {
      const result = results.get(index);
      if (result?.errorCode !== ErrorCodes.NONE) this.#known = undefined;
      resolve(result ?? kafkaTrouble(ErrorCodes.UNKNOWN_SERVER_ERROR, `the response lacks partition ${topic}-${index}`));
    }
  }

  /** Any failure, even one to connect, may mean that a leader has moved. */
  #fail(batches: readonly WaitingBatch[], error: unknown): void {
    this.#known = undefined;
    for (const { reject } of batches) reject(error);
  }
}

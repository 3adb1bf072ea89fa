/** Encodes and splits the Produce requests that a relay forwards to leaders, and encodes and joins their responses. */

import { ByteReader, ByteWriter } from "../../metadata/byte-codec.ts";
import { readList } from "../../metadata/layout.ts";
import type { ErrorCause } from "../../protocol/causes/error-causes.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  newPartitionProduceResponse,
  newProduceResponse,
  newTopicProduceResponse,
  type PartitionProduceData,
  type PartitionProduceResponse,
  type ProduceRequest,
  type ProduceResponse,
  produceApi,
  type TopicProduceData,
} from "../../protocol/messages/produce.ts";
import { json } from "../../protocol/own-tags.ts";
import { Reader } from "../../protocol/reader.ts";
import { Writer } from "../../protocol/writer.ts";
import { attachCause, findCause } from "../applications/error-notes.ts";

export interface ProduceHead {
  /**
   * True if this request may be overtaking an earlier batch of the same client. The relay may have rejected that batch, or it may have
   * gone to another broker.
   */
  readonly mayOvertake: boolean;
  /** For each partition, in the order of the request, the leader epoch that the forwarding broker knew when the request arrived there. */
  readonly leaderEpochs: readonly number[];
}

export function encodeProduceHead({ mayOvertake, leaderEpochs }: ProduceHead): Uint8Array {
  const w = new ByteWriter(16);
  w.boolean(mayOvertake);
  w.varint(leaderEpochs.length);
  for (const leaderEpoch of leaderEpochs) w.varint(leaderEpoch);
  return w.view();
}

export function decodeProduceHead(bytes: Uint8Array): ProduceHead {
  const r = new ByteReader(bytes);
  return { mayOvertake: r.boolean(), leaderEpochs: readList(r, 1, () => r.varint()) };
}

const listAnswers = ({ responses }: ProduceResponse): PartitionProduceResponse[] => responses.flatMap((topic) => topic.partitionResponses);

/**
 * Encodes a leader's Produce response for the relay that has forwarded the request. If errors have machine-readable causes (`ErrorCause`),
 * a JSON array is appended to the Kafka response, with a cause or null for each partition. A tagged field would not work, because Produce
 * versions below 9 have none.
 */
export function encodeProduceAnswer(response: ProduceResponse, apiVersion: number): Uint8Array {
  const writer = new Writer();
  produceApi.writeResponse(writer, response, apiVersion);
  if (writer.errors?.some(({ part }) => findCause(part) !== undefined) === true)
    writer.writeRaw(Buffer.from(JSON.stringify(listAnswers(response).map((answer) => findCause(answer) ?? null))));
  return writer.toBytes();
}

export function decodeProduceAnswer(bytes: Uint8Array, apiVersion: number): ProduceResponse {
  const reader = new Reader(bytes);
  const response = produceApi.readResponse(reader, apiVersion);
  if (reader.remaining === 0) return response;
  const causes = json<readonly (ErrorCause | null)[]>().decode(bytes.subarray(-reader.remaining));
  for (const [at, answer] of listAnswers(response).entries()) if (causes?.[at]) attachCause(answer, causes[at]);
  return response;
}

/**
 * A Produce request that is split into one request for each destination broker. `keys` has the destination of each partition, in the order
 * of the original request.
 */
export interface SplitProduce<Key> {
  readonly keys: readonly Key[];
  readonly parts: ReadonlyMap<Key, ProduceRequest>;
}

export function splitProduce<Key>(
  request: ProduceRequest,
  keyOf: (topic: TopicProduceData, batch: PartitionProduceData) => Key,
): SplitProduce<Key> {
  const keys: Key[] = [];
  const parts = new Map<Key, ProduceRequest>();
  for (const topic of request.topicData) {
    const ofTopic = new Map<Key, PartitionProduceData[]>();
    for (const partition of topic.partitionData) {
      const key = keyOf(topic, partition);
      keys.push(key);
      if (!ofTopic.get(key)?.push(partition)) ofTopic.set(key, [partition]);
    }
    for (const [key, partitionData] of ofTopic) {
      parts.getOrInsertComputed(key, () => ({ ...request, topicData: [] })).topicData.push({ ...topic, partitionData });
    }
  }
  return { keys, parts };
}

/** Joins the responses to the parts of `request`. Each response has the partitions of its part, in order. */
export function joinProduce<Key>(
  request: ProduceRequest,
  keys: readonly Key[],
  answers: ReadonlyMap<Key, ProduceResponse>,
): ProduceResponse {
  const queues = new Map([...answers].map(([key, response]) => [key, listAnswers(response).values()]));
  let next = 0;
  const responses = request.topicData.map(({ name, topicId, partitionData }) => {
    const partitionResponses = partitionData.map(() => queues.get(keys[next++]!)!.next().value!);
    return newTopicProduceResponse({ name, topicId, partitionResponses });
  });
  return newProduceResponse({ responses, throttleTimeMs: Math.max(0, ...answers.values().map(({ throttleTimeMs }) => throttleTimeMs)) });
}

/** Builds a response that says that nothing was appended, and makes the client look up the leader again. */
export function refuseProduce(request: ProduceRequest): ProduceResponse {
  return failProduce(request, { errorCode: ErrorCodes.NOT_LEADER_OR_FOLLOWER });
}

export function failProduce(
  { topicData }: ProduceRequest,
  error: Pick<PartitionProduceResponse, "errorCode"> & { readonly errorMessage?: string },
): ProduceResponse {
  const refuse = ({ index }: PartitionProduceData) => newPartitionProduceResponse({ index, baseOffset: -1n, ...error });
  return newProduceResponse({
    responses: topicData.map(({ name, topicId, partitionData }) =>
      newTopicProduceResponse({ name, topicId, partitionResponses: partitionData.map(refuse) }),
    ),
  });
}

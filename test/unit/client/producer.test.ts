import { expect, test } from "bun:test";
import type { KafkaClient } from "../../../src/client/kafka-client.ts";
import { Producer, splitBySize } from "../../../src/client/producer.ts";
import { loadAddon } from "../../../src/native/load-addon.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import type { ProduceRequest } from "../../../src/protocol/messages/produce.ts";
import { ManualClock } from "../support/manual-clock.ts";

test("a batch is bounded, a large record goes alone", () => {
  const record = (bytes: number) => ({ timestamp: 0n, key: null, value: new Uint8Array(bytes) });
  const sizes = [...splitBySize([record(10), record(600 * 1024), record(10), record(20)])].map((group) => group.length);
  expect(sizes).toEqual([1, 1, 2]);
});

test("a leader that cannot be reached is looked up again", async () => {
  const leaders = [1, 2];
  const sentTo: number[] = [];
  const clock = new ManualClock();
  const client = {
    options: { clock },
    retrying: (body: () => Promise<void>) => body().catch(body),
    topics: async () => [{ partitions: [{ partition: 0, leaderId: leaders.shift() }] }],
    broker: async (nodeId: number) => (nodeId === 1 ? Promise.reject(new Error("lost")) : { sendOnly: async () => sentTo.push(nodeId) }),
  } as unknown as KafkaClient;
  const addon = loadAddon();
  const producer = new Producer({ client, topic: "t", acks: 0, isIdempotent: false, codec: 0, blocks: addon, crc32c: addon.crc32c });
  const sending = producer.send(0, [{ timestamp: 0n, key: null, value: new Uint8Array(1) }]);
  await clock.settle();
  await clock.advance(50);
  await sending;
  expect(sentTo).toEqual([2]);
});

test("partitions share a request for each leader and megabyte, and only the rejected batch is sent again", async () => {
  const clock = new ManualClock();
  const requests: string[] = [];
  let lookUps = 0;
  const respond = (nodeId: number, { topicData }: ProduceRequest) => {
    const { partitionData } = topicData[0]!;
    requests.push(`${nodeId}: ${partitionData.map(({ index }) => index)}`);
    const judge = (index: number) => (index === 3 && nodeId === 1 ? ErrorCodes.NOT_LEADER_OR_FOLLOWER : ErrorCodes.NONE);
    return { responses: [{ partitionResponses: partitionData.map(({ index }) => ({ index, errorCode: judge(index) })).reverse() }] };
  };
  const client = {
    options: { clock },
    retrying: (body: () => Promise<void>) => body().catch(body),
    topics: async () => [{ partitions: [0, 1, 0, ++lookUps === 1 ? 1 : 2, 0, 1].map((leaderId) => ({ leaderId })) }],
    broker: async (nodeId: number) => ({ request: async (_api: unknown, request: ProduceRequest) => respond(nodeId, request) }),
  } as unknown as KafkaClient;
  const addon = loadAddon();
  const producer = new Producer({ client, topic: "t", acks: 1, isIdempotent: false, codec: 0, blocks: addon, crc32c: addon.crc32c });
  const send = (partition: number) =>
    producer.send(partition, [{ timestamp: 0n, key: null, value: new Uint8Array(partition % 2 ? 1 : 400_000) }]);
  const sending = Promise.all([0, 1, 2, 3, 4, 5].map(send));
  await clock.settle();
  await clock.advance(50);
  await sending;
  expect({ lookUps, requests }).toEqual({ lookUps: 2, requests: ["0: 0,2", "0: 4", "1: 1,3,5", "2: 3"] });
});

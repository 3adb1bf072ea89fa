import { expect, test } from "bun:test";
import { Consumer } from "../../../src/client/consumer.ts";
import type { KafkaClient, TopicInfo } from "../../../src/client/kafka-client.ts";
import { loadAddon } from "../../../src/native/load-addon.ts";
import { Codec } from "../../../src/protocol/compression.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { type FetchRequest, newFetchResponse, newPartitionData } from "../../../src/protocol/messages/fetch.ts";
import { encodeBatch } from "../../support/record-batch.ts";

/** A consumer of a log whose batches have one record each. */
function consume(batches: readonly Buffer[], from: bigint): Consumer {
  for (const [offset, batch] of batches.entries()) batch.writeBigInt64BE(BigInt(offset));
  const request = async (_: unknown, { topics }: FetchRequest) => {
    const records = Buffer.concat(batches.slice(Number(topics[0]!.partitions[0]!.fetchOffset)));
    return newFetchResponse({ responses: [{ topic: "orders", topicId: "", partitions: [newPartitionData({ records })] }] });
  };
  const client = { retrying: (work: () => unknown) => work(), broker: async () => ({ request }) } as unknown as KafkaClient;
  const topic = { name: "orders", partitions: [{ partition: 0, leaderId: 1 }] } as unknown as TopicInfo;
  return new Consumer(client, topic, new Map([[0, from]]), loadAddon());
}

test("a consumer from the beginning follows a start that retention has moved, but skips nothing once it has read", async () => {
  let start = 1n;
  const request = async (api: { name: string }, { topics }: FetchRequest) => {
    if (api.name === "ListOffsets")
      return { topics: [{ name: "orders", partitions: [{ partitionIndex: 0, errorCode: 0, offset: start }] }] };
    const { fetchOffset } = topics[0]!.partitions[0]!;
    const records = encodeBatch({ values: ["kept"] });
    records.writeBigInt64BE(fetchOffset);
    const partitions = [newPartitionData(fetchOffset < start ? { errorCode: ErrorCodes.OFFSET_OUT_OF_RANGE } : { records })];
    return newFetchResponse({ responses: [{ topic: "orders", topicId: "", partitions }] });
  };
  const client = { retrying: (work: () => unknown) => work(), broker: async () => ({ request }) } as unknown as KafkaClient;
  const topic = { name: "orders", partitions: [{ partition: 0, leaderId: 1 }] } as unknown as TopicInfo;
  const consumer = new Consumer(client, topic, new Map([[0, 0n]]), loadAddon());
  consumer.followStarts();
  expect([...(await consumer.poll(0)), ...(await consumer.poll(0))]).toMatchObject([{ offset: 1n }]);
  start = 5n;
  expect(await consumer.poll(0).catch((error: unknown) => error)).toMatchObject({ code: "offset-out-of-range" });
});

test.each(Object.entries(Codec))(
  "a batch that cannot be decoded is an error with its place, after the records before it: %s",
  async (_, codec) => {
    const damaged = encodeBatch({ values: ["lost"], attributes: codec, compress: () => Buffer.alloc(20, 0xff) });
    const log = [encodeBatch({ values: ["first"] }), damaged, encodeBatch({ values: ["last"] })];
    const consumer = consume(log, 0n);
    expect(await consumer.poll(0)).toMatchObject([{ offset: 0n }]);
    expect(await consumer.poll(0).catch((error: unknown) => error)).toMatchObject({
      code: "batch-damaged",
      message: expect.stringContaining("the batch at offset 1 in partition 0 of orders cannot be decoded: "),
      remedy: "Read that partition from offset 2 to skip the batch.",
    });
    expect(await consume(log, 2n).poll(0)).toMatchObject([{ offset: 2n }]);
  },
);

// Slow: `npm test` leaves this file to CI.
/** What a small Produce request with much content may cost. `nightly/cluster/request-limits.test.ts` measures the memory. */
import { expect, test } from "bun:test";
import { zstdCompressSync } from "node:zlib";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { newProduceRequest, newTopicProduceData, produceApi } from "../../../src/protocol/messages/produce.ts";
import { encodeBatch } from "../../support/record-batch.ts";
import { ApiHarness } from "../support/api-harness.ts";

const ZSTD = 4;
const packed = (value: string) => encodeBatch({ values: [value], attributes: ZSTD, compress: (content) => zstdCompressSync(content) });
/** It has about 130 bytes. */
const MEGABYTE = packed("0".repeat(1_000_000));

function start(configs: Record<string, string> = {}) {
  const api = new ApiHarness();
  const { topicId } = api.metadata.addTopic("t", 1, { "message.timestamp.type": "LogAppendTime", ...configs });
  const produce = async (batches: readonly Uint8Array[]) => {
    const partitionData = batches.map((batch) => ({ index: 0, records: Uint8Array.from(batch) }));
    const topicData = [newTopicProduceData({ name: "t", partitionData })];
    const response = await api.call(produceApi, 12, newProduceRequest({ acks: -1, timeoutMs: 1000, topicData }));
    return response!.responses[0]!.partitionResponses;
  };
  return { api, produce, topicId };
}

test("other requests are served while batches with much content are validated, and those stay in order", async () => {
  const { api, produce } = start();
  await produce([packed("first")]);
  const costly = produce([packed("before"), MEGABYTE, MEGABYTE, packed("after")]);
  const ordinary = await produce([packed("other")]);
  await api.clock.settle();
  const offsets = { ordinary: ordinary[0]!.baseOffset, costly: (await costly).map(({ baseOffset }) => baseOffset) };
  expect(offsets).toEqual({ ordinary: 1n, costly: [2n, 3n, 4n, 5n] });
});

test("batches whose partition begins to move during their validation wait, and are appended if the move is cancelled", async () => {
  const { api, produce, topicId } = start();
  await produce([packed("first")]);
  const costly = produce([packed("before"), MEGABYTE]);
  const frozen = api.partitions.freeze([{ topicId, partition: 0 }]);
  await api.clock.settle();
  api.partitions.unfreeze(frozen);
  await api.clock.settle();
  expect((await costly).map(({ baseOffset }) => baseOffset)).toEqual([1n, 2n]);
});

test("nothing is appended if the connection closes before the last batch is validated", async () => {
  const { api, produce } = start();
  const costly = produce([packed("before"), MEGABYTE]);
  api.closing.abort();
  await api.clock.settle();
  expect((await costly).map(({ errorCode }) => errorCode)).toEqual([ErrorCodes.REQUEST_TIMED_OUT, ErrorCodes.REQUEST_TIMED_OUT]);
  expect(api.storage.streams.size).toBe(0);
});

test("the batches that a request's rewriting takes beyond its memory are rejected, and the memory returns", async () => {
  const { api, produce } = start({ "compression.type": "uncompressed" });
  const first = produce(Array(110).fill(MEGABYTE));
  const second = produce(Array(60).fill(MEGABYTE));
  await api.clock.endTurnsUntil(Promise.all([first, second]));
  const answers = await first;
  expect(answers.findIndex(({ errorCode }) => errorCode !== ErrorCodes.NONE)).toBe(104);
  expect(answers.at(-1)).toMatchObject({
    errorCode: ErrorCodes.MESSAGE_TOO_LARGE,
    errorMessage: expect.stringContaining("max.request.size"),
  });
  expect((await second).filter(({ errorCode }) => errorCode !== ErrorCodes.NONE)).toEqual([]);
});

/** A producer hears of a gap in its sequence only if it has made that gap itself. */
import { expect, test } from "bun:test";
import { Trouble } from "../../../src/base/trouble.ts";
import { ErrorCodes, errorInfo } from "../../../src/protocol/error-codes.ts";
import { newPartitionProduceData, newProduceRequest, newTopicProduceData, produceApi } from "../../../src/protocol/messages/produce.ts";
import { TURN_AWAY_MS } from "../../../src/zones/relayed-clients.ts";
import { ApiHarness } from "../support/api-harness.ts";
import { settle } from "../support/manual-clock.ts";
import { makeBatch } from "../support/record-batches.ts";
import { produce, ScriptedGate } from "../support/transactions.ts";

const [STORED, RETRY, GAP] = ["NONE", "NOT_LEADER_OR_FOLLOWER", "OUT_OF_ORDER_SEQUENCE_NUMBER"] as const;

/** Each batch has two records. Producer 7 has written the sequences 0 and 1 to partition 0. */
async function start() {
  const api = new ApiHarness();
  const { topicId } = api.metadata.addTopic("t", 2);
  const records = [{ value: "a" }, { value: "b" }];
  /** One request, with the first sequence of a batch for each partition. Returns the first one's result. */
  const send = async (sequences: number | readonly number[], producerEpoch = 0) => {
    const partitionData = [sequences]
      .flat()
      .map((baseSequence, index) =>
        newPartitionProduceData({ index, records: makeBatch({ producerId: 7n, producerEpoch, baseSequence, records }) }),
      );
    const request = newProduceRequest({ acks: -1, timeoutMs: 1000, topicData: [newTopicProduceData({ name: "t", partitionData })] });
    const response = await api.callOverWire(produceApi, 9, request);
    return errorInfo(response.responses[0]!.partitionResponses[0]!.errorCode)?.name;
  };
  const timeOut = async (baseSequence: number, producerEpoch = 0) => {
    api.storage.hasRoom = false;
    const answer = send(baseSequence, producerEpoch);
    await settle();
    await api.clock.advance(1001);
    expect(await answer).toBe("REQUEST_TIMED_OUT");
    api.storage.grant();
  };
  expect(await send([0, 0])).toBe(STORED);
  return { api, topicId, send, timeOut };
}

test("the batches behind one that found no room are rejected too, and stored in order when they are retried", async () => {
  const { api, topicId, send, timeOut } = await start();
  await timeOut(2);
  expect([await send(4), await send(6)]).toEqual([RETRY, RETRY]);
  expect([await send(2), await send(4), await send(6)]).toEqual([STORED, STORED, STORED]);
  expect(api.storage.stream(topicId, 0).nextOffset).toBe(8);
});

test.each([
  [undefined, STORED, 0],
  ["pause", STORED, TURN_AWAY_MS.pause],
  ["reject", RETRY, TURN_AWAY_MS.pause],
])("in the step %p of turning a client away, its batch gets %s and a pause of %d ms", async (turnAway, error, throttleTimeMs) => {
  const api = new ApiHarness();
  api.metadata.addTopic("t", 1);
  Object.assign(api.connection, { turnAway });
  const topicData = [newTopicProduceData({ name: "t", partitionData: [newPartitionProduceData({ index: 0, records: makeBatch() })] })];
  const response = await api.callOverWire(produceApi, 9, newProduceRequest({ acks: -1, timeoutMs: 1000, topicData }));
  expect([errorInfo(response.responses[0]!.partitionResponses[0]!.errorCode)?.name, response.throttleTimeMs]).toEqual([
    error,
    throttleTimeMs,
  ]);
});

test("a new producer's second batch does not overtake the first one, which was turned away", async () => {
  const api = new ApiHarness();
  api.metadata.addTopic("t", 1);
  const send = async (baseSequence: number, isTurnedAway: boolean) => {
    Object.assign(api.connection, { turnAway: isTurnedAway ? "reject" : undefined });
    const records = makeBatch({ producerId: 7n, producerEpoch: 0, baseSequence, records: [{ value: "a" }] });
    const topicData = [newTopicProduceData({ name: "t", partitionData: [newPartitionProduceData({ index: 0, records })] })];
    const response = await api.callOverWire(produceApi, 9, newProduceRequest({ acks: -1, timeoutMs: 1000, topicData }));
    return errorInfo(response.responses[0]!.partitionResponses[0]!.errorCode)?.name;
  };
  expect([await send(0, true), await send(1, false), await send(0, false), await send(1, false)]).toEqual([RETRY, RETRY, STORED, STORED]);
});

test("each failed retry covers the batches behind it again", async () => {
  const { send, timeOut } = await start();
  for (let round = 0; round < 3; round++) {
    await timeOut(2);
    expect([await send(4), await send(6)]).toEqual([RETRY, RETRY]);
  }
});

test("a new batch is covered although the first one has failed again before it", async () => {
  const { send, timeOut } = await start();
  await timeOut(2);
  expect(await send(4)).toBe(RETRY);
  await timeOut(2);
  expect(await send(6)).toBe(RETRY);
});

test("a producer that gives the rejected batch up learns of the gap with its next attempt", async () => {
  const { send, timeOut } = await start();
  await timeOut(2);
  expect([await send(4), await send(4)]).toEqual([RETRY, GAP]);
});

test("a rejection hides no other gap: not further ahead, and not under another epoch", async () => {
  const { send, timeOut } = await start();
  await timeOut(2);
  expect([await send(6), await send(4, 1)]).toEqual([GAP, GAP]);
});

test("the batches behind a real gap are out of order too, and are not told to retry", async () => {
  const { send } = await start();
  expect([await send(4), await send(6), await send(8)]).toEqual([GAP, GAP, GAP]);
});

test("the second batch of a new epoch is rejected if the first one was", async () => {
  const { send, timeOut } = await start();
  await timeOut(0, 1);
  expect([await send(2, 1), await send(0, 1), await send(2, 1)]).toEqual([RETRY, STORED, STORED]);
});

test("a rejection counts although its response still waits for another partition's write", async () => {
  const { api, topicId, send } = await start();
  const log = api.partitions.getOpen(topicId, 0)!;
  api.storage.isDurableAtOnce = false;
  const frozen = api.partitions.freeze([{ topicId, partition: 0 }]);
  const first = send([2, 2]);
  await settle();
  await api.clock.advance(1001);
  api.partitions.unfreeze(frozen);
  const second = send(4);
  await settle();
  api.storage.release();
  expect({ first: await first, second: await second, end: log.logEndOffset }).toEqual({ first: RETRY, second: RETRY, end: 2 });
});

test("a transaction's second batch does not overtake a first one that was rejected before its verification", async () => {
  const api = new ApiHarness({}, undefined, undefined, new ScriptedGate());
  const { topicId } = api.metadata.addTopic("t", 1);
  const readCheckpoint = api.storage.readCheckpoint.bind(api.storage);
  const send = async (sequence: number) => (await produce(api, { producerId: 7, sequence, apiVersion: 11 })).errorCode;
  api.storage.readCheckpoint = () => Promise.reject(new Trouble({ code: "store-unavailable", message: "no bucket", retryable: true }));
  expect(await send(0)).toBe(ErrorCodes.NOT_LEADER_OR_FOLLOWER);
  api.storage.readCheckpoint = readCheckpoint;
  expect(await send(1)).toBe(ErrorCodes.NOT_LEADER_OR_FOLLOWER);
  expect([await send(0), await send(1)]).toEqual([ErrorCodes.NONE, ErrorCodes.NONE]);
  expect(api.storage.stream(topicId, 0).nextOffset).toBe(2);
});

import { describe, expect, test } from "bun:test";
import { Trouble } from "../../../../src/base/trouble.ts";
import { MOVE_WAIT_MS } from "../../../../src/link/forward/forwarder.ts";
import { IDLE_MS } from "../../../../src/link/forward/source-routes.ts";
import { UNKNOWN_OUTCOME_MS } from "../../../../src/link/forward/unknown-outcomes.ts";
import { findCopyRefusal } from "../../../../src/metadata/links/copy-refusals.ts";
import { readBatchProducer } from "../../../../src/partition/batch/batch-validation.ts";
import { MAX_EMPTY_OFFSETS, makeEmptyBatch } from "../../../../src/partition/batch/empty-batch.ts";
import { ErrorCodes } from "../../../../src/protocol/error-codes.ts";
import { addPartitionsToTxnApi, newAddPartitionsToTxnRequest } from "../../../../src/protocol/messages/add-partitions-to-txn.ts";
import { ATTRIBUTES_AT, CRC_AT, TRANSACTIONAL_BIT } from "../../../../src/protocol/record-batch.ts";
import { addTenant } from "../../support/add-tenant.ts";
import { makeBatch } from "../../support/record-batches.ts";
import { tableCrc32c } from "../../support/table-crc32c.ts";
import { EARLY_IDS, FLOOR, ForwardingBroker, type Sent } from "./forwarding-broker.ts";

const { NONE, NOT_ENOUGH_REPLICAS, REQUEST_TIMED_OUT, POLICY_VIOLATION } = ErrorCodes;

const plain = (value = "v") => makeBatch({ records: [{ value }] });
const numbered = (baseSequence: number, id = FLOOR) => makeBatch({ producerId: BigInt(id), producerEpoch: 0, baseSequence });
const transactional = (id: number) =>
  makeBatch({ producerId: BigInt(id), producerEpoch: 0, baseSequence: 0, attributes: TRANSACTIONAL_BIT });
const codeOf = ({ answers }: Sent) => answers?.[0]?.errorCode;
const offsetOf = ({ answers }: Sent) => Number(answers?.[0]?.baseOffset);
const reconnect = ({ connection }: ForwardingBroker) => ({ ...connection, closed: new AbortController().signal });

/** From then on, the connection's batches are pipelined. */
async function writeFirst(broker: ForwardingBroker): Promise<void> {
  await broker.produce({ t: plain() });
  await broker.requests[0]!.answer({ baseOffset: 0n });
  await broker.copy(plain());
}

describe("a forwarded batch", () => {
  test("keeps the client's bytes, and is acknowledged only when the copy has it", async () => {
    const broker = await ForwardingBroker.start({ "message.timestamp.type": "LogAppendTime" });
    const sent = await broker.produce({ t: plain(), own: plain() }, { acks: 1 });
    expect(broker.requests).toMatchObject([{ acks: -1, batches: [Uint8Array.from(plain())] }]);
    await broker.requests[0]!.answer({ baseOffset: 1n, logAppendTimeMs: 77n });
    await broker.copy(plain("of another producer"));
    expect(sent.answers).toBeUndefined();
    await broker.copy(plain());
    expect(sent.answers).toMatchObject([
      { errorCode: NONE, baseOffset: 1n, logAppendTimeMs: 77n },
      { errorCode: NONE, baseOffset: 0n },
    ]);
  });

  test("of a tenant is refused without a word of the link or of its source", async () => {
    const broker = await ForwardingBroker.start({}, "shop.t");
    await addTenant(broker.metadata, "shop");
    const produce = async (batch = plain(), fields = {}) => {
      const sent = await broker.produce({ "shop.t": batch }, fields);
      await broker.advance(2_000);
      return sent.answers?.[0]?.errorMessage;
    };
    const messages = [await produce(transactional(FLOOR), { transactionalId: "x" })];
    broker.isFollowing = false;
    messages.push(await produce());
    broker.setTopic({ state: "stopped" });
    const { image } = broker.metadata;
    messages.push(await produce(), findCopyRefusal(image, image.getTopic("shop.t")!, "grow"));
    expect(messages).toEqual(
      ["takes no transactions", "cannot take the batch", "takes no writes", "a link writes"].map((words) => expect.stringContaining(words)),
    );
    expect(messages.join()).not.toContain("old");
  });

  test("is refused with the remedy without --forward, for a stopped copy and in a transaction", async () => {
    const broker = await ForwardingBroker.start();
    const refusal = (text: string) => [{ errorCode: POLICY_VIOLATION, errorMessage: expect.stringContaining(text) }];
    const inTransaction = await broker.produce({ t: transactional(FLOOR) }, { transactionalId: "x" });
    expect(inTransaction.answers).toMatchObject(refusal("weir link promote old --topic t"));
    const addition = newAddPartitionsToTxnRequest({ v3AndBelowTransactionalId: "x", v3AndBelowTopics: [{ name: "t", partitions: [0] }] });
    const added = await broker.callOverWire(addPartitionsToTxnApi, 3, addition);
    expect(added.resultsByTopicV3AndBelow[0]?.resultsByPartition[0]?.partitionErrorCode).toBe(POLICY_VIOLATION);
    broker.setLink({ forwards: false });
    expect((await broker.produce({ t: plain() })).answers).toMatchObject(refusal("weir link update old --forward"));
    broker.setTopic({ state: "stopped" });
    expect((await broker.produce({ t: plain() })).answers).toMatchObject(refusal("weir link status old"));
    expect([broker.requests.length, broker.log.logEndOffset]).toEqual([0, 0]);
  });

  test.each([
    ["MESSAGE_TOO_LARGE", "MESSAGE_TOO_LARGE"],
    ["OUT_OF_ORDER_SEQUENCE_NUMBER", "OUT_OF_ORDER_SEQUENCE_NUMBER"],
    ["TOPIC_AUTHORIZATION_FAILED", "NOT_ENOUGH_REPLICAS"],
    ["NOT_ENOUGH_REPLICAS_AFTER_APPEND", "REQUEST_TIMED_OUT"],
    ["UNKNOWN_SERVER_ERROR", "REQUEST_TIMED_OUT"],
    ["DUPLICATE_SEQUENCE_NUMBER", "REQUEST_TIMED_OUT"],
  ] as const)("gets the source's %s as %s", async (said, told) => {
    const broker = await ForwardingBroker.start();
    const sent = await broker.produce({ t: numbered(0) });
    await broker.requests[0]!.answer({ errorCode: ErrorCodes[said] });
    expect(codeOf(sent)).toBe(ErrorCodes[told]);
  });

  test("is retried if the link cannot log in", async () => {
    const broker = await ForwardingBroker.start();
    broker.loginTrouble = new Trouble({ code: "sasl-authentication-failed", message: "wrong password", retryable: false });
    expect(codeOf(await broker.produce({ t: plain() }))).toBe(NOT_ENOUGH_REPLICAS);
    expect(broker.logger.names()).toContain("link.forward-failed");
  });

  test("goes to the new leader after the source has refused it", async () => {
    const broker = await ForwardingBroker.start();
    await broker.produce({ t: plain() });
    broker.leaderPort = 2;
    await broker.requests[0]!.answer({ errorCode: ErrorCodes.NOT_LEADER_OR_FOLLOWER });
    await broker.advance(100);
    await broker.produce({ t: plain() }, {}, reconnect(broker));
    expect(broker.requests.map(({ port }) => port)).toEqual([1, 2]);
  });

  test.each([0n, -1n, 2n ** 62n])("is not acknowledged at the offset %p, where the copy cannot have it", async (baseOffset) => {
    const broker = await ForwardingBroker.start();
    await broker.copy(plain("old"));
    const sent = await broker.produce({ t: plain() });
    await broker.requests[0]!.answer({ baseOffset });
    expect(codeOf(sent)).toBe(REQUEST_TIMED_OUT);
  });

  test("is acknowledged as a duplicate if the copy has it already", async () => {
    const broker = await ForwardingBroker.start();
    await broker.copy(numbered(0));
    const sent = await broker.produce({ t: numbered(0) });
    await broker.requests[0]!.answer({ baseOffset: 0n });
    expect([codeOf(sent), offsetOf(sent)]).toEqual([NONE, 0]);
  });

  test("with acks=0 is sent although the client has gone, and its failure closes the connection", async () => {
    const broker = await ForwardingBroker.start();
    broker.closing.abort();
    const sent = await broker.produce({ t: plain() }, { acks: 0 });
    await broker.requests[0]!.drop();
    expect(sent.error).toMatchObject({ code: "produce-unacknowledged-error" });
  });

  test("waits for no poll of the metadata log, although the copy lacks the batch before it", async () => {
    const broker = await ForwardingBroker.start();
    await broker.copy(numbered(0));
    let pollCount = 0;
    broker.metadata.onReadOn = () => void pollCount++;
    for (const sequence of [1, 2, 3]) await broker.produce({ t: numbered(sequence) });
    expect({ forwarded: broker.requests.length, pollCount }).toEqual({ forwarded: 3, pollCount: 0 });
  });

  test("has one pipelined connection for each client, which ends with it or when idle", async () => {
    const broker = await ForwardingBroker.start();
    await writeFirst(broker);
    await broker.produce({ t: plain() });
    await broker.produce({ t: plain() });
    await broker.produce({ t: plain() }, {}, reconnect(broker));
    expect([broker.requests.length, broker.connections.length]).toEqual([4, 2]);
    for (const [index, request] of broker.requests.entries().drop(1)) {
      await request.answer({ baseOffset: BigInt(index) });
      await broker.copy(plain());
    }
    broker.closing.abort();
    await broker.advance(1_000);
    expect(broker.connections.map(({ isOpen }) => isOpen)).toEqual([false, true]);
    await broker.advance(IDLE_MS);
    expect(broker.connections.map(({ isOpen }) => isOpen)).toEqual([false, false]);
  });
});

describe("no batch overtakes a failed one of its connection", () => {
  test.each([
    ["with", numbered(0), numbered(1)],
    ["without", plain(), plain()],
  ])("the second batch of a new producer %s idempotence waits for the first, and is refused after its failure", async (_, one, two) => {
    const broker = await ForwardingBroker.start();
    const [first, second] = [await broker.produce({ t: one }), await broker.produce({ t: two })];
    await broker.requests[0]!.answer({ errorCode: NOT_ENOUGH_REPLICAS });
    expect({ first: codeOf(first), second: codeOf(second), requests: broker.requests.length }).toEqual({
      first: NOT_ENOUGH_REPLICAS,
      second: NOT_ENOUGH_REPLICAS,
      requests: 1,
    });
    expect(broker.connectionEnds).toContain(0);
  });

  test("a copy that is behind refuses, and the connection ends only when it follows again", async () => {
    const broker = await ForwardingBroker.start();
    broker.isFollowing = false;
    const first = await broker.produce({ t: plain(), own: plain() });
    await broker.advance(1_100);
    expect(first.answers).toMatchObject([{ errorCode: NOT_ENOUGH_REPLICAS }, { errorCode: NONE }]);
    expect(broker.connectionEnds).toEqual([]);
    broker.isFollowing = true;
    expect(codeOf(await broker.produce({ t: plain() }))).toBe(NOT_ENOUGH_REPLICAS);
    expect({ connectionEnds: broker.connectionEnds, requests: broker.requests }).toEqual({ connectionEnds: [0], requests: [] });
  });

  test("a producer is not told to retry while the source can still append the batch behind the retry", async () => {
    const broker = await ForwardingBroker.start();
    const sent = await broker.produce({ t: plain() }, { timeoutMs: 2_000 });
    await broker.advance(5_000);
    expect(sent.answers).toBeUndefined();
    await broker.requests[0]!.answer({ baseOffset: 0n });
    await broker.advance(100);
    await broker.copy(plain());
    expect(codeOf(sent)).toBe(NONE);
  });

  test("a batch whose time is over before the source is connected is never sent, nor is the next", async () => {
    const broker = await ForwardingBroker.start();
    const connecting = Promise.withResolvers<void>();
    broker.connecting = connecting.promise;
    const [first, second] = [await broker.produce({ t: plain() }, { timeoutMs: 2_000 }), await broker.produce({ t: plain() })];
    await broker.advance(2_000);
    connecting.resolve();
    await broker.runPromises();
    expect({ first: codeOf(first), second: codeOf(second), requests: broker.requests }).toEqual({
      first: NOT_ENOUGH_REPLICAS,
      second: NOT_ENOUGH_REPLICAS,
      requests: [],
    });
  });

  test.each([
    ["the source refuses", { errorCode: NOT_ENOUGH_REPLICAS }],
    ["the copy lacks", { baseOffset: 9n }],
  ])("without idempotence, a batch that was sent behind one that %s is retried too", async (_, answer) => {
    const broker = await ForwardingBroker.start();
    await writeFirst(broker);
    const [first, second] = [await broker.produce({ t: plain("a") }), await broker.produce({ t: plain("b") })];
    await broker.requests[1]!.answer(answer);
    await broker.requests[2]!.answer({ baseOffset: 1n });
    await broker.copy(plain("b"));
    await broker.advance(30_000);
    expect({ hasFirstSucceeded: codeOf(first) === NONE, second: codeOf(second) }).toEqual({
      hasFirstSucceeded: false,
      second: REQUEST_TIMED_OUT,
    });
  });
});

describe("a switch", () => {
  test("finishes forwarded batches, and appends held ones in order with their sequences", async () => {
    const broker = await ForwardingBroker.start();
    const sent = [await broker.produce({ t: numbered(0) })];
    broker.setTopic({ state: "promoting" });
    sent.push(await broker.produce({ t: numbered(1) }), await broker.produce({ t: numbered(2) }));
    const settled = broker.settle(broker.topicId);
    await broker.requests[0]!.answer({ baseOffset: 0n });
    expect(Bun.peek.status(settled)).toBe("pending");
    await broker.copy(numbered(0));
    expect([await settled, sent[1]!.answers]).toEqual([true, undefined]);
    broker.setTopic({ state: "promoted", endOffsets: [1] });
    await broker.runPromises();
    expect([sent.map(offsetOf), broker.requests.length]).toEqual([[0, 1, 2], 1]);
  });

  test("that is given up forwards the held batches", async () => {
    const broker = await ForwardingBroker.start();
    broker.setTopic({ state: "promoting" });
    await broker.produce({ t: plain("a") });
    await broker.produce({ t: plain("b") });
    await broker.advance(10_000);
    expect(broker.requests).toEqual([]);
    broker.setTopic({ state: "copying" });
    await broker.runPromises();
    await broker.requests[0]!.answer({ baseOffset: 0n });
    await broker.copy(plain("a"));
    expect(broker.requests.flatMap(({ batches }) => batches)).toEqual([plain("a"), plain("b")].map((bytes) => Uint8Array.from(bytes)));
  });

  test("is not made while a batch may still arrive at the source", async () => {
    const broker = await ForwardingBroker.start();
    await broker.produce({ t: plain() });
    await broker.requests[0]!.drop();
    expect(await broker.settle(broker.topicId)).toBe(false);
    await broker.advance(UNKNOWN_OUTCOME_MS);
    expect(await broker.settle(broker.topicId)).toBe(true);
  });

  test("need not wait once the source has the retry of an idempotent batch", async () => {
    const broker = await ForwardingBroker.start();
    await broker.produce({ t: numbered(0) });
    await broker.requests[0]!.drop();
    await broker.produce({ t: numbered(0) }, {}, reconnect(broker));
    await broker.requests[1]!.answer({ baseOffset: 0n });
    await broker.copy(numbered(0));
    expect(await broker.settle(broker.topicId)).toBe(true);
  });

  test("by failover acknowledges nothing that was not copied, and nothing behind it", async () => {
    const broker = await ForwardingBroker.start();
    const first = await broker.produce({ t: plain() });
    await broker.requests[0]!.answer({ baseOffset: 0n });
    broker.setTopic({ state: "failed-over" });
    const second = await broker.produce({ t: plain() });
    await broker.copy(plain("the log grows without the source"));
    expect([codeOf(first), codeOf(second)]).toEqual([REQUEST_TIMED_OUT, NOT_ENOUGH_REPLICAS]);
  });
});

describe("a move of a partition that forwards to the source", () => {
  test("waits for forwarded batches, and holds new ones", async () => {
    const broker = await ForwardingBroker.start();
    const first = await broker.produce({ t: plain() });
    const holding = broker.forwarder.holdForMove([broker.log])!;
    const second = await broker.produce({ t: plain() });
    await broker.requests[0]!.answer({ baseOffset: 0n });
    expect(Bun.peek.status(holding)).toBe("pending");
    await broker.copy(plain());
    const endHold = await holding;
    broker.metadata.setPartition(broker.topicId, 0, { ownerNodeId: 2, leaderEpoch: broker.log.leaderEpoch + 1 });
    endHold();
    await broker.runPromises();
    expect({ first: codeOf(first), second: codeOf(second), requests: broker.requests.length }).toEqual({
      first: NONE,
      second: ErrorCodes.NOT_LEADER_OR_FOLLOWER,
      requests: 1,
    });
  });

  test("ends the sending of batches that still wait for their connection", async () => {
    const broker = await ForwardingBroker.start();
    const connecting = Promise.withResolvers<void>();
    broker.connecting = connecting.promise;
    const sent = await broker.produce({ t: plain() });
    broker.isFollowing = false;
    connecting.resolve();
    await broker.runPromises();
    expect({ code: codeOf(sent), requests: broker.requests }).toEqual({ code: NOT_ENOUGH_REPLICAS, requests: [] });
  });

  test("does not wait for a silent source longer than a second", async () => {
    const broker = await ForwardingBroker.start();
    await broker.produce({ t: plain() });
    const holding = broker.forwarder.holdForMove([broker.log])!;
    await broker.advance(MOVE_WAIT_MS);
    expect(Bun.peek.status(holding)).toBe("fulfilled");
  });
});

describe("a producer id that both clusters have assigned", () => {
  test("is replaced in forwarded batches, and other ids pass", async () => {
    const broker = await ForwardingBroker.start();
    await broker.produce({ t: numbered(0, 7) });
    await broker.produce({ t: numbered(0, EARLY_IDS) }, {}, reconnect(broker));
    const [replaced, kept] = broker.requests.map(({ batches }) => batches[0]!);
    expect(readBatchProducer(replaced!).producerId).toBe(FLOOR - 8);
    expect(new DataView(replaced!.buffer).getUint32(CRC_AT)).toBe(tableCrc32c(replaced!, ATTRIBUTES_AT, replaced!.length));
    expect(kept).toEqual(Uint8Array.from(numbered(0, EARLY_IDS)));
  });

  test("makes no new batch a duplicate, also after the link was deleted", async () => {
    const broker = await ForwardingBroker.start();
    await broker.copy(numbered(0, 7));
    broker.setTopic(undefined);
    const [sent, retried] = [await broker.produce({ t: numbered(0, 7) }), await broker.produce({ t: numbered(0, 7) })];
    expect({ sentOffset: offsetOf(sent), retriedOffset: offsetOf(retried), logEndOffset: broker.log.logEndOffset }).toEqual({
      sentOffset: 1,
      retriedOffset: 1,
      logEndOffset: 2,
    });
    expect(codeOf(await broker.produce({ t: transactional(7) }, { transactionalId: "x" }))).toBe(ErrorCodes.UNKNOWN_PRODUCER_ID);
  });
});

test("after a failover, a producer does not wait for a refused batch that another broker has written since", async () => {
  const broker = await ForwardingBroker.start();
  const first = await broker.produce({ t: numbered(0) });
  await broker.requests[0]!.answer({ errorCode: NOT_ENOUGH_REPLICAS });
  await broker.copy(numbered(0));
  await broker.copy(makeEmptyBatch({ baseOffset: 0, offsets: MAX_EMPTY_OFFSETS, leaderEpoch: 0 }, tableCrc32c));
  broker.setTopic({ state: "failed-over" });
  const next = await broker.produce({ t: numbered(1) }, {}, reconnect(broker));
  broker.storage.release();
  await broker.runPromises();
  expect([codeOf(first), codeOf(next)]).toEqual([NOT_ENOUGH_REPLICAS, NONE]);
});

test("after a gap, a producer waits only two retries for a refused batch that may be lost", async () => {
  const broker = await ForwardingBroker.start();
  await broker.produce({ t: numbered(0) });
  await broker.requests[0]!.answer({ errorCode: NOT_ENOUGH_REPLICAS });
  await broker.copy(makeEmptyBatch({ baseOffset: 0, offsets: MAX_EMPTY_OFFSETS, leaderEpoch: 0 }, tableCrc32c));
  broker.setTopic({ state: "failed-over" });
  const codes = [];
  while (codes.length < 3) {
    const next = await broker.produce({ t: numbered(1) }, {}, reconnect(broker));
    broker.storage.release();
    await broker.runPromises();
    codes.push(codeOf(next));
  }
  expect(codes).toEqual([ErrorCodes.NOT_LEADER_OR_FOLLOWER, ErrorCodes.NOT_LEADER_OR_FOLLOWER, NONE]);
});

describe("a connection that was just rejected", () => {
  /** Each read of the metadata log lasts until `endRead` is called. */
  async function rejectOnce() {
    const broker = await ForwardingBroker.start();
    broker.setLink({ forwards: false });
    let read = Promise.withResolvers<boolean>();
    broker.metadata.readOn = () => read.promise;
    const endRead = (isRead = true) => {
      read.resolve(isRead);
      read = Promise.withResolvers();
      return broker.runPromises();
    };
    const first = await broker.produce({ t: plain() });
    await endRead();
    expect(codeOf(first)).toBe(POLICY_VIOLATION);
    return { broker, endRead };
  }

  test("appends to other topics at once, and is rejected again only after a new read", async () => {
    const { broker, endRead } = await rejectOnce();
    const sent = await broker.produce({ t: plain(), own: plain() });
    const own = broker.partitions.find(broker.metadata.image.getTopic("own")!.topicId, 0);
    expect({ own, answers: sent.answers }).toMatchObject({ own: { logEndOffset: 1 }, answers: undefined });
    await endRead();
    broker.storage.release();
    await broker.runPromises();
    expect(sent.answers).toMatchObject([{ errorCode: POLICY_VIOLATION }, { errorCode: NONE }]);
  });

  test.each([
    ["a failover", (broker: ForwardingBroker) => broker.setTopic({ state: "failed-over" })],
    ["forwarding", (broker: ForwardingBroker) => broker.setLink({ forwards: true })],
  ])("retries if that read finds %s, and the batch behind it does not overtake", async (_name, change) => {
    const { broker, endRead } = await rejectOnce();
    const first = await broker.produce({ t: plain() });
    change(broker);
    const second = await broker.produce({ t: plain() });
    await endRead();
    expect({ codes: [first, second].map(codeOf), forwarded: broker.requests.length }).toEqual({
      codes: [NOT_ENOUGH_REPLICAS, NOT_ENOUGH_REPLICAS],
      forwarded: 0,
    });
  });

  test("retries if that read fails, and then does not wait for each response", async () => {
    const { broker, endRead } = await rejectOnce();
    const first = await broker.produce({ t: plain() });
    await endRead(false);
    expect([first, await broker.produce({ t: plain() })].map(codeOf)).toEqual([NOT_ENOUGH_REPLICAS, NOT_ENOUGH_REPLICAS]);
  });
});

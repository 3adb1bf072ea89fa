/** Which batches of a producer wait for an earlier one, while the partition does not know that producer. */
import { expect, mock, test } from "bun:test";
import { BatchOrder } from "../../../src/api/produce/batch-order.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { ManualClock } from "../support/manual-clock.ts";

const toAppend = (baseSequence: number, producerEpoch = 0, index = 0, producerId = 7) =>
  ({
    topic: { topicId: "id", name: "t" },
    answer: { index, errorCode: ErrorCodes.NOT_LEADER_OR_FOLLOWER },
    batch: { producerId, producerEpoch, baseSequence },
  }) as never;

function make(hasMovedHere = false) {
  const clock = new ManualClock();
  const order = new BatchOrder({ clock } as never);
  const log = { hasMovedHere, knowsProducer: () => false, hasSequenceOf: () => false, expectsFirstBatches: () => hasMovedHere };
  const refuse = (...place: Parameters<typeof toAppend>) => order.noteRefused([toAppend(...place)]);
  /** As in a request that has waited, a batch that is held back is also noted as rejected. */
  const isHeld = (...place: Parameters<typeof toAppend>): boolean => {
    const held = order.holdsBack(toAppend(...place), log as never);
    if (held) refuse(...place);
    return held;
  };
  return {
    clock,
    order,
    refuse,
    isHeld,
    send: (...sequences: number[]) => sequences.map((sequence) => (isHeld(sequence) ? "held" : sequence)),
  };
}

test("what lies behind the lowest rejected sequence waits for it, and nothing else does", () => {
  const { refuse, isHeld, send } = make();
  expect(send(4)).toEqual([4]);
  for (const sequence of [4, 2, 9]) refuse(sequence);
  expect(send(1, 2, 3, 9)).toEqual([1, 2, "held", "held"]);
  expect([isHeld(3, 1), isHeld(3, 0, 1), isHeld(3, 0, 0, 8)]).toEqual([false, false, false]);
});

test("an epoch replaces the one before it, and an older one changes nothing", () => {
  const { refuse, isHeld } = make();
  refuse(5, 1);
  refuse(0, 0);
  expect([isHeld(5, 1), isHeld(6, 1)]).toEqual([false, true]);
  refuse(7, 2);
  expect([isHeld(8, 1), isHeld(8, 2)]).toEqual([false, true]);
});

test("a batch that returns twice without its predecessor goes ahead, but not while that is still retried", () => {
  const { refuse, send } = make();
  for (let round = 0; round < 5; round++) {
    refuse(0);
    expect(send(1, 2, 1)).toEqual(["held", "held", "held"]);
  }
  expect(send(1)).toEqual([1]);
});

test("after a move, an earlier batch restarts the wait of later ones, and one that was given up blocks none", () => {
  expect(make(true).send(6, 6, 5, 6, 6, 5, 6, 5)).toEqual([...Array(7).fill("held"), 5]);
  const givenUp = Array.from({ length: 20 }, (_, at) => 1 + at);
  expect(make(true).send(...givenUp, 21, 21, 21)).toEqual([...Array(22).fill("held"), 21]);
});

test("sequences wrap", () => {
  const { refuse, send } = make();
  refuse(2 ** 31 - 1);
  expect(send(2 ** 31 - 2, 2 ** 31 - 1, 0, 5)).toEqual([2 ** 31 - 2, 2 ** 31 - 1, "held", "held"]);
});

test("a rejection is forgotten after five minutes, and the batches that wait do not prolong that", () => {
  const { clock, refuse, send } = make();
  refuse(0);
  clock.standStill(299_999);
  expect(send(1)).toEqual(["held"]);
  clock.standStill(1);
  expect(send(1)).toEqual([1]);
});

test("an append builds no key once the newest rejection has expired, and forgets none before", () => {
  const { clock, order, refuse, isHeld } = make();
  const buildsKey = (): boolean => {
    const getTopic = mock(() => ({ topicId: "id", name: "t" }));
    order.noteAppended(Object.defineProperty(toAppend(0, 0, 0, 9), "topic", { get: getTopic }));
    return getTopic.mock.calls.length > 0;
  };
  refuse(0);
  clock.standStill(100_000);
  refuse(0, 0, 1);
  clock.standStill(299_999);
  expect({ buildsKey: buildsKey(), isHeld: isHeld(1, 0, 1) }).toEqual({ buildsKey: true, isHeld: true });
  clock.standStill(1);
  expect([buildsKey(), buildsKey()]).toEqual([false, false]);
  refuse(0);
  expect({ buildsKey: buildsKey(), isHeld: isHeld(1) }).toEqual({ buildsKey: true, isHeld: true });
});

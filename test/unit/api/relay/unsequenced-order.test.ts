import { expect, spyOn, test } from "bun:test";
import { REJECTED, UnsequencedOrder } from "../../../../src/api/relay/unsequenced-order.ts";
import { ErrorCodes } from "../../../../src/protocol/error-codes.ts";
import { encodeBatch } from "../../../support/record-batch.ts";
import { ManualClock } from "../../support/manual-clock.ts";

const OWNER = 1;
const STEP_MS = 20;

/** One batch fails, and the client sends another at each step. Returns how many whole seconds those are rejected. */
async function countRejectedSeconds(backlogMs: number, timestampAt: (step: number) => number): Promise<number> {
  const [clock, connection] = [new ManualClock(), { hasBacklog: true }];
  const order = new UnsequencedOrder(clock, connection);
  for (let step = 0; step < 60_000 / STEP_MS; step++) {
    const batch = { index: 0, records: encodeBatch({ values: ["v"], timestampMs: timestampAt(step) }) };
    const isRejected = order.admit("topic", batch, OWNER) === REJECTED;
    if (step > 0 && !isRejected) return Math.floor((step * STEP_MS) / 1000);
    const answer = Promise.resolve({ responses: [{ partitionResponses: [{ errorCode: ErrorCodes.REQUEST_TIMED_OUT }] }] });
    order.follow([[{ topicData: [{ partitionData: [batch] }] }, answer]] as never, answer as never);
    await new Promise(setImmediate);
    connection.hasBacklog = step * STEP_MS < backlogMs;
    clock.advance(STEP_MS);
  }
  return Number.POSITIVE_INFINITY;
}

const [onlyNew, withRetries] = [(step: number) => step, (step: number) => step % 50];

test.each([
  ["no backlog", 1, 0, withRetries],
  ["a backlog of 12 s", 13, 12_000, withRetries],
  ["an endless backlog", 31, Number.POSITIVE_INFINITY, withRetries],
  ["an endless backlog and no retries", 6, Number.POSITIVE_INFINITY, onlyNew],
])("a client with %s that never pauses is rejected for %d s", async (_, seconds, backlogMs, timestampAt) => {
  expect(await countRejectedSeconds(backlogMs, timestampAt)).toBe(seconds);
});

test("the checks end with the connection, also if a rejection was never answered", () => {
  const [clock, connection] = [new ManualClock(), { isClosed: false }];
  const schedule = spyOn(clock, "schedule");
  const order = new UnsequencedOrder(clock, connection);
  const batch = { index: 0, records: encodeBatch({ values: ["v"] }) };
  expect([order.admit("topic", batch, OWNER), order.admit("topic", batch, OWNER + 1)]).toEqual([OWNER, REJECTED]);
  connection.isClosed = true;
  clock.advance(1_000);
  expect(schedule).toHaveBeenCalledTimes(1);
});

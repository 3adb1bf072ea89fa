import { expect, spyOn, test } from "bun:test";
import { REJECTED, UnsequencedOrder } from "../../../../src/api/relay/unsequenced-order.ts";
import { ErrorCodes } from "../../../../src/protocol/error-codes.ts";
import { encodeBatch } from "../../../support/record-batch.ts";
import { ManualClock } from "../../support/manual-clock.ts";

const OWNER = 1;
const STEP_MS = 20;
const ENDLESS = Number.POSITIVE_INFINITY;

interface Client {
  /** How many requests fail together at the start. */
  readonly inFlight: number;
  readonly backlogMs?: number;
  readonly retries?: boolean;
  /** When the partition gets a new leader epoch. */
  readonly movedMs?: number;
}

/** The first batches fail, and the client sends another at each step. Returns how that ends, and after how many whole seconds. */
async function findOutcome({ inFlight, backlogMs = 0, retries = false, movedMs = ENDLESS }: Client): Promise<string> {
  let isInterrupted = false;
  const clock = new ManualClock();
  const connection = { hasBacklog: false, interrupt: () => (isInterrupted = true) };
  const order = new UnsequencedOrder(clock, connection);
  const send = (timestampMs: number, leaderEpoch: number): number => {
    const batch = { index: 0, records: encodeBatch({ values: ["v"], timestampMs }) };
    const destination = order.admit("topic", batch, OWNER, leaderEpoch);
    const answer = Promise.resolve({ responses: [{ partitionResponses: [{ errorCode: ErrorCodes.REQUEST_TIMED_OUT }] }] });
    order.follow([[{ topicData: [{ partitionData: [batch] }] }, answer]] as never, answer as never);
    return destination;
  };
  for (let count = 0; count < inFlight; count++) expect(send(0, 0)).toBe(OWNER);
  for (let nowMs = STEP_MS; nowMs < 60_000; nowMs += STEP_MS) {
    await new Promise(setImmediate);
    connection.hasBacklog = nowMs < backlogMs;
    clock.advance(STEP_MS);
    const isRejected = send(retries ? nowMs % 200 : nowMs, Number(nowMs >= movedMs)) === REJECTED;
    if (isInterrupted || !isRejected) return `${isRejected ? "is disconnected" : "goes on"} after ${Math.floor(nowMs / 1000)} s`;
  }
  return "is rejected for ever";
}

test.each<[string, string, Client]>([
  ["Java's 5 requests", "goes on after 1 s", { inFlight: 5, retries: true }],
  ["Java's 5 requests and a backlog of 3 s", "goes on after 3 s", { inFlight: 5, retries: true, backlogMs: 2_500 }],
  ["Java's 5 requests and an endless backlog", "goes on after 10 s", { inFlight: 5, retries: true, backlogMs: ENDLESS }],
  ["6 requests and no retries", "goes on after 1 s", { inFlight: 6 }],
  ["6 requests and retries", "is disconnected after 10 s", { inFlight: 6, retries: true }],
  ["6 requests and an endless backlog", "is disconnected after 10 s", { inFlight: 6, backlogMs: ENDLESS }],
  ["6 requests, a backlog and a new leader at once", "is disconnected after 1 s", { inFlight: 6, backlogMs: ENDLESS, movedMs: 0 }],
  ["6 requests, a backlog and a new leader after 4 s", "is disconnected after 4 s", { inFlight: 6, backlogMs: ENDLESS, movedMs: 4_000 }],
])("a client that never pauses, with %s, %s", async (_, outcome, client) => {
  expect(await findOutcome(client)).toBe(outcome);
});

test("the checks end with the connection, also if a rejection was never answered", () => {
  const [clock, connection] = [new ManualClock(), { isClosed: false }];
  const schedule = spyOn(clock, "schedule");
  const order = new UnsequencedOrder(clock, connection);
  const batch = { index: 0, records: encodeBatch({ values: ["v"] }) };
  expect([order.admit("topic", batch, OWNER, 0), order.admit("topic", batch, OWNER + 1, 1)]).toEqual([OWNER, REJECTED]);
  connection.isClosed = true;
  clock.advance(1_000);
  expect(schedule).toHaveBeenCalledTimes(1);
});

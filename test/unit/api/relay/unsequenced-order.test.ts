import { expect, spyOn, test } from "bun:test";
import { REJECTED, restoresOrder, UnsequencedOrder } from "../../../../src/api/relay/unsequenced-order.ts";
import { ErrorCodes } from "../../../../src/protocol/error-codes.ts";
import { encodeBatch } from "../../../support/record-batch.ts";
import { ManualClock } from "../../support/manual-clock.ts";

const OWNER = 1;
const STEP_MS = 10;
const ENDLESS = Number.POSITIVE_INFINITY;

interface Client {
  /** From then on, it sends nothing. */
  readonly silentMs?: number;
  readonly backlogMs?: number;
  /** When the partition gets a new leader epoch. */
  readonly movedMs?: number;
}

/** One batch fails, and the client sends another at each step, and one for a healthy partition. Lists what happens in which second. */
async function listEvents({ silentMs = ENDLESS, backlogMs = 0, movedMs = ENDLESS }: Client): Promise<string> {
  const [clock, events] = [new ManualClock(), new Map<string, number>()];
  const note = (event: string): void => void events.getOrInsert(event, Math.floor(nowMs / 1000));
  const connection = { hasBacklog: false, interrupt: () => note("closed") };
  const order = new UnsequencedOrder(clock, connection);
  const isAdmitted = (index: number, errorCode: number): boolean => {
    const batch = { index, records: encodeBatch({ values: ["v"] }) };
    const destination = order.admit("topic", batch, OWNER, Number(nowMs > movedMs));
    const answer = Promise.resolve({ responses: [{ partitionResponses: [{ errorCode }] }] });
    order.follow([[{ topicData: [{ partitionData: [batch] }] }, answer]] as never, answer as never);
    return destination !== REJECTED;
  };
  let nowMs = 0;
  expect(isAdmitted(0, ErrorCodes.REQUEST_TIMED_OUT)).toBe(true);
  for (nowMs = STEP_MS; nowMs < 15_000; nowMs += STEP_MS) {
    await new Promise(setImmediate);
    connection.hasBacklog = nowMs < backlogMs;
    clock.advance(STEP_MS);
    if (nowMs >= silentMs) continue;
    if (isAdmitted(0, ErrorCodes.NONE)) note("open");
    if (!isAdmitted(1, ErrorCodes.NONE)) note("all rejected");
  }
  return Array.from(events, ([event, seconds]) => `${event} at ${seconds} s`).join(", ");
}

test.each<[Client, string]>([
  [{}, "all rejected at 10 s, closed at 12 s"],
  [{ movedMs: 0 }, "all rejected at 1 s, closed at 3 s"],
  [{ movedMs: 4_000 }, "all rejected at 4 s, closed at 6 s"],
  [{ movedMs: 0, silentMs: 1_500 }, "all rejected at 1 s, closed at 1 s"],
  [{ movedMs: 0, silentMs: 1_500, backlogMs: 2_500 }, "all rejected at 1 s, closed at 2 s"],
  [{ movedMs: 0, silentMs: 1_500, backlogMs: ENDLESS }, "all rejected at 1 s, closed at 3 s"],
  [{ silentMs: 5_000 }, ""],
])("a failure for the client %j leads to: %s", async (client, events) => {
  expect(await listEvents(client)).toBe(events);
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

test.each([
  ["librdkafka", "2.3.0", true],
  ["confluent-kafka-go", "2.3.0", true],
  ["a-wrapper", "v1-librdkafka-v2.3.0", true],
  ["apache-kafka-java", "4.0.0", false],
  ["unknown", "unknown", false],
])("that %s %s restores its order is %p", (clientSoftwareName, clientSoftwareVersion, expected) => {
  expect(restoresOrder({ clientSoftwareName, clientSoftwareVersion })).toBe(expected);
});

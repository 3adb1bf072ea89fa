import { expect, test } from "bun:test";
import { fetchApi, newFetchRequest, newFetchResponse } from "../../../../src/protocol/messages/fetch.ts";
import { makeBatch } from "../../support/record-batches.ts";
import { Rig } from "./rig.ts";

const repeat = <Result>(count: number, step: (at: number) => Result) => Array.from({ length: count }, (_, at) => step(at));
const ofProducer = (id: number, baseSequence = 0) => makeBatch({ producerId: BigInt(id), producerEpoch: 0, baseSequence });
const withRecords = (count: number) => makeBatch({ records: repeat(count, () => ({ value: "v".repeat(1000) })) });
const [FULL, HALF_FULL] = [withRecords(16), withRecords(8)];
/** Five requests get their responses together. */
const inFives = (rig: Rig, options: object) => {
  const client = rig.connect("shop");
  repeat(200, (at) => client.produce({ records: FULL, tookMs: 50, openCount: 5 - (at % 5), ...options }));
  return client;
};
const poll = (rig: Rig, count: number, maxWaitMs: number) => {
  const client = rig.connect("shop");
  repeat(count, () => client.answer(fetchApi, newFetchRequest({ maxWaitMs, minBytes: 1 }), newFetchResponse()));
};

const CASES: Record<string, [(rig: Rig) => unknown, string?]> = {
  "a connection for each record": [(rig) => repeat(30, () => rig.connect("shop").produce().end()), "connection-per-record"],
  "a producer for each record": [
    (rig) =>
      repeat(30, (id) =>
        rig
          .connect("shop")
          .produce({ records: ofProducer(id) })
          .end(),
      ),
    "producer-per-record",
  ],
  "a producer id for each record on one connection": [
    (rig, client = rig.connect("shop")) => repeat(30, (id) => client.produce({ records: ofProducer(id) })),
    "producer-per-record",
  ],
  "a thousand instances that start together": [(rig) => repeat(1000, (id) => rig.connect("shop").produce({ records: ofProducer(id) }))],
  "one producer that begins in a thousand partitions": [
    (rig, client = rig.connect("shop")) => repeat(1000, () => client.produce({ records: ofProducer(7) })),
  ],
  "a few short jobs beside a busy producer": [
    (rig, client = rig.connect("shop")) => repeat(30, () => [rig.connect("shop").produce().end(), repeat(10, () => client.produce())]),
  ],
  "full batches that wait for a bucket": [(rig) => inFives(rig, {}), "small-batches"],
  "full batches on a device": [(rig) => inFives(rig, { tookMs: 2 })],
  "batches that are not full": [(rig) => inFives(rig, { records: HALF_FULL })],
  "full batches with room for more requests": [(rig) => inFives(rig, { openCount: 2 })],
  "full batches of many partitions in one request": [(rig) => inFives(rig, { frameBytes: 1_000_000 })],
  "full batches of a throttled producer": [(rig) => inFives(rig, {}).activity.noteThrottled(10)],
  "fetches that do not wait": [(rig) => poll(rig, 3000, 0), "busy-polling"],
  "many consumers that wait as usual": [(rig) => poll(rig, 3000, 500)],
};

for (const [name, [act, hint]] of Object.entries(CASES)) {
  test(`${name}: ${hint ?? "no hint"}`, () => {
    const rig = new Rig();
    act(rig);
    expect(rig.find("shop").hints.map(({ name }) => name)).toEqual(hint === undefined ? [] : [hint]);
  });
}

test("a hint ends five minutes after the habit", async () => {
  const rig = new Rig();
  const client = inFives(rig, {});
  const countHints = async (afterSeconds: number) => {
    for (let second = 0; second < afterSeconds; second++) await rig.clock.advance(1000).then(() => client.produce());
    return rig.find("shop").hints.length;
  };
  expect({ soon: await countHints(240), later: await countHints(120) }).toEqual({ soon: 1, later: 0 });
});

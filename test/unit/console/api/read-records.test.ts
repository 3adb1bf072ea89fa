/** A read merges partitions by time under a budget, while one of them is slow. */
import { expect, test } from "bun:test";
import { type Reading, readPage } from "../../../../src/console/api/records/read-records.ts";
import { ReadQuery, type RecordPage } from "../../../../src/console/api/records/record-schemas.ts";
import { makeRequestMemory } from "../../support/http-memory.ts";
import { SlowTopic } from "../../support/slow-topic.ts";

function read(topic: SlowTopic, query: Record<string, unknown>): Promise<RecordPage> {
  const { clock, client: kafka } = topic;
  const services = { clock, random: { nextInt: () => 0 }, metadata: { image: { getTopic: () => undefined } } };
  const reading = {
    services,
    memory: makeRequestMemory(clock),
    kafka,
    signal: new AbortController().signal,
    topic: "t",
  } as unknown as Reading;
  return topic.run(readPage(reading, ReadQuery.parse({ scanMs: 500, ...query })));
}

const numbersOf = ({ records }: RecordPage): number[] => records.map(({ value }) => Number(value?.data));

async function readOn(topic: SlowTopic, query: Record<string, unknown>, first: RecordPage): Promise<number[]> {
  const numbers = numbersOf(first);
  for (let page = first; page.remaining !== "0"; numbers.push(...numbersOf(page)))
    page = await read(topic, { ...query, cursor: page.cursor });
  return numbers;
}

const NEWEST_FIRST = [8, 7, 6, 5, 4, 3, 2, 1, 0];

test("newest waits a little for a slow partition, and its page ends where the order is no longer certain", async () => {
  const topic = new SlowTopic(1_200);
  const page = await read(topic, { order: "newest" });
  expect([numbersOf(page), page.incomplete]).toEqual([[8], undefined]);
  expect(await readOn(topic, { order: "newest" }, page)).toEqual(NEWEST_FIRST);
});

test.each([
  ["newest", [7, 6], [1, 2]],
  ["oldest", [0, 1, 3, 4, 6, 7], [2]],
])("%s names a partition that it could not read, and later pages have its records", async (order, listed, incomplete) => {
  const topic = new SlowTopic(4_000);
  const page = await read(topic, { order });
  expect([numbersOf(page), page.incomplete]).toEqual([listed, incomplete]);
  expect((await readOn(topic, { order }, page)).sort()).toEqual(NEWEST_FIRST.toReversed());
});

test("last waits for a slow partition, and names one that stays unreadable", async () => {
  const whole = await read(new SlowTopic(4_000), { last: 3 });
  expect([numbersOf(whole), whole.incomplete]).toEqual([[6, 7, 8], undefined]);
  const partial = await read(new SlowTopic(60_000), { last: 3 });
  expect([numbersOf(partial), partial.incomplete]).toEqual([
    [6, 7],
    [0, 1, 2],
  ]);
});

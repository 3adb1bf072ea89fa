/** A link that runs for years keeps nothing about topics that are gone. */
import { expect, test } from "bun:test";
import { SourceUseTask } from "../../../src/link/controller/source-use.ts";
import { Fetcher } from "../../../src/link/copy/fetcher.ts";
import { SourceLeaders } from "../../../src/link/forward/source-leaders.ts";
import { OwnResourceType } from "../../../src/metadata/own-resources.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { type FetchResponse, newFetchResponse, newPartitionData } from "../../../src/protocol/messages/fetch.ts";
import { ManualClock } from "../support/manual-clock.ts";
import { onBug } from "../support/on-bug.ts";
import { CopyWorld } from "./copy/copy-world.ts";

test("the source's leaders of a topic are dropped when they have expired", async () => {
  const clock = new ManualClock();
  const leaders = new SourceLeaders({ metadata: async () => ({ brokers: [], topics: [] }) } as never, clock);
  for (const topic of ["used", "gone"]) await leaders.find(topic, null, 0);
  clock.standStill(299_999);
  leaders.forget("used");
  await leaders.find("used", null, 0);
  expect(leaders.size).toBe(2);
  clock.standStill(1);
  await leaders.find("new", null, 0);
  expect(leaders.size).toBe(2);
});

test("the source's first ends of a failed-over topic are dropped when the link no longer has it", async () => {
  const world = new CopyWorld();
  const { metadata, source, topicId } = world;
  world.copies.close();
  world.change({ state: "failed-over" });
  const task = new SourceUseTask(metadata, { switchedGroups: { findReaders: async () => new Map() } } as never);
  const client = source.open();
  const listWarnings = async () => (await task.poll({ name: "old" } as never, client)).warnings ?? [];
  const resource = { kind: "other", type: OwnResourceType.LINKED_TOPIC, name: topicId } as const;
  const entry = JSON.stringify(world.entry);
  await listWarnings();
  source.write(0, "late");
  expect(await listWarnings()).toHaveLength(1);
  await metadata.alterConfigs([{ resource, sets: [{ name: "entry", expected: entry, value: undefined }] }]);
  await listWarnings();
  await metadata.alterConfigs([{ resource, sets: [{ name: "entry", expected: undefined, value: entry }] }]);
  expect(await listWarnings()).toEqual([]);
  source.write(0, "later");
  expect(await listWarnings()).toHaveLength(1);
  client.close();
});

/** A fetcher whose source responds only when `reject` is called. */
function openFetcher() {
  const clock = new ManualClock();
  let response = Promise.withResolvers<FetchResponse>();
  const request = () => {
    response = Promise.withResolvers();
    return response.promise;
  };
  const client = { broker: async () => ({ pickVersion: () => 16, request }), close: () => {} };
  const retried: string[] = [];
  const owner = { retry: ({ name }: { name: string }) => retried.push(name) };
  const budget = { fetchers: 0, limiter: { bytesPerSecond: Number.POSITIVE_INFINITY } };
  const kind = { nodeId: 1, isBackfill: false, hasTopicIds: true };
  const fetcher = new Fetcher(kind, client as never, owner as never, budget as never, { clock, onBug } as never);
  const reject = async (...topicIds: string[]) => {
    const partitions = [newPartitionData({ errorCode: ErrorCodes.UNKNOWN_TOPIC_ID })];
    response.resolve(newFetchResponse({ responses: topicIds.map((topicId) => ({ topic: "", topicId, partitions })) }));
    await clock.advance(1_000);
    await clock.settle();
  };
  return { clock, fetcher, retried, reject };
}

const toCopy = (topic: string, sourceTopicId: string) =>
  ({ name: `${topic}-0`, topic, partition: 0, entry: { sourceTopicId }, leader: { epoch: 0 }, log: { logEndOffset: 0 } }) as never;

test("a fetcher reads the rest of a response after a topic has left it", async () => {
  const { clock, fetcher, retried, reject } = openFetcher();
  for (const topic of ["other", "orders", "payments"]) fetcher.add(toCopy(topic, `${topic}-id`));
  await clock.settle();
  await reject("orders-id", "payments-id");
  expect(retried).toEqual(["orders-0", "payments-0"]);
});

test("a fetcher forgets the id of a topic that has left it", async () => {
  const { clock, fetcher, retried, reject } = openFetcher();
  for (const copy of [toCopy("other", "other-id"), toCopy("orders", "old-id")]) fetcher.add(copy);
  await clock.settle();
  await reject("old-id");
  fetcher.add(toCopy("orders", "new-id"));
  for (const topicId of ["unknown-id", "old-id"]) await reject(topicId);
  expect(retried).toEqual(["orders-0"]);
  await reject("new-id");
  expect(retried).toEqual(["orders-0", "orders-0"]);
});

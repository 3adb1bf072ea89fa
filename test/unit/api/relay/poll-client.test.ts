/** The table of partitions that a relay keeps with an owner, for one connection of a consumer. */
import { expect, test } from "bun:test";
import { PollClient } from "../../../../src/api/relay/poll-client.ts";
import { decodePoll, encodePollAnswer } from "../../../../src/api/relay/poll-messages.ts";
import type { ApiServices } from "../../../../src/api/services.ts";
import type { TopicView } from "../../../../src/metadata/cluster-metadata.ts";
import type { RelayLane } from "../../../../src/zones/lanes/relay-lane.ts";
import type { Relay } from "../../../../src/zones/relay.ts";
import { ApiHarness } from "../../support/api-harness.ts";

const POSITION = { partition: 0, fetchOffset: 0, maxBytes: 1, currentLeaderEpoch: 0, lastFetchedEpoch: -1 };
const LIMITS = { apiVersion: 12, isReadCommitted: false, minBytes: 1, maxBytes: 1, maxWaitMs: 0 };

function openLane() {
  const { metadata, services } = new ApiHarness();
  /** The owner's table, by handle. */
  const table = new Map<number, { topicId: string; isAsked: boolean }>();
  const ask = async ({ body }: { body: Uint8Array }) => {
    for (const { handle, stream, position } of decodePoll(body).changes)
      table.set(handle, { topicId: (stream ?? table.get(handle)!).topicId, isAsked: position !== undefined });
    return encodePollAnswer([]).bytes;
  };
  const parts = { ...services, storage: { openRanges: () => ({}) } } as unknown as ApiServices;
  const client = new PollClient(parts, { fetched: { roomBytes: 1 }, routes: { revision: 0 } } as Relay, { ask } as unknown as RelayLane);
  /** Resolves with the topics that the owner then reads. */
  const poll = async (topicIds: readonly string[]): Promise<Set<string>> => {
    client.partitions.use({});
    for (const topicId of topicIds) {
      const target = { ...POSITION, topicId, topicName: "" };
      client.partitions.want({ target, turn: 0, topic: { topicId } as TopicView, leaderEpoch: 0, isReadCommitted: false });
    }
    await new Promise((resolve) => {
      client.onAnswered = resolve;
      client.poll(LIMITS);
    });
    return new Set(table.values().flatMap(({ topicId, isAsked }) => (isAsked ? [topicId] : [])));
  };
  return { metadata, table, poll };
}

test("a connection that reads ever new topics does not keep the deleted ones, and the owner reads the right partitions", async () => {
  const { metadata, table, poll } = openLane();
  const [steady, paused] = [metadata.addTopic("steady").topicId, metadata.addTopic("paused").topicId];
  await poll([steady, paused]);
  for (let round = 0; round < 100; round++) {
    const { topicId } = metadata.addTopic(`job-${round}`);
    expect(await poll([steady, topicId])).toEqual(new Set([steady, topicId]));
    await metadata.deleteTopics([topicId]);
  }
  expect(await poll([paused])).toEqual(new Set([paused]));
  expect(table.size).toBe(4);
});

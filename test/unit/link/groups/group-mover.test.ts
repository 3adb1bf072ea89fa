/** The move of a group at its coordinator. Offsets that a link controller has read earlier may arrive late. */
import { expect, test } from "bun:test";
import type { KafkaClient } from "../../../../src/client/kafka-client.ts";
import { HELD_JOIN_MS } from "../../../../src/group/group-gate.ts";
import type { CopiedOffset } from "../../../../src/link/groups/group-call.ts";
import { GroupMover } from "../../../../src/link/groups/group-mover.ts";
import { GroupWriter } from "../../../../src/link/groups/group-writer.ts";
import { SourcePool } from "../../../../src/link/groups/source-pool.ts";
import type { ClusterCopies } from "../../../../src/link/link-ports.ts";
import type { ConfigChange } from "../../../../src/metadata/cluster-metadata.ts";
import { LINKED_GROUPS, LINKS, type Link, type LinkedGroup } from "../../../../src/metadata/links/link-maps.ts";
import { LINKED_TOPICS, type LinkedState } from "../../../../src/metadata/topics/copied-topics.ts";
import { ApiHarness } from "../../support/api-harness.ts";
import { settle } from "../../support/manual-clock.ts";

const LINK: Link = {
  ...{ name: "old", from: "source:1", sourceClusterId: "s", topics: [], excludes: [], forwards: false, acls: "none" },
  ...{ createdAtMs: 0, hasCopiedRights: true, hasSwitched: true },
};
const AT = { topic: "t", partition: 0 };

/** The group "g" has the offset 5, and an entry of release 0.1.3. After `failOver` it can move without a source. */
async function start() {
  const { metadata, storage, clock, logger, services } = new ApiHarness();
  const { groups } = services;
  const { topicId } = metadata.addTopic("t");
  const setEntry = (entry: Partial<LinkedGroup>) =>
    metadata.alterConfigs(LINKED_GROUPS.planChanges(metadata.image, [["g", { link: "old", state: "copying", ...entry }]]));
  const topic = { link: "old", revision: 0, changedAtMs: 0, sourceTopicId: null, firstTerm: 0 };
  const setTopic = (state: LinkedState) =>
    metadata.alterConfigs(LINKED_TOPICS.planChanges(metadata.image, [[topicId, { ...topic, state }]]));
  await metadata.alterConfigs(LINKS.planChanges(metadata.image, [["old", LINK]]));
  await setTopic("copying");
  await setEntry({});
  const finish = async <Result>(work: Promise<Result>): Promise<Result> => {
    for (let round = 0; round < 20 && Bun.peek.status(work) === "pending"; round++) {
      await settle();
      storage.release();
    }
    return work;
  };
  await finish(groups.findCoordinator("g"));
  const read = () => groups.withShard("g", (shard) => shard.offsets.get("g", AT)?.offset);
  await finish(read());
  await settle();

  const writing = Promise.withResolvers<void>();
  const slowMetadata = {
    get image() {
      return metadata.image;
    },
    alterConfigs: (changes: readonly ConfigChange[]) => writing.promise.then(() => metadata.alterConfigs(changes)),
  };
  const pool = new SourcePool({ open: () => ({}) as KafkaClient }, clock);
  const options = { clock, logger, metadata: slowMetadata, groups, pool, clusterCopies: {} as ClusterCopies };
  const writer = new GroupWriter(options);
  const mover = new GroupMover(options, writer);
  /** Gives the refusal, and the offset afterwards. */
  const copy = async (offset: number, fields: Partial<CopiedOffset> = {}) => {
    const offsets = [{ ...AT, offset, leaderEpoch: 0, metadata: "", ...fields }];
    return [await finish(writer.copy(LINK, { op: "copy", groupId: "g", revision: 0, isShare: false, offsets })), await read()];
  };
  expect(await copy(5)).toEqual([undefined, 5n]);
  const readState = () => LINKED_GROUPS.get(metadata.image, "g")?.topics?.[topicId];
  return {
    mover,
    writer,
    topicId,
    readState,
    failOver: () => setTopic("failed-over"),
    groups,
    clock,
    copy,
    setEntry,
    finish,
    endWriting: writing.resolve,
  };
}

test("an offset is lowered only if the link controller saw the source lower it", async () => {
  const { copy } = await start();
  expect(await copy(3)).toEqual([undefined, 5n]);
  expect(await copy(3, { mayLower: true })).toEqual([undefined, 3n]);
});

test("late offsets are refused during the group's move, and after it", async () => {
  const { writer, topicId, copy, finish, endWriting } = await start();
  const moving = writer.move(LINK, "g", { revision: 0, topics: [{ name: "t", topicId }], isShare: false, offsets: [], cause: "test" });
  await settle();
  expect(await copy(3, { mayLower: true })).toEqual(["moved", 5n]);
  endWriting();
  await finish(moving);
  expect(await copy(3, { mayLower: true })).toEqual(["moved", 5n]);
});

test("offsets from before a resync or a return are refused", async () => {
  const { copy, setEntry } = await start();
  await setEntry({ revision: 1 });
  expect(await copy(9)).toEqual(["moved", 5n]);
});

test("late offsets are refused after the switch of their topic", async () => {
  const { copy, failOver } = await start();
  await failOver();
  expect(await copy(9)).toEqual(["moved", 5n]);
});

test.each(["copying", "moved"] as const)(
  "a group that release 0.1.3 has stored as %s is so in the topics of its offsets",
  async (state) => {
    const { writer, setEntry, readState, finish, endWriting } = await start();
    endWriting();
    await setEntry({ state });
    expect(await finish(writer.note(LINK, "g", ["t"], false))).toBe(true);
    expect(readState()).toBe(state);
  },
);

test("a moved classic group does not wait for the whole initial rebalance delay", async () => {
  const { mover, groups, clock, finish, failOver, endWriting } = await start();
  endWriting();
  await failOver();
  await finish(mover.move(LINK, "g", ["t"]));
  const join = () =>
    groups.join({
      ...{ groupId: "g", memberId: "", groupInstanceId: undefined, clientId: "app", clientHost: "/host" },
      ...{ protocolType: "other", protocols: [{ name: "range", metadata: new Uint8Array(0) }] },
      ...{ sessionTimeoutMs: 45_000, rebalanceTimeoutMs: 60_000, requiresKnownMemberId: false, supportsSkippingAssignment: false },
    });
  const joins = [join()];
  await settle();
  await clock.advance(HELD_JOIN_MS - 1);
  joins.push(join());
  await settle();
  await clock.advance(HELD_JOIN_MS + 1);
  await settle();
  expect(joins.map((answer) => Bun.peek.status(answer))).toEqual(["fulfilled", "fulfilled"]);
  expect(await Promise.all(joins)).toMatchObject([{ generation: 1 }, { generation: 1 }]);
});

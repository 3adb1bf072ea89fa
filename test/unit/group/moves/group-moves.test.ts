/** What one broker sends, keeps and applies around a move. `sim/machines/group-moves.test.ts` has whole moves. */
import { describe, expect, test } from "bun:test";
import { Trouble } from "../../../../src/base/trouble.ts";
import { STANDARD_AUTHORIZER } from "../../../../src/config/security/authorizer-settings.ts";
import { GROUPS_TOPIC } from "../../../../src/config/topics/topic-names.ts";
import type { GroupCoordinator } from "../../../../src/group/group-coordinator.ts";
import type { MovePorts } from "../../../../src/group/moves/group-moves.ts";
import { MOVE_GRACE_MS } from "../../../../src/group/moves/member-times.ts";
import type { MemberTimes, MoveNews } from "../../../../src/group/moves/move-call.ts";
import type { PeerHandler } from "../../../../src/peer/peer-call.ts";
import { ErrorCodes } from "../../../../src/protocol/error-codes.ts";
import {
  type ConsumerGroupHeartbeatRequest,
  consumerGroupHeartbeatApi,
  newConsumerGroupHeartbeatRequest,
} from "../../../../src/protocol/messages/consumer-group-heartbeat.ts";
import { leaveGroupApi, newLeaveGroupRequest } from "../../../../src/protocol/messages/leave-group.ts";
import { joinAndSync, leaveRequest, makeHarness, SETTINGS } from "../../api/groups-harness.ts";
import { ApiHarness, loseVolatile } from "../../support/api-harness.ts";
import { settle } from "../../support/manual-clock.ts";

const { NOT_COORDINATOR, COORDINATOR_LOAD_IN_PROGRESS, GROUP_AUTHORIZATION_FAILED } = ErrorCodes;
const ONE_PARTITION = { "offsets.topic.num.partitions": "1" };

/** The next process on the storage of `before`, with a peer that the test plays. */
class Broker {
  readonly api: ApiHarness;
  readonly groups: GroupCoordinator;
  readonly sent: MoveNews[] = [];
  answer: () => Promise<void> = async () => {};
  #handler: PeerHandler<MoveNews> | undefined;

  constructor(before: ApiHarness, settings: Record<string, string> = {}) {
    (before.services.groups as GroupCoordinator).close();
    const streams = [...before.storage.streams];
    before.partitions.close();
    loseVolatile(before, streams);
    const groupPeers = {
      handle: (_call: unknown, handler: PeerHandler<MoveNews>) => {
        this.#handler = handler;
      },
      request: (_nodeId: number, _call: unknown, news: MoveNews) => {
        this.sent.push(news);
        return this.answer();
      },
    } as MovePorts["peers"];
    this.api = new ApiHarness({ ...SETTINGS, ...ONE_PARTITION, ...settings }, before.storage, before.metadata, undefined, { groupPeers });
    this.groups = this.api.services.groups as GroupCoordinator;
  }

  get shard() {
    return [...this.groups.listShards()][0]!;
  }

  get hasMembers(): boolean {
    return this.shard.getPresence("g").hasMembers;
  }

  giveAway(): this {
    const { metadata } = this.api;
    metadata.setPartition(metadata.image.getTopic(GROUPS_TOPIC)!.topicId, 0, { ownerNodeId: 2 });
    return this;
  }

  async load(): Promise<this> {
    this.groups.loadOwned();
    await this.api.clock.advance(0);
    await settle();
    return this;
  }

  /** The load waits until the returned function is called. */
  async beginLoad(): Promise<() => Promise<void>> {
    const { storage, clock } = this.api;
    const openStream = storage.openStream.bind(storage);
    storage.openStream = (id, options) => {
      const stream = openStream(id, options);
      storage.stream(id.topicId, id.partition).durableEndOffset = 0;
      return stream;
    };
    await this.load();
    return async () => {
      for (const stream of storage.streams.values()) stream.durableEndOffset = stream.nextOffset;
      await clock.advance(1_000);
    };
  }

  async receive(members: readonly MemberTimes[], endOffset = this.shard.endOffset): Promise<void> {
    await this.#handler!(2, {
      slot: 0,
      partition: 0,
      times: { endOffset, ageMs: 0, groups: [{ groupId: "g", members }] },
      heard: [],
      leaves: [],
    });
    await settle();
  }

  async leave(memberId: string): Promise<number> {
    const { errorCode } = await this.api.callOverWire(leaveGroupApi, 4, leaveRequest(memberId));
    await settle();
    return errorCode;
  }
}

async function beat(api: ApiHarness, fields: Partial<ConsumerGroupHeartbeatRequest>): Promise<number> {
  const joining = { rebalanceTimeoutMs: 1_000, subscribedTopicNames: ["t"], topicPartitions: [] };
  const request = newConsumerGroupHeartbeatRequest({ groupId: "g", memberId: "a", ...joining, ...fields });
  return (await api.callOverWire(consumerGroupHeartbeatApi, 1, request)).errorCode;
}

/** Its member has a session of 10 s. */
async function afterClassicGroup(settings: Record<string, string> = {}) {
  const before = await makeHarness(ONE_PARTITION);
  const joined = await joinAndSync(before);
  return { ...joined, broker: new Broker(before, settings) };
}

describe("a broker that is not the coordinator", () => {
  test("passes on no request that the client may not make", async () => {
    const { broker, memberId } = await afterClassicGroup({ "authorizer.class.name": STANDARD_AUTHORIZER });
    broker.giveAway();
    const codes = [await broker.leave(memberId), await beat(broker.api, { memberEpoch: -1 }), await beat(broker.api, { memberEpoch: 1 })];
    await broker.api.clock.advance(1_000);
    expect([new Set(codes), broker.sent]).toEqual([new Set([GROUP_AUTHORIZATION_FAILED]), []]);
  });

  test("leaves a removal by instance id to the administrator's retry", async () => {
    const { broker } = await afterClassicGroup();
    const request = newLeaveGroupRequest({ groupId: "g", members: [{ memberId: "", groupInstanceId: "i", reason: null }] });
    expect((await broker.giveAway().api.callOverWire(leaveGroupApi, 4, request)).errorCode).toBe(NOT_COORDINATOR);
    await settle();
    expect(broker.sent).toEqual([]);
  });

  test("has one request open, and sends a limited number of later leaves with the next", async () => {
    const { broker } = await afterClassicGroup();
    const { promise, resolve } = Promise.withResolvers<void>();
    broker.giveAway().answer = () => promise;
    for (let index = 0; index < 30; index++) await broker.leave(`${index}`.padEnd(30_000));
    expect(broker.sent).toHaveLength(1);
    resolve();
    await broker.groups.whenMovesTold(1_000);
    expect(broker.sent.map(({ leaves }) => leaves.length)).toEqual([1, 16]);
  });

  test.each([
    ["a broker that rejects the call once", "peer-unsupported", false, 1],
    ["an unreachable one for 30 s", "peer-unreachable", true, 151],
  ])("asks %s", async (_whom, code, retryable, attempts) => {
    const { broker, memberId } = await afterClassicGroup();
    broker.giveAway().answer = () => Promise.reject(new Trouble({ code, message: "no", retryable }));
    expect(await broker.leave(memberId)).toBe(NOT_COORDINATOR);
    await broker.api.clock.advance(60_000);
    expect(broker.sent).toHaveLength(attempts);
    expect(broker.api.logger.names().filter((name) => name === "group.move-not-told")).toHaveLength(1);
  });
});

describe("a coordinator that loads", () => {
  test("applies a LeaveGroup afterwards", async () => {
    const { broker, memberId } = await afterClassicGroup();
    const endLoad = await broker.beginLoad();
    expect(await broker.leave(memberId)).toBe(COORDINATOR_LOAD_IN_PROGRESS);
    await endLoad();
    expect([broker.shard.state, broker.hasMembers, broker.sent]).toEqual(["active", false, []]);
  });

  test("keeps the place of a static member that leaves for a while", async () => {
    const before = await makeHarness(ONE_PARTITION);
    await beat(before, { instanceId: "i" });
    const broker = new Broker(before);
    const endLoad = await broker.beginLoad();
    expect(await beat(broker.api, { instanceId: "i", memberEpoch: -2 })).toBe(COORDINATOR_LOAD_IN_PROGRESS);
    await endLoad();
    expect(broker.shard.kinds.consumer.getGroup("g")?.getStaticMember("i")?.progress.epoch).toBe(-2);
  });
});

describe("times that arrive after the load", () => {
  test.each([
    [undefined, MOVE_GRACE_MS],
    [true, 0],
  ] as const)("count from its end, with hasGrace %p", async (hasGrace, graceMs) => {
    const { broker, memberId } = await afterClassicGroup();
    await (await broker.load()).api.clock.advance(500);
    await broker.receive([{ memberId, session: { leftMs: 2_000, hasGrace } }]);
    await broker.api.clock.advance(1_499 + graceMs);
    expect(broker.hasMembers).toBe(true);
    await broker.api.clock.advance(1);
    expect(broker.hasMembers).toBe(false);
  });

  test("neither shorten the session of a member that has been heard, nor remove it", async () => {
    const { broker, memberId, generation } = await afterClassicGroup();
    await (await broker.load()).groups.heartbeat("g", { memberId, groupInstanceId: undefined }, generation);
    await broker.receive([{ memberId, session: { leftMs: 0 } }]);
    await broker.receive([]);
    await broker.api.clock.advance(9_999);
    expect(broker.hasMembers).toBe(true);
  });

  test("count only for the log that they were taken from", async () => {
    const { broker } = await afterClassicGroup();
    await (await broker.load()).receive([], broker.shard.endOffset - 1);
    expect(broker.hasMembers).toBe(true);
    await broker.receive([]);
    expect(broker.hasMembers).toBe(false);
  });
});

test("a partition that is lost without a hand-over takes no times with it", async () => {
  const { broker } = await afterClassicGroup();
  (await broker.load()).giveAway();
  await broker.api.clock.advance(1_000);
  expect([[...broker.groups.listShards()], broker.sent]).toEqual([[], []]);
});

// Slow: `npm test` leaves this file to CI.
/** Groups in three zones, through the handlers: where a member's zone comes from, and when zones alone begin a rebalance. */
import { describe, expect, test } from "bun:test";
import { fromTaskLists, splitTaskId, toTaskLists } from "../../../../src/group/streams/tasks.ts";
import { GroupZones, type ReviewedGroup, ZONE_REBALANCE_INTERVAL_MS } from "../../../../src/group/zones/group-zones.ts";
import { ErrorCodes } from "../../../../src/protocol/error-codes.ts";
import { consumerGroupHeartbeatApi, newConsumerGroupHeartbeatRequest } from "../../../../src/protocol/messages/consumer-group-heartbeat.ts";
import { newShareGroupHeartbeatRequest, shareGroupHeartbeatApi } from "../../../../src/protocol/messages/share-group-heartbeat.ts";
import { newStreamsGroupHeartbeatRequest, streamsGroupHeartbeatApi } from "../../../../src/protocol/messages/streams-group-heartbeat.ts";
import { crash, makeHarness } from "../../api/groups-harness.ts";
import type { ApiHarness } from "../../support/api-harness.ts";
import { internal, topologyOf } from "../streams/streams-world.ts";

const ZONES = ["a", "b", "c"];
const BEAT_MS = 10_000;
const SETTINGS = {
  "offsets.topic.num.partitions": "1",
  "share.coordinator.state.topic.num.partitions": "1",
  "group.streams.initial.rebalance.delay.ms": "3000",
  "zone.subnets": "a=10.0.1.0/24,b=10.0.2.0/24,c=10.0.3.0/24",
};

type Kind = "uniform" | "range" | "share" | "streams" | "stateful";

interface Client {
  readonly clientId?: string;
  readonly host?: string;
  readonly rackId?: string;
}

interface Member extends Client {
  readonly memberId: string;
  epoch: number;
  partitions: number[];
}

/** Brokers 11 and 21 are in zone a, 12 and 22 in b, 13 and 23 in c. The topic has six partitions. */
class World {
  api: ApiHarness;
  readonly members: Member[];
  readonly #kind: Kind;
  readonly #topicId: string;

  private constructor(api: ApiHarness, kind: Kind, clients: readonly Client[]) {
    this.api = api;
    this.#kind = kind;
    this.members = clients.map((client, index) => ({ ...client, memberId: `m${index}`, epoch: 0, partitions: [] }));
    const { metadata } = api;
    for (const nodeId of [11, 12, 13, 21, 22, 23])
      metadata.brokers.push({ ...metadata.brokers[0]!, nodeId, rack: ZONES[(nodeId % 10) - 1] });
    this.#topicId = metadata.addTopic("zoned", 6).topicId;
    metadata.addTopic("log", 6);
    this.place(13, 12, 11, 11, 13, 12);
  }

  static async start(kind: Kind, clients: readonly Client[] = ZONES.map((zone) => ({ clientId: `zone=${zone}` }))): Promise<World> {
    const world = new World(await makeHarness(SETTINGS), kind, clients);
    await world.run(6 * BEAT_MS);
    return world;
  }

  get assignment(): number[][] {
    return this.members.map(({ partitions }) => partitions);
  }

  get epochs(): number[] {
    return this.members.map(({ epoch }) => epoch);
  }

  get zoneRebalances() {
    return this.api.logger.events.filter(({ event }) => event === "group.zone-rebalance").map(({ fields }) => fields);
  }

  place(...owners: number[]): void {
    for (const [partition, ownerNodeId] of owners.entries()) this.api.metadata.setPartition(this.#topicId, partition, { ownerNodeId });
  }

  takeOffline(partition: number, offlineOwnerNodeId: number): void {
    this.api.metadata.setPartition(this.#topicId, partition, { ownerNodeId: -1, offlineOwnerNodeId });
  }

  /** Another coordinator loads the group. Its clock goes on from this one's. */
  async changeCoordinator(): Promise<void> {
    const nowMs = this.api.clock.wallMs();
    this.api = crash(this.api, SETTINGS);
    await this.api.clock.advance(nowMs - this.api.clock.wallMs());
  }

  async run(forMs: number, members = this.members): Promise<void> {
    for (let passedMs = 0; passedMs < forMs; passedMs += BEAT_MS) {
      for (const member of members) await this.#beat(member);
      await this.api.clock.advance(BEAT_MS);
    }
  }

  async #beat(member: Member): Promise<void> {
    const { api } = this;
    const connection = { ...api.connection, host: member.host ?? "127.0.0.1" };
    const clientId = member.clientId ?? "plain";
    api.context = (apiVersion) => ({ apiName: "", apiVersion, correlationId: 1, requestBytes: 1000, clientId, connection });
    let answer = await this.#send(member);
    for (; answer.errorCode === ErrorCodes.COORDINATOR_LOAD_IN_PROGRESS; answer = await this.#send(member)) await api.clock.advance(0);
    expect(answer.errorCode).toBe(0);
    member.epoch = answer.memberEpoch;
    member.partitions = answer.partitions ?? member.partitions;
  }

  /** As clients do, a member names its rack only when it joins. */
  async #send({ memberId, epoch, partitions, rackId }: Member) {
    const [api, kind, joins] = [this.api, this.#kind, epoch === 0];
    const common = { groupId: "g", memberId, memberEpoch: epoch, rackId: joins ? (rackId ?? null) : null };
    if (kind === "streams" || kind === "stateful") {
      const topology = topologyOf({ sourceTopics: ["zoned"], stateChangelogTopics: kind === "stateful" ? [internal("log")] : [] });
      const tasks = { activeTasks: toTaskLists(partitions.map((at) => `0_${at}`)), standbyTasks: [], warmupTasks: [] };
      const joining = joins && { topology, processId: memberId, rebalanceTimeoutMs: 60_000 };
      const answer = await api.callOverWire(
        streamsGroupHeartbeatApi,
        1,
        newStreamsGroupHeartbeatRequest({ ...common, ...tasks, ...joining }),
      );
      const active = answer.activeTasks === null ? undefined : fromTaskLists(answer.activeTasks);
      return { ...answer, partitions: active && Array.from(active, (task) => splitTaskId(task).partition) };
    }
    const subscribed = { ...common, subscribedTopicNames: joins ? ["zoned"] : null };
    const topicPartitions = partitions.length === 0 ? [] : [{ topicId: this.#topicId, partitions }];
    const consuming = { ...subscribed, topicPartitions, serverAssignor: kind, rebalanceTimeoutMs: 60_000 };
    const answer = await (kind === "share"
      ? api.callOverWire(shareGroupHeartbeatApi, 1, newShareGroupHeartbeatRequest(subscribed))
      : api.callOverWire(consumerGroupHeartbeatApi, 1, newConsumerGroupHeartbeatRequest(consuming)));
    return { ...answer, partitions: answer.assignment?.topicPartitions.flatMap((topic) => topic.partitions).sort() };
  }
}

const LOCAL = [
  [2, 3],
  [1, 5],
  [0, 4],
];
const MOVED_OWNERS = [11, 11, 12, 12, 13, 13];
const MOVED = [
  [0, 1],
  [2, 3],
  [4, 5],
];

describe.each<Kind>(["uniform", "range", "share", "streams"])("a %s group", (kind) => {
  test("a member's zone is that of its client id, its subnet or its rack, in this order", async () => {
    const world = await World.start(kind, [{ clientId: "zone=a", host: "10.0.2.1" }, { host: "10.0.2.1", rackId: "c" }, { rackId: "c" }]);
    expect(world.assignment).toEqual(LOCAL);
  });

  test("moves within a zone and offline partitions begin no rebalance", async () => {
    const world = await World.start(kind);
    const { epochs } = world;
    world.place(23, 22, 21, 21, 23, 22);
    world.takeOffline(2, 21);
    await world.run(2 * ZONE_REBALANCE_INTERVAL_MS);
    expect([world.assignment, world.epochs, world.zoneRebalances]).toEqual([LOCAL, epochs, []]);
  });

  test("it follows moves to other zones, at most every five minutes", async () => {
    const world = await World.start(kind);
    world.place(...MOVED_OWNERS);
    await world.run(ZONE_REBALANCE_INTERVAL_MS - 6 * BEAT_MS);
    expect(world.assignment).toEqual(LOCAL);
    await world.run(12 * BEAT_MS);
    expect(world.assignment).toEqual(MOVED);
    expect(world.zoneRebalances).toMatchObject([{ group: "g", assigned: 6, local: 1, possible: 6 }]);
    world.place(13, 12, 11, 11, 13, 12);
    await world.run(ZONE_REBALANCE_INTERVAL_MS - 12 * BEAT_MS);
    expect(world.assignment).toEqual(MOVED);
    await world.run(18 * BEAT_MS);
    expect([world.assignment, world.zoneRebalances.length]).toEqual([LOCAL, 2]);
  });

  test("a new coordinator waits until it has heard from all members", async () => {
    const world = await World.start(kind);
    await world.run(ZONE_REBALANCE_INTERVAL_MS);
    const { epochs } = world;
    world.place(...MOVED_OWNERS);
    await world.changeCoordinator();
    await world.run(4 * BEAT_MS, world.members.slice(0, 2));
    expect([world.assignment, world.epochs, world.zoneRebalances]).toEqual([LOCAL, epochs, []]);
    await world.run(8 * BEAT_MS);
    expect(world.assignment).toEqual(MOVED);
  });

  test("a new coordinator keeps the five minutes of the old one", async () => {
    const world = await World.start(kind);
    world.place(...MOVED_OWNERS);
    await world.changeCoordinator();
    await world.run(ZONE_REBALANCE_INTERVAL_MS / 2);
    expect(world.assignment).toEqual(LOCAL);
  });

  test("if all members are in one zone, they still share all partitions evenly, and stay at rest", async () => {
    const world = await World.start(kind, [{ rackId: "a" }, { rackId: "a" }, { rackId: "a" }]);
    const { epochs } = world;
    await world.run(2 * ZONE_REBALANCE_INTERVAL_MS);
    expect(world.assignment.flat().sort()).toEqual([0, 1, 2, 3, 4, 5]);
    expect([world.assignment.map(({ length }) => length), world.epochs]).toEqual([[2, 2, 2], epochs]);
  });
});

test("tasks with state start in their zone, and stay when their partitions move", async () => {
  const world = await World.start("stateful");
  world.place(...MOVED_OWNERS);
  await world.run(2 * ZONE_REBALANCE_INTERVAL_MS);
  expect([world.assignment, world.zoneRebalances]).toEqual([LOCAL, []]);
});

test("a review counts the partitions that cross, and runs the assignor again only after a change", () => {
  const zones = new GroupZones();
  zones.hear({ memberId: "m", zone: "a" });
  const owners = ["a", "b", undefined];
  const listTargets = () => [["m", owners.map((_, at) => ["t", at] as const)] as const];
  let runs = 0;
  const group: ReviewedGroup = {
    ...{ members: [{ memberId: "m", subscription: { rackId: undefined } }], targetEpoch: 2, isTargetOld: true, listTargets },
    propose: () => {
      runs += 1;
      return listTargets();
    },
  };
  const review = () => [zones.review(group, (_, at) => owners[at], ZONE_REBALANCE_INTERVAL_MS), zones.crossing, runs];
  expect([review(), review()]).toEqual([
    [undefined, 1, 1],
    [undefined, 1, 1],
  ]);
  const isDue = (laterMs: number, targetEpoch: number) => zones.isReviewDue(ZONE_REBALANCE_INTERVAL_MS + laterMs, targetEpoch);
  expect([isDue(29_000, 2), isDue(30_000, 2), isDue(-30_000, 2), isDue(0, 3)]).toEqual([false, true, true, true]);
  owners[2] = "c";
  expect(review()).toEqual([undefined, 2, 2]);
  zones.forget("m");
  expect(zones.crossing).toBe(0);
});

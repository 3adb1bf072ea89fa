/** Three scripted hosts with the group "g" of any type. Its members send only what the test tells them to. */
import { expect } from "bun:test";
import type { GroupType } from "../../../src/group/group-types.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { consumerGroupHeartbeatApi, newConsumerGroupHeartbeatRequest } from "../../../src/protocol/messages/consumer-group-heartbeat.ts";
import { findCoordinatorApi, newFindCoordinatorRequest } from "../../../src/protocol/messages/find-coordinator.ts";
import { heartbeatApi, newHeartbeatRequest } from "../../../src/protocol/messages/heartbeat.ts";
import { joinGroupApi, newJoinGroupRequest } from "../../../src/protocol/messages/join-group.ts";
import { leaveGroupApi, newLeaveGroupRequest } from "../../../src/protocol/messages/leave-group.ts";
import { newShareGroupHeartbeatRequest, shareGroupHeartbeatApi } from "../../../src/protocol/messages/share-group-heartbeat.ts";
import {
  newStreamsGroupHeartbeatRequest,
  newSubtopology,
  streamsGroupHeartbeatApi,
} from "../../../src/protocol/messages/streams-group-heartbeat.ts";
import { newSyncGroupRequest, syncGroupApi } from "../../../src/protocol/messages/sync-group.ts";
import { SimConnection } from "../workloads/sim-client.ts";
import { KAFKA_PORT } from "../world/broker-launcher.ts";
import type { WalKindName } from "../world/sim-hosts.ts";
import { ScriptedHosts } from "./scripted-hosts.ts";

export const SESSION_MS = 45_000;
export const REBALANCE_MS = 60_000;
const OFFSETS = "__consumer_offsets";
const groupId = "g";

export interface Member {
  memberId: string;
  /** The generation in a classic group. */
  epoch: number;
  /** In a consumer group: it never says that it has given partitions up. */
  isStubborn?: boolean;
}

export class MovingGroup extends ScriptedHosts {
  readonly type: GroupType;
  readonly first: Member = { memberId: "", epoch: 0 };
  readonly second: Member = { memberId: "", epoch: 0 };

  /** Both members have joined, and have just sent a heartbeat. */
  constructor(type: GroupType, kind: WalKindName = "s3", settings: readonly string[] = []) {
    super({
      hosts: ["a", "b", "c"].map((zone) => ({ kind, zone })),
      settings: ["offsets.topic.num.partitions=1", "group.initial.rebalance.delay.ms=1000", ...settings],
    });
    this.type = type;
    this.createTopic(1, "t", 2);
    this.ask(1, (connection) => connection.request(findCoordinatorApi, 3, newFindCoordinatorRequest({ key: groupId })));
    this.run(1_000);
    const members = [this.first, this.second];
    if (type === "classic") this.#formClassic(members);
    else for (const [index, member] of members.entries()) member.memberId = `member-${index}`;
    expect(members.map((member) => this.beat(member))).toEqual([0, 0]);
  }

  get coordinator(): number {
    return this.listOwners(OFFSETS)[0]!;
  }

  /** The virtual times at which the member was expelled. */
  listExpiries({ memberId }: Member): readonly number[] {
    return this.events
      .filter(({ event, fields }) => event === "group.member-expired" && fields.member === memberId)
      .map(({ atMs }) => atMs);
  }

  /** To the next broker, which may not have loaded the group yet. Returns the former coordinator. */
  move(): number {
    const former = this.coordinator;
    expect(this.reassign(former, OFFSETS, 0, (former % 3) + 1)).toBe(0);
    this.runUntil("the coordinator has moved", () => this.coordinator !== former);
    return former;
  }

  /** Returns the error code. */
  beat(member: Member, nodeId = this.coordinator): number {
    const { memberId, epoch } = member;
    if (this.type === "classic") {
      const request = newHeartbeatRequest({ groupId, memberId, generationId: epoch });
      return this.ask(nodeId, (connection) => connection.request(heartbeatApi, 2, request)).errorCode;
    }
    const { errorCode, memberEpoch } = this.#sendHeartbeat(nodeId, member, epoch);
    if (errorCode === ErrorCodes.NONE) member.epoch = memberEpoch;
    return errorCode;
  }

  /** Returns the error code. */
  leave(member: Member, nodeId = this.coordinator): number {
    const { memberId } = member;
    if (this.type !== "classic") return this.#sendHeartbeat(nodeId, member, -1).errorCode;
    return this.ask(nodeId, (connection) => connection.request(leaveGroupApi, 2, newLeaveGroupRequest({ groupId, memberId }))).errorCode;
  }

  /** Of a classic group. It does not wait. The list gets the answer's error code. */
  startJoin(member: Member): number[] {
    const codes: number[] = [];
    const process = this.brokers.makeProcess("client", "client");
    const protocols = [{ name: "any", metadata: new Uint8Array(0) }];
    const times = { sessionTimeoutMs: SESSION_MS, rebalanceTimeoutMs: REBALANCE_MS };
    const request = newJoinGroupRequest({ groupId, memberId: member.memberId, protocolType: "test", protocols, ...times });
    const place = { host: this.getAddress(this.coordinator), port: KAFKA_PORT };
    process.post(0, "test.join", async () => {
      const connection = await SimConnection.open(process, this.network, place, 2 * REBALANCE_MS);
      const { errorCode, memberId, generationId } = await connection.request(joinGroupApi, 3, request);
      if (errorCode === ErrorCodes.NONE) Object.assign(member, { memberId, epoch: generationId });
      codes.push(errorCode);
    });
    this.run(100);
    return codes;
  }

  #formClassic(members: readonly Member[]): void {
    const joins = members.map((member) => this.startJoin(member));
    this.runUntil("both have joined", () => joins.every((codes) => codes.length > 0));
    for (const { memberId, epoch } of members) {
      const request = newSyncGroupRequest({ groupId, memberId, generationId: epoch });
      expect(this.ask(this.coordinator, (connection) => connection.request(syncGroupApi, 2, request)).errorCode).toBe(0);
    }
  }

  #sendHeartbeat(nodeId: number, { memberId, isStubborn }: Member, memberEpoch: number): { errorCode: number; memberEpoch: number } {
    const joins = memberEpoch === 0;
    const common = { groupId, memberId, memberEpoch, subscribedTopicNames: joins ? ["t"] : null };
    const rebalanceTimeoutMs = joins ? REBALANCE_MS : -1;
    if (this.type === "share") {
      return this.ask(nodeId, (connection) => connection.request(shareGroupHeartbeatApi, 1, newShareGroupHeartbeatRequest(common)));
    }
    if (this.type === "consumer") {
      const request = newConsumerGroupHeartbeatRequest({ ...common, rebalanceTimeoutMs, topicPartitions: isStubborn ? null : [] });
      return this.ask(nodeId, (connection) => connection.request(consumerGroupHeartbeatApi, 1, request));
    }
    const topology = { epoch: 1, subtopologies: [newSubtopology({ subtopologyId: "0", sourceTopics: ["t"] })] };
    const joining = joins ? { topology, processId: memberId, activeTasks: [], standbyTasks: [], warmupTasks: [] } : {};
    const request = newStreamsGroupHeartbeatRequest({ ...common, rebalanceTimeoutMs, ...joining });
    return this.ask(nodeId, (connection) => connection.request(streamsGroupHeartbeatApi, 0, request));
  }
}

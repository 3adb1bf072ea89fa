/** Members of the group "g" whose fetches the broker sees. They read the topic "t" of a `LagWorld`. */
import { expect } from "bun:test";
import { ConnectionPositions } from "../../../../src/api/applications/fetch-positions.ts";
import { judgeLag } from "../../../../src/client/admin/lag-attention.ts";
import { encodeAssignment } from "../../../../src/protocol/consumer-protocol.ts";
import { LAG_FINDINGS_CALL } from "../../../../src/protocol/lag/lag-report.ts";
import { newFetchPartition, newFetchRequest, newFetchResponse, newFetchTopic } from "../../../../src/protocol/messages/fetch.ts";
import { joinGroupApi, newJoinGroupRequest } from "../../../../src/protocol/messages/join-group.ts";
import { leaveGroupApi } from "../../../../src/protocol/messages/leave-group.ts";
import { newListOffsetsPartition, newListOffsetsRequest, newListOffsetsTopic } from "../../../../src/protocol/messages/list-offsets.ts";
import { newSyncGroupRequest, syncGroupApi } from "../../../../src/protocol/messages/sync-group.ts";
import { commit, leaveRequest } from "../../api/groups-harness.ts";
import { settle } from "../../support/manual-clock.ts";
import { subscription } from "../classic/group-harness.ts";
import { LagWorld } from "./lag-world.ts";

const DAY_MS = 86_400_000;

export const startWorld = () => LagWorld.start({ "group.max.session.timeout.ms": String(DAY_MS) });
export const findAll = async (world: LagWorld, filter = {}) => judgeLag([await world.ask(LAG_FINDINGS_CALL, filter)]);

export class Member {
  readonly #world: LagWorld;
  readonly #memberId: string;
  readonly #generation: number;
  readonly #positions: ConnectionPositions;

  private constructor(world: LagWorld, memberId: string, generation: number, host: string) {
    this.#world = world;
    this.#memberId = memberId;
    this.#generation = generation;
    this.#positions = new ConnectionPositions(world.fetchers, { clientId: "test", host });
  }

  /** As the only member. With `movedTo`, it is a static one whose present process runs at that host. */
  static async join(world: LagWorld, topic = "t", partitions = [0, 1, 2, 3], movedTo?: string): Promise<Member> {
    const { h } = world;
    const protocols = [{ name: "range", metadata: subscription(topic) }];
    const request = {
      groupId: "g",
      protocolType: "consumer",
      sessionTimeoutMs: DAY_MS,
      rebalanceTimeoutMs: world.pollIntervalMs,
      protocols,
    };
    const joining = h.callOverWire(
      joinGroupApi,
      movedTo ? 5 : 3,
      newJoinGroupRequest({ ...request, groupInstanceId: movedTo ? "pod-0" : null }),
    );
    await settle();
    await h.clock.advance(1);
    const { memberId, generationId } = await joining;
    const assignments = [{ memberId, assignment: encodeAssignment([[topic, partitions]], 0) }];
    const synced = await h.callOverWire(syncGroupApi, 3, newSyncGroupRequest({ groupId: "g", memberId, generationId, assignments }));
    expect(synced.errorCode).toBe(0);
    return new Member(world, memberId, generationId, movedTo ?? "127.0.0.1");
  }

  /** In partition 1, and by the topic's id. */
  fetch(...offsets: number[]): void {
    for (const offset of offsets) {
      const partitions = [newFetchPartition({ partition: 1, fetchOffset: BigInt(offset) })];
      const request = newFetchRequest({ topics: [newFetchTopic({ topicId: this.#world.topicId, partitions })] });
      this.#positions.noteFetch(request, 100, newFetchResponse(), this.#world.h.clock.monotonicMs());
    }
  }

  fetchAtEnd(): void {
    this.fetch(this.#world.log.highWatermark);
  }

  askForEnd(): void {
    const partitions = [newListOffsetsPartition({ partitionIndex: 1, timestamp: -1n })];
    const request = newListOffsetsRequest({ replicaId: -1, topics: [newListOffsetsTopic({ name: "t", partitions })] });
    this.#positions.noteListOffsets(request, this.#world.h.clock.monotonicMs());
  }

  async commit(offset: number, partitionIndex = 1): Promise<void> {
    const partitions = [{ partitionIndex, committedOffset: BigInt(offset), committedLeaderEpoch: -1, committedMetadata: "" }];
    const topics = [{ name: "t", topicId: this.#world.topicId, partitions }];
    expect(await commit(this.#world.h, 0n, { memberId: this.#memberId, generationIdOrMemberEpoch: this.#generation, topics })).toBe(0);
  }

  async leave(): Promise<void> {
    this.#positions.end();
    await this.#world.h.callOverWire(leaveGroupApi, 5, leaveRequest(this.#memberId));
  }
}

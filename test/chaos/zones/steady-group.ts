/** A measurement begins only when its group is stable and has caught up. */
import { consumerGroupDescribeApi, newConsumerGroupDescribeRequest } from "../../../src/protocol/messages/consumer-group-describe.ts";
import { describeGroupsApi, newDescribeGroupsRequest } from "../../../src/protocol/messages/describe-groups.ts";
import { newShareGroupDescribeRequest, shareGroupDescribeApi } from "../../../src/protocol/messages/share-group-describe.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import type { Latencies, LoadClients } from "../cluster/load-clients.ts";
import { waitUntil } from "../cluster/stage.ts";
import type { Hosts } from "../hosts/hosts.ts";

export interface MeasuredGroup {
  readonly groupId: string;
  readonly protocol: "classic" | "consumer" | "share";
  readonly members: number;
  readonly partitions: number;
}

export class SteadyGroup {
  readonly load: LoadClients;
  readonly #hosts: Hosts;
  readonly #group: MeasuredGroup;
  /** Since the load began. */
  readonly #bytes = { acknowledged: 0, read: 0 };

  constructor(hosts: Hosts, load: LoadClients, group: MeasuredGroup) {
    this.#hosts = hosts;
    this.load = load;
    this.#group = group;
  }

  /** Since the last call. */
  async takeLatencies(): Promise<Latencies> {
    const latencies = await this.load.takeLatencies();
    this.#bytes.acknowledged += latencies.acknowledged.bytes;
    this.#bytes.read += latencies.read.bytes;
    return latencies;
  }

  /** Resolves with the group's assignment, when it has read something and is at most `mostBehindBytes` behind. */
  async awaitSteady(mostBehindBytes: number): Promise<string> {
    let assignment = "";
    const isSteady = async (): Promise<boolean> => {
      assignment = await this.readAssignment();
      await this.takeLatencies();
      const { acknowledged, read } = this.#bytes;
      if (read === 0 || acknowledged - read > mostBehindBytes) throw new Error(`it has read ${read} of ${acknowledged} bytes`);
      return true;
    };
    await waitUntil(`group ${this.#group.groupId} is stable and has caught up`, isSteady, { limitMs: 90_000, everyMs: 250 });
    return assignment;
  }

  /** A text that changes with the assignment. Throws unless the group is stable with all its members. */
  async readAssignment(): Promise<string> {
    const { groupId, members: wanted } = this.#group;
    for (const host of this.#hosts.present) {
      using connection = await KafkaConnection.open(await host.forward());
      const { errorCode, groupState, members, isReconciled } = await this.#describe(connection);
      if (errorCode !== 0) continue;
      if (groupState === "Stable" && members.length === wanted && isReconciled) return members.sort().join(" ");
      throw new Error(`it is ${groupState} with ${members.length} members${isReconciled ? "" : ", which do not have their partitions"}`);
    }
    throw new Error(`no broker describes a ${this.#group.protocol} group ${groupId}`);
  }

  async #describe(connection: KafkaConnection) {
    const { groupId, protocol, partitions } = this.#group;
    if (protocol === "classic") {
      const group = (await connection.request(describeGroupsApi, 5, newDescribeGroupsRequest({ groups: [groupId] }))).groups[0]!;
      const members = group.members.map(({ memberId, memberAssignment }) => `${memberId}=${Buffer.from(memberAssignment).toHex()}`);
      return { ...group, members, isReconciled: true };
    }
    const asked = { groupIds: [groupId] };
    const { groups } = await (protocol === "share"
      ? connection.request(shareGroupDescribeApi, 1, newShareGroupDescribeRequest(asked))
      : connection.request(consumerGroupDescribeApi, 1, newConsumerGroupDescribeRequest(asked)));
    const group = groups[0]!;
    const held = group.members.map(({ assignment }) => assignment.topicPartitions.flatMap((topic) => topic.partitions));
    // A share group is "Stable" as soon as it has a member.
    const isCurrent = group.members.every(({ memberEpoch }) => memberEpoch === group.groupEpoch);
    const members = group.members.map(({ memberId }, index) => `${memberId}=${held[index]}`);
    return { ...group, members, isReconciled: isCurrent && new Set(held.flat()).size === partitions };
  }
}

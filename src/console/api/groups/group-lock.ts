/**
 * A cluster-wide lock, built on membership in a consumer group without topics. A member holds the lock if its member epoch is lower than
 * those of all other members. No member sends a heartbeat between joining and leaving, so a member that joins later never has a lower
 * epoch. If the broker that holds the lock fails, the session timeout frees it.
 */
import { Trouble } from "../../../base/trouble.ts";
import { deleteGroup } from "../../../client/admin/groups/group-listing.ts";
import { readGroup } from "../../../client/admin/groups/group-view.ts";
import { expectNone } from "../../../client/client-troubles.ts";
import type { KafkaClient } from "../../../client/kafka-client.ts";
import { consumerGroupHeartbeatApi, newConsumerGroupHeartbeatRequest } from "../../../protocol/messages/consumer-group-heartbeat.ts";

const JOIN = { memberEpoch: 0, rebalanceTimeoutMs: 30_000, subscribedTopicNames: [], topicPartitions: [] };
const LEAVE = { memberEpoch: -1 };

/**
 * Runs `work` while holding the cluster-wide lock named `groupId`, and returns its result. If somebody else holds the lock, it returns
 * undefined without running `work`.
 */
export async function tryWithLock<Result>(kafka: KafkaClient, groupId: string, work: () => Promise<Result>): Promise<Result | undefined> {
  const memberId = Buffer.from(kafka.options.random.fillBytes(new Uint8Array(16))).toString("base64url");
  const heartbeat = (fields: typeof JOIN | typeof LEAVE) =>
    kafka.retrying(async () => {
      const request = newConsumerGroupHeartbeatRequest({ groupId, memberId, ...fields });
      const answer = await (await kafka.coordinator(groupId)).request(consumerGroupHeartbeatApi, request);
      expectNone(answer.errorCode, `group ${groupId}`, answer.errorMessage);
      return answer.memberEpoch;
    });
  const ownEpoch = await heartbeat(JOIN);
  try {
    const { members } = await kafka.retrying(() => readGroup(kafka, groupId));
    return members.every(({ member, epoch }) => member === memberId || (epoch ?? 0) > ownEpoch) ? await work() : undefined;
  } finally {
    await heartbeat(LEAVE)
      .then(() => deleteGroup(kafka, groupId))
      .catch((error: unknown) => {
        // A failure to release the lock is ignored. The lock is a membership in a consumer group, so it ends by the session timeout anyway.
        // The empty group expires later.
        if (!(error instanceof Trouble)) throw error;
      });
  }
}

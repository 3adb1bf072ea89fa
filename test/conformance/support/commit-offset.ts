/** One offset of a group, committed as a client without members does it. */
import { findCoordinatorApi, newFindCoordinatorRequest } from "../../../src/protocol/messages/find-coordinator.ts";
import {
  newOffsetCommitRequest,
  newOffsetCommitRequestPartition,
  newOffsetCommitRequestTopic,
  offsetCommitApi,
} from "../../../src/protocol/messages/offset-commit.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";

/** Until the coordinator is there, as clients do. */
export async function commitOffset(port: number, groupId: string, topic: string, committedOffset: bigint): Promise<void> {
  using connection = await KafkaConnection.open(port);
  const partitions = [newOffsetCommitRequestPartition({ partitionIndex: 0, committedOffset })];
  const request = newOffsetCommitRequest({ groupId, topics: [newOffsetCommitRequestTopic({ name: topic, partitions })] });
  for (;;) {
    // Which creates __consumer_offsets.
    await connection.request(findCoordinatorApi, 6, newFindCoordinatorRequest({ coordinatorKeys: [groupId] }));
    const { topics } = await connection.request(offsetCommitApi, 9, request);
    if (topics[0]?.partitions[0]?.errorCode === 0) return;
  }
}

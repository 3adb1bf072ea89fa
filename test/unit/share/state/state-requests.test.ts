/** Keys 83 to 87, where the recorded answers of Kafka (test/conformance/kafka/queue-answers/) do not reach. */
import { expect, test } from "bun:test";
import { STANDARD_AUTHORIZER } from "../../../../src/config/security/authorizer-settings.ts";
import { SHARE_STATE_TOPIC } from "../../../../src/config/topics/topic-names.ts";
import { shardOfKey } from "../../../../src/coordinator/shard-of-key.ts";
import { ErrorCodes } from "../../../../src/protocol/error-codes.ts";
import { findCoordinatorApi, newFindCoordinatorRequest } from "../../../../src/protocol/messages/find-coordinator.ts";
import { initializeShareGroupStateApi } from "../../../../src/protocol/messages/initialize-share-group-state.ts";
import { readShareGroupStateSummaryApi } from "../../../../src/protocol/messages/read-share-group-state-summary.ts";
import { writeShareGroupStateApi } from "../../../../src/protocol/messages/write-share-group-state.ts";
import { ApiHarness } from "../../support/api-harness.ts";

function start(settings: Record<string, string> = {}) {
  const api = new ApiHarness(settings);
  const { topicId } = api.metadata.addTopic("t", 2);
  const find = async () => {
    const request = newFindCoordinatorRequest({ keyType: 2, coordinatorKeys: [`g:${topicId}:0`] });
    return (await api.callOverWire(findCoordinatorApi, 6, request)).coordinators[0]?.errorCode;
  };
  const about = <Fields>(fields: Fields, partitions = [0]) => ({
    groupId: "g",
    topics: [{ topicId, partitions: partitions.map((partition) => ({ partition, ...fields })) }],
  });
  return { api, topicId, find, about };
}

test("FindCoordinator needs CLUSTER_ACTION for a share key, and creates no topic without it", async () => {
  const { api, find } = start({ "authorizer.class.name": STANDARD_AUTHORIZER });
  expect(await find()).toBe(ErrorCodes.CLUSTER_AUTHORIZATION_FAILED);
  expect(api.metadata.image.getTopic(SHARE_STATE_TOPIC)).toBeUndefined();
});

test("a partition whose shard is on another broker gets NOT_COORDINATOR, and the others are served", async () => {
  const { api, topicId, find, about } = start();
  await find();
  api.metadata.setPartition(api.metadata.image.getTopic(SHARE_STATE_TOPIC)!.topicId, shardOfKey(`g:${topicId}:1`, 50), { ownerNodeId: 2 });
  const { results } = await api.callOverWire(initializeShareGroupStateApi, 0, about({ stateEpoch: 1, startOffset: 0n }, [0, 1]));
  expect(results[0]?.partitions.map(({ errorCode }) => errorCode)).toEqual([ErrorCodes.NONE, ErrorCodes.NOT_COORDINATOR]);
});

test("a range that no window can have is refused, and the count of a lost WAL's gap is clamped", async () => {
  const { api, find, about } = start();
  await find();
  await api.callOverWire(initializeShareGroupStateApi, 0, about({ stateEpoch: 1, startOffset: 0n }));
  const write = async (lastOffset: bigint, deliveryState: number, startOffset = 0n) => {
    const stateBatches = [{ firstOffset: 5n, lastOffset, deliveryState, deliveryCount: 1 }];
    const request = about({ stateEpoch: 1, leaderEpoch: 0, startOffset, deliveryCompleteCount: 0, stateBatches });
    return (await api.callOverWire(writeShareGroupStateApi, 1, request)).results[0]?.partitions[0]?.errorMessage;
  };
  expect({
    reversedRange: await write(4n, 2),
    acquiredState: await write(5n, 1),
    hugeStart: await write(5n, 2, 2n ** 60n),
    hugeGap: await write(2n ** 32n, 4),
  }).toEqual({
    reversedRange: "The state is invalid: offsets 5 to 4 are not a valid range.",
    acquiredState: "The state is invalid: delivery state 1 cannot be stored.",
    hugeStart: "The state is invalid: start offset 1152921504606846976 is too large.",
    hugeGap: null,
  });
  const { results } = await api.callOverWire(readShareGroupStateSummaryApi, 1, about({ leaderEpoch: 0 }));
  expect(results[0]?.partitions).toMatchObject([{ startOffset: 0n, deliveryCompleteCount: 2 ** 31 - 1 }]);
});

test("a group name that no record can hold leaves no state behind, whose next write would end the broker", async () => {
  const { api, topicId, find } = start();
  await find();
  // What 20,000 bytes that are no UTF-8 are decoded to.
  const key = { groupId: "\ufffd".repeat(20_000), topicId, partition: 0 };
  await expect(api.services.shareCoordinator.initialize(key, 1, 0)).rejects.toThrow("too long");
  expect(await api.services.shareCoordinator.summarize(key)).toBe("not-initialized");
});

import { expect, test } from "bun:test";
import { SHARE_STATE_TOPIC } from "../../../../src/config/topics/topic-names.ts";
import { findCoordinatorApi, newFindCoordinatorRequest } from "../../../../src/protocol/messages/find-coordinator.ts";
import { newShareGroupHeartbeatRequest, shareGroupHeartbeatApi } from "../../../../src/protocol/messages/share-group-heartbeat.ts";
import { ApiHarness } from "../../support/api-harness.ts";

test("a group whose state was lost gets a new one, and keeps the state that is there", async () => {
  const api = new ApiHarness();
  const { shareState } = api.services;
  const { topicId } = api.metadata.addTopic("t", 2);
  const [lost, kept] = [0, 1].map((partition) => ({ groupId: "g", topicId, partition }));
  await api.call(findCoordinatorApi, 3, newFindCoordinatorRequest({ key: "g" }));
  let memberEpoch = 0;
  const beat = async (times: number): Promise<void> => {
    for (let round = 0; round < times; round++) {
      const request = newShareGroupHeartbeatRequest({ groupId: "g", memberId: "m", memberEpoch, subscribedTopicNames: ["t"] });
      ({ memberEpoch } = await api.callOverWire(shareGroupHeartbeatApi, 1, request));
      for (let turn = 0; turn < 20; turn++) await api.clock.settle();
      await api.clock.advance(5_000);
    }
  };
  const listLosses = () => api.logger.events.filter(({ event }) => event === "group.share-state-lost");
  await beat(8);
  expect(listLosses()).toEqual([]);
  await shareState.initialize(kept!, 7, 40);
  await shareState.delete(lost!);
  await beat(8);
  expect([await shareState.summarize(lost!), await shareState.summarize(kept!)]).toMatchObject([{ startOffset: -1 }, { startOffset: 40 }]);
  expect(listLosses()).toMatchObject([{ fields: { group: "g", partitions: 1 } }]);

  await api.metadata.deleteTopics([api.metadata.image.getTopic(SHARE_STATE_TOPIC)!.topicId]);
  await beat(8);
  expect(await shareState.summarize(kept!)).toMatchObject({ startOffset: -1 });
});

test("retention leaves the topic of share state alone, also if somebody has created it with a limit", () => {
  const { metadata, services } = new ApiHarness();
  const isDeleted = (name: string) => services.topicRules.get(metadata.addTopic(name, 1, { "retention.ms": "1" })).isDeleted;
  expect({ isStateDeleted: isDeleted(SHARE_STATE_TOPIC), isOtherDeleted: isDeleted("t") }).toEqual({
    isStateDeleted: false,
    isOtherDeleted: true,
  });
});

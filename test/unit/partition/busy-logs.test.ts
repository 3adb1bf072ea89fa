import { expect, test } from "bun:test";
import { LagWorld } from "../group/lag/lag-world.ts";

test("a log is listed as busy once after its traffic, and not after it is closed", async () => {
  const world = await LagWorld.start();
  const take = () =>
    world.h.partitions
      .takeBusy()
      .filter(({ topicId }) => topicId === world.topicId)
      .map(({ partition, traffic }) => ({ partition, hasWork: traffic.take() > 0 }));
  await world.produce(0);
  await world.produce(0);
  expect(take()).toEqual([{ partition: 1, hasWork: true }]);
  expect(take()).toEqual([]);
  world.log.traffic.countFetch(1);
  expect(take()).toEqual([{ partition: 1, hasWork: true }]);
  await world.produce(0);
  world.h.partitions.close();
  expect(take()).toEqual([]);
});

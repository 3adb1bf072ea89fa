import { expect, test } from "bun:test";
import { WorkMeter, type WorkMeterOptions } from "../../../../src/cluster/load/work-meter.ts";
import type { OwnershipChange } from "../../../../src/partition/ownership.ts";
import { Traffic } from "../../../../src/partition/traffic.ts";
import { makeImage } from "../../support/make-image.ts";
import { ManualClock } from "../../support/manual-clock.ts";

test("a partition that leaves and returns during a pause of a sample keeps its new averages", () => {
  const clock = new ManualClock();
  const logs = Array.from({ length: 600 }, (_, partition) => ({ topicId: "t", partition, traffic: new Traffic() }));
  const listeners: ((change: OwnershipChange) => void)[] = [];
  const meter = new WorkMeter({
    metadata: { image: makeImage({ brokers: [{ nodeId: 1 }] }) },
    ownership: { onChange: listeners.push.bind(listeners) },
    partitions: { takeBusy: () => logs },
    peers: { handle: () => {} },
    nodeId: 1,
    clock,
  } as unknown as WorkMeterOptions);
  // One batch in an hour is so little that the sample forgets each partition.
  for (const { traffic } of logs) traffic.countAppend(1);
  clock.standStill(3_600_000);
  for (const _pause of meter.sample()) {
    listeners[0]!({ lost: logs.slice(-1), gained: [], newLeaderEpoch: [] });
    listeners[0]!({ lost: [], gained: logs.slice(-1), newLeaderEpoch: [] });
  }
  expect(meter.listBusiest().next().value).toMatchObject([{ partition: 599 }]);
});

/** The log start of a link's copy follows that of its source. */
import { expect, test } from "bun:test";
import { PeriodicTasks } from "../../../src/base/periodic.ts";
import { LINKED_TOPICS } from "../../../src/metadata/topics/copied-topics.ts";
import { CopyUpkeep } from "../../../src/partition/copies/copy-upkeep.ts";
import type { PartitionLog } from "../../../src/partition/partition-log.ts";
import { FakeMetadata } from "../support/fake-metadata.ts";
import { ManualClock } from "../support/manual-clock.ts";
import { onBug } from "../support/on-bug.ts";
import { RecordingLogger } from "../support/recording-telemetry.ts";

test("a link's copy of a topic with a table keeps what the table lacks, although the source has deleted it", async () => {
  const [clock, metadata] = [new ManualClock(), new FakeMetadata()];
  const tasks = new PeriodicTasks({ clock, onBug });
  const upkeep = new CopyUpkeep({ metadata, clock, storage: { tryReserve: () => undefined }, logger: new RecordingLogger() }, tasks);
  upkeep.hold = { covers: ({ name }) => name !== "plain", findLimit: async ({ name }) => (name === "behind" ? 20 : 90) };
  const topicIds = ["plain", "behind", "ahead"].map((name) => metadata.addTopic(name).topicId);
  for (const topicId of topicIds) {
    const entry = { link: "l", state: "copying", revision: 0, changedAtMs: 0, sourceTopicId: topicId, firstTerm: 1 } as const;
    await metadata.alterConfigs(LINKED_TOPICS.planChanges(metadata.image, [[topicId, entry]]));
    const { leaderEpoch } = metadata.image.getPartition(topicId, 0)!;
    const log = {
      topicId,
      partition: 0,
      leaderEpoch,
      logStartOffset: 0,
      copy: { sourceLogStartOffset: 50 },
      stream: { committedEndOffset: 100 },
    };
    upkeep.add(log as unknown as PartitionLog);
  }
  await clock.advance(6_000);
  await clock.endTurn();
  tasks.close();
  expect(topicIds.map((topicId) => metadata.image.getPartition(topicId, 0)?.logStartOffset)).toEqual([50, 20, 50]);
});

/** A restored cluster keeps records and committed offsets that have expired meanwhile. */
import { expect, test } from "bun:test";
import { changeConfigs, topicResource } from "../../../src/client/admin/configs.ts";
import { findDeleted, undeleteTopic } from "../../../src/client/admin/deleted-topics.ts";
import { commitOffsets, flattenCommitted, readCommitted } from "../../../src/client/admin/groups/committed-offsets.ts";
import { deleteTopic } from "../../../src/client/admin/topic-changes.ts";
import { applyRetention } from "../../../src/client/admin/topics/topic-restore.ts";
import { restoreCluster } from "../../../src/recovery/restoration.ts";
import type { Region } from "../links/two-regions.ts";
import { backUp, makeSizes, read, startRegion, write } from "./restored-region.ts";

const CHECK_MS = 10_000;
const INTERVALS = ["log", "offsets"].map((each) => `${each}.retention.check.interval.ms=${CHECK_MS}`);
const sizes = makeSizes(["offsets.retention.minutes=1", "log.retention.ms=60000", "deleted.topic.retention.ms=60000", ...INTERVALS]);
const DAY_MS = 86_400_000;

const RESTORES: Record<string, (east: Region) => Region> = {
  "a backup": (east) => {
    const operator = backUp(east);
    east.kill(1);
    east.run(DAY_MS);
    return operator.restore({ sizes });
  },
  "its bucket": (east) => {
    east.run(5_000);
    east.kill(1);
    east.run(DAY_MS);
    const command = east.runCommand("other", (config, world) => restoreCluster(config, world, () => true));
    east.runUntil("it is restored", () => command.result === "done");
    east.getNode(1).disk.bytes.fill(0);
    east.start(1);
    east.run(5_000);
    return east;
  },
};

test.each(Object.keys(RESTORES))("a cluster from %s keeps expired records and offsets until the retention is applied", (from) => {
  const east = startRegion({ sizes });
  for (const topic of ["kept", "changed"]) {
    east.createTopic(1, topic, 1);
    write(east, topic, "old");
  }
  east.withClient((client) =>
    client.retrying(() => commitOffsets(client, "g", [{ topic: "kept", partition: 0, offset: 1n }], "no commit")),
  );
  const restored = RESTORES[from]!(east);
  const look = (afterMs: number) => {
    restored.run(afterMs);
    const offsets = flattenCommitted(restored.withClient((client) => client.retrying(() => readCommitted(client, "g")))).length;
    return { topics: ["kept", "changed", "new"].filter((topic) => read(restored, topic).length > 0), offsets };
  };
  restored.createTopic(1, "new", 1, { "retention.ms": "1000" });
  write(restored, "new", "a");
  expect(look(2 * CHECK_MS)).toEqual({ topics: ["kept", "changed"], offsets: 1 });
  restored.withClient((client) => changeConfigs(client, topicResource("changed"), [["retention.ms", "120000"]]));
  expect(look(2 * CHECK_MS)).toEqual({ topics: ["kept"], offsets: 1 });
  expect(restored.withClient(applyRetention)).toBe(2);
  expect(look(2 * CHECK_MS)).toEqual({ topics: [], offsets: 0 });
});

test("the pause outlasts an undeletion, and a change of the other limit", () => {
  const east = startRegion({ sizes });
  const topics = ["undeleted", "unlimited"];
  for (const topic of topics) {
    east.createTopic(1, topic, 1);
    write(east, topic, "old");
  }
  const restored = RESTORES["a backup"]!(east);
  const { warning } = restored.withClient(async (client) => {
    await changeConfigs(client, topicResource("unlimited"), [["retention.bytes", "-1"]]);
    await deleteTopic(client, "undeleted");
    const [deleted] = await findDeleted(client, { name: "undeleted", topicId: undefined });
    return undeleteTopic(client, deleted!, { name: "undeleted", settings: [] });
  });
  restored.run(2 * CHECK_MS);
  expect({ warning, kept: topics.filter((topic) => read(restored, topic).length > 0) }).toEqual({ warning: undefined, kept: topics });
});

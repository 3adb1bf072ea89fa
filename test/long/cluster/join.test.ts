/** A broker that joins a cluster, or comes back to it, takes its share of the partitions, those of coordinators too, and no record or offset is missing after it. */
import { expect } from "bun:test";
import { join } from "node:path";
import { commitOffset } from "../../conformance/support/commit-offset.ts";
import { serverMissing } from "../../support/server-under-test.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool, testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable } from "../../support/weir-process.ts";

testIf(hasWeir, serverMissing)(
  "a broker that joins takes its share, and takes it again when it comes back",
  async () => {
    using folder = new TemporaryFolder("join");
    const start = (nodeId: number, more: Record<string, string> = {}): Promise<WeirProcess> => {
      const wal = `file:${join(folder.path, `wal-${nodeId}`)}?size=256MiB`;
      const settings = { "node.id": `${nodeId}`, "cluster.brokers": "many", "offsets.topic.num.partitions": "4", wal, ...more };
      return WeirProcess.start({ folder: folder.path, settings });
    };
    const first = await start(1);
    const weir = (...args: string[]): Promise<string> =>
      mustRunTool([weirExecutable, ...args, "--bootstrap-server", first.bootstrap], { cwd: folder.path });
    const countPartitions = async (): Promise<readonly number[]> =>
      JSON.parse(await weir("cluster", "brokers", "--output", "json")).map(({ partitions }: { partitions: number }) => partitions);

    await weir("topic", "create", "orders", "--partitions", "8");
    await mustRunTool([weirExecutable, "produce", "orders", "--bootstrap-server", first.bootstrap], { stdin: "one\ntwo\nthree\n" });
    for (let group = 0; group < 8; group++) await commitOffset(first.kafkaPort, `group-${group}`, "orders", BigInt(group));
    expect(await countPartitions()).toEqual([12]);

    let second = await start(2);
    await second.waitForLog("balance.taken");
    expect(await countPartitions()).toEqual([6, 6]);
    await second.stop();
    expect(await countPartitions()).toEqual([12, 0]);
    second = await start(2);
    await second.waitForLog("balance.taken");
    expect(await countPartitions()).toEqual([6, 6]);

    for (let group = 0; group < 8; group++) {
      const { partitions } = JSON.parse(await weir("group", "describe", `group-${group}`, "--output", "json"));
      expect(partitions).toMatchObject([{ topic: "orders", partition: 0, committed: group }]);
    }
    expect((await weir("consume", "orders", "--from", "beginning", "--until-end")).trim().split("\n").sort()).toEqual([
      "one",
      "three",
      "two",
    ]);
    await second.stop();
    await first.stop();
  },
  300_000,
);

/** `weir cluster balance`, `drain --keep-empty` and `undrain`, and the figures for autoscalers, on three brokers. */
import { expect } from "bun:test";
import { join } from "node:path";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool, runTool, testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../support/weir-process.ts";

testIf(hasWeir, weirMissing)(
  "a broker that is kept empty receives nothing until it is undrained, a manual move stays, and a drain obeys weir.zone",
  async () => {
    using folder = new TemporaryFolder("balance");
    const start = (nodeId: number): Promise<WeirProcess> => {
      const wal = `file:${join(folder.path, `wal-${nodeId}`)}?size=256MiB`;
      return WeirProcess.start({
        folder: folder.path,
        settings: { "node.id": `${nodeId}`, "cluster.brokers": "many", "broker.rack": nodeId === 3 ? "b" : "a", wal },
      });
    };
    await using first = await start(1);
    await using second = await start(2);
    await using third = await start(3);
    const command = (words: string): string[] => [weirExecutable, ...words.split(" "), "--bootstrap-server", second.bootstrap];
    const weir = (words: string): Promise<string> => mustRunTool(command(words));
    const describe = async () => JSON.parse(await weir("cluster balance --explain --output json"));
    const count = async (): Promise<number[]> => (await describe()).brokers.map(({ partitions }: { partitions: number }) => partitions);

    await weir("topic create orders --partitions 6");
    await weir("cluster drain 3 --keep-empty");
    await weir("cluster drain 1");
    expect(await count()).toEqual([0, 6, 0]);
    await weir("topic create billing --partitions 6 --config weir.balance=false");
    expect(await count()).toEqual([3, 9, 0]);
    expect(await describe()).toMatchObject({ planner: 1, mode: "load", brokers: [{ marks: [] }, { marks: [] }, { marks: ["operator"] }] });
    expect(await weir("cluster balance --explain")).toContain("closed: broker 3 receives no partitions: it is kept empty");
    expect(await weir("cluster brokers")).toMatch(/^ *3 .* kept empty$/m);
    expect(await weir("cluster brokers --wide")).toMatch(/^ *3 .* kept empty +\S+ +\S+ +\d+% +-$/m);
    expect(await first.readMetric("weir_cluster_brokers_wanted")).toBeGreaterThanOrEqual(1);

    await weir("cluster move orders:0,1,2,3 --to 2");
    await weir("cluster undrain 3");
    await third.waitForLog("balance.taken");
    const { partitions } = JSON.parse(await weir("topic describe orders --output json"))[0];
    expect(partitions.map(({ leaderId }: { leaderId: number }) => leaderId)).toEqual([2, 2, 2, 2, 3, 3]);
    expect(await count()).toEqual([3, 7, 2]);
    await second.waitForLog("balance.move");

    await weir("topic create local --partitions 4 --config weir.zone=a");
    await weir("cluster drain 1");
    const [local] = JSON.parse(await weir("topic describe local --output json"));
    expect(local.partitions.map(({ leaderId }: { leaderId: number }) => leaderId)).toEqual([2, 2, 2, 2]);
    for (const words of ["topic create typo --config weir.zone=A", "config set topic local weir.zone=A"]) {
      const { exitCode, stderr } = await runTool(command(words));
      expect([exitCode, stderr]).toEqual([0, expect.stringMatching(/^warning: .* broker.rack "A", .* The zones are \["a","b"\]/)]);
    }

    const unknown = await runTool(command("cluster undrain 9"));
    expect([unknown.exitCode, unknown.stderr]).toEqual([1, expect.stringContaining("broker 9 is not running")]);
  },
  300_000,
);

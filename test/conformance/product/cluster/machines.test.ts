/** The commands that treat the brokers of one machine as a unit. */
import { expect } from "bun:test";
import { statfsSync } from "node:fs";
import type { Check } from "../../../../src/cli/doctor/doctor-rows.ts";
import type { BrokerList } from "../../../../src/console/api/cluster/cluster-schemas.ts";
import { LocalBrokers } from "../../../support/local-brokers.ts";
import { canOwnMachines, wrapInOwnMachine } from "../../../support/own-machine.ts";
import { getFreePortRun } from "../../../support/ports.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { runTool, testIf } from "../../../support/tools.ts";
import { hasWeir, weirExecutable, weirMissing } from "../../../support/weir-process.ts";

testIf(hasWeir && canOwnMachines, hasWeir ? "needs root and unshare" : weirMissing)(
  "brokers are listed, drained and undrained by machine",
  async () => {
    using folder = new TemporaryFolder("machines");
    await using cluster = await LocalBrokers.start([1, 3], { "auto.leader.rebalance.enable": "false" });
    const run = (words: string) => runTool([weirExecutable, ...words.split(" "), "--bootstrap-server", cluster.get(1).bootstrap]);
    const list = async (): Promise<string[]> =>
      (await cluster.read<BrokerList>(1, "/brokers")).brokers.map(({ id, machine, partitions, marks }) =>
        [id, machine, partitions, ...marks].join(" "),
      );
    await run("topic create orders --partitions 6");
    expect(await run("cluster drain 1 --machine")).toMatchObject({
      exitCode: 1,
      stderr: expect.stringContaining("no broker outside of machine"),
    });
    expect(await list()).toEqual(["1 127.0.0.1 3", "3 127.0.0.1 3"]);

    const other = { "auto.leader.rebalance.enable": "false", "peer.listener": "127.0.0.2:0" };
    await cluster.add(2, other, weirExecutable, {}, [], wrapInOwnMachine(folder.path));
    const table = (await run("cluster brokers --by-machine")).stdout.trimEnd().split("\n");
    const cells = table.map((line) => line.trim().split(/ +/, 2).join(" "));
    expect(cells).toEqual(["MACHINE BROKER", "127.0.0.1 1", "127.0.0.1 3", "127.0.0.2 2"]);
    const [count] = JSON.parse((await run("cluster checklist --output json")).stdout) as Check[];
    expect(count).toMatchObject({ verdict: "failed", detail: "3 brokers serve on 2 machines" });

    expect((await run("cluster drain 2 --keep-empty")).stderr).not.toContain("same machine");
    expect((await run("cluster drain 1")).stderr).toContain("leaves out broker 3 on the same machine; --machine");
    await run("cluster move orders:0 --to 1");
    await run("cluster undrain 2");
    expect(await run("cluster drain 3 --machine")).toMatchObject({
      exitCode: 0,
      stdout: "machine 127.0.0.1 (brokers 1, 3) has no partitions; 6 partitions moved\n",
    });
    expect(await list()).toEqual(["1 127.0.0.1 0 operator", "2 127.0.0.2 6", "3 127.0.0.1 0 operator"]);
    expect((await run("cluster undrain 1 --machine")).exitCode).toBe(0);
    expect((await list()).join()).not.toContain("operator");
    expect((await run("cluster drain 9 --machine")).exitCode).toBe(2);
  },
  180_000,
);

testIf(hasWeir, weirMissing)(
  "the doctor judges the ports, the free space and the volume of a machine for all its brokers",
  async () => {
    using folder = new TemporaryFolder("machines");
    const { bsize, bfree } = statfsSync(folder.path);
    const port = getFreePortRun(4);
    const settings = [
      "brokers=2",
      // One file fits, and two do not.
      `wal=mirror:file:${folder.path}/wal?size=${Math.round((0.6 * bsize * bfree) / 2 ** 20)}MiB,peer:`,
      `object.store=file:${folder.path}/store`,
      `listeners=PLAINTEXT://:${port}`,
      `http.listener=127.0.0.1:${port + 2}`,
      "advertised.host=127.0.0.1",
      "machine.volume.bytes.per.second=200000000",
      "broker.capacity=100000000",
      "cloud=none",
    ];
    const { stdout, stderr } = await runTool([
      weirExecutable,
      "doctor",
      "--output",
      "json",
      ...settings.flatMap((each) => ["--override", each]),
    ]);
    expect(stderr).toBe("");
    const rows = Object.fromEntries((JSON.parse(stdout) as Check[]).map(({ check, verdict, detail }) => [check, `${verdict}: ${detail}`]));
    expect(rows).toMatchObject({
      machine: expect.stringMatching(/^warning: broker.capacity applies to each of the 2 brokers/),
      "free space": expect.stringMatching(/^failed: creating 2 new WAL files in /),
      "device throughput": expect.stringMatching(/^ok: 200 MB\/s by machine.volume.bytes.per.second; .* 100 MB\/s .* 2 brokers/),
      "ports to open": expect.stringMatching(`^ok: TCP ${port}-${port + 1} for clients, ${port + 100}-${port + 101} for other brokers`),
    });
  },
  180_000,
);

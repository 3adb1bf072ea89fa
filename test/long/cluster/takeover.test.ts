/**
 * A dead broker's partitions are taken over from its own WAL and from no other, and afterwards no metric speaks of that broker.
 */
import { expect } from "bun:test";
import { copyFileSync, readFileSync, renameSync } from "node:fs";
import { join } from "node:path";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool, runTool, testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../support/weir-process.ts";

testIf(hasWeir, weirMissing)(
  "another WAL in the place of a dead broker's is left alone, and its own one is recovered when it is back",
  async () => {
    using folder = new TemporaryFolder("takeover");
    const walOf = (nodeId: number): string => join(folder.path, `wal-${nodeId}`);
    const start = (nodeId: number): Promise<WeirProcess> => {
      // Only the WAL has the records.
      const settings = { "upload.interval.ms": "3600000", "cluster.brokers": "many", "auto.leader.rebalance.enable": "false" };
      return WeirProcess.start({
        folder: folder.path,
        settings: { ...settings, "node.id": `${nodeId}`, wal: `file:${walOf(nodeId)}?size=64MiB` },
      });
    };
    await using first = await start(1);
    await using second = await start(2);
    const weir = (args: readonly string[], stdin = ""): Promise<string> =>
      mustRunTool([weirExecutable, ...args, "--bootstrap-server", first.bootstrap], { stdin });
    await weir(["topic", "create", "orders", "--partitions", "4"]);
    const values = Array.from({ length: 40 }, (_, index) => `${index}`).sort();
    await weir(["produce", "orders"], values.map((value) => `${value}\n`).join(""));
    expect(await first.metrics()).toContain('weir_peer_connected{node_id="2"} 1');

    renameSync(walOf(2), join(folder.path, "kept"));
    copyFileSync(walOf(1), walOf(2));
    const foreign = readFileSync(walOf(2));
    await second.kill();
    await first.waitForLog("takeover.failed");
    expect(first.errorOutput()).toMatch(/is not the WAL \S+ of broker 2.*\(wal-foreign\)/);
    expect(readFileSync(walOf(2)).equals(foreign)).toBe(true);

    // The alert WeirBrokerSilent.
    expect(await first.metrics()).toContain('weir_peer_connected{node_id="2"} 0');
    await first.waitForLog("partitions.offline");
    // What the others know is shown meanwhile, and what is missing is said.
    const described = await runTool([weirExecutable, "topic", "describe", "orders", "--bootstrap-server", first.bootstrap]);
    expect(described.exitCode).toBe(1);
    expect(described.stdout).toMatch(/^ +0 +1 +0 +1 +1 +0 +\d+\n +1 +none +0 +2 +- +- +-$/m);
    expect(described.stderr).toMatch(/^(weir: warning: not everything can be shown: partition orders-[13]: no broker serves it now\n){2}$/);

    renameSync(join(folder.path, "kept"), walOf(2));
    await first.waitForLog("takeover.done");
    const consumed = await weir(["consume", "orders", "--from", "beginning", "--until-end"]);
    expect(consumed.trim().split("\n").sort()).toEqual(values);
    await first.waitForLog("broker.ended");
    // The newest slot of the metadata log was written in the name of the dead broker. Clients ask a living one for new topics.
    expect(JSON.parse(await weir(["cluster", "--output", "json"]))).toMatchObject({ controllerId: 1 });
    await weir(["topic", "create", "later"]);
    expect(await first.metrics()).not.toContain('node_id="2"');
    expect(await first.stop()).toBe(0);
  },
  300_000,
);

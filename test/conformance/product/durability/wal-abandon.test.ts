/**
 * A WAL that is lost for good: `weir wal abandon` opens its partitions again, without the records that were in no other place. What was uploaded is all there, groups
 * too, and no offset is given a second time.
 */
import { expect } from "bun:test";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { KafkaConnection } from "../../../support/kafka-connection.ts";
import { createTopicRaw, deleteRecordsRaw, produceValues } from "../../../support/raw-client.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { mustRunTool, runTool, testIf } from "../../../support/tools.ts";
import { hasWeir, type WeirOptions, WeirProcess, weirExecutable, weirMissing } from "../../../support/weir-process.ts";
import { commitOffset } from "../../support/commit-offset.ts";

const SKIPPED = 2 ** 32;

class Stage {
  readonly folder = new TemporaryFolder("abandon");

  options(nodeId: number, wal: string, more: Record<string, string> = {}): WeirOptions {
    // Only a clean stop uploads anything.
    const settings = { "node.id": `${nodeId}`, wal: `file:${this.path(wal)}?size=64MiB`, "upload.interval.ms": "3600000", ...more };
    return { folder: this.folder.path, settings };
  }

  start(nodeId: number, wal: string, more?: Record<string, string>): Promise<WeirProcess> {
    return WeirProcess.start(this.options(nodeId, wal, more));
  }

  path(name: string): string {
    return join(this.folder.path, name);
  }

  abandon(walId: string, ...more: string[]) {
    return runTool([weirExecutable, "wal", "abandon", walId, "--override", `object.store=file:${this.path("store")}`, ...more]);
  }
}

const walIdOf = (weir: WeirProcess): string => /walId=(\S+)/.exec(weir.log())?.[1] ?? "";

/** Offsets and values, as `weir consume` prints them. */
async function consume(topic: string, bootstrap: string): Promise<readonly (readonly [number, string])[]> {
  const flags = ["--from", "beginning", "--until-end", "--format", "json", "--bootstrap-server", bootstrap];
  const text = await mustRunTool([weirExecutable, "consume", topic, ...flags]);
  return text
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line))
    .map(({ offset, value }) => [offset, value]);
}

testIf(hasWeir, weirMissing)(
  "a single broker goes on without the WAL that it has lost",
  async () => {
    const stage = new Stage();
    using _folder = stage.folder;
    const first = await stage.start(1, "first");
    const walId = walIdOf(first);
    {
      using connection = await KafkaConnection.open(first.kafkaPort);
      await createTopicRaw(connection, "orders");
      await produceValues(connection, "orders", 0, ["one", "two"]);
      await createTopicRaw(connection, "purged");
      await produceValues(connection, "purged", 0, ["uploaded"]);
      await commitOffset(first.kafkaPort, "readers", "orders", 1n);
      expect(await first.stop()).toBe(0);
    }
    const again = await stage.start(1, "first");
    {
      using connection = await KafkaConnection.open(again.kafkaPort);
      expect(await produceValues(connection, "orders", 0, ["lost"])).toMatchObject({ errorCode: 0, baseOffset: 2 });
      // The log start lies in the tail that will be lost.
      await produceValues(connection, "purged", 0, ["lost", "lost too"]);
      expect(await deleteRecordsRaw(connection, "purged", -1)).toMatchObject({ errorCode: 0, lowWatermark: 3n });
    }
    expect(await stage.abandon(walId, "--accept-data-loss")).toMatchObject({ exitCode: 2, stdout: "" });
    await again.kill();
    expect((await stage.abandon(walId, "--accept-data-loss")).stderr).toContain("(wal-present)");
    rmSync(stage.path("first"));

    // With another WAL its partitions are offline.
    const other = WeirProcess.spawn(stage.options(1, "second"));
    await other.waitForLog("broker.started");
    expect(other.log()).toContain("wal.missing");
    expect(await other.stop()).toBe(1);

    const shown = await stage.abandon(walId);
    expect(shown.exitCode).toBe(2);
    expect(shown.stdout).toMatch(/^orders +0 +2 +4294967298$/m);
    expect(await stage.abandon(walId, "--accept-data-loss")).toMatchObject({ exitCode: 0, stderr: "" });
    expect((await stage.abandon(walId, "--accept-data-loss")).stdout).toContain("nothing is lost");

    const last = await stage.start(1, "second");
    using connection = await KafkaConnection.open(last.kafkaPort);
    expect(await produceValues(connection, "orders", 0, ["three"])).toMatchObject({ errorCode: 0, baseOffset: SKIPPED + 2 });
    expect(await consume("orders", last.bootstrap)).toEqual([
      [0, "one"],
      [1, "two"],
      [SKIPPED + 2, "three"],
    ]);
    expect(await produceValues(connection, "purged", 0, ["next"])).toMatchObject({ errorCode: 0, baseOffset: SKIPPED + 1 });
    expect(await consume("purged", last.bootstrap)).toEqual([[SKIPPED + 1, "next"]]);
    const groups = await runTool([
      weirExecutable,
      "group",
      "describe",
      "readers",
      "--output",
      "json",
      "--bootstrap-server",
      last.bootstrap,
    ]);
    expect(JSON.parse(groups.stdout).partitions).toMatchObject([{ topic: "orders", committed: 1 }]);
    expect(await last.stop()).toBe(0);
  },
  300_000,
);

testIf(hasWeir, weirMissing)(
  "the other brokers of a cluster get the partitions of a lost WAL",
  async () => {
    const stage = new Stage();
    using _folder = stage.folder;
    const many = { "cluster.brokers": "many" };
    const one = await stage.start(1, "one", many);
    const two = await stage.start(2, "two", many);
    using connection = await KafkaConnection.open(one.kafkaPort);
    await createTopicRaw(connection, "orders", { partitions: 2 });
    rmSync(stage.path("two"));
    await two.kill();
    await one.waitForLog("takeover.failed");
    expect(await stage.abandon(walIdOf(two), "--accept-data-loss")).toMatchObject({ exitCode: 0, stderr: "" });
    const ends: (number | undefined)[] = [];
    for (const partition of [0, 1]) {
      let produced = await produceValues(connection, "orders", partition, ["value"]);
      while (produced.errorCode !== 0) produced = await produceValues(connection, "orders", partition, ["value"]);
      ends.push(Number(produced.baseOffset));
    }
    expect(ends.sort()).toEqual([0, SKIPPED]);
    const list = [weirExecutable, "cluster", "brokers", "--output", "json", "--bootstrap-server", one.bootstrap];
    // The command's last slot follows the hand-over, and the broker may not have read it yet.
    let brokers = JSON.parse(await mustRunTool(list));
    while (brokers[1].state === "stopped") brokers = JSON.parse(await mustRunTool(list));
    expect(brokers).toMatchObject([
      { partitions: 2, state: "serving" },
      { partitions: 0, state: "left", busyShare: null },
    ]);
    expect(await one.stop()).toBe(0);
  },
  300_000,
);

testIf(hasWeir, weirMissing)(
  "a cluster of which no machine is left is restored, also when its records were written a moment ago, and not while a broker lives",
  async () => {
    const stage = new Stage();
    using _folder = stage.folder;
    const many = { "cluster.brokers": "many", "upload.interval.ms": "10" };
    const brokers = [await stage.start(1, "one", many), await stage.start(2, "two", many)];
    const restore = (...more: string[]) =>
      runTool([weirExecutable, "restore", "--override", `object.store=file:${stage.path("store")}`, "--output", "json", ...more]);
    {
      using connection = await KafkaConnection.open(brokers[0]!.kafkaPort);
      await createTopicRaw(connection, "orders", { partitions: 2 });
    }
    // The second broker may not know of its partition yet.
    const unwritten = new Set([0, 1]);
    while (unwritten.size > 0) {
      for (const { kafkaPort } of brokers) {
        using connection = await KafkaConnection.open(kafkaPort);
        for (const partition of unwritten) {
          if ((await produceValues(connection, "orders", partition, ["value"])).errorCode === 0) unwritten.delete(partition);
        }
      }
    }
    expect(await restore("--accept-data-loss")).toMatchObject({ exitCode: 2, stdout: "" });
    // The WALs go first. Otherwise the second broker can take over the first one before it is killed itself.
    for (const wal of ["one", "two"]) rmSync(stage.path(wal));
    for (const broker of brokers) await broker.kill();

    const shown = await restore();
    expect(shown.exitCode).toBe(2);
    expect(JSON.parse(shown.stdout).wals).toHaveLength(2);
    expect(await restore("--accept-data-loss")).toMatchObject({ exitCode: 0, stderr: "" });
    expect(JSON.parse((await restore()).stdout).wals).toEqual([]);
    // Another broker than those that are lost.
    const third = await stage.start(3, "three", many);
    using connection = await KafkaConnection.open(third.kafkaPort);
    for (const partition of [0, 1])
      expect(Number((await produceValues(connection, "orders", partition, ["next"])).baseOffset)).toBeGreaterThanOrEqual(SKIPPED);
    expect(await third.stop()).toBe(0);
  },
  300_000,
);

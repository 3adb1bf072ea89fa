/** A machine with two brokers loses its power. It returns with another boot id, and perhaps with other names for its devices. */
import { describe, expect } from "bun:test";
import { until } from "../../chaos/broker-pair.ts";
import { BUCKET_ENVIRONMENT } from "../../chaos/hosts/bucket.ts";
import type { Host, Settings } from "../../chaos/hosts/host.ts";
import { CLUSTER_PREFIX, Hosts, WAL_FILE, whyNoHosts } from "../../chaos/hosts/hosts.ts";
import { canUseLoopDevices, LoopDevice, noLoopDevices } from "../../support/loop-device.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool, testIf } from "../../support/tools.ts";
import { weirExecutable } from "../../support/weir-process.ts";

const VALUES = ["0", "1", "2", "3"];
const VOLUME_BYTES = 64 * 1024 ** 2;
const SETTINGS = { wal: `file:${WAL_FILE}?size=64MiB`, "upload.interval.ms": "600000" };

const test = (name: string, run: (hosts: Hosts) => Promise<void>, whyNot = whyNoHosts()) =>
  testIf(whyNot === undefined, whyNot ?? "")(
    name,
    async () => {
      await using hosts = await Hosts.create({ wal: "device", bucketLatencyMs: 0, settings: SETTINGS });
      await run(hosts);
    },
    300_000,
  );

/** Both WALs have records that are not in the bucket. */
async function writeAndReboot(hosts: Hosts, settings: Settings = {}): Promise<Host> {
  const host = await hosts.add();
  const run = (words: readonly string[], stdin = "") => hosts.weir([...words, "--bootstrap-server", hosts.bootstrap], stdin);
  await host.start({ settings: { brokers: "2", ...settings } });
  await until("both brokers serve", async () => (await run(["cluster", "brokers"])).match(/ serving /g)?.[1]);
  await run(["topic", "create", "t", "--partitions", `${VALUES.length}`]);
  await run(["cluster", "move", "t:0", "--to", "2"]);
  await Promise.all(VALUES.map((value) => run(["produce", "t", "--partition", value], `${value}\n`)));
  await host.crash();
  await host.boot();
  return host;
}

async function expectAllRecords(hosts: Hosts): Promise<void> {
  const words = ["consume", "t", "--from", "beginning", "--until-end", "--bootstrap-server", hosts.bootstrap];
  expect((await hosts.weir(words)).trim().split("\n").sort()).toEqual(VALUES);
}

describe.concurrent("after a reboot", () => {
  test("the first broker takes over the second, which is not started, also after a further restart", async (hosts) => {
    const host = await writeAndReboot(hosts);
    await host.start();
    await host.kill();
    await host.start();
    await until("broker 2 is taken over", async () => host.log().match(/takeover\.done .*peer=2/)?.[0]);
    await expectAllRecords(hosts);
    expect(host.log()).not.toContain("takeover.failed");
  });

  test("`weir wal evacuate --node` finds the WAL at its path", async (hosts) => {
    const host = await writeAndReboot(hosts);
    const store = `object.store=${hosts.bucket.urlOf(CLUSTER_PREFIX)}`;
    const result = await host.run([weirExecutable, "wal", "evacuate", "--node", "2", "--override", store], {
      environment: BUCKET_ENVIRONMENT,
    });
    expect(result).toMatchObject({ exitCode: 0, stderr: "" });
    await host.start();
    await expectAllRecords(hosts);
  });

  test(
    "each broker finds its device although the names are swapped",
    async (hosts) => {
      using folder = new TemporaryFolder("reboot");
      using first = LoopDevice.tryCreate(folder.path, VOLUME_BYTES, "first") as LoopDevice;
      using second = LoopDevice.tryCreate(folder.path, VOLUME_BYTES, "second") as LoopDevice;
      for (const { path } of [first, second]) await mustRunTool([weirExecutable, "wal", "format", path]);
      const host = await writeAndReboot(hosts, { wal: `block:${first.path},${second.path}` });
      await host.start({ settings: { brokers: "2", wal: `block:${second.path},${first.path}` } });
      await expectAllRecords(hosts);
      expect(await host.stop()).toBe(0);
    },
    whyNoHosts() ?? (canUseLoopDevices ? undefined : noLoopDevices),
  );
});

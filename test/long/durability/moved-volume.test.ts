/**
 * A WAL's volume moves to a host with other namespaces, another address and another boot id. The volume is a loop device. That shows the
 * recovery, but not the fence, because nothing takes a loop device away from a host that still runs.
 */
import { expect } from "bun:test";
import { join } from "node:path";
import { BUCKET_ENVIRONMENT } from "../../chaos/hosts/bucket.ts";
import type { Host } from "../../chaos/hosts/host.ts";
import { CLUSTER_PREFIX, Hosts, whyNoHosts } from "../../chaos/hosts/hosts.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { canUseLoopDevices, LoopDevice, noLoopDevices } from "../../support/loop-device.ts";
import { createTopicRaw, fetchRecords, listOffset, produceValues } from "../../support/raw-client.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool, type ToolResult, testIf } from "../../support/tools.ts";
import { WeirProcess, weirExecutable } from "../../support/weir-process.ts";

const whyNot = whyNoHosts() ?? (canUseLoopDevices ? undefined : noLoopDevices);
const VOLUME_BYTES = 64 * 1024 ** 2;

const write = (hosts: Hosts, at: Host, value: string): Promise<string> =>
  hosts.weir(["produce", "orders", "--bootstrap-server", `${at.address}:9092`], `${value}\n`);
const read = (hosts: Hosts, at: Host): Promise<string> =>
  hosts.weir(["consume", "orders", "--from", "beginning", "--until-end", "--bootstrap-server", `${at.address}:9092`]);

function evacuate(hosts: Hosts, on: Host, device: string): Promise<ToolResult> {
  const store = `object.store=${hosts.bucket.urlOf(CLUSTER_PREFIX)}`;
  return on.run([weirExecutable, "wal", "evacuate", "--device", device, "--override", store], { environment: BUCKET_ENVIRONMENT });
}

testIf(whyNot === undefined, whyNot ?? "")(
  "a broker without node.id recovers a moved volume, and `weir wal evacuate --device` hands it to the others",
  async () => {
    using folder = new TemporaryFolder("moved-volume");
    using volume = LoopDevice.tryCreate(folder.path, VOLUME_BYTES) as LoopDevice;
    using snapshot = LoopDevice.tryCreate(folder.path, VOLUME_BYTES, "snapshot") as LoopDevice;
    await mustRunTool([weirExecutable, "wal", "format", volume.path]);
    await using hosts = await Hosts.create({ wal: "device", bucketLatencyMs: 0, settings: { "upload.interval.ms": "600000" } });
    const [first, second, other] = await Promise.all([hosts.add(), hosts.add(), hosts.add()]);
    const onVolume = { settings: { wal: `block:${volume.path}` } };

    await first.start(onVolume);
    await write(hosts, first, "one");
    await other.start();
    await first.lose();
    await second.start(onVolume);
    await write(hosts, other, "two");
    expect(await read(hosts, other)).toBe("one\ntwo\n");

    // The lock of a snapshot is free although its broker runs.
    await mustRunTool(["dd", `if=${volume.path}`, `of=${snapshot.path}`, "bs=4M", "iflag=direct", "oflag=direct"]);
    await write(hosts, other, "three");
    expect(await evacuate(hosts, other, snapshot.path)).toMatchObject({ exitCode: 75 });

    await second.lose();
    expect(await evacuate(hosts, other, volume.path)).toMatchObject({ exitCode: 0 });
    await write(hosts, other, "four");
    expect(await read(hosts, other)).toBe("one\ntwo\nthree\nfour\n");
  },
  300_000,
);

testIf(canUseLoopDevices, noLoopDevices)("a broker whose volume was written elsewhere tells no offset and ends", async () => {
  using folder = new TemporaryFolder("moved-volume");
  using volume = LoopDevice.tryCreate(folder.path, VOLUME_BYTES, "volume") as LoopDevice;
  // A second device on the same blocks has a lock and a page cache of its own, as on another machine.
  using elsewhere = LoopDevice.attach(join(folder.path, "volume"));
  await mustRunTool([weirExecutable, "wal", "format", volume.path]);
  const settings = { wal: `block:${volume.path}`, "object.store": "file:objects", "upload.interval.ms": "600000" };
  await using weir = await WeirProcess.start({ folder: folder.path, settings });
  using connection = await KafkaConnection.open(weir.kafkaPort);
  await createTopicRaw(connection, "orders");
  await produceValues(connection, "orders", 0, ["one"]);
  await fetchRecords(connection, "orders", 0, 0);
  expect(await weir.readMetric("weir_confirmations_total")).toBe(0);
  expect((await listOffset(connection, "orders", 0, -1n)).errorCode).toBe(0);
  expect(await weir.readMetric("weir_confirmations_total")).toBe(1);

  await mustRunTool([weirExecutable, "wal", "format", "--force", elsewhere.path]);
  await expect(listOffset(connection, "orders", 0, -1n)).rejects.toThrow();
  expect(await weir.waitExit()).toBe(70);
  expect(weir.log()).toMatch(/broker\.fenced .*has lost its volume/);
});

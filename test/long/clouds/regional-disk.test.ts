/**
 * A disk moves to another zone while its former machine lives on. Each machine has its own boot id, and its own loop device on the same
 * blocks. The former one advertises a closed port, so its successor cannot ask it, as across a failed network.
 */
import { expect } from "bun:test";
import { copyFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { canUseFaultyDisks, FaultyDisk, noFaultyDisks } from "../../support/faulty-disk.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { canUseLoopDevices, LoopDevice, noLoopDevices } from "../../support/loop-device.ts";
import { getFreePortRun } from "../../support/ports.ts";
import { createTopicRaw, fetchAll, produceValues, readMetadata } from "../../support/raw-client.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool, testIf } from "../../support/tools.ts";
import { type WeirOptions, WeirProcess, weirExecutable } from "../../support/weir-process.ts";

const diskTest = testIf(canUseLoopDevices && canUseFaultyDisks, canUseLoopDevices ? noFaultyDisks : noLoopDevices);
const DISK_BYTES = 128 * 1024 ** 2;
const PRODUCERS = 4;

function inZone(zone: string, folder: string, disk: LoopDevice, settings: Record<string, string> = {}): WeirOptions {
  const bootId = join(folder, `boot-${zone}`);
  writeFileSync(bootId, `${crypto.randomUUID()}\n`);
  return {
    folder,
    choosesNodeId: true,
    wrapper: ["unshare", "--mount", "sh", "-ec", 'mount --bind "$0" /proc/sys/kernel/random/boot_id; exec "$@"', bootId],
    settings: {
      ...{ wal: `block:${disk.path}`, "broker.rack": zone, "cluster.brokers": "many", "upload.interval.ms": "600000" },
      ...{ "peer.listener": `127.0.0.1:${getFreePortRun(1)}`, ...settings },
    },
  };
}

const startUnreachable = (folder: string, disk: LoopDevice): Promise<WeirProcess> =>
  WeirProcess.start(inZone("a", folder, disk, { "advertised.listeners": `PLAINTEXT://127.0.0.1:${getFreePortRun(1)}` }));

async function askBroker<Answer>(weir: WeirProcess, ask: (connection: KafkaConnection) => Promise<Answer>): Promise<Answer> {
  using connection = await KafkaConnection.open(weir.kafkaPort);
  return await ask(connection);
}

/** Producers that write until their broker fails them. */
class Load {
  /** By offset. */
  readonly acknowledged = new Map<number, string>();
  readonly ended: Promise<unknown>;
  #onAcknowledged = (): void => {};

  constructor(weir: WeirProcess) {
    const producers = Array.from({ length: PRODUCERS }, (_, id) => askBroker(weir, (connection) => this.#produce(connection, id)));
    this.ended = Promise.allSettled(producers);
  }

  async waitForMore(count: number): Promise<void> {
    const wanted = this.acknowledged.size + count;
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    this.#onAcknowledged = () => this.acknowledged.size >= wanted && resolve();
    this.ended.then(() => reject(new Error("the producers have ended")));
    await promise;
  }

  async expectAllIn(weir: WeirProcess): Promise<void> {
    const records = await askBroker(weir, (connection) => fetchAll(connection, "orders", 0));
    const values = records.map(({ value }) => Buffer.from(value ?? []).toString());
    expect([...this.acknowledged].filter(([offset, value]) => values[offset] !== value)).toEqual([]);
    expect(new Set(values).size).toBe(values.length);
  }

  async #produce(connection: KafkaConnection, id: number): Promise<void> {
    for (let count = 0; ; count++) {
      const { errorCode, baseOffset } = await produceValues(connection, "orders", 0, [`${id}-${count}`]);
      if (errorCode !== 0) return;
      this.acknowledged.set(baseOffset, `${id}-${count}`);
      this.#onAcknowledged();
    }
  }
}

async function startLoad(weir: WeirProcess): Promise<Load> {
  await askBroker(weir, (connection) => createTopicRaw(connection, "orders"));
  const load = new Load(weir);
  await load.waitForMore(500);
  return load;
}

diskTest("after a forced attach under load, the former broker ends and its successor has every record", async () => {
  using folder = new TemporaryFolder("regional-disk");
  await using disk = await FaultyDisk.create(folder.path, DISK_BYTES);
  using here = LoopDevice.attach(disk.path);
  await mustRunTool([weirExecutable, "wal", "format", here.path]);
  await using former = await startUnreachable(folder.path, here);
  const load = await startLoad(former);
  const [before] = (await askBroker(former, (connection) => readMetadata(connection, []))).brokers;

  await disk.detach();
  using there = LoopDevice.attach(disk.contentPath);
  await using successor = await WeirProcess.start(inZone("b", folder.path, there));
  // A controller reads the log once a minute, or when it changes something.
  await expect(askBroker(former, (connection) => createTopicRaw(connection, "late"))).rejects.toThrow();
  expect(await former.waitExit()).toBe(70);
  expect(former.log()).toMatch(/broker\.fenced .*has been replaced/);
  await load.ended;

  const { brokers } = await askBroker(successor, (connection) => readMetadata(connection, []));
  expect([before?.rack, brokers]).toMatchObject(["a", [{ nodeId: before?.nodeId, rack: "b", port: successor.kafkaPort }]]);
  expect(await askBroker(successor, (connection) => produceValues(connection, "orders", 0, ["moved"]))).toMatchObject({ errorCode: 0 });
  await load.expectAllIn(successor);
});

diskTest("a disk that another machine writes to is refused, and that machine's broker goes on", async () => {
  using folder = new TemporaryFolder("regional-disk");
  using here = LoopDevice.tryCreate(folder.path, DISK_BYTES, "shared") as LoopDevice;
  using there = LoopDevice.attach(join(folder.path, "shared"));
  await mustRunTool([weirExecutable, "wal", "format", here.path]);
  await using first = await startUnreachable(folder.path, here);
  const load = await startLoad(first);

  await using second = WeirProcess.spawn(inZone("b", folder.path, there));
  await second.waitForLog("was written by another machine");
  expect(await second.waitExit()).toBe(1);
  await load.waitForMore(100);

  await first.kill();
  await load.ended;
  await using successor = await WeirProcess.start(inZone("b", folder.path, there));
  await load.expectAllIn(successor);
});

diskTest("a copy of the disk from before the broker's last start is refused at every attempt", async () => {
  using folder = new TemporaryFolder("regional-disk");
  using disk = LoopDevice.tryCreate(folder.path, DISK_BYTES, "disk") as LoopDevice;
  await mustRunTool([weirExecutable, "wal", "format", disk.path]);
  const options = inZone("a", folder.path, disk);
  await using first = await WeirProcess.start(options);
  await askBroker(first, (connection) => createTopicRaw(connection, "orders"));
  await first.kill();
  copyFileSync(join(folder.path, "disk"), join(folder.path, "checkpoint"));
  await using second = await WeirProcess.start(options);
  expect(await askBroker(second, (connection) => produceValues(connection, "orders", 0, ["newer"]))).toMatchObject({ errorCode: 0 });
  await second.kill();

  using checkpoint = LoopDevice.attach(join(folder.path, "checkpoint"));
  for (let attempt = 0; attempt < 2; attempt++) {
    await using refused = WeirProcess.spawn(inZone("b", folder.path, checkpoint));
    await refused.waitForLog("older copy of the volume");
    expect(await refused.waitExit()).toBe(2);
  }
});

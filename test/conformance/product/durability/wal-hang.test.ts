/**
 * A WAL volume that hangs without an error, as EBS volumes do under Amazon Linux's NVMe time-out. Whoever looks
 * at the broker is told: by its log, /readyz and a metric. The disk is a real one to the kernel, and its reads and
 * writes cannot be interrupted.
 */
import { describe, expect } from "bun:test";
import { loadAddon } from "../../../../src/native/load-addon.ts";
import { canUseFaultyDisks, FaultyDisk, noFaultyDisks } from "../../../support/faulty-disk.ts";
import { KafkaConnection } from "../../../support/kafka-connection.ts";
import { LineProgram } from "../../../support/line-program.ts";
import { canUseLoopDevices, LoopDevice, noLoopDevices } from "../../../support/loop-device.ts";
import { createTopicRaw, produceValues } from "../../../support/raw-client.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { mustRunTool, runTool, testIf } from "../../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../../support/weir-process.ts";

const DISK_BYTES = 64 * 1024 ** 2;
const testHang = testIf(hasWeir && canUseFaultyDisks, hasWeir ? noFaultyDisks : weirMissing);

async function readReadiness({ httpPort }: WeirProcess): Promise<string> {
  const answer = await fetch(`http://127.0.0.1:${httpPort}/readyz`);
  return `${answer.status} ${await answer.text()}`;
}

/** Without `expect().rejects`. If a broker's pipes close while that waits, Bun can miss their end, and `waitExit` never resolves. */
async function expectClosedPort({ kafkaPort }: WeirProcess): Promise<void> {
  expect(await KafkaConnection.open(kafkaPort).catch((error) => error)).toBeInstanceOf(Error);
}

/** Together, since each waits for seconds until a device counts as hung. */
describe.concurrent("a WAL device that hangs", () => {
  for (const kind of ["file", "block"] as const) {
    const testKind = kind === "file" || canUseLoopDevices ? testHang : testIf(false, noLoopDevices);
    testKind(
      `(${kind}) is a log line, a reason at /readyz and a metric, and the write is acknowledged when it responds again`,
      async () => {
        using folder = new TemporaryFolder("wal-hang");
        await using disk = await FaultyDisk.create(folder.path, DISK_BYTES);
        using device = kind === "block" ? LoopDevice.attach(disk.path) : undefined;
        if (device !== undefined) await mustRunTool([weirExecutable, "wal", "format", device.path]);
        const wal = device === undefined ? `file:${disk.path}` : `block:${device.path}`;
        await using weir = await WeirProcess.start({ folder: folder.path, settings: { wal } });
        using connection = await KafkaConnection.open(weir.kafkaPort);
        await createTopicRaw(connection, "orders");
        expect(await weir.readMetric("weir_wal_oldest_write_seconds")).toBeLessThan(5);

        await disk.hold("write");
        // After a failed check, the broker could not be killed while its write hangs.
        await using _release = { [Symbol.asyncDispose]: () => disk.release() };
        const produced = produceValues(connection, "orders", 0, ["one"]);
        produced.catch(() => {});
        await disk.whenHeld("write");
        // On a busy machine, a slow operation of the start may have logged the line already.
        while ((await weir.readMetric("weir_wal_oldest_write_seconds"))! < 5) await Bun.sleep(100);
        await weir.waitForLog("wal.device-hung");
        expect(await readReadiness(weir)).toMatch(/^503 the WAL device does not respond: a write has not finished for \d+ s\n$/);
        expect(await weir.readMetric("weir_wal_oldest_write_seconds")).toBeGreaterThanOrEqual(5);

        await disk.release();
        expect((await produced).errorCode).toBe(0);
        await weir.waitForLog("wal.device-responding");
        expect(await readReadiness(weir)).toBe("200 ok\n");
        expect(await weir.readMetric("weir_wal_oldest_write_seconds")).toBeLessThan(5);
        expect(await weir.stop()).toBe(0);
      },
      300_000,
    );
  }

  testHang(
    "ends a mirror: its ports close while the write is in the kernel, and another broker serves its records from the bucket",
    async () => {
      using folder = new TemporaryFolder("wal-hang-mirror");
      using otherFolder = new TemporaryFolder("wal-hang-other");
      await using disk = await FaultyDisk.create(folder.path, DISK_BYTES);
      const shared = { "object.store": `file:${folder.path}/bucket`, "auto.leader.rebalance.enable": "false" };
      await using weir = await WeirProcess.start({ folder: folder.path, settings: { ...shared, wal: `mirror:file:${disk.path},s3:` } });
      using connection = await KafkaConnection.open(weir.kafkaPort);
      await createTopicRaw(connection, "orders");
      expect((await produceValues(connection, "orders", 0, ["kept"])).errorCode).toBe(0);
      await using other = await WeirProcess.start({ folder: otherFolder.path, settings: { ...shared, wal: "s3:", "node.id": "2" } });

      await disk.hold("write");
      expect(await produceValues(connection, "orders", 0, ["open"]).catch(() => "closed")).toBe("closed");
      await weir.waitForLog("wal.failed");
      await expectClosedPort(weir);
      expect(await weir.isReady()).toBe(false);
      await other.waitForLog("broker.ended");
      const consume = [weirExecutable, "consume", "orders", "--from-beginning", "--max-messages", "1"];
      expect(await mustRunTool([...consume, "--bootstrap-server", `127.0.0.1:${other.kafkaPort}`])).toBe("kept\n");
      await disk.release();
      expect(await weir.waitExit()).toBe(70);
    },
    300_000,
  );

  testHang(
    "does not hold up SIGTERM beyond the drain's deadline: the ports are closed, though the kernel keeps the process until the write ends",
    async () => {
      using folder = new TemporaryFolder("wal-hang-stop");
      await using disk = await FaultyDisk.create(folder.path, DISK_BYTES);
      const settings = { wal: `file:${disk.path}`, "drain.timeout.ms": "1000" };
      await using weir = await WeirProcess.start({ folder: folder.path, settings });
      using connection = await KafkaConnection.open(weir.kafkaPort);
      await createTopicRaw(connection, "orders");
      await disk.hold("write");
      const produced = produceValues(connection, "orders", 0, ["one"]).catch(() => "closed");
      await disk.whenHeld("write");
      weir.child.kill("SIGTERM");
      await weir.waitForLog("broker.stopped");
      expect(await produced).toBe("closed");
      await expectClosedPort(weir);
      expect(await weir.isReady()).toBe(false);
      // The write may still reach the disk, so the WAL is not free for another broker yet.
      const tryLock = async (): Promise<number> => (await runTool(["flock", "--nonblock", disk.path, "true"])).exitCode;
      expect(await tryLock()).toBe(1);
      await disk.release();
      expect(await weir.waitExit()).toBe(1);
      expect(await tryLock()).toBe(0);
    },
    300_000,
  );

  testIf(hasWeir && canUseFaultyDisks && canUseLoopDevices, hasWeir ? noLoopDevices : weirMissing)(
    "is not free for another broker after kill -9, as long as an asynchronous write may still reach it",
    async () => {
      using folder = new TemporaryFolder("wal-hang-kill");
      await using disk = await FaultyDisk.create(folder.path, DISK_BYTES);
      using device = LoopDevice.attach(disk.path);
      await mustRunTool([weirExecutable, "wal", "format", device.path]);
      await using weir = await WeirProcess.start({ folder: folder.path, settings: { wal: `block:${device.path}` } });
      using connection = await KafkaConnection.open(weir.kafkaPort);
      await createTopicRaw(connection, "orders");
      await disk.hold("write");
      const produced = produceValues(connection, "orders", 0, ["one"]).catch(() => "closed");
      await disk.whenHeld("write");
      weir.child.kill("SIGKILL");
      const addon = loadAddon();
      const open = { path: device.path, writeDepth: 1, exclusive: true };
      expect(() => addon.openDevice(open)).toThrow(expect.objectContaining({ code: "LOCKED" }));
      await disk.release();
      await weir.waitExit();
      await addon.openDevice(open).close();
      await produced;
    },
    300_000,
  );

  for (const kind of ["read", "write"] as const) {
    testHang(
      `is named while a start waits for a ${kind}, and by the commands that look at it`,
      async () => {
        using folder = new TemporaryFolder("wal-hang-start");
        await using disk = await FaultyDisk.create(folder.path, DISK_BYTES);
        await disk.hold(kind);
        await using weir = WeirProcess.spawn({ folder: folder.path, settings: { wal: `file:${disk.path}` } });
        const said = Promise.withResolvers<void>();
        const inspect = new LineProgram(["sh", "-c", '"$0" wal inspect "$1" 2>&1', weirExecutable, disk.path], (line) => {
          if (line.includes("wal.device-hung")) said.resolve();
        });
        await weir.waitForLog("wal.device-hung");
        expect(await readReadiness(weir)).toMatch(/the WAL device does not respond: opening it has not finished for \d+ s\n$/);
        await said.promise;
        await disk.release();
        await weir.waitForLog("broker.started");
        expect(await inspect.exited).toBe(0);
        expect(await weir.stop()).toBe(0);
      },
      300_000,
    );
  }

  testHang(
    "fails a check of weir doctor, which goes on with the others",
    async () => {
      using folder = new TemporaryFolder("wal-hang-doctor");
      await using disk = await FaultyDisk.create(folder.path, DISK_BYTES);
      await disk.hold("read");
      const settings = ["--override", `wal=file:${disk.path}`, "--override", `object.store=file:${folder.path}/store`];
      const lines: string[] = [];
      const ended = Promise.withResolvers<void>();
      const doctor = new LineProgram([weirExecutable, "doctor", ...settings], (line) => {
        lines.push(line);
        if (line.startsWith("advertised")) ended.resolve();
      });
      await ended.promise;
      expect(lines.find((line) => line.startsWith("device "))).toMatch(/failed +the device hangs: opening .* has not finished for 10 s/);
      expect(lines.find((line) => line.startsWith("conditional writes "))).toContain("ok");
      await disk.release();
      expect(await doctor.exited).toBe(1);
    },
    300_000,
  );
});

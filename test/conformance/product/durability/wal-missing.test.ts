/**
 * A broker started with another WAL than its partitions were written with. After a clean stop they continue with it. Otherwise they stay offline, visibly, and are
 * back when the WAL is. No offset is given twice meanwhile.
 */
import { expect } from "bun:test";
import { join } from "node:path";
import { ErrorCodes } from "../../../../src/protocol/error-codes.ts";
import { KafkaConnection } from "../../../support/kafka-connection.ts";
import { createTopicRaw, fetchAll, produceValues } from "../../../support/raw-client.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { testIf } from "../../../support/tools.ts";
import { hasWeir, type WeirOptions, WeirProcess, weirMissing } from "../../../support/weir-process.ts";

testIf(hasWeir, weirMissing)("partitions whose WAL is missing", async () => {
  using folder = new TemporaryFolder("missing");
  const withWal = (name: string): WeirOptions => ({
    folder: folder.path,
    settings: { wal: `file:${join(folder.path, name)}?size=32MiB`, "object.store": `file:${join(folder.path, "objects")}` },
  });
  {
    await using weir = await WeirProcess.start(withWal("first"));
    using connection = await KafkaConnection.open(weir.kafkaPort);
    expect((await createTopicRaw(connection, "orders")).errorCode).toBe(0);
    expect((await produceValues(connection, "orders", 0, ["one"])).errorCode).toBe(0);
    await weir.kill();
  }
  {
    await using weir = WeirProcess.spawn(withWal("second"));
    await weir.waitForLog("broker.started");
    expect(weir.log()).toContain("wal.missing");
    const ready = await fetch(`http://127.0.0.1:${weir.httpPort}/readyz`);
    expect(ready.status).toBe(503);
    expect(await ready.text()).toContain("partitions are offline because WAL ");
    using connection = await KafkaConnection.open(weir.kafkaPort);
    expect((await produceValues(connection, "orders", 0, ["two"])).errorCode).toBe(ErrorCodes.NOT_LEADER_OR_FOLLOWER);
    // Exit code 0 would allow the operator to delete the machine's volumes.
    expect(await weir.stop()).toBe(1);
    expect(weir.log()).toContain("is not attached, and may have records");
  }
  await using weir = await WeirProcess.start(withWal("first"));
  using connection = await KafkaConnection.open(weir.kafkaPort);
  expect((await fetchAll(connection, "orders", 0)).map((record) => record.value.toString())).toEqual(["one"]);
});

testIf(hasWeir, weirMissing)("after a clean stop the WAL can be replaced by another one, and by one in memory", async () => {
  using folder = new TemporaryFolder("replaced");
  const file = (name: string): string => `file:${join(folder.path, name)}?size=32MiB`;
  const values: string[] = [];
  for (const [round, wal] of [file("first"), file("second"), "memory:", file("first")].entries()) {
    const weir = await WeirProcess.start({ folder: folder.path, settings: { wal } });
    expect(weir.log().includes("wal.replaced")).toBe(round > 0);
    using connection = await KafkaConnection.open(weir.kafkaPort);
    if (round === 0) expect((await createTopicRaw(connection, "orders")).errorCode).toBe(0);
    values.push(`value ${round}`);
    expect(await produceValues(connection, "orders", 0, values.slice(-1))).toMatchObject({ errorCode: 0, baseOffset: round });
    expect((await fetchAll(connection, "orders", 0)).map((record) => record.value.toString())).toEqual(values);
    expect(await weir.stop()).toBe(0);
  }
});

/** `express:` in the executable. The buckets are stand-ins: not run on the real service. */
import { expect } from "bun:test";
import { FakeS3 } from "../../../support/fake-s3.ts";
import { KafkaConnection } from "../../../support/kafka-connection.ts";
import { createTopicRaw, fetchAll, produceValues } from "../../../support/raw-client.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { testIf } from "../../../support/tools.ts";
import { hasWeir, WeirProcess, weirMissing } from "../../../support/weir-process.ts";

const environment = { AWS_ACCESS_KEY_ID: "test", AWS_SECRET_ACCESS_KEY: "test", AWS_EC2_METADATA_DISABLED: "true" };

const listBuckets = (servers: Readonly<Record<string, FakeS3>>): string =>
  Object.entries(servers)
    .map(([zone, { endpoint }]) => `${zone}=s3://bucket-${zone}/weir?endpoint=${endpoint}&pathStyle=true`)
    .join(",");

for (const wal of ["express:", "mirror:file:wal?size=64MiB,express:"]) {
  testIf(hasWeir, weirMissing)(`with wal=${wal}, records outlive their bucket and then their broker`, async () => {
    using folder = new TemporaryFolder("express");
    await using a = new FakeS3();
    await using b = new FakeS3();
    await using c = new FakeS3();
    const settings = { "broker.rack": "a", "zone.buckets": listBuckets({ a, b, c }), "upload.interval.ms": "600000" };
    const values = Array.from({ length: 20 }, (_, index) => `record ${index}`);
    {
      await using first = await WeirProcess.start({ folder: folder.path, settings: { ...settings, wal }, environment });
      await first.waitForLog("mirrored to WAL replica 2 in s3://bucket-b");
      using connection = await KafkaConnection.open(first.kafkaPort);
      await createTopicRaw(connection, "orders");
      for (const [index, value] of values.entries()) {
        if (index === 10) {
          b.intercept = () => new Response("", { status: 503 });
          b.objects.clear();
        }
        expect((await produceValues(connection, "orders", 0, [value])).errorCode).toBe(0);
      }
      expect(first.log()).toMatch(/wal\.side-changed.*mirrored to WAL replica \d+ in s3:\/\/bucket-c/);
      expect(await first.readMetric("weir_wal_side_fast")).toBe(1);
      await first.kill();
    }
    expect(a.requests.filter(({ method, key }) => method === "PUT" && key.includes("/wal/"))).toEqual([]);

    await Bun.file(`${folder.path}/wal`)
      .delete()
      .catch(() => {});
    await using second = await WeirProcess.start({ folder: folder.path, settings: { ...settings, wal: "express:" }, environment });
    using connection = await KafkaConnection.open(second.kafkaPort);
    expect((await fetchAll(connection, "orders", 0)).map(({ value }) => value.toString())).toEqual(values);
    expect(await second.stop()).toBe(0);
  });
}

testIf(hasWeir, weirMissing)("a zone's bucket that ignores If-None-Match stops the start, and the error names zone.buckets", async () => {
  using folder = new TemporaryFolder("express-careless");
  await using b = new FakeS3();
  await using c = new FakeS3();
  c.intercept = ({ method, key }) => void (method === "PUT" && c.objects.delete(key));
  const settings = { wal: "express:", "broker.rack": "a", "zone.buckets": listBuckets({ b, c }) };
  await using weir = WeirProcess.spawn({ folder: folder.path, settings, environment });
  expect(await weir.waitExit()).toBe(2);
  expect(weir.log()).toMatch(/zone\.buckets s3:\/\/bucket-c.*store-no-conditional-writes/);
});

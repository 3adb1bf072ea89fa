/** A WAL in a bucket of its own, such as a directory bucket (S3 Express One Zone). These are stand-ins: not run on the real service. */
import { expect } from "bun:test";
import { DIRECTORY_BUCKET, FakeDirectoryBucket } from "../../../support/fake-directory-bucket.ts";
import { FakeS3 } from "../../../support/fake-s3.ts";
import { KafkaConnection } from "../../../support/kafka-connection.ts";
import { createTopicRaw, fetchAll, produceValues } from "../../../support/raw-client.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { testIf } from "../../../support/tools.ts";
import { hasWeir, WeirProcess, weirMissing } from "../../../support/weir-process.ts";

const environment = { AWS_ACCESS_KEY_ID: "test", AWS_SECRET_ACCESS_KEY: "test", AWS_EC2_METADATA_DISABLED: "true" };

testIf(hasWeir, weirMissing)(
  "records in a directory bucket outlive its sessions and their broker",
  async () => {
    using folder = new TemporaryFolder("directory-bucket");
    await using s3 = new FakeS3();
    const bucket = new FakeDirectoryBucket(s3);
    const wal = `s3://${DIRECTORY_BUCKET}/wals?endpoint=${s3.endpoint}&pathStyle=true`;
    const options = {
      folder: folder.path,
      settings: { wal, "wal.s3.interval.ms": "1", "upload.interval.ms": "600000" },
      environment,
    };
    const values = Array.from({ length: 3 * bucket.pageKeys }, (_, index) => `record ${index}`);
    {
      await using first = await WeirProcess.start(options);
      using connection = await KafkaConnection.open(first.kafkaPort);
      await createTopicRaw(connection, "orders");
      for (const [index, value] of values.entries()) {
        if (index % 10 === 5) bucket.endSessions();
        expect((await produceValues(connection, "orders", 0, [value])).errorCode).toBe(0);
      }
      await first.kill();
    }
    expect(bucket.refusedCount).toBe(2);

    await using second = await WeirProcess.start(options);
    using connection = await KafkaConnection.open(second.kafkaPort);
    expect((await fetchAll(connection, "orders", 0)).map(({ value }) => value.toString())).toEqual(values);
    // The seal has listed the side. A listing by `list` would end with the empty first page.
    expect(s3.requests.filter(({ query }) => query.has("continuation-token")).length).toBeGreaterThanOrEqual(3);
    expect(await second.stop()).toBe(0);
  },
  300_000,
);

for (const device of ["", "mirror:file:wal?size=64MiB,"]) {
  testIf(hasWeir, weirMissing)(`wal=${device}s3:// is refused if that bucket ignores If-None-Match`, async () => {
    using folder = new TemporaryFolder("careless-bucket");
    await using s3 = new FakeS3();
    s3.intercept = ({ method, key }) => void (method === "PUT" && s3.objects.delete(key));
    const settings = { wal: `${device}s3://wals?endpoint=${s3.endpoint}&pathStyle=true` };
    await using weir = WeirProcess.spawn({ folder: folder.path, settings, environment });
    expect(await weir.waitExit()).toBe(2);
    expect(weir.log()).toMatch(/wal s3:\/\/wals.*store-no-conditional-writes/);
  });
}

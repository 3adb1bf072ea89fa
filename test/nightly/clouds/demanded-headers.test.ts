// Watches: src/objectstore/s3 src/config/side-headers.ts src/config/sdk-only.ts src/cli/doctor/doctor-direct.ts src/broker/system-world.ts
/** Every process that writes, before stand-ins whose policy demands the encryption header. Not run on the real service. */
import { expect } from "bun:test";
import { FakeS3, xml } from "../../support/fake-s3.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { createTopicRaw, fetchAll, produceValues } from "../../support/raw-client.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { runTool, testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../support/weir-process.ts";

const environment = { AWS_ACCESS_KEY_ID: "test", AWS_SECRET_ACCESS_KEY: "test", AWS_EC2_METADATA_DISABLED: "true" };
const COMMON = { cloud: "none", "upload.interval.ms": "600000" };
const SSE = "&sse=AES256";
const DENIAL = "<Error><Code>AccessDenied</Code><Message>with an explicit deny in a resource-based policy</Message></Error>";
const urlOf = (s3: FakeS3, place: string): string => `s3://${place}?endpoint=${s3.endpoint}&pathStyle=true`;

function run(words: readonly string[], settings: Readonly<Record<string, string>>) {
  const all = { ...COMMON, listeners: "PLAINTEXT://127.0.0.1:0", "http.listener": "127.0.0.1:0", ...settings };
  return runTool([weirExecutable, ...words, ...Object.entries(all).map(([key, value]) => `--override=${key}=${value}`)], { environment });
}

testIf(hasWeir, weirMissing)(
  "a WAL from before the policy is taken over, and the doctor, an evacuation and a backup send the header",
  async () => {
    using folder = new TemporaryFolder("demanded-headers");
    await using s3 = new FakeS3();
    await using side = new FakeS3();
    await using backups = new FakeS3();
    const start = (settings: Readonly<Record<string, string>>) =>
      WeirProcess.start({ folder: folder.path, settings: { ...COMMON, ...settings }, environment, readyTimeoutMs: 120_000 });
    const [store, wal] = [urlOf(s3, "bucket/weir"), urlOf(side, "wals/weir")];
    // Its upload is long enough for the job thread.
    const value = Buffer.from(crypto.getRandomValues(new Uint8Array(300_000))).toString("base64");
    const plain = { "object.store": store, wal: urlOf(s3, "former/wal") };
    {
      await using first = await start(plain);
      using connection = await KafkaConnection.open(first.kafkaPort);
      await createTopicRaw(connection, "orders");
      expect((await produceValues(connection, "orders", 0, [value])).errorCode).toBe(0);
      await first.kill();
    }
    let deniedCount = 0;
    for (const server of [s3, side, backups]) {
      server.intercept = ({ method, headers }) => {
        if (method !== "PUT" || headers.get("x-amz-server-side-encryption") === "AES256") return undefined;
        deniedCount++;
        return xml(403, DENIAL);
      };
    }
    const denied = await run(["doctor"], plain);
    expect(denied).toMatchObject({ exitCode: 1, stdout: expect.stringContaining("sse=AES256") });

    deniedCount = 0;
    const settings = { "object.store": store + SSE, wal: wal + SSE, "node.id": "2" };
    {
      await using second = await start(settings);
      await second.waitForLog("takeover.done", 120_000);
      using connection = await KafkaConnection.open(second.kafkaPort);
      expect((await fetchAll(connection, "orders", 0)).map((record) => record.value.toString())).toEqual([value]);
      expect((await produceValues(connection, "orders", 0, [value])).errorCode).toBe(0);
      await second.kill();
    }
    const backup = ["backup", "create", urlOf(backups, "backups/weir") + SSE];
    for (const words of [["doctor"], ["wal", "evacuate", "--node", "2"], ["audit"], backup])
      expect({ words, ...(await run(words, settings)) }).toMatchObject({ exitCode: 0 });
    const isStored = (text: string): boolean => s3.requests.some(({ body }) => Buffer.from(body).includes(text));
    expect({ deniedCount, url: isStored(wal), option: isStored(SSE) }).toEqual({ deniedCount: 0, url: true, option: false });
  },
  300_000,
);

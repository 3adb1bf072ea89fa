/** Real brokers on fake-gcs-server, behind a gate that checks tokens as Cloud Storage does. */
import { expect, test } from "bun:test";
import { rmSync } from "node:fs";
import { type GcsServer, hasGcs, NO_GCS, startGcs } from "../../support/clouds/gcs.ts";
import { gcsRefusal } from "../../support/clouds/strict-gcs.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { hasReader, NO_READERS, runPasted } from "../../support/lake/readers.ts";
import { lakeOf, runVerb, waitForOffsets } from "../../support/lake/table-rig.ts";
import { askUntil, LocalBrokers } from "../../support/local-brokers.ts";
import { createTopicRaw, fetchAll, produceValues } from "../../support/raw-client.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../support/weir-process.ts";

const brokerTest = testIf(hasWeir && hasGcs, `${weirMissing}, or it ${NO_GCS}`, test.concurrent);
const SECRETS = /ya29\.|eyJ|PRIVATE KEY/;

function startGate({ endpoint, bucket, tokens }: GcsServer) {
  const refused: string[] = [];
  const server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    async fetch(request) {
      const { pathname, search } = new URL(request.url);
      if (pathname === "/v1/token") return tokens.answer(request);
      const { method, headers } = request;
      const body = method === "POST" ? await request.bytes() : null;
      if (tokens.accepts(headers.get("authorization"))) return fetch(endpoint + pathname + search, { method, headers, body });
      refused.push(pathname);
      return gcsRefusal(401, "authError", "Invalid Credentials");
    },
  });
  const url = `http://127.0.0.1:${server.port}`;
  return { url, refused, setting: `gs://${bucket}/weir?endpoint=${url}`, [Symbol.asyncDispose]: () => server.stop(true) };
}

brokerTest(
  "with tokens of 10 s and a service that hangs for 5 s, no produce fails and no secret is logged",
  async () => {
    await using gcs = await startGcs();
    await using gate = startGate(gcs);
    using folder = new TemporaryFolder("gcs-tokens");
    gcs.tokens.lifetimeSeconds = 10;
    const settings = { "object.store": gate.setting, wal: "bucket:", "logger.level": "debug" };
    await using weir = await WeirProcess.start({ folder: folder.path, settings, environment: gcs.environment });
    using connection = await KafkaConnection.open(weir.kafkaPort);
    await createTopicRaw(connection, "orders");
    let sent = 0;
    const produce = async () => expect((await produceValues(connection, "orders", 0, [`${sent++}`])).errorCode).toBe(0);
    await produce();
    const firstEndMs = Math.max(...gcs.tokens.issued.values());
    let hang: Promise<undefined> | undefined;
    let sentInHang = 0;
    gcs.tokens.intercept = () => {
      const before = sent;
      hang ??= Bun.sleep(5_000).then(() => {
        sentInHang = sent - before;
        return undefined;
      });
      return hang;
    };
    await askUntil(produce, () => performance.now() > firstEndMs && sentInHang > 0, 60_000);
    expect((await fetchAll(connection, "orders", 0)).length).toBe(sent);
    expect(weir.log()).not.toMatch(SECRETS);
  },
  300_000,
);

brokerTest(
  "an evacuation's process logs in, although the key file was deleted after the start",
  async () => {
    await using gcs = await startGcs();
    await using gate = startGate(gcs);
    await using brokers = new LocalBrokers();
    const settings = { "object.store": gate.setting, "takeover.standby.enable": "false" };
    await brokers.add(2, settings, weirExecutable, gcs.environment);
    {
      using connection = await KafkaConnection.open(brokers.get(2).kafkaPort);
      await createTopicRaw(connection, "orders");
      await brokers.add(1, settings, weirExecutable, gcs.environment);
      expect((await produceValues(connection, "orders", 0, ["kept"])).errorCode).toBe(0);
    }
    rmSync(gcs.environment.GOOGLE_APPLICATION_CREDENTIALS!);
    await brokers.get(2).kill();
    await brokers.get(1).waitForLog("takeover.done", 60_000);
    using connection = await KafkaConnection.open(brokers.get(1).kafkaPort);
    const read = () => fetchAll(connection, "orders", 0).catch(() => []);
    await askUntil(read, (records) => records.length === 1);
    expect([gate.refused, SECRETS.test(brokers.get(1).log())]).toEqual([[], false]);
  },
  300_000,
);

testIf(hasWeir && hasGcs && hasReader("pyiceberg"), `${NO_READERS}, and ${NO_GCS}`, test.concurrent)(
  "PyIceberg reads a table by the pasted lines, with a downscoped token of a machine's identity",
  async () => {
    await using gcs = await startGcs();
    await using gate = startGate(gcs);
    using folder = new TemporaryFolder("gcs-table");
    const settings = { "object.store": gate.setting, "table.credentials.role": "roles/storage.objectViewer", "upload.interval.ms": "100" };
    const environment = { GCE_METADATA_HOST: gcs.tokens.host, GOOGLE_APPLICATION_CREDENTIALS: "", CLOUDSDK_CONFIG: "" };
    await using weir = await WeirProcess.start({ folder: folder.path, settings, environment });
    using connection = await KafkaConnection.open(weir.kafkaPort);
    await createTopicRaw(connection, "orders", { configs: { "weir.table": "append", "weir.table.interval.ms": "1000" } });
    await produceValues(connection, "orders", 0, ["one", "two"]);
    await waitForOffsets(weir, "orders", [2]);
    // Without these properties, the reader would look for credentials and ask Google.
    expect(await (await fetch(`${lakeOf(weir).uri}/v1/namespaces/kafka/tables/orders`)).json()).toMatchObject({
      config: {
        "gcs.service.host": gate.url,
        "gcs.oauth2.token": expect.stringMatching(/^ya29/),
        "gcs.oauth2.refresh-credentials-endpoint": "v1/namespaces/kafka/tables/orders/credentials",
      },
    });
    const { readers } = JSON.parse(await runVerb(weir, "table", "describe", "orders", "--output", "json"));
    expect(await runPasted("pyiceberg", readers.pyiceberg)).toContain("_kafka_value: [[6F6E65,74776F]]");
    expect([gate.refused, gcs.tokens.boundaries.length]).toEqual([[], 1]);
  },
  300_000,
);

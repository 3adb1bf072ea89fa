/** The executable on Azurite: every kind of credentials, tokens that end, and a table. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { join } from "node:path";
import { writeReaderLines } from "../../../src/client/admin/table-lines.ts";
import { chooseIdentity } from "../../../src/objectstore/azure/azure-login.ts";
import { type AzureServer, startAzure, whyNoAzure } from "../../support/clouds/azure.ts";
import { EntraStandIn } from "../../support/clouds/entra.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { hasReader, NO_READERS, runPasted } from "../../support/lake/readers.ts";
import { waitForOffsets } from "../../support/lake/table-rig.ts";
import { askUntil, LocalBrokers } from "../../support/local-brokers.ts";
import { createTopicRaw, fetchAll, produceValues } from "../../support/raw-client.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { NO_CLOUD, repositoryRoot, runTool, testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable } from "../../support/weir-process.ts";

const HANG_MS = 5_000;

const below = (setting: string, prefix: string): string => setting.replace("?", `/${prefix}?`);

async function runDoctor(store: string, environment: Readonly<Record<string, string>>): Promise<string> {
  using folder = new TemporaryFolder("doctor");
  const command = [weirExecutable, "doctor", "--override", `object.store=${store}`, "--override", "wal=bucket:"];
  const { stdout, stderr } = await runTool(command, { cwd: folder.path, environment: { ...NO_CLOUD, ...environment } });
  return stdout + stderr;
}

describe.skipIf(!hasWeir || whyNoAzure() !== undefined)("brokers on Azurite", () => {
  let azure: AzureServer;
  let entra: EntraStandIn;

  beforeAll(async () => {
    azure = await startAzure();
    entra = new EntraStandIn(azure);
  }, 300_000);

  afterAll(async () => {
    await entra?.[Symbol.asyncDispose]();
    await azure?.[Symbol.asyncDispose]();
  });

  test.each(["secret", "certificate", "managed"] as const)("an identity of the kind %s gets tokens that open the store", async (kind) => {
    const output = await runDoctor(below(entra.setting, kind), entra.environmentOf(kind));
    expect(output).toMatch(/permission delete +ok/);
    expect(entra.asked.at(-1)).toBe(kind);
  });

  test("a refused client secret ends the start with the service's reason, and is not repeated in it", async () => {
    using folder = new TemporaryFolder("refused");
    const environment = { ...entra.environmentOf("secret"), AZURE_CLIENT_SECRET: "a-mistyped-value" };
    await using weir = WeirProcess.spawn({ folder: folder.path, settings: { "object.store": entra.setting }, environment });
    expect(await weir.waitExit()).not.toBe(0);
    expect(weir.log()).toMatch(/no token for AZURE_CLIENT_SECRET.*AADSTS7000215/);
    expect(weir.log()).not.toContain("a-mistyped-value");
  });

  test.each(["secret", "managed"] as const)("the library does not retry a request for a token of the kind %s", async (kind) => {
    await using failing = new EntraStandIn(azure);
    failing.beforeToken = () => Promise.reject(new Error("the service fails"));
    const file = JSON.stringify(join(repositoryRoot, "src/objectstore/azure/azure-tokens.ts"));
    const login = JSON.stringify(chooseIdentity(failing.environmentOf(kind)));
    const program = `await (await import(${file})).fetchToken(${login})`;
    expect((await runTool([process.execPath, "-e", program], { environment: failing.environmentOf(kind) })).exitCode).toBe(1);
    expect(failing.asked).toEqual([kind]);
  });

  test("doctor shows when a SAS from a connection string ends", async () => {
    const end = new Date(Math.floor(Date.now() / 1_000) * 1_000 + 3_600_000);
    const sas = azure.makeSas("rcwdl", end);
    const connection = `AccountName=${azure.account};BlobEndpoint=${azure.endpoint}/${azure.account};SharedAccessSignature=${sas}`;
    // The endpoint is named here too, so that no mistake can send a request to Azure.
    const output = await runDoctor(below(azure.setting, "sas"), { AZURE_STORAGE_CONNECTION_STRING: connection });
    expect(output).toMatch(/permission delete +ok/);
    expect(output).toContain(`ends at ${end.toISOString()}`);
    expect(output).not.toContain(sas.split("sig=")[1]!);
  });

  test("no produce fails while tokens last 10 s and their service hangs for 5 s, and an evacuation gets its own", async () => {
    await using brokers = new LocalBrokers();
    const settings = { "object.store": below(entra.setting, "renewed"), wal: "bucket:" };
    const add = (id: number) => brokers.add(id, settings, weirExecutable, entra.environmentOf("workload"));
    await add(1);
    using connection = await KafkaConnection.open(brokers.get(1).kafkaPort);
    await createTopicRaw(connection, "orders");
    const lastEndMs = Math.max(...entra.tokens.values());
    let isHangOver = false;
    let hang: Promise<void> | undefined;
    entra.beforeToken = async () => {
      hang ??= Bun.sleep(HANG_MS);
      await hang;
      isHangOver = true;
    };
    const values: string[] = [];
    // Until every token from before the hang has ended. The pause only sets the rate.
    while (!isHangOver || Date.now() <= lastEndMs + 500) {
      values.push(`record ${values.length}`);
      expect((await produceValues(connection, "orders", 0, values.slice(-1))).errorCode).toBe(0);
      await Bun.sleep(100);
    }

    await add(2);
    await brokers.get(1).kill();
    using survivor = await KafkaConnection.open(brokers.get(2).kafkaPort);
    const read = () => fetchAll(survivor, "orders", 0).catch(() => []);
    const found = await askUntil(read, (records) => records.length > 0, 60_000);
    expect(found.map(({ value }) => value.toString())).toEqual(values);
    const logs = brokers.get(1).log() + brokers.get(2).log();
    expect([entra.assertion, ...entra.tokens.keys()].filter((secret) => logs.includes(secret))).toEqual([]);
  }, 300_000);

  testIf(hasReader("pyiceberg"), NO_READERS)(
    "PyIceberg reads a table with the lines to paste",
    async () => {
      using folder = new TemporaryFolder("table");
      const settings = { "object.store": below(azure.setting, "lake"), "upload.interval.ms": "100" };
      await using weir = await WeirProcess.start({ folder: folder.path, settings, environment: azure.environment });
      using connection = await KafkaConnection.open(weir.kafkaPort);
      await createTopicRaw(connection, "orders", { configs: { "weir.table": "append", "weir.table.interval.ms": "1000" } });
      for (const [index, value] of ["first", "second"].entries()) {
        await produceValues(connection, "orders", 0, [value]);
        await waitForOffsets(weir, "orders", [index + 1]);
      }
      const reading = { outside: null, login: { kind: "none" }, files: {} } as const;
      const { pyiceberg } = writeReaderLines({ namespace: "kafka", name: "orders" }, reading, `http://127.0.0.1:${weir.httpPort}`);
      // With a connection string, the reader looks for no credentials and asks only this endpoint.
      const connectionString = `AccountName=${azure.account};AccountKey=${azure.key};BlobEndpoint=${azure.endpoint}/${azure.account}`;
      const lines = `${pyiceberg}\nprint(catalog.load_table("kafka.orders").location())`;
      const output = await runPasted("pyiceberg", lines, { AZURE_STORAGE_CONNECTION_STRING: connectionString });
      for (const value of ["first", "second"]) expect(output.toLowerCase()).toContain(Buffer.from(value).toString("hex"));
      expect(output).toContain(`abfss://weir@${azure.account}.dfs.core.windows.net/lake/tables/`);
    },
    300_000,
  );
});

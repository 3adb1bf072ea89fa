/** librdkafka and HTTP write to topics that demand schemas: at the owner of `_schemas`, at another broker, and through a relay. */
import { expect } from "bun:test";
import { join } from "node:path";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { buildBatch } from "../../../src/protocol/records.ts";
import { prefixSchemaId } from "../../../src/schema/wire-format.ts";
import { setConfigs } from "../../conformance/kafka/admin/config-requests.ts";
import { ZonedBrokers } from "../../conformance/support/zoned-brokers.ts";
import { HttpRecords } from "../../support/http-records.ts";
import { python, whyNoPythonClient } from "../../support/installed-tools.ts";
import { listOffset, produceBatch, readMetadata } from "../../support/raw-client.ts";
import { mustRunTool, repositoryRoot, testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";
import { tableCrc32c } from "../../unit/support/table-crc32c.ts";

const TOPIC = 2;
const ZONES = ["a", "b"];
const PRODUCER = join(repositoryRoot, "test/conformance/support/clients/python/validated_producer.py");
const missing = hasWeir ? whyNoPythonClient("confluent-kafka") : weirMissing;

const KINDS = ["gzip", "snappy", "lz4", "zstd", "idempotent", "transaction"];
const EXPECTED = Object.fromEntries([
  ...["registered", "null", "header", ...KINDS].map((name) => [name, "ok"]),
  ...["unregistered", "no id", "unregistered header", ...KINDS.map((kind) => `${kind} unregistered`)].map((name) => [
    name,
    "INVALID_RECORD",
  ]),
]);

const batchOf = (value: Uint8Array): Uint8Array =>
  buildBatch({ records: [{ timestamp: BigInt(Date.now()), key: value, value }] }, tableCrc32c);

testIf(missing === undefined, missing ?? "")(
  "a topic that demands schemas refuses an unregistered id and accepts a registered one, on every way",
  async () => {
    await using cluster = await ZonedBrokers.start(ZONES, { settings: { "transaction.state.log.num.partitions": "1" } });
    const register = async (subject: string, type: string) => {
      const url = `http://127.0.0.1:${cluster.get(1).httpPort}/registry/subjects/${subject}/versions`;
      const body = JSON.stringify({ schema: JSON.stringify(type) });
      const answer = await fetch(url, { method: "POST", headers: { "content-type": "application/json" }, body });
      expect(answer.status).toBe(200);
      return (await answer.json()) as { id: number; guid: string };
    };
    const foreign = await register("other-value", "int");
    using admin = await cluster.connect(1);
    const owner = (await readMetadata(admin, ["_schemas"])).topics[0]!.partitions[0]!.leaderId;
    const other = 3 - owner;

    const ways = [
      { topic: "at-owner", at: owner, through: owner },
      { topic: "elsewhere", at: other, through: other },
      { topic: "relayed", at: other, through: owner },
    ];
    const tryWay = async ({ topic, at, through }: (typeof ways)[number]): Promise<void> => {
      await cluster.createTopic(topic, [at]);
      using connection = await cluster.connect(at);
      await setConfigs(connection, TOPIC, topic, { "confluent.value.schema.validation": "true" });
      if (topic === "relayed") await setConfigs(connection, TOPIC, topic, { "weir.schema.check": "refuse" });
      const { id, guid } = await register(`${topic}-value`, "bytes");
      const clientId = `zone=${ZONES[through - 1]},${topic}`;
      const printed = await mustRunTool([
        python,
        PRODUCER,
        cluster.get(through).bootstrap,
        topic,
        clientId,
        `${id}`,
        guid,
        `${foreign.id}`,
      ]);
      expect(JSON.parse(printed)).toEqual(EXPECTED);
      const http = new HttpRecords(cluster.get(through));
      const before = (await listOffset(connection, topic, 0, -1n)).offset;
      const refusal = await http.post(topic, prefixSchemaId(foreign.id, Uint8Array.of(0)));
      expect(refusal.status).toBe(400);
      expect(JSON.stringify(refusal)).toContain(`Schema id ${foreign.id} of the value is not registered under subject '${topic}-value'`);
      expect((await http.post(topic, prefixSchemaId(id, Uint8Array.of(0)))).status).toBe(200);
      expect((await listOffset(connection, topic, 0, -1n)).offset).toBeGreaterThan(before);
    };
    await Promise.all(ways.map(tryWay));
    const refusals = (nodeId: number) => cluster.sum([nodeId], "weir_schema_validation_refusals_total", { reason: "not-registered" });
    expect([await refusals(owner), await refusals(other)]).toEqual([9, 18]);
    expect(await cluster.sum([owner], "weir_relay_bytes_total")).toBeGreaterThan(0);

    // The leader checks the content of what a relay forwards.
    using leader = await cluster.connect(other);
    await setConfigs(leader, TOPIC, "relayed", { "confluent.value.schema.validation": "false", "weir.schema.check": "refuse" });
    using zoned = await cluster.reach(other, { clientId: `zone=${ZONES[owner - 1]}` });
    expect((await produceBatch(zoned, "relayed", 0, batchOf(Buffer.from("text")))).errorCode).toBe(ErrorCodes.INVALID_RECORD);
    expect(await cluster.sum([other], "weir_schema_validation_refusals_total", { reason: "content" })).toBe(1);

    using relayed = await cluster.reach(owner, { clientId: `zone=${ZONES[other - 1]}` });
    expect((await produceBatch(relayed, "_schemas", 0, batchOf(Uint8Array.of(1)))).errorCode).toBe(ErrorCodes.POLICY_VIOLATION);
    const overHttp = await new HttpRecords(cluster.get(other)).post("_schemas", "x", "key=k");
    expect([overHttp.status, JSON.stringify(overHttp)]).toEqual([400, expect.stringContaining("clients cannot write to it")]);
  },
  300_000,
);

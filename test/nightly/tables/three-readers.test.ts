// Watches: src/table native/parquet test/support/lake
/** DuckDB, PyIceberg and Spark read the same rows through the built-in catalog: every type, ten versions of a schema, and upserts. */
import { expect } from "bun:test";
import { SCHEMA_TYPES } from "../../../src/schema/schema.ts";
import { prefixSchemaId } from "../../../src/schema/wire-format.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { hasReader, NO_READERS, queryTables, READERS, type Row } from "../../support/lake/readers.ts";
import { lakeOf, registerSchema, waitForOffsets } from "../../support/lake/table-rig.ts";
import { makeEveryType, makeVersions, type TypedSchema } from "../../support/lake/typed-records.ts";
import { createTopicRaw, produceBatch } from "../../support/raw-client.ts";
import { encodeBatch } from "../../support/record-batch.ts";
import { mustAskRest, registryOf } from "../../support/registry-rig.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess } from "../../support/weir-process.ts";

const hex = (data: Uint8Array | string): string => Buffer.from(data).toString("hex");

async function openTopic(weir: WeirProcess, connection: KafkaConnection, topic: string, mode: string) {
  await createTopicRaw(connection, topic, { configs: { "weir.table": mode, "weir.table.interval.ms": "1000" } });
  let end = 0;
  return {
    async send(value: Uint8Array | string | null, key = "key"): Promise<string> {
      expect((await produceBatch(connection, topic, 0, encodeBatch({ keys: [key], values: [value] }))).errorCode).toBe(0);
      return `${end++}`;
    },
    waitForCommit: () => waitForOffsets(weir, topic, [end]),
  };
}

/** Each version is committed before the next is written, so old files lack the later columns and have the narrow types. */
async function writeTyped(weir: WeirProcess, topic: string, type: (typeof SCHEMA_TYPES)[number], versions: readonly TypedSchema[]) {
  using connection = await KafkaConnection.open(weir.kafkaPort);
  const { send, waitForCommit } = await openTopic(weir, connection, topic, "append");
  const rows: Row[] = [];
  for (const { schema, records } of versions) {
    const id = await registerSchema(weir, `${topic}-value`, type, schema);
    for (const { payload, row, keepsRaw } of records) {
      const value = prefixSchemaId(id, payload);
      rows.push({ ...row, _kafka_offset: await send(value), _kafka_value: keepsRaw ? hex(value) : null, _kafka_error: null });
    }
    await waitForCommit();
  }
  return { table: topic, rows };
}

async function writeUpserts(weir: WeirProcess) {
  using connection = await KafkaConnection.open(weir.kafkaPort);
  const { send, waitForCommit } = await openTopic(weir, connection, "accounts", "upsert");
  const last = new Map<string, Row>();
  for (let round = 1; round <= 4; round++) {
    for (let index = 0; index < 40; index++) {
      const [key, value] = [`account-${(index * round) % 31}`, (index + round) % 7 === 0 ? null : `${round} ${index}`];
      const offset = await send(value, key);
      last.delete(key);
      if (value !== null) last.set(key, { _kafka_offset: offset, _kafka_key: hex(key), _kafka_value: hex(value) });
    }
    await waitForCommit();
  }
  return { table: "accounts", rows: [...last.values()] };
}

testIf(hasWeir && hasReader(...READERS), NO_READERS)(
  "all three readers find every type, ten versions, and each key's last value",
  async () => {
    using folder = new TemporaryFolder("three-readers");
    await using weir = await WeirProcess.start({ folder: folder.path, settings: { "upload.interval.ms": "100" } });
    await mustAskRest(registryOf(weir), "PUT /config", { compatibility: "NONE" });
    const tables = await Promise.all([
      ...SCHEMA_TYPES.map((type) => writeTyped(weir, `types_${type.toLowerCase()}`, type, [makeEveryType(type)])),
      ...SCHEMA_TYPES.map((type) => writeTyped(weir, `versions_${type.toLowerCase()}`, type, makeVersions(type))),
      writeUpserts(weir),
    ]);
    for (const reader of READERS) {
      const found = await queryTables(
        reader,
        lakeOf(weir),
        tables.map(({ table }) => table),
      );
      for (const [index, { table, rows }] of tables.entries()) {
        const sorted = found[index]!.toSorted((left, right) => Number(left._kafka_offset) - Number(right._kafka_offset));
        const compared = sorted.map((row) => Object.fromEntries(Object.keys(rows[0]!).map((name) => [name, row[name]])));
        expect({ reader, table, rows: compared }).toEqual({ reader, table, rows });
      }
    }
  },
);

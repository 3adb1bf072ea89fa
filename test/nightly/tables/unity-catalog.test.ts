// Watches: src/table/catalog/outside src/table/iceberg test/support/lake
/** A broker commits to the open-source Unity Catalog, and PyIceberg reads the tables through that catalog. */
import { expect } from "bun:test";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { hasUnityCatalog, startUnityCatalog, UNITY_WAREHOUSE } from "../../support/lake/outside-catalog.ts";
import { hasReader, NO_READERS, queryTables, type Row } from "../../support/lake/readers.ts";
import { waitForOffsets } from "../../support/lake/table-rig.ts";
import { createTopicRaw, produceBatch } from "../../support/raw-client.ts";
import { encodeBatch } from "../../support/record-batch.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirMissing } from "../../support/weir-process.ts";

const test = testIf(hasWeir && hasUnityCatalog && hasReader("pyiceberg"), hasWeir ? NO_READERS : weirMissing);

/** One commit for each. */
const ROUNDS = [
  { keys: ["a", "b", "c"], values: ["ant", "bee", "cat"] },
  { keys: ["b", "d"], values: ["bat", "dog"] },
  { keys: ["a"], values: ["ape"] },
];
/** The offset, key and value of each row. A table has the name of its mode. */
const ROWS = {
  append: ["0 a ant", "1 b bee", "2 c cat", "3 b bat", "4 d dog", "5 a ape"],
  upsert: ["2 c cat", "3 b bat", "4 d dog", "5 a ape"],
};

const decode = (hex: unknown): string => Buffer.from(hex as string, "hex").toString();
const toLines = (rows: readonly Row[]): string[] =>
  rows.map((row) => `${row._kafka_offset} ${decode(row._kafka_key)} ${decode(row._kafka_value)}`).sort();

async function writeTable(weir: WeirProcess, mode: string): Promise<void> {
  using connection = await KafkaConnection.open(weir.kafkaPort);
  await createTopicRaw(connection, mode, { configs: { "weir.table": mode, "weir.table.interval.ms": "1000" } });
  let end = 0;
  for (const round of ROUNDS) {
    expect((await produceBatch(connection, mode, 0, encodeBatch(round))).errorCode).toBe(0);
    end += round.keys.length;
    await waitForOffsets(weir, mode, [end]);
  }
}

test("Unity Catalog takes an append table and an upsert table, and PyIceberg finds exactly their records", async () => {
  await using catalog = await startUnityCatalog();
  using folder = new TemporaryFolder("unity-catalog-broker");
  const settings = { "table.catalog.uri": catalog.uri, "table.catalog.warehouse": UNITY_WAREHOUSE, "upload.interval.ms": "100" };
  await using weir = await WeirProcess.start({ folder: folder.path, settings });
  await Promise.all(Object.keys(ROWS).map((mode) => writeTable(weir, mode)));
  const found = await queryTables("pyiceberg", { uri: catalog.uri, warehouse: UNITY_WAREHOUSE }, Object.keys(ROWS));
  expect(found.map(toLines)).toEqual(Object.values(ROWS));
}, 300_000);

// Watches: src/table/rows src/schema/columns/json src/schema/columns/connect-types.ts test/support/debezium
/** Real Debezium in Kafka Connect copies PostgreSQL's tables, with and without ExtractNewRecordState. DuckDB must read what the source has. */
import { expect } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { hasMirrorMaker, startConnect } from "../../conformance/kafka/applications/mirror-maker.ts";
import { debeziumPlugins, hasDebezium, NO_DEBEZIUM, Postgres } from "../../support/debezium/postgres.ts";
import { POSTGRES_SETUP, POSTGRES_TYPES } from "../../support/debezium/postgres-types.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { hasReader, NO_READERS, queryTables } from "../../support/lake/readers.ts";
import { lakeOf, readTopicTable, waitForOffsets } from "../../support/lake/table-rig.ts";
import type { LineProgram } from "../../support/line-program.ts";
import { askUntil } from "../../support/local-brokers.ts";
import { getFreePorts } from "../../support/ports.ts";
import { createTopicRaw, fetchAll } from "../../support/raw-client.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess } from "../../support/weir-process.ts";

const UNWRAP = [
  "transforms=unwrap",
  "transforms.unwrap.type=io.debezium.transforms.ExtractNewRecordState",
  "transforms.unwrap.replace.null.with.default=false",
];
/** The name of a connector is the prefix of its topics. */
const CONNECTORS = [
  { name: "whole", mode: "debezium", settings: [] },
  { name: "flat", mode: "upsert", settings: UNWRAP },
];
const WITHIN_MS = 240_000;
const LAST_ID = 987_654_321;
const COLUMNS = POSTGRES_TYPES.map(([type]) => `c_${type.replace("[]", "_array").replace(/\W+/g, "_")}`);

/** The name, the type and a value of columns that PostgreSQL leaves out of an update. */
const LARGE = [
  ["body", "text", "repeat('x', 10000)"],
  ["members", "bigint[]", "array_fill(1, ARRAY[1000])"],
  ["days", "date[]", "array_fill(current_date, ARRAY[1000])"],
  ["refs", "uuid[]", "array_fill(md5('')::uuid, ARRAY[1000])"],
  ["labels", "hstore", "hstore('a', repeat('x', 10000))"],
];

/** Four rows. The last one has only nulls. */
function insertFrom(firstId: number): string {
  const quote = (value: string | undefined) => (value === undefined ? "NULL" : `'${value}'`);
  const rows = [0, 1, 2, 3].map((row) => `(${firstId + row}, ${POSTGRES_TYPES.map(([, , , values]) => quote(values[row])).join()})`);
  return `INSERT INTO types VALUES ${rows.join()};`;
}

function startDebezium(folder: string, weir: WeirProcess, postgres: Postgres, log: string[]): LineProgram {
  const write = (name: string, lines: readonly string[]): string => {
    writeFileSync(join(folder, `${name}.properties`), lines.join("\n"));
    return join(folder, `${name}.properties`);
  };
  const worker = write("worker", [
    `bootstrap.servers=${weir.bootstrap}`,
    `listeners=http://127.0.0.1:${getFreePorts(1)[0]}`,
    `offset.storage.file.filename=${join(folder, "offsets")}`,
    `plugin.path=${debeziumPlugins}`,
    "plugin.discovery=service_load",
    "value.converter.replace.null.with.default=false",
    ...["key", "value"].map((part) => `${part}.converter=org.apache.kafka.connect.json.JsonConverter`),
  ]);
  const connectors = CONNECTORS.map(({ name, settings }) =>
    write(name, [
      "connector.class=io.debezium.connector.postgresql.PostgresConnector",
      ...["name", "topic.prefix", "slot.name"].map((setting) => `${setting}=${name}`),
      ...["hostname=127.0.0.1", `port=${postgres.port}`, "user=postgres", "dbname=postgres"].map((setting) => `database.${setting}`),
      "plugin.name=pgoutput",
      ...settings,
    ]),
  );
  const options = ["-Xmx512m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Duser.timezone=UTC"];
  return startConnect("cli.ConnectStandalone", [worker, ...connectors], (line) => log.push(line), options);
}

async function readSource(postgres: Postgres): Promise<unknown[]> {
  const columns = POSTGRES_TYPES.map(([, , shown], index) => `${shown.replaceAll("$", COLUMNS[index]!)} AS ${COLUMNS[index]}`);
  const rows = `SELECT id::text, ${columns.join()} FROM types ORDER BY types.id`;
  return JSON.parse(await postgres.run(`SET timezone = 'UTC'; SELECT json_agg(shown) FROM (${rows}) shown`));
}

testIf(hasWeir && hasMirrorMaker && hasDebezium && hasReader("duckdb"), hasDebezium ? NO_READERS : NO_DEBEZIUM)(
  "after a snapshot, inserts, updates, deletions and a wider key, each table has the rows and the values of its source",
  async () => {
    using folder = new TemporaryFolder("debezium");
    await using weir = await WeirProcess.start({ folder: folder.path, settings: { "upload.interval.ms": "300" } });
    await using postgres = await Postgres.start(join(folder.path, "postgres"));
    using connection = await KafkaConnection.open(weir.kafkaPort);
    const topics = CONNECTORS.map(({ name }) => `${name}.public.types`);
    for (const { name, mode } of CONNECTORS) {
      const configs = { "weir.table": mode, "weir.table.interval.ms": "1000" };
      for (const table of ["types", "notes"]) await createTopicRaw(connection, `${name}.public.${table}`, { configs });
    }
    const declared = POSTGRES_TYPES.map(([type], index) => `${COLUMNS[index]} ${type}`);
    await postgres.run(`${POSTGRES_SETUP} CREATE TABLE types (id integer PRIMARY KEY, ${declared.join()}); ${insertFrom(10)}
      CREATE TABLE notes (id integer PRIMARY KEY, likes integer, ${LARGE.map(([name, type]) => `${name} ${type}`).join()});
      ${LARGE.map(([name]) => `ALTER TABLE notes ALTER COLUMN ${name} SET STORAGE EXTERNAL;`).join(" ")}
      INSERT INTO notes SELECT id, 0, ${LARGE.map(([, , value]) => value).join()} FROM generate_series(1, 2) id;
      CREATE PUBLICATION dbz_publication FOR ALL TABLES;`);

    const log: string[] = [];
    const connect = startDebezium(folder.path, weir, postgres, log);
    const waitForKey = async (id: number): Promise<void> => {
      for (const topic of topics) {
        const read = async () =>
          (await fetchAll(connection, topic, 0)).map(({ value }) => Number(/"id":(\d+)/.exec(value.toString())?.[1]));
        const ids = await askUntil(
          read,
          (all) => all.includes(id) || connect.hasExited || log.some((line) => / ERROR /.test(line)),
          WITHIN_MS,
        );
        expect(ids, [...log.slice(-40), connect.errors].join("\n")).toContain(id);
        await waitForOffsets(weir, topic, [ids.length]);
      }
    };
    try {
      await waitForKey(13);
      await postgres.run(`${insertFrom(20)} ${insertFrom(30)}
        DELETE FROM types WHERE id = 30;
        UPDATE types SET id = 40 WHERE id = 31;
        ALTER TABLE types ALTER COLUMN id TYPE bigint;
        UPDATE types SET c_text = 'changed' WHERE id = 32;
        DELETE FROM types WHERE id IN (13, 33);
        UPDATE notes SET likes = 1 WHERE id = 1;
        UPDATE notes SET id = 3 WHERE id = 2;
        INSERT INTO types (id) VALUES (${LAST_ID});`);
      await waitForKey(LAST_ID);
      for (const { name } of CONNECTORS) {
        const topic = `${name}.public.notes`;
        const read = () => fetchAll(connection, topic, 0);
        const records = await askUntil(read, (all) => all.some(({ value }) => value.includes('"id":3')), WITHIN_MS);
        const { table, detail } = await waitForOffsets(weir, topic, [records.length]);
        expect([table?.rows, table?.errorRows, detail?.lastError]).toEqual(["2", "2", expect.stringContaining("REPLICA IDENTITY FULL")]);
      }
    } finally {
      await connect.kill();
    }

    const tables = topics.map((topic) => `weir.kafka.${topic.replaceAll(".", "_")}`);
    const [whole, flat, changes, notes] = await queryTables("duckdb", lakeOf(weir), [
      ...tables.map((table) => ({ sql: `SELECT id, ${COLUMNS.join()} FROM ${table} ORDER BY id` })),
      { sql: `SELECT DISTINCT _kafka_operation AS op FROM ${tables[0]} WHERE _kafka_source_timestamp <= _kafka_timestamp ORDER BY op` },
      { sql: `SELECT id FROM weir.kafka.whole_public_notes WHERE ${LARGE.map(([name]) => `${name} IS NULL`).join(" AND ")} ORDER BY id` },
    ]);
    const source = await readSource(postgres);
    for (const rows of [whole, flat]) expect<unknown>(rows).toEqual(source);
    expect(changes).toEqual([{ op: "c" }, { op: "r" }, { op: "u" }]);
    expect(notes).toEqual([{ id: "1" }, { id: "3" }]);
    const columns = POSTGRES_TYPES.map(([, type], index) => ({ name: COLUMNS[index]!, type }));
    for (const topic of topics) {
      const { table, detail } = await readTopicTable(weir, topic);
      expect(detail!.columns.filter(({ name }) => name.startsWith("c_"))).toEqual(columns);
      expect([table, detail]).toMatchObject([
        { state: "current", errorRows: "0" },
        { unfitValues: "0", warnings: [] },
      ]);
    }
  },
  600_000,
);

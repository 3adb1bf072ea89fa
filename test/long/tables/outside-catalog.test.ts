/** A broker commits to Iceberg's own REST catalog, and PyIceberg reads the tables through that catalog. */
import { expect } from "bun:test";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { Kafka, logLevel, Partitioners } from "kafkajs";
import { hasOutsideCatalog, startOutsideCatalog } from "../../support/lake/outside-catalog.ts";
import { hasReader, NO_READERS, queryTables, type Row } from "../../support/lake/readers.ts";
import { readTopicTable, runVerb } from "../../support/lake/table-rig.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirMissing } from "../../support/weir-process.ts";

const test = testIf(hasWeir && hasOutsideCatalog && hasReader("pyiceberg"), hasWeir ? NO_READERS : weirMissing);

const MODES = { orders: "append", customers: "upsert" };
const TOPICS = Object.keys(MODES);
const AMOUNT = { name: "amount", type: "int" };
const WIDER = [
  { ...AMOUNT, type: "long" },
  { name: "Note", type: "string", default: "" },
];

async function register(weir: WeirProcess, topic: string, fields: readonly object[]): Promise<number> {
  const answer = await fetch(`http://${weir.host}:${weir.httpPort}/registry/subjects/${topic}-value/versions`, {
    method: "POST",
    headers: { "content-type": "application/vnd.schemaregistry.v1+json" },
    body: JSON.stringify({ schema: JSON.stringify({ type: "record", name: "Order", fields }) }),
  });
  expect(answer.status).toBe(200);
  return ((await answer.json()) as { id: number }).id;
}

/** Avro, for an amount below 64 and a short note in ASCII. */
const encode = (id: number, amount: number, note?: string): Buffer =>
  Buffer.from([0, 0, 0, 0, id, 2 * amount, ...(note === undefined ? [] : [2 * note.length, ...Buffer.from(note)])]);

/** The number of rows would not do, because an upsert table can have it when only one partition is done. */
async function awaitRecords(weir: WeirProcess, uri: string, name: string, count: number): Promise<void> {
  for (const endMs = Date.now() + 60_000; Date.now() < endMs; await Bun.sleep(100)) {
    const answer = await fetch(`${uri}/v1/namespaces/kafka/tables/${name}`);
    const { metadata } = (await answer.json()) as { metadata?: { properties: Record<string, string> } };
    if (metadata?.properties["weir.offsets"]?.split(",").reduce((sum, offset) => sum + Number(offset), 0) === count) return;
  }
  throw new Error(`the table ${name} has not taken ${count} records:\n${weir.logTail()}`);
}

const toLines = (rows: readonly Row[]): string[] =>
  rows.map((row) => `${Buffer.from(row._kafka_key as string, "hex")} ${row.amount} ${row.Note}`).sort();

test("append and upsert tables evolve across a kill, and outlive their topics", async () => {
  await using catalog = await startOutsideCatalog();
  using folder = new TemporaryFolder("outside-catalog-broker");
  const settings = {
    "table.catalog.uri": catalog.uri,
    "table.catalog.auth": "oauth2",
    "table.catalog.credential": "weir:not-for-the-log",
    "upload.interval.ms": "200",
  };
  const connect = ({ bootstrap }: WeirProcess) => new Kafka({ brokers: [bootstrap], logLevel: logLevel.NOTHING });
  const send = async (weir: WeirProcess, fields: readonly object[], records: readonly (readonly [string, number?, string?])[]) => {
    const producer = connect(weir).producer({ createPartitioner: Partitioners.DefaultPartitioner });
    await producer.connect();
    for (const topic of TOPICS) {
      const id = await register(weir, topic, fields);
      const messages = records.map(([key, amount, note]) => ({ key, value: amount === undefined ? null : encode(id, amount, note) }));
      await producer.send({ topic, messages });
    }
    await producer.disconnect();
  };

  await using first = await WeirProcess.start({ folder: folder.path, settings });
  const creator = connect(first).admin();
  const toEntries = (mode: string) => [
    { name: "weir.table", value: mode },
    { name: "weir.table.interval.ms", value: "1000" },
  ];
  await creator.createTopics({
    topics: Object.entries(MODES).map(([topic, mode]) => ({ topic, numPartitions: 2, configEntries: toEntries(mode) })),
  });
  await creator.disconnect();
  await send(
    first,
    [AMOUNT],
    [
      ["a", 1],
      ["b", 2],
      ["c", 3],
    ],
  );
  for (const topic of TOPICS) await awaitRecords(first, catalog.uri, topic, 3);
  await first.kill();
  const body = JSON.stringify({ requirements: [], updates: [{ action: "set-properties", updates: { "gc.enabled": "false" } }] });
  expect((await fetch(`${catalog.uri}/v1/namespaces/kafka/tables/orders`, { method: "POST", body })).status).toBe(200);

  await using second = await WeirProcess.start({ folder: folder.path, settings });
  await send(second, WIDER, [["a", 4, "new"], ["b"], ["d", 5, "x"], ["e", 6, "y"], ["f", 7, "z"]]);
  for (const topic of TOPICS) await awaitRecords(second, catalog.uri, topic, 8);
  expect((await readTopicTable(second, "orders")).table).toMatchObject({ state: "current", problem: { code: "table-files-kept" } });
  expect((await runVerb(second, "table", "list")).match(/^.*gc\.enabled.*$/gm)).toEqual([expect.stringMatching(/^orders: .*Nessie GC/)]);
  const deleter = connect(second).admin();
  await deleter.deleteTopics({ topics: TOPICS });
  await deleter.disconnect();
  expect(await second.stop()).toBe(0);

  const [orders = [], customers = []] = await queryTables("pyiceberg", { uri: catalog.uri }, TOPICS);
  const newest = ["a 4 new", "c 3 null", "d 5 x", "e 6 y", "f 7 z"];
  expect(toLines(customers)).toEqual(newest);
  expect(toLines(orders)).toEqual([...newest, "a 1 null", "b 2 null", "b null null"].sort());
  expect(orders.map(({ amount }) => amount)).toContain("1");
  expect(readdirSync(join(folder.path, "store"))).not.toContain("tables");
  expect(first.log() + second.log()).not.toContain("not-for-the-log");
}, 300_000);

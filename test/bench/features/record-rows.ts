/** The rows of `../features.ts` that write, read and search records, or turn them into tables. */
import { forEachAtOnce } from "../../../src/base/collections/lists.ts";
import { expectCount, type Row, type Stage } from "./stage.ts";

const KEYS = 10_000;
const PROXY_TYPE = "application/vnd.kafka.json.v2+json";
const FIELDS = { id: "long", customer: "string", city: "string", amount: "double", paid: "boolean", note: "string" };
const JSON_TYPES: Readonly<Record<string, string>> = { long: "integer", double: "number" };
export const SCHEMA = { type: "record", name: "Order", fields: Object.entries(FIELDS).map(([name, type]) => ({ name, type })) };

/** About 250 bytes of JSON. */
function makeOrder(id: number) {
  const note = Array.from({ length: 9 }, (_, part) => Bun.hash(`${id} ${part}`).toString(16)).join(" ");
  return { id, customer: `customer-${id % 9973}`, city: ["Basel", "Lyon", "Graz"][id % 3], amount: id / 8, paid: id % 2 === 0, note };
}

const writeOrders = (stage: Stage, count: number): Promise<string> =>
  stage.once(`orders-${count}`, async () => stage.writeLines(`orders-${count}`, count, (id) => `k${id}:${JSON.stringify(makeOrder(id))}`));

/** Returns the work that fills a new topic with keyed orders from a pipe. */
export async function prepareOrders(stage: Stage, topic: string, partitions: number, count = KEYS) {
  const file = await writeOrders(stage, count);
  await stage.createTopic(topic, partitions);
  if (topic.includes("avro")) await stage.ask(`/registry/subjects/${topic}-value/versions`, { schema: JSON.stringify(SCHEMA) });
  const line = `cat ${file} | weir produce ${topic} --key-separator : --output json`;
  return async () => expectCount("records", JSON.parse(await stage.run(line)).records, count);
}

export const fillOnce = (stage: Stage, topic: string, partitions: number, count = KEYS): Promise<void> =>
  stage.once(topic, async () => (await prepareOrders(stage, topic, partitions, count))());

/** A row that counts the lines which a command prints for a topic of orders. */
const reading = (name: string, topic: string, size: number, line: string, isSearch = false): Row => ({
  name: `${name}: records`,
  size,
  async prepare(stage, count) {
    await fillOnce(stage, topic, 6, count);
    return async () => expectCount("lines", await stage.run(`${line} | wc -l`), isSearch ? 1 : count);
  },
});

const searching = (name: string, topic: string, size: number): Row => ({
  name: `HTTP search of ${name}: records`,
  size,
  async prepare(stage, count) {
    await fillOnce(stage, topic, 6, count);
    const path = `/api/v1/topics/${topic}/records?decode=true&filter=${makeOrder(7).note.slice(0, 14)}`;
    return async () => {
      let found = 0;
      for (let from = "from=beginning"; from !== "";) {
        const { records, cursor, remaining } = await stage.ask(`${path}&${from}`);
        found += records.length;
        from = remaining === "0" ? "" : `cursor=${cursor}`;
      }
      expectCount("matches", found, 1);
    };
  },
});

type Post = (stage: Stage, topic: string) => Promise<unknown>;

const postingKeys = (name: string, topic: string, post: Post): Row => ({
  name: `${name} with 1,000 keys: partitions`,
  size: 40,
  async prepare(stage, partitions) {
    await stage.createTopic(topic, partitions);
    await post(stage, topic);
    return () => post(stage, topic);
  },
});

const postingSingly = (name: string, topic: string, post: Post): Row => ({
  name: `${name}, one record in each: requests`,
  size: 500,
  async prepare(stage, count) {
    await stage.createTopic(topic, 100);
    await post(stage, topic);
    return () => forEachAtOnce(Array(count), 16, () => post(stage, topic));
  },
});

const keyedRecords = Array.from({ length: 1000 }, (_, id) => ({ key: `k${id}`, value: makeOrder(id) }));

/** Returns when the table has all of the topic's records. */
export async function awaitTable(stage: Stage, topic: string, rows: number): Promise<void> {
  await stage.awaitUploads();
  const read = async () => (await stage.ask(`/api/v1/topics/${topic}/table`)).table ?? {};
  await stage.until(read, (table) => table.rows === `${rows}` && table.lagOffsets === "0");
}

const enableTable = (stage: Stage, topic: string, mode: string) =>
  stage.run(`weir config set topic ${topic} weir.table=${mode} weir.table.interval.ms=5000`);

export const RECORD_ROWS: readonly Row[] = [
  { name: "weir produce, 10,000 keys: partitions", size: 100, prepare: (stage, partitions) => prepareOrders(stage, "keys", partitions) },
  { name: "weir produce: records", size: 40_000, prepare: (stage, count) => prepareOrders(stage, "piped", 6, count) },
  {
    name: "kcat -P: records",
    size: 40_000,
    async prepare(stage, count) {
      const file = await writeOrders(stage, count);
      await stage.createTopic("kcat", 6);
      return () => stage.run(`cat ${file} | kcat -P -t kcat -K : -X enable.idempotence=true`);
    },
  },
  { name: "weir produce with Avro: records", size: 10_000, prepare: (stage, count) => prepareOrders(stage, "piped-avro", 6, count) },
  reading("weir consume", "json", 40_000, "weir consume json --from beginning --until-end"),
  reading("kcat -C", "json", 40_000, "kcat -C -t json -e -q"),
  reading("weir consume --format json", "json", 40_000, "weir consume json --from beginning --until-end --format json"),
  reading("kcat -J", "json", 40_000, "kcat -C -t json -e -q -J"),
  reading("weir consume --decode of Avro", "avro", 10_000, "weir consume avro --from beginning --until-end --decode"),
  reading("weir consume --filter of JSON", "json", 40_000, `weir consume json --from beginning --until-end --field id=7`, true),
  reading("weir consume --filter of Avro", "avro", 10_000, `weir consume avro --from beginning --until-end --field id=7`, true),
  searching("JSON", "json", 40_000),
  searching("Avro", "avro", 10_000),
  {
    name: "HTTP export: records",
    size: 40_000,
    async prepare(stage, count) {
      await fillOnce(stage, "json", 6, count);
      const line = `curl -sf http://127.0.0.1:${stage.brokers[0]!.httpPort}/api/v1/topics/json/export | wc -l`;
      return async () => expectCount("lines", await stage.run(line), count);
    },
  },
  {
    name: "weir consume --share-group: records",
    size: 4_000,
    async prepare(stage, count) {
      await fillOnce(stage, "queue", 6, count);
      await stage.run("weir config set group workers share.auto.offset.reset=earliest");
      const line = `weir consume queue --share-group workers --max-messages ${count} | wc -l`;
      return async () => expectCount("lines", await stage.run(line), count);
    },
  },
  postingKeys("HTTP request", "posted", (stage, topic) =>
    stage.ask(`/api/v1/topics/${topic}/records`, keyedRecords.map((each) => JSON.stringify(each)).join("\n"), "application/x-ndjson"),
  ),
  postingKeys("REST Proxy request", "proxied", (stage, topic) => stage.ask(`/topics/${topic}`, { records: keyedRecords }, PROXY_TYPE)),
  postingSingly("HTTP", "events", (stage, topic) => stage.ask(`/api/v1/topics/${topic}/records`, makeOrder(1))),
  postingSingly("REST Proxy with Avro", "typed-events", (stage, topic) => {
    const body = { value_schema: JSON.stringify(SCHEMA), records: [{ value: makeOrder(1) }] };
    return stage.ask(`/topics/${topic}`, body, "application/vnd.kafka.avro.v2+json");
  }),
  {
    name: "append table with columns from JSON: records",
    size: 40_000,
    async prepare(stage, count) {
      await fillOnce(stage, "json", 6, count);
      const types = Object.entries(FIELDS).map(([name, type]) => [name, { type: JSON_TYPES[type] ?? type }]);
      const schema = JSON.stringify({ type: "object", properties: Object.fromEntries(types) });
      await stage.ask("/registry/subjects/json-value/versions", { schemaType: "JSON", schema });
      return () => enableTable(stage, "json", "append").then(() => awaitTable(stage, "json", count));
    },
  },
  {
    name: "append table: partitions",
    size: 100,
    async prepare(stage, partitions) {
      await fillOnce(stage, "appended", partitions);
      return () => enableTable(stage, "appended", "append").then(() => awaitTable(stage, "appended", KEYS));
    },
  },
  {
    name: "upsert table, a round that replaces half of the keys: partitions",
    size: 100,
    async prepare(stage, partitions) {
      await fillOnce(stage, "upserted", partitions);
      await enableTable(stage, "upserted", "upsert");
      await awaitTable(stage, "upserted", KEYS);
      const file = stage.writeLines("changes", KEYS, (at) => `k${KEYS / 2 + at}:changed`);
      return () => stage.run(`weir produce upserted --key-separator : < ${file}`).then(() => awaitTable(stage, "upserted", 1.5 * KEYS));
    },
  },
];

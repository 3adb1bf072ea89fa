/** Writes and changes that would go wrong without a word, by the commands and over HTTP. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { crc32 } from "node:zlib";
import { HttpRecords, valuesOf } from "../../support/http-records.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { createTopicRaw } from "../../support/raw-client.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { TerminalRun } from "../../support/terminal.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../support/weir-process.ts";
import { commitOffset } from "../support/commit-offset.ts";

const check = (name: string, body: () => Promise<void>) => testIf(hasWeir, weirMissing, test.concurrent)(name, body, 300_000);
const cleanup = new AsyncDisposableStack();
let weir: WeirProcess;
let http: HttpRecords;

beforeAll(async () => {
  if (!hasWeir) return;
  const folder = cleanup.use(new TemporaryFolder("write-warnings")).path;
  weir = cleanup.use(await WeirProcess.start({ folder, settings: { "offsets.topic.num.partitions": "1" } }));
  http = new HttpRecords(weir);
}, 300_000);
afterAll(() => cleanup.disposeAsync());

const toCommand = (words: readonly string[]) => [weirExecutable, ...words, "--bootstrap-server", weir.bootstrap];
const toLines = (records: readonly unknown[]) => records.map((record) => JSON.stringify(record)).join("\n");
const warning = (words: string) => ({ exitCode: 0, stderr: expect.stringContaining(words) });

async function run(words: string | readonly string[], input = "") {
  const command = toCommand(typeof words === "string" ? words.split(" ") : words);
  const child = Bun.spawn(command, { stdin: Buffer.from(input), stderr: "pipe" });
  const [stdout, stderr, exitCode] = await Promise.all([child.stdout.text(), child.stderr.text(), child.exited]);
  return { stdout, stderr, exitCode };
}

async function create(topic: string, partitions = 1): Promise<void> {
  using connection = await KafkaConnection.open(weir.kafkaPort);
  await createTopicRaw(connection, topic, { partitions });
}

/** As librdkafka places them. */
const byCrc = (count: number) =>
  Array.from({ length: 60 }, (_, index) => `user-${index}`).map((key) => ({ key, value: "old", partition: crc32(key) % count }));

check("tombstones and updates reach the keys that librdkafka has placed", async () => {
  await create("profiles", 6);
  await http.postLines("profiles", byCrc(6));
  for (const key of ["user-2", "user-3", "user-4"])
    expect((await http.post("profiles", "", `key=${key}&tombstone=true`)).warnings).toBeUndefined();
  expect(await run("produce profiles --key-separator :", "user-5:new\nuser-6:new\nuser-7:new")).toMatchObject({ exitCode: 0, stderr: "" });
  const listStrays = async () => (await http.read("profiles")).records.filter(({ key, partition }) => crc32(key!.data) % 6 !== partition);
  expect(await listStrays()).toEqual([]);
  await run("produce profiles --tombstone --partitioner murmur2", "user-5");
  await http.post("profiles", "x", "key=user-2&partitioner=murmur2");
  expect(await listStrays()).toHaveLength(2);
  expect(await run("produce profiles --tombstone", "user-8")).toMatchObject(warning("may miss its key"));
  expect(await listStrays()).toHaveLength(2);
});

check("an import warns of split keys, of the retention and of seconds", async () => {
  await create("restored", 4);
  const records = byCrc(3).map((record) => ({ ...record, timestamp: Math.floor(Date.now() / 1000) }));
  const { warnings } = await http.postLines("restored", records, "dryRun=true");
  expect(warnings?.map(({ code }) => code)).toEqual(["keys-split", "timestamp-unit", "beyond-retention"]);
  const { exitCode, stderr } = await run("produce restored --format json", toLines(records));
  expect([exitCode, stderr.split("\n").length]).toEqual([0, 4]);
  expect(stderr).toMatch(/looks like seconds.*\n.*older than 7 days.*\n.*fit 3 partitions/);
  await create("renewed", 4);
  expect(await run("produce renewed --format json --no-keep-partitions --no-keep-timestamps", toLines(records))).toMatchObject({
    stderr: "",
  });
  // Placed by hand. The first read of a file has only partition 0.
  const byHand = [0, 0, 0, 3].map((partition, index) => ({ key: `k${index}`, value: "v".repeat(300_000), partition }));
  expect(await run("produce renewed --format json", toLines(byHand))).toMatchObject({ exitCode: 0, stderr: "" });
});

check("indented JSON gets a warning, and can be written as one record or one for each item", async () => {
  await Promise.all([create("torn"), create("documents")]);
  const document = `${JSON.stringify({ id: 1, customer: { city: "Basel" } }, null, 2)}\n`;
  expect(await run("produce torn", document)).toMatchObject(warning("--split none"));
  expect(await run("produce documents --split none", document)).toMatchObject({ exitCode: 0, stderr: "" });
  await run("produce documents --split array", '\uFEFF[\n {"id": 9007199254740993},\n "a,]"\n]\n');
  await run("produce documents --split array --format json", '[{"key": "k",\n "value": "v"}]');
  expect(await run("produce documents --split array", "[1, {2]")).toMatchObject({ exitCode: 2, stderr: expect.stringContaining("item 2") });
  expect(valuesOf(await http.read("documents"))).toEqual([document, '{"id": 9007199254740993}', '"a,]"', "v"]);
});

check("a body of the REST Proxy is refused, and one that only looks so gets a warning", async () => {
  await create("events");
  const post = (type: string) => http.post("events", '{"records":[{"value":1},{"value":2}]}', "", { "content-type": type });
  expect(await post("application/vnd.kafka.json.v2+json")).toMatchObject({ status: 415, code: "unsupported-content-type" });
  expect((await http.read("events")).records).toEqual([]);
  expect(await post("application/json")).toMatchObject({ status: 200, warnings: [{ code: "several-records" }] });
});

check("a person is asked before a change of settings deletes records, and a script is not", async () => {
  await create("kept");
  await http.postLines("kept", [{ value: "v", timestamp: Date.now() - 3_600_000 }]);
  const answer = async (keys: string) => {
    await using terminal = new TerminalRun(toCommand("config set topic kept retention.ms=30".split(" ")));
    await terminal.waitFor(/is in milliseconds.*would delete about.*\[y\/N\]/s);
    terminal.type(keys);
    return (await terminal.end()).exitCode;
  };
  expect(await answer("\n")).toBe(2);
  expect((await run("config describe topic kept")).stdout).not.toContain("retention.ms");
  expect(await run("config set topic kept retention.ms=10min")).toMatchObject(warning("will delete about 1 of"));
  await http.postLines("kept", [{ value: "v", timestamp: Date.now() - 1000 }]);
  await using accepted = new TerminalRun(toCommand("config set topic kept cleanup.policy=compact,delete --accept-data-loss".split(" ")));
  expect((await accepted.end()).exitCode).toBe(0);
  expect(await answer("y\n")).toBe(0);
  expect((await run("config describe topic kept")).stdout).toMatch(/retention.ms +30 /);
});

check("no command prints the control characters of a name", async () => {
  await create("named");
  const name = "g\x1b[2J\x9b\r\nforged";
  await commitOffset(weir.kafkaPort, name, "named", 0n);
  const group = (verb: string, ...more: string[]) => ["group", verb, name, ...more];
  const commands = [
    group("reset", "--topic", "named", "--to", "beginning"),
    ["config", "set", "group", name, "consumer.session.timeout.ms=50000"],
    ["group", "list"],
    ["group", "list", "--output", "json"],
    group("describe"),
    ["topic", "fork", "named", "named-fork", "--with-group", name],
    group("delete"),
    group("delete"),
  ];
  for (const words of commands) {
    const { stdout, stderr } = await run(words);
    expect([words, stdout + stderr]).toEqual([words, expect.stringContaining("forged")]);
    expect([words, stdout + stderr]).toEqual([words, expect.not.stringMatching(/[^\P{Cc}\n]|^forged/mu)]);
  }
});

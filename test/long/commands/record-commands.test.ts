/** `weir produce` and `weir consume` as a user types them, beside KafkaJS. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { Kafka, logLevel, Partitioners } from "kafkajs";
import { TemporaryFolder } from "../../support/temporary.ts";
import { TerminalRun } from "../../support/terminal.ts";
import { runTool, testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../support/weir-process.ts";

const folder = new TemporaryFolder("record-commands");
const check = (name: string, body: () => Promise<void>) => testIf(hasWeir, weirMissing, test.concurrent)(name, body, 300_000);
let weir: WeirProcess;

beforeAll(async () => {
  const settings = { "offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1" };
  if (hasWeir) weir = await WeirProcess.start({ folder: folder.path, settings });
}, 300_000);
afterAll(async () => {
  if (hasWeir) await weir.kill();
  folder[Symbol.dispose]();
});

const toCommand = (script: string) => [
  ...["bash", "-eo", "pipefail", "-c"],
  `weir() { "${weirExecutable}" "$@" --bootstrap-server ${weir.bootstrap}; }; ${script}`,
];
const shell = (script: string) => runTool(toCommand(script), { cwd: folder.path });
const ending = (exitCode: number, words: string) => ({ exitCode, stderr: expect.stringContaining(words) });

async function succeed(script: string): Promise<string> {
  const result = await shell(script);
  expect(result).toMatchObject({ exitCode: 0, stderr: "" });
  return result.stdout;
}

async function onTerminal(script: string, typed = ""): Promise<string> {
  await using run = new TerminalRun(toCommand(script));
  run.type(typed);
  expect((await run.end()).exitCode).toBe(0);
  return run.text;
}

check("headers and tombstones are written by Weir's options and by Kafka's properties", async () => {
  const kafkas = "--property parse.key=true --property parse.headers=true --property null.marker=NULL";
  await succeed(
    String.raw`printf 'a:1,a:NULL\tk\tNULL\n' | weir produce --topic heads ${kafkas} --header s=x=y; echo gone | weir produce heads --tombstone`,
  );
  const lines = (await succeed("weir consume heads --last 9 --format json")).trim().split("\n");
  expect(lines.map((line) => JSON.parse(line))).toMatchObject([
    {
      key: "k",
      value: null,
      headers: [
        { key: "s", value: "x=y" },
        { key: "a", value: "1" },
        { key: "a", value: null },
      ],
    },
    { key: "gone", value: null, headers: [] },
  ]);
});

check("--last counts records and not markers, and read_committed hides aborted records and names an open transaction", async () => {
  await succeed("weir topic create paid --partitions 2");
  const kafka = new Kafka({ brokers: [weir.bootstrap], logLevel: logLevel.NOTHING, retry: { initialRetryTime: 20, retries: 10 } });
  const producer = kafka.producer({ transactionalId: "paid", createPartitioner: Partitioners.DefaultPartitioner });
  await producer.connect();
  let timeMs = Date.now();
  const send = async (partition: number, value: string) => {
    const transaction = await producer.transaction();
    await transaction.send({ topic: "paid", messages: [{ partition, value, timestamp: `${timeMs++}` }] });
    return transaction;
  };
  for (const [partition, value] of [
    [0, "a"],
    [1, "b"],
    [0, "c"],
    [1, "d"],
  ] as const)
    await (await send(partition, value)).commit();
  await (await send(0, "aborted")).abort();
  await send(1, "open");
  await producer.disconnect();
  expect(await succeed("weir consume paid --last 3 --isolation read_uncommitted")).toBe("d\naborted\nopen\n");
  expect(await shell("weir consume paid --last 3")).toMatchObject({
    ...ending(0, "open transaction are left out: partition 1 from offset 4"),
    stdout: "b\nc\nd\n",
  });
  expect(await shell("weir consume --topic paid --from-beginning --isolation-level read_committed --timeout-ms 2s | sort")).toMatchObject({
    ...ending(0, "wait behind an open transaction: partition 1 from offset 4"),
    stdout: "a\nb\nc\nd\n",
  });
});

check("times ago, filters and decoders choose and show records", async () => {
  const records = [3, 2, 1].map((hours) => ({
    keyBase64: Buffer.of(0, 0, 0, hours).toString("base64"),
    value: `{"hours":${hours},"name":"${hours === 2 ? "M\\u00fcller" : "Meier"}"}`,
    headers: [{ key: "n", valueBase64: "AAc=" }],
    timestamp: Date.now() - hours * 3_600_000,
  }));
  await Bun.write(`${folder.path}/aged.ndjson`, records.map((record) => JSON.stringify(record)).join("\n"));
  await succeed("weir produce aged --format json <aged.ndjson");
  for (const choice of [
    "--from -150min --to -1h30m",
    "--last 1 --filter müller",
    "--to end --key 2",
    "--to 3 --field hours=2 --header n=7",
  ])
    expect(await succeed(`weir consume aged ${choice} --format key-value --key-decoder int32`)).toBe(`2\t${records[1]!.value}\n`);
  expect(await succeed("weir consume aged --last 1 --format csv --key-decoder auto --header-decoder n=int16")).toMatch(
    /^\uFEFFpartition,.*\r\n0,2,[^,]+,1,.*""value"":""7"".*\r\n$/,
  );
});

check("a file is checked before any of it is imported, from where the shell has left it", async () => {
  await succeed(`weir topic create narrow; printf '%s\\n' title '{"value":"a","timestamp":-1}' '{"value":"b","partition":1}' >wide`);
  const produce = (more: string) => `{ read title; weir produce narrow --format json ${more}; } <wide`;
  expect(await shell(produce(""))).toMatchObject(ending(2, "line 2: topic narrow has only the partition 0, not 1; no record was stored"));
  expect(await succeed(`${produce("--no-keep-partitions --no-keep-timestamps")}; weir consume narrow --from -1h --until-end`)).toBe(
    "a\nb\n",
  );
  expect(await shell("weir produce narrow --format json </dev/null")).toMatchObject(ending(0, "no records"));
  expect(await shell("weir consume narrow --last 1 --format json | weir produce plain")).toMatchObject(ending(2, "add --format json"));
});

check("a topic's schema is used for typed and piped lines, and bytes with a schema id stay as they are", async () => {
  await succeed(`echo '{"type":"record","name":"R","fields":[{"name":"id","type":"int"}]}' >r.avsc
    for topic in free strict; do weir schema register $topic-value r.avsc; done
    weir topic create strict --config confluent.value.schema.validation=true`);
  await succeed(
    `echo '{"id":1}' | weir produce free; echo '{"id":2}' | weir produce free --no-schema; echo '{"id":3}' | weir produce free --schema`,
  );
  await onTerminal("weir produce free", '{"id":4}\n\x04');
  expect(await succeed("weir consume free --last 4")).toBe('\0\0\0\0\x01\x02\n{"id":2}\n\0\0\0\0\x01\x06\n\0\0\0\0\x01\x08\n');
  await succeed(String.raw`printf '{"id":6}\n\0\0\0\0\1\16\n' | weir produce strict`);
  expect(await succeed("weir consume strict --last 2 --decode")).toBe('{"id":6}\n{"id":7}\n');
  expect(await succeed("weir consume strict --last 2 --field id=6")).toBe("\0\0\0\0\x01\x0c\n");
});

check("a terminal gets no control character of a record, and sees the offsets of groups decoded", async () => {
  await succeed(String.raw`printf '\033]0;k\a:a\rb\xc2\x9b\n\x9b:\xff\n' | weir produce harm --key-separator :`);
  expect(await onTerminal("weir consume harm --last 2 --format key-value 2>/dev/null")).toBe(
    "\\x1b]0;k\\x07\ta\\x0db\\x9b\r\n\\x9b\t\\xff\r\n",
  );
  const body = JSON.stringify({ offsets: [{ topic: "harm", partition: 0, offset: "1" }] });
  const headers = { "content-type": "application/json" };
  await fetch(`http://${weir.host}:${weir.httpPort}/api/v1/groups/readers/offsets`, { method: "PUT", headers, body });
  expect(await onTerminal("weir consume __consumer_offsets --last 1 --field group=readers")).toMatch(/"topic":"harm".*\t.*"offset":1/);
});

check("an option that would be ignored is refused", async () => {
  for (const words of [
    "consume t --key-decoder int32",
    "consume t --header-decoder hex",
    "consume t --to 5 --follow",
    "consume t --share-group g --key k",
    "produce t --no-keep-timestamps",
    "produce t --headers-separator ';'",
    "produce t --format json --key-separator :",
    "produce t --no-schema --value-schema s",
  ])
    expect(await shell(`weir ${words}`), words).toMatchObject(ending(2, "(usage)"));
});

check("a filter is not misled by --until-end, a decoder or binary keys, and one that is probably mistyped gets a warning", async () => {
  await succeed(`echo '{"keyBase64":"AAAAAAAAACo=","value":{"a":1}}' | weir produce sought --format json`);
  expect(await succeed("weir consume sought --until-end --key 42 --field a=1 --filter 7b22 --value-decoder hex")).toBe("7b2261223a317d\n");
  expect(await succeed("weir consume sought --last 1 --format csv")).toContain(",42,");
  expect(await shell("weir consume sought --to end --header a:1")).toMatchObject(ending(0, "write NAME=VALUE"));
  expect(await shell("weir produce sought --header a=1,b=2 </dev/null")).toMatchObject(ending(0, "repeat --header"));
});

check("records that each fit a small max.message.bytes are written, and the line that does not is named", async () => {
  await succeed("weir topic create tight --config max.message.bytes=1KiB; { seq 1000; printf '%2000s\\nlater\\n' x; } >tight");
  expect(await shell("weir produce tight <tight")).toMatchObject(ending(1, "line 1001: "));
  await succeed("weir consume tight --to end | cmp - <(seq 1000)");
});

check("a tombstone that may miss the partition of its key is refused", async () => {
  await succeed("weir topic create keyed --partitions 2; seq 20 | sed 's/$/:v/' | weir produce keyed --key-separator :");
  await succeed("echo 1 | weir produce keyed --tombstone; weir topic add-partitions keyed --total 3");
  expect(await shell("echo 2 | weir produce keyed --tombstone")).toMatchObject(ending(2, "--partitioner"));
  await succeed("echo 2 | weir produce keyed --tombstone --partitioner murmur2; echo 2:w | weir produce keyed --key-separator :");
});

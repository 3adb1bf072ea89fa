// Watches: src/console/api/records src/console/pages/messages src/client/records src/base/text/json-pieces.ts
/** Records that KafkaJS has written go through files, by the console and by the commands. kcat compares them. */
import { afterAll, beforeAll, expect } from "bun:test";
import { join } from "node:path";
import { Kafka, logLevel, Partitioners } from "kafkajs";
import type { Browser } from "playwright-core";
import { browserMissing, canBrowse, launchBrowser, Tab } from "../../support/browser.ts";
import { LocalBrokers } from "../../support/local-brokers.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { hasTool, mustRunTool, testIf } from "../../support/tools.ts";
import { weirExecutable } from "../../support/weir-process.ts";

const RECORDS = 100_000;
const PARTITIONS = [0, 1, 2];
const canRun = canBrowse && hasTool("kcat");
const check = (name: string, body: () => Promise<void>) =>
  testIf(canRun, canBrowse ? "needs the Debian package kcat" : browserMissing)(name, body, 500_000);
const cleanup = new AsyncDisposableStack();
let cluster: LocalBrokers;
let browser: Browser;
let folder: string;

beforeAll(async () => {
  if (!canRun) return;
  folder = cleanup.use(new TemporaryFolder("export")).path;
  cluster = cleanup.use(await LocalBrokers.start([1, 2, 3]));
  browser = cleanup.use(await launchBrowser());
}, 300_000);
afterAll(() => cleanup.disposeAsync());

const shell = (script: string) =>
  mustRunTool(["bash", "-eo", "pipefail", "-c", `weir() { "$WEIR" "$@" --bootstrap-server $BROKER; }; ${script}`], {
    cwd: folder,
    environment: { WEIR: weirExecutable, BROKER: cluster.get(1).bootstrap },
  });

const createTopic = async (name: string, partitions: number, settings = {}) =>
  expect((await cluster.post(1, "/topics", { name, partitions, settings })).ok).toBe(true);

/** The sizes tell null from empty. */
async function readWithKcat(topic: string): Promise<Buffer> {
  const read = `kcat -b $BROKER -Cqe -X fetch.wait.max.ms=20 -t ${topic} -f '%p %o %T %K %k %S %s %h\\n'`;
  await shell(`(${PARTITIONS.map((partition) => `${read} -p ${partition}`).join("; ")}) >${topic}.kcat`);
  return Buffer.from(await Bun.file(join(folder, `${topic}.kcat`)).arrayBuffer());
}

function makeMessage(index: number) {
  const noise = Buffer.from(Bun.SHA1.hash(`${index}`) as Uint8Array);
  const values = [null, noise, `\uFEFFMüller ${index}`, "", `{"id": 9007199254740993, "n": ${index}.0}\r\n`, "null", "\0\x1b"];
  return {
    partition: index % PARTITIONS.length,
    timestamp: `${1_700_000_000_000 + ((index * 7919) % RECORDS)}`,
    key: index % 101 === 0 ? null : noise.subarray(0, index % 17),
    value: values[index % values.length]!,
    // kcat ends the value of a header at a zero.
    headers: { trace: [Buffer.from(noise.subarray(16).map((byte) => byte || 1)), `${index}`, ""] },
  };
}

async function exportFile(tab: Tab, format: string) {
  const { page } = tab;
  await tab.clickInMenu("More", "Export");
  await page.getByLabel("Format").selectOption(format);
  const click = page.getByRole("dialog").getByRole("button", { name: "Export" }).click();
  return (await Promise.all([page.waitForEvent("download"), click]))[0];
}

async function importFile(tab: Tab, topic: string, name: string): Promise<void> {
  const { page } = tab;
  await page.goto(`/topics/${topic}/messages`);
  await tab.clickInMenu("More", "Import");
  await page.getByLabel("File", { exact: true }).setInputFiles(join(folder, name));
  await page.getByRole("dialog").getByRole("button", { name: "Import" }).click();
}

check("100,000 records with binary keys, repeated headers and tombstones are equal byte for byte after export and import", async () => {
  for (const name of ["source", "by-command", "by-console"]) await createTopic(name, PARTITIONS.length, { "retention.ms": "-1" });
  const kafka = new Kafka({ brokers: [cluster.get(1).bootstrap], logLevel: logLevel.NOTHING });
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner, idempotent: true });
  await producer.connect();
  for (let first = 0; first < RECORDS; first += 5000)
    await producer.send({ topic: "source", messages: Array.from({ length: 5000 }, (_, at) => makeMessage(first + at)) });
  await producer.disconnect();
  await shell(String.raw`echo odd | kcat -b $BROKER -P -t source -p 0 -H null -H $'\xff\xfe=name is not UTF-8'`);

  // The first piece has only partition 0, so the check refuses it as "keys-split" until the later pieces refute that.
  await using tab = await Tab.open(browser, cluster.originOf(2), { expectedStatuses: [400] });
  const { page } = tab;
  await page.goto("/topics/source/messages");
  await Promise.all([
    exportFile(tab, "Lines of JSON").then((download) => download.saveAs(join(folder, "console.ndjson"))),
    shell("weir consume source --from beginning --until-end --format json >command.ndjson"),
  ]);
  await shell("cmp <(LC_ALL=C sort console.ndjson) <(LC_ALL=C sort command.ndjson)");
  await importFile(tab, "by-console", "command.ndjson");
  await Promise.all([
    shell("weir produce by-command --format json <console.ndjson"),
    page.getByText("Imported 100,001 records").waitFor({ timeout: 240_000 }),
  ]);

  const [source, ...copies] = await Promise.all(["source", "by-command", "by-console"].map(readWithKcat));
  expect(source!.toString("latin1").match(/\d,trace=\n/g)).toHaveLength(RECORDS);
  expect(source!.includes(Buffer.from("odd null=NULL,\xff\xfe=name", "latin1"))).toBe(true);
  expect(copies.map((copy) => copy.equals(source!))).toEqual([true, true]);
});

check("an import refuses a bad line and a missing partition, and stores nothing if the topic would reject a record", async () => {
  await createTopic("small", 1, { "max.message.bytes": "1000" });
  const lines = ["a", "b", "c".repeat(2000), "d"].map((value, partition) => JSON.stringify({ partition, value }));
  await Bun.write(join(folder, "bad.ndjson"), `${lines[0]}\n\n{"vaule":1}\n`);
  await Bun.write(join(folder, "saved.ndjson"), Buffer.from(`\uFEFF${lines.join("\r\n")}\r\n\r\n`, "utf16le"));
  await using tab = await Tab.open(browser, cluster.originOf(1), { width: 390, expectedStatuses: [400, 404, 413] });
  const { page } = tab;
  await importFile(tab, "small", "bad.ndjson");
  await page.getByText('Line 3: unknown field "vaule"').waitFor();
  await importFile(tab, "small", "saved.ndjson");
  await page.getByText("Line 2: topic small has only the partition 0, not 1").waitFor();
  await page.getByText("Nothing was stored").waitFor();
  await page.getByLabel("Keep the partitions").uncheck();
  await page.getByRole("dialog").getByRole("button", { name: "Import" }).click();
  await page.getByText(/Line 3: the record takes \d+ bytes/).waitFor();
  await page.getByText("Nothing was stored").waitFor();
  expect([await tab.findAxeViolations(), await tab.overflows()]).toEqual([[], false]);
  await tab.screenshot("import-narrow");
  await shell("weir config set topic small max.message.bytes=10000");
  await page.getByRole("dialog").getByRole("button", { name: "Import" }).click();
  await page.getByText("Imported 4 records").waitFor();
  expect(await shell("weir consume small --from beginning --until-end | cut -c1")).toBe("a\nb\nc\nd\n");
});

check("an export has the range or the search of the page, and one that breaks off fails", async () => {
  await createTopic("some", 1);
  await shell("seq 6000 | sed 's/^/=/' | weir produce some");
  await using tab = await Tab.open(browser, cluster.originOf(3));
  const { page } = tab;
  await page.goto("/topics/some/messages?view=offset&offset=100&filter=99");
  const rows = (await Bun.file(await (await exportFile(tab, "CSV")).path()).text()).split("\r\n").slice(1, -1);
  const matches = Array.from({ length: 5900 }, (_, at) => `'=${at + 101}`).filter((value) => value.includes("99"));
  expect(rows.map((row) => row.split(",")[4])).toEqual(matches);
  const url = `${cluster.originOf(3)}/api/v1/topics/some/export`;
  expect((await (await fetch(`${url}?offset=2&endOffset=4`)).text()).match(/=\d+/g)).toEqual(["=3", "=4"]);

  // The console does not read a record with so many headers. It comes after the first page, so the response has begun by then.
  await shell("seq 6000 | weir produce some");
  await Bun.write(join(folder, "wide.ndjson"), JSON.stringify({ value: "wide", headers: Array(10_001).fill({ key: "h" }) }));
  await shell("weir produce some --format json <wide.ndjson");
  await page.goto("/topics/some/messages?view=offset");
  expect(await (await exportFile(tab, "Lines of JSON")).failure()).not.toBeNull();
  expect(await shell(`if curl -s ${url} >cut.ndjson; then echo complete; fi; tail -1 cut.ndjson`)).toStartWith('{"exportFailed":');
  await expect(shell("weir produce some --format json <cut.ndjson")).rejects.toThrow(/broke off.*no record was stored/);
});

check("the lines of kcat -J are imported byte for byte, by the command and by the console", async () => {
  for (const name of ["for-kcat", "kcat-command", "kcat-console"]) await createTopic(name, PARTITIONS.length, { "retention.ms": "-1" });
  await createTopic("appended", 1, { "message.timestamp.type": "LogAppendTime" });
  await Bun.write(join(folder, "bytes"), Buffer.concat([Uint8Array.from({ length: 256 }, (_, byte) => byte), Buffer.from("\\u00e9 é")]));
  await shell(String.raw`put() { kcat -b $BROKER -P -t for-kcat -p ${PARTITIONS.at(-1)} "$@"; }
    put -k $'\xff' -H a=1 -H a=é -H null -H empty= -H $'binary=\x80\x01' bytes
    printf 'deleted:\n' | put -K: -Z; printf ':\n' | put -K:; printf 'Müller "x"\n' | put -H a=é
    kcat -b $BROKER -CqeJ -t for-kcat >kcat.json; weir produce kcat-command --format json <kcat.json
    echo v | kcat -b $BROKER -P -t appended; kcat -b $BROKER -CqeJ -t appended | tee appended.json | weir produce appended --format json`);
  expect(await Bun.file(join(folder, "appended.json")).text()).toContain('"tstype":"logappend"');
  await using tab = await Tab.open(browser, cluster.originOf(1));
  await importFile(tab, "kcat-console", "kcat.json");
  await tab.page.getByText("Imported 4 records").waitFor();
  const source = await readWithKcat("for-kcat");
  expect(source.toString()).toContain("deleted -1 ");
  for (const topic of ["kcat-command", "kcat-console"]) expect(await readWithKcat(topic)).toEqual(source);
});

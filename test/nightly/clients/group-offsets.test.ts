/** The commands that change a group's offsets, and `weir consume --group`. KafkaJS commits, reads and continues the same groups. */
// Watches: src/client/admin/groups src/cli/remote/groups src/cli/remote/records/consume-command.ts
// src/cli/remote/records/consume-subcommand.ts
import { afterAll, beforeAll, expect } from "bun:test";
import { type Admin, Kafka, logLevel } from "kafkajs";
import { commitRaw, fillTopic, joinConsumerGroup } from "../../support/group-scenes.ts";
import type { KafkaConnection } from "../../support/kafka-connection.ts";
import { LineProgram } from "../../support/line-program.ts";
import { askUntil } from "../../support/local-brokers.ts";
import { connectTo } from "../../support/queues.ts";
import { deleteRecordsRaw, produceValues } from "../../support/raw-client.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { runTool, testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../support/weir-process.ts";

const check = (name: string, body: () => Promise<void>) => testIf(hasWeir, weirMissing)(name, body, 120_000);
const folder = new TemporaryFolder("group-offsets");
const settings = { "group.initial.rebalance.delay.ms": "0", "offsets.topic.num.partitions": "2" };
let weir: WeirProcess;
let connection: KafkaConnection;
let kafka: Kafka;
let admin: Admin;

beforeAll(async () => {
  if (!hasWeir) return;
  weir = await WeirProcess.start({ folder: folder.path, settings });
  connection = await connectTo(weir.bootstrap);
  await fillTopic(connection, "orders", 2, 10);
  await fillTopic(connection, "clicks", 1, 10);
  await commitRaw(connection, "billing", "orders", [3n, 8n]);
  await commitRaw(connection, "billing", "clicks", [5n]);
  kafka = new Kafka({ brokers: [weir.bootstrap], logLevel: logLevel.NOTHING });
  admin = kafka.admin();
  await admin.connect();
}, 300_000);
afterAll(async () => {
  await admin?.disconnect();
  connection?.[Symbol.dispose]();
  await weir?.kill();
  folder[Symbol.dispose]();
});

const shell = (script: string) =>
  runTool(["bash", "-o", "pipefail", "-ec", `weir() { "$WEIR" "$@" --bootstrap-server ${weir.bootstrap}; }; ${script}`], {
    cwd: folder.path,
    environment: { WEIR: weirExecutable },
  });

async function succeed(script: string, warning?: string): Promise<string> {
  const result = await shell(script);
  expect(result).toMatchObject({ exitCode: 0, stderr: warning === undefined ? "" : expect.stringContaining(warning) });
  return result.stdout;
}

async function fail(script: string, exitCode: number, words: string): Promise<void> {
  expect(await shell(script)).toMatchObject({ exitCode, stdout: "", stderr: expect.stringContaining(words) });
}

/** As KafkaJS sees them: "orders-0=3". */
async function offsetsOf(groupId: string): Promise<string> {
  const topics = await admin.fetchOffsets({ groupId });
  const all = topics.flatMap(({ topic, partitions }) =>
    partitions.map(({ partition, offset, metadata }) => `${topic}-${partition}=${offset}${metadata ? `:${metadata}` : ""}`),
  );
  return all.sort().join(" ");
}

/** A member that has received its first record of clicks, and commits only when it is told to. */
async function joinAndRead(groupId: string) {
  const consumer = kafka.consumer({ groupId, maxWaitTimeInMs: 100 });
  const first = Promise.withResolvers<string>();
  await consumer.subscribe({ topic: "clicks" });
  await consumer.run({ autoCommit: false, eachMessage: async ({ message }) => first.resolve(message.offset) });
  return { consumer, offset: await first.promise, [Symbol.asyncDispose]: () => consumer.disconnect() };
}

check("a new group starts where it was created, and its offsets are copied with their metadata while it runs", async () => {
  expect(await succeed("weir group create audit --topic clicks --to 4 --dry-run")).toMatch(/nothing was changed\n.*\nclicks +0 +- +4\n$/);
  await fail("weir group describe audit", 1, "does not exist");
  await succeed("weir group create audit --topic clicks --to 4");
  await fail("weir group create audit --topic clicks --to 0", 1, "weir group reset");
  await using member = await joinAndRead("audit");
  expect(member.offset).toBe("4");
  await member.consumer.commitOffsets([{ topic: "clicks", partition: 0, offset: "6", metadata: "stream-time" }]);
  await succeed("weir group copy audit audit-v2", "group audit has members");
  expect(await offsetsOf("audit-v2")).toBe("clicks-0=6:stream-time");
  await fail("weir group copy billing audit --overwrite", 1, "it has a member");
  await fail("weir group delete-offsets audit --topic clicks --dry-run", 1, "its members read topic clicks");
  await fail("weir consume clicks --group audit --until-end", 1, "it has a member");
  await using next = await joinAndRead("audit-v2");
  expect(next.offset).toBe("6");
});

check("a copy replaces offsets only with --overwrite, and names what it leaves out", async () => {
  await commitRaw(connection, "target", "orders", [1n]);
  await succeed("weir group copy billing target --dry-run", "replaces other offsets of group target in orders:0");
  await fail("weir group copy billing target", 1, "--overwrite");
  expect(await offsetsOf("target")).toBe("orders-0=1");
  await succeed("weir group copy target partial", "has no offsets in orders:1");
  await fail("weir group copy target partial --topic orders --topic clicks", 1, "has no offsets in clicks:0");
  await succeed("weir group copy billing target --overwrite --topic orders", "replaces");
  expect(await offsetsOf("target")).toBe("orders-0=3 orders-1=8");
  await succeed("weir group copy billing target");
  expect(await offsetsOf("target")).toBe(await offsetsOf("billing"));
  await fail("weir group copy billing billing", 1, "it is the source");
  await fail("weir group copy billing ''", 1, "its id is empty");
  await fail("weir group copy billing target --type share", 1, "it is a classic group");
});

check("a shift stays within the log, and a running group loses the offsets of a topic that it does not read", async () => {
  await succeed("weir group copy billing moved");
  expect(await succeed("weir group reset moved --shift-by -4")).toContain("1 of 3 partitions lack that offset");
  await succeed("weir group reset moved --shift-by +99 --topic orders:1");
  await fail("weir group reset moved --shift-by 1h", 2, "--shift-by");
  await fail("weir group reset moved --shift-by 1 --to 0", 2, "either");
  await fail("weir group delete-offsets moved", 2, "--topic");
  expect(await succeed("weir group delete-offsets moved --topic orders --dry-run")).toMatch(/orders +1 +10 +-\n$/);
  expect(await offsetsOf("moved")).toBe("clicks-0=1 orders-0=0 orders-1=10");
  await using _member = await joinAndRead("moved");
  await succeed("weir group --delete-offsets --group moved --topic orders");
  expect(await offsetsOf("moved")).toBe("clicks-0=1");
  await fail("weir group delete-offsets moved --topic orders", 1, "has no offsets in orders:0-1");
});

check("a file of offsets changes no group unless every line and every group can be applied", async () => {
  const reset = (lines: string, args = "") => `printf '${lines}' | weir group reset --from-file - ${args}`;
  await succeed(reset("first,orders,0,1\\nbusy,clicks,0,2\\n", "--create"));
  await fail(reset("first,orders,0,4\\nbsuy,clicks,0,2\\n"), 1, 'line 2 of stdin: group "bsuy" does not exist');
  await fail(reset("first,orders,0,4\\nbusy,missing,0,2\\n"), 1, "line 2 of stdin: topic missing");
  await fail(reset("first,orders,0,4\\nbusy,clicks,0,99\\n"), 2, "line 2 of stdin: offset 99 is beyond the end");
  await using _member = await joinAndRead("busy");
  const both = "first,orders,0,4\\nbusy,clicks,0,3\\n";
  await fail(reset(both), 1, "line 2 of stdin: group busy was not reset, because it has a member");
  expect(JSON.parse(await succeed(reset(both, "first --dry-run --output json"), "left out 1 line of other groups"))).toMatchObject({
    group: "first",
    partitions: [{ topic: "orders", partition: 0, from: 1, to: 4 }],
    skippedLines: [2],
  });
  expect(await offsetsOf("first")).toBe("orders-0=1");
});

check("share groups are created, copied, shifted and lose a topic", async () => {
  const take = (group: string) => succeed(`weir consume clicks --share-group ${group} --max-messages 1`);
  await succeed("weir group create workers --type share --topic clicks --to 2; weir group reset workers --shift-by 1");
  expect(await succeed("weir group copy workers helpers", "only start offsets")).toContain("to share group helpers");
  await succeed("weir group copy billing queue --type share");
  expect(await Promise.all([take("helpers"), take("queue")])).toEqual(["record-3\n", "record-5\n"]);
  await fail("weir group delete-offsets queue --topic orders:0", 1, "whole topics");
  await succeed("weir group delete-offsets queue --topic orders");
  expect(JSON.parse(await succeed("weir group describe queue --output json")).partitions).toMatchObject([{ topic: "clicks" }]);
  await fail("weir consume clicks --group workers", 2, "--share-group");
});

check("consume commits the records that it has printed, and a client continues after them", async () => {
  const consume = "weir consume clicks --group export";
  expect(await succeed(`${consume} --from beginning --max-messages 2`)).toBe("record-0\nrecord-1\n");
  expect(await succeed(`${consume} --from beginning --to 4`, "--from has no effect")).toBe("record-2\nrecord-3\n");
  expect(await succeed(`${consume} --to 1`)).toBe("");
  await fail(`${consume} --until-end >/dev/full`, 1, "output-failed");
  await fail(`${consume} --until-end >&-`, 2, "stdout is closed");
  await fail(`${consume} --filter 7`, 2, "skip records");
  await fail(`${consume} --last 1`, 2, "skip records");
  await using member = await joinAndRead("export");
  expect(member.offset).toBe("4");
  const lines = await succeed(
    "for run in 1 2 3; do weir consume orders --group both --from 0 --max-messages 7 --until-end --format json; done",
    "no effect",
  );
  expect([lines.split("\n").length, new Set(lines.split("\n")).size, await offsetsOf("both")]).toEqual([21, 21, "orders-0=10 orders-1=10"]);
});

check("consume skips neither the records before its first run nor those of an added partition", async () => {
  await fillTopic(connection, "grown", 1, 2);
  expect(await succeed("weir consume grown --group nightly --until-end")).toBe("record-0\nrecord-1\n");
  await succeed("weir topic alter grown --partitions 2; echo added | weir produce grown --partition 1");
  expect(await succeed("weir consume grown --group nightly --max-messages 1 --timeout-ms 20s")).toBe("added\n");
});

check("consume commits nothing that a closed pipe has not taken, and passes transaction markers and deleted records", async () => {
  await succeed("seq 200000 | weir produce large");
  await succeed("weir consume large --group piped --from beginning --until-end | head -1");
  // A pipe holds 64 KiB, and its reader has taken at most as much.
  expect(Number((await offsetsOf("piped")).split("=")[1])).toBeLessThan(30_000);
  await deleteRecordsRaw(connection, "large", 199_999);
  const producer = kafka.producer({ transactionalId: "writer", maxInFlightRequests: 1 });
  await producer.connect();
  const transaction = await producer.transaction();
  await transaction.send({ topic: "large", messages: [{ value: "last" }] });
  await transaction.commit();
  await producer.disconnect();
  await askUntil(
    () => admin.fetchTopicOffsets("large"),
    ([partition]) => partition?.high === "200002",
  );
  expect(await succeed("weir consume large --group piped --until-end", "out of range")).toBe("200000\nlast\n");
  expect(await offsetsOf("piped")).toBe("large-0=200002");
});

check("consume ends at Ctrl-C with its last record committed, and fails when a member has joined", async () => {
  await fillTopic(connection, "live", 1, 3);
  const start = async () => {
    const lines: string[] = [];
    const words = ["consume", "live", "--group", "tail", "--from", "beginning", "--bootstrap-server", weir.bootstrap];
    const program = new LineProgram([weirExecutable, ...words], (line) => lines.push(line));
    await askUntil(
      async () => lines.length,
      (count) => count > 0,
    );
    return { lines, program, [Symbol.asyncDispose]: () => program.kill() };
  };
  await using first = await start();
  process.kill(first.program.pid, "SIGINT");
  expect([await first.program.exited, first.lines.length, await offsetsOf("tail")]).toEqual([0, 3, "live-0=3"]);
  await produceValues(connection, "live", 0, ["committed"]);
  await using second = await start();
  await askUntil(
    () => offsetsOf("tail"),
    (offsets) => offsets === "live-0=4",
  );
  await joinConsumerGroup(connection, "tail", ["live"]);
  await produceValues(connection, "live", 0, ["printed"]);
  expect([await second.program.exited, second.lines]).toEqual([1, ["committed", "printed"]]);
  expect(second.program.errors).toContain("printed and not committed");
});

check("a group that a link holds is neither changed nor read", async () => {
  using other = new TemporaryFolder("group-offsets-link");
  await using copy = await WeirProcess.start({ folder: other.path, settings });
  await commitRaw(connection, "held", "clicks", [2n]);
  await joinConsumerGroup(connection, "held", ["clicks"]);
  const here = (words: string) => `"$WEIR" ${words} --bootstrap-server ${copy.bootstrap}`;
  expect((await shell(here(`link create old --from ${weir.bootstrap} --topic clicks`))).exitCode).toBe(0);
  await askUntil(
    () => shell(here("group reset held --shift-by 1 --dry-run")),
    ({ exitCode }) => exitCode === 0,
  );
  for (const words of ["group reset held --shift-by 1", "group delete-offsets held --topic clicks", "consume clicks --group held"])
    await fail(here(words), 1, "a link holds it");
});

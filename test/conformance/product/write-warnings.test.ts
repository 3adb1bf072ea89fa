/** Writes and changes that would go wrong without a word, by the commands and over HTTP. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { HttpRecords } from "../../support/http-records.ts";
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

check("a person is asked before a change of settings deletes records, and a script is not", async () => {
  await create("kept");
  await http.postLines("kept", [{ value: "v", timestamp: Date.now() - 3_600_000 }]);
  const answer = async (keys: string) => {
    await using terminal = new TerminalRun(toCommand("config set topic kept retention.ms=30ms".split(" ")));
    await terminal.waitFor(/would delete about.*\[y\/N\]/s);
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

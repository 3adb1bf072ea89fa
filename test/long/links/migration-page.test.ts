/** docs/migration.md, from Apache Kafka to Weir. Only the addresses are replaced. Between its steps the test acts for the applications. */
import { expect } from "bun:test";
import { join } from "node:path";
import { Kafka, logLevel, Partitioners } from "kafkajs";
import { makeClient, readSettingsOf } from "../../../src/cli/remote/broker-session.ts";
import { commitOffsets } from "../../../src/client/admin/groups/committed-offsets.ts";
import { findBroken } from "../../conformance/docs/tour.ts";
import { hasKafkaTools, noKafkaTools } from "../../conformance/support/clients.ts";
import { startKafkaPeer } from "../../support/kafka-peer.ts";
import { readPage, readSection } from "../../support/manual.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool, runTool, testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../support/weir-process.ts";

const KAFKA_SETTINGS = { "offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1" };
const PATIENCE_MS = 60_000;

const weirAt = (address: string, line: string, stdin = "") =>
  mustRunTool([weirExecutable, ...line.split(" "), "--bootstrap-server", address], { stdin });
const connect = (address: string): Kafka =>
  new Kafka({ brokers: [address], logLevel: logLevel.NOTHING, retry: { retries: 30, maxRetryTime: 1000 } });
const numbered = (name: string, count: number): string => Array.from({ length: count }, (_, index) => `${name}-${index}\n`).join("");

/** An aborted record and a committed one. Each is followed by a marker. */
async function transact(address: string): Promise<void> {
  const producer = connect(address).producer({ transactionalId: "payer", createPartitioner: Partitioners.DefaultPartitioner });
  await producer.connect();
  for (const ending of ["abort", "commit"] as const) {
    const transaction = await producer.transaction();
    await transaction.send({ topic: "payments", messages: [{ value: ending }] });
    await transaction[ending]();
  }
  await producer.disconnect();
}

/** Kafka creates `__consumer_offsets` for this first request, which takes longer than a takeover on a busy machine. */
async function startGroup(bootstrapServer: string): Promise<void> {
  const client = makeClient(readSettingsOf({ bootstrapServer, commandProperty: ["retries=120"] }, "--command-config"));
  await client.retrying(() => commitOffsets(client, "billing", [{ topic: "orders", partition: 0, offset: 400n }], "no commit"));
  client.close();
}

/** Joins the group "billing", commits the offset of one partition, and leaves. */
async function commit(address: string, topic: string, offset: number): Promise<void> {
  const consumer = connect(address).consumer({ groupId: "billing", maxWaitTimeInMs: 100 });
  await consumer.connect();
  await consumer.subscribe({ topic });
  const joined = new Promise((resolve) => consumer.on(consumer.events.FETCH_START, resolve));
  await consumer.run({ autoCommit: false, eachBatch: async () => {} });
  await joined;
  await consumer.commitOffsets([{ topic, partition: 0, offset: String(offset) }]);
  await consumer.disconnect();
}

async function readCommitted(address: string): Promise<Record<string, number>> {
  const described: { partitions: { topic: string; committed: number }[] } = JSON.parse(
    await weirAt(address, "group describe billing --output json"),
  );
  return Object.fromEntries(described.partitions.map(({ topic, committed }) => [topic, committed]));
}

const readRecords = async (address: string, topic: string): Promise<readonly string[]> =>
  (await weirAt(address, `consume ${topic} --from beginning --until-end --isolation read_uncommitted --format json`))
    .trim()
    .split("\n")
    .sort();

/** Promotion is refused for 10 s after a write to Kafka. */
async function awaitPromotable(address: string): Promise<void> {
  for (const deadlineMs = Date.now() + PATIENCE_MS; ; await Bun.sleep(500)) {
    const { exitCode, stderr } = await runTool([
      weirExecutable,
      "link",
      "promote",
      "old",
      "--all",
      "--dry-run",
      "--bootstrap-server",
      address,
    ]);
    if (exitCode === 0) return;
    if (Date.now() > deadlineMs) throw new Error(stderr);
  }
}

testIf(hasWeir && hasKafkaTools, hasWeir ? noKafkaTools : weirMissing)(
  "the commands of the page move topics and a group from Kafka and back, and print what it says",
  async () => {
    using folder = new TemporaryFolder("migration-page");
    await using stack = new AsyncDisposableStack();
    const peer = await startKafkaPeer(join(folder.path, "kafka"), { ...KAFKA_SETTINGS, "group.initial.rebalance.delay.ms": "0" }, 512);
    stack.defer(async () => void (await peer.stop()));
    await using broker = await WeirProcess.start({ folder: folder.path, settings: { "group.initial.rebalance.delay.ms": "0" } });
    const [kafka, weir] = [`127.0.0.1:${peer.port}`, broker.bootstrap];

    // The commands for MirrorMaker run in nightly/applications/.
    const page = readPage("migration.md").replace(readSection("migration.md", "## MirrorMaker"), "");
    const blocks = [...page.matchAll(/^```sh\n(.*?)^```\n(?:\n```text\n(.*?)\n```)?/gms)];
    const type = async (words: string): Promise<string> => {
      const [[, script = "", promised] = []] = blocks.splice(blocks.findIndex(([, text]) => text!.includes(words)) >>> 0, 1);
      expect(script).toContain(words);
      const prelude = `weir() { "${weirExecutable}" "$@" --bootstrap-server ${weir}; }\n`;
      const { exitCode, stdout, stderr } = await runTool(["bash", "-ec", prelude + script.replaceAll("kafka-1:9092", kafka)], {
        timeoutMs: PATIENCE_MS,
      });
      expect(exitCode, `${script}${stdout}${stderr}${broker.logTail()}`).toBe(0);
      expect(findBroken(promised?.split("\n") ?? [], stdout), stdout).toEqual([]);
      return stdout;
    };

    await weirAt(kafka, "topic create orders --partitions 3 --config retention.ms=30d");
    await weirAt(kafka, "topic create payments --partitions 1");
    await Promise.all([weirAt(kafka, "produce orders --partition 0", numbered("old", 1000)), transact(kafka), startGroup(kafka)]);
    await type("--dry-run");
    await type("status old --wait");
    await type("verify old");

    await weirAt(weir, "produce orders --partition 1", numbered("forwarded", 10));
    await commit(weir, "orders", 700);
    await type("return old --group billing");
    expect(await readCommitted(kafka)).toEqual({ orders: 700 });

    await awaitPromotable(weir);
    await type("promote old --topic payments");
    await transact(weir);
    await type("promote old --all");
    await weirAt(weir, "produce orders --partition 2", numbered("new", 10));
    await commit(weir, "payments", 7);
    expect(await type("return old --all")).toContain("offsets have changed in 1 partition,");
    await weirAt(weir, "link return old --all");
    const orders = await readRecords(kafka, "orders");
    expect(orders).toHaveLength(1020);
    expect(orders).toEqual(await readRecords(weir, "orders"));
    // The first transactions take four offsets, and only one record of the later ones returns.
    expect(await readRecords(kafka, "payments")).toHaveLength(3);
    expect(await readCommitted(kafka)).toEqual({ orders: 700, payments: 5 });
    await weirAt(weir, "link verify old");

    await type("delete old");
    expect(blocks).toEqual([]);
  },
  300_000,
);

/** Dead letters and share state between two real brokers: each lies on the other one than the records, and survives its kill. */
import { expect } from "bun:test";
import { hasKafkaTools, noKafkaTools, runKafkaTool } from "../../conformance/support/clients.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { createTopicRaw, fetchAll, produceValues } from "../../support/raw-client.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool, testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../support/weir-process.ts";

const FORMATTER = "org.apache.kafka.tools.consumer.group.share.ShareGroupStateMessageFormatter";

async function waitUntil(isDone: () => Promise<boolean>): Promise<void> {
  const deadline = AbortSignal.timeout(25_000);
  while (!(await isDone())) {
    deadline.throwIfAborted();
    await Bun.sleep(20);
  }
}

testIf(hasWeir && hasKafkaTools, hasWeir ? noKafkaTools : weirMissing)(
  "rejected records reach a topic on another broker, and Kafka's formatter reads their state",
  async () => {
    using folder = new TemporaryFolder("dead-letters");
    const start = (id: number) => {
      const own = { "node.id": `${id}`, wal: `file:${folder.path}/wal-${id}?size=16MiB` };
      const shared = { "cluster.brokers": "many", "auto.leader.rebalance.enable": "false" };
      const topics = { "offsets.topic.num.partitions": "1", "share.coordinator.state.topic.num.partitions": "1" };
      return WeirProcess.start({ folder: folder.path, settings: { ...own, ...shared, ...topics } });
    };
    await using one = await start(1);
    await using two = await start(2);
    const weir = (...args: string[]) => mustRunTool([weirExecutable, ...args, "--bootstrap-server", one.bootstrap]);
    const move = (topic: string, to: number) => weir("cluster", "move", `${topic}:0`, "--to", `${to}`);
    const consume = (count: number, type: string) =>
      weir("consume", "jobs", "--share-group", "g", "--max-messages", `${count}`, "--acknowledge", type);
    using connection = await KafkaConnection.open(one.kafkaPort);
    await createTopicRaw(connection, "jobs");
    await weir("topic", "create", "dlq.jobs", "--config", "errors.deadletterqueue.group.enable=true", "--config", "compression.type=gzip");
    const settings = ["errors.deadletterqueue.topic.name=dlq.jobs", "errors.deadletterqueue.copy.record.enable=true"];
    await weir("config", "set", "group", "g", "share.auto.offset.reset=earliest", ...settings);
    await Promise.all([move("jobs", 1), move("dlq.jobs", 2)]);
    await produceValues(connection, "jobs", 0, ["a"]);
    expect(await consume(1, "accept")).toBe("a\n");
    await move("__share_group_state", 2);

    await produceValues(connection, "jobs", 0, ["b", "c", "d"]);
    expect(await consume(3, "reject")).toBe("b\nc\nd\n");
    await waitUntil(async () => (await one.readMetric("weir_share_dead_letters_total")) === 3);
    await produceValues(connection, "jobs", 0, ["e"]);
    expect(await consume(1, "accept")).toBe("e\n");
    await two.kill();

    await waitUntil(async () => (await one.readMetric("weir_share_states")) === 1);
    const letters = await weir("consume", "dlq.jobs", "--from", "beginning", "--until-end", "--format", "json");
    expect(
      letters
        .trim()
        .split("\n")
        .map((line) => JSON.parse(line).value),
    ).toEqual(["b", "c", "d"]);
    expect(letters).toContain("Offset rejected by client.");
    await produceValues(connection, "jobs", 0, ["f"]);
    expect(await consume(1, "accept")).toBe("f\n");

    const count = (await fetchAll(connection, "__share_group_state", 0)).length;
    const read = ["--topic", "__share_group_state", "--partition", "0", "--offset", "earliest", "--max-messages", `${count}`];
    const { stdout } = await runKafkaTool("console-consumer", ["--bootstrap-server", one.bootstrap, ...read, "--formatter", FORMATTER]);
    const records = JSON.parse(`[${stdout.replaceAll(/\}\s*\{"key"/g, '},{"key"')}]`);
    expect(records).toHaveLength(count);
    expect(records[0]).toMatchObject({ key: { type: 0, data: { groupId: "g", partition: 0 } }, value: { data: { startOffset: -1 } } });
    // `weir consume` takes its first record alone, and the others together.
    expect(stdout).toContain('{"firstOffset":1,"lastOffset":1,"deliveryState":3,"deliveryCount":1}');
    expect(stdout).toContain('{"firstOffset":2,"lastOffset":3,"deliveryState":3,"deliveryCount":1}');
    expect(records.at(-1)).toMatchObject({ key: { type: 1 }, value: { data: { startOffset: 6 } } });
  },
  300_000,
);

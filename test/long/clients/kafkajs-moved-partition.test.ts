/** The note of docs/differences.md: KafkaJS drops records when one `send` covers several partitions and one has moved, and the remedy holds. */
import { expect } from "bun:test";
import { Kafka, logLevel, Partitioners, type Producer } from "kafkajs";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { createTopicRaw, fetchAll } from "../../support/raw-client.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool, testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../support/weir-process.ts";

const topic = "orders";
/** The loss needs the new owner's answer before KafkaJS repeats the request. */
const ATTEMPTS = 5;

type Messages = { readonly partition: number; readonly value: string }[];

const sendTogether = (producer: Producer, messages: Messages) => producer.send({ topic, messages });

function sendByPartition(producer: Producer, messages: Messages) {
  const byPartition = Map.groupBy(messages, (message) => message.partition);
  return Promise.all([...byPartition.values()].map((messages) => producer.send({ topic, messages })));
}

testIf(hasWeir, weirMissing)(
  "KafkaJS drops the record of a moved partition, unless each send has one partition",
  async () => {
    using folder = new TemporaryFolder("kafkajs-moved");
    const start = (id: number) => {
      const own = { "node.id": `${id}`, wal: `file:${folder.path}/wal-${id}?size=16MiB` };
      const settings = { ...own, "cluster.brokers": "many", "auto.leader.rebalance.enable": "false" };
      return WeirProcess.start({ folder: folder.path, settings });
    };
    await using one = await start(1);
    await using two = await start(2);
    using connection = await KafkaConnection.open(two.kafkaPort);
    await createTopicRaw(connection, topic, { partitions: 2 });
    const move = (partition: number, to: number) =>
      mustRunTool([weirExecutable, "cluster", "move", `${topic}:${partition}`, "--to", `${to}`, "--bootstrap-server", two.bootstrap]);
    await move(1, 2);

    /** Partition 0 moves to the owner of partition 1 behind the producer's back. Answers how often each has the value afterwards. */
    const countAfterMove = async (send: (producer: Producer, messages: Messages) => Promise<unknown>, value: string) => {
      await move(0, 1);
      const kafka = new Kafka({ brokers: [one.bootstrap], logLevel: logLevel.NOTHING });
      const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
      await producer.connect();
      await producer.send({ topic, messages: [{ partition: 0, value: "before" }] });
      await move(0, 2);
      await send(
        producer,
        [0, 1].map((partition) => ({ partition, value })),
      );
      await producer.disconnect();
      const count = async (partition: number) =>
        (await fetchAll(connection, topic, partition)).filter((record) => record.value.toString() === value).length;
      return [await count(0), await count(1)];
    };

    let counts: readonly number[] = [];
    for (let attempt = 0; attempt < ATTEMPTS && counts[0] !== 0; attempt++)
      counts = await countAfterMove(sendTogether, `together ${attempt}`);
    expect(counts).toEqual([0, 1]);
    expect(await countAfterMove(sendByPartition, "by partition")).toEqual([1, 1]);
  },
  300_000,
);

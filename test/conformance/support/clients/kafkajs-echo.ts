/** KafkaJS as a program of ../echo-clients.ts, which describes the arguments and lines. */
import { Kafka, logLevel, Partitioners } from "kafkajs";

const [bootstrap = "", topic = "", count, clientId = "", rackId = ""] = process.argv.slice(2);
const kafka = new Kafka({ brokers: [bootstrap], clientId, logLevel: logLevel.NOTHING });

const consumer = kafka.consumer({ groupId: topic, rackId, maxWaitTimeInMs: 500 });
consumer.on(consumer.events.CRASH, ({ payload }) => {
  if (!payload.restart) console.log(`failed ${payload.error}`);
});
await consumer.subscribe({ topic, fromBeginning: true });
await consumer.run({ eachMessage: async ({ partition, message }) => console.log(`read ${partition} ${message.value}`) });

const producer = kafka.producer({ idempotent: true, createPartitioner: Partitioners.DefaultPartitioner });
await producer.connect();
for await (const value of console) {
  // One partition for each send, as docs/differences.md advises.
  for (let partition = 0; value !== "" && partition < Number(count); partition++) {
    await producer.send({ topic, messages: [{ partition, value }] }).then(
      () => console.log(`acked ${partition} ${value}`),
      (error: unknown) => console.log(`failed ${error}`),
    );
  }
}
process.exit(0);

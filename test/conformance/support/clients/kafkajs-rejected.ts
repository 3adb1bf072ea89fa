/** A client that a full broker rejects (test/chaos/client-state/rejected-clients.ts): ACTION BOOTSTRAP TOPIC NAME. */
import { Kafka, logLevel } from "kafkajs";

const [action, bootstrap, topic, name] = process.argv.slice(2) as [string, string, string, string];
const kafka = new Kafka({ clientId: "shared", brokers: [bootstrap], logLevel: logLevel.NOTHING });

async function consume(): Promise<void> {
  const consumer = kafka.consumer({ groupId: name, maxWaitTimeInMs: 200 });
  const committed = Promise.withResolvers<unknown>();
  consumer.on(consumer.events.CRASH, ({ payload }) => committed.reject(payload.error));
  consumer.on(consumer.events.COMMIT_OFFSETS, committed.resolve);
  try {
    await consumer.subscribe({ topic, fromBeginning: true });
    await Promise.all([consumer.run({ eachBatch: async () => console.log("read") }), committed.promise]);
  } finally {
    await consumer.disconnect();
  }
}

async function produce(): Promise<void> {
  const producer = kafka.producer({ idempotent: true, ...(action === "transact" && { transactionalId: name }) });
  try {
    await producer.connect();
    const transaction = action === "transact" ? await producer.transaction() : undefined;
    await (transaction ?? producer).send({ topic, messages: [{ value: name }] });
    await transaction?.commit();
  } finally {
    await producer.disconnect();
  }
}

for (;;) {
  console.log("trying");
  try {
    await (action === "subscribe" ? consume() : produce());
    break;
  } catch (error) {
    console.log(`error ${error}`);
    await Bun.sleep(1_000);
  }
}
console.log("done");
process.exit(0);

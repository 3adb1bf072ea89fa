/** A client that a full broker rejects (test/chaos/client-state/rejected-clients.ts): ACTION BOOTSTRAP TOPIC NAME PROTOCOL. */
import { Kafka, logLevel } from "kafkajs";

const [action, bootstrap, topic, name] = process.argv.slice(2) as [string, string, string, string];
const kafka = new Kafka({ clientId: "shared", brokers: [bootstrap], logLevel: logLevel.NOTHING });

async function repeat<Result>(step: () => Promise<Result>): Promise<Result> {
  for (;;) {
    try {
      return await step();
    } catch (error) {
      console.log(`error ${error}`);
      await Bun.sleep(1_000);
    }
  }
}

/** The consumer restarts by itself after an error that can be retried. */
async function consume(): Promise<void> {
  const consumer = kafka.consumer({ groupId: name, maxWaitTimeInMs: 200 });
  const committed = Promise.withResolvers<unknown>();
  consumer.on(consumer.events.CRASH, ({ payload }) => console.log(`error ${payload.error}`));
  consumer.on(consumer.events.COMMIT_OFFSETS, committed.resolve);
  await consumer.subscribe({ topic, fromBeginning: true });
  await consumer.run({ eachMessage: async ({ message }) => console.log(`read ${message.value}`) });
  await committed.promise;
}

async function produce(): Promise<void> {
  const producer = kafka.producer({ idempotent: true, ...(action === "transact" && { transactionalId: name }) });
  await repeat(() => producer.connect());
  const transaction = action === "transact" ? await repeat(() => producer.transaction()) : undefined;
  await repeat(() => (transaction ?? producer).send({ topic, messages: [{ value: name }] }));
  await transaction?.commit();
}

console.log("trying");
await (action === "subscribe" ? consume() : produce());
console.log("done");
process.exit(0);

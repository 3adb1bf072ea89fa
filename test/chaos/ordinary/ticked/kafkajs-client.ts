/** A client with KafkaJS. `../ticked-clients.ts` describes its arguments and its lines. */
import { readFileSync } from "node:fs";
import { Kafka, logLevel } from "kafkajs";

const [, mode, name = "", bootstrap = "", topic = "", partitions, authority = "", username = "", password = ""] = process.argv.slice(2);
const kafka = new Kafka({
  brokers: bootstrap.split(","),
  ssl: { ca: readFileSync(authority) },
  sasl: { mechanism: "scram-sha-512", username, password },
  logLevel: logLevel.NOTHING,
});
const ticks: string[] = [];
let wake = (): void => {};

/** KafkaJS commits after each batch, before it fetches again. */
async function consume(): Promise<void> {
  const consumer = kafka.consumer({ groupId: name });
  consumer.on(consumer.events.CRASH, ({ payload }) => console.log(`error ${payload.error}`));
  await consumer.subscribe({ topic });
  await consumer.run({ eachMessage: async ({ partition, message }) => console.log(`done ${partition} ${message.value}`) });
}

/** Only calls that follow each other have an order. Each is for one partition, as docs/differences.md advises. */
async function produce(): Promise<void> {
  const producer = kafka.producer();
  await producer.connect();
  for (;;) {
    if (ticks.length === 0) await new Promise<void>((resolve) => (wake = resolve));
    const values = ticks.splice(0);
    const send = async (partition: number): Promise<void> => {
      const messages = values.map((value) => ({ key: name, value, partition }));
      const error = await producer.send({ topic, messages }).then(() => undefined, String);
      for (const value of values) console.log(error === undefined ? `done ${partition} ${value}` : `failed ${partition} ${value} ${error}`);
    };
    await Promise.all(Array.from({ length: Number(partitions) }, (_, partition) => send(partition)));
  }
}

void (mode === "consumer" ? consume() : produce());
for await (const line of console) {
  if (line !== "") ticks.push(line);
  wake();
}
process.exit(0);

/** A well-behaved application that starts on a flooded cluster, with a new producer, a new transactional id and a new group. */
import { Kafka, logLevel } from "kafkajs";
import { askUntil } from "../../support/local-brokers.ts";

export const NEIGHBOUR_TOPIC = "orders";

/** Rejects unless its group has read and committed what its producer and its transaction have written. */
export async function runNeighbour(bootstrap: string, name: string): Promise<void> {
  const retry = { retries: 60, maxRetryTime: 2_000 };
  const kafka = new Kafka({ clientId: "neighbour", brokers: [bootstrap], logLevel: logLevel.NOTHING, retry });
  const plain = kafka.producer({ idempotent: true, retry });
  const transactional = kafka.producer({ transactionalId: name, retry });
  const consumer = kafka.consumer({ groupId: name, maxWaitTimeInMs: 100, retry });
  const toRecords = (kind: string) => ({
    topic: NEIGHBOUR_TOPIC,
    messages: [0, 1].map((partition) => ({ partition, value: `${name} ${kind} ${partition}` })),
  });
  try {
    await Promise.all([plain.connect(), transactional.connect(), consumer.connect()]);
    await plain.send(toRecords("plain"));
    const transaction = await transactional.transaction();
    await transaction.send(toRecords("transactional"));
    await transaction.commit();
    const read = new Set<string>();
    await consumer.subscribe({ topic: NEIGHBOUR_TOPIC, fromBeginning: true });
    await consumer.run({ autoCommit: false, eachMessage: async ({ message }) => void read.add(String(message.value)) });
    const listOwn = async () => [...read].filter((value) => value.startsWith(name));
    await askUntil(listOwn, (own) => own.length === 4, 60_000);
    await consumer.commitOffsets([{ topic: NEIGHBOUR_TOPIC, partition: 0, offset: "1" }]);
  } finally {
    await Promise.all([plain.disconnect(), transactional.disconnect(), consumer.disconnect()]);
  }
}

/** Well-behaved applications on a flooded cluster. */
import { type Admin, type Consumer, Kafka, logLevel, type Producer } from "kafkajs";
import { askUntil } from "../../support/local-brokers.ts";

export const NEIGHBOUR_TOPIC = "orders";

/** Starts with a new producer, transactional id and group. Rejects unless the group has read and committed what the others have written. */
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

const RUNNING = { topic: "invoices", partitions: 8 };

/** An application whose producer and group began before the flood. */
export class RunningNeighbour implements AsyncDisposable {
  readonly #kafka: Kafka;
  readonly #producer: Producer;
  readonly #consumer: Consumer;
  readonly #admin: Admin;
  readonly #read: string[] = [];
  #usedCount = 0;

  private constructor(bootstrap: string, clientId: string) {
    const retry = { retries: 60, maxRetryTime: 2_000 };
    this.#kafka = new Kafka({ clientId, brokers: [bootstrap], logLevel: logLevel.NOTHING, retry });
    this.#producer = this.#kafka.producer({ idempotent: true, retry });
    this.#consumer = this.#kafka.consumer({ groupId: RUNNING.topic, maxWaitTimeInMs: 500, retry });
    this.#admin = this.#kafka.admin();
  }

  static async start(bootstrap: string, clientId: string): Promise<RunningNeighbour> {
    const neighbour = new RunningNeighbour(bootstrap, clientId);
    const { topic, partitions } = RUNNING;
    await Promise.all([neighbour.#admin.connect(), neighbour.#producer.connect()]);
    await neighbour.#admin.createTopics({ topics: [{ topic, numPartitions: partitions }] });
    await neighbour.#consumer.subscribe({ topic, fromBeginning: true });
    await neighbour.#consumer.run({ eachMessage: async ({ message }) => void neighbour.#read.push(String(message.value)) });
    // A broker knows that a producer is running only if it has written there. Consecutive partitions have different leaders.
    await neighbour.useNewPartition();
    await neighbour.useNewPartition();
    return neighbour;
  }

  /** Writes to the next partition. Rejects unless the group has then read and committed the record of each partition so far. */
  async useNewPartition(): Promise<void> {
    const { topic } = RUNNING;
    const partition = this.#usedCount++;
    await this.#producer.send({ topic, messages: [{ partition, value: `${partition}` }] });
    const countCommitted = async () => {
      const [offsets] = await this.#admin.fetchOffsets({ groupId: topic, topics: [topic] }).catch(() => []);
      return offsets?.partitions.filter(({ offset }) => offset === "1").length;
    };
    await askUntil(countCommitted, (count) => count === this.#usedCount, 120_000);
    if (new Set(this.#read).size !== this.#usedCount) throw new Error(`the neighbour has read only ${this.#read}`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.#producer, this.#consumer, this.#admin].map((client) => client.disconnect()));
  }
}

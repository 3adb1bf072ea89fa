/** Reads partitions with gaps as a KafkaJS consumer. gap-readers.ts describes the arguments and the output. */
import { Kafka, logLevel } from "kafkajs";

const READS_AT_ONCE = 16;
/** KafkaJS does not tell its position. A reader ends so many fetches after the last record. */
const FETCHES_AFTER_LAST = 3;

const [bootstrap = "", ...texts] = process.argv.slice(2);
const kafka = new Kafka({ brokers: [bootstrap], logLevel: logLevel.NOTHING });
const admin = kafka.admin();

async function read(text: string): Promise<readonly string[]> {
  const [topic = "", isolation, kind, from = "", maxBytes, last, , named] = text.split(",");
  const wanted = Number(named ?? 0);
  const offset = kind === "time" ? (await admin.fetchTopicOffsetsByTimestamp(topic, Number(from)))[0]!.offset : from;
  const readUncommitted = isolation === "read_uncommitted";
  const consumer = kafka.consumer({ groupId: text, readUncommitted, maxBytesPerPartition: Number(maxBytes), maxWaitTimeInMs: 50 });
  const offsets: string[] = [];
  const ended = Promise.withResolvers<void>();
  let fetchesLeft = FETCHES_AFTER_LAST;
  let hasLast = last === "-1";
  consumer.on(consumer.events.CRASH, ({ payload }) => ended.reject(payload.error));
  consumer.on(consumer.events.FETCH, () => {
    if (hasLast && --fetchesLeft === 0) ended.resolve();
  });
  await consumer.subscribe({ topic, fromBeginning: true });
  const running = consumer.run({
    autoCommit: false,
    eachMessage: async ({ partition, message, pause }) => {
      if (partition !== wanted) return void pause();
      offsets.push(named === undefined ? message.offset : `${message.offset}:${message.key ?? ""}:${message.value ?? ""}`);
      hasLast ||= message.offset === last;
    },
  });
  consumer.seek({ topic, partition: wanted, offset });
  await Promise.all([running, ended.promise]);
  await consumer.disconnect();
  return offsets;
}

await admin.connect();
const left = texts.values();
const work = async (): Promise<void> => {
  for (const text of left) console.log(`${text}=${(await read(text)).join(",")}`);
};
await Promise.all(Array.from({ length: READS_AT_ONCE }, work));
await admin.disconnect();

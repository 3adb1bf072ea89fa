/** Transactions on partition 0 of a compacted topic. */
import { buildBatch } from "../../../src/protocol/records.ts";
import { readWeirCompactedEnd } from "../../support/compacted-ends.ts";
import type { KafkaConnection } from "../../support/kafka-connection.ts";
import { listOffset } from "../../support/raw-client.ts";
import type { WeirProcess } from "../../support/weir-process.ts";
import { tableCrc32c } from "../../unit/support/table-crc32c.ts";
import { insist, RawTransactionalProducer, waitSettled } from "../kafka/transactions-raw.ts";

/** Of a broker that compacts whatever is new. */
export const EAGER_BROKER = { "log.cleaner.backoff.ms": "50", "upload.interval.ms": "100" };
export const EAGER_TOPIC = { "cleanup.policy": "compact", "max.compaction.lag.ms": "1" };

/** A transaction for each value, all of one producer and with one key. Those that begin with "aborted" are aborted. */
export async function writeTransactions(connection: KafkaConnection, topic: string, values: readonly string[]): Promise<void> {
  const producer = new RawTransactionalProducer(connection, topic, 2);
  await producer.init();
  for (const value of values) {
    const records = [{ timestamp: BigInt(Date.now()), key: Buffer.from("k"), value: Buffer.from(value) }];
    const errorCode = await producer.produceBatch(topic, 1, (sender) =>
      buildBatch({ records, ...sender, producerId: BigInt(sender.producerId), transactional: true }, tableCrc32c),
    );
    if (errorCode !== 0) throw new Error(`${value} was answered with error ${errorCode}`);
    await insist(() => producer.end(!value.startsWith("aborted")), Number);
    await waitSettled(connection, topic);
  }
}

export async function untilCompacted(weir: WeirProcess, connection: KafkaConnection, topic: string): Promise<void> {
  const { offset } = await listOffset(connection, topic, 0, -1n);
  while (readWeirCompactedEnd(weir, topic) < offset) await Bun.sleep(10);
}

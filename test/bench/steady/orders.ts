/** A topic of orders, for the row that converts records to a table. */
import type { SchemaType } from "../../../src/schema/schema.ts";
import { prefixSchemaId } from "../../../src/schema/wire-format.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { encodeOrder, makeOrder, ORDER_SCHEMAS } from "../../support/lake/orders.ts";
import { registerSchema, runVerb } from "../../support/lake/table-rig.ts";
import { produceBatch } from "../../support/raw-client.ts";
import { encodeBatch } from "../../support/record-batch.ts";
import type { WeirProcess } from "../../support/weir-process.ts";

const BATCH_RECORDS = 200;
export const PARTITIONS = 6;

export const turnOn = (weir: WeirProcess, topic: string, mode = "append", intervalMs = 1000): Promise<string> =>
  runVerb(weir, "config", "set", "topic", topic, `weir.table=${mode}`, `weir.table.interval.ms=${intervalMs}`);

async function mustProduce(connection: KafkaConnection, topic: string, partition: number, batch: Uint8Array): Promise<void> {
  const { errorCode } = await produceBatch(connection, topic, partition, batch);
  if (errorCode !== 0) throw new Error(`Produce to ${topic} answered error ${errorCode}`);
}

export interface Filled {
  readonly records: number;
  /** Of the values. */
  readonly megabytes: number;
  readonly ends: readonly number[];
}

/** Uncompressed, and each order differs. JSON has no schema id. `weir` owns all partitions. */
export async function fillOrders(weir: WeirProcess, topic: string, type: SchemaType, megabytes: number): Promise<Filled> {
  const id = await registerSchema(weir, `${topic}-value`, type, ORDER_SCHEMAS[type]);
  using connection = await KafkaConnection.open(weir.kafkaPort);
  const ends = Array.from({ length: PARTITIONS }, () => 0);
  let [records, bytes] = [0, 0];
  for (let partition = 0; bytes < megabytes * 1e6; partition = (partition + 1) % PARTITIONS) {
    const values = Array.from({ length: BATCH_RECORDS }, () => {
      const payload = encodeOrder(type, makeOrder(records++));
      bytes += payload.length;
      return type === "JSON" ? payload : prefixSchemaId(id, payload);
    });
    await mustProduce(connection, topic, partition, encodeBatch({ values, timestampMs: Date.now() }));
    ends[partition]! += BATCH_RECORDS;
  }
  return { records, megabytes: bytes / 1e6, ends };
}

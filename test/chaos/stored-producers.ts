/**
 * Which producer ids and epochs have written a topic, by the headers of its stored batches.
 *
 * A producer raises its epoch after OUT_OF_ORDER_SEQUENCE_NUMBER, or when it gives up a batch. It then sends every batch with an unknown
 * outcome again as a new one, which a broker cannot recognize as a retry. So a rise is a finding even if no record was stored twice.
 */
import { fetchApi } from "../../src/protocol/messages/fetch.ts";
import { KafkaConnection } from "../support/kafka-connection.ts";
import { fetchRequest, fetchVersion, readMetadata } from "../support/raw-client.ts";
import { decodeKeyedBatches } from "../support/record-batch.ts";
import { waitUntil } from "./cluster/stage.ts";

/** Of a batch's attributes. `support/record-batch.ts` has the layout of the header. */
const TRANSACTIONAL = 0x10;
const CONTROL = 0x20;
const HEADER_BYTES = 61;

export interface BatchHeader {
  readonly offset: number;
  /** -1 if the producer is not idempotent. */
  readonly producerId: number;
  readonly epoch: number;
  /** "commit" and "abort" are the markers of transactions. */
  readonly kind: "plain" | "transactional" | "commit" | "abort";
}

export interface StoredBatch extends BatchHeader {
  readonly nextOffset: number;
  readonly bytes: Buffer;
}

function readKind(batch: Buffer): BatchHeader["kind"] {
  const attributes = batch.readInt16BE(21);
  if ((attributes & CONTROL) === 0) return (attributes & TRANSACTIONAL) === 0 ? "plain" : "transactional";
  return decodeKeyedBatches(batch)[0]?.key?.readInt16BE(2) === 1 ? "commit" : "abort";
}

/** A fetch may cut its last batch, which is then left out. */
function* splitBatches(records: Uint8Array): Generator<StoredBatch> {
  for (let rest = Buffer.from(records); rest.length >= HEADER_BYTES && rest.length >= 12 + rest.readInt32BE(8);) {
    const bytes = rest.subarray(0, 12 + rest.readInt32BE(8));
    const offset = Number(bytes.readBigInt64BE(0));
    const producer = { producerId: Number(bytes.readBigInt64BE(43)), epoch: bytes.readInt16BE(51) };
    yield { offset, nextOffset: offset + bytes.readInt32BE(23) + 1, ...producer, kind: readKind(bytes), bytes };
    rest = rest.subarray(bytes.length);
  }
}

/** Reads up to the high watermark of the first response. The partition may move meanwhile, so the brokers are asked in turn. */
async function readPartition(ports: readonly number[], topic: string, partition: number): Promise<StoredBatch[]> {
  const batches: StoredBatch[] = [];
  let [turn, next, end] = [0, 0, Number.POSITIVE_INFINITY];
  await waitUntil(`${topic}-${partition} is read to its end`, async () => {
    using connection = await KafkaConnection.open(ports[turn++ % ports.length]!);
    while (next < end) {
      const request = fetchRequest(topic, partition, next, { maxBytes: 8 << 20 });
      const part = (await connection.request(fetchApi, fetchVersion, request)).responses[0]?.partitions[0];
      if (part?.errorCode !== 0) throw new Error(`Fetch at offset ${next} got error ${part?.errorCode}`);
      end = Math.min(end, Number(part.highWatermark));
      const fetched = part.records instanceof Uint8Array ? [...splitBatches(part.records)] : [];
      if (fetched.length === 0) break;
      for (const batch of fetched) batches.push(batch);
      next = fetched.at(-1)!.nextOffset;
    }
    return next >= end;
  });
  return batches;
}

/** By partition. `ports` are those of all brokers on 127.0.0.1. The logs must still begin at offset 0. */
export async function readStoredBatches(ports: readonly number[], topic: string): Promise<StoredBatch[][]> {
  using connection = await KafkaConnection.open(ports[0]!);
  const partitions = (await readMetadata(connection, [topic])).topics[0]?.partitions ?? [];
  if (partitions.length === 0) throw new Error(`the topic ${topic} has no partitions`);
  return await Promise.all(partitions.map((_, partition) => readPartition(ports, topic, partition)));
}

/**
 * Describes each rise once, however many partitions show it.
 *
 * With KIP-890 every transaction ends with a new epoch, which is no fault. Such a producer is recognized by a commit marker whose epoch is
 * above that of its records. Its faults show as aborted transactions.
 */
export function listEpochRises(partitions: readonly (readonly BatchHeader[])[]): string[] {
  const rises = new Map<string, string>();
  for (const [partition, batches] of partitions.entries()) {
    const epochs = new Map<number, number>();
    const risesWithCommits = new Set<number>();
    for (const { offset, producerId, epoch, kind } of batches) {
      const former = epochs.get(producerId) ?? epoch;
      if (kind === "commit" && epoch > former) risesWithCommits.add(producerId);
      if (kind === "commit" || kind === "abort" || risesWithCommits.has(producerId)) continue;
      epochs.set(producerId, epoch);
      const rise = `producer ${producerId} raised its epoch to ${epoch}`;
      if (epoch > former && !rises.has(rise)) rises.set(rise, `${rise}, at offset ${offset} of partition ${partition}`);
    }
  }
  return [...rises.values()];
}

/** Describes each id beyond the first `producerCount`. A producer that starts over with a new id repeats batches as it does with a new epoch. */
export function listNewProducerIds(partitions: readonly (readonly BatchHeader[])[], producerCount: number): string[] {
  const ids = new Set(partitions.flatMap((batches) => batches.flatMap(({ producerId }) => (producerId < 0 ? [] : producerId))));
  return [...ids].slice(producerCount).map((id) => `${producerCount} producers have used ${ids.size} ids, among them ${id}`);
}

/** Describes each new epoch and each new id in a topic that `producerCount` idempotent producers have written. */
export async function readProducerChanges(ports: readonly number[], topic: string, producerCount: number): Promise<string[]> {
  const partitions = await readStoredBatches(ports, topic);
  const isIdempotent = partitions.some((batches) => batches.some(({ producerId }) => producerId >= 0));
  if (!isIdempotent) throw new Error(`no idempotent producer has written to ${topic}`);
  return [...listEpochRises(partitions), ...listNewProducerIds(partitions, producerCount)].map((change) => `${topic}: ${change}`);
}

/** Reads whole logs as a client does, with the simulator's own code for the batch format. */
import { Trouble } from "../../../src/base/trouble.ts";
import { fetchFrom } from "../../../src/client/consumer.ts";
import type { KafkaClient } from "../../../src/client/kafka-client.ts";
import {
  listOffsetsApi,
  newListOffsetsPartition,
  newListOffsetsRequest,
  newListOffsetsTopic,
} from "../../../src/protocol/messages/list-offsets.ts";
import { decodeKeyedBatches } from "../../support/record-batch.ts";
import { type BatchHead, forEachBatch, readHead } from "../workloads/sim-batch.ts";

const OFFSET_OUT_OF_RANGE = 1;
const EARLIEST = -2n;

export interface Place {
  readonly topic: string;
  readonly partition: number;
}

export interface ReadBatch extends BatchHead {
  readonly bytes: Buffer;
  readonly records: readonly { readonly offset: number; readonly key: string; readonly value: string }[];
  /** Only known with `isCommitted`. */
  readonly isAborted: boolean;
}

export interface ReadLog {
  /** Where the read began. */
  readonly startOffset: number;
  /** Where the next read begins. */
  readonly endOffset: number;
  /** Those with records, and markers. */
  readonly batches: readonly ReadBatch[];
}

export function expectNoError(errorCode: number | undefined, what: string): void {
  if (errorCode !== 0) throw new Trouble({ code: `error-${errorCode}`, message: `${what}: error ${errorCode}`, retryable: true });
}

const routes = new WeakMap<KafkaClient, Map<string, number>>();

/** From now on the client asks once for each leader and coordinator, until this is called again. Other clients ask each time. */
export function resetRoutes(client: KafkaClient): void {
  routes.set(client, new Map());
}

export async function findRoute(client: KafkaClient, key: string, ask: () => Promise<number>): Promise<number> {
  const nodeId = routes.get(client)?.get(key) ?? (await ask());
  routes.get(client)?.set(key, nodeId);
  return nodeId;
}

export function findLeader(client: KafkaClient, { topic, partition }: Place): Promise<number> {
  return findRoute(client, `${topic}-${partition}`, async () => (await client.topics([topic]))[0]?.partitions[partition]?.leaderId ?? -1);
}

async function readStart(client: KafkaClient, leaderId: number, { topic, partition }: Place): Promise<number> {
  const partitions = [newListOffsetsPartition({ partitionIndex: partition, timestamp: EARLIEST, currentLeaderEpoch: -1 })];
  const request = newListOffsetsRequest({ replicaId: -1, topics: [newListOffsetsTopic({ name: topic, partitions })] });
  const start = (await (await client.broker(leaderId)).request(listOffsetsApi, request, { max: 7 })).topics[0]?.partitions[0];
  expectNoError(start?.errorCode, "ListOffsets");
  return Number(start!.offset);
}

/** From `fromOffset` or the log start to the end that the first answer names. Rejects with a Trouble. */
export async function readLog(client: KafkaClient, place: Place, fromOffset = 0, isCommitted = false): Promise<ReadLog> {
  const { topic, partition } = place;
  const leaderId = await findLeader(client, place);
  const startOffset = fromOffset > 0 ? fromOffset : await readStart(client, leaderId, place);
  const batches: ReadBatch[] = [];
  let next = startOffset;
  for (let end = Number.POSITIVE_INFINITY; next < end;) {
    const ask = { topic, offsets: [[partition, BigInt(next)] as const], maxWaitMs: 0, maxBytes: 65_536, partitionMaxBytes: 65_536 };
    const [found] = (await fetchFrom(client, leaderId, { ...ask, isCommitted })).partitions;
    if (found?.errorCode === OFFSET_OUT_OF_RANGE && fromOffset > 0) {
      next = Math.max(next, await readStart(client, leaderId, place));
      break;
    }
    expectNoError(found?.errorCode, "Fetch");
    const { records, abortedTransactions, highWatermark, lastStableOffset } = found!;
    end = Math.min(end, Number(isCommitted ? lastStableOffset : highWatermark));
    const aborted = [...(abortedTransactions ?? [])];
    const before = next;
    forEachBatch((records ?? new Uint8Array()) as Uint8Array, (all, at) => {
      const head = readHead(all, at);
      const bytes = Buffer.from(all.subarray(at, at + 12 + all.readInt32BE(at + 8)));
      const index = aborted.findIndex((each) => Number(each.producerId) === head.producerId && each.firstOffset <= head.baseOffset);
      if (head.marker === "abort" && index >= 0) aborted.splice(index, 1);
      next = head.lastOffset + 1;
      if (bytes.readInt32BE(57) === 0) return;
      const decoded = head.marker === undefined ? decodeKeyedBatches(bytes) : [];
      const own = decoded.map(({ offset, key, value }) => ({ offset, key: `${key}`, value: `${value}` }));
      batches.push({ ...head, bytes, records: own, isAborted: index >= 0 });
    });
    if (next === before) break;
  }
  return { startOffset, endOffset: next, batches };
}

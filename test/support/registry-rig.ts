/** A schema registry from outside: its REST API, the owner of `_schemas`, and the bytes of that topic. */
import { alterPartitionReassignmentsApi } from "../../src/protocol/messages/alter-partition-reassignments.ts";
import { fetchApi } from "../../src/protocol/messages/fetch.ts";
import { type DecodedRecord, iterateRecords } from "../../src/protocol/records.ts";
import { KafkaConnection } from "./kafka-connection.ts";
import { askUntil } from "./local-brokers.ts";
import { fetchRequest, fetchVersion, readMetadata } from "./raw-client.ts";
import type { WeirProcess } from "./weir-process.ts";

export const SCHEMAS = "_schemas";

export const registryOf = ({ host, httpPort }: WeirProcess): string => `http://${host}:${httpPort}/registry`;

export interface RestAnswer<Body> {
  readonly status: number;
  readonly body: Body & { readonly error_code?: number; readonly message?: string };
}

export interface ShownVersion {
  readonly subject: string;
  readonly version: number;
  readonly id: number;
  readonly guid: string;
  readonly schema: string;
  readonly deleted?: boolean;
}

/** `request`: "METHOD /path". Rejects if no answer comes. */
export async function askRest<Body = ShownVersion>(
  registry: string,
  request: string,
  body?: unknown,
  timeoutMs = 30_000,
): Promise<RestAnswer<Body>> {
  const [method = "", path = ""] = request.split(" ");
  const answer = await fetch(registry + path, {
    method,
    headers: { "content-type": "application/vnd.schemaregistry.v1+json" },
    body: body === undefined ? null : JSON.stringify(body),
    signal: AbortSignal.timeout(timeoutMs),
  });
  return { status: answer.status, body: (await answer.json()) as RestAnswer<Body>["body"] };
}

/** As `askRest`. Throws unless the answer is a success. */
export async function mustAskRest<Body = ShownVersion>(registry: string, request: string, body?: unknown): Promise<Body> {
  const answer = await askRest<Body>(registry, request, body);
  if (answer.status !== 200) throw new Error(`${request}: ${answer.status} ${JSON.stringify(answer.body)}`);
  return answer.body;
}

/** As `weir` knows it. -1: none. */
export async function readOwner(weir: WeirProcess, topic = SCHEMAS, partition = 0): Promise<number> {
  using connection = await KafkaConnection.open(weir.kafkaPort);
  const partitions = (await readMetadata(connection, [topic])).topics[0]?.partitions;
  return partitions?.find(({ partitionIndex }) => partitionIndex === partition)?.leaderId ?? -1;
}

/** Resolves when `weir` knows of the new owner. */
export async function movePartition(weir: WeirProcess, topic: string, partitionIndex: number, nodeId: number): Promise<void> {
  using connection = await KafkaConnection.open(weir.kafkaPort);
  const topics = [{ name: topic, partitions: [{ partitionIndex, replicas: [nodeId] }] }];
  const request = { timeoutMs: 60_000, allowReplicationFactorChange: true, topics };
  const answer = await connection.request(alterPartitionReassignmentsApi, 0, request);
  const refused = [answer, ...answer.responses.flatMap(({ partitions }) => partitions)].find(({ errorCode }) => errorCode !== 0);
  if (refused !== undefined) throw new Error(`the move was refused: ${refused.errorMessage}`);
  await askUntil(
    () => readOwner(weir, topic, partitionIndex),
    (owner) => owner === nodeId,
  );
}

export const moveSchemas = (weir: WeirProcess, nodeId: number): Promise<void> => movePartition(weir, SCHEMAS, 0, nodeId);

/** Of partition 0. They must not be compressed. */
export async function readRecords(owner: WeirProcess, topic: string): Promise<DecodedRecord[]> {
  const records: DecodedRecord[] = [];
  for (let rest = await readSchemasBytes(owner, topic); rest.length > 0; rest = rest.subarray(12 + rest.readInt32BE(8))) {
    records.push(...iterateRecords(rest, 0));
  }
  return records;
}

/** All record batches of the topic, as its owner sends them. */
export async function readSchemasBytes(owner: WeirProcess, topic = SCHEMAS): Promise<Buffer> {
  using connection = await KafkaConnection.open(owner.kafkaPort);
  const batches: Buffer[] = [];
  for (let next = 0; ;) {
    const answer = await connection.request(fetchApi, fetchVersion, fetchRequest(topic, 0, next, { maxBytes: 8 << 20, maxWaitMs: 100 }));
    const part = answer.responses[0]?.partitions[0];
    if (part?.errorCode !== 0) throw new Error(`Fetch of ${topic} at ${next} answered error ${part?.errorCode}`);
    let rest = Buffer.from(part.records instanceof Uint8Array ? part.records : []);
    while (rest.length >= 12 && rest.length >= 12 + rest.readInt32BE(8)) {
      const batch = rest.subarray(0, 12 + rest.readInt32BE(8));
      batches.push(batch);
      next = Number(batch.readBigInt64BE(0)) + batch.readInt32BE(23) + 1;
      rest = rest.subarray(batch.length);
    }
    if (next >= Number(part.highWatermark)) return Buffer.concat(batches);
  }
}

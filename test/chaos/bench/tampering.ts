/**
 * Damages one record of a run of `weir bench` in a proxy, and says which violation must be reported.
 *
 * The run writes ten records with one key, so all are in one partition, and the record with the sequence N belongs at offset N.
 */
import type { ViolationKind } from "../../../src/bench/bench-result.ts";
import { SEQUENCE_AT } from "../../../src/bench/check/record-values.ts";
import { listBatches } from "../../../src/client/consumer.ts";
import { loadAddon } from "../../../src/native/load-addon.ts";
import { compress, decompress } from "../../../src/protocol/compression.ts";
import { fetchApi, type PartitionData } from "../../../src/protocol/messages/fetch.ts";
import {
  newPartitionProduceResponse,
  newProduceResponse,
  newTopicProduceResponse,
  produceApi,
} from "../../../src/protocol/messages/produce.ts";
import { partitionOfKey } from "../../../src/protocol/partitioner.ts";
import * as header from "../../../src/protocol/record-batch.ts";
import { buildBatch, type DecodedRecord, iterateRecords } from "../../../src/protocol/records.ts";
import { runBench, summarize } from "../../support/bench-process.ts";
import { KafkaProxy } from "../../support/kafka-proxy.ts";
import { crc32c, sealBatch } from "../../support/record-batch.ts";

const [RECORDS, PARTITIONS, MIDDLE] = [10, 4, 4];
const PARTITION = partitionOfKey(Buffer.from("key-0"), PARTITIONS);
export const SMALL_RATE = ["--rate", `${RECORDS}`, "--keys", "1", "--partitions", `${PARTITIONS}`];
export const SMALL_LOAD = ["--duration", "1s", ...SMALL_RATE];
const KINDS = {
  drops: "lost",
  repeats: "duplicate",
  reorders: "out-of-order",
  changes: "changed",
  "breaks the checksum of": "changed",
  reveals: "aborted",
} as const satisfies Record<string, ViolationKind>;

export interface Tampering {
  readonly side: "Fetch" | "Produce";
  readonly damage: keyof typeof KINDS;
  readonly where: "middle" | "last";
  readonly compression: "none" | "zstd" | "lz4";
}

export const TAMPERINGS: readonly Tampering[] = (["Fetch", "Produce"] as const).flatMap((side) =>
  (Object.keys(KINDS) as Tampering["damage"][])
    // A broker rejects a wrong checksum, and only a Fetch response hides aborted records.
    .filter((damage) => side === "Fetch" || (damage !== "reveals" && damage !== "breaks the checksum of"))
    .flatMap((damage) =>
      (["middle", "last"] as const).flatMap((where) =>
        (["none", side === "Fetch" ? "zstd" : "lz4"] as const).map((compression) => ({ side, damage, where, compression })),
      ),
    ),
);

export const describeTampering = ({ side, damage, where, compression }: Tampering): string =>
  `a proxy that ${damage} the ${where} ${damage === "reveals" ? "aborted " : ""}record in ${side}, with compression ${compression}`;

export const readRecords = (batch: Uint8Array): DecodedRecord[] => [
  ...iterateRecords(batch, 0, (codec, payload) => decompress(codec, payload, 2 ** 26, loadAddon())),
];
const sequenceOf = ({ value }: DecodedRecord): number => Buffer.from(value!).readDoubleLE(SEQUENCE_AT);

/** Without a producer id, so that a broker stores whatever it receives. It has the codec of `like`. */
export function makeBatch(records: readonly DecodedRecord[], like: Uint8Array, baseOffset = records[0]!.offset): Buffer {
  const id = header.batchAttributes(like, 0) & header.COMPRESSION_MASK;
  const codec = id === 0 ? {} : { codec: { id, compress: (payload: Uint8Array) => compress(id, payload, loadAddon()) } };
  return sealBatch(Buffer.from(buildBatch({ records, baseOffset, ...codec }, (bytes, from, to) => crc32c(bytes.subarray(from, to)))));
}

/** Returns what passes in place of each record. A reordered record is held until the next one has passed. */
function makeEditor(damage: Tampering["damage"], target: number): (record: DecodedRecord) => DecodedRecord[] {
  let held: DecodedRecord | undefined;
  return (record) => {
    const sequence = sequenceOf(record);
    if (damage === "reorders" && sequence === target - 1) {
      held = record;
      return [];
    }
    if (sequence !== target) return [record];
    if (damage === "drops") return [];
    if (damage === "repeats") return [record, record];
    if (damage === "reorders")
      return [
        { ...record, offset: held!.offset },
        { ...held!, offset: record.offset },
      ];
    return [damage === "changes" ? { ...record, value: record.value!.with(500, record.value![500]! ^ 1) } : record];
  };
}

export function onFetched(proxy: KafkaProxy, edit: (data: PartitionData, askedOffset: bigint) => void): void {
  proxy.on(fetchApi, async ({ request, forward }) => {
    const response = await forward();
    for (const data of response.responses[0]?.partitions ?? [])
      edit(data, request.topics[0]!.partitions.find(({ partition }) => partition === data.partitionIndex)!.fetchOffset);
    return response;
  });
}

function tamperWithFetch(proxy: KafkaProxy, damage: Tampering["damage"], target: number): void {
  const edit = makeEditor(damage, target);
  onFetched(proxy, (data, askedOffset) => {
    const batches = listBatches(data).flatMap(({ bytes }) =>
      readRecords(bytes)
        .filter(({ offset }) => offset >= askedOffset)
        .flatMap(edit)
        .map((record) => {
          const batch = makeBatch([record], bytes);
          if (damage === "breaks the checksum of" && sequenceOf(record) === target) batch[header.CRC_AT]! ^= 1;
          return batch;
        }),
    );
    data.records = Buffer.concat(batches);
  });
}

/** Acknowledges the offsets that an honest broker would have assigned. */
function tamperWithProduce(proxy: KafkaProxy, damage: Tampering["damage"], target: number): void {
  const edit = makeEditor(damage, target);
  proxy.on(produceApi, async ({ request, forward }) => {
    const { name, partitionData } = request.topicData[0]!;
    const sent = partitionData[0]!.records as Uint8Array;
    const records = readRecords(sent);
    const passed = records.flatMap(edit);
    if (passed.length > 0) {
      partitionData[0]!.records = makeBatch(passed, sent, 0n);
      const response = await forward();
      if (response.responses[0]!.partitionResponses[0]!.errorCode !== 0) return response;
    }
    const partitionResponses = [newPartitionProduceResponse({ index: PARTITION, baseOffset: BigInt(sequenceOf(records[0]!)) })];
    return newProduceResponse({ responses: [newTopicProduceResponse({ name, partitionResponses })] });
  });
}

/** Turns the last record of the first aborted batch into a plain one. `onRevealed` receives its place. */
function reveal(proxy: KafkaProxy, onRevealed: (partition: number, offset: number) => void): void {
  let isDone = false;
  onFetched(proxy, (data) => {
    const batches = listBatches(data).map(({ bytes, isHidden }) => {
      if (isDone || !isHidden || (header.batchAttributes(bytes, 0) & header.CONTROL_BIT) !== 0) return bytes;
      const record = readRecords(bytes).at(-1)!;
      isDone = true;
      onRevealed(data.partitionIndex, Number(record.offset));
      return makeBatch([record], bytes);
    });
    data.records = Buffer.concat(batches);
  });
}

/** Resolves with what the bench has reported, and what it should have reported. */
export async function runTampered(brokerPort: number, { side, damage, where, compression }: Tampering) {
  using proxy = new KafkaProxy(brokerPort);
  const target = where === "last" ? RECORDS - 1 : MIDDLE;
  const offset = side === "Produce" && damage === "repeats" ? target + 1 : target;
  const violation = { kind: KINDS[damage], partition: PARTITION, offset, records: 1 };
  if (damage === "reveals") reveal(proxy, (partition, offset) => Object.assign(violation, { partition, offset }));
  else (side === "Fetch" ? tamperWithFetch : tamperWithProduce)(proxy, damage, target);
  // Records are aborted after the first commit. With one record, they are the last of the run.
  const load = damage === "reveals" && where === "last" ? SMALL_LOAD.with(SMALL_LOAD.indexOf("--rate") + 1, "1") : SMALL_LOAD;
  const end = await runBench(proxy.bootstrap, [...load, "--compression", compression, ...(damage === "reveals" ? ["--transactions"] : [])]);
  const wanted: ReturnType<typeof summarize> = { exitCode: 1, verdict: "violated", failure: null, violations: [violation] };
  return { found: summarize(end), wanted };
}

/**
 * `weir produce TOPIC` writes a record for each line of stdin. Lines are sent as they arrive, in batches by partition. While
 * they wait for their acknowledgements, at most 4 MiB more are read. Exit code 0 means that every line was acknowledged.
 *
 * Each record passes `client/records/write-check.ts` before it is sent. If stdin is a file in the JSON export format, the whole file is
 * checked first, and so is the start of a pipe. A refusal there stores nothing.
 */
import { invalidValue, usage } from "../../../base/trouble.ts";
import { KafkaClient } from "../../../client/kafka-client.ts";
import { Producer } from "../../../client/producer.ts";
import { readTopicSample, readWriteSettings } from "../../../client/records/read-write-facts.ts";
import type { WrittenTopic } from "../../../client/records/topic-schemas.ts";
import { WriteCheck } from "../../../client/records/write-check.ts";
import { WriteRefusal } from "../../../client/records/write-refusal.ts";
import { loadAddon } from "../../../native/load-addon.ts";
import { type BlockCodecs, Codec, compress } from "../../../protocol/compression.ts";
import type { RecordHeader } from "../../../protocol/records.ts";
import { DELIVER_AT_HEADER } from "../../../protocol/writes/due-time.ts";
import { PARTITIONER_NAMES, type PartitionerName } from "../../../protocol/writes/key-fits.ts";
import { noSuchPartition, renderJson } from "../../output.ts";
import { makeProgress } from "../../progress.ts";
import type { BrokerSession } from "../broker-session.ts";
import { openSchemas } from "../schemas/produce-schemas.ts";
import { type Chunks, gatherInput } from "./input-lines.ts";
import { type BadLine, LineSender, type ReadRecords } from "./line-sender.ts";
import { explainTime, parseTime, showTime } from "./positions.ts";
import { type InputArguments, listParts, ProduceInput } from "./produce-input.ts";
import { addRemedy } from "./produce-remedies.ts";
import { StdinFile } from "./stdin-file.ts";

/** Records without a key go to the next partition after this many bytes. */
const STICKY_BYTES = 64 * 1024;

export interface ProduceArguments extends InputArguments {
  /** The partition that all records go to. If it is undefined, a record goes to the partition of its key, or to any partition. */
  readonly partition: number | undefined;
  readonly partitioner: string | undefined;
  /** The codes of the refusals that `--allow` overrides. */
  readonly allowed: readonly string[];
  readonly acks: string;
  readonly compression: string;
  readonly isIdempotent: boolean;
  /**
   * When share groups may deliver the records: at the time `deliverAt`, or `delayMs` after each line is read. At most one of the two is
   * set.
   */
  readonly deliverAt?: string | undefined;
  readonly delayMs?: number | undefined;
}

const ACKS = new Map<string, -1 | 0 | 1>([
  ["all", -1],
  ["-1", -1],
  ["1", 1],
  ["0", 0],
]);

export function parseAcks(text: string): -1 | 0 | 1 {
  const acks = ACKS.get(text);
  if (acks === undefined) throw invalidValue("--acks", text, "use all, 1 or 0");
  return acks;
}

export function parseCompression(text: string): number {
  const codec = new Map<string, number>(Object.entries(Codec)).get(text);
  if (codec === undefined) throw invalidValue("--compression", text, `use one of ${Object.keys(Codec).join(", ")}`);
  return codec;
}

function parsePartitioner(text: string | undefined): PartitionerName | undefined {
  const name = PARTITIONER_NAMES.find((each) => each === text);
  if (text !== undefined && name === undefined) throw invalidValue("--partitioner", text, `use one of ${PARTITIONER_NAMES.join(", ")}`);
  return name;
}

/**
 * Returns a function that builds the header `weir.deliver-at` from a record's timestamp. It builds none without a delivery option. Throws
 * the error "usage" if the options are invalid.
 */
export function parseDelivery(
  { deliverAt, delayMs }: Pick<ProduceArguments, "deliverAt" | "delayMs">,
  nowMs: number,
  warn: (text: string) => void,
): (timestamp: bigint) => readonly RecordHeader[] {
  const dueAt = (timeMs: bigint): readonly RecordHeader[] => [{ key: DELIVER_AT_HEADER, value: Buffer.from(String(timeMs)) }];
  if (deliverAt === undefined) return (timestamp) => (delayMs === undefined ? [] : dueAt(timestamp + BigInt(delayMs)));
  if (delayMs !== undefined) throw usage("--deliver-at and --delay-ms both give the time of delivery", "use one of them");
  const timeMs = parseTime("--deliver-at", deliverAt, nowMs, { isFuture: true });
  const note = explainTime(deliverAt, showTime(timeMs));
  if (note !== undefined) warn(note);
  return () => dueAt(timeMs);
}

export async function produce(session: BrokerSession, args: ProduceArguments, open: () => Chunks): Promise<void> {
  const { client, output, print, warn } = session;
  const acks = parseAcks(args.acks);
  const codec = parseCompression(args.compression);
  const partitioner = parsePartitioner(args.partitioner);
  const headersAt = parseDelivery(args, client.options.clock.wallMs(), warn);
  const addon = loadAddon();
  const topic = await openTopic(session, args, addon);
  const opened = await openSchemas(session, topic, listParts(args), args.schemas).catch((error: unknown) => {
    throw error instanceof WriteRefusal ? addRemedy(args.topic, error) : error;
  });
  if (args.isTyped && opened.byDefault.length > 0)
    warn(`type JSON, which is encoded by the schema of ${opened.byDefault.map((part) => `${args.topic}-${part}`).join(" and ")}`);
  const packing = codec === 0 ? undefined : { id: codec, compress: (payload: Uint8Array) => compress(codec, payload, addon) };
  const check = new WriteCheck(topic, { ...args, partitioner, schemas: opened.schemas, codec: packing });
  const producer = new Producer({
    client,
    topic: args.topic,
    acks,
    isIdempotent: args.isIdempotent && acks === -1,
    codec,
    blocks: addon,
    crc32c: (bytes, start, end) => addon.crc32c(bytes, start, end),
  });
  const isByLine = (args.split ?? "lines") === "lines";
  const sender = new LineSender(producer, acks !== 0, isByLine ? "line" : "record");
  const input = new ProduceInput(args, topic.partitionCount, opened);
  const { clock, random } = client.options;
  const showProgress = makeProgress(clock);
  const isImport = args.layout === "json";
  const file = isImport ? StdinFile.tryOpen() : undefined;
  const showShare = (): string => (file === undefined ? "" : `, ${Math.floor(100 * file.share)} % of the file`);
  const addHeaders = (records: ReadRecords["records"], nowMs: number) => {
    const delivery = headersAt(BigInt(nowMs));
    const shared = [...args.headers, ...delivery];
    return records.map((each) => ({ ...each, headers: each.headers ? [...args.headers, ...each.headers, ...delivery] : shared }));
  };
  const findRefused = async (records: ReturnType<typeof addHeaders>, nowMs: number): Promise<BadLine | undefined> => {
    const refused = await check.check(records, nowMs);
    return refused && { line: records[refused.index]!.line, trouble: addRemedy(args.topic, refused.refusal) };
  };
  const checkTogether = async (): Promise<void> => {
    const refusal = await check.checkTogether();
    if (refusal !== undefined) throw addRemedy(args.topic, refusal, `; ${sender.describeTotal()}`);
  };
  if (file !== undefined) {
    for await (const read of input.read(() => file.read())) {
      const bad = (await findRefused(addHeaders(read.records, clock.wallMs()), clock.wallMs())) ?? read.bad;
      if (bad !== undefined) throw sender.explainBadLine(bad);
      showProgress(() => `checking${showShare()}`);
    }
    await checkTogether();
  }
  const openInput = () => gatherInput(file?.read() ?? open(), clock, isImport && !args.isTyped && file === undefined);
  for await (const read of input.read(openInput)) {
    const nowMs = clock.wallMs();
    const all = addHeaders(read.records, nowMs);
    const bad = (file === undefined ? await findRefused(all, nowMs) : undefined) ?? read.bad;
    const records = bad === undefined ? all : all.filter(({ line }) => line < bad.line);
    if (isImport && bad !== undefined && sender.total === 0) throw sender.explainBadLine(bad);
    if (file === undefined) await checkTogether();
    const [firstPartition, now] = [random.nextInt(topic.partitionCount), BigInt(nowMs)];
    let keylessBytes = 0;
    const spread = ({ value }: (typeof records)[number]): number => {
      keylessBytes += 1 + (value?.length ?? 0);
      return (firstPartition + Math.floor(keylessBytes / STICKY_BYTES)) % topic.partitionCount;
    };
    const complete = records.map((each) => ({ ...each, timestamp: each.timestamp ?? now }));
    await sender.send(Map.groupBy(complete, (each) => check.getPartition(each) ?? spread(each)));
    if (bad !== undefined) throw sender.explainBadLine(bad);
    if (!args.isTyped) showProgress(() => `${sender.total.toLocaleString("en-US")} records written${showShare()}`);
  }
  // Empty input causes a warning, because an export that has failed at its start leaves an empty file.
  if ((isImport || !isByLine) && sender.total === 0) warn("the input has no records");
  if (output === "json")
    await print(renderJson({ topic: args.topic, records: sender.total, partitions: Object.fromEntries(sender.counts) }));
}

/** A broker with automatic topic creation creates a missing topic. */
async function openTopic(
  { client }: BrokerSession,
  { topic: name, partition }: ProduceArguments,
  blocks: BlockCodecs,
): Promise<WrittenTopic> {
  const info = (await client.retrying(() => client.topics([name], true)))[0]!;
  const partitionCount = info.partitions.length;
  if (partition !== undefined && partition >= partitionCount) throw noSuchPartition(partition, name, partitionCount);
  let sample: ReturnType<WrittenTopic["readSample"]> | undefined;
  const readSample = () => (sample ??= readTopicSample((signal) => new KafkaClient({ ...client.options, signal }), name, blocks));
  return { name, partitionCount, settings: await readWriteSettings(client, info), readSample };
}

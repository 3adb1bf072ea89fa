/**
 * `weir produce TOPIC` writes a record for each line of stdin. Lines are sent as they arrive, in batches by partition. The next read from
 * stdin waits for the acknowledgements, so memory is bounded by one read and a line. Exit code 0 means that every line was acknowledged.
 *
 * If stdin is a file in the JSON export format, the whole file is checked first. Then a bad line or a missing partition stores nothing, and
 * warnings come before the writes.
 */
import { invalidValue, usage } from "../../../base/trouble.ts";
import { Producer } from "../../../client/producer.ts";
import { PARTITIONER_NAMES, PARTITIONERS, type PartitionerName } from "../../../client/records/key-partitions.ts";
import { loadAddon } from "../../../native/load-addon.ts";
import { Codec } from "../../../protocol/compression.ts";
import type { RecordHeader } from "../../../protocol/records.ts";
import { noSuchPartition, renderJson } from "../../output.ts";
import { makeProgress } from "../../progress.ts";
import type { BrokerSession } from "../broker-session.ts";
import type { Chunks } from "./input-lines.ts";
import { LineSender } from "./line-sender.ts";
import { explainTime, parseTime, showTime } from "./positions.ts";
import { ProduceChecks } from "./produce-checks.ts";
import { type InputArguments, ProduceInput } from "./produce-input.ts";
import { StdinFile } from "./stdin-file.ts";

export interface ProduceArguments extends InputArguments {
  /** The partition that all records go to. If it is undefined, a record goes to the partition of its key, or to any partition. */
  readonly partition: number | undefined;
  readonly partitioner: string | undefined;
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
const DELIVER_AT = "weir.deliver-at";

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
  const dueAt = (timeMs: bigint): readonly RecordHeader[] => [{ key: DELIVER_AT, value: Buffer.from(String(timeMs)) }];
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
  const partitionCount = await openTopic(session, args);
  const checks = new ProduceChecks(session, { ...args, partitioner }, partitionCount);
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
  const input = new ProduceInput(session, args, partitionCount);
  await input.openSchemas();
  const { clock, random } = client.options;
  const showProgress = makeProgress(clock);
  const file = args.layout === "json" ? StdinFile.tryOpen() : undefined;
  const showShare = (): string => (file === undefined ? "" : `, ${Math.floor(100 * file.share)} % of the file`);
  if (file !== undefined)
    for await (const { records, bad } of input.read(() => file.read())) {
      if (bad !== undefined) throw sender.explainBadLine(bad);
      await checks.check(records);
      showProgress(() => `checking${showShare()}`);
    }
  checks.finish();
  for await (const { records, bad } of input.read(file === undefined ? open : () => file.read())) {
    if (file === undefined) await checks.check(records);
    const partitionOfKey = PARTITIONERS[checks.partitioner];
    const nowMs = BigInt(clock.wallMs());
    const delivery = headersAt(nowMs);
    const shared = [...args.headers, ...delivery];
    const anyPartition = random.nextInt(partitionCount);
    const complete = records.map(({ line, key, value, headers, partition, timestamp = nowMs }) => ({
      line,
      key,
      value,
      timestamp,
      headers: headers === undefined ? shared : [...args.headers, ...headers, ...delivery],
      partition: partition ?? args.partition ?? (key === null ? anyPartition : partitionOfKey(key, partitionCount)),
    }));
    await sender.send(Map.groupBy(complete, ({ partition }) => partition));
    if (bad !== undefined) throw sender.explainBadLine(bad);
    if (!args.isTyped) showProgress(() => `${sender.total.toLocaleString("en-US")} records written${showShare()}`);
  }
  checks.finish();
  // Empty input causes a warning, because an export that has failed at its start leaves an empty file.
  if ((args.layout === "json" || !isByLine) && sender.total === 0) warn("the input has no records");
  if (output === "json")
    await print(renderJson({ topic: args.topic, records: sender.total, partitions: Object.fromEntries(sender.counts) }));
}

/** Returns the topic's partition count. A broker with automatic topic creation creates a missing topic. */
async function openTopic({ client }: BrokerSession, { topic, partition }: ProduceArguments): Promise<number> {
  const count = await client.retrying(async () => {
    const [info] = await client.topics([topic], true);
    return info?.partitions.length ?? 0;
  });
  if (partition === undefined || partition < count) return count;
  throw noSuchPartition(partition, topic, count);
}

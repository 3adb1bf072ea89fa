/**
 * How long one ListOffsets takes for partitions that are not open: in as many topics, and in one topic.
 *
 *   bun test/bench/cold-topics.ts [--partitions 600,6000] [--runs 3] [--executable PATH]
 *
 * The bucket is a stand-in in this process, with the latency of S3 Standard. Each partition has one record, and no two partitions of a
 * request share an object. Each request is the first one of a new broker, and is sent before that broker opens anything in the background.
 * The column "GETs" proves that: it counts the reads of segment objects during the request. Several executables read the same objects.
 */
import { resolve as resolvePath } from "node:path";
import { parseArgs } from "node:util";
import { createTopicsApi, newCreatableTopic, newCreateTopicsRequest } from "../../src/protocol/messages/create-topics.ts";
import { listOffsetsApi, newListOffsetsPartition, newListOffsetsRequest } from "../../src/protocol/messages/list-offsets.ts";
import { produceApi } from "../../src/protocol/messages/produce.ts";
import { BUCKET_ENVIRONMENT } from "../chaos/hosts/bucket.ts";
import { FakeS3 } from "../support/fake-s3.ts";
import { KafkaConnection } from "../support/kafka-connection.ts";
import { produceRequest, produceVersion } from "../support/raw-client.ts";
import { encodeBatch } from "../support/record-batch.ts";
import { delayByModel, LATENCY_MODELS } from "../support/s3-latency.ts";
import { TemporaryFolder } from "../support/temporary.ts";
import { WeirProcess, weirExecutable } from "../support/weir-process.ts";

const WIDE = "wide";
const TOPICS_PER_REQUEST = 100;
/** What is asked for, and the offset that is right. */
const LOOKUPS = [
  { name: "latest", timestamp: -1n, offset: 1n },
  { name: "by time", timestamp: 1n, offset: 0n },
] as const;

const { values } = parseArgs({
  options: {
    partitions: { type: "string", default: "600,6000" },
    runs: { type: "string", default: "3" },
    executable: { type: "string", multiple: true, default: [weirExecutable] },
  },
});
const counts = values.partitions.split(",").map(Number);

using folder = new TemporaryFolder("cold-topics");
await using bucket = new FakeS3();
let segmentReads = 0;
let onSegmentWritten = (): void => {};
bucket.intercept = ({ method, key }) => {
  bucket.requests.length = 0;
  if (key.includes("/data/") && method === "GET") segmentReads += 1;
  if (key.includes("/data/") && method === "PUT") onSegmentWritten();
  return undefined;
};

function start(executable: string): Promise<WeirProcess> {
  const settings = {
    "object.store": `s3://bucket/weir?region=us-east-1&endpoint=${bucket.endpoint}&pathStyle=true`,
    "merge.interval.ms": "-1",
    "upload.interval.ms": "10",
  };
  return WeirProcess.start({ folder: folder.path, settings, environment: BUCKET_ENVIRONMENT, executable: resolvePath(executable) });
}

const nameTopics = (count: number): string[] => Array.from({ length: count }, (_, index) => `narrow-${index}`);

/** Object N gets the record of the Nth narrow topic, and that of the wide topic's partition N. */
async function fill(count: number): Promise<void> {
  await using weir = await start(values.executable[0]!);
  using connection = await KafkaConnection.open(weir.kafkaPort);
  const names = nameTopics(count);
  const all = [WIDE, ...names].map((name) => newCreatableTopic({ name, numPartitions: name === WIDE ? count : 1, replicationFactor: 1 }));
  for (let first = 0; first < all.length; first += TOPICS_PER_REQUEST) {
    const request = newCreateTopicsRequest({ topics: all.slice(first, first + TOPICS_PER_REQUEST), timeoutMs: 60_000 });
    await connection.request(createTopicsApi, 7, request);
  }
  const batch = encodeBatch({ values: ["a record"], timestampMs: Date.now() });
  for (const [index, name] of names.entries()) {
    const uploaded = new Promise<void>((resolve) => {
      onSegmentWritten = resolve;
    });
    const request = produceRequest(name, 0, batch);
    request.topicData.push(...produceRequest(WIDE, index, batch).topicData);
    const { responses } = await connection.request(produceApi, produceVersion, request);
    if (responses.some(({ partitionResponses }) => partitionResponses[0]!.errorCode !== 0)) throw new Error(`${name} rejects its record`);
    await uploaded;
  }
  await weir.stop();
}

async function measure(executable: string, count: number, isWide: boolean, { timestamp, offset }: (typeof LOOKUPS)[number]) {
  const ask = (length: number) => Array.from({ length }, (_, partitionIndex) => newListOffsetsPartition({ partitionIndex, timestamp }));
  const topics = isWide ? [{ name: WIDE, partitions: ask(count) }] : nameTopics(count).map((name) => ({ name, partitions: ask(1) }));
  await using weir = await start(executable);
  using connection = await KafkaConnection.open(weir.kafkaPort);
  const [startMs, readsBefore] = [performance.now(), segmentReads];
  const response = await connection.request(listOffsetsApi, 7, newListOffsetsRequest({ topics }));
  const result = { tookMs: performance.now() - startMs, reads: segmentReads - readsBefore };
  const rightCount = response.topics.flatMap(({ partitions }) => partitions).filter((one) => one.offset === offset).length;
  if (rightCount !== count) throw new Error(`${rightCount} of ${count} offsets are right`);
  await weir.stop();
  return result;
}

type Result = Awaited<ReturnType<typeof measure>>;
const findMedian = (results: readonly Result[]): Result =>
  results.toSorted((left, right) => left.tookMs - right.tookMs)[results.length >> 1]!;

await fill(Math.max(...counts));
bucket.delayMs = delayByModel(bucket.objects, LATENCY_MODELS.standard);
console.log(
  "| Executable | Partitions | Lookup | As many topics, ms | GETs | One topic, ms | GETs | Ratio |\n|---|---|---|---|---|---|---|---|",
);
for (const executable of values.executable) {
  for (const count of counts) {
    for (const lookup of LOOKUPS) {
      const [narrow, wide]: [Result[], Result[]] = [[], []];
      for (let run = 0; run < Number(values.runs); run++) {
        narrow.push(await measure(executable, count, false, lookup));
        wide.push(await measure(executable, count, true, lookup));
      }
      const [many, one] = [findMedian(narrow), findMedian(wide)];
      const figures = [many, one].flatMap(({ tookMs, reads }) => [tookMs.toFixed(0), reads]);
      console.log(`| ${[executable, count, lookup.name, ...figures, (many.tookMs / one.tookMs).toFixed(2)].join(" | ")} |`);
    }
  }
}

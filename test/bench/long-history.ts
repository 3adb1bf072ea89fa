/**
 * What a bucket's past costs a broker that starts on it.
 *
 *   bun test/bench/long-history.ts --terabytes N [--partitions 1000] [--latency] [--starts 1] [--executable FILE]...
 *
 * The bucket is a stand-in in this process. Its old objects have real indexes and no records (`long-history/past.ts`). A petabyte takes
 * about a minute to build. With --latency, requests take as long as S3's. Prints one line of JSON for each start:
 *
 * - `readyMs`: from the start of the process until /readyz answers with 200.
 * - `peakMiB`: the highest resident memory until every partition has accepted a record.
 * - `snapshotBytes`: the size of the snapshot that the broker has loaded.
 * - `pageGets`: the most pages that were read for the first block at one of 20 random offsets and times.
 */
import { parseArgs } from "node:util";
import { forEachAtOnce } from "../../src/base/collections/lists.ts";
import { isPageKey } from "../../src/storage/upload/object-keys.ts";
import { BUCKET_ENVIRONMENT } from "../chaos/hosts/bucket.ts";
import { FakeS3, type SeenRequest } from "../support/fake-s3.ts";
import { KafkaConnection } from "../support/kafka-connection.ts";
import { createTopicRaw, fetchRecords, listOffset, produceValues } from "../support/raw-client.ts";
import { drawLatencyMs } from "../support/s3-latency.ts";
import { TemporaryFolder } from "../support/temporary.ts";
import { type WeirOptions, WeirProcess, weirExecutable } from "../support/weir-process.ts";
import { Past, WEEK_MS } from "./long-history/past.ts";
import { readPeakResidentBytes } from "./process-usage.ts";

const PREFIX = "weir";
const TOPIC = "history";
const READY_TIMEOUT_MS = 600_000;
const PRODUCES_AT_ONCE = 50;
const OLD_READS = 20;

const { values } = parseArgs({
  options: {
    terabytes: { type: "string" },
    partitions: { type: "string", default: "1000" },
    latency: { type: "boolean", default: false },
    starts: { type: "string", default: "1" },
    executable: { type: "string", multiple: true, default: [weirExecutable] },
  },
});
const [terabytes, partitions, starts] = [Number(values.terabytes), Number(values.partitions), Number(values.starts)];
if (!(Number.isFinite(terabytes) && terabytes >= 0)) throw new Error("--terabytes needs a number, such as 0.5 or 600");
if (!(Number.isInteger(partitions) && partitions > 0)) throw new Error("--partitions needs a whole number above 0");
if (!(Number.isInteger(starts) && starts > 0)) throw new Error("--starts needs a whole number above 0");

async function createCluster(options: WeirOptions): Promise<void> {
  await using weir = await WeirProcess.start(options);
  const connection = await KafkaConnection.open(weir.kafkaPort);
  const { errorCode, errorMessage } = await createTopicRaw(connection, TOPIC, { partitions, configs: { "retention.ms": "-1" } });
  connection.close();
  if (errorCode !== 0) throw new Error(`the topic was not created: ${errorMessage}`);
  if ((await weir.stop()) !== 0) throw new Error(`the broker did not stop cleanly:\n${weir.logTail()}`);
}

/** The figures count only if the broker serves every partition from the end of its past. */
async function appendToAll(weir: WeirProcess, connection: KafkaConnection, past: Past): Promise<void> {
  await forEachAtOnce(new Array(partitions).keys(), PRODUCES_AT_ONCE, async (partition) => {
    const { errorCode, baseOffset } = await produceValues(connection, TOPIC, partition, ["new"]);
    const endOffset = past.getEndOffset(partition);
    if (errorCode === 0 && Number(baseOffset) === endOffset) return;
    throw new Error(
      `partition ${partition} ends at ${endOffset}, but answered error ${errorCode} and offset ${baseOffset}:\n${weir.logTail()}`,
    );
  });
}

/** The blocks have no records, so the answers are errors. The requests up to the first block are those of a real read. */
async function countPageGets(connection: KafkaConnection, s3: FakeS3, past: Past): Promise<number> {
  const isBlock = ({ key, headers }: SeenRequest): boolean => key.includes("/data/0-") && /=\d/.test(headers.get("range") ?? "");
  let most = 0;
  for (let read = 0; read < OLD_READS && past.objectCount >= partitions; read++) {
    const [partition, share] = [Math.floor(Math.random() * partitions), 0.9 * Math.random()];
    s3.requests.length = 0;
    if (read % 2 === 0) await fetchRecords(connection, TOPIC, partition, Math.floor(share * past.getEndOffset(partition)));
    else await listOffset(connection, TOPIC, partition, BigInt(Math.floor(past.endMs - WEEK_MS * (1 - share))));
    const first = s3.requests.findIndex(isBlock);
    if (first < 0) throw new Error(`no block of partition ${partition} was read`);
    most = Math.max(most, s3.requests.slice(0, first).filter(({ key }) => isPageKey(key)).length);
  }
  return most;
}

async function measureStart(options: WeirOptions, s3: FakeS3, past: Past) {
  await using weir = await WeirProcess.start({ ...options, readyTimeoutMs: READY_TIMEOUT_MS });
  const ranges = await weir.readMetric("weir_metadata_ranges");
  const connection = await KafkaConnection.open(weir.kafkaPort);
  await appendToAll(weir, connection, past);
  const peakMiB = Math.round(readPeakResidentBytes(weir.pid) / 2 ** 20);
  const pageGets = await countPageGets(connection, s3, past);
  connection.close();
  await weir.kill();
  return { ranges, readyMs: Math.round(weir.startMs), peakMiB, snapshotBytes: past.snapshotBytes, pageGets };
}

function showProgress(done: number): void {
  if (process.stderr.isTTY) process.stderr.write(`\r${done} of ${partitions} partitions${done === partitions ? "\n" : ""}`);
}

await using s3 = new FakeS3();
const settings = { "object.store": `s3://bucket/${PREFIX}?region=us-east-1&endpoint=${s3.endpoint}&pathStyle=true` };
{
  using folder = new TemporaryFolder("long-history");
  await createCluster({ folder: folder.path, settings, environment: BUCKET_ENVIRONMENT });
}
const past = await Past.add(s3, { prefix: PREFIX, topic: TOPIC, terabytes, onPartition: showProgress });
s3.intercept = (request) => past.answer(request);
if (values.latency) s3.delayMs = (request) => drawLatencyMs(request, request.body.length + (s3.objects.get(request.key)?.length ?? 0));
const built = new Map(s3.objects);
for (const executable of new Array(starts).fill(values.executable).flat()) {
  // Each start finds the same bucket, and has a new WAL.
  s3.objects.clear();
  for (const [key, bytes] of built) s3.objects.set(key, bytes);
  Bun.gc(true);
  using folder = new TemporaryFolder("long-history");
  const figures = await measureStart({ folder: folder.path, settings, environment: BUCKET_ENVIRONMENT, executable }, s3, past);
  console.log(JSON.stringify({ terabytes, partitions, objects: past.objectCount, pages: past.pageCount, ...figures }));
}

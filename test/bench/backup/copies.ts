/** The rows of `../backup.ts` in which a broker has written the objects. Its records are random, so they are stored uncompressed. */
import { randomBytes } from "node:crypto";
import { BUCKET_ENVIRONMENT } from "../../chaos/hosts/bucket.ts";
import { FakeS3 } from "../../support/fake-s3.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { createTopicRaw, produceBatch } from "../../support/raw-client.ts";
import { encodeBatch } from "../../support/record-batch.ts";
import { delayByModel, LATENCY_MODELS } from "../../support/s3-latency.ts";
import { startSlowBucket } from "../../support/slow-bucket.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { type WeirOptions, WeirProcess } from "../../support/weir-process.ts";
import { type Row, runCommand, toUrl } from "./command.ts";

export const TOPIC = "records";
/** A busy partition gets objects of its own, so more partitions would make smaller objects. */
const PARTITIONS = 1;
const PHASE_MS = 3_000;
const ROUNDS = 2;
const PRODUCE_EVERY_MS = 2;

async function produce(connection: KafkaConnection, partition: number, batch: Uint8Array): Promise<void> {
  const { errorCode } = await produceBatch(connection, TOPIC, partition % PARTITIONS, batch);
  if (errorCode !== 0) throw new Error(`Produce answered error ${errorCode}`);
}

function describeBroker(folder: string, store: string, objectMiB: number): WeirOptions {
  const settings = { "object.store": store, "upload.size.bytes": `${objectMiB}MiB`, "merge.interval.ms": "-1" };
  return { folder, settings, environment: BUCKET_ENVIRONMENT };
}

/** Objects are cut by their size, also on a slow machine. Afterwards the bucket has everything. */
async function fill(options: WeirOptions, megabytes: number): Promise<void> {
  await using weir = await WeirProcess.start({ ...options, settings: { ...options.settings, "upload.interval.ms": "3600000" } });
  using connection = await KafkaConnection.open(weir.kafkaPort);
  await createTopicRaw(connection, TOPIC, { partitions: PARTITIONS });
  const batch = encodeBatch({ values: Array.from({ length: 1_000 }, () => randomBytes(990)) });
  for (let sent = 0; sent < megabytes; sent++) await produce(connection, sent, batch);
  if ((await weir.stop(120_000)) !== 0) throw new Error(`the broker did not stop cleanly:\n${weir.logTail()}`);
}

/** The speed counts from the first request for a segment object to the last. */
export async function measureCopies(executables: readonly string[], objectMiB: number, megabytes: number): Promise<readonly Row[]> {
  using folder = new TemporaryFolder("backup");
  await using s3 = new FakeS3();
  let span: { firstMs: number; lastMs: number } | undefined;
  s3.intercept = ({ method, key }) => {
    s3.requests.length = 0;
    if (!key.includes("/data/")) return undefined;
    span = { firstMs: span?.firstMs ?? performance.now(), lastMs: performance.now() };
    // A process that grows to hold the copies stalls in page faults, which no real bucket does.
    return method === "PUT" && key.startsWith("backup") ? new Response(null) : undefined;
  };
  const store = toUrl(s3.endpoint, "weir");
  await fill(describeBroker(folder.path, store, objectMiB), megabytes);
  const rows: Row[] = [];
  for (const executable of executables) {
    let fullSpeed: number | undefined;
    for (const [hasLatency, ...options] of [[false], [true], [true, "--buffer", "512MiB"]] as const) {
      s3.delayMs = hasLatency ? delayByModel(s3.objects, LATENCY_MODELS.standard) : () => 0;
      span = undefined;
      const command = [executable, "backup", "create", toUrl(s3.endpoint, `backup-${rows.length}`), "--output", "json", ...options];
      const { stdout, seconds, peakMB } = await runCommand(command, store);
      const { copiedObjects, copiedBytes } = JSON.parse(stdout) as { copiedObjects: number; copiedBytes: number };
      const speed = copiedBytes / 1000 / (span!.lastMs - span!.firstMs);
      fullSpeed ??= speed;
      const row = `${copiedObjects} objects of ${(copiedBytes / copiedObjects / 2 ** 20).toFixed(1)} MiB, ${hasLatency ? "S3's" : "no"} latency ${options.join(" ")}`;
      rows.push({ row, "MB/s": Math.round(speed), "%": Math.round((100 * speed) / fullSpeed), s: seconds.toFixed(1), "peak MB": peakMB });
    }
  }
  return rows;
}

/** Gives the waits for the acknowledgements. No record waits for the one before it. */
export async function produceSteadily(connection: KafkaConnection): Promise<number[]> {
  const batch = encodeBatch({ values: [randomBytes(1_000)] });
  const waits: Promise<number>[] = [];
  for (const startMs = performance.now(); waits.length < PHASE_MS / PRODUCE_EVERY_MS; ) {
    const dueMs = startMs + waits.length * PRODUCE_EVERY_MS;
    if (dueMs > performance.now()) await Bun.sleep(Math.ceil(dueMs - performance.now()));
    const sentMs = performance.now();
    waits.push(produce(connection, waits.length, batch).then(() => performance.now() - sentMs));
  }
  return Promise.all(waits);
}

/** First points follow each other without a pause. The buckets have S3's latency, and run on core 1. */
export async function measureProducers(executable: string, megabytes: number): Promise<readonly Row[]> {
  using folder = new TemporaryFolder("backup");
  // A real bucket takes no processor from a broker.
  const wrapper = ["taskset", "-c", "1"];
  await using source = await startSlowBucket("standard", { wrapper });
  await using target = await startSlowBucket("standard", { wrapper, forgets: true });
  const options = describeBroker(folder.path, source.urlOf("weir"), 64);
  await fill(options, megabytes);
  await using weir = await WeirProcess.start(options);
  using connection = await KafkaConnection.open(weir.kafkaPort);
  await produceSteadily(connection);
  const phases = { "without a backup": undefined, "during a backup": [], "during a backup on another core": wrapper };
  const waits = new Map<string, number[]>();
  let backups = 0;
  for (let round = 0; round < ROUNDS; round++) {
    for (const [name, before] of Object.entries(phases)) {
      let isOver = false;
      const backUp = async (): Promise<void> => {
        while (before !== undefined && !isOver) {
          const command = [...before, executable, "backup", "create", target.urlOf(`backup-${backups++}`)];
          await runCommand(command, source.urlOf("weir"), () => isOver);
        }
      };
      const producing = produceSteadily(connection).finally(() => {
        isOver = true;
      });
      const [measured] = await Promise.all([producing, backUp()]);
      waits.getOrInsert(name, []).push(...measured);
    }
  }
  return Array.from(waits, ([name, values]) => {
    values.sort((left, right) => left - right);
    const at = (share: number): string => values[Math.floor(share * values.length)]!.toFixed(2);
    return { row: `${values.length} records ${name}`, "p50 ms": at(0.5), "p99 ms": at(0.99) };
  });
}

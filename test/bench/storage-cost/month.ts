/**
 * One busy topic with a retention of an hour beside 100 quiet topics without a limit. The live bytes are counted here, from what was produced and
 * the retention time alone. The bucket's bytes are those of a listing.
 */
import { fetchAll } from "../../support/raw-client.ts";
import { AgingBroker, DAY_MS, HOUR_MS, MINUTE_MS } from "./aging-broker.ts";

export interface MonthSample {
  readonly hour: number;
  readonly liveBytes: number;
  /** Of segment objects. */
  readonly bucketBytes: number;
  /** The metadata log and its snapshots. Their size does not shrink with the scale of the simulation. */
  readonly metadataBytes: number;
  /** Of objects that were replaced in the last 24 hours and are still there. */
  readonly replacedBytes: number;
  /** Of the partition that has the most. */
  readonly rangeCount: number;
  readonly objectCount: number;
  /** Since the start. */
  readonly producedBytes: number;
  readonly sentBytes: number;
}

export interface MonthOptions {
  readonly hours: number;
  /** Each has a batch of the busy topic, and a record for some of the quiet topics. */
  readonly uploadsPerHour: number;
  readonly onSample: (sample: MonthSample) => void;
}

const QUIET_TOPICS = Array.from({ length: 100 }, (_, at) => `quiet-${at}`);
const BUSY_BYTES_PER_HOUR = 2_400_000;
const QUIET_VALUE_BYTES = 200;
/** Not a divisor of an hour, so that samples meet every phase of merging. */
const SAMPLE_EVERY_MS = 37 * MINUTE_MS;

/** Each quiet topic gets a record an hour. At the end a new broker reads all of them. Rejects when one is missing. */
export function simulateMonth({ hours, uploadsPerHour, onSample }: MonthOptions): Promise<void> {
  return AgingBroker.run([], async (broker) => {
    const { clock } = broker;
    await broker.createTopic("busy", { "retention.ms": String(HOUR_MS) });
    for (const topic of QUIET_TOPICS) await broker.createTopic(topic);
    const startMs = clock.monotonicMs();
    const value = broker.makeValue("busy", BUSY_BYTES_PER_HOUR);
    const batchBytes = BUSY_BYTES_PER_HOUR / uploadsPerHour;
    let busy: { readonly atMs: number; readonly sizeBytes: number }[] = [];
    let [quietBytes, quietCount, producedBytes, sampledMs] = [0, 0, 0, startMs];
    for (let upload = 1; upload <= hours * uploadsPerHour; upload++) {
      const from = (upload % uploadsPerHour) * batchBytes;
      const { sizeBytes } = await broker.produce("busy", { values: [value.subarray(from, from + batchBytes)] });
      busy.push({ atMs: clock.monotonicMs(), sizeBytes });
      producedBytes += sizeBytes;
      for (; quietCount < (upload * QUIET_TOPICS.length) / uploadsPerHour; quietCount++) {
        const values = [broker.makeValue("quiet", QUIET_VALUE_BYTES)];
        const produced = await broker.produce(QUIET_TOPICS[quietCount % QUIET_TOPICS.length]!, { values });
        quietBytes += produced.sizeBytes;
        producedBytes += produced.sizeBytes;
      }
      await clock.sleep(startMs + (upload * HOUR_MS) / uploadsPerHour - clock.monotonicMs());
      const nowMs = clock.monotonicMs();
      if (nowMs - sampledMs < SAMPLE_EVERY_MS) continue;
      sampledMs = nowMs;
      busy = busy.filter(({ atMs }) => nowMs - atMs <= HOUR_MS);
      const liveBytes = busy.reduce((sum, batch) => sum + batch.sizeBytes, quietBytes);
      onSample({ hour: (nowMs - startMs) / HOUR_MS, liveBytes, producedBytes, ...(await measureBucket(broker)) });
    }
    const warning = broker.running.logger.events.find(({ level }) => level === "error" || level === "warn");
    if (warning !== undefined) throw new Error(`the broker logged ${warning.event}: ${warning.message}`);
    await broker.restart([]);
    for (const topic of QUIET_TOPICS) {
      const { length } = await fetchAll(broker.connection, topic, 0);
      if (length !== hours) throw new Error(`topic ${topic} has ${length} of its ${hours} records`);
    }
  });
}

/** The goal is 1.3 at most. */
export function findOverhead({ bucketBytes, replacedBytes, liveBytes }: MonthSample): number {
  return (bucketBytes - replacedBytes) / liveBytes;
}

async function measureBucket(broker: AgingBroker): Promise<Omit<MonthSample, "hour" | "liveBytes" | "producedBytes">> {
  const bucketBytes = await broker.countDataBytes();
  const metadataBytes = broker.store.storedBytes - bucketBytes;
  const { metadata, usage } = broker.running;
  const { garbage, objects } = metadata.image.parts;
  const sinceMs = broker.clock.wallMs() - DAY_MS;
  let replacedBytes = 0;
  for (const { object, replacedAtMs = 0 } of garbage.values()) if (replacedAtMs >= sinceMs) replacedBytes += object.sizeBytes;
  const rangeCount = Math.max(...["busy", ...QUIET_TOPICS].map((topic) => broker.countRanges(topic)));
  return { bucketBytes, metadataBytes, replacedBytes, rangeCount, objectCount: objects.size, sentBytes: usage.sentBytes };
}

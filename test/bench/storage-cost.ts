/**
 * What a topic costs in the object store over days: requests, bytes sent, bytes in the bucket, ranges, metadata, and the start of a broker on that metadata.
 *
 *   bun test/bench/storage-cost.ts [--partitions 1] [--hours 24] [--producers compressed|plain] [--keys 0] [--scale 1] [--set NAME=VALUE ...]
 *
 * 1 MB/s is written to a broker of which only clock, object store, WAL device and network are simulated. `--keys`: the topic is compacted and has so many keys. `--set merge.interval.ms=-1`
 * shows what merging saves. `--filled 720` adds the metadata of so many hours first, as merges leave it, without the objects: use it with `--hours 0`.
 *
 * Each row has the requests and the sent bytes since the one before.
 *
 * `--scale 8` simulates an eighth of it: partitions, keys, bytes and the size of objects. Objects, requests, and the ranges of a partition are as many as before, and figures for a GB are
 * those of the whole. The exceptions are runs of log compaction, which cost some requests for each partition. Full size needs 6 GB of memory and a minute of CPU for an hour.
 */
import { parseArgs } from "node:util";
import { countUncleanedReferences } from "../../src/audit/references.ts";
import { type Cell, renderTable } from "../../src/cli/output.ts";
import { priceOfRequests, S3_PRICES } from "../../src/objectstore/store-usage.ts";
import { isMergedKey } from "../../src/storage/upload/object-keys.ts";
import { fillMetadata } from "./storage-cost/fill-metadata.ts";
import { createTopic, type Load, Producers } from "./storage-cost/producers.ts";
import { type SimulatedBroker, SimulatedTime, startBroker } from "./storage-cost/simulated-broker.ts";
import { SparseStore } from "./storage-cost/sparse-store.ts";

const { values: flags } = parseArgs({
  options: {
    partitions: { type: "string", default: "1" },
    hours: { type: "string", default: "24" },
    producers: { type: "string", default: "compressed" },
    keys: { type: "string", default: "0" },
    scale: { type: "string", default: "1" },
    "upload-interval": { type: "string", default: "10000" },
    filled: { type: "string", default: "0" },
    set: { type: "string", multiple: true, default: [] },
  },
});

const BYTES_PER_SECOND = 1_000_000;
const GIGABYTE = 1e9;
const MEBIBYTE = 2 ** 20;
const HOUR_MS = 3_600_000;
const ROWS = 12;
const scale = Number(flags.scale);
const hours = Number(flags.hours);
const load: Load = {
  partitionCount: Math.ceil(Number(flags.partitions) / scale),
  bytesPerSecond: BYTES_PER_SECOND / scale,
  isCompressed: flags.producers === "compressed",
  keyCount: Math.ceil(Number(flags.keys) / scale),
  uploadIntervalMs: Number(flags["upload-interval"]),
};
const settings = [
  `upload.size.bytes=${(64 * MEBIBYTE) / scale}`,
  `upload.interval.ms=${load.uploadIntervalMs}`,
  `ring.capacity.bytes=${Math.max(16, Math.ceil(256 / scale)) * MEBIBYTE}`,
  ...flags.set,
];

/** On stderr: the table is the output. */
const tell = (progress: string): void => console.error(`${Math.round(performance.now() / 1_000)} s: ${progress}`);

/** Other programs do not count. */
function cpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1e6;
}

/** What has been copied into others is not read again. */
async function forgetReplaced({ metadata }: SimulatedBroker, store: SparseStore): Promise<void> {
  const { clusterId, parts } = metadata.image;
  const uncleaned = countUncleanedReferences(metadata.image);
  for (const { references, object } of parts.objects.values())
    if (references === (uncleaned.get(object.number) ?? 0)) await store.forget(`${clusterId}/${object.key}`);
}

interface Used {
  readonly writes: number;
  readonly reads: number;
  readonly sentBytes: number;
  readonly objectBytes: number;
  readonly payloadBytes: number;
}

const readUsage = ({ usage: { requests, sentBytes, objectBytes, payloadBytes } }: SimulatedBroker): Used => {
  return { writes: requests.writes, reads: requests.reads, sentBytes, objectBytes, payloadBytes };
};

/** Requests and bytes sent are those since `before`. */
function describe(hour: number, broker: SimulatedBroker, before: Used, store: SparseStore): readonly Cell[] {
  const { metadata } = broker;
  const now = readUsage(broker);
  const since = (name: keyof Used): number => now[name] - before[name];
  const [writes, reads] = [since("writes"), since("reads")];
  const gigabytes = (since("payloadBytes") * scale) / GIGABYTE;
  const dollars = priceOfRequests("put", writes, S3_PRICES) + priceOfRequests("get", reads, S3_PRICES);
  let referencedBytes = 0;
  const uncleaned = countUncleanedReferences(metadata.image);
  for (const { references, object } of metadata.image.parts.objects.values())
    if (references > (uncleaned.get(object.number) ?? 0)) referencedBytes += object.sizeBytes + (object.page?.storedBytes ?? 0);
  const [topic] = metadata.image.parts.topicsById.values();
  const rangeCounts = topic!.partitions.map(({ ranges }) => ranges.count);
  return [
    hour,
    Math.round(writes / gigabytes),
    Math.round(reads / gigabytes),
    (dollars / gigabytes).toFixed(4),
    (since("sentBytes") / since("objectBytes")).toFixed(2),
    (store.storedBytes / referencedBytes).toFixed(2),
    Math.round(rangeCounts.reduce((sum, count) => sum + count, 0) / rangeCounts.length),
  ];
}

const time = new SimulatedTime();
const store = new SparseStore(time.process.clock, (key) => load.keyCount === 0 && isMergedKey(key));
const broker = await time.run(startBroker(time, store, settings));
await time.run(createTopic(broker.client, load));
await time.run(fillMetadata(broker.metadata, time.process.clock, Number(flags.filled)));
const producers = new Producers(broker.client, time, load);
const rows: (readonly Cell[])[] = [];
const beganCpu = cpuSeconds();
// Merges begin on the hour. Rows are taken when they are over.
await time.run(producers.run(HOUR_MS / 12));
let before = readUsage(broker);
for (let hour = 1; hour <= hours; hour++) {
  // Memory is what limits the size of a simulation.
  for (let part = 0; part < 6; part++) {
    await time.run(producers.run(HOUR_MS / 6));
    await time.run(forgetReplaced(broker, store));
  }
  if (hour % Math.ceil(hours / ROWS) !== 0 && hour !== hours) continue;
  rows.push(describe(hour, broker, before, store));
  before = readUsage(broker);
  tell(rows.at(-1)!.join(" "));
}
tell(`${(cpuSeconds() - beganCpu).toFixed(0)} s of CPU`);
for (const { level, event, message } of broker.logger.events)
  if (level === "error" || level === "warn") console.log(`${event}: ${message}`);
console.log(renderTable(["hour", "writes/GB", "reads/GB", "$/GB", "sent/uploaded", "bucket/referenced", "ranges of a partition"], rows));

await time.run(broker.broker.drain("the end", 60_000));
const receivedBytes = store.receivedBytes;
const startedCpu = cpuSeconds();
const next = await time.run(startBroker(time, store, settings));
const startMs = (cpuSeconds() - startedCpu) * 1_000;
const kilobytes = (store.receivedBytes - receivedBytes) / 1_000 / load.partitionCount;
console.log(`A start reads ${kilobytes.toFixed(1)} kB of metadata for each partition and takes ${startMs.toFixed(0)} ms of CPU.`);
await time.run(next.broker.drain("the end", 60_000));

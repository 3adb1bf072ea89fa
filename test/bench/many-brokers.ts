/**
 * What the metadata of a very large cluster costs its controller and each other broker, after a day of load.
 *
 *   bun test/bench/many-brokers.ts [--brokers 100] [--partitions 100000] [--topics 100] [--gigabytes 10] [--seconds 120] [--retention]
 *                                  [--cut-ms N] [--merge-ms 300000] [--page-ranges N] [--kept-ranges N] [--keep FOLDER]
 *
 * `--gigabytes` are those of a second. The rules default to those of a crowded cluster (`src/metadata/crowding.ts`).
 * With `--retention` records are kept for a day, so old pages are paged in all the time.
 * `--keep` leaves the snapshot and the slots in a new folder, so that `many-brokers/follower.ts` can be profiled alone.
 *
 * - Modelled: when brokers cut, merge and page (`many-brokers/plan.ts`), and so the entries that a day leaves in the image.
 * - Real: for `--seconds` of virtual time, the controller decodes and evaluates all requests, writes the slots, and encodes its answers and each slot for each broker.
 *   Another process loads the snapshot and follows these slots. CPU time is that of all threads, less that of the model.
 * - Calculated: the share of snapshots, from the cost of one and from how often they are due.
 * - Left out: sockets, TLS, the S3 client, and all work on a broker's own partitions.
 *
 * It prints one JSON line.
 */
import { join } from "node:path";
import { parseArgs } from "node:util";
import type { Request } from "../../src/controller/changes.ts";
import { Controller } from "../../src/controller/controller.ts";
import { DEFAULT_SNAPSHOT_EVERY_SLOTS, isSnapshotDue } from "../../src/controller/snapshot-times.ts";
import { CROWDED } from "../../src/metadata/crowding.ts";
import { Floor } from "../../src/metadata/log/floor.ts";
import { slotKey } from "../../src/metadata/log/keys.ts";
import { MetadataLog } from "../../src/metadata/log/metadata-log.ts";
import { Snapshots } from "../../src/metadata/log/snapshots.ts";
import { MemoryStore } from "../../src/objectstore/memory-store.ts";
import { decodeMessage, encodeFrame, FRAME_HEADER_BYTES } from "../../src/peer/messages.ts";
import { TemporaryFolder } from "../support/temporary.ts";
import { CLUSTER_ID } from "../unit/metadata/metadata-harness.ts";
import { NO_METRICS } from "../unit/support/recording-telemetry.ts";
import { makeFirstDay } from "./many-brokers/first-day.ts";
import type { FollowerReport } from "./many-brokers/follower.ts";
import { ModelBroker } from "./many-brokers/model-broker.ts";
import { ModelCollector } from "./many-brokers/model-collector.ts";
import { listen, openParts, readProcessMs } from "./many-brokers/parts.ts";
import { type Plan, SLOT_MS, START_MS } from "./many-brokers/plan.ts";
import { readThreadCpuSeconds } from "./process-usage.ts";

const { values } = parseArgs({
  options: {
    brokers: { type: "string", default: "100" },
    partitions: { type: "string", default: "100000" },
    topics: { type: "string", default: "100" },
    gigabytes: { type: "string", default: "10" },
    seconds: { type: "string", default: "120" },
    retention: { type: "boolean", default: false },
    keep: { type: "string" },
    "cut-ms": { type: "string" },
    "merge-ms": { type: "string", default: "300000" },
    "page-ranges": { type: "string" },
    "kept-ranges": { type: "string" },
  },
});
const [brokerCount, partitionCount, seconds] = [Number(values.brokers), Number(values.partitions), Number(values.seconds)];
const plan: Plan = {
  brokerCount,
  partitionsPerBroker: partitionCount / brokerCount,
  topicCount: Number(values.topics),
  partitionBytesPerSecond: (Number(values.gigabytes) * 1e9) / partitionCount,
  cutMs: Number(values["cut-ms"] ?? (1000 * partitionCount) / CROWDED.rangesPerSecond),
  mergeMs: Number(values["merge-ms"]),
  pageRanges: Number(values["page-ranges"] ?? CROWDED.pageWidth),
  keptRanges: Number(values["kept-ranges"] ?? CROWDED.keptCount),
  hasRetention: values.retention,
};

using folder = new TemporaryFolder("many-brokers");
const [storeFolder, slotsFile] = [join(values.keep ?? folder.path, "store"), join(values.keep ?? folder.path, "slots")];
const parts = await openParts(storeFolder);
const brokers = Array.from({ length: brokerCount }, (_, index) => new ModelBroker(index + 1, plan));

/** Writes the snapshot that the follower begins with, and gives the controller a copy of it in memory. */
async function prepare(): Promise<MemoryStore> {
  const image = makeFirstDay(plan, brokers);
  console.error(`the first day has left ${image.countRanges()} ranges`);
  await new Snapshots({ ...parts, floor: new Floor(parts.store, parts.crc32c) }).write(image);
  const copy = new MemoryStore(parts.clock);
  for (let after: string | undefined, isFirst = true; isFirst || after !== undefined; isFirst = false) {
    const page = await parts.store.list("", after);
    for (const { key } of page.objects) await copy.put(key, (await parts.store.get(key))!);
    after = page.next;
  }
  return copy;
}

const store = await prepare();
const log = await MetadataLog.open(CLUSTER_ID, false, { ...parts, store });
const controller = new Controller({ ...parts, log, nodeId: 1, metrics: NO_METRICS, allowSeveralBrokers: true });
listen(log, 1);

async function serve(frame: Uint8Array): Promise<void> {
  const { body } = decodeMessage(frame.subarray(FRAME_HEADER_BYTES)) as { body: Request };
  const answer = await controller.submit(body, { isForwarded: true });
  const isAccepted =
    answer.kind === "outcomes" &&
    answer.outcomes.every((each) => each.kind === "done" || (each.kind === "ranges" && !each.accepted.includes(false)));
  if (!isAccepted) throw new Error(`the controller has refused a change: ${JSON.stringify(answer).slice(0, 500)}`);
  encodeFrame({ type: "answer", id: 0, body: { ...answer, copy: log.newestSlot } });
}

/** Answers the CPU time of the controller. */
async function run(): Promise<number> {
  const collector = new ModelCollector(() => brokers[0]!.makeKey());
  let modelMs = 0;
  Bun.gc(true);
  const startedMs = readProcessMs();
  for (let nowMs = START_MS; nowMs < START_MS + seconds * 1000; nowMs += SLOT_MS) {
    const beforeSeconds = readThreadCpuSeconds();
    const { image } = log;
    const requests = brokers.flatMap((broker, at) => broker.makeRequest(nowMs, image, at === 0 ? collector.plan(nowMs, image) : []) ?? []);
    const frames = requests.map((body) => encodeFrame({ type: "request", id: 0, kind: "controller", body }));
    modelMs += (readThreadCpuSeconds() - beforeSeconds) * 1000;
    await Promise.all(frames.map(serve));
  }
  return readProcessMs() - startedMs - modelMs;
}

async function measureSnapshot(): Promise<{ readonly cpuMs: number; readonly longestTurnMs: number }> {
  let [longestTurnMs, turnSeconds] = [0, readThreadCpuSeconds()];
  const watch = (): void => {
    const nowSeconds = readThreadCpuSeconds();
    [longestTurnMs, turnSeconds] = [Math.max(longestTurnMs, (nowSeconds - turnSeconds) * 1000), nowSeconds];
  };
  const timer = setInterval(watch, 1);
  const startedMs = readProcessMs();
  await log.snapshots.write(log.image);
  clearInterval(timer);
  watch();
  return { cpuMs: readProcessMs() - startedMs, longestTurnMs };
}

/** Answers the bytes of the slots. */
async function writeSlots(firstSlot: number): Promise<number> {
  const file = Bun.file(slotsFile).writer();
  let totalBytes = 0;
  for (let slot = firstSlot; slot <= log.image.slot; slot++) {
    const bytes = (await store.get(slotKey(slot)))!;
    totalBytes += bytes.length;
    await file.write(encodeFrame({ type: "tell", kind: "nudge", body: { slot, bytes } }));
  }
  await file.end();
  return totalBytes;
}

const firstSlot = log.image.slot + 1;
const controllerMs = await run();
const logBytes = await writeSlots(firstSlot);
const snapshot = await measureSnapshot();
const program = [process.execPath, join(import.meta.dir, "many-brokers", "follower.ts"), storeFolder, slotsFile];
const follower = (await new Response(Bun.spawn(program, { stderr: "inherit" }).stdout).json()) as FollowerReport;
if (follower.slot !== log.image.slot) throw new Error(`the follower has reached slot ${follower.slot} of ${log.image.slot}`);

let snapshotSlots = 1;
const slotBytes = logBytes / (log.image.slot - firstSlot + 1);
const rules = { isShared: true, everySlots: DEFAULT_SNAPSHOT_EVERY_SLOTS, snapshotBytes: log.snapshots.newestBytes };
while (!isSnapshotDue({ slots: snapshotSlots, bytes: snapshotSlots * slotBytes }, rules)) snapshotSlots++;
const snapshotEverySeconds = (snapshotSlots * SLOT_MS) / 1000;
const percent = (cpuMs: number, withinSeconds: number): number => Number((cpuMs / withinSeconds / 10).toFixed(1));
const megabytes = (bytes: number): number => Number((bytes / 1e6).toFixed(1));
console.log(
  JSON.stringify({
    ...plan,
    ranges: log.image.countRanges(),
    objects: log.image.parts.objects.size,
    rangesPerSecond: Math.round((partitionCount * 1000) / plan.cutMs),
    logMBPerSecond: megabytes(logBytes / seconds),
    imageMB: megabytes(follower.imageBytes),
    snapshotMB: megabytes(log.snapshots.newestBytes),
    followerPercent: percent(follower.followCpuMs, seconds),
    followerResidentMB: megabytes(follower.residentBytes),
    loadCpuMs: Math.round(follower.loadCpuMs),
    loadPeakMB: megabytes(follower.loadPeakBytes),
    controllerPercent: percent(controllerMs, seconds),
    snapshotCpuMs: Math.round(snapshot.cpuMs),
    snapshotLongestTurnMs: Math.round(snapshot.longestTurnMs),
    snapshotEverySeconds: Math.round(snapshotEverySeconds),
    snapshotPercent: percent(snapshot.cpuMs, snapshotEverySeconds),
  }),
);

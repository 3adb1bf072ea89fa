/**
 * What the history of topics and groups costs one broker that has them all, with the sampler of the lag. Every topic receives a record every
 * 2 s. Each group reads its share of the topics, stays behind, and commits every 10 s.
 *
 * - cpu: of the built executable. Its samplers run at multiples of 2 s of the wall clock, and the load pauses around those moments. All CPU
 *   time of the process in these pauses counts, so the result includes some unrelated work.
 * - memory: of the same classes in this process, after a day and an hour on a manual clock. It is what a full collection leaves.
 *
 *   bun test/bench/history-cost.ts [--only cpu] [--topics 10000] [--groups 1000] [--seconds 100] [--warm-up 60]
 */
import { heapStats } from "bun:jsc";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { LagHistory } from "../../src/api/stats/lag-history.ts";
import { OwnershipLog } from "../../src/api/stats/ownership-log.ts";
import { StatsSampler } from "../../src/api/stats/stats-sampler.ts";
import type { History, LagHistory as LagColumns } from "../../src/console/api/stats/stats-schemas.ts";
import { LagSampler, type LagSamplerOptions } from "../../src/group/lag/lag-sampler.ts";
import { Flow, Flows } from "../../src/partition/flows.ts";
import { createTopicsApi, newCreatableTopic, newCreateTopicsRequest } from "../../src/protocol/messages/create-topics.ts";
import {
  newOffsetCommitRequest,
  newOffsetCommitRequestPartition,
  newOffsetCommitRequestTopic,
  offsetCommitApi,
} from "../../src/protocol/messages/offset-commit.ts";
import { produceApi } from "../../src/protocol/messages/produce.ts";
import { DAY_STEPS, STEP_MS } from "../../src/protocol/stats-report.ts";
import { commitRaw } from "../support/group-scenes.ts";
import { KafkaConnection } from "../support/kafka-connection.ts";
import { produceRequest, produceVersion } from "../support/raw-client.ts";
import { encodeBatch } from "../support/record-batch.ts";
import { TemporaryFolder } from "../support/temporary.ts";
import { WeirProcess } from "../support/weir-process.ts";
import { ManualClock } from "../unit/support/manual-clock.ts";
import { onBug } from "../unit/support/on-bug.ts";
import { readCpuSeconds, readMachineBusySeconds } from "./process-usage.ts";

const text = (fallback: string) => ({ type: "string", default: fallback }) as const;
const { values } = parseArgs({
  options: { only: text(""), topics: text("10000"), groups: text("1000"), seconds: text("100"), "warm-up": text("60") },
});
const topics = Array.from({ length: Number(values.topics) }, (_, at) => `topic-${at}`);
const groupCount = Number(values.groups);
const topicsOfGroups = [...Map.groupBy(topics, (_, at) => `group-${at % groupCount}`)];

const TICK_MS = 2_000;
const TICKS_IN_STEP = STEP_MS / TICK_MS;
/** The pause of the load, around a tick. The sampler of the lag can begin 100 ms after a step, so that pause is longer. */
const [BEFORE_MS, AFTER_TICK_MS, AFTER_STEP_MS] = [10, 90, 1_000];
const COMMITTERS = 20;

function inParts<Item>(items: readonly Item[], size: number): Item[][] {
  return [...Map.groupBy(items, (_, at) => Math.floor(at / size)).values()];
}

async function produceToAll(kafka: KafkaConnection): Promise<void> {
  const batch = encodeBatch({ values: ["x"] });
  for (const part of inParts(topics, 1000)) {
    const topicData = part.flatMap((name) => produceRequest(name, 0, batch).topicData);
    const { responses } = await kafka.request(produceApi, produceVersion, { ...produceRequest("", 0, null), topicData });
    if (responses.some(({ partitionResponses }) => partitionResponses[0]?.errorCode !== 0)) throw new Error("a record was refused");
  }
}

async function commit(kafka: KafkaConnection, groups: typeof topicsOfGroups, offset: number): Promise<void> {
  const partitions = [newOffsetCommitRequestPartition({ partitionIndex: 0, committedOffset: BigInt(offset) })];
  for (const [groupId, names] of groups) {
    const request = newOffsetCommitRequest({ groupId, topics: names.map((name) => newOffsetCommitRequestTopic({ name, partitions })) });
    if ((await kafka.request(offsetCommitApi, 9, request)).topics[0]?.partitions[0]?.errorCode !== 0) throw new Error("a commit failed");
  }
}

async function measureCpu(): Promise<void> {
  using folder = new TemporaryFolder("history-cost");
  // An upload would fall into the pauses.
  const settings = { wal: `file:${join(folder.path, "wal")}?size=1GiB`, "upload.interval.ms": "3600000", "upload.size.bytes": "268435456" };
  await using weir = await WeirProcess.start({ folder: folder.path, settings });
  using stack = new DisposableStack();
  const open = async () => stack.use(await KafkaConnection.open(weir.kafkaPort));
  const [kafka, committers] = [await open(), await Promise.all(Array.from({ length: COMMITTERS }, open))];
  for (const part of inParts(topics, 500)) {
    const created = part.map((name) => newCreatableTopic({ name, numPartitions: 1, replicationFactor: 1 }));
    await kafka.request(createTopicsApi, 7, newCreateTopicsRequest({ topics: created, timeoutMs: 60_000 }));
  }
  await produceToAll(kafka);
  for (const [groupId, [topic]] of topicsOfGroups) await commitRaw(kafka, groupId, topic!, [0n]);

  const pid = weir.child.pid!;
  const [warmTicks, ticks] = [values["warm-up"], values.seconds].map((seconds) => (Number(seconds) * 1000) / TICK_MS) as [number, number];
  const pauses: { isStep: boolean; cpuMs: number }[] = [];
  let [late, start] = [0, { cpu: 0, busy: 0, ms: 0 }];
  for (let tick = 0; tick < warmTicks + ticks; tick++) {
    const tickMs = Math.ceil((Date.now() + BEFORE_MS) / TICK_MS) * TICK_MS;
    await Bun.sleep(tickMs - BEFORE_MS - Date.now());
    const before = readCpuSeconds(pid);
    if (tick === warmTicks) start = { cpu: before, busy: readMachineBusySeconds(), ms: Date.now() };
    const isStep = tickMs % STEP_MS === 0;
    await Bun.sleep(tickMs + (isStep ? AFTER_STEP_MS : AFTER_TICK_MS) - Date.now());
    if (tick >= warmTicks) pauses.push({ isStep, cpuMs: (readCpuSeconds(pid) - before) * 1000 });
    await produceToAll(kafka);
    const due = topicsOfGroups.filter((_, at) => at % TICKS_IN_STEP === tick % TICKS_IN_STEP);
    await Promise.all(inParts(due, Math.ceil(due.length / COMMITTERS)).map((part, at) => commit(committers[at]!, part, tick)));
    if (tick >= warmTicks && Date.now() > tickMs + TICK_MS - BEFORE_MS) late++;
  }
  const seconds = (Date.now() - start.ms) / 1000;
  const meanOf = (isStep: boolean): number => {
    const some = pauses.filter((pause) => pause.isStep === isStep);
    return some.reduce((sum, { cpuMs }) => sum + cpuMs, 0) / some.length;
  };
  const percent = (share: number): string => `${(share * 100).toFixed(2)} %`;
  console.table({
    "history, of a core": percent((meanOf(true) + (TICKS_IN_STEP - 1) * meanOf(false)) / STEP_MS),
    "a tick's pause, mean CPU ms": meanOf(false).toFixed(1),
    "each step's pause, CPU ms": pauses.flatMap(({ isStep, cpuMs }) => (isStep ? [Math.round(cpuMs)] : [])).join(" "),
    "whole broker, of a core": percent((readCpuSeconds(pid) - start.cpu) / seconds),
    "whole machine, of a core": percent((readMachineBusySeconds() - start.busy) / seconds),
    "pauses skipped, because the load was late": late,
  });
  const read = async (path: string): Promise<unknown> => (await fetch(`http://127.0.0.1:${weir.httpPort}/api/v1${path}`)).json();
  const { producedRecords } = (await read(`/cluster/history?topic=${topics.at(-1)}`)) as History;
  const { lag, lagMs } = (await read(`/groups/${topicsOfGroups.at(-1)![0]}/history`)) as LagColumns;
  if (!producedRecords.at(-1) || !lag.at(-1) || !lagMs.at(-1)) throw new Error("the broker has recorded no history");
}

async function readKeptBytes(): Promise<number> {
  // The stack of this turn may still refer to garbage.
  await Bun.sleep(10);
  Bun.gc(true);
  // It includes the memory of typed arrays.
  return heapStats().heapSize;
}

/** What the samplers ask of a broker. All groups and partitions are at `progress.end`, and the groups a little behind. */
function makeBroker(clock: ManualClock, progress: { readonly end: number }) {
  const views = new Map(topics.map((name) => [name, { name, topicId: name, partitionCount: 1, isInternal: false }]));
  const getTopic = (name: string) => views.get(name);
  const groups = new Map(
    topicsOfGroups.map(([groupId]) => [
      groupId,
      { groupId, kind: "consumer", state: "Stable", epoch: 1, isSubscribedTo: () => true, members: () => [] },
    ]),
  );
  const offsets = new Map(topicsOfGroups);
  const stored = (topicId: string) => new Map([[0, { topicId, offset: progress.end - 20, commitTimestampMs: clock.wallMs() }]]);
  const ofGroup = (groupId: string) => new Map(offsets.get(groupId)!.map((name) => [name, stored(name)]));
  const shard = { isServing: true, groups: () => groups.values(), getGroup: (id: string) => groups.get(id), offsets: { ofGroup } };
  const stream = { estimateTime: () => ({ maxTimestampMs: clock.wallMs() - 5_000 }) };
  const find = () => ({
    logStartOffset: 0,
    lastStableOffset: progress.end,
    highWatermark: progress.end,
    producerCount: 0,
    listAborted: () => [],
    stream,
  });
  const image = { getTopic, getTopicById: getTopic, getPartition: () => ({ ownerNodeId: 1 }) };
  const parts = { metadata: { image, onChange() {} }, partitions: { find }, peers: { handle() {} }, listShards: () => [shard] };
  const options = {
    ...parts,
    history: { listDepartures: () => [] },
    config: { memoryBytes: Number.POSITIVE_INFINITY },
    nodeId: 1,
    clock,
    onBug,
    topicRules: { get: () => ({ isDeleted: true }) },
  };
  return { getTopic, options: options as unknown as LagSamplerOptions & ConstructorParameters<typeof OwnershipLog>[0] };
}

async function measureMemory(): Promise<void> {
  const [clock, flows, progress] = [new ManualClock(), new Flows(), { end: 100 }];
  // A round of the lag sampler takes no time.
  clock.sleep = async () => {};
  const { getTopic, options } = makeBroker(clock, progress);
  const partitions = topics.map((topicId) => new Flow(topicId, flows));
  const before = await readKeptBytes();

  const sampler = new StatsSampler({ clock, onBug, flows, getTopic, latencyBuckets: 0, countLatencies: () => [] });
  const gained = topics.map((topicId) => ({ topicId, partition: 0 }));
  const ownershipLog = new OwnershipLog({
    ...options,
    ownership: { onChange: (tell) => tell({ gained: gained.splice(0), lost: [], newLeaderEpoch: [] }) },
  });
  const lagHistory = new LagHistory({ clock, hasTopic: () => true });
  const lagSampler = new LagSampler(options);
  lagSampler.onSample((lags, atMs) => lagHistory.record(lags, atMs));
  // Each cell of each tier gets a value: hours, minutes, and steps with all their ticks.
  for (const [rounds, roundMs] of [
    [27, 3_600_000],
    [68, 60_000],
    [34, STEP_MS],
  ] as const) {
    for (let round = 0; round < rounds; round++) {
      progress.end += 100;
      await lagSampler.sample();
      for (let tick = 0; tick < TICKS_IN_STEP; tick++) {
        for (const flow of partitions) flow.countProduced(1000, 10);
        await clock.advance(TICK_MS);
      }
      await clock.advance(roundMs - STEP_MS);
    }
  }
  const keptBytes = (await readKeptBytes()) - before;

  const span = { endStep: clock.wallMs() / STEP_MS, steps: DAY_STEPS };
  const { borders, rows } = sampler.readTopics(topics.slice(-1), span);
  const { cells } = lagHistory.read(topicsOfGroups.at(-1)![0], () => true, span);
  if (rows.length !== borders.length - 1 || cells.length !== rows.length) throw new Error("the rings are not full");
  console.table({
    "history, MB": (keptBytes / 1e6).toFixed(1),
    "partitions with traffic": partitions.length,
    "lags in a round": lagSampler.lags.length,
    "gained partitions": ownershipLog.list(new Set(topics))[0]?.[1],
  });
}

console.log(`${topics.length} topics and ${groupCount} groups`);
if (values.only !== "cpu") await measureMemory();
if (values.only !== "memory") await measureCpu();

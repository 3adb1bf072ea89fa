/** What it costs a broker with empty caches to read the slow topics again. The producers are stopped for that. */
import { join } from "node:path";
import { repositoryRoot } from "../../support/tools.ts";
import type { Settings } from "../hosts/host.ts";
import { ZONES } from "../hosts/hosts.ts";
import { NO_BALANCER, NO_MERGES } from "./aging.ts";
import { FILES, findNodeId, type OrdinaryCluster } from "./cluster.ts";

const KAFKA_TOOL = join(repositoryRoot, "test", "support", "kafka-peer", "kafka-tool.sh");
/** Of a key and a value. */
const RECORD_BYTES = 306;

export interface Rereading {
  readonly seconds: number;
  readonly gets: number;
  readonly readBytes: number;
  /** The keys and values that the work was about. */
  readonly recordBytes: number;
  /** Less than 1 if the time ran out. */
  readonly doneShare: number;
}

type Work = (recordCount: number) => Promise<Pick<Rereading, "recordBytes" | "doneShare">>;

/** The partitions are opened before the count begins. */
async function measure(cluster: OrdinaryCluster, work: Work, timers: Settings = NO_MERGES): Promise<Rereading> {
  await cluster.clients.tell("pace", 0, 0);
  await cluster.restartAll({ ...timers, ...NO_BALANCER });
  await cluster.clients.tell("probe");
  const recordCount = await cluster.clients.tell("count");
  const [before, beganMs] = [await cluster.readGets(), performance.now()];
  const done = await work(recordCount);
  const after = await cluster.readGets();
  return {
    ...done,
    seconds: (performance.now() - beganMs) / 1000,
    gets: after.count - before.count,
    readBytes: after.bytes - before.bytes,
  };
}

async function replay({ clients }: OrdinaryCluster, recordCount: number): ReturnType<Work> {
  const { records, bytes, isWhole } = await clients.tell("replay");
  return { recordBytes: bytes, doneShare: isWhole ? 1 : records / recordCount };
}

/** The count includes the opening of the moved partitions, and the merges that follow it. */
function replayAfterMoves(cluster: OrdinaryCluster): Promise<Rereading> {
  const work: Work = async (recordCount) => {
    const nodeIds = cluster.hosts.present.map(findNodeId);
    await cluster.tryPlace((leaders) =>
      leaders.map((leader) => ({ ...leader, nodeId: nodeIds[Math.floor(leader.partition / nodeIds.length) % nodeIds.length]! })),
    );
    return replay(cluster, recordCount);
  };
  return measure(cluster, work, {});
}

function replayWithJava(cluster: OrdinaryCluster): Promise<Rereading> {
  const { hosts, options } = cluster;
  return measure(cluster, async (recordCount) => {
    const words = `consumer-perf-test --bootstrap-server ${hosts.bootstrap} --command-config ${FILES.java} --include (orders|stock)-.*`;
    const limits = `--num-records ${recordCount} --timeout 60000 --show-detailed-stats --reporting-interval 1000`;
    const command = ["timeout", `${options.patienceSeconds}`, KAFKA_TOOL, ...`${words} ${limits}`.split(" ")];
    const { exitCode, stdout, stderr } = await hosts.clientsIn(ZONES[0]).run(command, { timeoutMs: 2000 * options.patienceSeconds });
    const isWhole = exitCode === 0 && !`${stdout}${stderr}`.includes("WARNING");
    const records = isWhole
      ? recordCount
      : Number(
          stdout
            .match(/^\d.*$/gm)
            ?.at(-1)
            ?.split(", ")[4] ?? 0,
        );
    return { recordBytes: records * RECORD_BYTES, doneShare: records / recordCount };
  });
}

function compact(cluster: OrdinaryCluster): Promise<Rereading> {
  const { slowTopics } = cluster.options;
  const partitions = 100 * Math.floor(slowTopics / 3);
  return measure(cluster, async (recordCount) => {
    await cluster.clients.tell("compact", 10_000);
    let runs = 0;
    const isDone = async (): Promise<boolean> => {
      runs = await cluster.readMetric("weir_compaction_runs_total");
      return runs >= partitions;
    };
    await cluster.waitUntil("every partition is compacted", isDone).catch(() => {});
    await cluster.clients.tell("compact", 604_800_000);
    return { recordBytes: (RECORD_BYTES * recordCount * runs) / (100 * slowTopics), doneShare: Math.min(runs / partitions, 1) };
  });
}

export const REREADINGS = {
  replay: (cluster: OrdinaryCluster) => measure(cluster, (recordCount) => replay(cluster, recordCount)),
  "replay-java": replayWithJava,
  compaction: compact,
  "replay-moved": replayAfterMoves,
} as const;

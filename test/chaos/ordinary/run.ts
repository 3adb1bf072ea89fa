/** Runs steps on the ordinary cluster at one age, prints their figures, and judges the counts. */
import { serve, startAged, startNew, startYoung } from "./aging.ts";
import { meetBulkJob } from "./bulk-job.ts";
import { type ClusterOptions, OrdinaryCluster } from "./cluster.ts";
import { meetMissingRelay, meetSilence } from "./default-clients.ts";
import { measureLatency, meetOutage } from "./load-steps.ts";
import { RECOVERIES, type Recovery } from "./recoveries.ts";
import { REREADINGS, type Rereading } from "./rereading.ts";
import { type FaultName, meetFaults } from "./unsequenced.ts";

/** They run in this order. */
export const STEPS = [
  "replay",
  "replay-java",
  "compaction",
  "latency",
  "lost",
  "kill",
  "move",
  "rolling",
  "silent",
  "unsequenced",
  "missing-relay",
  "bulk",
  "replay-moved",
  "outage",
] as const;
export type Step = (typeof STEPS)[number];

export const AGES = { new: startNew, young: startYoung, aged: startAged } as const;

export interface RunOptions extends ClusterOptions {
  readonly age: keyof typeof AGES;
  /** Of the step `unsequenced`. The default is each one once. */
  readonly faults?: readonly FaultName[] | undefined;
  /** How many times as fast the cluster ages. */
  readonly speed: number;
}

export interface Outcome {
  readonly findings: readonly string[];
  readonly recoveries: ReadonlyMap<string, Recovery>;
}

const OTHER_STEPS = {
  latency: measureLatency,
  silent: meetSilence,
  unsequenced: (cluster: OrdinaryCluster, { faults }: RunOptions) => meetFaults(cluster, faults),
  "missing-relay": meetMissingRelay,
  bulk: meetBulkJob,
  outage: meetOutage,
} as const;

/** The most GETs for each opened partition and unmerged object, and the most bytes that are read for each byte of records. */
const MOST_TIMES = 5;

export async function runOrdinary(steps: readonly Step[], options: RunOptions): Promise<Outcome> {
  await using cluster = await OrdinaryCluster.create(options);
  const recoveries = new Map<string, Recovery>();
  try {
    await AGES[options.age](cluster, options.speed);
    for (const step of STEPS.filter((each) => steps.includes(each))) {
      if (step in REREADINGS) {
        reportRereading(cluster, step, await REREADINGS[step as keyof typeof REREADINGS](cluster));
        continue;
      }
      await serve(cluster);
      await cluster.clients.tell("begin");
      if (step in OTHER_STEPS) await OTHER_STEPS[step as keyof typeof OTHER_STEPS](cluster, options);
      else recoveries.set(step, reportRecovery(cluster, step, await RECOVERIES[step as keyof typeof RECOVERIES](cluster)));
      const { acknowledged, errors } = await cluster.clients.tell("figures");
      options.say(`  the producers' longest wait: ${seconds(acknowledged.maxMs)}${errors.map((error) => `\n  ${error}`).join("")}`);
      cluster.findings.push(...errors.filter((error) => error.startsWith("producer")));
    }
    await cluster.clients.tell("pace", 0, 0);
    const { records, findings } = await cluster.clients.tell("verify");
    options.say(`verified ${records} records`);
    cluster.findings.push(...findings);
  } catch (error) {
    cluster.findings.push(String(error));
  }
  const findings = [...cluster.findings, ...cluster.listHarms()];
  options.say(`the brokers' logs are in ${cluster.hosts.keepLogs(`ordinary-${options.age}`)}`);
  return { findings, recoveries };
}

const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;
const megabytes = (bytes: number): string => `${(bytes / 1e6).toFixed(1)} MB`;

function reportRecovery({ options, findings }: OrdinaryCluster, step: string, recovery: Recovery): Recovery {
  const { takenMs, readMs, gets, openedPartitions, unmergedObjects } = recovery;
  const counts = `${gets} GETs for ${openedPartitions} opened partitions and ${unmergedObjects} unmerged objects`;
  options.say(
    `${step}: every partition takes a record after ${seconds(takenMs)}, and every group reads after ${seconds(readMs)}; ${counts}`,
  );
  if (gets > MOST_TIMES * (openedPartitions + unmergedObjects)) findings.push(`${step}: ${counts}`);
  return recovery;
}

function reportRereading({ options, findings }: OrdinaryCluster, step: string, rereading: Rereading): void {
  const { gets, readBytes, recordBytes, doneShare } = rereading;
  const done = doneShare < 1 ? `, which are only ${(100 * doneShare).toFixed(1)} % of the work` : "";
  const counts = `${gets} GETs with ${megabytes(readBytes)} for ${megabytes(recordBytes)} of records${done}`;
  options.say(`${step}: ${counts}, in ${rereading.seconds.toFixed(0)} s`);
  if (doneShare < 1 || readBytes > MOST_TIMES * recordBytes) findings.push(`${step}: ${counts}`);
}

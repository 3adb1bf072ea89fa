/**
 * The applications of `applications/unusual.ts` work at three brokers, which must give no warning. Needs kcat and the Python clients.
 *
 *   bun test/chaos/unusual-applications.ts [--executable FILE] [--minutes 30]
 *
 * The exit code is 1 after any warning in the HTTP API or in `weir_findings`, if the cluster is not healthy, or if an application has not
 * worked. Notes are only printed. The long waits need more than 20 minutes to repeat.
 */
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import type { FindingList } from "../../src/console/api/clients/client-schemas.ts";
import type { ClusterOverview } from "../../src/console/api/cluster/cluster-schemas.ts";
import { whyNoPythonClient } from "../support/installed-tools.ts";
import { KafkaConnection } from "../support/kafka-connection.ts";
import { deleteRecordsRaw } from "../support/raw-client.ts";
import { mustRunTool } from "../support/tools.ts";
import { weirExecutable } from "../support/weir-process.ts";
import type { Application } from "./applications/application.ts";
import { NODE_IDS, Stage } from "./applications/stage.ts";
import { LOOKS, PURGED_TOPIC, TOPICS, UNUSUAL, type Unusual } from "./applications/unusual.ts";

const POLL_MS = 10_000;
const LOOK_EVERY_MS = 120_000;
const RECORDS = ["{}", "{}", "{}"];

export interface UnusualOptions {
  readonly executable: string;
  readonly minutes: number;
  readonly say: (line: string) => void;
}

export const whyNoUnusualApplications = (): string | undefined =>
  Bun.which("kcat") === null ? "needs kcat" : whyNoPythonClient("confluent-kafka");

function start(stage: Stage, { name, library, behaviour, settings, afterMs = 0, runsMs, pauseMs, isKilled }: Unusual): Application {
  const application = stage.define(library, name, behaviour, { "client.id": name, ...settings });
  void stage.background(async () => {
    for (let waitMs: number | undefined = afterMs; waitMs !== undefined && (await stage.pause(waitMs)); waitMs = pauseMs) {
      const own = isKilled && stage.spawn(library);
      const instance = application.start({}, own);
      if (runsMs === undefined || !(await stage.pause(runsMs))) return;
      await (own?.program.kill() ?? instance.stop());
    }
  });
  return application;
}

/** Deletes records that the ended group has not read, as retention would. */
async function purge(stage: Stage): Promise<void> {
  if (!(await stage.pause(60_000))) return;
  await stage.write(PURGED_TOPIC, [0], RECORDS);
  const [topic] = await stage.kafka.owners([PURGED_TOPIC]);
  using connection = await KafkaConnection.open(Number(stage.bootstrap.split(",")[topic!.partitions[0]!.leaderId - 1]!.split(":")[1]));
  await deleteRecordsRaw(connection, PURGED_TOPIC, 2 * RECORDS.length);
}

function watch(stage: Stage, say: (line: string) => void): void {
  const seen = new Set<string>();
  const report = (key: string, text: string, isFailure: boolean): void => {
    if (seen.has(key)) return;
    seen.add(key);
    say(`${stage.time} ${text}`);
    if (isFailure) stage.failures.push(`${stage.time} ${text}`);
  };
  stage.repeat(POLL_MS, async () => {
    for (const { severity, code, group, transactionalId, message } of (await stage.brokers.read<FindingList>(1, "/findings?limit=1000"))
      .items)
      report(JSON.stringify([severity, code, group, transactionalId]), `${severity} ${code}: ${message}`, severity !== "info");
    const { health } = await stage.brokers.read<ClusterOverview>(1, "/cluster");
    if (health.status !== "healthy") report(health.status, `the cluster is ${health.status}: ${health.reasons.join(" ")}`, true);
    for (const nodeId of NODE_IDS) {
      const metrics = await (await fetch(`${stage.brokers.originOf(nodeId)}/metrics`)).text();
      if (!metrics.includes("\nweir_findings{")) report("no metric", "a broker has no weir_findings", true);
      for (const line of metrics.match(/^weir_findings\{.*"warning".*\} [1-9].*/gm) ?? []) report(line, line, true);
    }
  });
}

/** Returns the failures. */
export async function runUnusualApplications({ executable, minutes, say }: UnusualOptions): Promise<string[]> {
  await using stage = new Stage(executable);
  await stage.start();
  say(`bootstrap ${stage.bootstrap}; console ${stage.brokers.originOf(1)}`);
  for (const [topic, count] of Object.entries(TOPICS)) {
    await stage.createTopic(topic, count);
    await stage.write(topic, [...Array(count).keys()], RECORDS);
  }
  const applications = UNUSUAL.map((each) => start(stage, each));
  for (const [name, words] of Object.entries(LOOKS))
    stage.repeat(LOOK_EVERY_MS, () => mustRunTool(["kcat", "-b", stage.bootstrap, "-X", `client.id=${name}`, ...words]));
  void stage.background(() => purge(stage));
  watch(stage, say);
  if (!(await stage.pause(minutes * 60_000))) stage.failures.push("the run was interrupted");

  // A join can wait for another member's job until the end.
  const isDue = (_: Application, at: number): boolean => UNUSUAL[at]!.afterMs === undefined;
  const idle = applications.filter(isDue).filter((each) => each.count("wrote") + each.count("assigned") + each.count("read") === 0);
  const failures = [...stage.failures, ...idle.map(({ name }) => `${name} has not worked`)];
  say(["", ...applications.map((each) => each.describe()), "", ...failures.map((failure) => `FAILED: ${failure}`)].join("\n"));
  say(`${applications.length + Object.keys(LOOKS).length} applications, ${failures.length} failures after ${stage.time}`);
  return failures;
}

if (import.meta.main) {
  const { values } = parseArgs({
    options: { executable: { type: "string", default: weirExecutable }, minutes: { type: "string", default: "30" } },
  });
  const minutes = Number(values.minutes);
  if (!(minutes > 0)) throw new Error(`--minutes needs a positive number, not "${values.minutes}"`);
  const whyNot = whyNoUnusualApplications();
  if (whyNot !== undefined) throw new Error(whyNot);
  const failures = await runUnusualApplications({ executable: resolve(values.executable), minutes, say: console.log });
  process.exit(failures.length === 0 ? 0 : 1);
}

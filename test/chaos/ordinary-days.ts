/**
 * Three brokers under a light load of Java's clients and librdkafka, and one hiccup after the other. Needs Kafka's jars and the Python
 * clients. The volume stalls only with root and /dev/fuse.
 *
 *   bun test/chaos/ordinary-days.ts [--wal s3] [--seed 1] [--minutes 5] [--longest-seconds 15] [--hiccup KIND]... [--executable FILE] [--logs]
 *
 * Each hiccup gets a table with the checks of `test/sim/ordinary/`. The first one is a slow bucket, and the seed orders the others. No
 * further hiccup begins that would end after `--minutes`. The figures need a machine with nothing else to do.
 *
 * The exit code is 1 after a finding.
 */
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { findUsual, judgeCalm, judgeLatency, judgeRate } from "../sim/ordinary/client-checks.ts";
import type { Span } from "../sim/ordinary/meter.ts";
import { weirExecutable } from "../support/weir-process.ts";
import { SeededRandom } from "../unit/support/seeded-random.ts";
import { LAGS_MS, whyNoApplications } from "./ordinary-days/application.ts";
import { HICCUP_KINDS, type Hiccup, tryDrawHiccup } from "./ordinary-days/hiccups.ts";
import { Stage, WALS, type WalName } from "./ordinary-days/stage.ts";
import { listEpochRises, readStoredBatches } from "./stored-producers.ts";

const RECOVERY_MS = 5_000;
const CHECKED_MS = 10_000;
const VERDICTS_END_MS = 30_000;
/** Work that falls due this late may still be open at the check. */
const OPEN_MS = 2_000;
const WANTED = "weir_cluster_brokers_wanted";

/** Returns the findings. `calm` has the times without a hiccup or its aftermath, and gets one more if nothing is found. */
async function judgeHiccup(stage: Stage, hiccup: Hiccup, calm: Span[]): Promise<readonly string[]> {
  const [leaders, wantedBefore, takeoverCount] = [await stage.readLeaders(), await stage.readHighest(WANTED), stage.listTakeovers().length];
  const fromMs = performance.now();
  await hiccup.run();
  const during = { fromMs, toMs: performance.now() };
  const after = { fromMs: during.toMs + RECOVERY_MS, toMs: during.toMs + RECOVERY_MS + CHECKED_MS };
  await Bun.sleep(VERDICTS_END_MS);
  const nowMs = performance.now();
  const findings: string[] = [];
  console.log(
    `\n${hiccup.description}\n${"kB/s and p99 in ms".padEnd(27)}${["before", "during", "5 to 15 s after"].map((title) => title.padStart(18)).join("")}`,
  );
  for (const role of stage.roles) {
    const { meter, title } = role;
    const [usual, isInNeed] = [findUsual(meter, calm, nowMs), hiccup.isNeededBy(role, leaders.get(role.topicName)!)];
    const verdicts = {
      before: judgeCalm(usual),
      during: isInNeed ? undefined : judgeRate(meter, usual, during),
      after: judgeRate(meter, usual, after) ?? judgeLatency(meter, usual, { ...after, toMs: nowMs - OPEN_MS }, nowMs),
    };
    const cells = [calm.at(-1)!, during, after].map((span) => {
      const rate = meter.countDone(span) / (span.toMs - span.fromMs);
      return `${rate.toFixed(rate < 1 ? 4 : 1).padStart(11)}${meter.findLatencyMs(0.99, [span], nowMs).toFixed(0).padStart(7)}`;
    });
    const failed = Object.entries(verdicts).flatMap(([when, text]) => (text === undefined ? [] : `${title} ${text} ${when} the hiccup`));
    console.log(`${title.padEnd(27)}${cells.join("")}  ${failed.length > 0 ? "FAILS" : "ok"}${isInNeed ? ", needs the slow part" : ""}`);
    findings.push(...failed);
  }
  const wanted = await stage.readHighest(WANTED);
  const ofBrokers = [...stage.listTakeovers().slice(takeoverCount), ...(await stage.listVerdicts())];
  if (wantedBefore > 0 && wanted > wantedBefore) ofBrokers.push(`${wanted} brokers are wanted instead of ${wantedBefore}`);
  console.log(`brokers after 30 s: ${ofBrokers.length > 0 ? "FAILS" : "ok"}, ${wanted} wanted`);
  if (findings.length === 0) calm.push({ fromMs: after.fromMs + CHECKED_MS / 2, toMs: nowMs - OPEN_MS });
  return [...findings, ...ofBrokers];
}

/** Ends the load. Throws unless every client finishes its work, so each acknowledged record was read. Returns the applications' errors and new epochs. */
export async function finishLoad(stage: Stage): Promise<readonly string[]> {
  for (const application of stage.applications) application.finish();
  await stage.waitForNone(async () => stage.roles.flatMap(({ title, open }) => (open.size === 0 ? [] : `${title} misses ${open.size}`)));
  const findings = stage.applications.flatMap(({ errors }) => errors);
  // No hiccup lasts as long as a producer's timeout. Ids are not counted, because a killed application returns with new ones.
  const ports = stage.brokers.map(({ kafkaPort }) => kafkaPort);
  for (const { topicName } of stage.roles.filter(({ name }) => name === "producer" || name === "tuned-producer")) {
    findings.push(...listEpochRises(await readStoredBatches(ports, topicName)).map((rise) => `${topicName}: ${rise}`));
  }
  return findings;
}

async function main(): Promise<number> {
  const text = (fallback: string) => ({ type: "string", default: fallback }) as const;
  const { values } = parseArgs({
    options: {
      ...{ wal: text("s3"), seed: text("1"), minutes: text("5"), "longest-seconds": text("15"), executable: text(weirExecutable) },
      ...{ hiccup: { type: "string", multiple: true }, logs: { type: "boolean", default: false } },
    } as const,
  });
  const whyNot = whyNoApplications();
  if (whyNot !== undefined) throw new Error(whyNot);
  if (!Object.hasOwn(WALS, values.wal)) throw new Error(`--wal is one of ${Object.keys(WALS).join(", ")}`);
  if (values.hiccup?.some((kind) => !HICCUP_KINDS.includes(kind))) throw new Error(`--hiccup is one of ${HICCUP_KINDS.join(", ")}`);
  const [random, longestMs] = [new SeededRandom(Number(values.seed)), 1_000 * Number(values["longest-seconds"])];
  const lastStartMs = performance.now() + 60_000 * Number(values.minutes) - longestMs - VERDICTS_END_MS;
  const ranks = new Map(HICCUP_KINDS.map((kind) => [kind, kind === "bucket.slow" ? -1 : random.nextFloat()]));
  const kinds = values.hiccup ?? HICCUP_KINDS.toSorted((left, right) => ranks.get(left)! - ranks.get(right)!);
  await using stage = new Stage(values.wal as WalName);
  await stage.start(resolve(values.executable));
  await Bun.sleep(LAGS_MS.bucket + RECOVERY_MS + CHECKED_MS + OPEN_MS);
  const calm = [{ fromMs: performance.now() - CHECKED_MS - OPEN_MS, toMs: performance.now() - OPEN_MS }];
  let [hiccupCount, findingCount] = [0, 0];
  const report = (findings: readonly string[]): void => {
    for (const finding of findings) console.log(`FINDING: ${finding}`);
    findingCount += findings.length;
  };
  for (let turn = 0; hiccupCount === 0 ? turn < kinds.length : performance.now() < lastStartMs; turn++) {
    const hiccup = tryDrawHiccup(kinds[turn % kinds.length]!, stage, random, longestMs);
    if (hiccup === undefined) continue;
    hiccupCount++;
    report(await judgeHiccup(stage, hiccup, calm));
  }
  report(await finishLoad(stage).catch((error: unknown) => [String(error)]));
  if (hiccupCount === 0) report(["no hiccup has struck"]);
  if (values.logs) for (const [index, broker] of stage.brokers.entries()) console.log(`\nbroker ${index + 1}:\n${broker.log()}`);
  console.log(`\n${hiccupCount} hiccups, ${findingCount} findings`);
  return findingCount === 0 ? 0 : 1;
}

if (import.meta.main) process.exit(await main());

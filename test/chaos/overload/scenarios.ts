/** Each answers its figures in words. Lost records and harm to a healthy broker are findings. Times and rates never are. */
import { SeededRandom } from "../../unit/support/seeded-random.ts";
import type { OverloadStage, Window } from "./stage.ts";

export interface Lengths {
  /** Of the overload. */
  readonly seconds: number;
  readonly rounds: number;
}

const RECORD_BYTES = 16_000;
const percent = (share: number): string => `${Math.round(100 * share)} %`;
const megabytes = (bytes: number): string => `${(bytes / 1e6).toFixed(1)} MB/s`;
const p99Of = (window: Window, load: string): number => Math.round(window.of(load).p99Ms);

async function overload(stage: OverloadStage, { seconds }: Lengths): Promise<string> {
  await stage.tell("run", "steady", 3, stage.bestRate / 3, RECORD_BYTES);
  await stage.tell("run", "small", 1, 10_000, 100);
  await stage.tell("follow", "small");
  await stage.measure(8);
  const usual = await stage.measure(Math.min(25, seconds));
  await stage.tell("run", "burst", 12, 9 * stage.limit, RECORD_BYTES);
  const full = await stage.measure(seconds);
  await stage.tell("end", "burst");
  await stage.measure(10);
  const after = await stage.measure(Math.min(25, seconds));
  const lines = stage.takeLog();
  stage.expectNoHarm(lines);
  const errorCount = full.of("small").errors + full.of("group").errors;
  if (errorCount + full.assignments > 0)
    stage.findings.push(`the small clients had ${errorCount} errors and ${full.assignments} assignments`);
  if (full.of("burst").throttled === 0) stage.findings.push("no producer was throttled");
  const [rate, peak] = [full.rateOf("steady", "burst"), stage.readPeakMebibytes()];
  for (const load of ["steady", "small"]) await stage.tell("end", load);
  return [
    `${megabytes(rate)} acknowledged, ${percent(rate / stage.bestRate)} of the best; peak ${peak} MiB`,
    `small producer's p99 ${p99Of(full, "small")} ms`,
    `p99 before ${p99Of(usual, "steady")} ms, from 10 s after ${p99Of(after, "steady")} ms`,
    `${lines.filter((line) => line.includes("suspicion.opened")).length} suspicions`,
    `${await stage.verify("steady", "burst", "small")} records read back`,
  ].join("; ");
}

async function shrink(stage: OverloadStage): Promise<string> {
  const readWanted = (): Promise<number> => stage.hosts.present[0]!.readMetric("weir_cluster_brokers_wanted").catch(() => 0);
  await stage.tell("run", "steady", 6, stage.bestRate / 2, RECORD_BYTES);
  await stage.measure(20);
  const before = await readWanted();
  await stage.setLimit(stage.limit / 10);
  const beganMs = performance.now();
  let wanted = before;
  for (; wanted <= before && performance.now() - beganMs < 120_000; wanted = await readWanted()) await Bun.sleep(1000);
  const [seconds, lines] = [Math.round((performance.now() - beganMs) / 1000), stage.takeLog()];
  stage.expectNoHarm(lines);
  if (wanted <= before) stage.findings.push("no more brokers are wanted");
  if (!lines.some((line) => /broker\.saturated.*network/.test(line))) stage.findings.push("the log does not name the network");
  await stage.tell("end", "steady");
  return `brokers wanted rose from ${before} to ${wanted} after ${seconds} s; ${await stage.verify("steady")} records read back`;
}

/** The old records are in small objects, so merging has work too. */
async function cold(stage: OverloadStage): Promise<string> {
  await stage.setLimit();
  await stage.tell("run", "old", 3, Math.max(60e6, 2 * stage.limit), RECORD_BYTES);
  await stage.measure(10);
  await stage.tell("end", "old");
  // A new owner has none of them in its WAL.
  for (const host of stage.hosts.present) {
    await host.stop();
    await host.start();
  }
  while (!(await stage.hosts.hasHolders())) await Bun.sleep(200);
  await stage.measure(25);
  await stage.setLimit(stage.limit);
  stage.takeLog();
  const results: string[] = [];
  for (const share of [0.7, 3]) {
    await stage.tell("run", "steady", 6, share * stage.bestRate, RECORD_BYTES);
    await stage.measure(15);
    const alone = await stage.measure(25);
    await stage.tell("read", "old");
    const beside = await stage.measure(35);
    await stage.tell("read", "off");
    await stage.tell("end", "steady");
    const kept = percent(beside.rateOf("steady") / alone.rateOf("steady"));
    results.push(`producers that offer ${percent(share)} keep ${kept} beside a reader of ${megabytes(beside.rateOf("reader"))}`);
  }
  stage.expectNoHarm();
  return results.join("; ");
}

/** The group has two members with default settings. */
async function behind(stage: OverloadStage): Promise<string> {
  await stage.tell("run", "burst", 12, 9 * stage.limit, RECORD_BYTES);
  await stage.measure(20);
  const alone = await stage.measure(40);
  await stage.tell("follow", "burst");
  const beside = await stage.measure(60);
  await stage.tell("end", "group");
  await stage.tell("end", "burst");
  stage.expectNoHarm();
  const [written, read] = [beside.rateOf("burst"), beside.rateOf("group")];
  const lagBytes = 60 * alone.rateOf("burst");
  return [
    `producers keep ${percent(written / alone.rateOf("burst"))} of ${megabytes(alone.rateOf("burst"))}`,
    `the group reads ${megabytes(read)}, ${(read / written).toFixed(2)} times as fast as they write`,
    `its lag goes from ${Math.round(lagBytes / 1e6)} to ${Math.round((lagBytes + 60 * (written - read)) / 1e6)} MB in a minute`,
  ].join("; ");
}

async function lost(stage: OverloadStage): Promise<string> {
  await stage.tell("run", "steady", 6, 0.8 * stage.bestRate, RECORD_BYTES);
  await stage.measure(20);
  stage.expectNoHarm();
  await stage.hosts.present[0]!.lose();
  const during = await stage.measure(30);
  const after = await stage.measure(30);
  // A WAL whose holder was lost must change its side.
  stage.expectNoHarm(stage.takeLog().filter((line) => !/takeover\.started|wal\.side-changed/.test(line)));
  for (const { name, isReady } of stage.hosts.present) if (!isReady) stage.findings.push(`the broker of ${name} has ended`);
  await stage.tell("end", "steady");
  const [first, second] = [during, after].map((window) => percent(window.rateOf("steady") / stage.limit));
  return `two brokers acknowledge ${first} of their best in the first 30 s, and ${second} in the next; ${await stage.verify("steady")} records read back`;
}

async function refusals(stage: OverloadStage, { seconds }: Lengths): Promise<string> {
  const { bucket, fastBuckets } = stage.hosts;
  const count = async (forSeconds: number): Promise<number> => {
    const before = await stage.countRequests();
    await stage.measure(forSeconds);
    return ((await stage.countRequests()) - before) / forSeconds;
  };
  await stage.tell("run", "steady", 3, stage.bestRate / 3, RECORD_BYTES);
  await stage.measure(5);
  const usual = await count(20);
  for (const each of [bucket, ...fastBuckets.values()]) await each.refuseShare(0.5);
  const refused = await count(Math.min(60, seconds));
  for (const each of [bucket, ...fastBuckets.values()]) await each.refuseShare(0);
  await stage.measure(5);
  stage.expectNoHarm(stage.takeLog().filter((line) => !line.includes("wal.side-changed")));
  await stage.tell("end", "steady");
  return `${Math.round(refused)} requests a second, ${(refused / usual).toFixed(2)} times the usual; ${await stage.verify("steady")} records read back`;
}

/** In each round a load ends or begins, up to 3 s before or after a move or a restart. It then stays so for longer than a broker waits. */
async function pauses(stage: OverloadStage, { rounds }: Lengths): Promise<string> {
  const [random, { hosts }] = [new SeededRandom(1), stage];
  const running = new Set<string>();
  const toggle = async (load: string): Promise<unknown> => {
    if (running.delete(load)) return stage.tell("end", load);
    running.add(load);
    return load === "group" ? stage.tell("follow", "small") : stage.tell("run", "small", 1, 2_000, 100);
  };
  const disturb = async (): Promise<unknown> => {
    const host = random.pick(hosts.present);
    if (random.chance(50)) return host.stop().then(() => host.start());
    const nodeId = [...host.log().matchAll(/broker\.started.*?nodeId"?[=:](\d+)/g)].at(-1)![1]!;
    return hosts.weir(["cluster", "move", "small", "--to", nodeId, "--bootstrap-server", hosts.bootstrap]);
  };
  const later = (work: () => Promise<unknown>): Promise<unknown> => Bun.sleep(random.nextInt(3_000)).then(work);
  for (let round = 0; round < rounds; round++) {
    const loads = random.pick([["small"], ["small"], ["group"], ["small", "group"]]);
    await Promise.all([later(disturb), ...loads.map((load) => later(() => toggle(load)))]);
    await Bun.sleep(random.pick([2_000, 11_000, 16_000]));
  }
  const lines = stage.takeLog();
  stage.expectNoHarm(lines.filter((line) => !line.includes("wal.side-changed")));
  return `${rounds} rounds; partitions were returned ${lines.filter((line) => line.includes("broker.misses-clients")).length} times`;
}

export const SCENARIOS: Readonly<Record<string, (stage: OverloadStage, lengths: Lengths) => Promise<string>>> = {
  ...{ overload, shrink, cold, behind, lost, refusals, pauses },
};

/**
 * Many fresh seeds of the simulator, resumable:
 *
 *   bun scripts/soak.ts [KIND] [--hours H] [--seeds N] [--budget SECONDS] [--cpu SECONDS] [--workers N] [--from SEED] [--minutes M]
 *                       [--scenario NAME] [--state FILE] [--short] [--report]
 *
 * KIND is a name in `test/sim/soak-kinds.ts`, by default `mixed`. The first seed follows from the commit that last changed what is simulated.
 *
 * Appends one line of JSON per seed to the state file and goes on behind what is there, until `--hours` virtual hours count (default 200), `--seeds` have
 * run, or `--budget` real seconds or `--cpu` seconds of one core (of all workers together) are spent. The state file is by default
 * `build/sim/soak-KIND-COMMIT.jsonl`, so that a run goes on where it stopped and another commit, or a change that is not committed, starts over.
 * With --report it only adds up.
 *
 * What counts: of each run the window in which clients work while things break (not the start, nor what is checked after the faults have healed), and that only if
 * each client that stays for the whole window had at least 20 operations answered per virtual second of it, outages included, and a fault struck at least
 * once per virtual minute. Clients that come and go are not counted, nor is what they do. Exit code 1: a finding, hours that are not there yet, or a kind
 * of fault or a crash point with fewer than 100 strikes.
 *
 * --short needs --from and --seeds, and runs the plan of `test/sim/short-plan.ts`. Then only a finding fails, and for a kind with `ways` or `tallies` also that
 * no run counts.
 *
 * Every soak also fails if a judge has excused most of its strikes (`test/sim/checkers/verdicts.ts`).
 *
 * Each worker is a process (`--worker`, over IPC) that runs one seed after the other; CPU seconds are what all of them used, their start included.
 */
import { fork } from "node:child_process";
import { appendFileSync, existsSync, mkdirSync, readFileSync } from "node:fs";
import { dirname } from "node:path";
import { parseArgs } from "node:util";
import { describeVerdicts, isVerdict, listMostlyExcused, sumVerdicts } from "../test/sim/checkers/verdicts.ts";
import { runFeatureSimulation } from "../test/sim/features/feature-simulation.ts";
import { ALL_SCENARIOS, getScenario } from "../test/sim/find-scenario.ts";
import { askGit, readFirstSeed, SIMULATED } from "../test/sim/fresh-seeds.ts";
import { runLinkSimulation } from "../test/sim/links/link-simulation.ts";
import { runOrdinarySimulation } from "../test/sim/ordinary/ordinary-simulation.ts";
import { runOverloadSimulation } from "../test/sim/overload/overload-simulation.ts";
import { planShortSoak, type Run } from "../test/sim/short-plan.ts";
import { runSimulation } from "../test/sim/simulation.ts";
import { getSoakKind } from "../test/sim/soak-kinds.ts";
import { BRIEF_SIMULATION_ENVIRONMENT, SIMULATION_ENVIRONMENT } from "./lib/simulation-environment.ts";

interface SoakLine {
  readonly seed: number;
  readonly scenario: string;
  readonly virtualMs: number;
  readonly windowMs: number;
  readonly clients: number;
  /** Of the client that had the fewest, within the window. */
  readonly leastOperations: number;
  readonly operations: number;
  readonly faults: number;
  readonly moves?: number;
  readonly takeovers?: number;
  readonly relayedBytes?: Readonly<Record<string, number>>;
  readonly cpuMs: number;
  readonly strikes: Readonly<Record<string, number>>;
  readonly crashPoints: Readonly<Record<string, number>>;
  readonly tallies?: Readonly<Record<string, number>>;
  readonly findings: readonly string[];
}

const MIN_STRIKES = 100;
const HOUR_MS = 3_600_000;
const PROGRESS_EVERY_MS = 15_000;
/** Then it is replaced: memory that a process has once touched stays with it. */
const SEEDS_PER_WORKER = 30;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    state: { type: "string" },
    from: { type: "string" },
    minutes: { type: "string", default: "20" },
    seeds: { type: "string", default: "Infinity" },
    hours: { type: "string", default: "200" },
    budget: { type: "string", default: "86400" },
    cpu: { type: "string", default: "Infinity" },
    workers: { type: "string", default: "1" },
    scenario: { type: "string" },
    short: { type: "boolean", default: false },
    report: { type: "boolean", default: false },
    worker: { type: "boolean", default: false },
  },
});

const [kindName = "mixed"] = positionals;
const kind = getSoakKind(kindName);
/** Undefined: its seeds run the scenarios of `runSimulation`. */
const runOwn = {
  features: runFeatureSimulation,
  links: runLinkSimulation,
  ordinary: runOrdinarySimulation,
  overload: runOverloadSimulation,
}[kindName];
const { minStrikes = MIN_STRIKES } = kind;

/** Which scenario the n-th seed runs: each as often as its share says. */
const ROUND = ALL_SCENARIOS.flatMap((scenario) => Array.from({ length: kind.shareOf(scenario) }, () => scenario.name));

function readState(path: string): SoakLine[] {
  if (!existsSync(path)) return [];
  return readFileSync(path, "utf8")
    .split("\n")
    .filter((line) => line !== "")
    .map((line) => JSON.parse(line) as SoakLine);
}

const counts = ({ windowMs, leastOperations, faults, relayedBytes = {}, tallies = {} }: SoakLine): boolean =>
  windowMs > 0 &&
  (kind.reached === undefined || kind.reached in tallies) &&
  leastOperations >= (kind.minOperationsPerSecond * windowMs) / 1000 &&
  faults >= windowMs / 60_000 &&
  (kind.ways ?? []).every((ways) => ways.some((way) => (relayedBytes[way] ?? 0) > 0));

const sumOf = (lines: readonly SoakLine[], pick: (line: SoakLine) => number): number => lines.reduce((sum, line) => sum + pick(line), 0);
const hoursOf = (lines: readonly SoakLine[]): number => sumOf(lines, ({ windowMs }) => windowMs) / HOUR_MS;
const countedHoursOf = (lines: readonly SoakLine[]): number => hoursOf(lines.filter(counts));
const cpuOf = (lines: readonly SoakLine[]): number => sumOf(lines, ({ cpuMs }) => cpuMs) / 1000;

function addUp(lines: readonly SoakLine[], pick: (line: SoakLine) => Readonly<Record<string, number>>): Map<string, number> {
  const sums = new Map<string, number>();
  for (const line of lines) for (const [name, count] of Object.entries(pick(line))) sums.set(name, (sums.get(name) ?? 0) + count);
  return new Map([...sums].sort(([a], [b]) => a.localeCompare(b)));
}

/** Their clients compare each reading with all that was ever sent, so that a run four times as long takes sixteen times as long. */
const COMPARES_ALL = /compaction|forks/;
const MAX_COMPARED_MINUTES = 5;

function minutesOf(scenario: string): number {
  if (runOwn !== undefined) return Number(values.minutes);
  const minutes = Math.min(Number(values.minutes), getScenario(scenario).pages?.soakMinutes ?? Number.POSITIVE_INFINITY);
  return COMPARES_ALL.test(scenario) ? Math.min(minutes, MAX_COMPARED_MINUTES) : minutes;
}

const scenarioOf = (seed: number): string => (runOwn !== undefined ? kindName : (values.scenario ?? ROUND[seed % ROUND.length] ?? "mixed"));

/** What this process has used at the end of the run before. */
let usedMs = 0;

function cpuSinceLastMs(): number {
  const { user, system } = process.cpuUsage();
  const before = usedMs;
  usedMs = (user + system) / 1000;
  return Math.round(usedMs - before);
}

/** Rejections that nobody caught: in production one of these ends the process. */
let rejections: unknown[] = [];

async function runOne({ seed, scenario }: Run): Promise<SoakLine> {
  const nothing = { virtualMs: 0, windowMs: 0, clients: 0, leastOperations: 0, operations: 0, faults: 0, strikes: {}, crashPoints: {} };
  let line: Omit<SoakLine, "cpuMs">;
  try {
    const { virtualMs, operations, load, strikes, crashPoints, tallies, findings } = (runOwn ?? runSimulation)({
      seed,
      minutes: minutesOf(scenario),
      scenario,
    });
    line = {
      ...{ seed, scenario, virtualMs, ...load, operations },
      strikes: Object.fromEntries(strikes),
      crashPoints: Object.fromEntries(crashPoints),
      tallies: Object.fromEntries(tallies),
      findings: findings.map(({ anomaly, detail }) => `${anomaly}: ${detail.slice(0, 400)}`),
    };
  } catch (error) {
    line = { seed, scenario, ...nothing, findings: [`crash: ${error instanceof Error ? (error.stack ?? error.message) : String(error)}`] };
  }
  // Between runs what a dead broker left behind can be collected, and what nobody caught shows.
  await new Promise((resolve) => setImmediate(resolve));
  const uncaught = rejections.map((reason) => `crash: unhandled rejection: ${String(reason)}`);
  rejections = [];
  return { ...line, cpuMs: cpuSinceLastMs(), findings: [...line.findings, ...uncaught] };
}

function beWorker(): void {
  process.on("unhandledRejection", (reason) => rejections.push(reason));
  process.on("message", (run) => void runOne(run as Run).then((line) => process.send?.(line)));
  process.on("disconnect", () => process.exit(0));
}

/** The runs that are not among `lines` yet. */
function* listRuns(lines: readonly SoakLine[]): Generator<Run, undefined> {
  if (values.short) {
    const plan = planShortSoak(kindName, Number(values.from), Number(values.seeds));
    yield* plan.filter(({ seed, scenario }) => !lines.some((line) => line.seed === seed && line.scenario === scenario));
    return;
  }
  const first = lines.reduce(
    (highest, { seed }) => Math.max(highest, seed + 1),
    lines.length === 0 ? Number(values.from ?? readFirstSeed()) : 0,
  );
  for (let seed = first; seed < first + Number(values.seeds); seed++) yield { seed, scenario: scenarioOf(seed) };
}

/** Hands out seeds to the workers; resolves when all have ended. A worker that dies is a finding of its seed. */
function soak(lines: SoakLine[], path: string): Promise<void> {
  const startedMs = performance.now();
  const begunCpu = cpuOf(lines);
  const runs = listRuns(lines);
  let next = runs.next().value;
  if (next === undefined) return Promise.resolve();
  console.log(`from seed ${values.short ? values.from : next.seed}, ${values.minutes} virtual minutes each; ${path}`);
  let shownMs = startedMs;
  const isDone = (): boolean =>
    next === undefined ||
    countedHoursOf(lines) >= Number(values.hours) ||
    performance.now() - startedMs > Number(values.budget) * 1000 ||
    cpuOf(lines) - begunCpu > Number(values.cpu);
  const take = (line: SoakLine): void => {
    lines.push(line);
    appendFileSync(path, `${JSON.stringify(line)}\n`);
    if (line.findings.length > 0)
      console.log(`seed ${line.seed} (--scenario ${line.scenario} --minutes ${minutesOf(line.scenario)}): ${line.findings.join("\n  ")}`);
    if (performance.now() - shownMs < PROGRESS_EVERY_MS) return;
    shownMs = performance.now();
    const perHour = cpuOf(lines) / countedHoursOf(lines);
    console.log(
      `${((shownMs - startedMs) / 1000).toFixed(0)} s: ${lines.length} seeds, ${countedHoursOf(lines).toFixed(1)} of ${values.hours} hours, ${cpuOf(lines).toFixed(0)} s of one core (${perHour.toFixed(1)} per hour)`,
    );
  };
  const work = (): Promise<void> =>
    new Promise((resolve) => {
      const child = fork(import.meta.filename, [...process.argv.slice(2), "--worker"], {
        stdio: ["ignore", "inherit", "inherit", "ipc"],
        env: { ...process.env, ...(kind.isBrief === true ? BRIEF_SIMULATION_ENVIRONMENT : SIMULATION_ENVIRONMENT) },
      });
      let run: Run | undefined;
      let left = kind.seedsPerWorker ?? SEEDS_PER_WORKER;
      const give = (): void => {
        if (isDone() || left === 0) return void child.disconnect();
        left--;
        run = next!;
        next = runs.next().value;
        child.send(run);
      };
      child.on("message", (line) => {
        take(line as SoakLine);
        give();
      });
      child.on("exit", (code) => {
        if (code !== 0) console.log(`a worker ended with exit code ${code} at seed ${run?.seed} (--scenario ${run?.scenario})`);
        if (code !== 0) process.exitCode = 1;
        resolve(code === 0 && !isDone() ? work() : undefined);
      });
      give();
    });
  return Promise.all(Array.from({ length: Number(values.workers) }, work)).then(() => undefined);
}

/** What makes the soak fail, in words. */
function report(lines: readonly SoakLine[]): string[] {
  console.log("scenario              seeds    hours  counted  least ops/s/client  faults/min  cpu s/h  findings");
  for (const { name } of runOwn !== undefined ? [{ name: kindName }] : ALL_SCENARIOS) {
    const own = lines.filter((line) => line.scenario === name);
    if (own.length === 0) continue;
    const counted = own.filter(counts);
    const least = Math.min(...counted.map(({ leastOperations, windowMs }) => (leastOperations * 1000) / windowMs));
    const perMinute = sumOf(own, ({ faults }) => faults) / (hoursOf(own) * 60);
    const columns: readonly (readonly [string | number, number])[] = [
      [own.length, 7],
      [hoursOf(own).toFixed(2), 8],
      [hoursOf(counted).toFixed(2), 8],
      [counted.length === 0 ? "-" : least.toFixed(1), 19],
      [perMinute.toFixed(1), 11],
      [(cpuOf(own) / hoursOf(counted)).toFixed(1), 8],
      [own.filter(({ findings }) => findings.length > 0).length, 9],
    ];
    console.log(name.padEnd(20) + columns.map(([text, width]) => String(text).padStart(width)).join(" "));
  }
  const counted = countedHoursOf(lines);
  const wanted = Number(values.hours);
  const [strikes, crashPoints] = [addUp(lines, (line) => line.strikes), addUp(lines, (line) => line.crashPoints)];
  const show = (title: string, names: readonly string[], sums: ReadonlyMap<string, number>): string[] => {
    console.log(`${title.padEnd(26)}  strikes  in ${wanted} h`);
    for (const name of new Set([...names, ...sums.keys()])) {
      const count = sums.get(name) ?? 0;
      const note = names.includes(name) ? "" : "  (not required)";
      console.log(`  ${name.padEnd(24)} ${String(count).padStart(8)} ${((count * wanted) / counted).toFixed(0).padStart(8)}${note}`);
    }
    return names.filter((name) => (sums.get(name) ?? 0) < minStrikes);
  };
  const rare = [...show("fault", kind.faults, strikes), ...show("crash point", kind.crashPoints, crashPoints)];
  const tallies = addUp(lines, (line) => line.tallies ?? {});
  if (kind.tallies !== undefined) rare.push(...show("records", kind.tallies, new Map([...tallies].filter(([name]) => !isVerdict(name)))));
  const verdicts = sumVerdicts(tallies);
  for (const line of describeVerdicts(verdicts)) console.log(line);
  const failed = lines.filter((line) => line.findings.length > 0);
  const operations = sumOf(lines, (line) => line.operations);
  console.log(
    `${lines.length} seeds, ${counted.toFixed(2)} virtual hours count and ${(hoursOf(lines) - counted).toFixed(2)} do not, ${operations} operations, ` +
      `${cpuOf(lines).toFixed(0)} s of one core (${(cpuOf(lines) / counted).toFixed(1)} per hour that counts), ${failed.length} with findings`,
  );
  const happened = [
    ["operations", operations],
    ["faults", sumOf(lines, ({ faults }) => faults)],
    ["moves of partitions", sumOf(lines, ({ moves }) => moves ?? 0)],
    ["takeovers of dead brokers", sumOf(lines, ({ takeovers }) => takeovers ?? 0)],
  ] as const;
  for (const [name, count] of happened)
    console.log(
      `${name.padEnd(26)} ${(count / hoursOf(lines)).toFixed(0).padStart(8)} per hour ${(count / cpuOf(lines)).toFixed(2).padStart(9)} per CPU second`,
    );
  for (const [way, bytes] of addUp(lines, ({ relayedBytes = {} }) => relayedBytes))
    console.log(`${`relayed: ${way}`.padEnd(26)} ${(bytes / hoursOf(lines)).toFixed(0).padStart(8)} bytes per hour`);
  const verdict: string[] = [];
  if (failed.length > 0) verdict.push(`findings: ${failed.map(({ seed, scenario }) => `${seed} (${scenario})`).join(", ")}`);
  if ((kind.ways ?? kind.tallies) !== undefined && counted === 0) verdict.push("no run counts");
  const excused = listMostlyExcused(verdicts);
  if (excused.length > 0) verdict.push(`most strikes are excused: ${excused.join(", ")}`);
  if (values.short) return verdict;
  if (counted < wanted) verdict.push(`${counted.toFixed(2)} of ${wanted} hours`);
  if (rare.length > 0) verdict.push(`under ${minStrikes} strikes: ${rare.join(", ")}`);
  return verdict;
}

async function main(): Promise<void> {
  if (values.short && (values.from === undefined || !/^\d+$/.test(values.seeds) || values.scenario !== undefined))
    throw new Error("--short needs --from and --seeds, and takes no --scenario");
  const commit = askGit("log", "-1", "--format=%h", "--", ...SIMULATED) || "unknown";
  const isModified = askGit("status", "--porcelain", "--", ...SIMULATED) !== "";
  // Hours that ran with changes must not count for the commit, nor for other changes.
  const changes = isModified ? `-${Bun.hash(askGit("diff", "HEAD", "--", ...SIMULATED)).toString(16)}` : "";
  const path = values.state ?? `build/sim/soak-${kindName}-${commit}${changes}.jsonl`;
  const lines = readState(path);
  if (!values.report) {
    mkdirSync(dirname(path), { recursive: true });
    await soak(lines, path);
  }
  const failures = report(lines);
  console.log(
    `commit ${commit}${isModified ? " with changes that are not committed" : ""}: ${failures.length === 0 ? "ok" : `FAILED: ${failures.join("; ")}`}`,
  );
  process.exit(failures.length === 0 ? (process.exitCode ?? 0) : 1);
}

if (values.worker) beWorker();
else await main();

/**
 * What follows an outage of the bucket that has left several rings of small batches in a WAL. Lost or doubled records, time-outs of
 * producers and wrong counts of reads are findings. Times are compared with their goals, but the machine's load can spoil them.
 */
import { kafkaToolScript } from "../../conformance/support/clients.ts";
import { LineProgram } from "../../support/line-program.ts";
import { subtractCounts } from "../hosts/bucket.ts";
import { readChildren, trySignal } from "../hosts/namespaces.ts";
import { type BacklogOptions, BacklogStage, MIB, type SetUp, TOPIC } from "./backlog-stage.ts";

export const GROUP_CLIENTS = ["franz-go", "kcat", "java"] as const;
export type GroupClient = (typeof GROUP_CLIENTS)[number];

export interface BacklogRun extends BacklogOptions {
  /** For the scenario `behind`. */
  readonly group: { readonly client: GroupClient; readonly members: number };
}

export interface Outcome {
  readonly figures: readonly string[];
  readonly findings: readonly string[];
  /** The times that have missed their goals. */
  readonly slow: readonly string[];
}

export interface BacklogScenario {
  readonly setUps: readonly SetUp[];
  run(options: BacklogRun): Promise<Outcome>;
}

/** The default of a Java producer's `request.timeout.ms`. */
const REQUEST_TIMEOUT_MS = 30_000;
const LARGE_BATCH_BYTES = 1_000_000;
/** A volume may get this many reads for each batch of a backlog. Reading batch by batch takes about one. */
const READS_FOR_EACH_BATCH = 0.1;

const secondsSince = (ms: number): number => (performance.now() - ms) / 1000;
const inSeconds = (seconds: number): string => `${seconds.toFixed(1)} s`;
const count = (text: string, event: string): number => text.split(` ${event} `).length - 1;

/** Runs `work` on a new stage, and then reads all records back. */
export async function play<Result extends Partial<Outcome>>(
  name: string,
  options: BacklogOptions,
  work: (stage: BacklogStage) => Promise<Result>,
  otherCount?: number,
): Promise<Result & Outcome> {
  await using stage = await BacklogStage.create(options, otherCount);
  try {
    const result = await work(stage);
    const figures = [...(result.figures ?? []), await stage.watch.describe(), `${await stage.verify()} records read back`];
    return { slow: [], ...result, figures, findings: stage.findings };
  } finally {
    await Bun.write(`${stage.hosts.keepLogs(`backlog-${name}-${options.setUp}`)}/all.log`, stage.log);
  }
}

/** Of the time since the last figures. */
async function describeProducers(stage: BacklogStage, seconds: number): Promise<string> {
  const { batches, p99Ms, maxMs, errors } = (await stage.load.takeFigures(seconds)).of(TOPIC);
  if (errors > 0 || maxMs > REQUEST_TIMEOUT_MS)
    stage.findings.push(`producers had ${errors} errors, and waited up to ${Math.round(maxMs)} ms`);
  return `${Math.round(batches / seconds)} batches a second with a p99 of ${Math.round(p99Ms)} ms, at most ${Math.round(maxMs)} ms`;
}

/** Returns a function that describes the reads of all volumes from now on. */
function countReads(stage: BacklogStage): (batches: number) => string {
  const before = stage.readReads();
  return (batches) => {
    const { operations, bytes } = stage.readReads();
    const reads = operations - before.operations;
    const isSmall = stage.options.batchBytes < LARGE_BATCH_BYTES;
    if (isSmall && reads > READS_FOR_EACH_BATCH * batches) stage.findings.push(`${Math.round(batches)} batches took ${reads} reads`);
    return `${reads} reads with ${Math.round((bytes - before.bytes) / MIB)} MiB, ${(reads / batches).toFixed(3)} for each batch`;
  };
}

const countBatches = ({ backlogBytes, batchBytes }: BacklogOptions): number => backlogBytes / batchBytes;

/** Returns the seconds until the WAL of broker 1 holds no more than usual. */
function untilLevel(stage: BacklogStage, usualBytes: number, limitMs?: number): Promise<number> {
  return stage.until("the upload of the backlog", async () => (await stage.readWal()).usedBytes <= usualBytes, limitMs);
}

export function outage(options: BacklogOptions): Promise<Outcome> {
  return play("outage", options, async (stage) => {
    await stage.load.tell("follow", TOPIC);
    const usualBytes = await stage.warmUp();
    await Promise.all([stage.watch.begin(), stage.load.tell("figures")]);
    const outageSeconds = await stage.fill();
    const [during, { usedBytes }] = [await describeProducers(stage, outageSeconds), await stage.readWal()];
    const describeReads = countReads(stage);
    await stage.endOutage();
    const beganMs = performance.now();
    const isLevel = await untilLevel(stage, usualBytes, Math.max(60_000, 2_000 * outageSeconds)).then(Boolean, () => false);
    const [seconds, leftBytes] = [secondsSince(beganMs), (await stage.readWal()).usedBytes];
    if (!isLevel) stage.findings.push(`after ${inSeconds(seconds)} the WAL still has ${Math.round(leftBytes / MIB)} MiB`);
    const figures = [
      `an outage of ${inSeconds(outageSeconds)} left ${Math.round(usedBytes / MIB)} MiB in the WAL, with ${during}`,
      `${inSeconds(seconds)} later it had ${Math.round(leftBytes / MIB)} MiB (usually up to ${Math.round(usualBytes / MIB)})`,
      `meanwhile ${await describeProducers(stage, seconds)}`,
      describeReads(countBatches(options)),
    ];
    return { figures, slow: seconds > outageSeconds / 2 ? ["the upload took more than half of the outage's length"] : [] };
  });
}

/** Returns a function that ends the members. `onRecord` is called for the records of other clients than franz-go. */
async function startGroup(stage: BacklogStage, { client, members }: BacklogRun["group"], onRecord: () => void) {
  if (client === "franz-go") return stage.load.tell("follow", TOPIC, members).then(() => () => stage.load.tell("end", "group"));
  const { bootstrap, clients } = stage.hosts;
  const javaOutput = ["--formatter-property", "print.value=false", "--formatter-property", "print.offset=true"];
  const command =
    client === "kcat"
      ? ["kcat", "-b", bootstrap, "-G", TOPIC, "-X", "auto.offset.reset=earliest", "-q", "-f", "%16o\\n", TOPIC]
      : [kafkaToolScript, "console-consumer", "--bootstrap-server", bootstrap, "--topic", TOPIC, "--group", TOPIC, "--from-beginning"];
  const start = () => new LineProgram([...clients.wrapper, ...command, ...(client === "java" ? javaOutput : [])], onRecord);
  const programs = Array.from({ length: members }, start);
  return async () => {
    for (const program of programs) for (const pid of readChildren(program.pid)) trySignal(pid, "SIGKILL");
    await Promise.all(programs.map(({ exited }) => exited));
  };
}

/** A group begins at the start of the topic when the backlog has its size. The outage goes on until the group has caught up. */
function behind(options: BacklogRun): Promise<Outcome> {
  return play("behind", { ...options, spareSeconds: 4 * options.spareSeconds }, async (stage) => {
    // Nothing is uploaded before the outage, so the group needs nothing from the bucket.
    await stage.load.tell("probe", TOPIC);
    await stage.fill(() => stage.startProducers());
    await stage.watch.begin();
    const totals = { written: 0, read: 0, maxMs: 0 };
    const addFigures = async (): Promise<void> => {
      const window = await stage.load.takeFigures(1);
      totals.written += window.of(TOPIC).records;
      totals.read += window.of("group").records;
      totals.maxMs = Math.max(totals.maxMs, window.of(TOPIC).maxMs);
    };
    const describeReads = countReads(stage);
    const endGroup = await startGroup(stage, options.group, () => totals.read++);
    const [beganMs, recordsPerSecond] = [performance.now(), options.bytesPerSecond / options.batchBytes];
    const hasCaughtUp = () => addFigures().then(() => totals.written - totals.read <= recordsPerSecond);
    const isThere = await stage.until("the group", hasCaughtUp, 3_500 * options.spareSeconds).then(Boolean, () => false);
    const figures = [
      `${options.group.members} members of ${options.group.client} read ${totals.read} of ${totals.written} records in ${inSeconds(secondsSince(beganMs))}`,
      describeReads(totals.read),
      `producers waited at most ${Math.round(totals.maxMs)} ms`,
    ];
    await endGroup();
    await stage.endOutage();
    return { figures, slow: isThere ? [] : ["the group has not caught up"] };
  });
}

interface Timed extends Partial<Outcome> {
  /** In seconds, by what was awaited. */
  readonly times: Readonly<Record<string, number>>;
}

/** Runs `work` with the batches of `options`, and with the same bytes in batches of 1 MB. */
async function compare(name: string, options: BacklogRun, work: (stage: BacklogStage) => Promise<Timed>): Promise<Outcome> {
  const small = await play(name, options, work);
  const large = await play(`${name}-large`, { ...options, batchBytes: LARGE_BATCH_BYTES }, work);
  const times = Object.entries(small.times).map(([what, seconds]) => ({ what, seconds, ratio: seconds / large.times[what]! }));
  return {
    figures: [
      ...times.map(
        ({ what, seconds, ratio }) =>
          `${what}: ${inSeconds(seconds)}, ${ratio.toFixed(2)} times the ${inSeconds(large.times[what]!)} with batches of 1 MB`,
      ),
      ...small.figures,
      `with batches of 1 MB: ${large.figures.join("; ")}`,
    ],
    findings: [...small.findings, ...large.findings],
    slow: times.filter(({ ratio }) => ratio > 2).map(({ what }) => `${what} took more than twice as long`),
  };
}

export async function restart(stage: BacklogStage): Promise<Timed> {
  await stage.warmUp();
  await stage.fill();
  const { appendedBytes, uploadedBytes } = await stage.readWal();
  await stage.first.kill();
  await Promise.all([stage.endOutage(), stage.watch.begin()]);
  const [describeReads, beganMs] = [countReads(stage), performance.now()];
  stage.launchFirst();
  const isUploaded = async (): Promise<boolean> => (await stage.readWal()).uploadedBytes >= appendedBytes - uploadedBytes;
  const [serving, uploaded] = await Promise.all([
    stage.first
      .waitReady(600_000)
      .then(() => stage.load.tell("probe", TOPIC))
      .then(() => secondsSince(beganMs)),
    stage.until("the upload of the backlog", isUploaded),
  ]);
  const times = { "until every partition takes a record": serving, "until the backlog is uploaded": uploaded };
  return { times, figures: [describeReads(countBatches(stage.options))] };
}

/** The time runs from the line `takeover.started`, because the wait before it depends on the outage and not on the backlog. */
export async function takeover(stage: BacklogStage): Promise<Timed> {
  const { hosts, first, options } = stage;
  await stage.warmUp();
  await stage.fill();
  await (options.setUp === "device" ? first.kill() : first.lose());
  const objectCount = await stage.countReplicaObjects();
  const [before, describeReads] = [await hosts.bucket.readCounts(), countReads(stage)];
  await Promise.all([stage.endOutage(), stage.watch.begin()]);
  const waited = await stage.until("the start of the takeover", () => count(stage.log, "takeover.started") > 0);
  const beganMs = performance.now();
  await stage.until("the takeover", () => stage.leadsNothing());
  await stage.load.tell("probe", TOPIC);
  const times = { "until every partition takes a record": secondsSince(beganMs) };
  const figures = [`the takeover began after ${inSeconds(waited)}`];
  if (count(stage.log, "takeover.failed") > 0) stage.findings.push(`${count(stage.log, "takeover.failed")} attempts have failed`);
  if (objectCount === 0) return { times, figures: [...figures, describeReads(countBatches(options))] };
  const gets = subtractCounts(await hosts.bucket.readCounts(), before)["GET wal"] ?? 0;
  if (gets > 2 * objectCount) stage.findings.push(`${objectCount} objects of the WAL took ${gets} GETs`);
  return { times, figures: [...figures, `${gets} GETs for ${objectCount} objects of the WAL`] };
}

/** `act` begins at the moment when the outage ends. */
function afterOutage(name: string, act: (stage: BacklogStage) => Promise<string>, otherCount?: number) {
  const work = async (stage: BacklogStage) => {
    await stage.warmUp();
    await stage.fill();
    await Promise.all([stage.watch.begin(), stage.load.tell("figures")]);
    const [describeReads, beganMs] = [countReads(stage), performance.now()];
    await stage.endOutage();
    const what = await act(stage);
    await stage.load.tell("probe", TOPIC);
    const seconds = secondsSince(beganMs);
    return {
      figures: [`${what} after ${inSeconds(seconds)}`, await describeProducers(stage, seconds), describeReads(countBatches(stage.options))],
    };
  };
  return (options: BacklogRun): Promise<Outcome> => play(name, options, work, otherCount);
}

async function move(stage: BacklogStage): Promise<string> {
  const { hosts } = stage;
  const ask = () => hosts.weir(["cluster", "move", TOPIC, "--to", "2", "--bootstrap-server", hosts.bootstrap]).then(() => true);
  await stage.until("the command", ask);
  await stage.until("the move", () => stage.leadsNothing());
  return "all partitions had moved";
}

async function drain(stage: BacklogStage): Promise<string> {
  const exitCode = await stage.first.stop();
  await stage.until("the new leaders", () => stage.leadsNothing());
  return `the broker ended with ${exitCode}, and all partitions had moved`;
}

async function loseHolder(stage: BacklogStage): Promise<string> {
  const { first, hosts } = stage;
  const holder = Number([...first.log().matchAll(/now mirrored to WAL replica \d+ on broker (\d+)/g)].at(-1)?.[1]);
  const changes = count(first.log(), "wal.side-changed");
  await hosts.all[holder - 1]!.lose();
  await stage.until("the new replica", () => count(first.log(), "wal.side-changed") > changes);
  return "the WAL had a new replica";
}

/** Each fault strikes when an upload has made some progress: a second outage, a crash, and a second crash beside a slow bucket. */
async function relapse(stage: BacklogStage): Promise<string> {
  const { hosts, first, options } = stage;
  const awaitProgress = async (): Promise<void> => {
    const before = (await stage.readWal()).uploadedBytes;
    await stage.until("an upload", async () => (await stage.readWal()).uploadedBytes > before);
  };
  await awaitProgress();
  await stage.fill();
  await stage.endOutage();
  for (const delayMs of [0, 500]) {
    await awaitProgress();
    await first.kill();
    await hosts.bucket.delay(delayMs);
    stage.launchFirst();
    await first.waitReady();
  }
  await untilLevel(stage, Math.min(options.backlogBytes / 2, 2 * options.ringBytes));
  await hosts.bucket.delay(0);
  return "the backlog was uploaded";
}

export const BACKLOG_SCENARIOS: Readonly<Record<string, BacklogScenario>> = {
  outage: { setUps: ["alone", "peer", "mirror-s3"], run: outage },
  behind: { setUps: ["alone"], run: behind },
  restart: { setUps: ["alone"], run: (options) => compare("restart", options, restart) },
  takeover: { setUps: ["device", "peer", "s3", "mirror-s3"], run: (options) => compare("takeover", options, takeover) },
  move: { setUps: ["device"], run: afterOutage("move", move) },
  drain: { setUps: ["peer"], run: afterOutage("drain", drain) },
  holder: { setUps: ["peer"], run: afterOutage("holder", loseHolder, 2) },
  relapse: { setUps: ["alone"], run: afterOutage("relapse", relapse) },
};

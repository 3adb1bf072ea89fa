/** The scenarios of `../auto-wal.ts`. Each resolves with its findings. */
import { DEFAULT_INPUTS, getAutoUsage, getDollars, type Usage } from "../../../scripts/lib/monthly-cost.ts";
import { waitUntil } from "../cluster/stage.ts";
import { countRequests } from "../hosts/bucket.ts";
import { type WalKind, walSettings } from "../hosts/hosts.ts";
import { OverloadStage, type Window } from "../overload/stage.ts";

export interface Options {
  readonly changes: number;
  /** Of the whole cluster, in MB a second. */
  readonly rates: readonly number[];
  readonly seconds: number;
  /** In dollars a GB. */
  readonly zonePrice: number;
  say(line: string): void;
}

const UNLIMITED = 1e10;
const RECORD_BYTES = 16_000;
const BULK = { bytesPerSecond: 3e6, seconds: 2.5 };
/** The bulk load is far above the break-even of this price, and the small producer far below it. */
const QUICK = { "wal.auto.window.ms": "1000", "zone.price": "0.5" };

const open = (wal: WalKind, settings: Readonly<Record<string, string>>, zones = false): Promise<OverloadStage> =>
  OverloadStage.create({ wal, settings, fastBuckets: true, zones }, UNLIMITED);

const countChanges = ({ hosts }: OverloadStage): number =>
  hosts.all.reduce((sum, host) => sum + (host.log().match(/wal\.side-changed.*reason="at /g)?.length ?? 0), 0);

async function startSmallClients(stage: OverloadStage): Promise<void> {
  await stage.tell("run", "small", 1, 30_000, 100);
  await stage.tell("follow", "small");
  await stage.measure(5);
  // The first join takes two initial delays. franz-go reports an error if the coordinator stops before the OffsetFetch that follows it.
  await waitUntil("the group reads", async () => (await stage.measure(1)).of("group").records > 0);
}

/** Resolves with the figures of everything since the last measurement. */
async function conclude(stage: OverloadStage, topics: readonly string[]): Promise<Window> {
  const window = await stage.takeFigures(1);
  for (const load of [...topics, "group"]) {
    const { errors, firstError } = window.of(load);
    if (errors > 0) stage.findings.push(`${load} had ${errors} errors, and the first was: ${firstError}`);
  }
  for (const topic of topics) await stage.tell("end", topic);
  await stage.verify(...topics);
  return window;
}

async function changes({ changes: wanted, say }: Options): Promise<readonly string[]> {
  const findings: string[] = [];
  let rounds = 0;
  for (const wal of ["auto", "mirror-express"] as const) {
    await using stage = await open(wal, QUICK);
    await startSmallClients(stage);
    const before = countChanges(stage);
    let round = 0;
    for (; wal === "auto" ? countChanges(stage) - before < wanted && round < wanted : round < rounds; round++) {
      await stage.tell("run", "burst", 1, BULK.bytesPerSecond, RECORD_BYTES);
      await Bun.sleep(1000 * BULK.seconds);
      await stage.tell("end", "burst");
      await Bun.sleep(1000 * BULK.seconds);
    }
    rounds = round;
    const count = countChanges(stage) - before;
    const p99Ms = (await conclude(stage, ["small", "burst"])).of("small").p99Ms;
    say(`${wal}: ${count} changes in ${rounds} rounds; the small producer's p99 is ${p99Ms.toFixed(1)} ms`);
    if (wal === "auto" && count < wanted) findings.push(`only ${count} changes were made`);
    findings.push(...stage.findings);
  }
  return findings;
}

async function restarts({ say }: Options): Promise<readonly string[]> {
  await using stage = await open("mirror-express", QUICK);
  await startSmallClients(stage);
  for (const wal of ["auto", "peer", "auto", "mirror-express"] as const) {
    for (const host of stage.hosts.present) {
      const exitCode = await host.stop();
      if (exitCode !== 0) stage.findings.push(`${host.name} has stopped with exit code ${exitCode}`);
      await host.start({ settings: walSettings[wal] });
    }
    await waitUntil(`all brokers have the replicas of ${wal}`, () => stage.hosts.hasHolders());
    say(`${wal}:\n${await stage.hosts.weir(["cluster", "brokers", "--bootstrap-server", stage.hosts.bootstrap])}`);
  }
  say(`the small producer's p99 is ${(await conclude(stage, ["small"])).of("small").p99Ms.toFixed(0)} ms`);
  return stage.findings;
}

/** Since the start. The clients are in no zone, so only the brokers' bytes cross. */
async function readCounted({ hosts }: OverloadStage) {
  const [counts, fast] = [await hosts.bucket.readCounts(), await hosts.readFastCounts()];
  const metrics = (await Promise.all(hosts.present.map((host) => host.get("/metrics")))).map(({ text }) => text);
  const sideBytes = metrics.map((text) => Number(/^weir_wal_bucket_bytes_total (\S+)/m.exec(text)?.[1] ?? 0));
  return {
    atMs: performance.now(),
    puts: countRequests(counts, "PUT"),
    gets: countRequests(counts, "GET"),
    fastPuts: countRequests(fast, "PUT"),
    fastMegabytes: sideBytes.reduce((sum, bytes) => sum + bytes) / 1e6,
    crossedMegabytes: hosts.readCrossings().reduce((sum, { bytes }) => sum + bytes, 0) / 1e6,
  };
}

async function model({ rates, seconds, zonePrice, say }: Options): Promise<readonly string[]> {
  const findings: string[] = [];
  const randomRecords = { "batch-kb": 4, "stream-ratio": 1, "stored-ratio": 1 };
  const inputs = { ...DEFAULT_INPUTS, ...randomRecords, "brokers-per-machine": 1, "fan-out": 0, "traffic-price": zonePrice };
  for (const rate of rates) {
    await using stage = await open("auto", { "wal.auto.window.ms": "5000", "zone.price": `${zonePrice}` }, true);
    await stage.tell("run", "steady", 6, rate * 1e6, 4_000);
    await stage.measure(12);
    const before = await readCounted(stage);
    const mbPerSecond = (await stage.measure(seconds)).rateOf("steady") / 1e6;
    const after = await readCounted(stage);
    const perSecond = (key: keyof typeof after): number => (1000 * (after[key] - before[key])) / (after.atMs - before.atMs);
    const modelled = getAutoUsage(mbPerSecond, inputs, "rack-aware");
    const written = perSecond("fastMegabytes");
    const counted: Usage = {
      ...modelled,
      ...{ putsPerSecond: perSecond("puts"), getsPerSecond: perSecond("gets"), crossingMbPerSecond: perSecond("crossedMegabytes") },
      zoneBuckets: {
        ...{ putsPerSecond: perSecond("fastPuts"), writtenMbPerSecond: written, crossingMbPerSecond: written },
        ...{ getsPerSecond: 0, readMbPerSecond: 0 },
      },
    };
    const priceFlows = (usage: Usage): number => getDollars(usage, inputs).requests + getDollars(usage, inputs).traffic;
    const rows: Readonly<Record<string, (usage: Usage) => number>> = {
      "PUTs a second to zone buckets": ({ zoneBuckets }) => zoneBuckets?.putsPerSecond ?? 0,
      "MB/s to zone buckets": ({ zoneBuckets }) => zoneBuckets?.writtenMbPerSecond ?? 0,
      "MB/s between zones": ({ crossingMbPerSecond }) => crossingMbPerSecond,
      "PUTs a second to the cluster's bucket": ({ putsPerSecond }) => putsPerSecond,
      "GETs a second from the cluster's bucket": ({ getsPerSecond }) => getsPerSecond,
      "dollars a month for all of these": priceFlows,
    };
    for (const [name, read] of Object.entries(rows))
      say(`${mbPerSecond.toFixed(1)} MB/s, ${name}: ${read(counted).toFixed(2)} counted, ${read(modelled).toFixed(2)} in the model`);
    await conclude(stage, ["steady"]);
    findings.push(...stage.findings);
  }
  return findings;
}

export const SCENARIOS: Readonly<Record<string, (options: Options) => Promise<readonly string[]>>> = { changes, restarts, model };

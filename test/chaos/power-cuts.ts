/**
 * Cuts the power of an emulated machine whose brokers are under load. After each cut they must start by themselves. No acknowledged record,
 * offset or transaction may be lost, and no aborted transaction may show. It prints a line for each cut and broker.
 *
 *   bun test/chaos/power-cuts.ts [--cuts 30] [--minutes N] [--brokers raw,ext4,xfs] [--then-without-flush]
 *
 * The first round that begins after `--minutes` is the last. `--then-without-flush` then plants a bug, which more cuts must notice on each
 * broker. power-cuts/services.ts describes the brokers.
 */
import { join } from "node:path";
import { parseArgs } from "node:util";
import { Guest } from "../support/guest/guest.ts";
import { sumSamples } from "../support/metric-samples.ts";
import { TemporaryFolder } from "../support/temporary.ts";
import { weirExecutable } from "../support/weir-process.ts";
import { SeededRandom } from "../unit/support/seeded-random.ts";
import { Load } from "./power-cuts/load.ts";
import {
  carrierOf,
  disksOf,
  installServices,
  planService,
  readStarts,
  replaceExecutable,
  SERVICE_NAMES,
  type Service,
  type ServiceName,
  WAL_MIB,
} from "./power-cuts/services.ts";
import { buildWithoutFlush } from "./power-cuts/without-flush.ts";

const random = new SeededRandom(1);
const WAIT_MS = 900_000;
/** The check after every tenth cut, and after the last one, reads all records. */
const READS_ALL_EVERY = 10;

/** Each cut has a good chance to notice the planted bug, but the flushes of an upload can hide it. */
const MAX_PLANTED_CUTS = 6;

export interface PowerCutOptions {
  readonly cuts: number;
  /** The first round that begins later than this is the last. */
  readonly minutes?: number;
  readonly names: readonly ServiceName[];
  /** An executable that omits the flush. It replaces the right one after the cuts. */
  readonly planted?: string | undefined;
}

/** What is wrong, by broker. */
type Findings = Map<ServiceName, string[]>;

interface Broker extends Service {
  readonly load: Load;
}

export async function runPowerCuts(options: PowerCutOptions): Promise<{ findings: Findings; plantedFindings: Findings }> {
  const deadline = Date.now() + (options.minutes ?? Number.POSITIVE_INFINITY) * 60_000;
  const brokers: Broker[] = options.names.map(planService).map((service) => ({ ...service, load: new Load(service.port) }));
  const right = carrierOf("right", weirExecutable);
  const planted = options.planted === undefined ? undefined : carrierOf("planted", options.planted);
  await using guest = await Guest.create({
    disks: [...disksOf(brokers), right, ...(planted === undefined ? [] : [planted])],
    ports: brokers.flatMap(({ port, httpPort }) => [port, httpPort]),
    memoryMiB: 3072,
    hasOwnClock: true,
  });
  try {
    await installServices(guest, brokers, right);
    for (const broker of brokers) await awaitReady(broker);
    await Promise.all(brokers.map(({ load }) => load.prepare((WAL_MIB + 1) * 2 ** 20)));
    const findings = await cutRepeatedly(guest, brokers, (cut) => cut >= options.cuts || Date.now() > deadline);
    if (planted === undefined || findings.size > 0) return { findings, plantedFindings: new Map() };

    console.log("From here on, the brokers omit the flush.");
    await replaceExecutable(guest, brokers, planted);
    for (const broker of brokers) await awaitReady(broker);
    return { findings, plantedFindings: await cutRepeatedly(guest, brokers, (cut) => cut === MAX_PLANTED_CUTS) };
  } catch (error) {
    console.log((await guest.run("journalctl --boot --lines=100")).stdout);
    throw error;
  }
}

/** A broker with a finding gets no more load. */
async function cutRepeatedly(guest: Guest, all: readonly Broker[], isLast: (cut: number) => boolean): Promise<Findings> {
  const findings: Findings = new Map();
  for (let cut = 1, brokers = all, isDone = false; !isDone && brokers.length > 0; cut++) {
    isDone = isLast(cut);
    const found = await runRound(guest, all, brokers, cut, isDone || cut % READS_ALL_EVERY === 0);
    for (const [index, { name }] of brokers.entries()) if (found[index]!.length > 0) findings.set(name, found[index]!);
    brokers = brokers.filter(({ name }) => !findings.has(name));
  }
  return findings;
}

async function runRound(
  guest: Guest,
  all: readonly Broker[],
  brokers: readonly Broker[],
  cut: number,
  readsAll: boolean,
): Promise<string[][]> {
  const startedAt = Date.now();
  const busy = Promise.all(brokers.map(awaitBusy)).then(() => Bun.sleep(random.nextInt(2000)));
  const loads = brokers.map(({ load }) => load.run());
  const endedEarly = await Promise.race([busy.then(() => false), ...loads.map((load) => load.then(() => true))]);
  if (endedEarly) throw new Error("a broker has closed its connections before the cut");
  const unflushed = await guest.cut();
  await Promise.all(loads);
  await guest.boot({ disks: disksOf(all) });

  const describe = (error: unknown): string[] => [`${error}`];
  const failedStarts = await Promise.all(brokers.map((broker) => awaitStart(guest, broker).then(() => [], describe)));
  const starts = await readStarts(guest, brokers);
  const found = await Promise.all(
    brokers.map(({ load }, index) => {
      // The partitions of a damaged WAL are offline, so the check would only wait for them.
      const troubles = [...failedStarts[index]!, ...starts[index]!.troubles];
      return troubles.length > 0 ? troubles : load.check(readsAll).catch(describe);
    }),
  );
  const seconds = Math.round((Date.now() - startedAt) / 1000);
  return brokers.map(({ name, walDisk, load }, index) => {
    const { laps, commits } = starts[index]!;
    const findings = [...found[index]!, ...(laps > 1 ? [] : ["the WAL has not wrapped around"])];
    const { records, offsets, committed, aborted } = load.counts;
    console.log(
      `cut ${cut}, ${name}: ${findings.length === 0 ? "ok" : `WRONG: ${findings.join("; ")}`}. ` +
        `${unflushed.get(walDisk.serial)} sectors unflushed, ${commits} commits recovered, ${laps.toFixed(2)} laps. ` +
        `So far ${records} records, ${offsets} offsets, ${committed} committed and ${aborted} aborted transactions (${seconds} s)`,
    );
    return findings;
  });
}

function awaitReady({ name, httpPort }: Broker): Promise<void> {
  return waitUntil(`${name} has not started`, async () => (await tryGet(httpPort, "readyz")) !== undefined);
}

/** A broker that has failed or has a damaged WAL never becomes ready, so its journal ends the wait too. Reading that is slow. */
function awaitStart(guest: Guest, broker: Broker): Promise<void> {
  let polls = 0;
  return waitUntil(`${broker.name} has not started`, async () => {
    if ((await tryGet(broker.httpPort, "readyz")) !== undefined) return true;
    return ++polls % 60 === 0 && (await readStarts(guest, [broker]))[0]!.troubles.length > 0;
  });
}

/** Waits until each kind of write has been acknowledged from now on, and the broker has uploaded since its start. */
async function awaitBusy({ name, httpPort, load }: Broker): Promise<void> {
  const before = load.counts;
  await waitUntil(`${name} acknowledges too little`, () => {
    const now = load.counts;
    return now.records > before.records + 5 && now.offsets > before.offsets && now.committed > before.committed;
  });
  const hasUploaded = async () => sumSamples((await tryGet(httpPort, "metrics")) ?? "", "weir_upload_payload_bytes_total") > 0;
  await waitUntil(`${name} uploads nothing`, hasUploaded);
}

async function tryGet(port: number, path: string): Promise<string | undefined> {
  try {
    const response = await fetch(`http://127.0.0.1:${port}/${path}`, { keepalive: false });
    return response.ok ? await response.text() : undefined;
  } catch {
    return undefined;
  }
}

async function waitUntil(failure: string, isDone: () => boolean | Promise<boolean>): Promise<void> {
  for (const deadline = Date.now() + WAIT_MS; !(await isDone()); await Bun.sleep(1000)) {
    if (Date.now() > deadline) throw new Error(failure);
  }
}

if (import.meta.main) {
  const { values } = parseArgs({
    options: {
      cuts: { type: "string", default: "30" },
      brokers: { type: "string", default: SERVICE_NAMES.join(",") },
      minutes: { type: "string", default: "Infinity" },
      "then-without-flush": { type: "boolean", default: false },
    },
  });
  const wanted = values.brokers.split(",");
  const names = SERVICE_NAMES.filter((name) => wanted.includes(name));
  const cuts = Number(values.cuts);
  if (names.length !== wanted.length || !(cuts >= 1))
    throw new Error(`--cuts takes a positive number, and --brokers some of ${SERVICE_NAMES}`);
  using folder = new TemporaryFolder("power-cuts");
  const planted = values["then-without-flush"] ? buildWithoutFlush(join(folder.path, "weir")) : undefined;
  const { findings, plantedFindings } = await runPowerCuts({ cuts, minutes: Number(values.minutes), names, planted });
  console.log(findings.size === 0 ? "no finding" : `findings on ${[...findings.keys()].join(", ")}`);
  if (planted !== undefined) console.log(`the planted bug was noticed on ${plantedFindings.size} of ${names.length} brokers`);
  process.exitCode = findings.size === 0 && (planted === undefined || plantedFindings.size === names.length) ? 0 : 1;
}

/** Three brokers with the recommended set-up and TLS, under the light load of `../trickle/`. The WALs are in memory, which leaves out the disk's noise. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { waitUntil } from "../../chaos/cluster/stage.ts";
import { TestAuthority } from "../../support/certificates.ts";
import { wrapInOwnMachine } from "../../support/own-machine.ts";
import { getFreePortRun } from "../../support/ports.ts";
import { startSlowBucket } from "../../support/slow-bucket.ts";
import { mustRunTool } from "../../support/tools.ts";
import { WeirProcess } from "../../support/weir-process.ts";
import { readCpuSeconds, readPeakResidentBytes } from "../process-usage.ts";
import { buildGoProgram, rawArguments } from "../raw-load.ts";
import { summarize } from "../statistics.ts";
import { formatFigure, type Rows } from "./page.ts";

export const HEADER = ["Three zones", "Acknowledgement, p50 / p99", "Delivery, p50 / p99", "CPU time of the three brokers", "Machine busy"];

export interface ZonePlan {
  /** Records a second. */
  readonly rates: readonly number[];
  readonly warmUpSeconds: number;
  readonly seconds: number;
}

interface Latencies {
  readonly count: number;
  readonly p50: number;
  readonly p99: number;
}

/** What the load program prints. `wake` is how late the machine wakes a sleeping thread. */
interface LoadFigures {
  readonly sent: number;
  readonly ack: Latencies;
  readonly delivery: Latencies;
  readonly wake: Latencies;
  readonly cpuMsEach: number;
  readonly busy: number;
}

export interface ZoneFigures {
  /** The CPU time of all three brokers in a second without clients. */
  readonly idleMs: number;
  readonly loads: readonly (LoadFigures & { readonly rate: number })[];
  readonly peakMebibytes: number;
}

const ZONES = ["a", "b", "c"];
const [GROUPS, RELAY_PORTS, WARM_UP_RATE] = [3, 4, 1_000];
const SECONDS = { afterStart: 18, idle: 10, joining: 5 };

async function startBrokers(parts: AsyncDisposableStack, root: string, executable: string): Promise<WeirProcess[]> {
  const authority = new TestAuthority();
  const tls = authority.issue("localhost");
  const environment = { AWS_ACCESS_KEY_ID: "a", AWS_SECRET_ACCESS_KEY: "b", NODE_EXTRA_CA_CERTS: join(root, "ca.pem") };
  writeFileSync(environment.NODE_EXTRA_CA_CERTS, authority.cert);
  writeFileSync(join(root, "broker.pem"), tls.key + tls.cert);
  const bucket = parts.use(await startSlowBucket("standard", { tls }));
  // The relays of 0.7.0 have no ports, and that release rejects the setting.
  const hasPorts = readFileSync(executable).includes("zone.relay.ports");
  const brokers: WeirProcess[] = [];
  for (const [index, zone] of ZONES.entries()) {
    const folder = join(root, zone);
    mkdirSync(folder);
    const kafkaPort = getFreePortRun(1 + RELAY_PORTS);
    const settings = {
      "node.id": `${index + 1}`,
      "broker.rack": zone,
      wal: `mirror:file:${join(folder, "wal")}?size=1GiB,auto:`,
      "object.store": bucket.urlOf("weir"),
      listeners: `SSL://127.0.0.1:${kafkaPort}`,
      "ssl.keystore.location": join(root, "broker.pem"),
      "group.initial.rebalance.delay.ms": "0",
      "zone.subnets": "a=127.0.0.1/32",
      "zone.relay": "all",
      "zone.parcels": "false",
      ...(hasPorts && { "zone.relay.ports": `${kafkaPort + 1}-${kafkaPort + RELAY_PORTS}` }),
    };
    const broker = await WeirProcess.start({ folder, executable, environment, settings, kafkaPort, wrapper: wrapInOwnMachine(folder) });
    parts.defer(() => broker.kill());
    brokers.push(broker);
  }
  const hasPeerSide = async (broker: WeirProcess): Promise<boolean> => (await broker.metrics()).includes('weir_wal_side{kind="peer"} 1');
  await waitUntil("each WAL has its replica on a peer", async () => (await Promise.all(brokers.map(hasPeerSide))).every(Boolean));
  return brokers;
}

/** Throws if a record is not acknowledged, or is not read by every group. */
export async function measureThreeZones(executable: string, { rates, warmUpSeconds, seconds }: ZonePlan): Promise<ZoneFigures> {
  const program = await buildGoProgram("trickle");
  await using parts = new AsyncDisposableStack();
  const root = mkdtempSync("/dev/shm/weir-bench-");
  parts.defer(() => rmSync(root, { recursive: true }));
  const brokers = await startBrokers(parts, root, executable);
  const [pids, bootstrap, ca] = [brokers.map(({ pid }) => pid), brokers[0]!.bootstrap, join(root, "ca.pem")];
  const access = ["security.protocol=SSL", `ssl.ca.location=${ca}`].flatMap((property) => ["--command-property", property]);
  await mustRunTool([executable, "topic", "create", "trickle", "--partitions", "24", "--bootstrap-server", bootstrap, ...access]);

  await Bun.sleep(1_000 * SECONDS.afterStart);
  const readCpuMs = (): number => 1_000 * pids.reduce((sum, pid) => sum + readCpuSeconds(pid), 0);
  const beforeMs = readCpuMs();
  await Bun.sleep(1_000 * SECONDS.idle);
  const idleMs = (readCpuMs() - beforeMs) / SECONDS.idle;

  const load = async (rate: number, seconds: number): Promise<LoadFigures> => {
    const flags = { bootstrap, ca, pids: pids.join(" "), rate, groups: GROUPS, warm: SECONDS.joining, seconds };
    const figures: LoadFigures = JSON.parse(await mustRunTool([program, ...rawArguments(flags)], { timeoutMs: 1_000 * (seconds + 60) }));
    const { sent, ack, delivery } = figures;
    if (ack.count === sent && delivery.count === GROUPS * sent) return figures;
    throw new Error(`of ${sent} records, ${ack.count} were acknowledged and ${delivery.count} read by ${GROUPS} groups`);
  };
  if (warmUpSeconds > 0) await load(WARM_UP_RATE, warmUpSeconds);
  const loads = [];
  for (const rate of rates) loads.push({ rate, ...(await load(rate, seconds)) });
  return { idleMs, loads, peakMebibytes: Math.max(...pids.map(readPeakResidentBytes)) / 2 ** 20 };
}

export function toRows(runs: readonly ZoneFigures[]): Rows {
  const median = (pick: (run: ZoneFigures) => number): string => formatFigure(summarize(runs.map(pick))?.median);
  const rows = runs[0]!.loads.map(({ rate }, at) => {
    const latencies = (["ack", "delivery"] as const).map(
      (kind) => `${median(({ loads }) => loads[at]![kind].p50)} / ${median(({ loads }) => loads[at]![kind].p99)} ms`,
    );
    const [cpuMs, busy] = [median(({ loads }) => loads[at]!.cpuMsEach), median(({ loads }) => loads[at]!.busy)];
    return [`${rate} records a second`, ...latencies, `${cpuMs} ms a record`, `${busy} %`];
  });
  return [...rows, ["no clients", "", "", `${median(({ idleMs }) => idleMs)} ms a second`, ""]];
}

/**
 * The rate of one, two and four brokers of one command. A small machine cannot run four full event loops. So each loop is limited to a
 * tenth of a core, and the other cores stand in for those of a large machine. Needs root and the cpu controller of cgroup v1.
 */
import { mkdirSync, mkdtempSync, rmdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { waitUntil } from "../../chaos/cluster/stage.ts";
import { readChildren } from "../../chaos/hosts/namespaces.ts";
import { mustPassBench } from "../../support/bench-process.ts";
import { getFreePortRun } from "../../support/ports.ts";
import { WeirProcess } from "../../support/weir-process.ts";
import { readResidentBytes } from "../process-usage.ts";
import { formatFigure, type Shorten, type Table } from "./page.ts";

const COUNTS = [1, 2, 4];
const LOAD = ["--rate", "max", "--keys", "100000", "--partitions", "100", "--producers", "4"];
/** Each broker compiles its hot code before the limit applies. */
const WARM_UP_SECONDS_EACH = 15;
const QUOTA = { "cpu.cfs_period_us": "10000", "cpu.cfs_quota_us": "1000" };

async function measureCount(count: number, shorten: Shorten): Promise<string[]> {
  await using parts = new AsyncDisposableStack();
  const folder = mkdtempSync("/dev/shm/weir-several-");
  const groups: string[] = [];
  parts.defer(() => {
    for (const group of groups) rmdirSync(group);
    rmSync(folder, { recursive: true });
  });
  // Compression and standby processes would take the cores that the load needs.
  const lean = { "segment.zstd.level": "0", "takeover.standby.enable": "false" };
  const settings = { ...lean, brokers: `${count}`, wal: `file:${join(folder, "wal")}?size=1GiB` };
  const ports = getFreePortRun(2 * count);
  const weir = await WeirProcess.start({ folder, settings, kafkaPort: ports, httpPort: ports + count });
  parts.defer(async () => void (await weir.stop()));
  await waitUntil("all brokers are ready", async () => (await fetch(`http://127.0.0.1:${weir.httpPort}/readyz?machine`)).ok);
  await mustPassBench(weir.bootstrap, [...LOAD, "--duration", `${shorten(WARM_UP_SECONDS_EACH * count)}s`]);
  const pids = count === 1 ? [weir.pid] : readChildren(weir.pid);
  for (const pid of pids) {
    const group = `/sys/fs/cgroup/cpu/weir-loop-${pid}`;
    mkdirSync(group);
    groups.push(group);
    for (const [name, value] of Object.entries({ ...QUOTA, tasks: `${pid}` })) writeFileSync(join(group, name), value);
  }
  const { rate } = await mustPassBench(weir.bootstrap, [...LOAD, "--duration", `${shorten(20)}s`]);
  const memoryBytes = pids.reduce((sum, pid) => sum + readResidentBytes(pid), 0);
  return [`${count}`, formatFigure(rate.bytesPerSecond / 1e6), formatFigure(memoryBytes / 2 ** 20)];
}

export const SEVERAL_BROKERS: Table = {
  header: ["Brokers on the machine", "MB/s", "Their memory, MiB"],
  async measure(shorten) {
    const rows: string[][] = [];
    for (const count of COUNTS) rows.push(await measureCount(count, shorten));
    return rows;
  },
};

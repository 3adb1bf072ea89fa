/** The longest wait of a record of `weir bench`, while one of three hosts is lost, and while all are restarted. */
import { waitUntil } from "../../chaos/cluster/stage.ts";
import { Hosts, type WalKind } from "../../chaos/hosts/hosts.ts";
import { readChildren, trySignal } from "../../chaos/hosts/namespaces.ts";
import { BenchProcess, requirePassed } from "../../support/bench-process.ts";
import { summarize } from "../statistics.ts";
import { formatFigure, type Table } from "./page.ts";

const SET_UPS: readonly (readonly [title: string, wal: WalKind, brokersPerHost: number])[] = [
  ["`auto:` with its replicas on peers", "auto", 1],
  ["the same with two brokers on each host", "auto", 2],
  ["mirror with `express:`", "mirror-express", 1],
  ["`s3:`", "s3", 1],
];
const LOAD = ["--rate", "500", "--partitions", "24", "--groups", "2"];
const ROUNDS = 3;
/** The load runs so long before a fault, and after it. The bench waits for its last records, so a stall may outlast the load. */
const [BEFORE_MS, AFTER_MS] = [2_000, 5_000];

/** In seconds, until each group has the record. */
async function measureLongestWait(hosts: Hosts, causeFault: () => Promise<void>): Promise<number> {
  await waitUntil("each WAL has its replica", () => hosts.hasHolders());
  await using bench = new BenchProcess(hosts.bootstrap, [...LOAD, "--duration", "1h"], hosts.clients.wrapper);
  await bench.awaitLoad();
  await Bun.sleep(BEFORE_MS);
  await causeFault();
  await Bun.sleep(AFTER_MS);
  for (const pid of readChildren(bench.pid)) trySignal(pid, "SIGINT");
  const { acknowledgementMs, deliveryMs } = requirePassed(await bench.ended);
  return Math.max(acknowledgementMs!.max, deliveryMs!.max) / 1000;
}

async function restartAll(hosts: Hosts): Promise<void> {
  for (const host of hosts.present) {
    await host.stop();
    await host.start();
    await waitUntil("each WAL has its replica", () => hosts.hasHolders());
  }
}

async function measureKind(wal: WalKind, brokers: number, rounds: number): Promise<number[]> {
  // With fast buckets, the cluster's bucket has S3's latency too. `auto:` gets none, so that its replicas stay on peers.
  const settings = { brokers: `${brokers}`, ...(wal === "auto" && { "zone.buckets": undefined }) };
  await using hosts = await Hosts.create({ wal, fastBuckets: true, settings });
  await hosts.start(3);
  const restarts = await measureLongestWait(hosts, () => restartAll(hosts));
  const losses: number[] = [];
  for (let round = 0; round < rounds; round++) {
    if (round > 0) await hosts.start(1);
    // The oldest host is lost, so in some rounds it has the controller.
    losses.push(await measureLongestWait(hosts, () => hosts.present[0]!.lose()));
  }
  const { median, max } = summarize(losses)!;
  return [median, max, restarts];
}

export const FAILOVER: Table = {
  header: ["The longest wait with", "A lost host, median, s", "A lost host, worst, s", "A rolling restart, s"],
  async measure(shorten) {
    const rows: string[][] = [];
    for (const [title, wal, brokers] of SET_UPS)
      rows.push([title, ...(await measureKind(wal, brokers, shorten(ROUNDS))).map(formatFigure)]);
    return rows;
  },
};

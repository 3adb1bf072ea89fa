/** The faults of the ordinary cluster. Each is timed until every partition takes a record, and every group has read that. */
import type { Host } from "../hosts/host.ts";
import { ZONES } from "../hosts/hosts.ts";
import type { Leader } from "./clients.ts";
import { findNodeId, nameOf, type OrdinaryCluster } from "./cluster.ts";

export interface Recovery {
  /** From the fault until the last partition has taken a record. */
  readonly takenMs: number;
  /** From the fault until the last group has read all of those. */
  readonly readMs: number;
  readonly gets: number;
  readonly openedPartitions: number;
  readonly unmergedObjects: number;
}

/** `failed` is the broker that the fault ends. Its partitions are opened again even if they do not move. */
async function measureRecovery(cluster: OrdinaryCluster, fault: () => Promise<unknown>, failed?: Host): Promise<Recovery> {
  const { clients } = cluster;
  const before = new Map((await clients.tell("leaders")).map((each) => [nameOf(each), each]));
  const ofFailed = new Set([...before.values()].filter(({ nodeId }) => failed && nodeId === findNodeId(failed)).map(nameOf));
  const [{ unmerged }, getsBefore, beganMs] = [await cluster.countUploads(), await cluster.readGets(), performance.now()];
  await fault();
  const faultMs = performance.now() - beganMs;
  const { takenMs, readMs } = await clients.tell("probe", ...ofFailed);
  const gets = (await cluster.readGets()).count - getsBefore.count;
  const isOpened = (now: Leader): boolean => now.epoch !== before.get(nameOf(now))?.epoch || ofFailed.has(nameOf(now));
  const openedPartitions = (await clients.tell("leaders")).filter(isOpened).length;
  return { takenMs: faultMs + takenMs, readMs: faultMs + readMs, gets, openedPartitions, unmergedObjects: unmerged };
}

async function kill(cluster: OrdinaryCluster): Promise<Recovery> {
  const host = cluster.hosts.present[1]!;
  let started = Promise.resolve();
  const fault = async (): Promise<void> => {
    await host.kill();
    started = cluster.startBroker(host);
  };
  const recovery = await measureRecovery(cluster, fault, host);
  await started;
  return recovery;
}

async function move(cluster: OrdinaryCluster): Promise<Recovery> {
  const [from, to] = cluster.hosts.present.map(findNodeId);
  const moved = (await cluster.clients.tell("leaders")).filter(({ topic, nodeId }) => nodeId === from && topic.startsWith("orders"));
  return measureRecovery(cluster, () => cluster.move(moved.slice(0, 100), to!));
}

/** The times are the longest of the three stops, each from its SIGTERM. The counts are sums. */
async function restartInTurn(cluster: OrdinaryCluster): Promise<Recovery> {
  const stops: Recovery[] = [];
  for (const host of cluster.hosts.present) {
    stops.push(await measureRecovery(cluster, () => host.stop(), host));
    await cluster.startBroker(host);
    await cluster.waitWhole();
  }
  const longest = (key: keyof Recovery): number => Math.max(...stops.map((stop) => stop[key]));
  const sum = (key: keyof Recovery): number => stops.reduce((total, stop) => total + stop[key], 0);
  const counts = { gets: sum("gets"), openedPartitions: sum("openedPartitions"), unmergedObjects: longest("unmergedObjects") };
  return { takenMs: longest("takenMs"), readMs: longest("readMs"), ...counts };
}

/** The clients are told of the loss, so that their own timeouts do not hide the cluster's time. */
export async function loseHost(cluster: OrdinaryCluster, afterLoss = async (): Promise<void> => {}): Promise<Recovery> {
  const host = cluster.hosts.present.find(({ zone }) => zone === ZONES[2])!;
  const fault = async (): Promise<void> => {
    await host.crash();
    await cluster.clients.tell("gone", host.address);
    await afterLoss();
  };
  const recovery = await measureRecovery(cluster, fault, host);
  await host.lose();
  await cluster.addHost(host.zone);
  return recovery;
}

/** Each begins with a whole cluster. */
export const RECOVERIES = { lost: loseHost, kill, move, rolling: restartInTurn } as const;

/** Brings the ordinary cluster to an age. Afterwards it has real timers, its usual load and three groups. */
import type { Settings } from "../hosts/host.ts";
import { listMerges, type OrdinaryCluster } from "./cluster.ts";

const UPLOAD_MS = 10_000;
export const HOUR_UPLOADS = 360;
/** The hourly merge must not come while the producers stop. */
const AGED_UPLOADS = 345;
/** A cluster that has reached its worst moment stays there, so that each step meets all unmerged objects. */
export const NO_MERGES = { "merge.interval.ms": "-1" };
/** The balancer would move partitions after each restart, and while the aging saturates the brokers. */
export const NO_BALANCER = { "auto.leader.rebalance.enable": "false" };

/** The timers of a cluster whose time passes `speed` times as fast. A busy machine uploads a little late, so its hour is a tenth longer. */
export function scaleTimers(speed: number): Settings {
  const uploadMs = Math.round(UPLOAD_MS / speed);
  return { "upload.interval.ms": `${uploadMs}`, "merge.interval.ms": `${Math.round(1.1 * HOUR_UPLOADS * uploadMs)}` };
}

export async function runUntilUploads(cluster: OrdinaryCluster, speed: number, countEach: number): Promise<void> {
  const { hosts, clients } = cluster;
  await clients.tell("pace", speed, speed);
  for (let count = 0; count < countEach * hosts.present.length; count += 30) {
    const next = Math.min(count + 30, countEach * hosts.present.length);
    await cluster.waitUntil(`there are ${next} uploads`, async () => (await cluster.countUploads()).all >= next);
  }
  await clients.tell("pace", 0, 0);
}

export async function startNew(cluster: OrdinaryCluster): Promise<void> {
  cluster.timers = NO_MERGES;
  await cluster.start();
}

export async function startYoung(cluster: OrdinaryCluster): Promise<void> {
  await startNew(cluster);
  await runUntilUploads(cluster, 1, 60_000 / UPLOAD_MS);
  await cluster.restartAll();
}

/** The cluster is nearly an hour old, and has as many unmerged objects as any merge has found. Its brokers have just started. */
export async function startAged(cluster: OrdinaryCluster, speed: number): Promise<void> {
  const { hosts, clients, options } = cluster;
  cluster.timers = { ...scaleTimers(speed), ...NO_BALANCER };
  await cluster.start();
  await runUntilUploads(cluster, speed, AGED_UPLOADS);
  const most = hosts.present.reduce((sum, host) => sum + Math.max(0, ...listMerges(host)), 0);
  if (most > 0) {
    await cluster.restartAll({ ...cluster.timers, ...NO_MERGES });
    await clients.tell("probe");
    const { all, unmerged } = await cluster.countUploads();
    await runUntilUploads(cluster, speed, (all + most - unmerged) / hosts.present.length);
  }
  const { all, unmerged } = await cluster.countUploads();
  options.say(`aged: ${all} uploads, of which ${unmerged} are not merged`);
  await cluster.restartAll(NO_MERGES);
}

/** Lets the usual load run on an even cluster, without merges and with the balancer. */
export async function serve(cluster: OrdinaryCluster): Promise<void> {
  const { clients } = cluster;
  if (cluster.timers !== NO_MERGES) await cluster.restartAll(NO_MERGES);
  await clients.tell("follow");
  await clients.tell("pace", 1, 1);
  await cluster.waitWhole();
  await clients.tell("probe");
}

/** Aimed strikes (`aiming.ts`) after which only one side of a mirror is right, and two failures that follow each other. */
import { hasDevice, type SimHost } from "../../world/sim-hosts.ts";
import { flipByte, listCommits } from "../../world/volume-damage.ts";
import { keepWriting, tryPickVictim, untilRetired, type Victim } from "./aiming.ts";
import type { Stage, Strike } from "./stage.ts";

const DRAIN_MS = 35_000;

export const SIDE_STRIKES = {
  /** After a power cut, one byte of one side is wrong, mostly in its last commit. The machines return up to 40 s apart. */
  "side-damaged": async (stage) => {
    const { random } = stage;
    const victim = await tryPickVictim(stage, (host) => hasDevice(host.kind));
    if (victim === undefined) return;
    const { harmed, down } = await cutPower(stage, victim);
    const sideNumber = harmed === victim.host ? undefined : stage.image.getRemoteWal(victim.walId)?.side.number;
    const commits = listCommits(harmed.disk, victim.walId, stage.image.getWal(victim.walId)?.committed.lsn ?? 0, sideNumber);
    const commit = random.chance(60) ? commits.at(-1) : commits[random.nextInt(commits.length + 1)];
    // Not in the WAL id, without which the first commit of a WAL looks like one of its predecessor.
    if (commit !== undefined) flipByte(commit, 32 + random.nextInt(random.chance(30) ? 48 : commit.length - 32));
    stage.hosts.damagedWals.add(victim.walId);
    await bootInTurn(stage, down, victim, random.chance(50) ? 2 : 20);
  },

  /** After a power cut, one volume returns as it was some seconds before. The machines return within seconds. */
  "side-is-snapshot": async (stage) => {
    const victim = await tryPickVictim(stage, (host) => hasDevice(host.kind));
    if (victim === undefined) return;
    const snapshots = new Map(stage.hosts.hosts.map((host) => [host, host.disk.bytes.slice()]));
    await stage.sleep(stage.seconds(0, 8));
    const { harmed, down } = await cutPower(stage, victim);
    harmed.disk.bytes.set(snapshots.get(harmed) ?? []);
    await bootInTurn(stage, down, victim, 1);
  },

  /** Two hosts are lost within a minute. The holder of the second one gets SIGTERM, and its volume is deleted if it exits with 0. */
  "two-lost-holder-drains": async (stage) => {
    const first = await tryPickVictim(stage, () => true);
    if (first === undefined) return;
    stage.pool.replace(first.host, stage.seconds(20, 70));
    await stage.sleep(stage.seconds(3, 20));
    const second = stage.hosts.hosts.find((host) => stage.hosts.tryFindHolder(host) !== undefined);
    const holder = second && stage.hosts.tryFindHolder(second);
    if (second === undefined || holder === undefined) return;
    stage.pool.replace(second, stage.seconds(0, 30));
    await stage.sleep(stage.seconds(0, 2));
    stage.hosts.drain(holder);
    await stage.next(stage.hosts.endListeners, (ended) => ended === holder || undefined, DRAIN_MS);
    stage.pool.replace(holder, stage.seconds(0, 8));
  },
} satisfies Record<string, Strike>;

/** While the victim is written to, it loses power with its holder, or with all hosts. One of the two is to be harmed. */
async function cutPower(stage: Stage, victim: Victim): Promise<{ readonly harmed: SimHost; readonly down: readonly SimHost[] }> {
  const { hosts, random } = stage;
  const writing = stage.sleep(stage.seconds(0.1, 1));
  keepWriting(stage, victim, writing);
  await writing;
  await stage.sleep(random.chance(50) ? 0 : 100);
  const holder = hosts.tryFindHolder(victim.host);
  const sides = holder === undefined ? [victim.host] : [victim.host, holder];
  const down = random.chance(40) ? [...hosts.hosts] : sides;
  for (const host of down) hosts.crash(host);
  return { harmed: random.pick(sides), down };
}

async function bootInTurn(stage: Stage, down: readonly SimHost[], victim: Victim, mostSeconds: number): Promise<void> {
  const left = [...down];
  while (left.length > 0) {
    await stage.sleep(stage.seconds(0, mostSeconds));
    stage.hosts.boot(left.splice(stage.random.nextInt(left.length), 1)[0]!);
  }
  await untilRetired(stage, victim, 150_000);
}

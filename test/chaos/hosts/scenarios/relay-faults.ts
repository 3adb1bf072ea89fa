/** The faults that relays must outlast, in turn on one cluster. Each zone has two hosts, so a broker is an owner, and the relay of some other owners. */
import { waitUntil } from "../../cluster/stage.ts";
import { type WalKind, walKinds } from "../hosts.ts";
import type { Figures, Scenario, Stage } from "../stage.ts";
import { interruptBucket } from "./cuts.ts";
import { loseOne, loseZone, pickVictim } from "./losses.ts";

type Fault = (stage: Stage, round: number) => Promise<Figures>;

async function killOne(stage: Stage, round: number): Promise<Figures> {
  const { host, title } = await pickVictim(stage, round);
  stage.options.say(`  ${title} is killed, and starts again`);
  const began = await stage.inject(() => host.kill());
  await host.start();
  return await stage.measureRecovery(began);
}

async function moveAll(stage: Stage): Promise<Figures> {
  stage.options.say("  every partition moves");
  return await stage.measureRecovery(await stage.inject(() => stage.clients.move()));
}

/** The kernel aborts the connections, so compressed streams end within a piece. */
async function cutStreams(stage: Stage): Promise<Figures> {
  stage.options.say("  all connections between brokers are reset, host after host");
  const hosts = stage.hosts.present;
  const began = await stage.inject(async () => {
    for (const host of hosts) {
      const others = hosts.filter((other) => other !== host).map(({ address }) => `dst ${address}`);
      const { stdout } = await host.run(["ss", "--kill", "--tcp", "--numeric", "--no-header", others.join(" or ")]);
      if (stdout === "") stage.findings.push(`no connection of ${host.name} was reset`);
    }
  });
  return await stage.measureRecovery(began);
}

function stopBucket(stage: Stage, round: number): Promise<Figures> {
  stage.options.say(`  the bucket is unavailable for ${stage.options.lasts} s`);
  return interruptBucket(stage, round);
}

/** The partitions of a lost device would not come back. */
function listFaults(wal: WalKind): readonly Fault[] {
  return wal === "device" ? [killOne, moveAll, cutStreams, stopBucket] : [killOne, moveAll, cutStreams, loseOne, loseZone, stopBucket];
}

/** A consumer that stays with a relay that is gone would be freed by the next fault, so each round waits for the groups. */
async function runNextFault(stage: Stage, round: number): Promise<Figures> {
  const faults = listFaults(stage.options.wal);
  const number = stage.options.seed + round - 1;
  const figures = await faults[(number - 1) % faults.length]!(stage, number);
  await waitUntil("the groups read on", async () => (await stage.clients.figures()).groupsReadOn);
  const logs = stage.hosts.present.map((host) => host.log()).join("");
  const wayChanges = logs.split("relay.way-changed").length - 1;
  return {
    ...figures,
    "changes of way so far": wayChanges,
    "longest pause of a consumer group, ms": (await stage.clients.figures()).groupPauseMs,
  };
}

export const relayFaults: Scenario = {
  about:
    "a broker is killed, partitions move, connections are reset, a host and a zone are lost, and the bucket is unavailable, one in each round",
  wals: walKinds,
  hosts: 6,
  // No partition may move while the bucket is unavailable. The price puts the default load at the break-even of parcels.
  settings: { "auto.leader.rebalance.enable": "false", "zone.price": "0.15" },
  isCombination: true,
  round: runNextFault,
};

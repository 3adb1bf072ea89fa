/** Planned changes of whole hosts, which may have several brokers each (`--override brokers=2`). */
import { waitUntil } from "../../cluster/stage.ts";
import type { BrokerOptions, Host } from "../host.ts";
import { remoteWalKinds } from "../hosts.ts";
import { giveSpotNotice, startSpotHosts } from "../notices.ts";
import { type Figures, listNodeIds, type Scenario, type Stage } from "../stage.ts";
import { pickVictim } from "./losses.ts";
import { restart } from "./restarts.ts";

const NOTICE_SECONDS = 120;
const PAUSE = "longest pause of a partition, ms";

const count = (log: string, event: string): number => log.split(` ${event} `).length - 1;

async function leaveAfterNotice(stage: Stage, round: number): Promise<Figures> {
  const { host, title } = await pickVictim(stage, round);
  stage.options.say(`  ${title} gets a spot notice`);
  const before = await stage.describe();
  const nodeIds = listNodeIds(before, host);
  await stage.inject(() => giveSpotNotice(host, NOTICE_SECONDS));
  const replicasBefore = count(host.log(), "wal.copy-begun");
  await waitUntil("its brokers have left", async () => {
    const { leaders } = await stage.describe();
    const grown = nodeIds.filter((nodeId) => (leaders[nodeId] ?? 0) > (before.leaders[nodeId] ?? 0));
    if (grown.length > 0 && stage.findings.length === 0) stage.findings.push(`partitions have moved to broker ${grown} of ${host.name}`);
    return count(host.log(), "broker.held") === host.brokerCount;
  });
  if (count(host.log(), "wal.copy-begun") > replicasBefore) stage.findings.push(`a WAL replica has moved to ${host.name}`);
  await host.lose();
  const { pauseMs } = await stage.waitAccepting();
  await startSpotHosts(stage.hosts, 1);
  return { [PAUSE]: pauseMs };
}

const withBrokers = (brokers: number): BrokerOptions => ({ settings: { brokers: String(brokers) } });

/** The host's processes end without a drain, and it is started at once with another number of brokers. */
async function endAndResize(stage: Stage, host: Host, brokers: number, end: () => Promise<void>): Promise<number> {
  await stage.inject(async () => {
    await end();
    host.launch(withBrokers(brokers));
  });
  const { pauseMs } = await stage.waitAccepting();
  await host.waitReady();
  await stage.waitWhole();
  return pauseMs;
}

async function restartWith(stage: Stage, hosts: readonly Host[], brokers: number): Promise<number> {
  const figures = await restart(stage, hosts, withBrokers(brokers));
  const { errors } = await stage.clients.figures();
  if (Object.keys(errors).length > 0) stage.findings.push(`producers got errors in a planned restart: ${JSON.stringify(errors)}`);
  return figures[PAUSE]!;
}

async function resize(stage: Stage): Promise<Figures> {
  const [first, second, third] = stage.hosts.present as [Host, Host, Host];
  const up = await restartWith(stage, stage.hosts.present, 3);
  const afterPowerCut = await endAndResize(stage, first, 2, () => first.crash().then(() => first.boot()));
  const afterKill = await endAndResize(stage, second, 2, () => second.kill());
  const down = await restartWith(stage, [third], 2);
  const back = await restartWith(stage, stage.hosts.present, 1);
  for (const host of stage.hosts.present) {
    if (!/ wal\.surplus .*wal-3;/.test(host.log())) stage.findings.push(`${host.name} has not uploaded the WAL of its third broker`);
  }
  return {
    [`from 1 to 3: ${PAUSE}`]: up,
    [`from 3 to 2 after a power cut: ${PAUSE}`]: afterPowerCut,
    [`from 3 to 2 after kill -9: ${PAUSE}`]: afterKill,
    [`from 3 to 2, and to 1: ${PAUSE}`]: Math.max(down, back),
  };
}

const planned = { wals: remoteWalKinds, forbidsClientErrors: true };

export const machines: Readonly<Record<string, Scenario>> = {
  notice: {
    ...planned,
    about: "a host gets a spot notice, and is replaced",
    start: async (hosts) => void (await startSpotHosts(hosts, 3)),
    round: leaveAfterNotice,
  },
  resize: {
    wals: ["peer", "auto"],
    hasPatientClients: true,
    about: "the hosts change from one broker to three, two and one, also after a crash",
    round: resize,
  },
};

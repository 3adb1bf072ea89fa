/**
 * Cuts in the network of a cluster. Each round cuts while the clients work, lets the cut last longer than any patience of the brokers, heals it, and measures both
 * times. Clients reach every broker all the time, so nothing has to move, and partitions that do not accept writes meanwhile have to say why.
 */
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { createTopicRaw } from "../../support/raw-client.ts";
import type { ClusterBroker } from "../cluster/brokers.ts";
import { type RoundFigures, type Scenario, toStats } from "../cluster/scenarios.ts";
import { countMoved, type Stage } from "../cluster/stage.ts";

/** Hosts are numbered: brokers by node id, then these. */
export interface CutNetwork {
  readonly store: number;
  /** Packets from one host to the other get lost. */
  cut(from: number, to: number): Promise<void>;
  heal(): Promise<void>;
}

export interface Cut {
  readonly about: string;
  /** Pairs of hosts: from, to. `others` are the other brokers. */
  readonly links: <Host>(victim: Host, others: readonly Host[], store: Host) => readonly (readonly [Host, Host])[];
  readonly isController?: boolean;
}

const bothWays = <Host>(one: Host, others: readonly Host[]) => others.flatMap((other) => [[one, other] as const, [other, one] as const]);

export const cuts: Readonly<Record<string, Cut>> = {
  peers: { about: "a broker is cut off from the others, not from the bucket", links: (victim, others) => bothWays(victim, others) },
  bucket: { about: "a broker is cut off from the bucket, not from the others", links: (victim, _, store) => bothWays(victim, [store]) },
  "to-peers": {
    about: "what a broker sends to the others gets lost",
    links: (victim, others) => others.map((other) => [victim, other]),
  },
  "from-peers": {
    about: "what the others send to a broker gets lost",
    links: (victim, others) => others.map((other) => [other, victim]),
  },
  "from-bucket": { about: "the bucket's answers to a broker get lost", links: (victim, _, store) => [[store, victim]] },
  "to-bucket": { about: "a broker's requests to the bucket get lost", links: (victim, _, store) => [[victim, store]] },
  "one-peer": { about: "two brokers are cut off from each other", links: (victim, others) => bothWays(victim, others.slice(0, 1)) },
  "to-one-peer": {
    about: "what a broker sends to one other gets lost",
    links: (victim, others) => others.slice(0, 1).map((other) => [victim, other]),
  },
  "all-peers": {
    about: "every broker is cut off from all others",
    links: (victim, others) => [victim, ...others].flatMap((one, index) => bothWays(one, others.slice(index))),
  },
  controller: {
    about: "the controller is cut off from the others",
    links: (victim, others) => bothWays(victim, others),
    isController: true,
  },
  "controller-bucket": {
    about: "the controller is cut off from the bucket",
    links: (victim, _, store) => bothWays(victim, [store]),
    isController: true,
  },
  alone: {
    about: "the controller is cut off from the others and from the bucket",
    links: (victim, others, store) => bothWays(victim, [...others, store]),
    isController: true,
  },
};

/** The metadata log must go on without the broker that is cut off. Answers how long it took to create a topic through another one. */
async function createTopicThrough(stage: Stage, nodeId: number): Promise<number> {
  const [host, port] = stage.cluster.bootstrap.split(",")[nodeId - 1]?.split(":") ?? [];
  using connection = await KafkaConnection.open(Number(port), host);
  const started = performance.now();
  const { errorCode } = await createTopicRaw(connection, `created-${Math.round(started)}`);
  if (errorCode !== 0) stage.findings.push(`no topic could be created through broker ${nodeId}: error ${errorCode}`);
  return performance.now() - started;
}

async function cutOne(stage: Stage, network: CutNetwork, cut: Cut, lastsMs: number): Promise<RoundFigures> {
  const victim: ClusterBroker = cut.isController ? stage.getBroker((await stage.clients.describe()).controller) : await stage.pickLeader();
  const others = stage.cluster.brokers.map(({ nodeId }) => nodeId).filter((nodeId) => nodeId !== victim.nodeId);
  const before = await stage.clients.describe();
  await stage.clients.begin();
  stage.say(`broker ${victim.nodeId}: ${cut.about}`);
  for (const [from, to] of cut.links(victim.nodeId, others, network.store)) await network.cut(from, to);
  await stage.clients.markFault();
  const [cutCreated] = await Promise.all([createTopicThrough(stage, others[0] ?? victim.nodeId), Bun.sleep(lastsMs)]);
  const during = await stage.clients.figures();

  await stage.clients.begin();
  await network.heal();
  stage.say(`broker ${victim.nodeId}: healed`);
  await stage.clients.markFault();
  const figures = await stage.waitAccepting();
  for (const broker of stage.cluster.brokers) {
    if (!broker.hasExited) continue;
    stage.findings.push(`broker ${broker.nodeId} ended because of a cut:\n${broker.log().slice(-2000)}`);
    await broker.start();
  }
  const partitions = await countMoved(before, () => stage.clients.describe());
  const { errors = 0, pause = 0, groupPause = 0 } = toStats(during);
  const healed = toStats(figures);
  return {
    cutAccepting: during.accepting,
    cutPause: pause,
    cutGroupPause: groupPause,
    cutCreated,
    ...healed,
    errors: errors + (healed.errors ?? 0),
    partitions,
  };
}

export function listCuts(network: CutNetwork, lastsMs: number): Readonly<Record<string, Scenario>> {
  return Object.fromEntries(
    Object.entries(cuts).map(([name, cut]) => [name, { about: cut.about, round: (stage) => cutOne(stage, network, cut, lastsMs) }]),
  );
}

export const cutNames: readonly string[] = Object.keys(cuts);

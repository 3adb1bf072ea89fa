/**
 * The faults of a cluster run. Each takes one round: it waits until the cluster is whole, does its harm while the clients work, measures, and repairs.
 * What a round prints is named by `figureNames`.
 */
import type { ClusterBroker } from "./brokers.ts";
import type { LoadFigures } from "./load-clients.ts";
import { keepBusy, resetConnections } from "./needless-suspicion.ts";
import { countMoved, type Stage } from "./stage.ts";
import { readTakeover } from "./takeover-stages.ts";

/** Figures of a round, by name; times in ms. */
export type RoundFigures = Readonly<Record<string, number>>;

export interface Scenario {
  readonly about: string;
  /** Any error that reaches a client is a finding. */
  readonly forbidsClientErrors?: boolean;
  readonly round: (stage: Stage, round: number) => Promise<RoundFigures>;
}

export const figureNames: Readonly<Record<string, string>> = {
  noticed: "takeover: the death is noticed after",
  recovered: "takeover: the WAL is recovered after",
  evacuated: "takeover: the last partition has a new owner after",
  accepted: "every partition accepts writes after",
  pause: "longest pause of a partition",
  pauseP99: "P99 of the partitions' pauses",
  groupPause: "longest pause of the consumer group",
  errors: "records that producers could not send",
  leaderless: "no leader left on the broker after",
  exited: "the broker ended after",
  restarted: "the restarted broker serves after",
  partitions: "partitions moved",
  calm: "longest pause of a partition before the fault",
  cutAccepting: "partitions that accept writes during the cut",
  cutPause: "longest pause of a partition during the cut",
  cutGroupPause: "longest pause of the consumer group during the cut",
  cutCreated: "a topic created through another broker during the cut after",
  renewed: "every broker serves its new certificate after",
  rightGone: "every broker refuses a right that was removed after",
  userGone: "every broker has closed the connections of a deleted user after",
};

/** What a cluster does by itself and in order must not fail a single record. */
export function expectNoErrors(stage: Stage, { errors }: LoadFigures): void {
  for (const [text, count] of Object.entries(errors)) stage.findings.push(`producers could not send ${count} records: ${text}`);
}

export const toStats = (figures: LoadFigures): RoundFigures => ({
  accepted: figures.acceptedMs,
  pause: figures.pauseMs,
  pauseP99: figures.pauseP99Ms,
  groupPause: figures.groupPauseMs,
  errors: Object.values(figures.errors).reduce((sum, count) => sum + count, 0),
});

/** kill -9. In every second round the broker comes back at once, in the others only when every partition accepts writes without it, if there are others. */
async function killOne(stage: Stage, victim: ClusterBroker, round: number): Promise<RoundFigures> {
  const restartsAtOnce = round % 2 === 1 || stage.isAlone;
  stage.say(`kill -9 of broker ${victim.nodeId}, ${restartsAtOnce ? "restarted at once" : "not restarted"}`);
  await stage.clients.begin();
  const began = performance.now();
  const killedMs = Date.now();
  await victim.kill();
  await stage.clients.markFault();
  const starting = restartsAtOnce ? victim.start().then(() => performance.now() - began) : undefined;
  // Awaited below; a failure must not end the process before.
  starting?.catch(() => {});
  const figures = toStats(await stage.waitAccepting());
  if (starting === undefined) await victim.start();
  const restarted = await starting;
  const others = stage.cluster.brokers.filter((broker) => broker !== victim);
  return {
    ...readTakeover(
      others.map((broker) => broker.log()),
      victim.nodeId,
      killedMs,
    ),
    ...figures,
    ...(restarted === undefined ? {} : { restarted }),
  };
}

/** What the broker does when it wakes, with the requests that waited in its sockets, must not contradict what others did meanwhile. */
async function stopOne(stage: Stage): Promise<RoundFigures> {
  if (stage.isAlone) throw new Error("nobody takes over from a broker that is alone");
  const victim = await stage.pickLeader();
  stage.say(`SIGSTOP of broker ${victim.nodeId}`);
  await stage.clients.prepareQuestion(victim.nodeId);
  await stage.clients.begin();
  victim.signal("SIGSTOP");
  await stage.clients.markFault();
  const figures = await stage.waitAccepting();
  await stage.rest();
  await stage.clients.askSleeping();
  victim.signal("SIGCONT");
  stage.say(`SIGCONT of broker ${victim.nodeId}`);
  stage.findings.push(...(await stage.clients.judgeWoken()).findings);
  // It may find that it was replaced, and end.
  await stage.rest();
  await stage.waitUntil(
    "the woken broker has ended or serves",
    async () => victim.hasExited || (await stage.clients.describe()).brokers.includes(victim.nodeId),
  );
  if (victim.hasExited) await victim.start();
  return toStats(figures);
}

/** A kill and a freeze in turn. The victim stays away until every partition accepts writes, which needs a takeover. */
async function loseOne(stage: Stage, round: number): Promise<RoundFigures> {
  return round % 2 === 1 ? killOne(stage, await stage.pickLeader(), 0) : stopOne(stage);
}

async function drainOne(stage: Stage): Promise<RoundFigures> {
  const victim = await stage.pickLeader();
  stage.say(`SIGTERM of broker ${victim.nodeId}`);
  await stage.clients.begin();
  const began = performance.now();
  victim.signal("SIGTERM");
  const exited = stage.waitDrained(victim).then(() => performance.now() - began);
  exited.catch(() => {});
  const leaderless =
    (await stage.waitUntil(
      "the broker leads nothing",
      async () => victim.hasExited || !(await stage.clients.describe()).leaders[victim.nodeId],
    )) - began;
  await stage.clients.markFault();
  const tookMs = await exited;
  if (stage.isAlone) await victim.start();
  const seen = await stage.waitAccepting();
  const figures = toStats(seen);
  if (victim.hasExited) await victim.start();
  if (!stage.isAlone) expectNoErrors(stage, seen);
  return {
    pause: figures.pause!,
    pauseP99: figures.pauseP99!,
    groupPause: figures.groupPause!,
    errors: figures.errors!,
    leaderless,
    exited: tookMs,
  };
}

/** Drains the broker, and starts it again when it has ended. Resolves when it serves. */
export async function restart(stage: Stage, broker: ClusterBroker): Promise<void> {
  stage.say(`restart of broker ${broker.nodeId}`);
  broker.signal("SIGTERM");
  await stage.waitDrained(broker);
  await broker.start();
}

async function rollAll(stage: Stage): Promise<RoundFigures> {
  await stage.clients.begin();
  for (const broker of stage.cluster.brokers) {
    await restart(stage, broker);
    await stage.waitWhole();
  }
  await stage.clients.markFault();
  const seen = await stage.waitAccepting();
  if (!stage.isAlone) expectNoErrors(stage, seen);
  const { accepted: _, ...figures } = toStats(seen);
  return figures;
}

/** All at once; then everything is erased that the server promises not to need. Times count from the start of the new processes. */
async function killAll(stage: Stage): Promise<RoundFigures> {
  stage.say("kill -9 of all brokers");
  await Promise.all(stage.cluster.brokers.map((broker) => broker.kill()));
  for (const broker of stage.cluster.brokers) broker.eraseScratch();
  await stage.clients.begin();
  await stage.clients.markFault();
  await Promise.all(stage.cluster.brokers.map((broker) => broker.start()));
  return toStats(await stage.waitAccepting());
}

async function moveAll(stage: Stage): Promise<RoundFigures> {
  await stage.clients.begin();
  const partitions = await stage.clients.move();
  await stage.clients.markFault();
  const figures = await stage.waitAccepting();
  expectNoErrors(stage, figures);
  return { ...toStats(figures), partitions };
}

/** Brokers stand still somewhere in a move, and wake when others have written to what was theirs. Never for so long that they are taken for dead. */
async function pauseMoving(stage: Stage): Promise<RoundFigures> {
  await stage.clients.begin();
  let isMoving = true;
  const moved = stage.clients.move().finally(() => {
    isMoving = false;
  });
  // Awaited below; a failure must not end the process before.
  moved.catch(() => {});
  let pauses = 0;
  while (isMoving) {
    for (const broker of stage.cluster.brokers) {
      broker.signal("SIGSTOP");
      await stage.restUpTo(600);
      broker.signal("SIGCONT");
      pauses++;
      await stage.restUpTo(300);
    }
  }
  stage.say(`brokers were paused ${pauses} times`);
  const partitions = await moved;
  await stage.clients.markFault();
  const figures = await stage.waitAccepting();
  expectNoErrors(stage, figures);
  return { ...toStats(figures), partitions };
}

/** Connections between brokers break and one broker is busy for 2 s: no reason to move anything. */
async function suspect(stage: Stage): Promise<RoundFigures> {
  const busy = await stage.pickLeader();
  const before = await stage.clients.describe();
  await stage.clients.begin();
  const reset = await resetConnections(stage.cluster.brokers.map((broker) => broker.pid));
  stage.say(`${reset} connections between brokers reset, broker ${busy.nodeId} busy for 2 s`);
  await keepBusy(busy, 2000);
  await stage.clients.markFault();
  const figures = toStats(await stage.waitAccepting());
  await stage.rest();
  const partitions = await countMoved(before, () => stage.clients.describe());
  return { ...figures, partitions };
}

export const scenarios: Readonly<Record<string, Scenario>> = {
  kill9: { about: "kill -9 of one broker", round: async (stage, round) => killOne(stage, await stage.pickLeader(), round) },
  "kill9-controller": {
    about: "kill -9 of the controller",
    round: async (stage, round) => killOne(stage, stage.getBroker((await stage.clients.describe()).controller), round),
  },
  sigstop: { about: "SIGSTOP of one broker", round: stopOne },
  takeovers: { about: "one broker killed or frozen in turn, and taken over", round: loseOne },
  sigterm: { about: "SIGTERM of one broker", round: drainOne },
  rolling: { about: "rolling restart of all brokers", round: rollAll },
  "all-killed": { about: "all brokers killed at once", round: killAll },
  move: { about: "every partition moved to the next broker", round: moveAll },
  "paused-move": { about: "brokers paused while every partition moves", round: pauseMoving },
  suspicion: { about: "connections reset, one broker busy", round: suspect },
};

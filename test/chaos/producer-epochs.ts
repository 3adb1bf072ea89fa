/**
 * Moves, rolling restarts and kills under idempotent and transactional producers on librdkafka, in three zones. The brokers' WAL is in a slow
 * bucket, so each hand-over meets batches in flight. Needs root and the Python clients.
 *
 *   bun test/chaos/producer-epochs.ts [--relay all|none] [--moves 200] [--restarts 10] [--kills 0] [--seed 1] [--executable FILE]
 *                                     [--minutes N] [--override KEY=VALUE]... [--logs]
 *
 * A move takes one partition of each of the two topics to another broker, and two moves run at once. A restart drains and starts all three
 * brokers in turn. A kill is followed at once by a move between the two other brokers, while the producers do not know the outcome of their
 * batches at the dead one. The seed orders these steps. After each one, every producer must write to every partition.
 * No step begins after `--minutes`. The run then says which steps it has done, and judges those.
 *
 * No acknowledged record is lost here, and no timeout of a client ends a batch. So nothing excuses a gap in a sequence, not even a kill.
 * The exit code is 1 unless every count of `Faults` is 0.
 */
import { realpathSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { whyNoPythonClient } from "../support/installed-tools.ts";
import { keepLogs } from "../support/keep-logs.ts";
import { canOwnMachines } from "../support/own-machine.ts";
import { decodeBatches } from "../support/record-batch.ts";
import { startSlowBucket } from "../support/slow-bucket.ts";
import { TemporaryFolder } from "../support/temporary.ts";
import { weirExecutable } from "../support/weir-process.ts";
import { SeededRandom } from "../unit/support/seeded-random.ts";
import { waitUntil } from "./cluster/stage.ts";
import { Brokers, NODE_IDS } from "./producer-epochs/brokers.ts";
import { checkNumbers, type NumberFaults } from "./producer-epochs/check-numbers.ts";
import { PARTITIONS, Producers, TOPICS, ZONES } from "./producer-epochs/producers.ts";
import { listEpochRises, listNewProducerIds, readStoredBatches, type StoredBatch } from "./stored-producers.ts";

export interface EpochsOptions {
  readonly executable: string;
  readonly relay: "all" | "none";
  readonly moves: number;
  readonly restarts: number;
  readonly kills: number;
  readonly seed: number;
  readonly limitMs?: number;
  readonly settings?: Readonly<Record<string, string>>;
  /** Keeps the logs also when nothing is found. */
  readonly logs?: boolean;
  readonly say: (line: string) => void;
}

export interface Faults extends NumberFaults {
  /** OUT_OF_ORDER_SEQUENCE_NUMBER in the clients' debug log, and in the brokers' metrics. */
  outOfOrderAtClients: number;
  outOfOrderAtBrokers: number;
  /** By the stored batches. */
  newEpochs: number;
  newProducerIds: number;
  /** Transactions that the clients had to abort, and markers of aborts in all partitions. */
  abortedTransactions: number;
  abortMarkers: number;
  clientErrors: number;
}

export interface EpochsResult {
  readonly records: number;
  /** Empty if all is well. */
  readonly findings: readonly string[];
}

const SHOWN_LINES = 10;

export function whyNoProducerEpochs(): string | undefined {
  return canOwnMachines ? whyNoPythonClient("confluent-kafka") : "needs root and unshare";
}

class Run {
  /** Each step with its time, to be read beside the other logs. */
  readonly log: string[] = [];
  readonly #brokers: Brokers;
  readonly #producers: Producers;
  readonly #random: SeededRandom;
  #killCount = 0;

  constructor(brokers: Brokers, producers: Producers, seed: number) {
    this.#brokers = brokers;
    this.#producers = producers;
    this.#random = new SeededRandom(seed);
  }

  async takeSteps({ moves, restarts, kills, limitMs = Number.POSITIVE_INFINITY, say }: EpochsOptions): Promise<void> {
    const endMs = performance.now() + limitMs;
    const kinds = {
      moves: { count: moves, size: PARTITIONS, take: () => this.#moveAll() },
      restarts: { count: restarts, size: 1, take: () => this.#restartAll() },
      kills: { count: kills, size: 1, take: () => this.#kill() },
    };
    const steps = (["moves", "restarts", "kills"] as const)
      .flatMap((kind) => Array.from({ length: Math.ceil(kinds[kind].count / kinds[kind].size) }, () => kind))
      .map((kind) => ({ kind, rank: this.#random.nextFloat() }))
      .sort((left, right) => left.rank - right.rank);
    const done = { moves: 0, restarts: 0, kills: 0 };
    const describe = (): string => `${done.moves} moves, ${done.restarts} rolling restarts and ${done.kills} kills`;
    await this.#producers.waitWorking();
    for (const [index, { kind }] of steps.entries()) {
      if (performance.now() > endMs) break;
      if (index > 0 && index % 10 === 0) say(`  after ${describe()}: outOfOrderAtClients ${this.#producers.outOfOrderCount}`);
      await kinds[kind].take();
      await this.#producers.waitWorking();
      done[kind] += kinds[kind].size;
    }
    say(`  done: ${describe()}`);
  }

  #note(text: string): void {
    this.log.push(`${new Date().toISOString()} step ${text}`);
  }

  /** To one of `nodeIds`, if possible one that leads this partition in neither topic. */
  async #move(partition: number, nodeIds: readonly number[]): Promise<void> {
    const leaders = await this.#brokers.readLeaders(partition);
    const others = nodeIds.filter((nodeId) => !leaders.includes(nodeId));
    const targets = others.length > 0 ? others : nodeIds;
    const target = targets[this.#random.nextInt(targets.length)]!;
    this.#note(`partition ${partition} moves from ${leaders.join(" and ")} to ${target}`);
    await this.#brokers.move(partition, target);
  }

  async #moveAll(): Promise<void> {
    await Promise.all(Array.from({ length: PARTITIONS }, (_, partition) => this.#move(partition, NODE_IDS)));
  }

  async #restartAll(): Promise<void> {
    for (const nodeId of NODE_IDS) {
      this.#note(`broker ${nodeId} drains`);
      await this.#brokers.stop(nodeId);
      this.#note(`broker ${nodeId} starts`);
      await this.#brokers.start(nodeId);
    }
  }

  /** The victim leads partition 0. In turns, it starts again at once, or only after its failover. */
  async #kill(): Promise<void> {
    const victim = NODE_IDS[this.#random.nextInt(NODE_IDS.length)]!;
    const others = NODE_IDS.filter((nodeId) => nodeId !== victim);
    const startsAtOnce = this.#killCount++ % 2 === 1;
    this.#note(`partition 0 moves to ${victim}, and partition 1 to ${others[0]}`);
    await Promise.all([this.#brokers.move(0, victim), this.#brokers.move(1, others[0]!)]);
    await this.#producers.waitWorking();
    this.#note(`broker ${victim} is killed`);
    await this.#brokers.kill(victim);
    const startAgain = async (): Promise<void> => {
      if (!startsAtOnce) await this.#producers.waitWorking();
      this.#note(`broker ${victim} starts`);
      await this.#brokers.start(victim);
    };
    await Promise.all([this.#move(1, others), startAgain()]);
  }
}

/** A commit is answered before its markers are written, so this waits until no transaction is open in the logs. */
async function readEnded(brokers: Brokers, topic: string): Promise<StoredBatch[][]> {
  let partitions: StoredBatch[][] = [];
  const isOpen = (batches: readonly StoredBatch[]): boolean =>
    [...new Map(batches.map(({ producerId, kind }) => [producerId, kind])).values()].includes("transactional");
  await waitUntil(`every transaction in ${topic} has its markers`, async () => {
    partitions = await readStoredBatches(brokers.ports, topic);
    return !partitions.some(isOpen);
  });
  return partitions;
}

async function judge(brokers: Brokers, producers: Producers, { relay, moves, say }: EpochsOptions): Promise<EpochsResult> {
  const counts = await brokers.readCounts();
  const faults: Faults = {
    ...{ outOfOrderAtClients: producers.outOfOrderCount, outOfOrderAtBrokers: counts.outOfOrder, newEpochs: 0, newProducerIds: 0 },
    ...{ abortedTransactions: producers.abortedCount, abortMarkers: 0, clientErrors: producers.errors.length },
    ...{ lost: 0, doubled: 0, reordered: 0, foreign: 0 },
  };
  let [records, commitMarkers] = [0, 0];
  for (const topic of TOPICS) {
    const partitions = await readEnded(brokers, topic);
    const rises = listEpochRises(partitions);
    for (const rise of rises.slice(0, SHOWN_LINES)) say(`  ${topic}: ${rise}`);
    faults.newEpochs += rises.length;
    faults.newProducerIds += listNewProducerIds(partitions, ZONES.length).length;
    for (const [partition, batches] of partitions.entries()) {
      const written = new Map(ZONES.map((zone) => [`${topic}-${zone}`, producers.written.get(`${topic}-${zone}`)?.[partition] ?? 0]));
      const numbered = batches.map((batch) => ({ ...batch, values: decodeBatches(batch.bytes).map(({ value }) => `${value}`) }));
      for (const [name, count] of Object.entries(checkNumbers(numbered, written))) faults[name as keyof NumberFaults] += count;
      faults.abortMarkers += batches.filter(({ kind }) => kind === "abort").length;
      commitMarkers += batches.filter(({ kind }) => kind === "commit").length;
      for (const count of written.values()) records += count;
    }
  }
  say(`  ${records} records, ${commitMarkers} markers of commits, ${counts.relayedBytes} bytes relayed`);
  say(`  ${counts.notLeader} batches got NOT_LEADER_OR_FOLLOWER`);
  const listed = Object.entries(faults).map(([name, count]) => ({ count, text: `${name} ${count}` }));
  say(`  ${listed.map(({ text }) => text).join(", ")}`);
  const findings = listed.flatMap(({ count, text }) => (count === 0 ? [] : text));
  // A run that lacks its situation has shown nothing.
  if (moves > 0 && counts.notLeader === 0) findings.push("no batch has met a hand-over");
  if (counts.relayedBytes > 0 !== (relay === "all")) findings.push(`${counts.relayedBytes} bytes were relayed with the mode ${relay}`);
  return { records, findings };
}

export async function runProducerEpochs(options: EpochsOptions): Promise<EpochsResult> {
  const { executable, relay, moves, restarts, kills, seed, say } = options;
  say(`relay ${relay}, ${moves} moves, ${restarts} rolling restarts, ${kills} kills, seed ${seed}`);
  const beganMs = performance.now();
  using folder = new TemporaryFolder("producer-epochs");
  await using bucket = await startSlowBucket("cluster");
  const relaying = { "zone.relay": relay, "zone.parcels": "true" };
  // A busy machine must not cause a failover. After a kill, the wait also leaves time for a move.
  const settings = {
    "object.store": bucket.urlOf("weir"),
    "takeover.wait.ms": kills > 0 ? "5000" : "60000",
    ...relaying,
    ...options.settings,
  };
  await using brokers = new Brokers({ folder: folder.path, executable, settings });
  await Promise.all(NODE_IDS.map((nodeId) => brokers.start(nodeId)));
  await brokers.createTopics();
  await using producers = new Producers(brokers.bootstrap);
  const run = new Run(brokers, producers, seed);
  const { records, findings } = await run
    .takeSteps(options)
    .then(() => producers.finish())
    .then(() => judge(brokers, producers, options))
    .catch((error: unknown) => {
      const counts = `outOfOrderAtClients ${producers.outOfOrderCount}, abortedTransactions ${producers.abortedCount}`;
      return { records: 0, findings: [`the run broke off with ${counts}: ${error}`] };
    });
  for (const line of producers.errors.slice(0, SHOWN_LINES)) say(`  ${line}`);
  for (const finding of findings) say(`  FINDING: ${finding}`);
  if (findings.length > 0 || options.logs === true) {
    const name = `producer-epochs-${relay}-${kills}-kills-seed-${seed}`;
    // An earlier run may have had more processes.
    rmSync(keepLogs([], name), { recursive: true });
    const logs = keepLogs(brokers.processes, name);
    const readTime = (line: string): number => Date.parse(line.slice(0, line.indexOf(" ")));
    const lines = [...run.log, ...producers.log].sort((left, right) => readTime(left) - readTime(right));
    writeFileSync(join(logs, "clients.log"), `${lines.join("\n")}\n`);
    say(`  logs: ${logs}`);
  }
  say(`  ${findings.length} findings in ${Math.round((performance.now() - beganMs) / 1000)} s`);
  return { records, findings };
}

async function main(): Promise<number> {
  const text = (fallback: string) => ({ type: "string", default: fallback }) as const;
  const { values } = parseArgs({
    options: {
      ...{ relay: text("all"), moves: text("200"), restarts: text("10"), kills: text("0"), seed: text("1") },
      executable: text(weirExecutable),
      override: { type: "string", multiple: true, default: [] },
      minutes: { type: "string" },
      logs: { type: "boolean", default: false },
    },
  });
  const { relay, logs } = values;
  if (relay !== "all" && relay !== "none") throw new Error(`--relay takes all or none, not "${relay}"`);
  const parseCount = (flag: "moves" | "restarts" | "kills" | "seed" | "minutes"): number => {
    if (!/^\d+$/.test(values[flag] ?? "")) throw new Error(`--${flag} needs a number, not "${values[flag]}"`);
    return Number(values[flag]);
  };
  const whyNot = whyNoProducerEpochs();
  if (whyNot !== undefined) throw new Error(whyNot);
  const { findings } = await runProducerEpochs({
    ...{ moves: parseCount("moves"), restarts: parseCount("restarts"), kills: parseCount("kills"), seed: parseCount("seed") },
    ...{ relay, logs, executable: realpathSync(values.executable), say: console.log },
    limitMs: values.minutes === undefined ? Number.POSITIVE_INFINITY : 60_000 * parseCount("minutes"),
    settings: Object.fromEntries(values.override.map((pair) => pair.split(/=(.*)/, 2))),
  });
  return findings.length === 0 ? 0 : 1;
}

if (import.meta.main) process.exit(await main());

/**
 * One seed of two regions. In each round one region copies from the other under load and faults, and then takes over by a promotion or a
 * failover. The former source resyncs, and the next round goes the other way. In some rounds the source loses a WAL instead, and the copy resyncs.
 */
import { Trouble } from "../../../src/base/trouble.ts";
import { deleteTopic } from "../../../src/client/admin/topic-changes.ts";
import type { KafkaClient } from "../../../src/client/kafka-client.ts";
import { askLinks } from "../../../src/client/links/ask-links.ts";
import { LINKED_GROUPS } from "../../../src/metadata/links/link-maps.ts";
import { SeededRandom } from "../../unit/support/seeded-random.ts";
import { pickWeighted } from "../faults/nemesis.ts";
import { SCRIPTED_SIZES } from "../scripted-world.ts";
import type { SimOptions, SimResult } from "../simulation.ts";
import { LinkClient } from "./link-clients.ts";
import { GROUP, GROUP_SETTINGS, LinkGroup } from "./link-group.ts";
import { findDifference, LinkModel, PLACES, PLAIN, TABLE, TRANSACTIONS, TRIMMED } from "./link-model.ts";
import { LinkNemesis } from "./link-nemesis.ts";
import { type Place, type ReadLog, readLog } from "./link-reads.ts";
import { type Region, TwoRegions } from "./two-regions.ts";

const TOPICS = [...new Set(PLACES.map(({ topic }) => topic))];
const WRITTEN = [PLAIN, TRIMMED, TABLE];
const COMPACTION = { "cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0.01", "segment.ms": "5000" };
/** The roles change in each round, so each size is both a source and a copy. */
const BROKER_COUNTS = [{ brokers: 2 }, { brokers: 2, westBrokers: 1 }, { brokers: 1, westBrokers: 2 }];
const UPLOAD_INTERVALS_MS = [5_000, 10_000, 20_000, 20_000];
/** One way. */
const DISTANCES_MS = [0, 5, 35, 100];
const ENDINGS = { promotion: 45, failover: 45, "source lost a WAL": 10 };
const COPY_LOSES_WAL_PERCENT = 20;
/** A cancelled resync takes two minutes. */
const PATIENCE_MS = 240_000;
/** The faults end when a step of the operator takes longer. */
const REST_AFTER_MS = 25_000;
const OPERATOR_TIMEOUT_MS = 18_000;

export const LINK_TALLIES = ["promotion", "failover", "resync", "stranded", "group moved exactly", "stopped copy resynced"];

/** By topic: the time before which nothing may be lost. Default: nothing at all. */
type SafeTimes = Readonly<Record<string, number>>;

class LinkRun {
  readonly regions: TwoRegions;
  readonly #random: SeededRandom;
  readonly #nemesis: LinkNemesis;
  readonly #group: LinkGroup;
  readonly #compacted: ReadonlySet<Place>;
  #source: Region;
  #copy: Region;
  #model: LinkModel;
  #clientCount = 0;
  /** What both regions have between two rounds, read with `read_committed`. */
  readonly #common = new Map<Place, ReadLog>();

  constructor(seed: number) {
    const random = new SeededRandom(seed);
    const settings = ["transaction.state.log.num.partitions=2", ...GROUP_SETTINGS];
    const sizes = { ...SCRIPTED_SIZES, uploadIntervalMs: random.pick(UPLOAD_INTERVALS_MS), settings };
    this.regions = new TwoRegions({ seed, sizes, ...random.pick(BROKER_COUNTS) });
    const { east, west } = this.regions;
    const distanceMs = random.pick(DISTANCES_MS);
    for (const host of east.hosts) for (const other of west.hosts) east.network.setDistance(host, other, distanceMs);
    this.#random = random;
    this.#nemesis = new LinkNemesis(this.regions, random, sizes);
    this.#group = new LinkGroup(east.history);
    this.#compacted = new Set(random.chance(50) ? [TABLE, TRANSACTIONS] : [TABLE]);
    this.#source = east;
    this.#copy = west;
    this.#model = new LinkModel(east.history, this.#compacted);
  }

  run(forMs: number): void {
    const { east, west } = this.regions;
    const { scheduler, history } = east;
    east.createTopic(1, PLAIN.topic, 2);
    for (const place of [TABLE, TRANSACTIONS]) east.createTopic(1, place.topic, 1, this.#compacted.has(place) ? COMPACTION : {});
    west.linkFrom(east, { forwards: true });
    for (const topic of TOPICS) west.awaitState(east, topic, "following");
    for (let hasSwitched = false; scheduler.nowMs < forMs && history.findings.length === 0;) {
      const ending = pickWeighted(this.#random, ENDINGS)!;
      scheduler.remember(`ROUND: ${this.#copy.name} copies, and then: ${ending}`);
      this.#model = new LinkModel(history, this.#compacted);
      for (const [place, log] of this.#common) this.#model.inherit(this.#copy.name, place, log);
      this.#group.beginRound(this.#copy.name, LINKED_GROUPS.get(this.#copy.image, GROUP) !== undefined);
      if (ending === "source lost a WAL") this.#loseSourceWal();
      else {
        this.#switchOver(ending);
        if (!hasSwitched) this.#insist(east, "east has a link", () => east.linkFrom(west, { forwards: true }));
        hasSwitched = true;
        [this.#source, this.#copy] = [this.#copy, this.#source];
        this.#resync();
      }
      history.tally(ending);
    }
  }

  #start(region: Region, work: (client: LinkClient) => Promise<void>): LinkClient {
    return new LinkClient(region, { model: this.#model, nemesis: this.#nemesis }, `client-${this.#clientCount++}`, work);
  }

  #startClients(region: Region): LinkClient[] {
    const clients = [
      ...WRITTEN.map((place) => this.#start(region, (client) => client.write(place))),
      ...PLACES.map((place) => this.#start(region, (client) => client.read(place, this.#common.get(place)?.endOffset ?? 0))),
    ];
    if (region === this.#copy) return clients;
    const trimmer = this.#start(region, (client) => client.trim(TRIMMED, this.#copy.name));
    return [...clients, trimmer, ...[1, 2].map(() => this.#start(region, (client) => client.transact()))];
  }

  #switchOver(ending: "promotion" | "failover"): void {
    const [source, copy, group, random] = [this.#source, this.#copy, this.#group, this.#random];
    const member = this.#start(source, (client) => group.takePart(client));
    source.runUntil("the group has a member at the source", () => group.admittedAt === source.name);
    const atSource = [...this.#startClients(source), member];
    const atCopy = [...this.#startClients(copy), this.#start(copy, (client) => group.takePart(client))];
    this.#nemesis.start();
    source.run(8_000 + random.nextInt(12_000));
    if (random.chance(40)) member.stop();
    if (random.chance(COPY_LOSES_WAL_PERCENT)) this.#loseWal(copy);
    source.run(random.nextInt(12_000));
    const safeTimes = ending === "failover" ? this.#failOver(atSource) : this.#promote(atSource);
    atCopy.push(this.#start(copy, (client) => client.transact()));
    source.run(4_000);
    this.#nemesis.heal();
    this.#stop(atSource);
    copy.runUntil("the group works at the former copy", () => group.committedAt === copy.name || group.admittedAt === copy.name);
    this.#stop(atCopy);
    for (const place of PLACES) {
      const safeBeforeMs = safeTimes[place.topic] ?? Number.POSITIVE_INFINITY;
      this.#model.checkSwitched(place, this.#readStable(copy, place), { region: copy.name, safeBeforeMs });
    }
  }

  /** A forced promotion begins as soon as the source's last producer has its answer. The copy is often behind then. */
  #promote(atSource: readonly LinkClient[]): SafeTimes {
    const [source, copy, random] = [this.#source, this.#copy, this.#random];
    const isCalm = random.chance(20);
    if (isCalm) this.#nemesis.heal();
    else if (random.chance(50)) this.#nemesis.cut(random.pick([source, copy]));
    this.#rush();
    this.#stop(atSource);
    // If the source does not answer after the promotion, the group moves with the offsets that the copy has.
    if (!isCalm) this.#noteCutOff();
    const question = { verb: "promote", name: source.name, topics: ["*"], isDryRun: false, isForced: random.chance(70) } as const;
    this.#nemesis.rush(1_000);
    this.#insist(copy, "all topics are promoted", () => expectDone(this.#ask(copy, (client) => askLinks(client, question)).topics));
    return {};
  }

  /** The source's clients go on behind a cut, and some die with it. */
  #failOver(atSource: readonly LinkClient[]): SafeTimes {
    const [source, copy, random] = [this.#source, this.#copy, this.#random];
    this.#rush();
    this.#nemesis.loseRegion();
    source.run(random.nextInt(random.pick([200, 4_000, 12_000])));
    if (random.chance(50)) {
      for (const { nodeId } of source.brokers.nodes) source.kill(nodeId);
      for (const client of atSource) client.kill();
    }
    this.#noteCutOff();
    const question = { verb: "failover", name: source.name, topics: ["*"], acceptsLoss: true } as const;
    const safeTimes = Object.fromEntries(TOPICS.map((topic) => [topic, 0]));
    this.#insist(copy, "all topics have failed over", () => {
      const askedMs = copy.scheduler.nowMs;
      const { topics } = this.#ask(copy, (client) => askLinks(client, question));
      copy.scheduler.remember(`failover, asked at ${askedMs}: ${JSON.stringify(topics)}`);
      for (const { topic, outcome, lossSeconds } of topics)
        if (outcome === "done" && typeof lossSeconds === "number") safeTimes[topic] = askedMs - 1000 * lossSeconds;
      return expectDone(topics);
    });
    return safeTimes;
  }

  #noteCutOff(): void {
    if (LINKED_GROUPS.get(this.#copy.image, GROUP)?.state !== "moved") this.#group.mayBeCutOff = true;
  }

  #rush(): void {
    this.#nemesis.rush(1_200);
    this.#source.run(1_000);
  }

  #loseWal(region: Region): void {
    const model = this.#model;
    model.hasLostWal = true;
    this.#group.noteLostWal();
    this.#nemesis.loseWal(region, (loss) => model.noteLoss(loss));
  }

  /** The copy may then have records that the source lacks. It must stop, so that a resync makes it equal again. */
  #loseSourceWal(): void {
    const [source, copy] = [this.#source, this.#copy];
    const clients = [...this.#startClients(source), ...this.#startClients(copy)];
    this.#nemesis.start();
    source.run(4_000 + this.#random.nextInt(8_000));
    this.#loseWal(source);
    source.run(12_000);
    this.#nemesis.heal();
    this.#stop(clients);
    const question = { verb: "resync", name: source.name, topics: ["*"] } as const;
    for (const place of PLACES)
      this.#awaitEqual(place, 0, () => {
        for (const { outcome } of this.#ask(copy, (client) => askLinks(client, question)).topics)
          if (outcome === "done") source.history.tally("stopped copy resynced");
      });
    this.#deleteForks();
  }

  #resync(): void {
    const [source, copy] = [this.#source, this.#copy];
    const before = PLACES.map((place) => this.#read(copy, place, this.#compacted.has(place)));
    const question = { verb: "resync", name: source.name, topics: ["*"] } as const;
    this.#nemesis.start();
    source.run(this.#random.nextInt(3_000));
    this.#insist(copy, "all topics are resynced", () => expectDone(this.#ask(copy, (client) => askLinks(client, question)).topics));
    source.run(3_000);
    this.#nemesis.heal();
    for (const [index, place] of PLACES.entries()) {
      const [former, isCompacted] = [before[index]!, this.#compacted.has(place)];
      const fork = { ...place, topic: `__${place.topic}.before-resync` };
      const kept = isCompacted ? this.#readStable(copy, fork) : this.#read(copy, fork, false);
      // The fork aborts the transactions that were open.
      const batches = kept.batches.filter(({ baseOffset }) => baseOffset < former.endOffset);
      const difference = findDifference(isCompacted, former, { ...kept, batches }, place === TRIMMED ? kept.startOffset : 0);
      if (difference !== undefined) source.history.find("lost-write", `the fork of ${place.topic}-${place.partition}: ${difference}`);
      this.#model.checkFork(place, kept);
      // What a client has deleted in the former source stays deleted there.
      this.#awaitEqual(place, former.startOffset);
    }
    this.#deleteForks();
    source.history.tally("resync");
  }

  /** `mend` is called after each difference. */
  #awaitEqual(place: Place, fromOffset: number, mend = (): void => {}): void {
    const wanted = this.#readStable(this.#source, place);
    this.#insist(this.#copy, `${place.topic}-${place.partition} is equal in both regions`, () => {
      const found = this.#read(this.#copy, place, true);
      const startOffset = Math.max(wanted.startOffset, place === TRIMMED ? Math.max(fromOffset, found.startOffset) : 0);
      const isEndEqual = found.endOffset === wanted.endOffset;
      const ends = isEndEqual ? undefined : `the ends are ${wanted.endOffset} and ${found.endOffset}`;
      const difference = findDifference(this.#compacted.has(place), wanted, found, startOffset) ?? ends;
      if (difference === undefined)
        return void this.#common.set(place, { ...wanted, batches: wanted.batches.filter(({ baseOffset }) => baseOffset >= startOffset) });
      mend();
      throw new Trouble({ code: "different-logs", message: difference, retryable: true });
    });
  }

  #deleteForks(): void {
    const copy = this.#copy;
    for (const name of TOPICS.map((topic) => `__${topic}.before-resync`))
      this.#insist(copy, "the fork is deleted", () => copy.image.getTopic(name) && this.#ask(copy, (client) => deleteTopic(client, name)));
  }

  #stop(clients: readonly LinkClient[]): void {
    for (const client of clients) client.stop();
    const restMs = this.#source.scheduler.nowMs + REST_AFTER_MS;
    const isOver = (): boolean => clients.every(({ isDone }) => isDone);
    this.#source.runUntil("the clients have ended", () => isOver() || this.#source.scheduler.nowMs > restMs);
    this.#insist(this.#source, "the clients have ended", () => {
      if (isOver()) return;
      this.#nemesis.rest();
      const left = clients.flatMap(({ isDone, process, lastTrouble }) => (isDone ? [] : `${process.name}: ${lastTrouble}`));
      throw new Trouble({ code: "busy", message: left.join("; "), retryable: true });
    });
  }

  #read(region: Region, place: Place, isCommitted: boolean): ReadLog {
    return this.#insist(region, `${place.topic} is read`, () => this.#ask(region, (client) => readLog(client, place, 0, isCommitted)));
  }

  /** With `read_committed`, when no transaction is open any more. */
  #readStable(region: Region, place: Place): ReadLog {
    return this.#insist(region, `no transaction is open in ${place.topic}`, () => {
      const log = this.#read(region, place, true);
      if (!place.topic.startsWith(TRANSACTIONS.topic)) return log;
      const { endOffset } = this.#ask(region, (client) => readLog(client, place, log.endOffset));
      if (endOffset === log.endOffset) return log;
      throw new Trouble({ code: "unstable", message: `from ${log.endOffset} to ${endOffset}`, retryable: true });
    });
  }

  #ask<Answer>(region: Region, talk: (client: KafkaClient) => Promise<Answer>): Answer {
    return region.withClient(talk, OPERATOR_TIMEOUT_MS);
  }

  #insist<Answer>(region: Region, what: string, attempt: () => Answer): Answer {
    for (const startMs = region.scheduler.nowMs; ; region.run(1_000)) {
      try {
        return attempt();
      } catch (error) {
        if (!(error instanceof Trouble)) throw error;
        const waitedMs = region.scheduler.nowMs - startMs;
        const why = `${what} in ${region.name}: ${error.code}: ${error.message}`;
        if (waitedMs > PATIENCE_MS) throw new Error(`waited in vain until ${why}`);
        if (waitedMs > REST_AFTER_MS) this.#nemesis.rest();
        if (waitedMs < 2 * REST_AFTER_MS) region.scheduler.remember(`waiting until ${why.slice(0, 400)}`);
      }
    }
  }
}

function expectDone(results: readonly { readonly outcome: string }[]): void {
  if (results.length === TOPICS.length && results.every(({ outcome }) => outcome === "done" || outcome === "unchanged")) return;
  throw new Trouble({ code: "refused", message: JSON.stringify(results), retryable: true });
}

export type LinkResult = Omit<SimResult, "scenario" | "operationsByKind" | "faults" | "line">;

export function runLinkSimulation({ seed, minutes = 2 }: SimOptions): LinkResult {
  const run = new LinkRun(seed);
  return summarizeRegions(seed, run.regions, () => run.run(minutes * 60_000));
}

/** What `run` throws is a finding. */
export function summarizeRegions(seed: number, { east, west }: TwoRegions, run: () => void): LinkResult {
  const { history, scheduler, faults } = east;
  try {
    run();
  } catch (error) {
    history.find("stuck", error instanceof Error ? error.message : String(error));
  }
  const { findings, tallies, operationCount: operations } = history;
  const struck = [...faults.strikes.counts].reduce((sum, [strike, count]) => sum + (strike.startsWith("links.") ? count : 0), 0);
  const counts = { faults: struck, moves: east.brokers.moves + west.brokers.moves };
  const takeovers = east.brokers.takeovers + west.brokers.takeovers;
  return {
    ...{ seed, virtualMs: scheduler.nowMs, operations, tallies, findings, traceHash: scheduler.traceHash, recent: scheduler.getRecent() },
    ...{ strikes: faults.strikes.counts, crashPoints: faults.crashPoints.counts },
    // Each round has clients of its own, so they count as one.
    load: { windowMs: scheduler.nowMs, clients: 1, leastOperations: operations, ...counts, takeovers, relayedBytes: {} },
  };
}

if (import.meta.main) {
  const { findings, recent, tallies, operations } = runLinkSimulation({ seed: Number(Bun.argv[2]), minutes: Number(Bun.argv[3] ?? 2) });
  if (findings.length > 0) console.log(recent.filter((line) => !line.endsWith("(done)")).join("\n"));
  console.log(JSON.stringify({ operations, ...Object.fromEntries(tallies), findings }));
  process.exit(findings.length === 0 ? 0 : 1);
}

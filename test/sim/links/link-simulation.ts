/**
 * One seed of two regions. In each round one region copies from the other under load and faults, and then takes over by a promotion or a
 * failover. The former source resyncs, and the next round goes the other way.
 */
import { Trouble } from "../../../src/base/trouble.ts";
import { flattenCommitted, readCommitted } from "../../../src/client/admin/groups/committed-offsets.ts";
import { deleteTopic } from "../../../src/client/admin/topic-changes.ts";
import { SeededRandom } from "../../unit/support/seeded-random.ts";
import { SCRIPTED_SIZES } from "../scripted-world.ts";
import type { SimOptions, SimResult } from "../simulation.ts";
import { LinkClient } from "./link-clients.ts";
import { COMPACTED, findDifference, LinkModel } from "./link-model.ts";
import { LINK_STRIKES, LinkNemesis } from "./link-nemesis.ts";
import { type Place, type ReadLog, readLog } from "./link-reads.ts";
import { type Region, TwoRegions } from "./two-regions.ts";

const [PLAIN, TRIMMED, TABLE, TRANSACTIONS] = [
  { topic: "plain", partition: 0 },
  { topic: "plain", partition: 1 },
  { topic: COMPACTED, partition: 0 },
  { topic: "transactions", partition: 0 },
] as const;
const PLACES: readonly Place[] = [PLAIN, TRIMMED, TABLE, TRANSACTIONS];
const TOPICS = [...new Set(PLACES.map(({ topic }) => topic))];
const SIZES = { ...SCRIPTED_SIZES, uploadIntervalMs: 3_000, settings: ["transaction.state.log.num.partitions=2"] };
/** A cancelled resync takes two minutes. */
const PATIENCE_MS = 180_000;
const GROUP = "readers";

export const LINK_TALLIES = ["promotion", "failover", "resync", "stranded"];

class LinkRun {
  readonly regions: TwoRegions;
  readonly #random: SeededRandom;
  readonly #nemesis: LinkNemesis;
  #round = 0;

  constructor(seed: number) {
    this.regions = new TwoRegions({ seed, brokers: 2, sizes: SIZES });
    this.#random = new SeededRandom(seed);
    this.#nemesis = new LinkNemesis(this.regions, this.#random, PLACES);
  }

  run(forMs: number): void {
    let { east: source, west: copy } = this.regions;
    const { scheduler, history } = source;
    source.createTopic(1, PLAIN.topic, 2);
    source.createTopic(1, TRANSACTIONS.topic, 1);
    source.createTopic(1, COMPACTED, 1, { "cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0.01", "segment.ms": "5000" });
    copy.linkFrom(source, { forwards: true });
    for (const topic of TOPICS) copy.awaitState(source, topic, "following");
    for (; scheduler.nowMs < forMs && history.findings.length === 0; this.#round++) {
      this.#switchOver(source, copy);
      if (this.#round === 0) source.linkFrom(copy, { forwards: true });
      [source, copy] = [copy, source];
      this.#resync(source, copy);
    }
  }

  #switchOver(source: Region, copy: Region): void {
    const { history } = source;
    const model = new LinkModel(history);
    let count = 0;
    const start = (region: Region, work: (client: LinkClient) => Promise<void>) =>
      new LinkClient(region, model, `client-${this.#round}.${count++}`, work);
    const written = [PLAIN, TRIMMED, TABLE];
    const atSource = [
      ...written.map((place) => start(source, (client) => client.write(place, false))),
      ...[1, 2].map(() => start(source, (client) => client.transact(TRANSACTIONS))),
      ...PLACES.map((place) => start(source, (client) => client.read(place, place === PLAIN ? GROUP : undefined))),
      start(source, (client) => client.trim(TRIMMED, copy.name)),
    ];
    const atCopy = [
      ...written.map((place) => start(copy, (client) => client.write(place, true))),
      ...PLACES.map((place) => start(copy, (client) => client.read(place))),
    ];
    this.#nemesis.start();
    source.run(10_000 + this.#random.nextInt(20_000));
    const isFailover = this.#random.chance(50);
    const safeBeforeMs = isFailover ? this.#failOver(source, copy, atSource) : this.#promote(source, copy, atSource);
    source.run(4_000);
    this.#nemesis.heal();
    this.#stop(source, [...atSource, ...atCopy]);
    for (const place of PLACES) {
      const log = this.#read(copy, place);
      model.see(copy.name, place, log);
      model.checkSwitched(place, log, safeBeforeMs[place.topic] ?? Number.POSITIVE_INFINITY);
    }
    const offsets = this.#insist(copy, "the group's offsets are read", () => copy.withClient((client) => readCommitted(client, GROUP)));
    const offset = Number(flattenCommitted(offsets).find(({ topic }) => topic === PLAIN.topic)?.offset ?? -1);
    if (!isFailover && offset !== (model.committedOffset ?? offset))
      history.find("lost-commit", `the group is at ${offset} in ${copy.name}, and at ${model.committedOffset} in ${source.name}`);
    history.tally(isFailover ? "failover" : "promotion");
  }

  #promote(source: Region, copy: Region, atSource: readonly LinkClient[]): Record<string, number> {
    this.#stop(source, atSource);
    // The keeper must see the group's last commit.
    this.#nemesis.heal();
    source.run(15_000);
    this.#nemesis.start();
    const question = { verb: "promote", name: source.name, topics: ["*"], isDryRun: false, isForced: this.#random.chance(50) } as const;
    this.#insist(copy, "all topics are promoted", () => expectDone(copy.command(question).topics));
    return {};
  }

  /** Answers, by topic, the time before which nothing may be lost. The source's clients go on behind a cut, and some die with it. */
  #failOver(source: Region, copy: Region, atSource: readonly LinkClient[]): Record<string, number> {
    this.#nemesis.loseRegion();
    source.run(this.#random.nextInt(4_000));
    if (this.#random.chance(50)) {
      for (const { nodeId } of source.brokers.nodes) source.kill(nodeId);
      for (const client of atSource) client.kill();
    }
    const safeBeforeMs = Object.fromEntries(TOPICS.map((topic) => [topic, 0]));
    this.#insist(copy, "all topics have failed over", () => {
      const askedMs = copy.scheduler.nowMs;
      const { topics } = copy.command({ verb: "failover", name: source.name, topics: ["*"], acceptsLoss: true });
      for (const { topic, outcome, lossSeconds } of topics)
        if (outcome === "done" && typeof lossSeconds === "number") safeBeforeMs[topic] = askedMs - 1000 * lossSeconds;
      return expectDone(topics);
    });
    return safeBeforeMs;
  }

  #resync(source: Region, copy: Region): void {
    const { history } = source;
    const before = PLACES.map((place) => this.#read(copy, place));
    this.#nemesis.start();
    this.#insist(copy, "all topics are resynced", () =>
      expectDone(copy.command({ verb: "resync", name: source.name, topics: ["*"] }).topics),
    );
    source.run(3_000);
    this.#nemesis.heal();
    for (const [index, place] of PLACES.entries()) {
      const kept = this.#read(copy, { ...place, topic: `${place.topic}.before-resync` });
      // The fork aborts the transactions that were open.
      const batches = kept.batches.filter(({ baseOffset }) => baseOffset < before[index]!.endOffset);
      const difference = findDifference(place, before[index]!, { ...kept, batches }, kept.startOffset);
      if (difference !== undefined) history.find("lost-write", `the fork of ${place.topic}-${place.partition}: ${difference}`);
      this.#insist(copy, `${place.topic}-${place.partition} is equal in both regions`, () => {
        const [wanted, found] = [this.#read(source, place, true), this.#read(copy, place, true)];
        // What a client has deleted in the former source stays deleted there.
        const other = findDifference(place, wanted, found, Math.max(wanted.startOffset, before[index]!.startOffset));
        if (other !== undefined) throw new Trouble({ code: "different-logs", message: other, retryable: true });
      });
    }
    for (const topic of TOPICS) this.#insist(copy, "the fork is deleted", () => this.#deleteFork(copy, topic));
    history.tally("resync");
  }

  #deleteFork(region: Region, topic: string): void {
    const name = `${topic}.before-resync`;
    if (region.image.getTopic(name) !== undefined) region.withClient((client) => deleteTopic(client, name));
  }

  #stop(region: Region, clients: readonly LinkClient[]): void {
    for (const client of clients) client.stop();
    region.runUntil("the clients have ended", () => clients.every(({ isDone }) => isDone), PATIENCE_MS);
  }

  #read(region: Region, place: Place, isCommitted = false): ReadLog {
    return this.#insist(region, `${place.topic} is read`, () => region.withClient((client) => readLog(client, place, 0, isCommitted)));
  }

  /** The faults end when it takes long. */
  #insist<Answer>(region: Region, what: string, attempt: () => Answer): Answer {
    for (const startMs = region.scheduler.nowMs; ; region.run(1_000)) {
      try {
        return attempt();
      } catch (error) {
        if (!(error instanceof Trouble)) throw error;
        const waitedMs = region.scheduler.nowMs - startMs;
        if (waitedMs > PATIENCE_MS) throw new Error(`waited in vain until ${what} in ${region.name}: ${error.code}: ${error.message}`);
        if (waitedMs > PATIENCE_MS / 8) this.#nemesis.rest();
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
  const { east, west } = run.regions;
  const { history, scheduler, faults } = east;
  try {
    run.run(minutes * 60_000);
  } catch (error) {
    history.find("stuck", error instanceof Error ? error.message : String(error));
  }
  const { findings, tallies, operationCount: operations } = history;
  const struck = LINK_STRIKES.reduce((sum, strike) => sum + (faults.strikes.counts.get(strike) ?? 0), 0);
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

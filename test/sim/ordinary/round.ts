/**
 * One hiccup or two, the calm after them, and the checks. `client-checks.ts` has those of clients.
 *
 *   takeover      a broker was taken over, or has ended by itself. A broker whose drain another hiccup has outlasted is excused
 *   mark-stays    a broker has a mark 30 s after the hiccup
 *   unready       a broker is not ready by then
 *   broker-wanted autoscalers were asked for a further broker. With the default `scaling.window.ms` that lasts for 30 minutes
 *   capacity-lost 30 s after the hiccup, the cluster's utilization is more than twice what it was
 */
import { toText } from "../../../src/protocol/causes/conditions.ts";
import { NEEDS_SLOW_PART, Verdict } from "../checkers/verdicts.ts";
import { nameOf } from "../workloads/sim-routes.ts";
import type { Client } from "./client.ts";
import { findUsual, judgeCalm, judgeLatency, judgeRate } from "./client-checks.ts";
import { Consumer, PARTITION_BYTES } from "./consumers.ts";
import type { Hiccup } from "./hiccups.ts";
import type { Span } from "./meter.ts";
import { COPIES, type OrdinaryCluster } from "./ordinary-cluster.ts";

const RECOVERY_MS = 5_000;
const CHECKED_MS = 10_000;
const VERDICTS_END_MS = 30_000;
/** The work of the last seconds may still be open, and the next hiccup would delay it. */
const OPEN_MS = 2_000;
const CHECK_INTERVAL_MS = 500;
/** A drain and the latest name take half of it. */
const LONGEST_HICCUP_MS = 300_000;
const LONGEST_STALL_MS = 5_000;
/** After a restart the balancer returns partitions. Their clients wait for the hand-over, and then look for the new leader. */
const MOVE_MS = 1_000;
/** The load leaves so much of a limited network. */
const SPARE_SHARE = 0.7;
const WANTED = "weir_cluster_brokers_wanted";
const USE = "weir_cluster_use";

/** What all rounds of a seed share. */
export class Rounds {
  readonly #cluster: OrdinaryCluster;
  /** The times without a hiccup or its aftermath. */
  readonly #calm: Span[] = [];
  /** By client: who has served it at the last look, and when that has changed. */
  readonly #places = new Map<Client, { owners: string; readonly movesMs: number[] }>();
  #hasRestarted = false;
  #mostWanted = 0;

  constructor(cluster: OrdinaryCluster) {
    this.#cluster = cluster;
  }

  get #nowMs(): number {
    return this.#cluster.scheduler.nowMs;
  }

  runCalm(forMs: number): void {
    const fromMs = this.#nowMs;
    this.#runUntil(() => this.#nowMs >= fromMs + forMs);
    this.#calm.push({ fromMs, toMs: this.#nowMs - OPEN_MS });
  }

  /** Returns the spans in which the hiccups have struck, and in which clients had to be as before. */
  run(hiccups: readonly Hiccup[]): { readonly during: Span; readonly after: Span; readonly needing: ReadonlySet<Client> } {
    const cluster = this.#cluster;
    const what = hiccups.map(({ description }) => description).join(" AND ");
    const find = (anomaly: string, detail: string): void => cluster.history.find(anomaly, `${detail}. Hiccup: ${what}`);
    const before = { wanted: cluster.readHighest(WANTED), use: cluster.readHighest(USE), eventCount: cluster.events.length };
    const isRestart = hiccups.some((hiccup) => hiccup.isRestart);
    // A new planner without its predecessor's figures asks for the brokers that run, which adds none.
    if (isRestart) before.wanted = Math.max(before.wanted, cluster.hosts.length);
    this.#hasRestarted ||= isRestart;
    this.#mostWanted = 0;
    const { during, needing } = this.#strike(hiccups);
    const after = { fromMs: during.toMs + RECOVERY_MS, toMs: during.toMs + RECOVERY_MS + CHECKED_MS };
    const settledMs = after.fromMs + this.#findCatchUpMs(during.toMs);
    this.#runUntil(() => this.#nowMs >= during.toMs + VERDICTS_END_MS);
    // Another hiccup may outlast a drain. That broker has then really ended with records in its WAL, and must be taken over.
    const lateNodeId = hiccups.length > 1 ? hiccups.find(({ isRestart }) => isRestart)?.findLateBroker?.() : undefined;
    new Verdict(cluster.history, "hiccup").end(lateNodeId === undefined ? undefined : "another hiccup has outlasted a drain");
    this.#checkBrokers({ ...before, lateNodeId }, find);
    this.#runUntil(() => this.#nowMs >= settledMs + 2 * CHECKED_MS);
    const settled = { fromMs: settledMs, toMs: this.#nowMs - OPEN_MS };
    for (const client of cluster.clients) {
      const { meter, name } = client;
      const report = (anomaly: string, text: string | undefined): void => void (text === undefined || find(anomaly, `${name} ${text}`));
      const getUsual = (extraMs: number) => findUsual(meter, this.#calm, this.#nowMs, extraMs + this.#findFetchMs(client));
      const allowMove = (span: Span): number => (this.#hasRestarted && this.#hasMoved(client, span) ? MOVE_MS : 0);
      // A hand-over needs the bucket and both brokers. Afterwards the records before it are only in the bucket.
      const lagMs = client instanceof Consumer ? client.reading.lagMs : 0;
      const verdict = new Verdict(cluster.history, "hiccup, for each client");
      if (needing.has(client)) verdict.end(NEEDS_SLOW_PART);
      if (hiccups.some((hiccup) => !hiccup.isRestart) && allowMove({ ...during, fromMs: during.fromMs - lagMs }) > 0) needing.add(client);
      verdict.end(needing.has(client) ? "its partition has moved" : undefined);
      report("slow-when-calm", judgeCalm(getUsual(0)));
      if (!needing.has(client)) {
        const usual = getUsual(isRestart ? LONGEST_STALL_MS : allowMove(during));
        report("slow-during", judgeRate(meter, usual, during));
        if (isRestart) report("stall", judgeLatency(meter, usual, during, this.#nowMs, 1));
      }
      report("slow-after", judgeRate(meter, getUsual(allowMove(after)), after));
      report("late-after", judgeLatency(meter, getUsual(allowMove(settled)), settled, this.#nowMs));
    }
    this.#calm.push({ fromMs: settledMs + CHECKED_MS / 2, toMs: settled.toMs });
    return { during, after, needing };
  }

  #strike(hiccups: readonly Hiccup[]) {
    const [fromMs, needing] = [this.#nowMs, new Set<Client>()];
    let toMs: number | undefined;
    void Promise.all(hiccups.map((hiccup) => hiccup.run())).then(() => {
      toMs = this.#nowMs;
    });
    const isInNeed = (client: Client): boolean => hiccups.some((hiccup) => hiccup.isNeededBy(client));
    this.#runUntil(() => {
      for (const client of this.#cluster.clients) if (isInNeed(client)) needing.add(client);
      if (this.#nowMs - fromMs > LONGEST_HICCUP_MS) throw new Error(`this does not end: ${hiccups.map(({ description }) => description)}`);
      return toMs !== undefined;
    });
    return { during: { fromMs, toMs: toMs! }, needing };
  }

  /**
   * For how long a limited network is busy with what the clients have held back. No broker can have the usual p99 before that.
   * Example: a consumer has paused for 50 s and is 8 MB behind. 70 % of 4 MB/s carry that in 2.9 s.
   */
  #findCatchUpMs(atMs: number): number {
    const { clients, day } = this.#cluster;
    const bytes = clients.reduce((sum, client) => sum + client.meter.countBacklog(atMs) * (client instanceof Consumer ? 1 : COPIES), 0);
    return day.network === undefined ? 0 : (1_000 * bytes) / (SPARE_SHARE * day.network.bytesPerSecond);
  }

  /**
   * A consumer that is behind fetches about 0.5 s before it needs the records, so its usual p99 is 0. On a limited network a full response
   * can take longer than that without any hiccup, if the other two such consumers fetch at the same time.
   */
  #findFetchMs(client: Client): number {
    const { network } = this.#cluster.day;
    return network !== undefined && client instanceof Consumer && client.reading.lagMs > 0
      ? (3_000 * PARTITION_BYTES) / network.bytesPerSecond
      : 0;
  }

  #checkBrokers(
    before: { wanted: number; use: number; eventCount: number; lateNodeId: number | undefined },
    find: (anomaly: string, detail: string) => void,
  ): void {
    const cluster = this.#cluster;
    for (const { event, process, message } of cluster.events.slice(before.eventCount))
      if ((event === "takeover.started" && !message.startsWith(`broker ${before.lateNodeId} `)) || event === "broker.fenced")
        find("takeover", `${process.name} logs ${event}: ${message}`);
    for (const host of cluster.hosts) {
      const marks = cluster.listMarks(host);
      const problems = host.current?.broker?.getReadinessProblems().map(toText) ?? ["it does not serve"];
      if (marks.length > 0) find("mark-stays", `broker ${host.nodeId} has the mark ${marks.join(", ")}`);
      const all = [...problems, ...(host.current?.broker?.getImpairments().map(toText) ?? [])];
      if (all.length > 0) find("unready", `broker ${host.nodeId}: ${all.join(", ")}`);
    }
    if (before.wanted > 0 && this.#mostWanted > before.wanted)
      find("broker-wanted", `${this.#mostWanted} brokers were wanted instead of ${before.wanted}`);
    const use = cluster.readHighest(USE);
    // The metric has four decimal places.
    if (before.use > 0 && use > 2 * before.use + 0.001) find("capacity-lost", `the utilization is ${use} instead of ${before.use}`);
  }

  #hasMoved(client: Client, { fromMs, toMs }: Span): boolean {
    return this.#places.get(client)!.movesMs.some((atMs) => atMs > fromMs - MOVE_MS && atMs < toMs + MOVE_MS + CHECK_INTERVAL_MS);
  }

  #runUntil(isOver: () => boolean): void {
    const cluster = this.#cluster;
    while (!isOver()) {
      cluster.run(CHECK_INTERVAL_MS);
      this.#mostWanted = Math.max(this.#mostWanted, cluster.readHighest(WANTED));
      for (const client of cluster.clients) {
        const owners = client
          .listUses()
          .map(({ target, through }) => `${nameOf(target)} ${cluster.brokers.tryFindOwner(target)?.name} ${through}`)
          .join();
        const place = this.#places.getOrInsert(client, { owners, movesMs: [] });
        if (place.owners !== owners) place.movesMs.push(this.#nowMs);
        place.owners = owners;
      }
    }
  }
}

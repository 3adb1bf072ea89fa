/**
 * Collects information about the cluster for the bench's report: its brokers, and for Weir also its events and costs. It uses connections
 * of its own, separate from the load. Each request has a timeout, and the run goes on if one fails. The information contains no secrets, so
 * the report may be shared.
 */
import type { TimerHandle } from "../../base/clock.ts";
import { BoundedMap } from "../../base/collections/bounded-map.ts";
import { hideSecrets } from "../../base/hide-secrets.ts";
import { cutText } from "../../base/text/cut-text.ts";
import { keepTrouble, nonRetryable, Trouble } from "../../base/trouble.ts";
import { withDeadline } from "../../base/waits/deadline.ts";
import { KafkaClient, type KafkaClientOptions } from "../../client/kafka-client.ts";
import { askBroker } from "../../client/own-calls.ts";
import { showPlace } from "../../config/sources/harmless-values.ts";
import { BROKERS_CALL, type BrokerReportFields, EVENTS_CALL, type SideReport, type Survival } from "../../protocol/broker-report.ts";
import { COSTS_CALL } from "../../protocol/cost-report.ts";
import { describeClusterApi } from "../../protocol/messages/describe-cluster.ts";
import type { OwnCall } from "../../protocol/own-tags.ts";
import { type Bill, CostMeter, MAX_BROKERS } from "./cost-meter.ts";
import { MAX_EVENTS, type RunEvent, RunEvents } from "./run-events.ts";

const REQUEST_MS = 2_000;
/** How long the bench waits for information about the cluster before it starts the load, and again before it reports the result. */
const ROUND_MS = 8_000;
/**
 * The time before costs are measured. A broker uploads records 10 s after they arrive. Until then its costs are lower than those of a
 * steady load.
 */
const WARM_UP_MS = 10_000;
/** Costs must be measured for at least this long before a monthly bill is estimated. In that time each broker uploads its records twice. */
const LEAST_MEASURED_MS = 19_000;
const MAX_CHARACTERS = 300;
const MAX_VERSIONS = 5;
const MAX_FEATURES = 50;

type Fact = "brokers" | "versions" | "events" | "bill";

export interface BrokerFacts {
  readonly id: number;
  readonly zone: string | null;
  /** The Weir versions that the broker ran during the bench, each with its git commit. There are several if it was upgraded meanwhile. */
  readonly versions: readonly string[];
  /**
   * The location of the broker's WAL, its replicas, and the failures that it survives, as of when the bench first saw the broker. Null or
   * an empty list means unknown.
   */
  readonly wal: string | null;
  readonly walReplicas: readonly string[];
  readonly survives: Survival | null;
  /** A limitation of the durability that the field `survives` states, such as a WAL that is only in memory. */
  readonly caveat: string | null;
  /** Whether the broker was no longer in the metadata at the end. */
  readonly isGone: boolean;
}

/** The field `cluster` of `weir bench --output json`. */
export interface ClusterFacts {
  /** "other" is Apache Kafka, or any other server. */
  readonly server: "weir" | "other" | "unknown";
  readonly clusterId: string | null;
  /** The cluster's finalized feature levels by feature name, such as `metadata.version`. */
  readonly features: Readonly<Record<string, number>>;
  readonly brokers: readonly BrokerFacts[];
  readonly events: readonly RunEvent[];
  /** The number of events, including those that `events` has no room for. */
  readonly eventCount: number;
  readonly bill: Bill | null;
  readonly missing: readonly { readonly fact: Fact; readonly code: string; readonly reason: string }[];
}

const cut = (text: string): string => cutText(text, MAX_CHARACTERS);
const NOT_WEIR = nonRetryable("not-weir", "the server is not Weir");
const NOT_REPORTED = nonRetryable("server-unsupported", "the brokers do not report it");
const DENIED = nonRetryable("cluster-authorization-failed", "the user lacks DESCRIBE on the cluster, or is a tenant's member");
const LATE = nonRetryable("timeout", "the cluster did not respond in time");
const TOO_SHORT = nonRetryable("too-short", "the run was too short to tell, and needs at least 30 s");

function showSide(side: SideReport): string {
  if (side.kind === "device") return "device";
  return cut(side.kind === "bucket" ? showPlace(side.place) : `broker ${side.holder}`);
}

export class ClusterWatch {
  readonly #client: KafkaClient;
  readonly #everyMs: number;
  readonly #brokers = new BoundedMap<number, BrokerFacts>(MAX_BROKERS);
  /** For each kind of information about the cluster, such as its brokers or its bill, the error of the last failed attempt to read it. */
  readonly #troubles = new Map<Fact, Trouble>();
  #about: Pick<ClusterFacts, "server" | "clusterId" | "features"> = { server: "unknown", clusterId: null, features: {} };
  #events: RunEvents | undefined;
  #meter: CostMeter | undefined;
  #loadStartMs = Number.POSITIVE_INFINITY;
  #round: Promise<void> = Promise.resolve();
  #openRounds = 0;
  #hasLoadEnded = false;
  #timer: TimerHandle | undefined;

  /** `durationMs` is the planned length of the load, which decides how often the cluster is polled. Only tests pass their own `client`. */
  constructor(options: KafkaClientOptions, durationMs: number, client?: KafkaClient) {
    this.#client = client ?? new KafkaClient({ ...options, requestTimeoutMs: REQUEST_MS, connectTimeoutMs: REQUEST_MS });
    this.#everyMs = durationMs <= 600_000 ? 5_000 : 10_000;
  }

  /**
   * Collects the information about the cluster for the first time, and starts to poll for it. The bench's load begins when this resolves.
   */
  async begin(): Promise<void> {
    const { clock } = this.#client.options;
    this.#events = new RunEvents(clock.wallMs());
    await withDeadline(clock, ROUND_MS, this.#startRound());
    this.#loadStartMs = clock.monotonicMs();
    this.#scheduleRound();
  }

  /** Marks the end of the load, which ends the measurement of costs. The cluster's events are still collected afterwards. */
  async endLoad(): Promise<void> {
    await withDeadline(this.#client.options.clock, ROUND_MS, this.#startRound());
    this.#hasLoadEnded = true;
  }

  /**
   * Polls the cluster one last time, and returns all that was collected about it. `startedAtMs` is the wall time at which the load began.
   * The times of events are given relative to it.
   */
  async end(startedAtMs: number): Promise<ClusterFacts> {
    this.#timer?.cancel();
    const last = this.#startRound().then(() => this.#client.close());
    await withDeadline(this.#client.options.clock, ROUND_MS, last, () => this.#noteSilence(LATE));
    const meter = this.#meter;
    const bill = meter !== undefined && meter.measuredMs >= LEAST_MEASURED_MS ? meter.getBill() : null;
    const troubles = new Map(this.#troubles);
    const brokers = [...this.#brokers.values()].sort((left, right) => left.id - right.id);
    if (brokers.length > 0) troubles.delete("brokers");
    if (brokers.some(({ versions }) => versions.length > 0)) troubles.delete("versions");
    if (bill !== null) troubles.delete("bill");
    else if (!troubles.has("bill")) troubles.set("bill", TOO_SHORT);
    const missing = [...troubles].map(([fact, { code, message }]) => ({ fact, code, reason: cut(hideSecrets(message)) }));
    return { ...this.#about, brokers, events: this.#events?.list(startedAtMs) ?? [], eventCount: this.#events?.count ?? 0, bill, missing };
  }

  /** Stops polling the cluster. Call it instead of `end` if the run ends without a result. */
  close(): void {
    this.#timer?.cancel();
    this.#client.close();
  }

  #scheduleRound(): void {
    this.#timer = this.#client.options.clock.schedule(this.#everyMs, () => {
      this.#scheduleRound();
      if (this.#openRounds === 0) void this.#startRound();
    });
  }

  /** Polls the cluster once for all its information. If a poll is still running, the new one starts after it. */
  #startRound(): Promise<void> {
    this.#openRounds++;
    this.#round = this.#round.then(async () => {
      await this.#readAll();
      this.#openRounds--;
    });
    return this.#round;
  }

  async #readAll(): Promise<void> {
    // The request is retried once, because the first attempt can use the connection to a broker that has just failed.
    const nodeIds = await this.#readMetadata()
      .catch((error: unknown) => (keepTrouble(error).retryable ? this.#readMetadata() : Promise.reject(error)))
      .catch(keepTrouble);
    if (nodeIds instanceof Trouble) return this.#noteSilence(nodeIds);
    await this.#read("versions", async () => this.#takeBrokers(await this.#ask(BROKERS_CALL, null)));
    await this.#read("events", async () => {
      const { events } = await this.#ask(EVENTS_CALL, { limit: MAX_EVENTS });
      this.#events?.add(events, this.#loadStartMs === Number.POSITIVE_INFINITY);
    });
    if (!this.#hasLoadEnded) await this.#read("bill", () => this.#readCosts(nodeIds));
  }

  async #read(fact: Fact, body: () => Promise<void>): Promise<void> {
    if (this.#isGivenUp(fact)) return;
    const trouble = await body().then(() => undefined, keepTrouble);
    if (trouble === undefined) this.#troubles.delete(fact);
    else if (trouble === NOT_WEIR || trouble.code === DENIED.code) this.#giveUp(trouble === NOT_WEIR ? NOT_WEIR : DENIED);
    else this.#troubles.set(fact, trouble);
  }

  /**
   * Stops requesting the broker versions, events and costs, because the server is not Weir or the user lacks the permission. A broker would
   * otherwise log every denied request.
   */
  #giveUp(trouble: Trouble): void {
    this.#about = { ...this.#about, server: trouble === NOT_WEIR ? "other" : "weir" };
    for (const fact of ["versions", "events", "bill"] as const) this.#troubles.set(fact, trouble);
  }

  #isGivenUp(fact: Fact): boolean {
    return this.#troubles.get(fact) === NOT_WEIR || this.#troubles.get(fact) === DENIED;
  }

  #noteSilence(trouble: Trouble): void {
    for (const fact of ["brokers", "versions", "events", "bill"] as const) if (!this.#isGivenUp(fact)) this.#troubles.set(fact, trouble);
  }

  async #ask<Question, Answer>(call: OwnCall<Question, Answer>, question: Question, nodeId?: number): Promise<Answer> {
    const connection = await (nodeId === undefined ? this.#client.any() : this.#client.broker(nodeId));
    const isOffered = connection.versions.apiKeys.some(({ apiKey }) => apiKey === describeClusterApi.key);
    const answer = isOffered ? await askBroker(connection, call, question, "the cluster cannot be described") : undefined;
    if (answer === undefined) throw this.#about.server === "weir" ? NOT_REPORTED : NOT_WEIR;
    this.#about = { ...this.#about, server: "weir" };
    return answer;
  }

  async #readMetadata(): Promise<number[]> {
    const { brokers, clusterId } = await this.#client.metadata([]);
    const levels = (await this.#client.any()).versions.finalizedFeatures.slice(0, MAX_FEATURES);
    const features = Object.fromEntries(levels.map(({ name, maxVersionLevel }) => [cut(name), maxVersionLevel]));
    this.#about = { ...this.#about, clusterId: clusterId && cut(clusterId), features };
    const listed = brokers.slice(0, MAX_BROKERS);
    for (const known of [...this.#brokers.values()]) this.#brokers.set(known.id, { ...known, isGone: true });
    for (const { nodeId: id, rack } of listed) {
      const first = { id, zone: rack && cut(rack), versions: [], wal: null, walReplicas: [], survives: null, caveat: null };
      this.#brokers.set(id, { ...(this.#brokers.get(id) ?? first), isGone: false });
    }
    return listed.map(({ nodeId }) => nodeId);
  }

  #takeBrokers(reports: readonly BrokerReportFields[]): void {
    for (const { id, version, commit, wal, sides = [], survives = null, caveat = null } of reports) {
      const known = this.#brokers.get(id);
      if (known === undefined) continue;
      const build = version ? [cut(commit ? `${version} (${commit})` : version)] : [];
      const protection = { walReplicas: sides.map(showSide), survives, caveat: caveat && cut(caveat) };
      const ofWal = known.wal !== null || !wal ? {} : { wal: cut(showPlace(wal)), ...protection };
      this.#brokers.set(id, { ...known, ...ofWal, versions: [...new Set([...known.versions, ...build])].slice(-MAX_VERSIONS) });
    }
  }

  async #readCosts(nodeIds: readonly number[]): Promise<void> {
    const { clock } = this.#client.options;
    const askedMs = clock.monotonicMs();
    // Costs are read only after the warm-up. The factor 0.9 allows for a timer that fires a little early.
    if (askedMs - this.#loadStartMs < 0.9 * WARM_UP_MS) return;
    this.#meter ??= new CostMeter(askedMs);
    const meter = this.#meter;
    const readOne = async (nodeId: number): Promise<Trouble | undefined> => {
      const report = await withDeadline(clock, REQUEST_MS, this.#ask(COSTS_CALL, null, nodeId), () => LATE).catch(keepTrouble);
      meter.add(nodeId, report instanceof Trouble ? undefined : report, { askedMs, receivedMs: clock.monotonicMs() });
      return report instanceof Trouble ? report : undefined;
    };
    const troubles = await Promise.all(nodeIds.map(readOne));
    if (!troubles.includes(undefined)) throw troubles[0] ?? LATE;
  }
}

/**
 * Finds out that clients cannot reach this broker, whatever the cause. Silence alone proves nothing, because clients may have stopped.
 *
 * 1. Clients are missing: those of a move (`trials.ts`), or all of them while their topics are busy elsewhere (`other-owners.ts`).
 * 2. The broker takes the mark `unproven`, and gives those partitions to other brokers.
 * 3. If the clients go on there, it takes the mark `unreachable` for a time that doubles. If they stay silent, the mark ends.
 *
 * Each failed move is a doubt of its own, so clients that have stopped do not hide others that wait. One doubt is enough to convict.
 *
 * A producer that waits for one broker soon stops sending to all. So a broker that clients have reached lately is not blamed while
 * another one is in trouble.
 *
 * A slow producer without keys stays with one partition for minutes, and turns to the next by chance. So producers that go on convict a
 * broker only with records that they have held back, unless a move has brought no request at all.
 */
import { longestPauseMs } from "../../base/backoff.ts";
import type { Clock } from "../../base/clock.ts";
import { formatHostAndPort } from "../../base/ip-address.ts";
import type { BrokerMetadata } from "../../controller/broker-metadata.ts";
import { hasMark, type Mark } from "../../metadata/balance/marks.ts";
import { isRunning } from "../../metadata/broker-status.ts";
import type { Ownership } from "../../partition/ownership.ts";
import { type StreamId, streamKey } from "../../storage/types.ts";
import type { Counter, Logger, Metrics } from "../../telemetry/telemetry.ts";
import { Holdings } from "../balance/holdings.ts";
import { SURVEY_EVERY_MS } from "../load/load-report.ts";
import type { WorkMeter } from "../load/work-meter.ts";
import { findExpected, findResumed, type OtherOwnersOptions } from "./other-owners.ts";
import type { Shedding } from "./shedding.ts";
import { type FailedTrials, findSteadyClients, getPatience, Trials, weigh } from "./trials.ts";

export interface ReachabilityOptions extends OtherOwnersOptions {
  readonly metadata: Pick<BrokerMetadata, "image" | "brokerEpoch" | "mark" | "unmark">;
  readonly meter: Pick<WorkMeter, "onTold" | "onSampled" | "getActivity" | "silentSamples">;
  readonly ownership: Pick<Ownership, "termOf" | "list" | "onChange">;
  readonly shedding: Pick<Shedding, "isPossible" | "shed">;
  /** Requests of clients for records, also those that had none. */
  readonly countRequests: () => number;
  /** Clients that came now might not be served. */
  readonly isHindered: () => boolean;
  /** `auto.leader.rebalance.enable` */
  readonly isBalanced: boolean;
  readonly clock: Pick<Clock, "monotonicMs" | "wallMs">;
  readonly logger: Logger;
  readonly metrics: Metrics;
}

interface Doubt extends FailedTrials {
  /** By the monotonic clock. */
  endMs: number;
  /** Not given away yet. One that comes back stays. */
  partitions: readonly StreamId[];
  readonly wasIdle: boolean;
  readonly wasReached: boolean;
  hasOtherCause: boolean;
  /** Its producers may have been busy with other partitions, and none has shown yet that it has waited. */
  mayBeChance: boolean;
}

const OUTCOMES = ["proven", "quiet", "unclear", "unreachable"] as const;
/** librdkafka gives a connection 30 s before it looks for another leader. */
const RESUME_WITHIN_MS = 35_000;
/** A consumer may have read the last records of a partition when it came. */
const IDLE_SAMPLES = 3;
const DESERTED_SAMPLES = 15;
const REACHED_WITHIN_MS = 60_000;
/** The clients of a lost machine wait for up to 90 s before they look for another leader. */
const AFTER_ARRIVAL_MS = 90_000;
/** Each new attempt stalls the clients of one step of the balancer. */
const HOLD = { firstPauseMs: 300_000, maxPauseMs: 7_200_000 };
/** Keys may send all records to the partitions of other brokers. */
const AFTER_QUIET = { firstPauseMs: 1_800_000, maxPauseMs: 86_400_000 };
const MARK_WITHIN_MS = 5_000;
const WHY = "clients do not come to their broker";
const REMEDY =
  "From a client's machine, try these addresses and their certificates. Check advertised.listeners, firewalls, DNS and load balancers. Then restart this broker, or run `weir cluster undrain`.";

export class Reachability {
  readonly #options: ReachabilityOptions;
  readonly #trials = new Trials();
  readonly #outcomes: ReadonlyMap<(typeof OUTCOMES)[number], Counter>;
  readonly #doubts = new Set<Doubt>();
  /** Both in a row. */
  #unreachableCount = 0;
  #quietCount = 0;
  #requestCount = 0;
  #requestedMs = Number.NEGATIVE_INFINITY;
  /** The samples since the last request, or since the last comparison with other brokers. */
  #desertedSamples = 0;
  #compareFromMs = 0;
  /** The partitions that had steady clients until this broker fell silent. */
  #abandoned: readonly StreamId[] = [];

  constructor(options: ReachabilityOptions) {
    const { metadata, meter, ownership, metrics } = options;
    this.#options = options;
    const help =
      "Checks whether clients follow partitions to this broker. `quiet`: they had not waited for it. `unclear`: another broker was in trouble too.";
    this.#outcomes = new Map(OUTCOMES.map((outcome) => [outcome, metrics.counter("weir_move_trials_total", help, { outcome })]));
    meter.onTold((arrived) => this.#trials.begin(arrived.filter((id) => !this.#isInternal(id))));
    meter.onSampled(() => this.#noteSample());
    ownership.onChange(({ gained }) => {
      // A partition of term 0 is new.
      if (gained.some((id) => metadata.image.getPartition(id.topicId, id.partition)?.term !== 0)) this.#postpone(AFTER_ARRIVAL_MS);
    });
  }

  /** The clients of its last move should have come by now. */
  get isAwaitingClients(): boolean {
    return this.#trials.isLate;
  }

  /** For /readyz. A broker that some clients do reach stays ready. */
  describe(): { readonly problems: readonly string[]; readonly warnings: readonly string[] } {
    if (this.#has("unreachable")) {
      const text = `clients do not reach this broker at ${this.#describeAddresses()}; they went on when it gave their partitions back`;
      return this.#isIdle ? { problems: [text], warnings: [] } : { problems: [], warnings: [`some ${text}`] };
    }
    const isMissing = this.#doubts.size > 0 || this.#trials.findFailed() !== undefined;
    return { problems: [], warnings: isMissing ? ["clients have not followed partitions to this broker; they may have stopped"] : [] };
  }

  /** Call it every second. Rejects with a Trouble. The next step tries again. */
  async step(): Promise<void> {
    const { metadata } = this.#options;
    if (this.#doubts.size > 0) return this.#pursueAll();
    if (this.#has("unproven")) await metadata.unmark(this.#own, "unproven", MARK_WITHIN_MS);
    else if (this.#has("unreachable")) await this.#stayEmpty();
    else if (this.#options.shedding.isPossible) await this.#beginIfMissing();
  }

  get #own(): { readonly nodeId: number; readonly brokerEpoch: number } {
    return { nodeId: this.#options.nodeId, brokerEpoch: this.#options.metadata.brokerEpoch };
  }

  get #isIdle(): boolean {
    return this.#options.meter.silentSamples >= IDLE_SAMPLES;
  }

  #has(mark: Mark): boolean {
    return hasMark(this.#options.metadata.image, this.#own, mark);
  }

  #isInternal({ topicId }: StreamId): boolean {
    return this.#options.metadata.image.getTopicById(topicId)?.isInternal === true;
  }

  #postpone(forMs: number): void {
    this.#compareFromMs = Math.max(this.#compareFromMs, this.#options.clock.monotonicMs() + forMs);
  }

  #noteSample(): void {
    const { meter, ownership, countRequests, isHindered } = this.#options;
    const counts = !isHindered();
    const getActivity = (id: StreamId) => (ownership.termOf(id.topicId, id.partition) === undefined ? undefined : meter.getActivity(id));
    const provenCount = this.#trials.advance(getActivity, counts);
    this.#outcomes.get("proven")?.add(provenCount);
    if (provenCount > 0 && !this.#trials.isLate && this.#doubts.size === 0) this.#unreachableCount = 0;
    const before = this.#requestCount;
    this.#requestCount = countRequests();
    if (this.#requestCount !== before) this.#requestedMs = this.#options.clock.monotonicMs();
    this.#desertedSamples = counts && this.#requestCount === before && meter.silentSamples > 0 ? this.#desertedSamples + 1 : 0;
    if (meter.silentSamples === 0) this.#abandoned = [];
    else if (meter.silentSamples === DESERTED_SAMPLES) this.#abandoned = this.#listAbandoned();
  }

  #listAbandoned(): readonly StreamId[] {
    const { meter, ownership } = this.#options;
    const beforeSilence = Array.from(ownership.list(), ({ topicId, partition }) => {
      const { writes, reads } = meter.getActivity({ topicId, partition });
      return { topicId, partition, writes: writes >>> meter.silentSamples, reads: reads >>> meter.silentSamples };
    });
    const steady = new Set(findSteadyClients(beforeSilence).flatMap(({ partitions }) => partitions.map(streamKey)));
    return beforeSilence.filter((id) => steady.has(streamKey(id)));
  }

  async #beginIfMissing(): Promise<void> {
    const ofMoves = this.#trials.findFailed();
    const failed = ofMoves ?? (await this.#findDeserted());
    if (failed === undefined || (await this.#options.metadata.mark(this.#own, "unproven", MARK_WITHIN_MS)) !== undefined) return;
    await this.#pursue(this.#addDoubt(failed, ofMoves !== undefined));
  }

  #addDoubt(failed: FailedTrials, isOfMoves: boolean): Doubt {
    const { logger, clock } = this.#options;
    this.#trials.close(failed);
    const wasIdle = this.#isIdle;
    // Clients may need a coordinator that is here before they can go on.
    const partitions = wasIdle ? [...failed.partitions, ...this.#listMovable()] : failed.partitions;
    const message =
      "steady clients have not come to this broker; it gives their partitions to other brokers, to see whether they go on there";
    logger.warn("broker.misses-clients", message, { topics: this.#nameTopics(failed), addresses: this.#describeAddresses() });
    const wasReached = clock.monotonicMs() - this.#requestedMs < REACHED_WITHIN_MS;
    const mayBeChance = (wasReached || !isOfMoves) && failed.missing.some(({ direction }) => direction === "writes");
    const doubt = { ...failed, partitions, wasIdle, wasReached, mayBeChance, hasOtherCause: false, endMs: this.#findEndMs(failed) };
    this.#doubts.add(doubt);
    return doubt;
  }

  /**
   * No move leads to new topics, to a takeover or to a listener that breaks later. That evidence is weaker, so a pinned partition counts
   * only if it has lost steady clients. Even then, a movable one that has lost them too is tried instead.
   */
  async #findDeserted(): Promise<FailedTrials | undefined> {
    const { isBalanced, ownership, clock } = this.#options;
    if (!isBalanced || this.#desertedSamples < DESERTED_SAMPLES || clock.monotonicMs() < this.#compareFromMs) return undefined;
    this.#desertedSamples = 0;
    if (ownership.list().next().done === true) return undefined;
    const abandoned = this.#abandoned.filter((id) => ownership.termOf(id.topicId, id.partition) !== undefined);
    const movable = this.#listMovable();
    const abandonedKeys = new Set(abandoned.map(streamKey));
    const isMovableAbandoned = movable.some((id) => abandonedKeys.has(streamKey(id)) && !this.#isInternal(id));
    for (const candidates of isMovableAbandoned ? [movable, abandoned] : [abandoned, movable]) {
      const ordinary = candidates.filter((id) => !this.#isInternal(id));
      const missing = await findExpected(this.#options, ordinary);
      if (missing.length > 0 && this.#isIdle) return { missing, partitions: missing.flatMap(({ partitions }) => partitions) };
    }
    return undefined;
  }

  async #pursueAll(): Promise<void> {
    const failed = this.#trials.findFailed();
    if (failed !== undefined && this.#has("unproven") && this.#options.shedding.isPossible) this.#addDoubt(failed, true);
    for (const doubt of this.#doubts) await this.#pursue(doubt);
  }

  async #pursue(doubt: Doubt): Promise<void> {
    const { metadata, shedding, clock, logger } = this.#options;
    if (!this.#has("unproven") || clock.monotonicMs() >= doubt.endMs) return this.#acquit(doubt);
    doubt.hasOtherCause ||= this.#isOtherInTrouble();
    const moved = new Set((await shedding.shed(doubt.partitions, WHY)).map(streamKey));
    doubt.partitions = doubt.partitions.filter((id) => !moved.has(streamKey(id)));
    if (moved.size > 0) doubt.endMs = this.#findEndMs(doubt);
    const resumed = await findResumed(this.#options, doubt.missing);
    doubt.mayBeChance &&= !resumed.hasWaited;
    if (2 * weigh(resumed.clients) < weigh(doubt.missing)) return;
    if (doubt.wasReached && (doubt.hasOtherCause || this.#isOtherInTrouble())) return this.#endUnclear(doubt);
    if (doubt.mayBeChance) return;
    const holdMs = longestPauseMs(HOLD, this.#unreachableCount + 1);
    await Promise.all([
      metadata.mark(this.#own, "unreachable", MARK_WITHIN_MS, clock.wallMs() + holdMs),
      metadata.unmark(this.#own, "unproven", MARK_WITHIN_MS),
    ]);
    this.#doubts.clear();
    this.#unreachableCount++;
    this.#quietCount = 0;
    this.#outcomes.get("unreachable")?.add(1);
    const message = `clients cannot reach this broker: they went on as soon as other brokers had their partitions; it is tried again in ${holdMs / 60_000} minutes`;
    logger.error("broker.unreachable", message, { addresses: this.#describeAddresses(), topics: this.#nameTopics(doubt), remedy: REMEDY });
  }

  #acquit(doubt: Doubt): void {
    this.#doubts.delete(doubt);
    // An operator has ended the doubt, or the mark `unreachable` was written after its deadline.
    if (!this.#has("unproven")) return;
    // A doubt that began while clients came says nothing about a later silence.
    if (doubt.wasIdle) this.#postpone(longestPauseMs(AFTER_QUIET, ++this.#quietCount));
    this.#outcomes.get("quiet")?.add(1);
    this.#options.logger.info("broker.clients-quiet", "the missing clients have not waited for this broker, so it is not at fault");
  }

  #endUnclear(doubt: Doubt): void {
    this.#doubts.delete(doubt);
    this.#outcomes.get("unclear")?.add(1);
    this.#options.logger.info("broker.clients-returned", "the missing clients go on; they may have waited for another broker");
  }

  #isOtherInTrouble(): boolean {
    const { metadata, nodeId } = this.#options;
    const { image } = metadata;
    return image.brokers().some((other) => {
      const isStuck = image.getSuspicion(other.nodeId) !== undefined || !isRunning(other) || hasMark(image, other, "unwritable");
      return other.nodeId !== nodeId && (hasMark(image, other, "unproven") || (isStuck && image.hasPartitionsOf(other.walId)));
    });
  }

  /** It receives partitions while no other broker can, and from controllers of earlier releases. It keeps those whose clients do come. */
  async #stayEmpty(): Promise<void> {
    const { ownership, shedding } = this.#options;
    const useless = [...ownership.list()].filter((id) => this.#isIdle || this.#isInternal(id));
    await shedding.shed([...useless, ...(this.#trials.findFailed()?.partitions ?? [])], WHY);
  }

  #findEndMs({ missing }: FailedTrials): number {
    const patience = missing.reduce((longest, clients) => Math.max(longest, getPatience(clients)), 0);
    return this.#options.clock.monotonicMs() + RESUME_WITHIN_MS + patience * SURVEY_EVERY_MS;
  }

  /** Neither pinned nor assigned to this broker. */
  #listMovable(): readonly StreamId[] {
    const { metadata, clock, nodeId } = this.#options;
    const holdings = new Holdings(metadata.image, clock.wallMs());
    return [holdings.listMovable(nodeId, false), holdings.listMovable(nodeId, true), ...holdings.listStrayed(nodeId).values()].flat();
  }

  #nameTopics({ missing }: FailedTrials): string {
    const topicIds = [...new Set(missing.map(({ partitions }) => partitions[0]!.topicId))].slice(0, 5);
    return topicIds.map((topicId) => this.#options.metadata.image.getTopicById(topicId)?.name).join(",");
  }

  #describeAddresses(): string {
    const { metadata, nodeId } = this.#options;
    const listeners = metadata.image.getBroker(nodeId)?.listeners ?? [];
    return listeners.map(({ name, host, port }) => `${name}://${formatHostAndPort(host, port)}`).join(",");
  }
}

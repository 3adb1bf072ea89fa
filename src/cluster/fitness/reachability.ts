/**
 * Detects that clients cannot reach this broker, and then moves its partitions back to other brokers. A listener that receives client
 * requests is reachable. A silent listener is not necessarily unreachable, so the proof takes three steps:
 *
 * 1. Busy partitions have moved here, and the listener of their clients stays silent. Or all listeners are silent, while the same topics
 * are busy at other brokers. This broker then hands those partitions over, and accepts no others. It is not cordoned yet.
 * 2. If a producer then sends the new leader records that it had held back, it was waiting for this broker. This broker is then cordoned as
 * `unreachable`, until `../moves/arrival.ts` ends the cordon.
 * 3. Otherwise this broker accepts partitions again, after a backoff that doubles each time.
 */
import { longestPauseMs } from "../../base/backoff.ts";
import type { Clock } from "../../base/clock.ts";
import type { BrokerMetadata } from "../../controller/broker-metadata.ts";
import { getOwnRegistration, hasMark } from "../../metadata/balance/marks.ts";
import { isRunning } from "../../metadata/broker-status.ts";
import type { Ownership } from "../../partition/ownership.ts";
import type { StreamId } from "../../storage/types.ts";
import type { Logger, Metrics } from "../../telemetry/telemetry.ts";
import { Holdings } from "../balance/holdings.ts";
import { findLongestPause } from "../load/activity.ts";
import type { PartitionWork } from "../load/load-report.ts";
import type { WorkMeter } from "../load/work-meter.ts";
import { type Arrival, describeAddresses } from "../moves/arrival.ts";
import { areOthersIdle, findBusyElsewhere, findResumed, type OtherOwnersOptions } from "./other-owners.ts";
import type { Shedding } from "./shedding.ts";

export interface ReachabilityOptions extends OtherOwnersOptions {
  readonly metadata: Pick<BrokerMetadata, "image" | "brokerEpoch">;
  readonly arrival: Pick<Arrival, "markUnreachable" | "awaitsReadiness">;
  readonly meter: Pick<WorkMeter, "onTold" | "onSampled" | "getActivity" | "silentSamples">;
  readonly ownership: Pick<Ownership, "leaderEpochOf" | "list" | "onChange">;
  readonly shedding: Pick<Shedding, "isPossible" | "shed">;
  /** Lists the listeners that clients have used since `sinceMs`, or by default within the last few seconds. */
  readonly listReached: (sinceMs?: number) => readonly string[];
  /** Returns true if clients that connected now might not be served. */
  readonly isHindered: () => boolean;
  /** The setting `auto.leader.rebalance.enable`. */
  readonly isBalanced: boolean;
  readonly clock: Pick<Clock, "monotonicMs" | "wallMs">;
  readonly logger: Logger;
  readonly metrics: Metrics;
}

/** Partitions whose clients have not connected to this broker. */
interface Missed {
  readonly partitions: readonly StreamId[];
  /**
   * The listeners that the clients of these partitions use, and on which no client has reached this broker. An empty list stands for any
   * listener.
   */
  listeners: readonly string[];
}

/**
 * Partitions that have moved to this broker, and whose clients are expected to follow. The wait is counted in samples of the work meter, so
 * a pause of this process does not count.
 */
interface Awaited extends Missed {
  readonly arrivedMs: number;
  /**
   * True if clients used these listeners shortly before the partitions arrived. If they are silent now, a listener has broken or the load
   * has ended.
   */
  readonly wasReached: boolean;
  /** The longest pause between requests that the clients of these partitions made before the move, in samples of the work meter. */
  readonly pause: number;
  samples: number;
}

interface Returned extends Missed {
  /** The time until which this broker polls the partitions' new leaders, to see whether clients resume there. */
  watchedUntilMs: number;
  /** The time until which this broker wants no partitions. */
  readonly untilMs: number;
  hasOtherCause: boolean;
}

const WAIT = { leastSamples: 5, pauses: 4 };
const DESERTED_SAMPLES = 10;
/** The time within which clients must resume at the next leader. librdkafka gives a connection 30 s before it looks for another leader. */
const RESUME_WITHIN_MS = 35_000;
/**
 * For this long after partitions have moved here, this broker does not compare its client activity with that of other brokers. The clients
 * of a lost machine wait for up to 90 s before they look for another leader.
 */
const AFTER_ARRIVAL_MS = 90_000;
/**
 * The backoff before an unreachable broker is tried again. Each attempt stalls the clients of one step of the balancer, so the pauses are
 * 10 s, 40 s, 160 s and so on.
 */
const HOLD = { firstPauseMs: 10_000, maxPauseMs: 1_800_000 };
const WITHOUT_PROOF = { firstPauseMs: RESUME_WITHIN_MS, maxPauseMs: HOLD.maxPauseMs };
/**
 * The backoff before this broker again compares its client activity with that of other brokers. It may be idle for a harmless reason,
 * because record keys may send all records to the partitions of other brokers.
 */
const AFTER_DESERTED = { firstPauseMs: 1_800_000, maxPauseMs: 86_400_000 };
const RETURNED =
  "no client has connected to this broker; it has moved busy partitions back to other brokers, and accepts none for now. Their clients may have stopped";
const WHY = "clients do not connect to their leader";
const REMEDY = "From a client's machine, try these addresses and their certificates. Check advertised.listeners, firewalls and DNS.";

export class Reachability {
  readonly #options: ReachabilityOptions;
  readonly #count: (outcome: "proven" | "quiet" | "unclear" | "unreachable") => void;
  #awaited: Awaited[] = [];
  #returned: Returned | undefined;
  /**
   * The attempt counts for the three backoffs: how often this broker has handed partitions back, was cordoned as unreachable, and had no
   * clients while others were busy. They are reset whenever clients follow partitions to this broker.
   */
  #counts = { returns: 0, verdicts: 0, desertions: 0 };
  #desertedSamples = 0;
  #compareFromMs = 0;

  constructor(options: ReachabilityOptions) {
    const { metadata, meter, ownership, clock, metrics } = options;
    this.#options = options;
    const help =
      "Checks whether clients follow partitions to this broker. `quiet`: none has shown that it waited for it. `unclear`: another broker was unhealthy too.";
    const outcomes = ["proven", "quiet", "unclear", "unreachable"];
    const counters = new Map(outcomes.map((outcome) => [outcome, metrics.counter("weir_move_trials_total", help, { outcome })]));
    this.#count = (outcome) => counters.get(outcome)?.add(1);
    const returnedHelp = "1 while this broker accepts no partitions, because it has returned some whose clients did not come.";
    metrics.observedGauge("weir_broker_misses_clients", returnedHelp, () => Number(this.#returned !== undefined));
    meter.onTold((arrived, listeners) => this.#await(arrived, listeners));
    meter.onSampled(() => this.#noteSample());
    ownership.onChange(({ gained }) => {
      // A partition with leader epoch 0 was just created and has not moved, so it has no clients that wait for a former leader.
      if (gained.some((id) => metadata.image.getPartition(id.topicId, id.partition)?.leaderEpoch !== 0))
        this.#compareFromMs = Math.max(this.#compareFromMs, clock.monotonicMs() + AFTER_ARRIVAL_MS);
    });
  }

  /** The reason why the balancer should move no partitions to this broker for now, or undefined if there is none. */
  get doubt(): string | undefined {
    const isLate = this.#returned !== undefined || this.#awaited.some(({ samples, pause }) => samples >= pause + 2);
    return isLate ? "the clients of the partitions that it has just received have not connected yet" : undefined;
  }

  /** Returns the problems and warnings for /readyz. A broker that some clients do reach stays ready. */
  describe(): { readonly problems: readonly string[]; readonly warnings: readonly string[] } {
    if (!this.#isMarked) return { problems: [], warnings: this.#returned === undefined ? [] : [RETURNED] };
    const text = `clients do not reach this broker at ${describeAddresses(this.#options)}; they resumed when their partitions moved back to other brokers`;
    if (this.#isReached([])) return { problems: [], warnings: [`some ${text}`] };
    return this.#options.arrival.awaitsReadiness ? { problems: [], warnings: [text] } : { problems: [text], warnings: [] };
  }

  /**
   * Checks whether clients reach this broker, and moves partitions away if not. Call it every second. Rejects with a Trouble, and the next
   * call tries again.
   */
  async step(): Promise<void> {
    const { shedding, ownership } = this.#options;
    // A cordoned broker still receives partitions while no other broker can, and from controllers of earlier releases.
    if (this.#isMarked)
      await shedding.shed(
        [...ownership.list()].filter((id) => !this.#isReached([]) || this.#isInternal(id)),
        WHY,
      );
    if (this.#returned !== undefined) await this.#watch(this.#returned);
    if (!shedding.isPossible) return;
    const missed = (await this.#findOverdue()) ?? (await this.#findDeserted());
    if (missed !== undefined) await this.#return(missed);
  }

  get #isMarked(): boolean {
    return hasMark(this.#options.metadata.image, getOwnRegistration(this.#options), "unreachable");
  }

  #isInternal({ topicId }: StreamId): boolean {
    return this.#options.metadata.image.getTopicById(topicId)?.isInternal === true;
  }

  #isReached(listeners: Missed["listeners"], sinceMs?: number): boolean {
    const reached = this.#options.listReached(sinceMs);
    return listeners.length === 0 ? reached.length > 0 : listeners.every((name) => reached.includes(name));
  }

  #await(arrived: readonly PartitionWork[], listeners: readonly string[]): void {
    const busy = arrived.filter((work) => !this.#isInternal(work) && (work.writes ?? 0) + (work.reads ?? 0) > 0);
    const pause = findLongestPause(busy.reduce((bits, { writes = 0, reads = 0 }) => bits | writes | reads, 0));
    if (pause === undefined) return;
    const arrivedMs = this.#options.clock.monotonicMs();
    this.#awaited.push({ partitions: busy, listeners, arrivedMs, wasReached: this.#isReached(listeners), pause, samples: 0 });
  }

  #noteSample(): void {
    const { meter, isHindered } = this.#options;
    const isUsed = (id: StreamId): boolean => ((meter.getActivity(id).writes | meter.getActivity(id).reads) & 1) !== 0;
    this.#awaited = this.#awaited.filter((awaited) => {
      awaited.samples += Number(!isHindered());
      const { listeners, arrivedMs, partitions } = awaited;
      awaited.listeners = listeners.filter((name) => !this.#isReached([name], arrivedMs));
      // Activity on a partition counts as proof too, because clients that come through a relay (a zone proxy) use no listener of this
      // broker.
      if (!this.#isReached(listeners, arrivedMs) && !partitions.some(isUsed)) return true;
      this.#count("proven");
      this.#counts = { returns: 0, verdicts: 0, desertions: 0 };
      return false;
    });
    this.#desertedSamples = isHindered() || this.#isReached([]) || meter.silentSamples === 0 ? 0 : this.#desertedSamples + 1;
  }

  async #findOverdue(): Promise<Missed | undefined> {
    const overdue = this.#awaited.find(({ samples, pause }) => samples >= Math.max(WAIT.leastSamples, WAIT.pauses * (pause + 1)));
    if (overdue?.wasReached !== true) return overdue;
    const hasLoadEnded = await areOthersIdle(this.#options);
    // The partitions' clients may have connected while the other brokers were being asked.
    if (!this.#awaited.includes(overdue)) return undefined;
    if (!hasLoadEnded) return overdue;
    this.#awaited = this.#awaited.filter((other) => other !== overdue);
    this.#count("quiet");
    return undefined;
  }

  /**
   * Finds partitions that get no clients here although their topics are busy at other brokers. This covers the cases without a planned
   * move: new topics, a failover, or a listener that breaks later. A pinned partition counts only if it has had clients.
   */
  async #findDeserted(): Promise<Missed | undefined> {
    const { metadata, meter, ownership, isBalanced, clock, nodeId } = this.#options;
    if (!isBalanced || this.#desertedSamples < DESERTED_SAMPLES || clock.monotonicMs() < this.#compareFromMs) return undefined;
    this.#desertedSamples = 0;
    const holdings = new Holdings(metadata.image, clock.wallMs());
    const abandoned = [...ownership.list()].filter((id) => meter.getActivity(id).writes + meter.getActivity(id).reads > 0);
    const own = [abandoned, holdings.listMovable(nodeId, false), ...holdings.listStrayed(nodeId).values()].flat();
    const partitions = await findBusyElsewhere(
      this.#options,
      own.filter((id) => !this.#isInternal(id)),
    );
    if (partitions.length === 0 || this.#isReached([])) return undefined;
    this.#compareFromMs = clock.monotonicMs() + longestPauseMs(AFTER_DESERTED, ++this.#counts.desertions);
    return { partitions, listeners: [] };
  }

  async #return(missed: Missed): Promise<void> {
    const { shedding, clock, logger } = this.#options;
    const hasOtherCause = this.#isOtherInTrouble();
    const moved = await shedding.shed(missed.partitions, WHY);
    this.#awaited = this.#awaited.filter((other) => other !== missed);
    if (moved.length === 0) return;
    logger.info("broker.misses-clients", RETURNED, { topics: this.#nameTopics(moved), addresses: describeAddresses(this.#options) });
    const watchedUntilMs = clock.monotonicMs() + RESUME_WITHIN_MS;
    const untilMs = clock.monotonicMs() + longestPauseMs(WITHOUT_PROOF, ++this.#counts.returns);
    const partitions = [...moved, ...(this.#returned?.partitions ?? [])];
    this.#returned = { listeners: missed.listeners, partitions, watchedUntilMs, untilMs, hasOtherCause };
  }

  async #watch(returned: Returned): Promise<void> {
    const { arrival, ownership, shedding, clock, logger } = this.#options;
    if (clock.monotonicMs() >= returned.untilMs || this.#isReached(returned.listeners)) {
      this.#returned = undefined;
      this.#count(returned.hasOtherCause ? "unclear" : "quiet");
      return logger.info("broker.clients-quiet", "no client has failed to reach this broker, so it accepts partitions again");
    }
    if (clock.monotonicMs() >= returned.watchedUntilMs) return;
    const resumed = await findResumed(this.#options, returned.partitions);
    if (resumed.length === 0 || this.#isReached(returned.listeners)) return;
    // Move the coordinators' partitions away too, because consumer groups may be waiting for a coordinator here. Unlike producers,
    // consumers give no proof that they have waited.
    if (!this.#isReached([]))
      await shedding.shed(
        [...ownership.list()].filter((id) => this.#isInternal(id)),
        WHY,
      );
    returned.hasOtherCause ||= this.#isOtherInTrouble();
    if (!resumed.some(({ hasWaited }) => hasWaited)) return;
    returned.watchedUntilMs = 0;
    if (returned.hasOtherCause)
      return logger.info("broker.clients-returned", "clients that went silent after a partition move have resumed");
    const holdMs = longestPauseMs(HOLD, 2 * ++this.#counts.verdicts - 1);
    await arrival.markUnreachable(holdMs);
    this.#returned = undefined;
    this.#count("unreachable");
    const message = `clients cannot reach this broker: producers held their records until other brokers had the partitions; it is tried again in ${holdMs / 1_000} s, or later when its address works`;
    logger.error("broker.unreachable", message, {
      addresses: describeAddresses(this.#options),
      topics: this.#nameTopics(resumed),
      remedy: REMEDY,
    });
  }

  /** Returns whether another leader is failing. A producer that waits for one broker soon stops sending to all. */
  #isOtherInTrouble(): boolean {
    const { metadata, nodeId } = this.#options;
    const { image } = metadata;
    return image.brokers().some((other) => {
      const isStuck = image.getSuspicion(other.nodeId) !== undefined || !isRunning(other) || hasMark(image, other, "unwritable");
      return other.nodeId !== nodeId && isStuck && image.hasPartitionsOf(other.walId);
    });
  }

  #nameTopics(partitions: readonly StreamId[]): string {
    const topicIds = [...new Set(partitions.map(({ topicId }) => topicId))].slice(0, 5);
    return topicIds.map((topicId) => this.#options.metadata.image.getTopicById(topicId)?.name).join(",");
  }
}

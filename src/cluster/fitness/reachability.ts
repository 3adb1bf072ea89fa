/**
 * Detects that clients cannot reach this broker, and then moves its partitions back to other brokers. A listener that receives client
 * requests is reachable. But a listener without requests may just be idle, so the proof takes three steps:
 *
 * 1. This broker becomes suspect in one of two ways. Either busy partitions have moved here, and their clients' listener gets no requests.
 * Or none of its listeners gets requests, while its topics are busy at other brokers. It then hands the affected partitions over, and
 * accepts no others. It is not cordoned yet.
 * 2. If a producer then sends held-back records to the new leader, the producer must have been waiting for this broker. This broker is then
 * cordoned as `unreachable`, until `../moves/arrival.ts` ends the cordon.
 * 3. Otherwise this broker accepts partitions again, after a backoff that doubles each time.
 */
import { longestPauseMs } from "../../base/backoff.ts";
import type { Clock } from "../../base/clock.ts";
import type { BrokerMetadata } from "../../controller/broker-metadata.ts";
import { getOwnRegistration, hasMark } from "../../metadata/balance/marks.ts";
import { isRunning } from "../../metadata/broker-status.ts";
import type { Ownership } from "../../partition/ownership.ts";
import { type StreamId, streamKey } from "../../storage/types.ts";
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
  /**
   * Returns true while this broker's object store requests are stalled, or its storage is not serving. The absence of clients then does not
   * count as a sign that the broker is unreachable.
   */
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
  /** The listeners on which this broker expects the partitions' clients, but has seen none. An empty list means any listener. */
  listeners: readonly string[];
}

/**
 * Partitions that have just moved to this broker, and whose clients should connect here soon. `samples` is the time waited so far, counted
 * in load samples (`WorkMeter`) so that a pause of this process does not count.
 */
interface Awaited extends Missed {
  readonly arrivedMs: number;
  /**
   * True if clients were using this broker's `listeners` shortly before the partitions moved here. If those listeners get no requests now,
   * either a listener has broken or the clients have stopped.
   */
  readonly wasReached: boolean;
  /** The longest gap in the client traffic of these partitions before they moved here, as a number of load samples (`WorkMeter`). */
  readonly pause: number;
  samples: number;
  /** True if another broker was in trouble during these samples. Clients may then have paused at all brokers. */
  wasDisturbed: boolean;
}

interface Returned extends Missed {
  /** The time until which this broker polls the partitions' new leaders, to see whether clients resume there. */
  watchedUntilMs: number;
  /** The time until which this broker accepts no partitions, because it has handed back some whose clients did not connect. */
  readonly untilMs: number;
  hasOtherCause: boolean;
}

const WAIT = { leastSamples: 5, pauses: 4 };
const DESERTED_SAMPLES = 10;
/**
 * After this broker has handed back partitions whose clients did not connect, it watches for this long whether they resume at the new
 * leader. librdkafka tries a connection for 30 s before it looks for another leader.
 */
const RESUME_WITHIN_MS = 35_000;
/**
 * For this long after a partition has moved here, its lack of clients says nothing about this broker. The clients of a lost machine wait
 * for up to 90 s before they look for another leader. Each partition has its own time, so that new arrivals do not postpone the check of
 * the other partitions.
 */
const AFTER_ARRIVAL_MS = 90_000;
/**
 * The backoff before a broker that clients could not reach is given partitions again. Each failed attempt stalls the clients of those
 * partitions, so the pause grows fourfold each time: 10 s, 40 s, 160 s and so on. The caller achieves that by skipping every other
 * doubling.
 */
const HOLD = { firstPauseMs: 10_000, maxPauseMs: 1_800_000 };
const WITHOUT_PROOF = { firstPauseMs: RESUME_WITHIN_MS, maxPauseMs: HOLD.maxPauseMs };
/**
 * The backoff before a broker without clients checks again whether its topics are busy on other brokers, which would suggest that it is
 * unreachable. The broker may be idle for a harmless reason. For example, the record keys may map only to partitions of other brokers.
 */
const AFTER_DESERTED = { firstPauseMs: 1_800_000, maxPauseMs: 86_400_000 };
const RETURNED =
  "no client has connected to this broker; it has moved busy partitions back to other brokers, and accepts none for now. Their clients may have stopped";
const WHY = "clients do not connect to their leader";
const REMEDY =
  "From a client's machine, try these addresses and their certificates. Check advertised.listeners, zone.relay.ports, firewalls and DNS.";

export class Reachability {
  readonly #options: ReachabilityOptions;
  readonly #count: (outcome: "proven" | "quiet" | "unclear" | "unreachable") => void;
  #awaited: Awaited[] = [];
  #returned: Returned | undefined;
  /**
   * The attempt counts for this file's three backoffs. They are reset whenever clients follow moved partitions to this broker.
   * - `returns`: how often this broker has handed back partitions whose clients did not connect.
   * - `verdicts`: how often it was cordoned as unreachable.
   * - `desertions`: how often it had no clients while its topics were busy on other brokers.
   */
  #counts = { returns: 0, verdicts: 0, desertions: 0 };
  /** The partitions whose clients may still wait for the former leader, and the end of that wait. The earliest end comes first. */
  readonly #arrivals = new Map<string, number>();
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
    ownership.onChange(({ gained, lost }) => {
      for (const id of [...lost, ...gained]) this.#arrivals.delete(streamKey(id));
      // A partition with leader epoch 0 is new, and had no former leader.
      const moved = gained.filter((id) => metadata.image.getPartition(id.topicId, id.partition)?.leaderEpoch !== 0);
      for (const id of moved) this.#arrivals.set(streamKey(id), clock.monotonicMs() + AFTER_ARRIVAL_MS);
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
    // Partitions can be assigned to this broker even while it is cordoned as unreachable. That happens if no other broker can take them.
    // Hand them over to other brokers.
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
    this.#awaited.push({
      partitions: busy,
      listeners,
      arrivedMs,
      wasReached: this.#isReached(listeners),
      pause,
      samples: 0,
      wasDisturbed: false,
    });
  }

  #noteSample(): void {
    const { meter, isHindered, clock } = this.#options;
    for (const [key, untilMs] of this.#arrivals) {
      if (untilMs > clock.monotonicMs()) break;
      this.#arrivals.delete(key);
    }
    const isUsed = (id: StreamId): boolean => ((meter.getActivity(id).writes | meter.getActivity(id).reads) & 1) !== 0;
    this.#awaited = this.#awaited.filter((awaited) => {
      awaited.samples += Number(!isHindered());
      const { listeners, arrivedMs, partitions } = awaited;
      awaited.listeners = listeners.filter((name) => !this.#isReached([name], arrivedMs));
      // Reads or writes on a partition that has moved here also prove that clients reach this broker. They may use another listener than
      // at the former leader.
      if (!this.#isReached(listeners, arrivedMs) && !partitions.some(isUsed)) return true;
      this.#endTrial(awaited, "proven");
      this.#counts = { returns: 0, verdicts: 0, desertions: 0 };
      return false;
    });
    this.#desertedSamples = isHindered() || this.#isReached([]) || meter.silentSamples === 0 ? 0 : this.#desertedSamples + 1;
  }

  async #findOverdue(): Promise<Missed | undefined> {
    for (const awaited of this.#awaited) awaited.wasDisturbed ||= this.#isOtherInTrouble();
    const overdue = this.#awaited.find(({ samples, pause }) => samples >= Math.max(WAIT.leastSamples, WAIT.pauses * (pause + 1)));
    if (overdue?.wasReached !== true) return overdue;
    const hasLoadEnded = await areOthersIdle(this.#options);
    // The partitions' clients may have connected while the other brokers were being asked.
    if (!this.#awaited.includes(overdue)) return undefined;
    if (!hasLoadEnded) return overdue;
    if (overdue.wasDisturbed) {
      Object.assign(overdue, { samples: 0, wasDisturbed: false });
      return undefined;
    }
    this.#awaited = this.#awaited.filter((other) => other !== overdue);
    this.#endTrial(overdue, "quiet");
    return undefined;
  }

  /**
   * A broker that runs has handed these partitions over, and has redirected their regular clients by now. So no client waits for the
   * former leader any more.
   */
  #endTrial({ partitions }: Awaited, outcome: "proven" | "quiet"): void {
    for (const id of partitions) this.#arrivals.delete(streamKey(id));
    this.#count(outcome);
  }

  /**
   * Finds this broker's partitions that get no clients although their topics are busy on other brokers. This detects an unreachable broker
   * even if no busy partition was moved to it. That happens with new topics, after a failover, or if a listener breaks later. A partition
   * that the balancer must not move (a pinned one) counts only if it has had clients.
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
      own.filter((id) => !this.#isInternal(id) && !this.#arrivals.has(streamKey(id))),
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
    // If no client reaches this broker, also hand over the partitions of internal topics, because consumer groups may be waiting for their
    // coordinator here. Do not wait for proof that they are. Only producers reveal that they were blocked.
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

  /**
   * Returns whether another broker with partitions is suspected of having failed, is not running, or cannot write. Delayed records then do
   * not prove that this broker is unreachable, because a producer that waits for one broker soon stops sending to all.
   */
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

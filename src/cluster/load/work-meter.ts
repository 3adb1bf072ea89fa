/**
 * Keeps moving averages of the load ("work") of this broker's partitions. When a partition moves, its averages are sent to the new leader.
 * Otherwise a broker would still look busy after partitions have left, and the balancer would move the same load away twice.
 */
import type { Clock } from "../../base/clock.ts";
import { Trouble } from "../../base/trouble.ts";
import { type Steps, sortInSteps, visitInSteps } from "../../base/work/steps.ts";
import { INTERNAL_TOPICS } from "../../config/topics/topic-names.ts";
import type { BrokerMetadata } from "../../controller/broker-metadata.ts";
import { listServing } from "../../metadata/broker-status.ts";
import type { Ownership, OwnershipChange } from "../../partition/ownership.ts";
import type { PartitionLog } from "../../partition/partition-log.ts";
import { FIXED_BYTES, Use } from "../../partition/traffic.ts";
import type { PeerNetwork } from "../../peer/peer-network.ts";
import type { StreamId } from "../../storage/types.ts";
import { addSample, NO_ACTIVITY } from "./activity.ts";
import {
  type Activity,
  AVERAGES,
  type Averages,
  IDLE_WORK,
  NO_WORK,
  type PartitionWork,
  TARGET_USE,
  type WorkTotals,
} from "./load-report.ts";

export interface WorkMeterOptions {
  readonly metadata: Pick<BrokerMetadata, "image" | "reach">;
  readonly ownership: Pick<Ownership, "onChange" | "leaderEpochOf">;
  readonly partitions: { takeBusy(): Iterable<Pick<PartitionLog, "topicId" | "partition" | "traffic">> };
  readonly peers: Pick<PeerNetwork, "handle" | "request">;
  /** The listeners that clients have used within the last seconds. */
  readonly listReached: () => readonly string[];
  readonly nodeId: number;
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly onBug: (error: unknown) => void;
}

const SHORT_MS = 10_000;
const LONG_MS = 60_000;
/**
 * If a partition moves here without load figures from its former leader, its load is guessed. In the moving average, the guess weighs as
 * much as a measurement of this duration.
 */
const GUESS_MS = 2_000;
/** A partition is no longer tracked once its short-term and long-term average load are both below this value. */
const NEGLIGIBLE_WORK = 100;
/** The maximum number of partitions whose load a broker reports to the balancer. The balancer treats all other partitions as idle. */
const MAX_LISTED = 5_000;
/**
 * The number of partitions that are processed between two chances to yield to the event loop. The first few steps run at once, so a broker
 * with up to 400 busy partitions is sampled without yielding.
 */
const ENTRIES_IN_STEP = 100;
/**
 * When a partition moves, its load and its client activity are sent to the new leader, which uses them to check that the clients can reach
 * it. These are the number of attempts and the timeout of each. Together the attempts last longer than a half-open connection between the
 * brokers can.
 */
const TELL = { attempts: 15, withinMs: 2_000 };

type Measured = Omit<PartitionWork, "topicId" | "partition">;

interface Entry extends PartitionWork {
  short: number;
  long: number;
  writes: number;
  reads: number;
  hasWaited?: boolean;
  /** Flags that say whether clients have written to or read from the partition since the last sample. */
  uses: number;
  /** The length of time that the load averages are based on. */
  knownMs: number;
  /** The load since the last sample, in bytes. */
  counted: number;
}

export class WorkMeter {
  readonly #options: WorkMeterOptions;
  /** The load averages by topic id, then by partition. Idle partitions have no entry. */
  readonly #entries = new Map<string, Map<number, Entry>>();
  /** The values of `#entries` as a flat set, because each sample visits all of them. */
  readonly #all = new Set<Entry>();
  /**
   * When a partition gets its first traffic, that traffic is averaged with the idle time since this moment. If other brokers were serving
   * when this broker started, it is that start time. So a restarted broker's busy partitions do not look idle compared with theirs.
   * Otherwise it is -Infinity.
   */
  readonly #idleSinceMs: number;
  #sampledMs: number;
  readonly #relayed = { short: 0, counted: 0 };
  /**
   * When a partition moves, its load averages are sent to its new leader. These callbacks retry the requests that failed. They run when the
   * load is next sampled.
   */
  readonly #retries: (() => void)[] = [];
  #silentSamples = 0;
  #recordWorkBytes = 0;
  #onTold: ((partitions: readonly PartitionWork[], listeners: readonly string[]) => void) | undefined;
  #onSampled: (() => void) | undefined;

  constructor(options: WorkMeterOptions) {
    const { metadata, ownership, peers, clock } = options;
    this.#options = options;
    this.#sampledMs = clock.monotonicMs();
    const hasOthers = listServing(metadata.image).some(({ nodeId }) => nodeId !== options.nodeId);
    this.#idleSinceMs = hasOthers ? this.#sampledMs : Number.NEGATIVE_INFINITY;
    ownership.onChange((change) => this.#follow(change));
    peers.handle(AVERAGES, async (_from, { slot, partitions, listeners }) => {
      await metadata.reach(slot);
      // Skip the partitions whose averages already cover the full period (LONG_MS). This request arrives twice if its response was lost.
      const own = partitions.filter(
        (told) => ownership.leaderEpochOf(told.topicId, told.partition) !== undefined && (this.#find(told)?.knownMs ?? 0) < LONG_MS,
      );
      for (const told of own) this.#put(told, told, LONG_MS);
      this.#onTold?.(own, listeners);
    });
  }

  /** The number of load samples since a client last wrote or read records of a non-internal topic on this broker. */
  get silentSamples(): number {
    return this.#silentSamples;
  }

  /**
   * The total load in bytes since the broker started, as of the last sample. It counts non-internal topics, and the traffic that this
   * broker relays to other zones.
   */
  get recordWorkBytes(): number {
    return this.#recordWorkBytes;
  }

  /**
   * Sets the listener that is called when the former leader of partitions that have moved here sends their measured load. It also receives
   * the names of the Kafka listeners that the former leader's clients use.
   */
  onTold(listener: (partitions: readonly PartitionWork[], listeners: readonly string[]) => void): void {
    this.#onTold = listener;
  }

  onSampled(listener: () => void): void {
    this.#onSampled = listener;
  }

  getActivity(id: StreamId): Activity {
    return this.#find(id) ?? NO_ACTIVITY;
  }

  /**
   * Counts the record bytes and requests that this broker has forwarded to a leader in another zone. Autoscalers see this load, but the
   * balancer does not. It changes whenever leaders move, so each move of the balancer could cause another.
   */
  countRelayed(bytes: number, requests: number): void {
    this.#relayed.counted += bytes + requests * FIXED_BYTES;
  }

  /** Adds the traffic since the last call to the averages. */
  *sample(): Steps<void> {
    const nowMs = this.#options.clock.monotonicMs();
    const elapsedMs = nowMs - this.#sampledMs;
    if (elapsedMs <= 0) return;
    const idleMs = Math.min(LONG_MS, this.#sampledMs - this.#idleSinceMs);
    this.#sampledMs = nowMs;
    this.#takeTraffic(idleMs);
    const [shortWeight, longWeight] = [-Math.expm1(-elapsedMs / SHORT_MS), -Math.expm1(-elapsedMs / LONG_MS)];
    this.#relayed.short += ((this.#relayed.counted * 1000) / elapsedMs - this.#relayed.short) * shortWeight;
    this.#recordWorkBytes += this.#relayed.counted;
    this.#relayed.counted = 0;
    let count = 0;
    // The loop runs over a copy. So a partition that is added while the loop yields is not measured until the next call.
    for (const entry of [...this.#all]) {
      if (++count % ENTRIES_IN_STEP === 0) yield;
      const work = (entry.counted * 1000) / elapsedMs;
      entry.writes = addSample(entry.writes, (entry.uses & Use.WRITE) !== 0);
      entry.reads = addSample(entry.reads, (entry.uses & Use.READ) !== 0);
      entry.counted = 0;
      entry.uses = 0;
      entry.knownMs += elapsedMs;
      const earlyWeight = entry.knownMs < LONG_MS ? elapsedMs / entry.knownMs : 0;
      entry.short += (work - entry.short) * Math.max(shortWeight, earlyWeight);
      entry.long += (work - entry.long) * Math.max(longWeight, earlyWeight);
      if (entry.knownMs >= LONG_MS && Math.max(entry.short, entry.long) < NEGLIGIBLE_WORK && this.#all.has(entry)) this.#remove(entry);
    }
    this.#onSampled?.();
    for (const retry of this.#retries.splice(0)) retry();
  }

  #takeTraffic(idleMs: number): void {
    const { partitions, metadata } = this.#options;
    this.#silentSamples++;
    for (const log of partitions.takeBusy()) {
      const counted = log.traffic.take();
      if (counted === 0) continue;
      const entry = this.#find(log) ?? this.#put(log, NO_WORK, idleMs);
      entry.counted = counted;
      entry.uses = log.traffic.takeUses();
      entry.hasWaited = log.traffic.hasWaited;
      if (metadata.image.getTopicById(log.topicId)?.isInternal !== false) continue;
      this.#recordWorkBytes += counted;
      if (entry.uses !== 0) this.#silentSamples = 0;
    }
  }

  /** Returns the partition's load in bytes a second, averaged over 10 s, plus the base load of every partition (`IDLE_WORK`). */
  getWork(id: StreamId): number {
    return Math.round((this.#find(id)?.short ?? 0) + IDLE_WORK);
  }

  *sumTotals(capacity: number): Steps<WorkTotals> {
    const idle = this.#countOrdinary() * IDLE_WORK;
    const [work, hottest] = [{ short: idle, long: idle }, { ...NO_WORK }];
    let divisibleWork = idle;
    let count = 0;
    for (const { short, long } of [...this.#all]) {
      if (++count % ENTRIES_IN_STEP === 0) yield;
      work.short += short;
      work.long += long;
      hottest.short = Math.max(hottest.short, short);
      hottest.long = Math.max(hottest.long, long);
      divisibleWork += Math.min(short, TARGET_USE * capacity - IDLE_WORK);
    }
    return {
      work: round(work),
      hottest: round(hottest),
      divisibleWork: Math.round(divisibleWork),
      relayedWork: Math.round(this.#relayed.short),
    };
  }

  /**
   * Lists the busiest partitions. The sort yields to the event loop, so the loads can change meanwhile, and the order may be slightly
   * wrong.
   */
  *listBusiest(): Steps<readonly PartitionWork[]> {
    const sorted = yield* sortInSteps([...this.#all], (left, right) => right.short + right.long - left.short - left.long);
    const listed: PartitionWork[] = [];
    yield* visitInSteps(sorted.slice(0, MAX_LISTED), (entry) => listed.push(describe(entry, entry)));
    return listed;
  }

  #countOrdinary(): number {
    const { metadata, nodeId } = this.#options;
    const { image } = metadata;
    const walId = image.getBroker(nodeId)?.walId ?? "";
    let count = image.countPartitionsOf(walId);
    for (const name of INTERNAL_TOPICS) {
      const { partitions = [] } = image.getTopicOrHidden(image.getTopic(name)?.topicId ?? "") ?? {};
      count -= partitions.filter(({ ownerWalId }) => ownerWalId === walId).length;
    }
    return count;
  }

  #follow({ gained, lost }: OwnershipChange): void {
    const { image } = this.#options.metadata;
    for (const [ownerId, ids] of Map.groupBy(lost, (id) => image.getPartition(id.topicId, id.partition)?.ownerNodeId ?? -1)) {
      const partitions = ids.map((id) => describe(id, this.#find(id) ?? NO_WORK));
      if (ownerId >= 0) this.#tell(ownerId, image.slot, partitions, TELL.attempts);
    }
    for (const id of lost) this.#remove(id);
    // Guess the load of partitions that have moved here, because after a failover no broker sends their averages. A partition with
    // leader epoch 0 was just created, and has no load yet.
    const arrived = gained.filter((id) => image.getPartition(id.topicId, id.partition)?.leaderEpoch !== 0);
    for (const [topicId, ids] of Map.groupBy(arrived, (id) => id.topicId)) {
      const guess = this.#findMean(topicId, ids.length);
      for (const id of ids) this.#put(id, guess, GUESS_MS);
    }
  }

  #tell(ownerId: number, slot: number, partitions: readonly PartitionWork[], attempts: number): void {
    const { peers, listReached, onBug } = this.#options;
    peers.request(ownerId, AVERAGES, { slot, partitions, listeners: listReached() }, TELL.withinMs).catch((error: unknown) => {
      if (!(error instanceof Trouble)) onBug(error);
      else if (attempts > 1) this.#retries.push(() => this.#tell(ownerId, slot, partitions, attempts - 1));
    });
  }

  /**
   * Returns the mean load of the topic's partitions on this broker, leaving out the `arrivedCount` partitions that have just moved here.
   */
  #findMean(topicId: string, arrivedCount: number): Averages {
    const { metadata, nodeId } = this.#options;
    const entries = [...(this.#entries.get(topicId)?.values() ?? [])];
    if (entries.length === 0) return NO_WORK;
    const { partitionCount = 0 } = metadata.image.getTopicById(topicId) ?? {};
    let count = -arrivedCount;
    for (let index = 0; index < partitionCount; index++)
      if (metadata.image.getPartitionState(topicId, index)?.ownerNodeId === nodeId) count++;
    const meanOf = (key: keyof Averages): number => entries.reduce((sum, entry) => sum + entry[key], 0) / Math.max(count, entries.length);
    return { short: meanOf("short"), long: meanOf("long") };
  }

  #find({ topicId, partition }: StreamId): Entry | undefined {
    return this.#entries.get(topicId)?.get(partition);
  }

  #put({ topicId, partition }: StreamId, { short, long, writes = 0, reads = 0 }: Measured, knownMs: number): Entry {
    const entry = { topicId, partition, short, long, writes, reads, knownMs, counted: 0, uses: 0 };
    this.#remove(entry);
    this.#all.add(entry);
    this.#entries.set(topicId, (this.#entries.get(topicId) ?? new Map<number, Entry>()).set(partition, entry));
    return entry;
  }

  #remove({ topicId, partition }: StreamId): void {
    const ofTopic = this.#entries.get(topicId);
    const entry = ofTopic?.get(partition);
    if (entry !== undefined) this.#all.delete(entry);
    ofTopic?.delete(partition);
    if (ofTopic?.size === 0) this.#entries.delete(topicId);
  }
}

function round({ short, long }: Averages): Averages {
  return { short: Math.round(short), long: Math.round(long) };
}

function describe({ topicId, partition }: StreamId, measured: Measured): PartitionWork {
  const { writes = 0, reads = 0, hasWaited } = measured;
  return { topicId, partition, ...round(measured), ...(writes + reads > 0 ? { writes, reads } : {}), ...(hasWaited ? { hasWaited } : {}) };
}

/**
 * Measures the consumer lag of this coordinator's groups. It measures all groups every 10 s, and single groups on request. It gets each
 * partition's start and end offsets from the leader. It then looks up the group's first unread record, unless that is already known.
 *
 * Invariant: the committed offsets are read after the start and end offsets. Otherwise a group could read and commit records between the
 * two steps, and those records would count as lost if they were then deleted.
 */

import { collectInSlices, forEachInSlices, sortInSlices } from "../../base/collections/in-slices.ts";
import { type PeriodicOptions, PeriodicTasks } from "../../base/periodic.ts";
import { TimeSlices } from "../../base/time-slices.ts";
import { withDeadline } from "../../base/waits/deadline.ts";
import type { Config } from "../../config/config.ts";
import { NO_START } from "../../coordinator/share-state-port.ts";
import type { TopicView } from "../../metadata/cluster-metadata.ts";
import type { TopicRulesCache } from "../../partition/topic-rules.ts";
import type { GroupFindingFields } from "../../protocol/lag/lag-report.ts";
import { ZERO_UUID } from "../../protocol/reader.ts";
import type { AnyGroup } from "../any-group.ts";
import type { CoordinatorShard } from "../coordinator-shard.ts";
import { LAG_SERIES_MAX } from "../group-metrics.ts";
import { rankGroup } from "../group-rank.ts";
import { StateCalls, type StateCallsOptions } from "../share/state-calls.ts";
import { type ConsumerRoundOptions, checkConsumers } from "./consumer-round.ts";
import { FetchProbes, type FetchProbesOptions } from "./fetch-probes.ts";
import { pickWatched } from "./lag-order.ts";
import { type Bounds, LAG_WORK, PartitionProbes, type PartitionProbesOptions, type Place, type Search } from "./partition-probes.ts";
import { Position } from "./position.ts";
import type { DepartureSource } from "./progress.ts";
import { byUrgency, type TopicLag, WatchedGroup } from "./watched-group.ts";
import { WatchedPartition } from "./watched-partition.ts";

/** The shortest interval between two sampling rounds. */
export const SAMPLE_MS = 10_000;
/**
 * The pause between two lag measurements is this long for each committed offset that the coordinator stores, but at least 10 s. So it grows
 * beyond 2,000 offsets, which keeps the fraction of CPU time spent on measuring constant.
 */
const PAUSE_MS_PER_OFFSET = 5;
/** The longest pause between two lag measurements, however many committed offsets there are. */
const LONGEST_PAUSE_MS = 50_000;
/** The deadline for reading the state of all share groups in one round. */
const SHARE_STATE_MS = 3_000;
/**
 * A lag measurement passes its results to the listeners whenever it has collected this many, one for each group and topic. So no listener
 * has to process the lags of all groups in one event-loop iteration.
 */
const LAGS_PER_CALL = 200;
/**
 * The share of the broker's memory that may be used to track the lag of groups without members. The lag of groups that do not fit is
 * measured only on request.
 */
const IDLE_MEMORY_SHARE = 1 / 48;

export type LagShard = Pick<CoordinatorShard, "isServing" | "groups" | "getGroup" | "offsets" | "pending" | "loaded">;

export interface LagSamplerOptions
  extends PeriodicOptions,
    PartitionProbesOptions,
    FetchProbesOptions,
    Pick<StateCallsOptions, "shareState" | "shareOwners"> {
  readonly config: Pick<Config, "memoryBytes">;
  readonly topicRules: Pick<TopicRulesCache, "get">;
  readonly listShards: () => Iterable<LagShard>;
  readonly history: ConsumerRoundOptions["history"] & DepartureSource;
}

/**
 * Receives the lags of this coordinator's groups after each periodic measurement, in several calls if they are many. `atMs` is the
 * wall-clock time of the measurement.
 */
export type LagListener = (lags: readonly TopicLag[], atMs: number) => void;

interface StoredOffset {
  readonly offset: bigint | number;
  readonly topicId: string;
  readonly commitTimestampMs?: number;
  readonly finishedCount?: number;
}

/** The offsets by topic name and partition. */
type Offsets = ReadonlyMap<string, ReadonlyMap<number, StoredOffset>>;

interface Subject {
  readonly shard: LagShard;
  readonly group: AnyGroup;
  readonly watched: WatchedGroup;
}

interface Planned {
  readonly position: Position;
  readonly search: Search;
  readonly compactedEnd: number;
}

export class LagSampler {
  /**
   * Called when the sampler stops measuring the lag of a group without members, because its memory is full. This callback is assigned only
   * once.
   */
  onSkipped: ((groupId: string) => void) | undefined;
  /** The number of (group, topic) pairs that the last lag measurement skipped, because the sampler's memory was full. */
  skippedCount = 0;
  readonly #options: LagSamplerOptions;
  readonly #tasks: PeriodicTasks;
  readonly #probes: PartitionProbes;
  readonly #consumerRound: ConsumerRoundOptions;
  /** The partitions of __consumer_offsets that have been sampled at least once since they were loaded. */
  readonly #sampledShards = new WeakSet<LagShard>();
  readonly #listeners: LagListener[] = [];
  readonly #groups = new Map<string, WatchedGroup>();
  readonly #troubled = new Set<WatchedGroup>();
  /** The partitions by topic id and partition number. */
  readonly #partitions = new Map<string, (WatchedPartition | undefined)[]>();
  #lags: readonly TopicLag[] = [];
  #measurements = 0;

  constructor(options: LagSamplerOptions) {
    this.#options = options;
    this.#tasks = new PeriodicTasks(options);
    this.#probes = new PartitionProbes(options);
    this.#consumerRound = { ...options, partitionProbes: this.#probes, fetchProbes: new FetchProbes(options) };
  }

  start(): void {
    this.#tasks.every(
      () => this.#findPauseMs(),
      () => this.sample(),
    );
  }

  close(): void {
    this.#tasks.close();
    this.#lags = [];
  }

  onSample(listener: LagListener): void {
    this.#listeners.push(listener);
  }

  /**
   * The lag of each group in each topic, from the last periodic measurement. If there are more than the metrics can expose, they are
   * already sorted by priority (`byUrgency`), so that a scrape can pick the first ones cheaply.
   */
  get lags(): readonly TopicLag[] {
    return this.#lags;
  }

  /** Returns the start and end offsets that the partition's leader has last reported. */
  getPartition(topicId: string, partition: number): WatchedPartition | undefined {
    return this.#partitions.get(topicId)?.[partition];
  }

  /** Reads the current start and end offsets of partitions that have the same leader. A result is null if it is not known now. */
  readBounds(owner: number, places: readonly Place[]): Promise<(Bounds | null)[]> {
    return this.#probes.readBounds(places, new Array(places.length).fill({ owner }));
  }

  /** Returns the topics in which the group had lag and made no progress at its last measurement. */
  getStandingTopics(groupId: string): readonly string[] {
    return this.#groups.get(groupId)?.standingTopics ?? [];
  }

  listFindings(): GroupFindingFields[] {
    return [...this.#troubled].flatMap(({ groupId, findings }) => (this.#findSubject(groupId) === undefined ? [] : findings));
  }

  /**
   * Measures the lag of the given groups now, and skips those that this broker does not coordinate. With `isWatched`, the caller wants
   * exact times. The timestamp of the first unread record is then read from the log where possible, and not estimated.
   */
  async measure(groupIds: readonly string[], isWatched: boolean): Promise<readonly WatchedGroup[]> {
    const slices = new TimeSlices(this.#options.clock, LAG_WORK);
    const subjects = await collectInSlices(slices, groupIds, (groupId) => this.#findSubject(groupId));
    await this.#measure(subjects, isWatched, slices);
    await this.#judge(subjects, slices);
    return subjects.map(({ watched }) => watched);
  }

  /** Measures the lag of all groups once, checks them for problems, and passes the results to the listeners. */
  async sample(): Promise<void> {
    const { listShards, clock } = this.#options;
    const slices = new TimeSlices(clock, LAG_WORK);
    const loaded = [...listShards()].filter((shard) => shard.loaded !== undefined);
    const subjects = await this.#pickSubjects(slices);
    if (this.#groups.size === 0) return;
    const measurement = this.#measurements + 1;
    if (this.#groups.size > subjects.length) this.#forgetGroups(new Set(subjects.map(({ watched }) => watched)));
    await this.#measure(subjects, false, slices);
    for (const shard of loaded) this.#sampledShards.add(shard);
    await checkConsumers(this.#consumerRound, subjects, slices);
    await this.#judge(subjects, slices);
    await this.#forgetPartitions(measurement, slices);
    const atMs = clock.wallMs();
    const lags: TopicLag[] = [];
    let toldCount = 0;
    await forEachInSlices(slices, subjects, (subject, at) => {
      subject.watched.sumTopics(atMs, lags, rankGroup(subject));
      if (this.#tasks.isClosed || (lags.length - toldCount < LAGS_PER_CALL && at < subjects.length - 1)) return;
      for (const listener of this.#listeners) listener(lags.slice(toldCount), atMs);
      toldCount = lags.length;
    });
    const ordered = lags.length <= LAG_SERIES_MAX ? lags : await sortInSlices(slices, lags, byUrgency);
    if (!this.#tasks.isClosed) this.#lags = ordered;
  }

  async #pickSubjects(slices: TimeSlices): Promise<Subject[]> {
    const { listShards, config } = this.#options;
    const all: Omit<Subject, "watched">[] = [];
    for (const shard of [...listShards()]) {
      if (shard.isServing) for (const group of shard.groups()) all.push({ shard, group });
      if (slices.isOver) await slices.next();
    }
    const { picked, skipped } = await pickWatched(all, config.memoryBytes * IDLE_MEMORY_SHARE, slices);
    let skippedCount = 0;
    await forEachInSlices(slices, skipped, ({ shard, group }) => {
      skippedCount += group.kind === "share" ? group.index.initialized.size : shard.offsets.ofGroup(group.groupId).size;
      if (this.#groups.has(group.groupId)) this.onSkipped?.(group.groupId);
    });
    this.skippedCount = skippedCount;
    return collectInSlices(slices, picked, ({ shard, group }) => this.#toSubject(shard, group));
  }

  /**
   * Returns the pause until the next round. Rounds begin just after multiples of SAMPLE_MS on the wall clock, so that each time step of a
   * chart has a sample.
   */
  #findPauseMs(): number {
    let offsets = 0;
    for (const shard of this.#options.listShards()) offsets += shard.offsets.count;
    const rounds = Math.max(1, Math.ceil(Math.min(offsets * PAUSE_MS_PER_OFFSET, LONGEST_PAUSE_MS) / SAMPLE_MS));
    return rounds * SAMPLE_MS - (this.#options.clock.wallMs() % SAMPLE_MS) + 100;
  }

  #findSubject(groupId: string): Subject | undefined {
    for (const shard of this.#options.listShards()) {
      const group = shard.getGroup(groupId);
      if (group !== undefined && shard.isServing) return this.#toSubject(shard, group);
    }
    return undefined;
  }

  #toSubject(shard: LagShard, group: AnyGroup): Subject {
    return { shard, group, watched: this.#groups.getOrInsertComputed(group.groupId, (groupId) => new WatchedGroup(groupId)) };
  }

  #forgetGroups(kept: ReadonlySet<WatchedGroup>): void {
    for (const watched of this.#groups.values()) {
      if (kept.has(watched)) continue;
      this.#groups.delete(watched.groupId);
      this.#troubled.delete(watched);
    }
  }

  #forgetPartitions(measurement: number, slices: TimeSlices): Promise<void> {
    return forEachInSlices(slices, this.#partitions, ([topicId, partitions]) => {
      for (let number = 0; number < partitions.length; number++) {
        if ((partitions[number]?.askedIn ?? measurement) < measurement) partitions[number] = undefined;
      }
      if (partitions.every((partition) => partition === undefined)) this.#partitions.delete(topicId);
    });
  }

  async #measure(subjects: readonly Subject[], isWatched: boolean, slices: TimeSlices): Promise<void> {
    const { clock } = this.#options;
    const forEach = (visit: (subject: Subject) => void) =>
      forEachInSlices(slices, subjects, (subject) => this.#tasks.isClosed || visit(subject));
    const measurement = ++this.#measurements;
    const asked: WatchedPartition[] = [];
    // Topics are cached for this measurement, because looking one up in the cluster metadata is the most expensive step for a partition.
    const topics = new Map<string, TopicView>();
    await forEach((subject) => this.#collectPartitions(subject, measurement, topics, asked));
    const places = await collectInSlices(slices, asked, ({ place }) => place);
    const askedMs = clock.wallMs();
    const bounds = await this.#probes.readBounds(places, asked);
    const answeredMs = clock.wallMs();
    await forEachInSlices(slices, bounds, (each, at) => asked[at]!.note(each, measurement, askedMs, answeredMs));

    const shared = await this.#readShareOffsets(subjects);
    const planned: Planned[] = [];
    await forEach(({ shard, group, watched }) => {
      const offsets = group.kind === "share" ? shared.get(watched) : shard.offsets.ofGroup(group.groupId);
      if (offsets !== undefined) this.#update(shard, watched, offsets, topics, isWatched, planned);
    });
    const found = await this.#probes.findUnread(
      await collectInSlices(slices, planned, ({ search }) => search),
      await collectInSlices(slices, planned, ({ position }) => position.partition),
    );
    await forEachInSlices(slices, planned, ({ position, search, compactedEnd }, at) => {
      const unread = found[at];
      if (unread) position.noteFound(search, unread, compactedEnd);
    });
  }

  #judge(subjects: readonly Subject[], slices: TimeSlices): Promise<void> {
    const { clock, history } = this.#options;
    const [nowMs, wallMs] = [clock.monotonicMs(), clock.wallMs()];
    return forEachInSlices(slices, subjects, ({ group, watched }) => {
      if (this.#tasks.isClosed) return;
      watched.judge(group, history, nowMs, wallMs);
      if (watched.findings.length > 0 && this.#groups.get(group.groupId) === watched) this.#troubled.add(watched);
      else this.#troubled.delete(watched);
    });
  }

  #collectPartitions({ shard, group }: Subject, measurement: number, topics: Map<string, TopicView>, asked: WatchedPartition[]): void {
    const { image } = this.#options.metadata;
    const collect = (topic: TopicView | undefined, numbers: Iterable<number>): void => {
      if (topic === undefined) return;
      topics.set(topic.name, topic);
      for (const number of numbers) {
        const partition = this.#watch(topic, number);
        if (partition === undefined || partition.askedIn >= measurement) continue;
        partition.owner = image.getPartition(topic.topicId, number)?.ownerNodeId ?? -1;
        partition.askedIn = measurement;
        asked.push(partition);
      }
    };
    if (group.kind === "share")
      for (const [topicId, { partitions }] of group.index.initialized) collect(image.getTopicById(topicId), partitions);
    else
      for (const [name, partitions] of shard.offsets.ofGroup(group.groupId))
        collect(topics.get(name) ?? image.getTopic(name), partitions.keys());
  }

  #watch({ topicId, partitionCount }: TopicView, number: number): WatchedPartition | undefined {
    const known = this.#partitions.get(topicId)?.[number];
    if (known !== undefined || number < 0 || number >= partitionCount) return known;
    const partition = new WatchedPartition([topicId, number]);
    this.#partitions.getOrInsert(topicId, [])[number] = partition;
    return partition;
  }

  /** Reads the start offsets of the share groups. A group is left out if a part of its state cannot be read now. */
  async #readShareOffsets(subjects: readonly Subject[]): Promise<ReadonlyMap<WatchedGroup, Offsets>> {
    const found = new Map<WatchedGroup, Offsets>();
    const calls = new StateCalls({ ...this.#options, patienceMs: 0, isClosed: () => this.#tasks.isClosed });
    const read = async ({ group, watched }: Subject): Promise<void> => {
      if (group.kind !== "share") return;
      const wanted = [...group.index.initialized].flatMap(([topicId, { name, partitions }]) =>
        partitions.map((partition) => ({ topicId, name, partition })),
      );
      const offsets = new Map<string, Map<number, StoredOffset>>();
      for (const [at, summary] of (await calls.summarize(group.groupId, wanted)).entries()) {
        if (summary === "not-now") return;
        if (typeof summary === "string") continue;
        const { topicId, name, partition } = wanted[at]!;
        offsets.getOrInsert(name, new Map()).set(partition, { topicId, offset: summary.startOffset, finishedCount: summary.finishedCount });
        if (
          summary.startOffset === NO_START ||
          summary.startOffset + summary.finishedCount >= (this.getPartition(topicId, partition)?.end ?? 0)
        )
          continue;
        // The share group has unfinished records, so ask the partition's leader to measure their age. Without this request, a new or
        // restarted leader would not know of a share-partition that no member fetches.
        this.#options.shareOwners.watch({ groupId: group.groupId, topicId, partition }).catch(this.#options.onBug);
      }
      found.set(watched, offsets);
    };
    const shares = subjects.filter(({ group }) => group.kind === "share");
    if (shares.length > 0) await withDeadline(this.#options.clock, SHARE_STATE_MS, Promise.all(shares.map(read)));
    return found;
  }

  /**
   * Updates the group's position in each partition from its committed offsets. Offsets of a topic that was deleted or created again are
   * ignored. So are negative offsets, which clients read as "no offset".
   */
  #update(
    shard: LagShard,
    watched: WatchedGroup,
    offsets: Offsets,
    topics: ReadonlyMap<string, TopicView>,
    isWatched: boolean,
    planned: Planned[],
  ): void {
    const { metadata, topicRules, clock } = this.#options;
    const { image } = metadata;
    const nowMs = clock.monotonicMs();
    const mayBeLoaded = !this.#sampledShards.has(shard) && shard.loaded?.endOffset !== 0;
    for (const [name, { topicId }] of watched.topics)
      if (!offsets.has(name) || topics.get(name)?.topicId !== topicId) watched.topics.delete(name);
    for (const [name, stored] of offsets) {
      const topic = topics.get(name);
      if (topic === undefined) continue;
      const { topicId } = topic;
      const entry = watched.topics.get(name) ?? watched.topics.getOrInsert(name, { topicId, positions: [], hasBegun: mayBeLoaded });
      const positions: Position[] = [];
      let byPartition: ReadonlyMap<WatchedPartition, Position> | undefined;
      for (const [number, each] of stored) {
        const partition = this.#watch(topic, number);
        if (partition === undefined || each.offset < 0 || (each.topicId !== topicId && each.topicId !== ZERO_UUID)) continue;
        // The partitions usually come in the same order as in the last measurement. So first try the entry at the same index, and build a
        // map only if that fails.
        let position = entry.positions[positions.length];
        if (position?.partition !== partition) {
          byPartition ??= new Map(entry.positions.map((known) => [known.partition, known]));
          position = byPartition.get(partition);
        }
        // Skip the partition if its committed offset is below the log start offset, but an open transaction has a newer offset. Otherwise
        // records would be reported as lost. This happens with Kafka Streams, which deletes the records it has read as soon as its
        // transaction is decided. The commit marker may reach this coordinator only later.
        if (each.offset < partition.start && shard.pending.has(watched.groupId, { topic: name, partition: number })) {
          if (position !== undefined) positions.push(position);
          continue;
        }
        position ??= new Position(partition);
        positions.push(position);
        position.committedAtMs = each.commitTimestampMs;
        position.finishedCount = each.finishedCount ?? 0;
        const offset = Number(each.offset);
        position.update(offset, offset < partition.start && topicRules.get(topic).isDeleted, nowMs);
        const compactedEnd = isWatched ? (image.getPartition(topicId, number)?.compaction?.completeFromOffset ?? 0) : 0;
        const search = position.planSearch(isWatched, compactedEnd);
        if (search !== undefined) planned.push({ position, search, compactedEnd });
      }
      entry.positions = positions;
      if (positions.length === 0) watched.topics.delete(name);
    }
  }
}

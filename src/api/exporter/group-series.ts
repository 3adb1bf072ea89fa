/**
 * Collects kafka_exporter's series for the consumer groups that this broker coordinates. As in kafka_exporter, once a group has committed
 * an offset in a topic, all partitions of that topic that have a leader are shown.
 *
 * Invariant: committed offsets are read before the high watermarks. Otherwise a fast consumer would have a negative lag.
 */
import type { Clock } from "../../base/clock.ts";
import type { TimeSlices } from "../../base/time-slices.ts";
import { withDeadline } from "../../base/waits/deadline.ts";
import type { CoordinatorShard } from "../../group/coordinator-shard.ts";
import { listRunningFirst } from "../../group/group-rank.ts";
import type { LagSampler } from "../../group/lag/lag-sampler.ts";
import type { Place } from "../../group/lag/partition-probes.ts";
import type { ImageView, TopicView } from "../../metadata/cluster-metadata.ts";
import { ZERO_UUID } from "../../protocol/reader.ts";
import type { Replicas } from "../topics/replicas.ts";
import type { ExporterSeries } from "./exporter-series.ts";

export interface GroupSources {
  readonly clock: Pick<Clock, "schedule" | "wallMs">;
  readonly listShards: () => Iterable<Pick<CoordinatorShard, "isServing" | "state" | "groups" | "offsets">>;
  readonly sampler: Pick<LagSampler, "readBounds" | "getPartition">;
}

interface Scrape {
  readonly image: ImageView;
  readonly replicas: Replicas;
  readonly slices: TimeSlices | undefined;
}

/** The committed offsets of one consumer group in one topic, by partition. */
interface Commits {
  readonly consumergroup: string;
  readonly topic: TopicView;
  readonly offsets: ReadonlyMap<number, number>;
}

interface End {
  readonly place: Place;
  offset: number;
  /** True if the partition's leader reported `offset` during this scrape. Otherwise `offset` is the last known end offset. */
  isFresh: boolean;
}

const NO_OFFSET = -1;
/** The time to wait for a leader's end offsets. It is far below Prometheus's default scrape timeout of 10 s. */
const LEADER_DEADLINE_MS = 1_000;

export async function addGroups(series: ExporterSeries, sources: GroupSources, scrape: Scrape): Promise<void> {
  const { slices } = scrape;
  const commits = await collectGroups(series, sources, scrape);
  const ends = await readEnds(new Set(commits.map(({ topic }) => topic)), sources, scrape);
  for (const { consumergroup, topic, offsets } of commits) {
    const led = ends.get(topic.topicId) ?? [];
    if (!led.some(({ place }) => offsets.has(place[1]))) continue;
    let [offsetSum, lagSum] = [0, 0];
    for (const end of led) {
      const labels = { consumergroup, topic: topic.name, partition: String(end.place[1]) };
      const offset = offsets.get(end.place[1]);
      const lag = offset === undefined ? undefined : end.isFresh ? end.offset - offset : Math.max(0, end.offset - offset);
      series.add("kafka_consumergroup_current_offset", labels, offset ?? NO_OFFSET);
      series.add("kafka_consumergroup_lag", labels, lag ?? NO_OFFSET);
      offsetSum += offset ?? NO_OFFSET;
      lagSum += lag ?? 0;
      if (slices?.isOver === true) await slices.next();
    }
    series.add("kafka_consumergroup_current_offset_sum", { consumergroup, topic: topic.name }, offsetSum);
    series.add("kafka_consumergroup_lag_sum", { consumergroup, topic: topic.name }, lagSum);
  }
}

/**
 * Adds the series for each consumer group's member count, and returns the groups' committed offsets. A partition of `__consumer_offsets` (a
 * shard) that is still loading is skipped, because its offsets would be stale.
 */
async function collectGroups(series: ExporterSeries, { listShards, clock }: GroupSources, { image, slices }: Scrape): Promise<Commits[]> {
  const commits: Commits[] = [];
  const topics = new Map<string, TopicView | undefined>();
  const shards = [...listShards()].filter(({ isServing, state }) => isServing && state === "active");
  // Running groups are added first. If there are too many metric series, those that were added last are left out.
  for (const { shard, group } of [...listRunningFirst(shards, clock.wallMs())]) {
    const consumergroup = group.groupId;
    series.add("kafka_consumergroup_members", { consumergroup }, group.kind === "classic" ? group.roster.size : group.size);
    for (const [name, stored] of shard.offsets.ofGroup(consumergroup)) {
      const topic = topics.getOrInsertComputed(name, () => image.getTopic(name));
      if (topic === undefined) continue;
      const offsets = new Map<number, number>();
      for (const [partition, { topicId, offset }] of stored) {
        if (offset !== -1n && (topicId === topic.topicId || topicId === ZERO_UUID)) offsets.set(partition, Number(offset));
      }
      commits.push({ consumergroup, topic, offsets });
    }
    if (slices?.isOver === true) await slices.next();
  }
  return commits;
}

/**
 * Asks the leaders for the end offsets of all partitions of these topics, and returns them by topic id. Partitions without a leader are
 * left out. If a leader does not respond within a second, the last known offsets are used for its partitions only.
 */
async function readEnds(topics: Iterable<TopicView>, { clock, sampler }: GroupSources, { image, replicas, slices }: Scrape) {
  const byTopic = new Map<string, End[]>();
  const byLeader = new Map<number, End[]>();
  for (const topic of topics) {
    const { topicId } = topic;
    for (let partition = 0; partition < topic.partitionCount; partition++) {
      const { leaderId } = replicas.describe(topic, partition);
      if (leaderId < 0) continue;
      const offset = Math.max(
        image.getPartition(topicId, partition)!.committedEndOffset,
        sampler.getPartition(topicId, partition)?.end ?? 0,
      );
      const end: End = { place: [topicId, partition], offset, isFresh: false };
      byTopic.getOrInsert(topicId, []).push(end);
      byLeader.getOrInsert(leaderId, []).push(end);
      if (slices?.isOver === true) await slices.next();
    }
  }
  const read = async ([leaderId, ends]: [number, End[]]): Promise<void> => {
    const places: Place[] = [];
    for (const { place } of ends) {
      places.push(place);
      if (slices?.isOver === true) await slices.next();
    }
    const responses = await withDeadline(clock, LEADER_DEADLINE_MS, sampler.readBounds(leaderId, places));
    for (const [at, bounds] of responses?.entries() ?? []) {
      if (bounds === null) continue;
      ends[at]!.offset = bounds[2];
      ends[at]!.isFresh = true;
      if (slices?.isOver === true) await slices.next();
    }
  };
  await Promise.all(Array.from(byLeader, read));
  return byTopic;
}

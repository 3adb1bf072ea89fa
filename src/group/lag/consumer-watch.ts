/**
 * Checks about twice a minute what the members of one consumer group subscribe to, and at which offsets they fetch. It chooses the
 * partitions to ask the brokers about, and evaluates their answers. An instance exists while the group has members. It does no I/O, and all
 * times are monotonic.
 */
import type { ImageView } from "../../metadata/cluster-metadata.ts";
import type { GroupFindingFields } from "../../protocol/lag/lag-report.ts";
import type { AnyGroup } from "../any-group.ts";
import { ANY_HOST, type ConsumedPartition, cutClientId, type Fetcher } from "../fetcher-source.ts";
import { AssignmentChecks } from "./assignment-checks.ts";
import { Beginnings, type ProbedPartition } from "./beginnings.ts";
import { type Consumer, listConsumers, toClientFields } from "./consumers.ts";
import type { Bounds } from "./partition-probes.ts";
import type { Position, WatchedTopic } from "./position.ts";

/**
 * The interval between two checks of where a group's members fetch. Checks run during lag measurements, which are 10 s apart, so this means
 * every third measurement.
 */
const CHECK_INTERVAL_MS = 28_000;
/**
 * For this long after a group gets members, their fetches are checked at every lag measurement. So if they began to read at the end of a
 * topic, that is reported quickly.
 */
const NEW_MS = 25_000;
/**
 * A group that began at the end of a topic is reported only if it has received no record for this long. On a busy topic, a lag measurement
 * can fall between a consumer's first Fetch and its first record.
 */
const LEAST_WAITING_MS = 5_000;
/** Each lag measurement asks the brokers for the members' fetch offsets in at most this many partitions of one group. */
export const GROUP_PROBES_MAX = 500;

type Image = Pick<ImageView, "getTopic" | "getTopicById">;
type Topics = ReadonlyMap<string, WatchedTopic>;

export interface Probe {
  readonly consumed: ConsumedPartition;
  readonly consumer: Consumer;
  /** Undefined if the group has no committed offset for the partition. */
  readonly position: Position | undefined;
  /** True until it is known at which offsets the group began to read the topic. */
  readonly isNew: boolean;
}

export interface ProbeResult extends Probe {
  readonly fetchers: readonly Fetcher[] | null;
  readonly bounds: Bounds | undefined;
}

export class ConsumerWatch {
  dueMs = 0;
  readonly #groupId: string;
  readonly #sinceMs: number;
  readonly #assignments = new AssignmentChecks();
  readonly #beginnings: Beginnings;
  #findings: readonly GroupFindingFields[] = [];
  /**
   * The topics that the group began to read at their end, and for which that event is already in the group's history. The set ensures that
   * the event is recorded only once.
   */
  #recorded: Set<string> | undefined;

  constructor(groupId: string, nowMs: number) {
    this.#groupId = groupId;
    this.#sinceMs = nowMs;
    this.#beginnings = new Beginnings(nowMs);
  }

  get findings(): readonly GroupFindingFields[] {
    return [...this.#assignments.findings, ...this.#findings];
  }

  /**
   * Returns the partitions for which to ask the brokers where the group's members fetch. Partitions whose committed offset has stalled come
   * first, and among them those that were probed longest ago.
   */
  plan(group: AnyGroup, topics: Topics, image: Image, nowMs: number): Probe[] {
    this.dueMs = nowMs - this.#sinceMs < NEW_MS ? nowMs : nowMs + CHECK_INTERVAL_MS;
    const consumers = listConsumers(group, image);
    if (group.state === "Stable" && group.kind !== "streams")
      this.#assignments.judge(this.#groupId, consumers, group.kind === "classic", image, nowMs);
    const [standing, others]: [Probe[], Probe[]] = [[], []];
    const unread = new Set([...topics.values()].flatMap(({ positions }) => positions.filter(({ stall }) => stall !== undefined)));
    const byTopic = new Map<string, ReadonlyMap<number, Position>>();
    for (const consumer of consumers) {
      for (const [topic, partitions] of consumer.assigned) {
        const [view, watched] = [image.getTopic(topic), topics.get(topic)];
        if (view === undefined) continue;
        const positions = byTopic.getOrInsertComputed(
          topic,
          () => new Map(watched?.positions.map((each) => [each.partition.place[1], each])),
        );
        const isNew = watched?.hasBegun !== true;
        for (const partition of partitions) {
          const position = positions.get(partition);
          const isStanding = position !== undefined && unread.delete(position);
          if (!isStanding && (others.length >= GROUP_PROBES_MAX || (position !== undefined && !isNew))) continue;
          const consumed = [
            view.topicId,
            topic,
            partition,
            cutClientId(consumer.clientId),
            consumer.mayHaveMoved ? ANY_HOST : consumer.clientHost,
          ] as const;
          (isStanding ? standing : others).push({ consumed, consumer, position, isNew });
        }
      }
    }
    for (const { stall, offset } of unread) stall!.note(undefined, null, offset, 0, nowMs);
    standing.sort((left, right) => left.position!.stall!.probedMs - right.position!.stall!.probedMs);
    return [...standing, ...others].slice(0, GROUP_PROBES_MAX);
  }

  /**
   * Evaluates the offsets at which the group's members fetch, and updates the problems detected for the group. If the group began reading a
   * topic at its end, `onBeganAtEnd` is called once with that topic and the number of skipped records.
   */
  note(results: readonly ProbeResult[], topics: Topics, nowMs: number, onBeganAtEnd: (topic: string, records: number) => void): void {
    const [fresh, uncommitted]: [ProbedPartition[], ProbedPartition[]] = [[], []];
    for (const { consumed, consumer, position, isNew, fetchers, bounds } of results) {
      const client = toClientFields(consumer);
      const known = consumer.mayHaveMoved && fetchers?.length === 0 ? null : fetchers;
      if (position?.stall !== undefined) position.stall.pollIntervalMs = consumer.rebalanceTimeoutMs;
      position?.stall?.note(client, known, position.offset, position.partition.stableEnd, nowMs);
      const probed = { topic: consumed[1], partition: consumed[2], client, fetchers: fetchers ?? [], bounds };
      if (isNew) fresh.push(probed);
      if (position === undefined) uncommitted.push(probed);
    }
    const group = this.#groupId;
    const findings = this.#beginnings.judgeUncommitted(group, uncommitted, topics.size > 0, nowMs);
    for (const [topic, probed] of Map.groupBy(fresh, (each) => each.topic)) {
      const { skipped = 0, isWaiting = false, forMs = 0 } = this.#beginnings.find(probed, nowMs) ?? {};
      if (skipped > 0 && this.#recorded?.has(topic) !== true) {
        this.#recorded ??= new Set();
        this.#recorded.add(topic);
        onBeganAtEnd(topic, skipped);
      }
      const watched = topics.get(topic);
      if (skipped > 0 && isWaiting) {
        if (forMs >= LEAST_WAITING_MS)
          findings.push({ kind: "began-at-end", group, clients: [probed[0]!.client], topic, records: skipped, forMs });
      } else if (watched !== undefined && nowMs - this.#sinceMs >= NEW_MS) watched.hasBegun = true;
    }
    this.#findings = findings;
  }
}

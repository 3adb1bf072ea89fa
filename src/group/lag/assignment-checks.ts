/** Finds two applications in one group, and subscribed partitions that no member reads. No IO. */
import type { ImageView } from "../../metadata/cluster-metadata.ts";
import type { GroupFindingFields } from "../../protocol/lag/lag-report.ts";
import { type Consumer, toClientFields } from "./consumers.ts";

/**
 * How long two applications must share a group before that is reported. A redeployment may change the client ids or the subscriptions, one
 * instance after the other.
 */
const SHARED_MS = 120_000;
/**
 * How long partitions must be unassigned before that is reported. The leader of a classic group learns of added partitions after
 * `metadata.max.age.ms`, which is five minutes by default.
 */
const UNASSIGNED_MS = 420_000;
/** Client ids of all kinds of applications have these words. */
const COMMON_WORDS: ReadonlySet<string> = new Set(["app", "client", "consumer", "group", "service", "worker"]);

interface Unassigned {
  readonly topic: string;
  readonly partitions: number;
  /** A member that subscribes to the topic. */
  readonly subscriber: Consumer;
}

export class AssignmentChecks {
  findings: readonly GroupFindingFields[] = [];
  /** Both times are monotonic. */
  #sharedSinceMs: number | undefined;
  #unassignedSinceMs: number | undefined;

  /**
   * Call it only for a stable group. `isAssignedByClient` says that the group's leader computes the assignment, and not the coordinator.
   */
  judge(
    group: string,
    consumers: readonly Consumer[],
    isAssignedByClient: boolean,
    image: Pick<ImageView, "getTopic">,
    nowMs: number,
  ): void {
    const unassigned = isAssignedByClient ? findUnassigned(consumers, image) : undefined;
    const named = findTwoApplications(consumers);
    this.#sharedSinceMs = named && (this.#sharedSinceMs ?? nowMs);
    this.#unassignedSinceMs = unassigned && (this.#unassignedSinceMs ?? nowMs);
    const [namedMs, unassignedMs] = [nowMs - (this.#sharedSinceMs ?? nowMs), nowMs - (this.#unassignedSinceMs ?? nowMs)];
    // Some assignors assume that all members have the leader's topics. Added partitions look the same until the leader learns of them.
    const other = unassigned && consumers.find(({ topics }) => !topics.includes(unassigned.topic));
    const harm = other && unassignedMs >= (named === undefined ? UNASSIGNED_MS : SHARED_MS) ? unassigned : undefined;
    const [pair, sharedMs] = harm && other ? [[harm.subscriber, other] as const, unassignedMs] : [named, namedMs];
    this.findings = [];
    if (pair !== undefined && sharedMs >= SHARED_MS) {
      const common = pair[0].topics.find((topic) => pair[1].topics.includes(topic));
      const topic = harm?.topic ?? common;
      const found = { group, clients: pair.map(toClientFields), unassigned: harm?.partitions ?? 0, forMs: sharedMs };
      this.findings = [{ kind: "shared", ...found, ...(topic !== undefined && { topic }) }];
    } else if (unassigned !== undefined && unassignedMs >= UNASSIGNED_MS) {
      const { topic, partitions, subscriber } = unassigned;
      this.findings = [{ kind: "unassigned", group, clients: [toClientFields(subscriber)], topic, partitions, forMs: unassignedMs }];
    }
  }
}

/** Returns the first topic with partitions that no member reads. A member does not read an assigned topic that it has not subscribed to. */
function findUnassigned(consumers: readonly Consumer[], image: Pick<ImageView, "getTopic">): Unassigned | undefined {
  const topics = new Map<string, { readonly subscriber: Consumer; count: number }>();
  for (const subscriber of consumers) {
    for (const topic of new Set(subscriber.topics))
      topics.getOrInsert(topic, { subscriber, count: 0 }).count += subscriber.assigned.get(topic)?.length ?? 0;
  }
  for (const [topic, { subscriber, count }] of topics) {
    const partitions = (image.getTopic(topic)?.partitionCount ?? 0) - count;
    if (partitions > 0) return { topic, partitions, subscriber };
  }
  return undefined;
}

/**
 * The instances of one application have a word of their client ids in common, as "billing-7d9f8-x2kqp" and "billing-5c6b4-mmw7z" have.
 * Different subscriptions alone prove nothing, because one Spring application often has several listeners in one group.
 */
function findTwoApplications(consumers: readonly Consumer[]): readonly [Consumer, Consumer] | undefined {
  const named = consumers.map((consumer) => ({ consumer, words: listWords(consumer.clientId) })).filter(({ words }) => words.length > 0);
  const [first] = named;
  const other = named.find(({ words }) => !words.some((word) => first?.words.includes(word)));
  return first && other && [first.consumer, other.consumer];
}

/**
 * Returns the words of a client id, without parts that may be random, such as the end of a pod's name. Such a part has digits inside, could
 * be hexadecimal, or has no vowel.
 */
function listWords(clientId: string): string[] {
  const parts = clientId
    .slice(0, 255)
    .toLowerCase()
    .split(/[^a-z0-9]+/);
  const words = parts.flatMap((part) => /^([a-z]{3,})\d{0,3}$/.exec(part)?.[1] ?? []);
  return words.filter((word) => /[g-z]/.test(word) && /[aeiouy]/.test(word) && !COMMON_WORDS.has(word));
}

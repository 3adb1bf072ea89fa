/** Finds subscribed partitions that no member reads. No IO. */
import type { ImageView } from "../../metadata/cluster-metadata.ts";
import type { GroupFindingFields } from "../../protocol/lag/lag-report.ts";
import { type Consumer, toClientFields } from "./consumers.ts";

/**
 * How long partitions must be unassigned before that is reported. The leader of a classic group learns of added partitions after
 * `metadata.max.age.ms`, which is five minutes by default.
 */
const UNASSIGNED_MS = 420_000;

interface Unassigned {
  readonly topic: string;
  readonly partitions: number;
  /** A member that subscribes to the topic. */
  readonly subscriber: Consumer;
}

export class AssignmentChecks {
  findings: readonly GroupFindingFields[] = [];
  /** The monotonic time since which some partitions have been unassigned. */
  #unassignedSinceMs: number | undefined;

  /**
   * Updates `findings`, the list of problems to report. It reports subscribed partitions that have had no assigned member for
   * UNASSIGNED_MS. Call it only for a stable group. The check applies only if the group's leader computes the assignment
   * (`isAssignedByClient`), rather than the coordinator.
   */
  judge(
    group: string,
    consumers: readonly Consumer[],
    isAssignedByClient: boolean,
    image: Pick<ImageView, "getTopic">,
    nowMs: number,
  ): void {
    const unassigned = isAssignedByClient ? findUnassigned(consumers, image) : undefined;
    this.#unassignedSinceMs = unassigned && (this.#unassignedSinceMs ?? nowMs);
    const forMs = nowMs - (this.#unassignedSinceMs ?? nowMs);
    this.findings = [];
    if (unassigned === undefined || forMs < UNASSIGNED_MS) return;
    const { topic, partitions, subscriber } = unassigned;
    // The report also names a member that does not subscribe to the unassigned topic, if there is one. That can be the cause, because some
    // assignors assume that all members subscribe to the same topics as the group leader.
    const other = consumers.find(({ topics }) => !topics.includes(topic));
    const clients = (other === undefined ? [subscriber] : [subscriber, other]).map(toClientFields);
    this.findings = [{ kind: "unassigned", group, clients, topic, partitions, forMs }];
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

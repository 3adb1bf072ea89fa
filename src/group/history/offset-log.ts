/**
 * Records two kinds of events in a group's history: its committed offsets have expired, or it has started at the end of a topic and so
 * skipped records.
 */
import type { GroupEventFields, RetentionFields } from "../../protocol/groups/group-history.ts";
import type { HistoryFindingFields } from "../../protocol/groups/history-findings.ts";
import type { EventMember } from "../../protocol/report-schemas.ts";

/** The most offset events that are kept for one group. */
const MAX_EVENTS = 4;
/** How long the problem stays reported when a group resumes consuming a topic whose committed offsets have expired. */
const REPORTED_MS = 3_600_000;

export type OffsetEvent = Exclude<GroupEventFields, { kind: "rebalance" }>;

export class OffsetLog {
  readonly partition: number | undefined;
  /** The oldest event comes first. */
  readonly events: OffsetEvent[] = [];
  /**
   * The topics whose committed offsets have all expired, and that the group has not used since. The value says whether a client has since
   * sent an OffsetFetch for the topic.
   */
  #lost = new Map<string, boolean>();
  /** The monotonic time at which committed offsets of this group last expired. */
  #expiredMs = 0;
  #retention: RetentionFields = { retentionMs: 0 };
  #return:
    | { readonly atMs: number; readonly expiredMs: number; readonly topics: string[]; readonly member: EventMember | null }
    | undefined;

  constructor(partition: number | undefined) {
    this.partition = partition;
  }

  add(event: OffsetEvent): void {
    if (this.events.push(event) > MAX_EVENTS) this.events.shift();
  }

  noteLost(topics: readonly string[], retention: RetentionFields, nowMs: number): void {
    if (topics.length === 0) return;
    this.#lost = new Map(topics.map((topic) => [topic, false]));
    this.#expiredMs = nowMs;
    this.#retention = retention;
  }

  noteFetch(topic: string): void {
    if (this.#lost.has(topic)) this.#lost.set(topic, true);
  }

  /**
   * Records an offset commit for a topic. This matters only if the group's offsets for that topic have expired. If an OffsetFetch has
   * arrived since the expiry, a consumer has restarted without its offsets, and that is reported. Without an OffsetFetch, the consumer has
   * kept running and has lost nothing.
   */
  noteCommit(topic: string, nowMs: number): void {
    if (this.#lost.get(topic) === true) this.#noteReturn([topic], null, nowMs);
    this.#lost.delete(topic);
  }

  noteSubscriptions(isSubscribedTo: (topic: string) => boolean, member: EventMember | null, nowMs: number): void {
    const topics = [...this.#lost.keys()].filter(isSubscribedTo);
    if (topics.length > 0) this.#noteReturn(topics, member, nowMs);
    for (const topic of topics) this.#lost.delete(topic);
  }

  #noteReturn(topics: string[], member: EventMember | null, nowMs: number): void {
    const known = this.#return?.expiredMs === this.#expiredMs ? this.#return : undefined;
    this.#return = {
      atMs: nowMs,
      expiredMs: this.#expiredMs,
      topics: [...(known?.topics ?? []), ...topics],
      member: known?.member ?? member,
    };
  }

  judge(group: string, nowMs: number): HistoryFindingFields | undefined {
    if (this.#return === undefined || nowMs - this.#return.atMs > REPORTED_MS) return undefined;
    const { member, topics, expiredMs } = this.#return;
    return { kind: "offsets-expired", group, member, topics, retention: this.#retention, agoMs: Math.round(nowMs - expiredMs) };
  }
}

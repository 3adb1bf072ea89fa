/**
 * Finds out where a group began to read partitions for which it had no committed offset, and whether it then commits. It does no IO. All
 * times are monotonic.
 */
import { countRecords } from "../../base/collections/offset-gaps.ts";
import { type GroupClientFields, type GroupFindingFields, UNCOMMITTED_MS } from "../../protocol/lag/lag-report.ts";
import type { Fetcher } from "../fetcher-source.ts";
import type { Bounds } from "./partition-probes.ts";
import { findRetry, RETRYING_MS } from "./stall.ts";

/**
 * A consumer that starts at the end of a topic skips the existing records. The skip is reported for this long, or until the consumer
 * receives its first record.
 */
const REPORTED_MS = 3_600_000;
/** The lag sampler, which measures all groups periodically, first sees a group's members at most this long after they have joined. */
const SAMPLE_GAP_MS = 60_000;

export interface ProbedPartition {
  readonly topic: string;
  readonly partition: number;
  readonly client: GroupClientFields;
  readonly fetchers: readonly Fetcher[];
  /** The partition's start and end offsets. They are read only if a consumer has asked for the end offset before its first fetch. */
  readonly bounds: Bounds | undefined;
}

export interface Beginning {
  /** The number of records that the group skipped, between the log start offset and the first offset that it fetched. */
  readonly skipped: number;
  /** True if the members have received no record since they began. */
  readonly isWaiting: boolean;
  readonly forMs: number;
}

/** Tracks one group's partitions that had no committed offset. An instance exists while the group has members. */
export class Beginnings {
  readonly #sinceMs: number;
  /** The group's members may be receiving records without ever committing an offset. This is the monotonic time at which that began. */
  #uncommittedSinceMs: number | undefined;
  #retrySinceMs: number | undefined;

  constructor(nowMs: number) {
    this.#sinceMs = nowMs;
  }

  /**
   * Returns how many records the group skipped when it began to read a topic. `probed` has the partitions of that topic. Returns undefined
   * if no member has fetched yet.
   */
  find(probed: readonly ProbedPartition[], nowMs: number): Beginning | undefined {
    // A connection that began to fetch before this group had members belongs to another group, even if its client id is the same.
    const maxAgeMs = nowMs - this.#sinceMs + SAMPLE_GAP_MS;
    const firsts = probed.flatMap(({ fetchers, bounds }) => {
      const own = fetchers.filter(({ ageMs }) => ageMs <= maxAgeMs);
      return own.length === 0 ? [] : { own, bounds };
    });
    if (firsts.length === 0) return undefined;
    let [skipped, isAtEnd] = [0, true];
    for (const { own, bounds } of firsts) {
      if (bounds === undefined || !own.every(({ hasAskedForEnd }) => hasAskedForEnd)) continue;
      const [start, stableEnd, , gaps] = bounds;
      isAtEnd &&= own.every(({ firstOffset }) => firstOffset >= stableEnd);
      skipped += countRecords(start, Math.max(start, Math.min(...own.map(({ firstOffset }) => firstOffset))), gaps);
    }
    const all = firsts.flatMap(({ own }) => own);
    const forMs = all.reduce((longest, { ageMs }) => Math.max(longest, ageMs), 0);
    return { skipped, isWaiting: isAtEnd && forMs < REPORTED_MS && all.every(({ offset, firstOffset }) => offset === firstOffset), forMs };
  }

  /**
   * Reports consumers that fetch the same records again and again, or that read without ever committing. `probed` has the partitions
   * without a committed offset. `hasOffsets` says that the group has offsets for other partitions.
   */
  judgeUncommitted(group: string, probed: readonly ProbedPartition[], hasOffsets: boolean, nowMs: number): GroupFindingFields[] {
    // Report a retry loop only if exactly one connection with the member's client id fetches the partition. A Fetch does not name its
    // group. So with several such connections, the one that retries could belong to another group.
    const retrying = probed.filter(({ fetchers }) => fetchers.length === 1 && findRetry(fetchers, -1) !== undefined);
    const reading = hasOffsets ? undefined : probed.find(({ fetchers }) => fetchers.length > 0 && fetchers.every(hasReceived));
    this.#retrySinceMs = retrying[0] && (this.#retrySinceMs ?? nowMs);
    this.#uncommittedSinceMs = reading && (this.#uncommittedSinceMs ?? nowMs);
    const [retryMs, uncommittedMs] = [nowMs - (this.#retrySinceMs ?? nowMs), nowMs - (this.#uncommittedSinceMs ?? nowMs)];
    if (retryMs >= RETRYING_MS) {
      const { topic, partition, client, fetchers } = retrying[0]!;
      const { offset, count } = fetchers[0]!.rewind!;
      const partitions = retrying.filter((each) => each.topic === topic).length;
      return [
        {
          kind: "stuck",
          group,
          clients: [client],
          topic,
          partition,
          partitions,
          offset,
          forMs: retryMs,
          cause: { kind: "retries", count },
        },
      ];
    }
    if (reading === undefined || uncommittedMs < UNCOMMITTED_MS) return [];
    const { topic, partition, client, fetchers } = reading;
    const fetchOffset = fetchers[0]!.offset;
    return [{ kind: "not-committing", group, clients: [client], topic, partition, offset: null, fetchOffset, forMs: uncommittedMs }];
  }
}

const hasReceived = ({ offset, firstOffset }: Fetcher): boolean => offset > firstOffset;

/**
 * Tracks a stalled partition, in which records are waiting but the group's committed offset does not move. The fetch offsets of the
 * assigned member show the cause. For example, with the committed offset 100 and the end offset 200:
 *
 * | The member's fetches | Usual cause |
 * |---|---|
 * | 100, 200, 100, 200, ... | It fails at record 100, and seeks back to it. |
 * | 150, and then no other | It hangs, or has paused the partition. |
 * | 200, 201, 202, ... | It commits seldom. |
 *
 * No IO. All times are by the monotonic clock.
 */
import type { GroupClientFields, StuckCause } from "../../protocol/lag/lag-report.ts";
import type { Fetcher } from "../fetcher-source.ts";

/** A consumer that waits at the end of a partition is expected to repeat its fetch within this time. */
const FETCHING_MS = 60_000;
/**
 * A consumer counts as retrying a record once it has sought back to the same offset this many times. Rebalances also take a consumer back
 * to its committed offset, but fewer times.
 */
const RETRIES_MIN = 5;
/** A consumer that keeps seeking back to the same record is reported when that has lasted this long. */
export const RETRYING_MS = 60_000;
/** A consumer counts as retrying a record only if it last sought back to that record within this time. */
const RETRY_PAUSE_MS = 120_000;

/**
 * Returns the offset and count of a consumer's retries, if it keeps seeking back to a record at or above the group's committed offset. If
 * several connections have the member's client id, only retries of the committed offset itself count. A connection that retries a later
 * record may belong to another group.
 */
export function findRetry(fetchers: readonly Fetcher[], committed: number): Fetcher["rewind"] {
  const isRetry = ({ rewind }: Fetcher): boolean =>
    rewind !== undefined &&
    rewind.count >= RETRIES_MIN &&
    rewind.idleMs <= RETRY_PAUSE_MS &&
    (rewind.offset === committed || (fetchers.length === 1 && rewind.offset > committed));
  return fetchers.find(isRetry)?.rewind;
}

export class Stall {
  readonly sinceMs: number;
  /** When the brokers were last asked where the member fetches. */
  probedMs = Number.NEGATIVE_INFINITY;
  client: GroupClientFields | undefined;
  /** The member's `max.poll.interval.ms`. It is 0 until a member has had the partition. */
  pollIntervalMs = 0;
  /** The highest offset that the member was fetching when the brokers were last asked, or undefined if they had seen no fetch. */
  fetchOffset: number | undefined;
  /** True if the member keeps fetching new records, or is waiting at the end of the partition, although it does not commit. */
  isFollowing = false;
  retry: Fetcher["rewind"];
  /** True if the member has received the last record, but has committed that record's offset instead of the next one. */
  isShort = false;
  #areFetchesKnown = false;

  constructor(sinceMs: number) {
    this.sinceMs = sinceMs;
  }

  /** Why the committed offset does not move, judged by the member's fetches. It is undefined if they are not known. */
  get cause(): StuckCause | undefined {
    const { retry, fetchOffset, isFollowing } = this;
    if (!this.#areFetchesKnown) return undefined;
    if (retry !== undefined) return { kind: "retries", count: retry.count };
    if (fetchOffset === undefined) return { kind: "no-fetch" };
    return isFollowing ? { kind: "no-commit", fetchOffset } : { kind: "no-progress" };
  }

  /**
   * Records the offsets from which the member fetches. `fetchers` is null if they are not known. `end` is the partition's last stable
   * offset. It must have been read before `fetchers` was collected.
   */
  note(client: GroupClientFields | undefined, fetchers: readonly Fetcher[] | null, committed: number, end: number, nowMs: number): void {
    this.probedMs = nowMs;
    this.client = client;
    this.#areFetchesKnown = fetchers !== null;
    const known = fetchers ?? [];
    const before = this.fetchOffset ?? Number.POSITIVE_INFINITY;
    this.retry = findRetry(known, committed);
    this.isFollowing =
      this.retry === undefined && known.some(({ offset, idleMs }) => offset > before || (offset >= end && idleMs <= FETCHING_MS));
    this.fetchOffset = known.length === 0 ? undefined : Math.max(...known.map(({ offset }) => offset));
  }
}

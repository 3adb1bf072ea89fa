/** Sends the group coordinator's requests to share coordinators and partition leaders, in parallel and with retries. */
import { longestPauseMs } from "../../base/backoff.ts";
import type { Clock } from "../../base/clock.ts";
import {
  NO_START,
  type ShareOwnersPort,
  type SharePartitionKey,
  type ShareStatePort,
  type ShareStateRefusal,
  type ShareSummary,
} from "../../coordinator/share-state-port.ts";
import type { SharePartition } from "./share-group-types.ts";

export interface StateCallsOptions {
  readonly clock: Clock;
  readonly shareState: ShareStatePort;
  readonly shareOwners: ShareOwnersPort;
  /** How long a request is retried while its result is "not-now", which means temporarily unavailable. */
  readonly patienceMs: number;
  /** Returns true once the group coordinator has shut down, or no longer coordinates the group. No further request is then sent. */
  isClosed(): boolean;
}

export interface ShareOffset {
  readonly startOffset: number;
  readonly leaderEpoch: number;
  /** The group's lag in the partition, or undefined if the partition's leader could not be reached. */
  readonly lag: number | undefined;
}

/**
 * The most share-partitions whose state is requested or changed concurrently for one group. Concurrent calls are batched into requests
 * between brokers, so the limit keeps those requests small.
 */
const MOST_CALLS = 500;
const BACKOFF = { firstPauseMs: 10, maxPauseMs: 500 };

export class StateCalls {
  readonly #options: StateCallsOptions;

  constructor(options: StateCallsOptions) {
    this.#options = options;
  }

  initialize(groupId: string, starts: readonly (SharePartition & { readonly startOffset: number })[], stateEpoch: number) {
    return this.#callEach(groupId, starts, (key, { startOffset }) => this.#options.shareState.initialize(key, stateEpoch, startOffset));
  }

  summarize(groupId: string, partitions: readonly SharePartition[]): Promise<(ShareSummary | ShareStateRefusal)[]> {
    return this.#callEach(groupId, partitions, (key) => this.#options.shareState.summarize(key));
  }

  delete(groupId: string, states: readonly (SharePartition & { readonly createdMs: number })[]) {
    return this.#callEach(groupId, states, (key, { createdMs }) => this.#options.shareState.delete(key, createdMs));
  }

  /**
   * Tells the partitions' leaders to drop the group's in-flight records from memory, because its stored state has changed. A leader that is
   * not reached notices the change at its next write.
   */
  async dropWindows(groupId: string, partitions: readonly SharePartition[]): Promise<void> {
    await this.#callEach(groupId, partitions, (key) => this.#options.shareOwners.dropWindow(key));
  }

  /**
   * Reads the group's start offset and lag in each partition. A result is "no-start" if there is no state, or if `share.auto.offset.reset`
   * has yet to be applied.
   */
  readOffsets(groupId: string, partitions: readonly SharePartition[]): Promise<(ShareOffset | "no-start" | "not-now")[]> {
    const { shareState, shareOwners } = this.#options;
    return this.#callEach(groupId, partitions, async (key) => {
      const summary = await shareState.summarize(key);
      if (summary === "not-now") return summary;
      if (typeof summary === "string" || summary.startOffset === NO_START) return "no-start";
      const { startOffset, leaderEpoch, finishedCount } = summary;
      // The partition's end offset is read after the group's state, so that it is not below the offsets that the group has finished.
      const end = await shareOwners.readEnd(key.topicId, key.partition);
      return { startOffset, leaderEpoch, lag: end === undefined ? undefined : Math.max(0, end - startOffset - finishedCount) };
    });
  }

  /**
   * Runs `call` for each partition, and retries the calls whose result is "not-now" for up to `patienceMs`. Returns the results in the
   * order of `partitions`.
   */
  async #callEach<Item extends SharePartition, Result>(
    groupId: string,
    partitions: readonly Item[],
    call: (key: SharePartitionKey, item: Item) => Promise<Result | "not-now">,
  ): Promise<(Result | "not-now")[]> {
    const { clock, patienceMs, isClosed } = this.#options;
    const results = partitions.map((): Result | "not-now" => "not-now");
    const deadlineMs = clock.monotonicMs() + patienceMs;
    let open = [...partitions.entries()];
    for (let failures = 1; ; failures++) {
      for (let from = 0; from < open.length && !isClosed(); from += MOST_CALLS) {
        const calls = open.slice(from, from + MOST_CALLS).map(async ([index, item]) => {
          results[index] = await call({ groupId, topicId: item.topicId, partition: item.partition }, item);
        });
        await Promise.all(calls);
      }
      open = open.filter(([index]) => results[index] === "not-now");
      const pauseMs = longestPauseMs(BACKOFF, failures);
      if (open.length === 0 || isClosed() || clock.monotonicMs() + pauseMs > deadlineMs) return results;
      await clock.sleep(pauseMs);
    }
  }
}

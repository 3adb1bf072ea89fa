/**
 * Initializes, resets and deletes the delivery state of share-partitions in __share_group_state, so that it agrees with the records of
 * their share groups in __consumer_offsets.
 *
 * Invariants
 * - The group's record durably lists a partition as "initializing" or "deleting" before its state is changed. So after a load, the
 *   coordinator knows which changes it must finish.
 * - The first initialization of a state always uses the lowest state epoch. So a repeated or delayed request changes nothing.
 * - A deletion identifies the state by its creation time. So a repeated or delayed request does not delete newer state.
 * - Only one such job runs for a group at a time. Members that join wait until an administrator's job has ended.
 */

import { NO_START } from "../../coordinator/share-state-port.ts";
import type { Timer, TimerQueue } from "../../coordinator/timer-queue.ts";
import type { ImageView } from "../../metadata/cluster-metadata.ts";
import { FORMER_IDS } from "../../metadata/maps/topic-history.ts";
import type { Logger } from "../../telemetry/telemetry.ts";
import type { GroupError } from "../group-types.ts";
import { FIRST_EPOCH } from "../members/member-group.ts";
import type { ShareGroup } from "./share-group.ts";
import type { NamedPartitions, NewStart, ShareChange, SharePartition, StateIndex } from "./share-group-types.ts";
import type { StateCalls } from "./state-calls.ts";
import { allPartitions, beginDeleting, beginInitializing, endInitializing, forgetTopics } from "./state-index.ts";

export interface StateManagerOptions {
  readonly calls: StateCalls;
  readonly timers: TimerQueue;
  readonly logger: Logger;
  image(): ImageView;
  /** Returns false once the group was deleted, or this broker is no longer its coordinator. */
  isCurrent(group: ShareGroup): boolean;
  /**
   * Writes changes of the group to __consumer_offsets, and resolves when they are durable. Without changes, it waits for the earlier
   * writes.
   */
  commit(group: ShareGroup, changes: readonly ShareChange[]): Promise<GroupError | undefined>;
  onBug(error: unknown): void;
}

/** The pause before a failed initialization or deletion of a share group's state is retried. */
const RETRY_MS = 1_000;
/** The shortest interval between two checks of whether a share group's partitions have lost their state in __share_group_state. */
const CHECK_EVERY_MS = 30_000;

type Outcome = GroupError | undefined;

type FormerState = SharePartition & { readonly createdMs: number; readonly startOffset: number };

export class StateManager {
  readonly #options: StateManagerOptions;
  /**
   * Changes to a share group's state run as jobs, one at a time. For each group id, `#lastJobs` has a promise for the end of the last
   * queued job, and `#lastOrders` for the last one that an administrator has requested.
   */
  readonly #lastJobs = new Map<string, Promise<unknown>>();
  readonly #lastOrders = new Map<string, Promise<unknown>>();
  /** The groups with unfinished initializations or deletions of state, for which a job is queued or a retry timer runs. */
  readonly #unsettled = new Map<ShareGroup, Timer | undefined>();
  /** When each group was last checked for share-partitions whose delivery state was lost, by the wall clock. */
  readonly #checkedMs = new WeakMap<ShareGroup, number>();

  constructor(options: StateManagerOptions) {
    this.#options = options;
  }

  /** Runs an administrator's job when the group's earlier jobs have ended. */
  order<Result>(groupId: string, job: () => Promise<Result>): Promise<Result> {
    const result = this.#enqueue(groupId, job);
    noteLast(this.#lastOrders, groupId, result);
    return result;
  }

  /** Returns a promise for the end of the administrators' jobs for the group, or undefined if there is none. */
  tryAwaitOrders(groupId: string): Promise<unknown> | undefined {
    return this.#lastOrders.get(groupId);
  }

  /** Finishes in the background the initializations and deletions that the group's record lists as in progress. */
  settle(group: ShareGroup): void {
    const { initializing, deleting } = group.index;
    if (initializing.size + deleting.size === 0 || this.#unsettled.has(group) || !this.#options.isCurrent(group)) return;
    this.#unsettled.set(group, undefined);
    this.#enqueue(group.groupId, () => this.#settle(group)).catch(this.#options.onBug);
  }

  /**
   * Checks whether partitions of the group have lost their delivery state in __share_group_state, and initializes the state again if so.
   * Otherwise their records would never be delivered again. The check runs at most every CHECK_EVERY_MS. Call it for a group with members.
   *
   * The state can be lost while the group survives, because the two are in different topics. That happens if a WAL is lost, or if
   * __share_group_state is deleted.
   */
  watchForLoss(group: ShareGroup, nowMs: number): void {
    const checkedMs = this.#checkedMs.get(group);
    if (checkedMs !== undefined && Math.abs(nowMs - checkedMs) < CHECK_EVERY_MS) return;
    this.#checkedMs.set(group, nowMs);
    if (checkedMs !== undefined) this.#restoreLost(group).catch(this.#options.onBug);
  }

  async #restoreLost(group: ShareGroup): Promise<void> {
    const { calls, logger, isCurrent } = this.#options;
    const { groupId } = group;
    const findLost = async () => {
      const { initialized, deleting } = group.index;
      const starts = [...initialized].flatMap(([topicId, { partitions }]) =>
        deleting.has(topicId) ? [] : partitions.map((partition) => ({ topicId, partition, startOffset: NO_START })),
      );
      const summaries = await calls.summarize(groupId, starts);
      return starts.filter((_, index) => summaries[index] === "not-initialized");
    };
    // Make a first check for lost delivery state outside the group's job queue. Inside the queue, it would delay administrators' jobs while
    // the share coordinator is unavailable.
    if ((await findLost()).length === 0) return;
    await this.#enqueue(groupId, async () => {
      const lost = await findLost();
      if (lost.length === 0 || !isCurrent(group)) return;
      logger.error("group.share-state-lost", "the state of a share group was lost; these partitions begin at share.auto.offset.reset", {
        group: groupId,
        partitions: lost.length,
      });
      await calls.initialize(groupId, lost, FIRST_EPOCH);
    });
  }

  /**
   * Removes deleted topics from the group's list of partitions that have delivery state. The share coordinator deletes that state by
   * itself.
   */
  forgetGoneTopics(group: ShareGroup): void {
    const image = this.#options.image();
    const index = forgetTopics(group.index, (topicId) => image.getTopicById(topicId) === undefined);
    if (index !== group.index) void this.#store(group, index);
  }

  close(): void {
    for (const timer of this.#unsettled.values()) timer?.cancel();
    this.#unsettled.clear();
  }

  // --- within a job ---

  /**
   * Sets new start offsets for a share group. The group itself need not be stored yet. Its delivery state gets a higher state epoch, so
   * that partition leaders can no longer write the in-flight records of the old state.
   */
  async replaceStarts(group: ShareGroup, starts: readonly NewStart[]): Promise<Outcome> {
    const { calls, commit } = this.#options;
    const { groupId } = group;
    const unfinished = group.index.deleting.size === 0 ? undefined : await this.#finishDeleting(group);
    if (unfinished !== undefined) return unfinished;
    // The new state epoch must exceed the epochs in the stored state, and not just the group's epoch. A deleted group with the same id may
    // have left state with a higher epoch, through a request that arrived late.
    const summaries = await calls.summarize(groupId, starts);
    if (summaries.includes("not-now")) return "not-available";
    const epoch =
      1 + summaries.reduce((most, summary) => (typeof summary === "string" ? most : Math.max(most, summary.stateEpoch)), group.epoch);
    const named = toNamedPartitions(starts);
    const failure = await commit(group, [
      { kind: "group-epoch", value: { epoch, metadataHash: group.metadataHash } },
      // For an empty group, the epoch of the target assignment is set here. In a group with members, the next heartbeat computes the target
      // assignment.
      ...(group.size > 0 ? [] : [{ kind: "target-epoch", value: { epoch, timestampMs: 0 } } as const]),
      { kind: "state-index", value: beginInitializing(group.index, named) },
    ]);
    if (failure !== undefined) return failure;
    const results = await calls.initialize(groupId, starts, epoch);
    await calls.dropWindows(groupId, starts);
    if (results.some((result) => result !== "done" && result !== "gone")) return "not-available";
    return this.#store(group, endInitializing(group.index, named));
  }

  async deleteTopics(group: ShareGroup, topicIds: readonly string[]): Promise<Outcome> {
    return (await this.#store(group, beginDeleting(group.index, topicIds))) ?? this.#finishDeleting(group);
  }

  async #settle(group: ShareGroup): Promise<void> {
    const { timers, logger, isCurrent } = this.#options;
    this.#unsettled.delete(group);
    if (!isCurrent(group)) return;
    const notInitialized = await this.#finishInitializing(group);
    const failure = (await this.#finishDeleting(group)) ?? notInitialized;
    if (failure === undefined || !isCurrent(group) || this.#unsettled.has(group)) return;
    const { initializing, deleting } = group.index;
    logger.warn("group.share-state-waits", "the state of a share group cannot be initialized or deleted now; it is retried", {
      group: group.groupId,
      initializing: initializing.size,
      deleting: deleting.size,
    });
    const timer = timers.create(() => {
      this.#unsettled.delete(group);
      this.settle(group);
    });
    this.#unsettled.set(group, timer);
    timer.start(RETRY_MS);
  }

  /**
   * Creates the delivery state of the partitions that the group lists as initializing. A topic's partitions are marked as initialized all
   * at once. If only some were marked, the rest would later look like newly added partitions. They would then start at offset 0 and ignore
   * `share.auto.offset.reset`.
   */
  async #finishInitializing(group: ShareGroup): Promise<Outcome> {
    const { initializing, initialized } = group.index;
    if (initializing.size === 0) return undefined;
    const failure = await this.#store(group, group.index);
    if (failure !== undefined) return failure;
    const fresh = [...initializing].flatMap(([topicId, { partitions }]) =>
      partitions.map((partition) => ({ topicId, partition, startOffset: initialized.has(topicId) ? 0 : NO_START })),
    );
    const formers = fresh.some(({ topicId }) => FORMER_IDS.get(this.#options.image(), topicId)) ? await this.#readFormer(group, fresh) : [];
    if (formers === "not-now") return "not-available";
    const starts = fresh.map((start, index) => ({ ...start, startOffset: formers[index]?.startOffset ?? start.startOffset }));
    const results = await this.#options.calls.initialize(group.groupId, starts, FIRST_EPOCH);
    const done = new Map(initializing);
    // A topic is done only if all its partitions are. "version-fenced" counts as done, because it means that an administrator has already
    // set the start offset. "gone" (unknown topic) does not, because the share coordinator's broker may just not have learned of the topic
    // yet.
    for (const [index, { topicId }] of starts.entries())
      if (results[index] !== "done" && results[index] !== "version-fenced") done.delete(topicId);
    const inherited = formers.flatMap((former, index) => (former && done.has(fresh[index]!.topicId) ? former : []));
    if (inherited.length > 0) await this.#options.calls.delete(group.groupId, inherited);
    return (await this.#store(group, endInitializing(group.index, done))) ?? (done.size < initializing.size ? "not-available" : undefined);
  }

  /**
   * Reads, for each partition of an undeleted topic, the newest state that the group had under an earlier id of that topic. The group
   * continues at its start offset, so records above it that were already acknowledged are delivered again.
   */
  async #readFormer({ groupId }: ShareGroup, partitions: readonly SharePartition[]): Promise<(FormerState | undefined)[] | "not-now"> {
    const { calls, image } = this.#options;
    const asked = partitions.flatMap(({ topicId, partition }, index) => {
      const endOffset = image().getPartition(topicId, partition)?.committedEndOffset ?? 0;
      return (FORMER_IDS.get(image(), topicId) ?? []).map((formerId) => ({ topicId: formerId, partition, index, endOffset }));
    });
    const summaries = await calls.summarize(groupId, asked);
    if (summaries.includes("not-now")) return "not-now";
    const found: (FormerState | undefined)[] = partitions.map(() => undefined);
    for (const [at, { topicId, partition, index, endOffset }] of asked.entries()) {
      const summary = summaries[at]!;
      if (typeof summary === "string") continue;
      found[index] ??= { topicId, partition, createdMs: summary.createdMs, startOffset: Math.min(summary.startOffset, endOffset) };
    }
    return found;
  }

  async #finishDeleting(group: ShareGroup): Promise<Outcome> {
    const { calls, image } = this.#options;
    const { deleting } = group.index;
    if (deleting.size === 0) return undefined;
    const partitions = [...deleting.keys()].flatMap((topicId) =>
      allPartitions(image().getTopicById(topicId)?.partitionCount ?? 0).map((partition) => ({ topicId, partition })),
    );
    const summaries = await calls.summarize(group.groupId, partitions);
    const done = new Set(deleting.keys());
    const states = partitions.flatMap((partition, index) => {
      const summary = summaries[index];
      if (summary === "not-now") done.delete(partition.topicId);
      return typeof summary === "object" ? [{ ...partition, createdMs: summary.createdMs }] : [];
    });
    if (states.length > 0) {
      // Write the group's record again before deleting the share-partitions' state. A successful write proves that this broker is still the
      // group's coordinator. So no newer coordinator can have created the state that was just read, and it is safe to delete.
      const failure = await this.#store(group, { ...group.index });
      if (failure !== undefined) return failure;
    }
    const results = await calls.delete(group.groupId, states);
    await calls.dropWindows(group.groupId, partitions);
    for (const [index, { topicId }] of states.entries()) if (results[index] !== "done") done.delete(topicId);
    const index = forgetTopics(group.index, (topicId) => done.has(topicId));
    return (await this.#store(group, index)) ?? (done.size < deleting.size ? "not-available" : undefined);
  }

  /**
   * Writes the group's list of partitions with delivery state to __consumer_offsets, and resolves when it is durable. If the list has not
   * changed, it only waits for earlier writes.
   */
  #store(group: ShareGroup, index: StateIndex): Promise<Outcome> {
    const { isCurrent, commit } = this.#options;
    if (!isCurrent(group)) return Promise.resolve("not-coordinator");
    return commit(group, index === group.index ? [] : [{ kind: "state-index", value: index }]);
  }

  #enqueue<Result>(groupId: string, job: () => Promise<Result>): Promise<Result> {
    const result = (this.#lastJobs.get(groupId) ?? Promise.resolve()).then(job);
    noteLast(this.#lastJobs, groupId, result);
    return result;
  }
}

/**
 * Stores in `ends` a promise that resolves when `job` has ended, and removes it then. That promise never rejects, so a failed job does not
 * fail the jobs that wait for it.
 */
function noteLast(ends: Map<string, Promise<unknown>>, groupId: string, job: Promise<unknown>): void {
  const forget = (): void => {
    if (ends.get(groupId) === end) ends.delete(groupId);
  };
  const end = job.then(forget, forget);
  ends.set(groupId, end);
}

function toNamedPartitions(starts: readonly NewStart[]): ReadonlyMap<string, NamedPartitions> {
  const named = new Map<string, { name: string; partitions: number[] }>();
  for (const { topicId, name, partition } of starts) {
    const topic = named.get(topicId) ?? { name, partitions: [] };
    topic.partitions.push(partition);
    named.set(topicId, topic);
  }
  return named;
}

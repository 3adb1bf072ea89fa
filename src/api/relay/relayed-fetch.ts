/**
 * Serves a Fetch at a relay. Its partitions may be led by this broker and by several others. All are fetched in parallel, and
 * the first with data ends the wait.
 */
import { ErrorCodes } from "../../protocol/error-codes.ts";
import type { RelayLane } from "../../zones/lanes/relay-lane.ts";
import type { Relay } from "../../zones/relay.ts";
import { dropRecords, type FetchRead, type FetchTarget, findTargetTopic, type TargetRead } from "../fetch/fetch-read.ts";
import { type FetchWaitOptions, type FetchWaitServices, readWhenEnough } from "../fetch/fetch-wait.ts";
import { isAllowed, PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";
import { OwnerFetch, type RelayedTarget } from "./owner-fetch.ts";
import { PollClient } from "./poll-client.ts";

type Services = FetchWaitServices & Pick<ApiServices, "storage">;

/**
 * How long a relay waits for slow leaders beyond the client's maximum wait, before it responds without them. That is enough time to
 * fetch records again after their transfer through the bucket has failed.
 */
const LATE_MS = 5_000;

export class RelayedFetch {
  readonly #services: Services;
  readonly #relay: Relay;
  readonly #clients = new WeakMap<RelayLane, PollClient>();

  constructor(services: Services, relay: Relay) {
    this.#services = services;
    this.#relay = relay;
  }

  /**
   * Fetches the partitions from their leaders, and returns the reads in the order of `targets`. Returns undefined if this broker is the
   * relay for none of them.
   */
  tryRead(targets: readonly FetchTarget[], options: FetchWaitOptions): Promise<FetchRead> | undefined {
    if (!this.#relay.routes.isInUse) return undefined;
    const byOwner = this.#listRelayed(targets, options);
    if (byOwner.size === 0) return undefined;
    const { context, isReadCommitted, minBytes, maxBytes } = options;
    const limits = { apiVersion: context.apiVersion, isReadCommitted, minBytes, maxBytes };
    const owners = new Map<OwnerFetch, readonly RelayedTarget[]>();
    for (const [owner, relayed] of byOwner) {
      owners.set(new OwnerFetch(this.#getClient(this.#relay.channels.getLane(context, owner)), relayed, limits), relayed);
    }
    return this.#read(targets, owners, options);
  }

  /**
   * Groups the partitions for which this broker is the relay by the node id of their leader. Partitions that ACLs do not let the
   * client read are left out, so that the local read rejects them.
   */
  #listRelayed(
    targets: readonly FetchTarget[],
    { context, usesTopicIds, isReadCommitted }: FetchWaitOptions,
  ): Map<number, RelayedTarget[]> {
    const { image } = this.#services.metadata;
    const byOwner = new Map<number, RelayedTarget[]>();
    for (const target of targets) {
      const topic = findTargetTopic(image, target, usesTopicIds);
      const owner = topic && this.#relay.routes.findOwner(topic, target.partition, false);
      if (topic === undefined || owner === undefined || !isAllowed(this.#services, context, PERMISSIONS[1].topic, topic.name, true))
        continue;
      target.topicName = topic.name;
      const leaderEpoch = image.getPartition(topic.topicId, target.partition)?.leaderEpoch ?? -1;
      byOwner.getOrInsert(owner, []).push({ target, topic, wanted: { ...target, topicId: topic.topicId, leaderEpoch, isReadCommitted } });
    }
    return byOwner;
  }

  #getClient(lane: RelayLane | undefined): PollClient | undefined {
    if (lane === undefined) return undefined;
    return this.#clients.getOrInsertComputed(lane, () => new PollClient(this.#services, this.#relay, lane));
  }

  async #read(
    targets: readonly FetchTarget[],
    owners: ReadonlyMap<OwnerFetch, readonly RelayedTarget[]>,
    options: FetchWaitOptions,
  ): Promise<FetchRead> {
    const relayed = new Set([...owners.values()].flatMap((ofOwner) => ofOwner.map(({ target }) => target)));
    const own = targets.filter((target) => !relayed.has(target));
    const stopWaiting = new AbortController();
    const local = own.length === 0 ? undefined : readWhenEnough(this.#services, own, { ...options, stopWaiting: stopWaiting.signal });
    const endedMs = await this.#wait([...owners.keys()], local, options);
    stopWaiting.abort();
    // Take the results of the remote leaders before awaiting the local read, because those results expire. They also come first when the
    // response's size limit is divided up, because local records can be read again at no cost.
    const reads = new Map<FetchTarget, TargetRead>();
    let bytes = 0;
    const add = (one: TargetRead): void => {
      reads.set(one.target, one);
      bytes += one.slice?.sizeBytes ?? 0;
    };
    const getRoomBytes = (): number => (bytes === 0 ? Number.POSITIVE_INFINITY : Math.max(0, options.maxBytes - bytes));
    for (const [owner, ofOwner] of owners) {
      for (const one of ofOwner) add(inClientTerms(owner.take(one, getRoomBytes(), endedMs), options));
      owner.end();
    }
    for (const one of (await local)?.reads ?? []) add((one.slice?.sizeBytes ?? 0) > getRoomBytes() ? dropRecords(one) : one);
    return { reads: targets.map((target) => reads.get(target)!), bytes, isUrgent: false };
  }

  /**
   * Waits until the Fetch response can be sent, because a leader has data or the maximum wait has passed. Resolves to the monotonic time of
   * that moment.
   */
  async #wait(
    owners: readonly OwnerFetch[],
    local: Promise<FetchRead> | undefined,
    { maxWaitMs, context, stopWaiting }: FetchWaitOptions,
  ): Promise<number> {
    const { clock, waiters } = this.#services;
    const signal = context.connection.closed;
    const deadlineMs = clock.monotonicMs() + maxWaitMs;
    const { promise, resolve } = Promise.withResolvers<number>();
    let ofOwn: "waits" | "news" | "none" = local === undefined ? "none" : "waits";
    let isOver = false;
    const end = (nowMs: number): void => {
      isOver = true;
      resolve(nowMs);
    };
    const giveUp = (): void => end(clock.monotonicMs());
    const step = (): void => {
      if (isOver) return;
      const nowMs = clock.monotonicMs();
      const hasNews = ofOwn === "news" || owners.some((owner) => owner.hasNews) || waiters.isDraining || stopWaiting.aborted;
      const leftMs = Math.max(0, deadlineMs - nowMs);
      for (const owner of owners) owner.advance(leftMs, step);
      if (owners.some((owner) => owner.isAwaited)) return;
      if (!hasNews && !(ofOwn === "none" && owners.every((owner) => owner.isDone))) return;
      if (!owners.map((owner) => owner.renewOldEnds(nowMs, leftMs, step)).includes(true)) end(nowMs);
    };
    void local?.then(({ bytes, isUrgent }) => {
      ofOwn = bytes > 0 || isUrgent ? "news" : "none";
      step();
    });
    const timers = [clock.schedule(Math.max(0, maxWaitMs), step), clock.schedule(Math.max(0, maxWaitMs) + LATE_MS, giveUp)];
    signal.addEventListener("abort", giveUp);
    stopWaiting.addEventListener("abort", step);
    step();
    const endedMs = await promise;
    signal.removeEventListener("abort", giveUp);
    stopWaiting.removeEventListener("abort", step);
    for (const timer of timers) timer.cancel();
    return endedMs;
  }
}

/** Converts errors about topic ids for a client that fetches by name. The relay always asks the leader by topic id. */
function inClientTerms(one: TargetRead, { usesTopicIds }: FetchWaitOptions): TargetRead {
  const isAboutId = one.errorCode === ErrorCodes.UNKNOWN_TOPIC_ID || one.errorCode === ErrorCodes.INCONSISTENT_TOPIC_ID;
  if (isAboutId && !usesTopicIds) one.errorCode = ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION;
  return one;
}

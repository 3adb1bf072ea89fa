/** The share-partitions and share sessions of this broker. */
import { assert } from "../base/assert.ts";
import type { SharePartitionKey } from "../coordinator/share-state-port.ts";
import { type Timer, TimerQueue } from "../coordinator/timer-queue.ts";
import type { PartitionLog } from "../partition/partition-log.ts";
import { ConfigResourceType } from "../protocol/config-resource.ts";
import { streamKey } from "../storage/types.ts";
import { LoadedMemory } from "./loaded-memory.ts";
import { ShareMetrics } from "./share-metrics.ts";
import { SharePartition } from "./share-partition.ts";
import type { ShareParts } from "./share-parts.ts";
import { type ShareSession, ShareSessions } from "./share-sessions.ts";
import { readShareSettings, type ShareSettings } from "./share-settings.ts";
import { type Demand, type FetchResults, WaitingFetch } from "./waiting-fetch.ts";

/** The maximum number of share-partitions that are loaded only to measure the age of their oldest record. */
const MAX_WATCHED = 1_000;
/**
 * How long a share-partition stays loaded only to measure the age of its oldest record. It is longer than the pause between two lag
 * measurements of the group coordinator.
 */
const WATCH_MS = 120_000;

export class Shares {
  readonly sessions: ShareSessions;
  readonly #parts: ShareParts;
  readonly #timers: TimerQueue;
  readonly #memory: LoadedMemory;
  readonly #metrics: ShareMetrics;
  readonly #deferred = { count: 0 };
  /** The share-partitions by group, and then by `streamKey`. */
  readonly #groups = new Map<string, Map<string, SharePartition>>();
  /**
   * For each share-partition that was just unloaded, a promise for the end of its last state writes. If it is loaded again, it waits for
   * that promise before it reads its stored state.
   */
  readonly #lastWrites = new Map<string, Promise<void>>();
  /**
   * The share-partitions that `watch` has loaded only to measure the age of their oldest unfinished record. Each stays loaded at most until
   * its timer expires.
   */
  readonly #watched = new Map<SharePartition, Timer>();
  readonly #settings = new WeakMap<object, ShareSettings>();
  #isClosed = false;

  constructor(parts: ShareParts) {
    this.#parts = parts;
    this.#timers = new TimerQueue(parts.clock);
    this.#memory = new LoadedMemory(this.#timers);
    const budget = parts.clientState.count("share_sessions", parts.config.getNumber("group.share.max.share.sessions"));
    this.sessions = new ShareSessions(budget, !parts.config.isSet("group.share.max.share.sessions"), ({ groupId, memberId }) => {
      for (const partition of this.#groups.get(groupId)?.values() ?? []) partition.abandon(memberId);
    });
    this.#metrics = new ShareMetrics(parts, {
      listPartitions: () => this.#list(),
      sessions: this.sessions,
      deferred: this.#deferred,
      memory: this.#memory,
    });
  }

  getSettings(groupId: string): ShareSettings {
    const own = this.#parts.metadata.image.getConfigs(ConfigResourceType.GROUP, groupId);
    return this.#settings.getOrInsertComputed(own, () => readShareSettings(this.#parts.config, own));
  }

  find(key: SharePartitionKey): SharePartition | undefined {
    return this.#groups.get(key.groupId)?.get(streamKey(key));
  }

  /**
   * Returns the group's share-partition for this log, and loads it if necessary. It stays in memory until the caller calls its `release`.
   * Returns undefined if the broker is shutting down.
   */
  retain(groupId: string, log: PartitionLog): SharePartition | undefined {
    if (this.#isClosed) return undefined;
    const key = { groupId, topicId: log.topicId, partition: log.partition };
    if (this.find(key)?.log !== log) this.find(key)?.end("ended");
    const partition = this.find(key) ?? this.#open(key, log);
    partition.retain();
    return partition;
  }

  /**
   * Loads a share-partition only to report the age of its oldest unfinished record. That is needed if no member has fetched it since the
   * log was opened. The group coordinator calls this repeatedly. Once the oldest record is known, the next call releases the
   * share-partition. With delayed delivery, it stays loaded until a record is due.
   */
  watch(groupId: string, log: PartitionLog): void {
    const key = { groupId, topicId: log.topicId, partition: log.partition };
    const { isDelayed } = this.getSettings(groupId);
    const open = this.find(key);
    if (open?.log === log) {
      if (open.window === undefined || (isDelayed && !open.window.hasDue)) this.#watched.get(open)?.start(WATCH_MS);
      else this.#unwatch(open);
      return;
    }
    if (log.isCopy || this.#watched.size >= MAX_WATCHED || !this.#metrics.lacksAge(key, log, isDelayed)) return;
    const partition = this.retain(groupId, log);
    if (partition === undefined) return;
    const timer = this.#timers.create(() => this.#unwatch(partition));
    this.#watched.set(partition, timer);
    timer.start(WATCH_MS);
  }

  #unwatch(partition: SharePartition): void {
    this.#watched.get(partition)?.cancel();
    if (this.#watched.delete(partition)) partition.release();
  }

  /** Starts a ShareFetch that waits for records. It never rejects. The caller must release the batches in the results. */
  fetch(session: ShareSession, demand: Demand): Promise<FetchResults> {
    session.waiting = new WaitingFetch(demand, this.#timers);
    return session.waiting.results;
  }

  /** Unloads a share-partition whose stored state was replaced or deleted. */
  drop(key: SharePartitionKey): void {
    this.find(key)?.end("ended");
    this.#metrics.forget(key);
  }

  /**
   * Unloads all share-partitions at shutdown. Waiting fetches get an error, so that their members look for the next leader. Acquired
   * records are not released, because a release would store their increased delivery count.
   */
  close(): void {
    this.#isClosed = true;
    for (const partition of this.#list()) partition.end("ended");
    for (const session of this.sessions.list()) this.sessions.end(session);
    this.#timers.close();
  }

  #list(): SharePartition[] {
    return [...this.#groups.values()].flatMap((partitions) => [...partitions.values()]);
  }

  #open(key: SharePartitionKey, log: PartitionLog): SharePartition {
    const { groupId } = key;
    const place = streamKey(key);
    const name = `${place}:${groupId}`;
    const group = this.#groups.get(groupId) ?? new Map<string, SharePartition>();
    assert(!group.has(place), "a share-partition has one window at a time");
    const partition: SharePartition = new SharePartition({
      parts: this.#parts,
      timers: this.#timers,
      memory: this.#memory,
      deferredOfBroker: this.#deferred,
      key,
      log,
      after: this.#lastWrites.get(name),
      getSettings: () => this.getSettings(groupId),
      makeCounter: () => this.#metrics.counterOf(key),
      onEnded: (lastWrites, isUnused) => {
        this.#unwatch(partition);
        group.delete(place);
        if (group.size === 0) this.#groups.delete(groupId);
        if (isUnused) this.#metrics.remember(partition);
        else this.#metrics.forget(key);
        if (lastWrites !== undefined) this.#noteLastWrites(name, lastWrites);
      },
    });
    this.#groups.set(groupId, group.set(place, partition));
    return partition;
  }

  #noteLastWrites(name: string, lastWrites: Promise<void>): void {
    this.#lastWrites.set(name, lastWrites);
    const forget = () => this.#lastWrites.get(name) === lastWrites && this.#lastWrites.delete(name);
    lastWrites.then(forget).catch(this.#parts.onBug);
  }
}

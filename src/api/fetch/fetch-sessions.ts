/**
 * Incremental fetch sessions (KIP-227). The broker remembers a client's partitions, and returns only those that have changed. The rules for
 * epochs, creation and eviction are those of Kafka's FetchSessionCache, with a single shard.
 *
 * A session can be used from any connection, but only by the principal that created it, because its responses reveal topics. The session
 * epoch orders the requests. It is checked again when the response is built, because another request may have used the session during the
 * long poll.
 *
 * The memory for the partitions of all sessions is limited. An application that has used up its share of that memory fetches without a
 * session.
 */
import type { Clock } from "../../base/clock.ts";
import type { Random } from "../../base/random.ts";
import type { StateBudget } from "../../flow/state/state-budget.ts";
import type { OwnerName, StateOwner } from "../../flow/state/state-owners.ts";
import { CLOSING_EPOCH, nextSessionEpoch, OPENING_EPOCH } from "../../protocol/session-epoch.ts";
import { type FetchTarget, isSameTopic } from "./fetch-read.ts";
import { type PartitionName, type PartitionResult, SessionPartitions, weighPartition } from "./session-partitions.ts";

export interface FetchSession {
  readonly id: number;
  readonly principal: string;
  readonly usesTopicIds: boolean;
  /** The application that has opened the session. */
  readonly opener?: OwnerName | undefined;
  readonly owner: StateOwner;
  /** How much of the budget for fetch sessions is charged to `owner` for this session's partitions. */
  weight: number;
  readonly createdMs: number;
  lastUsedMs: number;
  /** The epoch that the next request must carry. */
  epoch: number;
  readonly partitions: SessionPartitions;
}

/** An incremental fetch. Its request has advanced the epoch of `session` to `epoch`. */
export interface SessionFetch {
  readonly kind: "incremental";
  readonly session: FetchSession;
  readonly epoch: number;
}

/** A "full" fetch lists all partitions and may create a session. A "sessionless" fetch lists all partitions and creates none. */
export type FetchContext =
  | { readonly kind: "full"; readonly targets: readonly FetchTarget[] }
  | { readonly kind: "sessionless"; readonly targets: readonly FetchTarget[] }
  | SessionFetch
  | { readonly kind: "unknown-session" | "wrong-epoch" | "topic-id-mismatch" };

export type OpenFetch = Extract<FetchContext, { kind: "full" | "sessionless" | "incremental" }>;

export interface FetchSessionRequest {
  readonly principal: string;
  readonly sessionId: number;
  readonly sessionEpoch: number;
  readonly usesTopicIds: boolean;
  readonly targets: readonly FetchTarget[];
  readonly forgotten: readonly PartitionName[];
}

export const NO_SESSION = 0;
/**
 * A fetch session that is older than this may be evicted for a larger one. A session that has been unused for this long may be evicted for
 * any new session.
 */
export const MIN_EVICTION_AGE_MS = 120_000;
/**
 * When the cache is full and a search finds no fetch session to evict, the search is skipped for up to this long. The limit exists because
 * sessions can shrink, and so become evictable.
 */
const REFUSAL_MS = 1_000;

/**
 * Scratch space for `mayHaveDuplicates`. It maps the low bits of a partition number to its index in the list. Entries left by earlier
 * requests are harmless.
 */
const lastPlaces = new Int32Array(4096);

function keyOf(usesTopicIds: boolean, target: PartitionName): string {
  return `${usesTopicIds ? target.topicId : target.topicName}:${target.partition}`;
}

export class FetchSessions {
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #maxSessions: number;
  readonly #budget: StateBudget;
  /** The fetch sessions by id, with the least recently used one first. */
  readonly #sessions = new Map<number, FetchSession>();
  #evictions = 0;
  /**
   * The result of the last failed search for a fetch session to evict. It is cached because a consumer without a session asks for a new
   * session in every request, and each would repeat the search.
   */
  #refusal = { untilMs: 0, upToSize: 0 };

  constructor(clock: Clock, random: Random, maxSessions: number, budget: StateBudget) {
    this.#budget = budget;
    this.#clock = clock;
    this.#random = random;
    this.#maxSessions = maxSessions;
  }

  get size(): number {
    return this.#sessions.size;
  }

  listOpeners(): Iterable<readonly [OwnerName, number]> {
    return this.#sessions.values().flatMap(({ opener }) => (opener === undefined ? [] : [[opener, 1] as const]));
  }

  get evictions(): number {
    return this.#evictions;
  }

  /** Determines the kind of a fetch and its partitions. An incremental fetch updates its session. */
  open(request: FetchSessionRequest): FetchContext {
    const known = this.#sessions.get(request.sessionId);
    const session = known?.principal === request.principal ? known : undefined;
    if (request.sessionEpoch === OPENING_EPOCH || request.sessionEpoch === CLOSING_EPOCH) {
      if (session !== undefined) this.#end(session);
      return { kind: request.sessionEpoch === CLOSING_EPOCH ? "sessionless" : "full", targets: dropRepeated(request) };
    }
    if (session === undefined) return { kind: "unknown-session" };
    if (session.epoch !== request.sessionEpoch) return { kind: "wrong-epoch" };
    if (session.usesTopicIds !== request.usesTopicIds) return { kind: "topic-id-mismatch" };
    for (const target of request.targets) session.partitions.put(target);
    for (const name of request.forgotten) session.partitions.forget(name);
    if (session.partitions.size === 0) {
      this.#end(session);
      return { kind: "sessionless", targets: dropRepeated(request) };
    }
    this.#touch(session);
    const grown = session.partitions.weight - session.weight;
    if (grown > 0 && !this.#admit(session.owner, grown)) {
      this.#end(session);
      return { kind: "unknown-session" };
    }
    if (grown !== 0) this.#charge(session, grown);
    session.epoch = nextSessionEpoch(session.epoch);
    return { kind: "incremental", session, epoch: session.epoch };
  }

  #end(session: FetchSession): void {
    this.#sessions.delete(session.id);
    this.#charge(session, -session.weight);
    session.partitions.close();
  }

  #charge(session: FetchSession, weight: number): void {
    session.weight += weight;
    this.#budget.add(session.owner, weight, weight);
  }

  /**
   * Returns whether the budget for fetch sessions lets `owner` add partitions of this `weight`. While the budget is full, sessions that
   * have been unused for 2 minutes are evicted first. The session of a client that has disconnected would otherwise stay.
   */
  #admit(owner: StateOwner, weight: number): boolean {
    while (this.#budget.isFull) {
      const oldest = this.#sessions.values().next().value;
      if (oldest === undefined || this.#clock.monotonicMs() - oldest.lastUsedMs <= MIN_EVICTION_AGE_MS) break;
      this.#end(oldest);
      this.#evictions += 1;
    }
    return this.#budget.admit(owner, weight);
  }

  #touch(session: FetchSession): void {
    session.lastUsedMs = this.#clock.monotonicMs();
    this.#sessions.delete(session.id);
    this.#sessions.set(session.id, session);
  }

  /** Creates a session from the response to a full fetch. Returns its id, or NO_SESSION if there is no room. */
  create(
    { principal, usesTopicIds, opener, owner }: Pick<FetchSession, "opener" | "owner" | "principal" | "usesTopicIds">,
    targets: readonly FetchTarget[],
    results: readonly PartitionResult[],
  ): number {
    const nowMs = this.#clock.monotonicMs();
    const weight = targets.reduce((sum, target) => sum + weighPartition(usesTopicIds ? target.topicId : target.topicName), 0);
    if (!this.#admit(owner, weight)) return NO_SESSION;
    if (this.#sessions.size >= this.#maxSessions && !this.#tryEvict(targets.length, nowMs)) return NO_SESSION;
    const partitions = new SessionPartitions(usesTopicIds);
    for (const target of targets) partitions.put(target);
    partitions.listAwake();
    partitions.remember(results);
    const id = this.#newId();
    const epoch = nextSessionEpoch(OPENING_EPOCH);
    const session = { id, principal, usesTopicIds, opener, owner, weight: 0, createdMs: nowMs, lastUsedMs: nowMs, epoch, partitions };
    this.#sessions.set(id, session);
    this.#charge(session, partitions.weight);
    return id;
  }

  #newId(): number {
    for (;;) {
      const id = 1 + this.#random.nextInt(0x7fffffff - 1);
      if (!this.#sessions.has(id)) return id;
    }
  }

  /** Returns whether the cache has room for a new fetch session with `size` partitions, if necessary by evicting another. */
  hasRoom(size: number): boolean {
    return this.#sessions.size < this.#maxSessions || this.#findVictim(size, this.#clock.monotonicMs()) !== undefined;
  }

  #tryEvict(newSize: number, nowMs: number): boolean {
    const victim = this.#findVictim(newSize, nowMs);
    if (victim === undefined) return false;
    this.#end(victim);
    this.#evictions += 1;
    return true;
  }

  /**
   * Picks a fetch session to evict in favour of a new one with `newSize` partitions. That is the least recently used session, if it has
   * been unused for 2 minutes. Otherwise it is the smallest session that is older than 2 minutes, if that is smaller than the new one.
   */
  #findVictim(newSize: number, nowMs: number): FetchSession | undefined {
    if (nowMs < this.#refusal.untilMs && newSize <= this.#refusal.upToSize) return undefined;
    const oldest = this.#sessions.values().next().value;
    if (oldest === undefined || nowMs - oldest.lastUsedMs > MIN_EVICTION_AGE_MS) return oldest;
    let smallest: FetchSession | undefined;
    let untilMs = Math.min(nowMs + REFUSAL_MS, oldest.lastUsedMs + MIN_EVICTION_AGE_MS);
    for (const session of this.#sessions.values()) {
      if (nowMs - session.createdMs <= MIN_EVICTION_AGE_MS) untilMs = Math.min(untilMs, session.createdMs + MIN_EVICTION_AGE_MS);
      else if (smallest === undefined || session.partitions.size < smallest.partitions.size) smallest = session;
    }
    this.#refusal = { untilMs, upToSize: smallest?.partitions.size ?? Number.POSITIVE_INFINITY };
    return newSize > this.#refusal.upToSize ? smallest : undefined;
  }

  /**
   * Returns, for each of `results`, whether the incremental Fetch response must include that partition. It also remembers in the session
   * what the client is sent. Returns undefined if another request has used the session meanwhile (INVALID_FETCH_SESSION_EPOCH). `results`
   * must match the partitions that `listAwake` last returned, in the same order.
   */
  select(session: FetchSession, epoch: number, results: readonly PartitionResult[]): boolean[] | undefined {
    return session.epoch === epoch ? session.partitions.select(results) : undefined;
  }
}

/**
 * Returns false if the request certainly lists no partition twice. The check builds no map key for each partition, because clients without
 * a fetch session list all their partitions in every request. It relies on such clients listing the partitions of a topic together, and
 * returns true otherwise.
 */
export function mayHaveDuplicates(targets: readonly FetchTarget[]): boolean {
  const topics = new Set<string>();
  let topicStart = 0;
  for (let at = 0; at < targets.length; at++) {
    const target = targets[at]!;
    if (at === 0 || !isSameTopic(target, targets[topicStart]!)) {
      const topic = target.topicName || target.topicId;
      if (topics.has(topic)) return true;
      topics.add(topic);
      topicStart = at;
    }
    const cell = target.partition & (lastPlaces.length - 1);
    const place = lastPlaces[cell]!;
    if (place >= topicStart && place < at && (targets[place]!.partition & (lastPlaces.length - 1)) === cell) return true;
    lastPlaces[cell] = at;
  }
  return false;
}

/** Removes duplicate partitions. The last entry for a partition wins, at the position of the first. */
function dropRepeated(request: FetchSessionRequest): readonly FetchTarget[] {
  if (!mayHaveDuplicates(request.targets)) return request.targets;
  const byKey = new Map<string, FetchTarget>();
  for (const target of request.targets) byKey.set(keyOf(request.usesTopicIds, target), target);
  return byKey.size === request.targets.length ? request.targets : [...byKey.values()];
}

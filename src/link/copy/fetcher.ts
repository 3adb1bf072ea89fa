/**
 * Fetches partitions from one broker of a link's source cluster, on its own connection. The next fetch is sent before the batches of the
 * previous one are appended, and the fetcher does not wait for them to become durable. So it holds at most two responses in memory.
 *
 * Invariant: no fetched batch is left out, because the local log would take the missing offsets for a gap that the source has too. So if a
 * batch cannot be appended, its partition is removed from the fetcher, and the partition's later batches are dropped.
 */

import { assert } from "../../base/assert.ts";
import type { RateLimiter } from "../../base/rates/rate-limiter.ts";
import { ignoreTrouble, Trouble } from "../../base/trouble.ts";
import type { ClientConnection } from "../../client/client-connection.ts";
import { kafkaTrouble } from "../../client/client-troubles.ts";
import type { KafkaClient } from "../../client/kafka-client.ts";
import type { LinkStop } from "../../metadata/topics/copied-topics.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import type { LinkProblem } from "../../protocol/links/link-reports.ts";
import { type FetchResponse, fetchApi, type PartitionData } from "../../protocol/messages/fetch.ts";
import { FOLLOWING_LAG_MS } from "../link-ports.ts";
import { toProblem } from "../link-problems.ts";
import { type AppendHooks, appendFetched, findNextOffset } from "./append-fetched.ts";
import type { CopiedPartition } from "./copied-partition.ts";
import { type CopyOptions, invalidAnswer, toOffset } from "./copy-context.ts";
import { type FetchLimits, FetchSession, type FetchState } from "./fetch-session.ts";
import { MAX_THROTTLE_MS, sourceTrouble } from "./source-questions.ts";
import { StableEnds } from "./stable-ends.ts";

export interface FetcherKind {
  readonly nodeId: number;
  readonly isBackfill: boolean;
  /**
   * Whether the source's topic ids are known. A Fetch request names either all its topics by id or none, so each case has its own fetcher.
   */
  readonly hasTopicIds: boolean;
}

/** What all fetchers of a broker share. */
export interface FetcherBudget {
  readonly limiter: RateLimiter;
  fetchers: number;
  isDraining: boolean;
}

/**
 * The callbacks from a fetcher to the `LinkCopier` that created it. Before the fetcher calls `retry`, `refuse`, `assignFetcher` or `skip`
 * for a partition, it has stopped fetching that partition.
 */
export interface FetcherOwner {
  retry(copy: CopiedPartition, problem?: LinkProblem): void;
  refuse(copy: CopiedPartition, stop: LinkStop): void;
  /**
   * Hands the partition to the right fetcher. That depends on its leader at the source, and on whether it is copying a backlog
   * (`isBackfill`).
   */
  assignFetcher(copy: CopiedPartition, isBackfill: boolean): void;
  /** Tells the copier that the source has no batch below this offset, so that copying must continue there. */
  skip(copy: CopiedPartition, offset: number): void;
  /**
   * Fetches some batches of the partition from the source, from `offset` on. It uses another connection than the fetcher's. Rejects with a
   * Trouble.
   */
  fetchAt(copy: CopiedPartition, offset: number): Promise<Uint8Array>;
  countBytes(bytes: number): void;
  onEnded(fetcher: Fetcher): void;
}

interface Answer {
  readonly response: FetchResponse;
  readonly version: number;
  readonly askedAtMs: number;
}

interface Load {
  readonly fetchState: FetchState;
  readonly fromOffset: number;
  readonly nextOffset: number;
  readonly records: Uint8Array;
  readonly row: PartitionData;
}

const MEBIBYTE = 1024 * 1024;
/** The `maxWaitMs` of a fetch. The lag of an idle partition is up to twice this. */
const MAX_WAIT_MS = 400;
const MAX_ANSWER_BYTES = 8 * MEBIBYTE;
/**
 * The budget for the `maxBytes` of all Fetch requests that this broker has in flight to source clusters. Each fetcher gets an equal share,
 * but between 1 and 8 MiB.
 */
const ALL_ANSWERS_BYTES = 48 * MEBIBYTE;
const LEAST_LIMITED_BYTES = 16 * 1024;
/**
 * The minimum interval between fetches that return no records. It prevents a busy loop if the source responds at once instead of waiting
 * for `maxWaitMs`.
 */
const IDLE_PAUSE_MS = 50;
const WAL_PAUSE_MS = 10;
const VERSIONS = { withoutReplicas: 10, withoutTopicIds: 12, withCheckedSessions: 13, highest: 16 };
const NO_RECORDS = new Uint8Array(0);

export class Fetcher {
  readonly kind: FetcherKind;
  readonly #options: CopyOptions;
  readonly #client: KafkaClient;
  readonly #owner: FetcherOwner;
  readonly #budget: FetcherBudget;
  readonly #session: FetchSession;
  /**
   * The state of each partition of this fetcher, by "TOPIC-PARTITION". Requests follow this order. A partition that has just received
   * records moves to the end, so that all get their turn.
   */
  readonly #fetchStates = new Map<string, FetchState>();
  /**
   * Maps each source topic id to the topic's name, because newer Fetch responses have only ids. It is built again after a
   * partition has joined or left.
   */
  #topicNames: ReadonlyMap<string | null, string> | undefined;
  readonly #closing = new AbortController();
  #maxVersion: number;
  #askedAtMs: number | undefined;
  /** Whether the last request has asked the source to wait for records. */
  #wasLongPoll = false;

  constructor(kind: FetcherKind, client: KafkaClient, owner: FetcherOwner, budget: FetcherBudget, options: CopyOptions) {
    this.kind = kind;
    this.#client = client;
    this.#owner = owner;
    this.#budget = budget;
    this.#options = options;
    this.#session = new FetchSession(!kind.isBackfill);
    this.#maxVersion = kind.hasTopicIds ? VERSIONS.highest : VERSIONS.withoutTopicIds;
    budget.fetchers += 1;
    this.#run().catch(options.onBug);
  }

  get copies(): CopiedPartition[] {
    return [...this.#fetchStates.values()].map(({ copy }) => copy);
  }

  /** How long the current request has been waiting for the source's response. */
  get silentMs(): number {
    return this.#askedAtMs === undefined ? 0 : this.#options.clock.monotonicMs() - this.#askedAtMs;
  }

  add(copy: CopiedPartition): void {
    const [position, levelAtMs] = [copy.log!.logEndOffset, this.#options.clock.monotonicMs()];
    assert(!this.#closing.signal.aborted, "a fetcher that has ended takes no partition", copy.name);
    assert(!this.#fetchStates.has(copy.name), "a partition is in a fetcher only once", copy.name);
    const offsets = { position, appendedOffset: position, askedOffset: -1, highWatermark: undefined };
    this.#fetchStates.set(copy.name, { copy, stableEnds: new StableEnds(), ...offsets, levelAtMs, emptyAnswers: 0 });
    this.#topicNames = undefined;
  }

  /** Removes a partition, and returns whether the fetcher had it. Removing the last partition closes the fetcher. */
  remove(copy: CopiedPartition): boolean {
    const fetchState = this.#fetchStates.get(copy.name);
    if (fetchState?.copy !== copy) return false;
    this.#fetchStates.delete(copy.name);
    this.#topicNames = undefined;
    this.#session.forget(fetchState);
    if (this.#fetchStates.size > 0) return true;
    this.#closing.abort(new Trouble({ code: "source-closed", message: "the connection to the source was closed", retryable: true }));
    this.#client.close();
    this.#budget.fetchers -= 1;
    assert(this.#budget.fetchers >= 0, "a fetcher ends once");
    this.#owner.onEnded(this);
    return true;
  }

  #has(fetchState: FetchState): boolean {
    return this.#fetchStates.get(fetchState.copy.name) === fetchState;
  }

  #retry({ copy }: FetchState, problem?: LinkProblem): void {
    if (this.remove(copy)) this.#owner.retry(copy, problem);
  }

  async #run(): Promise<void> {
    try {
      this.#askedAtMs = this.#options.clock.monotonicMs();
      const connection = await this.#client.broker(this.kind.nodeId);
      // Older Kafka versions do not check leader epochs within a fetch session, so no session is used with them. The fetcher would
      // otherwise miss a leader change, and go on fetching from a follower.
      if (connection.pickVersion(fetchApi, {}) < VERSIONS.withCheckedSessions) this.#session.decline();
      let next = this.#fetch(connection, undefined, []);
      for (;;) {
        const answer = await next;
        this.#closing.signal.throwIfAborted();
        const loads = this.#read(answer);
        next = this.#fetch(connection, answer, loads);
        next.catch(() => {});
        await this.#appendAll(loads);
      }
    } catch (error) {
      const problem = toProblem(error);
      for (const fetchState of [...this.#fetchStates.values()]) this.#retry(fetchState, problem);
    } finally {
      this.#client.close();
    }
  }

  async #fetch(connection: ClientConnection, last: Answer | undefined, loads: readonly Load[]): Promise<Answer> {
    const { clock } = this.#options;
    const { signal } = this.#closing;
    signal.throwIfAborted();
    this.#askedAtMs = undefined;
    if (last !== undefined) {
      const tookMs = clock.monotonicMs() - last.askedAtMs;
      const isIdle = !loads.some(({ fromOffset, nextOffset }) => nextOffset > fromOffset);
      const pauseMs = Math.max(
        Math.min(last.response.throttleTimeMs, MAX_THROTTLE_MS),
        isIdle && this.#wasLongPoll ? IDLE_PAUSE_MS - tookMs : 0,
      );
      if (pauseMs > 0) await clock.sleep(pauseMs, signal);
      const bytes = loads.reduce((sum, { records }) => sum + records.length, 0);
      if (this.kind.isBackfill && Number.isFinite(this.#budget.limiter.bytesPerSecond))
        await this.#budget.limiter.spend(bytes, tookMs, signal);
      signal.throwIfAborted();
    }
    const version = connection.pickVersion(fetchApi, { max: this.#maxVersion });
    const request = this.#session.makeRequest(this.#fetchStates, this.#getLimits());
    this.#wasLongPoll = request.maxWaitMs > 0;
    const askedAtMs = clock.monotonicMs();
    this.#askedAtMs = askedAtMs;
    const response = await connection.request(fetchApi, request, { max: version });
    this.#askedAtMs = undefined;
    return { response, version, askedAtMs };
  }

  #getLimits(): FetchLimits {
    const { fetchers, limiter } = this.#budget;
    const shareBytes = Math.max(MEBIBYTE, Math.min(MAX_ANSWER_BYTES, Math.floor(ALL_ANSWERS_BYTES / fetchers)));
    if (!this.kind.isBackfill) return { maxWaitMs: MAX_WAIT_MS, maxBytes: shareBytes, partitionMaxBytes: MAX_ANSWER_BYTES / 2 };
    const limitedBytes = Math.min(Math.floor(limiter.bytesPerSecond / 4), this.#options.bandwidth.backgroundLimiter.portionBytes);
    const maxBytes = Math.min(shareBytes, Math.max(LEAST_LIMITED_BYTES, limitedBytes));
    return { maxWaitMs: MAX_WAIT_MS, maxBytes, partitionMaxBytes: maxBytes };
  }

  /** Advances the fetch positions, and returns the batches to append. */
  #read({ response, version, askedAtMs }: Answer): Load[] {
    if (isSessionError(response.errorCode)) {
      this.#session.reset();
      return [];
    }
    if (response.errorCode !== ErrorCodes.NONE) throw kafkaTrouble(response.errorCode, "a fetch from the source");
    // When the source throttles a fetch, its response is empty even if the partitions have records. Kafka may then not have applied the
    // request to the fetch session either, so the session is reset.
    const isThrottled = response.throttleTimeMs > 0 && response.responses.length === 0;
    const isFull = this.kind.isBackfill || response.sessionId === 0;
    if (isThrottled) this.#session.reset();
    else if (!this.kind.isBackfill) this.#session.noteAnswer(response.sessionId);
    const loads = new Map<FetchState, Load>();
    this.#topicNames ??= new Map(this.copies.map(({ entry, topic }) => [entry.sourceTopicId, topic]));
    // A row with an error removes its partition, which clears the field.
    const topicNames = this.#topicNames;
    for (const { topic, topicId, partitions } of response.responses) {
      const name = version > VERSIONS.withoutTopicIds ? topicNames.get(topicId) : topic;
      if (name === undefined) continue;
      for (const row of partitions) {
        const fetchState = this.#fetchStates.get(`${name}-${row.partitionIndex}`);
        const load =
          fetchState === undefined || fetchState.askedOffset < 0 || loads.has(fetchState) ? undefined : this.#readRow(fetchState, row);
        if (load !== undefined) loads.set(load.fetchState, load);
      }
    }
    if (isThrottled) return [];
    const nowMs = this.#options.clock.monotonicMs();
    for (const fetchState of this.#fetchStates.values()) {
      const { copy, highWatermark, askedOffset, position } = fetchState;
      // Record the source's end offset, from which the lag is computed. Within a fetch session, a partition that the response omits is
      // unchanged, so its last high watermark still holds. A high watermark below the fetch offset is ignored, because a newly elected
      // source leader may briefly report one that is too low.
      if (highWatermark === undefined || highWatermark < askedOffset || (isFull && !loads.has(fetchState))) continue;
      copy.noteSourceEnd(highWatermark, askedAtMs);
      fetchState.stableEnds.advance(copy.log!, highWatermark);
      if (position >= highWatermark) fetchState.levelAtMs = nowMs;
    }
    const all = [...loads.values()];
    if (version < VERSIONS.withoutTopicIds && all.every(({ records }) => records.length === 0)) this.#passEmptyEnds(all);
    return all;
  }

  #readRow(fetchState: FetchState, row: PartitionData): Load | undefined {
    const { copy, position: fromOffset } = fetchState;
    const highWatermark = toOffset(row.highWatermark);
    if (row.errorCode !== ErrorCodes.NONE || highWatermark === undefined) {
      copy.wasOutOfRange = row.errorCode === ErrorCodes.OFFSET_OUT_OF_RANGE;
      const trouble =
        row.errorCode === ErrorCodes.NONE ? invalidAnswer(`the end ${row.highWatermark}`) : sourceTrouble(row.errorCode, copy);
      this.#retry(fetchState, toProblem(trouble));
      return undefined;
    }
    // The source cluster redirects this fetcher to a follower. But the fetcher needs the leader's end offset, which shows how much a
    // failover could lose. So it falls back to an older Fetch version, which is never redirected.
    if (row.preferredReadReplica >= 0) {
      this.#maxVersion = VERSIONS.withoutReplicas;
      this.#session.reset();
    }
    const records = row.records instanceof Uint8Array ? row.records : NO_RECORDS;
    fetchState.highWatermark = highWatermark;
    fetchState.stableEnds.reported = toOffset(row.lastStableOffset) ?? 0;
    fetchState.position = findNextOffset(records, fromOffset);
    if (records.length > 0) {
      fetchState.emptyAnswers = 0;
      this.#fetchStates.delete(copy.name);
      this.#fetchStates.set(copy.name, fetchState);
    }
    return { fetchState, fromOffset, nextOffset: fetchState.position, records, row };
  }

  /**
   * Keeps the copy of a compacted partition from getting stuck below the source's high watermark. Older Kafka versions can compact away the
   * last batches of a log, and then return nothing for those offsets. So after three empty responses, the copy skips to the high watermark.
   *
   * This is not done for newer sources. They cover such offsets with an empty batch. An empty response from them may only mean that they
   * are still loading records from an object store.
   */
  #passEmptyEnds(loads: readonly Load[]): void {
    const { metadata, topicRules } = this.#options;
    if (!this.kind.isBackfill || this.#maxVersion === VERSIONS.withoutReplicas) return;
    for (const { fetchState } of loads) {
      const { copy, position, highWatermark = 0 } = fetchState;
      const topic = metadata.image.getTopicById(copy.topicId);
      if (position >= highWatermark || topic === undefined || !topicRules.get(topic).isCompacted || ++fetchState.emptyAnswers < 3) continue;
      if (this.remove(copy)) this.#owner.skip(copy, highWatermark);
    }
  }

  async #appendAll(loads: readonly Load[]): Promise<void> {
    const { storage, onBug } = this.#options;
    const filled = loads.filter(({ records }) => records.length > 0);
    for (const load of loads) {
      if (this.kind.isBackfill && load.records.length > 0) await this.#pause();
      if (!this.#has(load.fetchState)) continue;
      const log = load.fetchState.copy.log!;
      const endBefore = log.logEndOffset;
      try {
        await this.#append(load, filled.length === 1 && filled[0] === load);
      } finally {
        if (log.logEndOffset > endBefore)
          storage
            .whenDurable()
            .then(() => load.fetchState.copy.onDurable(), ignoreTrouble)
            .catch(onBug);
      }
    }
  }

  async #append({ fetchState, fromOffset, nextOffset, records, row }: Load, isAlone: boolean): Promise<void> {
    const { copy } = fetchState;
    const log = copy.log!;
    assert(
      fromOffset === fetchState.appendedOffset,
      "a partition whose batches were not all appended has left the fetcher",
      copy.name,
      fromOffset,
    );
    assert(nextOffset >= fromOffset, "a fetch moves no position back", copy.name, nextOffset);
    if (log.logEndOffset !== fromOffset) return this.#retry(fetchState);
    const hooks: AppendHooks = {
      isWanted: () => this.#has(fetchState),
      pause: () => this.#pause(),
      fetchAt: (offset) => this.#owner.fetchAt(copy, offset),
      countBytes: (bytes) => {
        this.#owner.countBytes(bytes);
        if (this.kind.isBackfill) this.#options.bandwidth.backgroundLimiter.spend(bytes);
      },
      // A backfill, which copies a partition's backlog, reserves WAL space without a `sender`. Otherwise its waits for space would be
      // counted as waits of producers.
      sender: this.kind.isBackfill ? undefined : this,
      signal: this.#closing.signal,
    };
    const outcome = records.length === 0 ? "done" : await appendFetched(this.#options, copy, records, hooks);
    if (!this.#has(fetchState)) return;
    if (typeof outcome === "object") {
      this.remove(copy);
      return this.#owner.refuse(copy, outcome);
    }
    if (outcome === "not-owner" || log.logEndOffset !== nextOffset) return this.#retry(fetchState);
    // A Fetch response always has its first batch in full, whatever its size (KIP-74). So if this is the only partition with data in the
    // response (`isAlone`), that data must contain a complete new batch. Otherwise the response is invalid.
    if (isAlone && nextOffset === fromOffset) return this.#retry(fetchState, toProblem(invalidAnswer(`no new batch for ${copy.name}`)));
    fetchState.appendedOffset = nextOffset;
    copy.problem = null;
    copy.failures = 0;
    const highWatermark = Number(row.highWatermark);
    const logStartOffset = toOffset(row.logStartOffset);
    if (logStartOffset !== undefined && logStartOffset <= Math.min(highWatermark, nextOffset)) {
      copy.sourceStartOffset = Math.max(logStartOffset, copy.sourceStartOffset ?? 0);
      log.noteSourceLogStart(logStartOffset);
    }
    if (this.#belongsElsewhere(fetchState) && this.remove(copy)) this.#owner.assignFetcher(copy, !this.kind.isBackfill);
  }

  #belongsElsewhere({ copy, position, highWatermark = 0, levelAtMs }: FetchState): boolean {
    if (this.kind.isBackfill) return position >= highWatermark || (copy.ownLagMs ?? FOLLOWING_LAG_MS) < FOLLOWING_LAG_MS / 2;
    return !copy.isFollowing && position < highWatermark && this.#options.clock.monotonicMs() - levelAtMs >= FOLLOWING_LAG_MS;
  }

  async #pause(): Promise<void> {
    const { clock } = this.#options;
    const { signal } = this.#closing;
    await new Promise<void>((resolve) => clock.defer(resolve));
    while (this.kind.isBackfill && !signal.aborted && this.#mustYield) await clock.sleep(WAL_PAUSE_MS, signal);
  }

  /**
   * Whether copying a backlog (a backfill) must pause now. It pauses while the broker drains, while the WAL is at least half full, and
   * while producers need the network.
   */
  get #mustYield(): boolean {
    const { wal, storage } = this.#options;
    return this.#budget.isDraining || 2 * wal.usedBlocks >= wal.capacityBlocks || storage.admission.mustBackgroundWait;
  }
}

function isSessionError(errorCode: number): boolean {
  const { FETCH_SESSION_ID_NOT_FOUND, INVALID_FETCH_SESSION_EPOCH, FETCH_SESSION_TOPIC_ID_ERROR } = ErrorCodes;
  return (
    errorCode === FETCH_SESSION_ID_NOT_FOUND || errorCode === INVALID_FETCH_SESSION_EPOCH || errorCode === FETCH_SESSION_TOPIC_ID_ERROR
  );
}

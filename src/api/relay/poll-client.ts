/**
 * A broker can act as a relay, which forwards its clients' requests to leaders in other zones. This class sends the relay's fetches,
 * called polls, to one leader. A poll may outlast the client's Fetch request, if another leader responds first. Its result is then kept for
 * a second, and serves a later Fetch with the same position and leader epoch.
 *
 * The relay knows nothing about a partition's log except what the leader has reported.
 */
import type { TimerHandle } from "../../base/clock.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import { fetchApi } from "../../protocol/messages/fetch.ts";
import type { RangeReader } from "../../storage/storage.ts";
import { type RecordsSlice, type StreamId, streamKey } from "../../storage/types.ts";
import type { RelayLane } from "../../zones/lanes/relay-lane.ts";
import type { Relay } from "../../zones/relay.ts";
import type { LogEnds, TargetRead } from "../fetch/fetch-read.ts";
import type { ApiServices } from "../services.ts";
import { decodePollAnswer, encodePoll, type PollChange, type PollNews, type PollPosition } from "./poll-messages.ts";
import { loadNamed, loadSent, type NotLoaded } from "./poll-records.ts";

type Services = Pick<ApiServices, "clock" | "logger" | "metadata" | "storage">;

/** One partition of the client's current Fetch request, with its fetch position and size limit. */
export interface Wanted extends StreamId, Omit<PollPosition, "ownerReads"> {
  /** The partition's leader epoch according to this broker's cluster metadata. */
  readonly leaderEpoch: number;
  readonly isReadCommitted: boolean;
}

export interface PollLimits {
  readonly apiVersion: number;
  readonly isReadCommitted: boolean;
  readonly minBytes: number;
  readonly maxBytes: number;
  readonly maxWaitMs: number;
}

/** What the leader has returned for one partition. It has records, an error or a diverging epoch. */
export type PollResult = Pick<TargetRead, "errorCode" | "divergingEpoch" | "aborted" | "slice">;

export interface PolledPartition {
  readonly handle: number;
  readonly topicId: string;
  readonly reader: RangeReader;
  /** The fetch position that the leader currently has for this partition in the incremental session, if it has one. */
  asked: (Wanted & PollPosition) | undefined;
  isKnownToOwner: boolean;
  ownerReads: boolean;
  ends: LogEnds | undefined;
  /** The monotonic time at which the leader last confirmed the log offsets in `ends`. */
  endsMs: number;
  /**
   * True if the leader last returned KAFKA_STORAGE_ERROR for the partition. Only the first such error ends the client's long poll.
   * Otherwise each Fetch would end at once while the leader cannot open the partition.
   */
  hasStorageError: boolean;
  /** What the leader has returned for the fetch position in `asked`. */
  result: PollResult | undefined;
}

export const RESULT_KEPT_MS = 1_000;
/** After this relay has failed to read from the bucket, it asks the leader to send records over the connection for this long. */
const DIRECT_MS = 5_000;
const NO_HEAD = new Uint8Array(0);

export class PollClient {
  readonly lane: RelayLane;
  /**
   * True if this relay has dropped records from this leader, because the client did not fetch them in time. The client's next Fetch then
   * waits for this leader. Otherwise a slow consumer would only ever get the records of other leaders.
   */
  isOwed = false;
  /** Called when the leader has responded to a poll, or the poll has failed. `mustRepeat` is true if some records could not be loaded. */
  onAnswered: ((mustRepeat: boolean) => void) | undefined;
  readonly #services: Services;
  readonly #relay: Relay;
  readonly #partitions = new Map<string, PolledPartition>();
  readonly #byHandle: PolledPartition[] = [];
  /**
   * The relaying broker and the leader refer to each partition by a number, its handle. These handles are free for reuse, because their
   * topics were deleted. The leader has no fetch position for them, so it accepts another partition under the same handle.
   */
  readonly #freeHandles: number[] = [];
  #state: "idle" | "polling" | "ending" | "failed" = "idle";
  #expiry: TimerHandle | undefined;
  #directUntilMs = Number.NEGATIVE_INFINITY;

  constructor(services: Services, relay: Relay, lane: RelayLane) {
    this.#services = services;
    this.#relay = relay;
    this.lane = lane;
  }

  get isPolling(): boolean {
    return this.#state === "polling" || this.#state === "ending";
  }

  get hasFailed(): boolean {
    return this.#state === "failed";
  }

  getPartition(id: StreamId): PolledPartition {
    const known = this.#partitions.get(streamKey(id));
    if (known !== undefined) return known;
    const reader = this.#services.storage.openRanges({ topicId: id.topicId, partition: id.partition });
    const state = { asked: undefined, isKnownToOwner: false, ownerReads: false, ends: undefined, endsMs: 0, result: undefined };
    const partition = {
      handle: this.#freeHandles.pop() ?? this.#byHandle.length,
      topicId: id.topicId,
      reader,
      hasStorageError: false,
      ...state,
    };
    this.#partitions.set(streamKey(id), partition);
    this.#byHandle[partition.handle] = partition;
    return partition;
  }

  endWait(): void {
    if (this.#state !== "polling") return;
    this.#state = "ending";
    this.lane.endWait();
  }

  /**
   * Sends a fetch for the `wanted` partitions to the leader, and drops the unused results of the previous one. It must not be called while
   * a fetch is in progress.
   */
  poll(wanted: ReadonlyMap<PolledPartition, Wanted>, { apiVersion, maxWaitMs, ...limits }: PollLimits): void {
    this.#dropResults();
    const changes = this.#byHandle.flatMap((partition) => change(partition, wanted.get(partition)) ?? []);
    this.#forgetDeleted();
    const isDirect = this.#services.clock.monotonicMs() < this.#directUntilMs;
    const body = encodePoll({ ...limits, maxBytes: Math.min(limits.maxBytes, this.#relay.fetched.roomBytes), isDirect, changes });
    this.#state = "polling";
    this.lane
      .ask({ apiKey: fetchApi.key, apiVersion, leftMs: Math.max(0, Math.ceil(maxWaitMs)), head: NO_HEAD, body })
      .then((outcome) => (typeof outcome === "string" ? undefined : this.#receive(decodePollAnswer(outcome))))
      .then((isComplete) => {
        this.#state = isComplete === undefined ? "failed" : "idle";
        this.onAnswered?.(isComplete === false);
      })
      .catch(this.#relay.onBug);
  }

  /**
   * Drops the partitions of deleted topics, and frees their handles. A consumer with a pattern subscription keeps its connection for
   * months, while topics come and go.
   */
  #forgetDeleted(): void {
    const { image } = this.#services.metadata;
    for (const [key, { asked, topicId, handle }] of this.#partitions) {
      if (asked !== undefined || image.getTopicById(topicId) !== undefined) continue;
      this.#partitions.delete(key);
      this.#freeHandles.push(handle);
    }
  }

  /**
   * Loads the records of the leader's response, and stores each partition's result. Returns false if some records could not be loaded, and
   * must be requested again.
   */
  async #receive(answer: readonly PollNews[]): Promise<boolean> {
    const { clock } = this.#services;
    const loaded = await Promise.all(answer.map((news) => this.#load(news)));
    for (const [index, { handle, errorCode, ends, divergingEpoch, aborted }] of answer.entries()) {
      const partition = this.#byHandle[handle]!;
      const outcome = loaded[index];
      const slice = typeof outcome === "string" ? undefined : outcome;
      partition.ends = ends;
      if (outcome !== undefined) partition.ownerReads = outcome === "owner-reads";
      if (outcome === "direct") this.#directUntilMs = clock.monotonicMs() + DIRECT_MS;
      const hadStorageError = partition.hasStorageError;
      partition.hasStorageError = errorCode === ErrorCodes.KAFKA_STORAGE_ERROR;
      if (hadStorageError && partition.hasStorageError) continue;
      if (slice === undefined && errorCode === ErrorCodes.NONE && divergingEpoch === undefined) continue;
      const inSlice = aborted.filter(({ firstOffset }) => firstOffset < (slice?.nextOffset ?? 0));
      partition.result = { errorCode, divergingEpoch, aborted: inSlice, slice };
      this.#expiry ??= clock.schedule(RESULT_KEPT_MS, () => {
        this.isOwed ||= this.#dropResults();
      });
    }
    for (const partition of this.#byHandle) if (partition.asked !== undefined) partition.endsMs = clock.monotonicMs();
    return loaded.every((outcome) => typeof outcome !== "string");
  }

  #load({ handle, records }: PollNews): Promise<RecordsSlice | NotLoaded> | undefined {
    if (records === undefined) return undefined;
    if ("ranges" in records) return loadNamed(this.#services, this.#relay, this.#byHandle[handle]!.reader, records);
    return loadSent(this.#relay, records);
  }

  /** Drops the fetched results that no client Fetch has used. Returns whether there were any. */
  #dropResults(): boolean {
    this.#expiry?.cancel();
    this.#expiry = undefined;
    const held = this.#byHandle.filter(({ result }) => result !== undefined);
    for (const partition of held) {
      partition.result?.slice?.release();
      partition.result = undefined;
    }
    return held.length > 0;
  }
}

/** Returns whether the fetch position that the leader has for the partition is the one that the client wants now. */
export function isAsked({ asked }: PolledPartition, wanted: Wanted): boolean {
  return (
    asked?.fetchOffset === wanted.fetchOffset &&
    asked.maxBytes === wanted.maxBytes &&
    asked.currentLeaderEpoch === wanted.currentLeaderEpoch &&
    asked.lastFetchedEpoch === wanted.lastFetchedEpoch &&
    asked.leaderEpoch === wanted.leaderEpoch &&
    asked.isReadCommitted === wanted.isReadCommitted
  );
}

function change(partition: PolledPartition, wanted: Wanted | undefined): PollChange | undefined {
  const { handle, asked, ownerReads, isKnownToOwner } = partition;
  if (wanted === undefined ? asked === undefined : isAsked(partition, wanted) && asked?.ownerReads === ownerReads) return undefined;
  partition.asked = wanted && { ...wanted, ownerReads };
  partition.isKnownToOwner = true;
  partition.hasStorageError = false;
  return { handle, stream: isKnownToOwner ? undefined : wanted, position: partition.asked };
}

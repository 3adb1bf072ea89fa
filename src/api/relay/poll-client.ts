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
import type { RecordsSlice } from "../../storage/types.ts";
import type { RelayLane } from "../../zones/lanes/relay-lane.ts";
import type { Relay } from "../../zones/relay.ts";
import type { ApiServices } from "../services.ts";
import { decodePollAnswer, encodePoll, type PollNews } from "./poll-messages.ts";
import { loadNamed, loadSent, type NotLoaded } from "./poll-records.ts";
import { type PolledPartition, PolledPartitions } from "./polled-partitions.ts";

type Services = Pick<ApiServices, "clock" | "logger" | "metadata" | "storage">;

export interface PollLimits {
  readonly apiVersion: number;
  readonly isReadCommitted: boolean;
  readonly minBytes: number;
  readonly maxBytes: number;
  readonly maxWaitMs: number;
}

export const RESULT_KEPT_MS = 1_000;
/** After this relay has failed to read from the bucket, it asks the leader to send records over the connection for this long. */
const DIRECT_MS = 5_000;
const NO_HEAD = new Uint8Array(0);

export class PollClient {
  readonly lane: RelayLane;
  readonly partitions = new PolledPartitions();
  /**
   * True if this relay has dropped records from this leader, because the client did not fetch them in time. The client's next Fetch then
   * waits for this leader. Otherwise a slow consumer would only ever get the records of other leaders.
   */
  isOwed = false;
  /** Called when the leader has responded to a poll, or the poll has failed. `mustRepeat` is true if some records could not be loaded. */
  onAnswered: ((mustRepeat: boolean) => void) | undefined;
  readonly #services: Services;
  readonly #relay: Relay;
  /** The partitions that have got a result since the last poll was sent. */
  #held: PolledPartition[] = [];
  /** The revision of the routes at which all topics were last checked for their deletion. */
  #revision = -1;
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

  endWait(): void {
    if (this.#state !== "polling") return;
    this.#state = "ending";
    this.lane.endWait();
  }

  /**
   * Sends a fetch for the wanted partitions to the leader, and drops the unused results of the previous one. It must not be called while a
   * fetch is in progress.
   */
  poll({ apiVersion, maxWaitMs, ...limits }: PollLimits): void {
    this.#dropResults();
    const changes = this.partitions.takeChanges();
    const { revision } = this.#relay.routes;
    const { image } = this.#services.metadata;
    const left = changes.flatMap(({ handle, position }) => (position === undefined ? this.partitions.get(handle).topicId : []));
    this.partitions.forgetDeleted((id) => image.getTopicById(id) !== undefined, revision === this.#revision ? new Set(left) : undefined);
    this.#revision = revision;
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
   * Loads the records of the leader's response, and stores each partition's result. Returns false if some records could not be loaded, and
   * must be requested again.
   */
  async #receive(answer: readonly PollNews[]): Promise<boolean> {
    const { clock } = this.#services;
    const loaded = await Promise.all(answer.map((news) => this.#load(news)));
    for (const [index, { handle, errorCode, ends, divergingEpoch, aborted }] of answer.entries()) {
      const partition = this.partitions.noteNews(handle);
      const outcome = loaded[index];
      const slice = typeof outcome === "string" ? undefined : outcome;
      partition.ends = ends;
      if (outcome !== undefined) this.partitions.setOwnerReads(partition, outcome === "owner-reads");
      if (outcome === "direct") this.#directUntilMs = clock.monotonicMs() + DIRECT_MS;
      const hadStorageError = partition.hasStorageError;
      partition.hasStorageError = errorCode === ErrorCodes.KAFKA_STORAGE_ERROR;
      if (hadStorageError && partition.hasStorageError) continue;
      if (slice === undefined && errorCode === ErrorCodes.NONE && divergingEpoch === undefined) continue;
      const inSlice = aborted.filter(({ firstOffset }) => firstOffset < (slice?.nextOffset ?? 0));
      partition.result = { errorCode, divergingEpoch, aborted: inSlice, slice };
      this.#held.push(partition);
      this.#expiry ??= clock.schedule(RESULT_KEPT_MS, () => {
        this.isOwed ||= this.#dropResults();
      });
    }
    this.partitions.noteAnswered(clock.monotonicMs());
    return loaded.every((outcome) => typeof outcome !== "string");
  }

  #load({ handle, records }: PollNews): Promise<RecordsSlice | NotLoaded> | undefined {
    if (records === undefined) return undefined;
    if (!("ranges" in records)) return loadSent(this.#relay, records);
    const polled = this.partitions.get(handle);
    polled.reader ??= this.#services.storage.openRanges({ topicId: polled.topicId, partition: polled.partition });
    return loadNamed(this.#services, this.#relay, polled.reader, records);
  }

  /** Drops the fetched results that no client Fetch has used. Returns whether there were any. */
  #dropResults(): boolean {
    this.#expiry?.cancel();
    this.#expiry = undefined;
    const held = this.#held.filter(({ result }) => result !== undefined);
    this.#held = [];
    for (const partition of held) {
      partition.result?.slice?.release();
      partition.result = undefined;
    }
    return held.length > 0;
  }
}

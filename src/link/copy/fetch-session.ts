/** Builds the Fetch requests to a link's source cluster. Within a session (KIP-227), they name only partitions that have changed. */
import { type FetchRequest, newFetchPartition, newFetchRequest } from "../../protocol/messages/fetch.ts";
import { ZERO_UUID } from "../../protocol/reader.ts";
import { CLOSING_EPOCH, nextSessionEpoch, OPENING_EPOCH } from "../../protocol/session-epoch.ts";
import type { CopiedPartition } from "./copied-partition.ts";
import type { StableEnds } from "./stable-ends.ts";

/** A partition's state in a fetcher. A partition that leaves and rejoins the fetcher gets a new state. */
export interface FetchState {
  readonly copy: CopiedPartition;
  readonly stableEnds: StableEnds;
  /** The next fetch's offset. It is above the log's end while fetched batches wait for their append. */
  position: number;
  /** All batches that were fetched below this offset have been appended to the local log. */
  appendedOffset: number;
  /** The fetch offset that was last sent to the source for this partition, or -1 if none was sent yet. */
  askedOffset: number;
  /** The high watermark in the source's latest Fetch response for this partition. It is undefined until this fetcher has received one. */
  highWatermark: number | undefined;
  /**
   * The monotonic time at which the fetch position last reached the source's high watermark, or else when the partition joined the fetcher.
   */
  levelAtMs: number;
  emptyAnswers: number;
}

export type FetchLimits = Pick<FetchRequest, "maxWaitMs" | "maxBytes"> & { readonly partitionMaxBytes: number };

export class FetchSession {
  #isWanted: boolean;
  #id = 0;
  #epoch = OPENING_EPOCH;
  #forgotten: CopiedPartition[] = [];

  constructor(isWanted: boolean) {
    this.#isWanted = isWanted;
  }

  /** Turns the fetch session off, so that each request names all partitions. Call it before the first request. */
  decline(): void {
    this.#isWanted = false;
  }

  forget(fetchState: FetchState): void {
    if (this.#isWanted && fetchState.askedOffset >= 0) this.#forgotten.push(fetchState.copy);
  }

  /** Call it when the source has lost or rejected the session. */
  reset(): void {
    this.#epoch = OPENING_EPOCH;
  }

  noteAnswer(sessionId: number): void {
    this.#id = sessionId;
    this.#epoch = sessionId === 0 ? OPENING_EPOCH : nextSessionEpoch(this.#epoch);
  }

  /**
   * Builds the next Fetch request. Within a fetch session it names only the partitions whose offset has changed. The keys of `fetchStates`
   * are "TOPIC-PARTITION".
   */
  makeRequest(fetchStates: ReadonlyMap<string, FetchState>, { maxWaitMs, maxBytes, partitionMaxBytes }: FetchLimits): FetchRequest {
    const isFull = this.#epoch === OPENING_EPOCH;
    const session = this.#isWanted ? { sessionId: this.#id, sessionEpoch: this.#epoch } : { sessionId: 0, sessionEpoch: CLOSING_EPOCH };
    const request = newFetchRequest({ replicaId: -1, minBytes: 1, isolationLevel: 0, maxWaitMs, maxBytes, ...session });
    for (const fetchState of fetchStates.values()) {
      if (!isFull && fetchState.askedOffset === fetchState.position) continue;
      // The first request for a partition does not wait for records, so that the source reports its end offset at once.
      if (fetchState.askedOffset < 0) request.maxWaitMs = 0;
      fetchState.askedOffset = fetchState.position;
      const { topic, partition, leader, entry } = fetchState.copy;
      // The partitions are not regrouped by topic, because the source fills its response in the order of the request, and that order
      // ensures fairness. So a topic may appear in the request twice.
      if (request.topics.at(-1)?.topic !== topic) request.topics.push({ topic, topicId: entry.sourceTopicId ?? ZERO_UUID, partitions: [] });
      const fields = { partition, currentLeaderEpoch: leader.epoch, fetchOffset: BigInt(fetchState.position), partitionMaxBytes };
      request.topics.at(-1)!.partitions.push(newFetchPartition(fields));
    }
    for (const { name, topic, partition, entry } of this.#forgotten.splice(0)) {
      if (isFull || fetchStates.has(name)) continue;
      request.forgottenTopicsData.push({ topic, topicId: entry.sourceTopicId ?? ZERO_UUID, partitions: [partition] });
    }
    return request;
  }
}

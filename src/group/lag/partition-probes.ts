/**
 * The requests with which a group coordinator measures lag. It asks a partition's leader for the start and end offsets, and for the
 * timestamp of a group's first unread record. The leader keeps no state for these requests. Offsets and estimated timestamps come from its
 * memory. Exact timestamps may need reads from the object store, which are limited for each request. Beyond that limit, a timestamp is
 * estimated or unknown.
 */

import type { Clock } from "../../base/clock.ts";
import { collectInSlices, groupInSlices } from "../../base/collections/in-slices.ts";
import type { Gap } from "../../base/collections/offset-gaps.ts";
import { TimeSlices } from "../../base/time-slices.ts";
import { ignoreTrouble } from "../../base/trouble.ts";
import { withDeadline } from "../../base/waits/deadline.ts";
import type { ClusterMetadata } from "../../metadata/cluster-metadata.ts";
import type { Decompress } from "../../partition/batch/record-content.ts";
import { findGaps } from "../../partition/offset-gap.ts";
import type { PartitionLog } from "../../partition/partition-log.ts";
import type { PartitionRegistry } from "../../partition/partition-registry.ts";
import { peerCall } from "../../peer/peer-call.ts";
import type { PeerNetwork } from "../../peer/peer-network.ts";
import { BATCH_HEADER_BYTES } from "../../protocol/record-batch.ts";
import type { CommittedRangesPort } from "../../storage/ports.ts";
import type { TimeEstimate } from "../../storage/types.ts";
import { findUnread, type Unread } from "./unread-record.ts";

// These types are tuples and not objects, because one lag measurement can have tens of thousands of them.
export type Place = readonly [topicId: string, partition: number];
export type Bounds = readonly [start: number, stableEnd: number, end: number, gaps?: readonly Gap[]];
export type Search = readonly [topicId: string, partition: number, from: number, end: number, isExact: boolean];

/** For each lag query, the node id of its partition's leader. */
type Owners = readonly { readonly owner: number }[];

/**
 * The request to another broker for the start and end offsets of partitions that it leads. The results are in the order of the queries. A
 * result is null if it is not known now.
 */
export const LAG_BOUNDS = peerCall<readonly Place[], readonly (Bounds | null)[]>("lag-bounds");
export const LAG_RECORDS = peerCall<readonly Search[], readonly (Unread | null)[]>("lag-records");

export interface PartitionProbesOptions {
  readonly nodeId: number;
  readonly clock: Clock;
  readonly metadata: Pick<ClusterMetadata, "image">;
  readonly ranges: Pick<CommittedRangesPort, "findRange">;
  readonly partitions: Pick<PartitionRegistry, "find" | "open">;
  readonly peers: Pick<PeerNetwork, "request" | "handle">;
  readonly decompress: Decompress;
}

export const LAG_WORK = "measuring lag";

/** The most partitions that one request for lag data asks a broker about. Encoding them takes about a millisecond. */
const QUERIES_MAX = 2_000;
/**
 * The deadline of a request for lag data to another broker. It is longer than SEARCH_MS, the time for which that broker may search its logs
 * for unread records.
 */
const PEER_DEADLINE_MS = 3_000;
/**
 * The limits for serving one request that searches for the first unread records of groups. The request may open logs or read from the
 * object store COLD_READS_MAX times in total. It runs PARALLEL_SEARCHES searches at a time, and ends them all after SEARCH_MS.
 */
const COLD_READS_MAX = 32;
const PARALLEL_SEARCHES = 4;
const SEARCH_MS = 1_500;
/**
 * Within this number of offsets from a partition's end, the time of the first unread record is not estimated. Those offsets may all be
 * transaction markers, which an estimate would mistake for records.
 */
const NEAR_END = 8;
/** The size of a batch with one transaction marker. */
const MARKER_BYTES = 78;

export class PartitionProbes {
  readonly #options: PartitionProbesOptions;

  constructor(options: PartitionProbesOptions) {
    this.#options = options;
    options.peers.handle(LAG_BOUNDS, (_, places) => this.#listBounds(places));
    options.peers.handle(LAG_RECORDS, (_, searches) => this.#search(searches));
  }

  readBounds(places: readonly Place[], owners: Owners): Promise<(Bounds | null)[]> {
    const { nodeId, peers } = this.#options;
    return this.#askOwners(places, owners, async (owner, part) =>
      owner === nodeId ? this.#listBounds(part) : peers.request(owner, LAG_BOUNDS, part, PEER_DEADLINE_MS),
    );
  }

  findUnread(searches: readonly Search[], owners: Owners): Promise<(Unread | null)[]> {
    const { nodeId, peers } = this.#options;
    return this.#askOwners(searches, owners, (owner, part) =>
      owner === nodeId ? this.#search(part) : peers.request(owner, LAG_RECORDS, part, PEER_DEADLINE_MS),
    );
  }

  async #askOwners<Query extends Place | Search, Answer>(
    queries: readonly Query[],
    owners: Owners,
    ask: (owner: number, part: readonly Query[]) => Promise<readonly (Answer | null)[]>,
  ): Promise<(Answer | null)[]> {
    const { clock } = this.#options;
    const answers = new Array<Answer | null>(queries.length).fill(null);
    const byOwner = await groupInSlices(new TimeSlices(clock, LAG_WORK), owners.keys(), (at) => owners[at]!.owner);
    byOwner.delete(-1);
    const work = Array.from(byOwner, async ([owner, indexes]) => {
      for (let from = 0; from < indexes.length; from += QUERIES_MAX) {
        if (from > 0) await clock.sleep(0);
        const part = indexes.slice(from, from + QUERIES_MAX);
        const asked = part.map((at) => queries[at]!);
        const replies = await ask(owner, asked).catch(ignoreTrouble);
        if (replies === undefined) return;
        for (let at = 0; at < part.length; at++) answers[part[at]!] = replies[at] ?? null;
      }
    });
    await Promise.all(work);
    return answers;
  }

  #listBounds(places: readonly Place[]): Promise<(Bounds | null)[]> {
    const budget = { coldReads: COLD_READS_MAX };
    return collectInSlices(new TimeSlices(this.#options.clock, LAG_WORK), places, (place) => this.#getBounds(place, budget));
  }

  /**
   * Returns a partition's start, last stable and end offsets. If its log is not open, the end is that of the records in the object store.
   */
  #getBounds([topicId, partition]: Place, budget: { coldReads: number }): Bounds | null {
    const log = this.#options.partitions.find(topicId, partition);
    const view = typeof log === "string" ? undefined : this.#options.metadata.image.getPartition(topicId, partition);
    const gaps = findGaps(log, view);
    if (typeof log === "object") {
      const { logStartOffset, lastStableOffset, highWatermark } = log;
      return gaps === undefined
        ? [logStartOffset, lastStableOffset, highWatermark]
        : [logStartOffset, lastStableOffset, highWatermark, gaps];
    }
    if (view === undefined) return null;
    // Only the open log knows whether compacted records have a gap among them. Without it, the lag could be wrong by billions.
    if (view.sparseRanges !== undefined) {
      if (--budget.coldReads >= 0) void this.#options.partitions.open(topicId, partition).catch(ignoreTrouble);
      return null;
    }
    const end = Math.max(view.logStartOffset, view.committedEndOffset);
    return gaps === undefined ? [view.logStartOffset, end, end] : [view.logStartOffset, end, end, gaps];
  }

  async #search(searches: readonly Search[]): Promise<readonly (Unread | null)[]> {
    const { clock } = this.#options;
    const slices = new TimeSlices(clock, LAG_WORK);
    const answers = await collectInSlices(slices, searches, (search) => this.#estimate(search));
    const wanted = [...searches.keys()].filter((at) => searches[at]![4] || answers[at] === null);
    if (wanted.length === 0) return answers;
    // Equal searches run only once, because groups are often at the same offset.
    const queue = (await groupInSlices(slices, wanted, (at) => searches[at]!.slice(0, 4).join())).values();
    const budget = { coldReads: COLD_READS_MAX, isOver: false };
    const work = async (): Promise<void> => {
      for (const indexes of queue) {
        if (budget.isOver) return;
        const found = await this.#read(searches[indexes[0]!]!, budget).catch(ignoreTrouble);
        if (found !== undefined) for (const at of indexes) answers[at] = found;
        if (slices.isOver) await slices.next();
      }
    };
    await withDeadline(clock, SEARCH_MS, Promise.all(Array.from({ length: PARALLEL_SEARCHES }, work)));
    budget.isOver = true;
    return [...answers];
  }

  #estimate([topicId, partition, from, end]: Search): Unread | null {
    const { partitions, ranges } = this.#options;
    const log = partitions.find(topicId, partition);
    if (typeof log === "string") return null;
    const estimate: TimeEstimate | undefined =
      log === undefined ? ranges.findRange({ topicId, partition }, from) : log.stream.estimateTime(from);
    if (estimate === undefined || (log !== undefined && log.listAborted(from, from + 1).length > 0)) return null;
    const { batchBytes, maxTimestampMs } = estimate;
    const mayBeNoRecord =
      batchBytes === undefined ? end - from <= NEAR_END : batchBytes === MARKER_BYTES || batchBytes === BATCH_HEADER_BYTES;
    return mayBeNoRecord ? null : ["estimate", from, maxTimestampMs];
  }

  /**
   * Reads the log to find a group's first unread record. Returns undefined if it could not open the log, or could not get past the offset
   * `from`.
   */
  async #read([topicId, partition, from, end]: Search, budget: { coldReads: number }): Promise<Unread | undefined> {
    const { partitions, decompress } = this.#options;
    const takeColdRead = (): boolean => --budget.coldReads >= 0;
    const found = partitions.find(topicId, partition) ?? (takeColdRead() ? await partitions.open(topicId, partition) : undefined);
    if (typeof found !== "object") return undefined;
    const log: PartitionLog = found;
    const mayRead = (offset: number): boolean => log.getReadiness(offset) === "ready" || takeColdRead();
    const unread = await findUnread(log, Math.max(from, log.logStartOffset), Math.min(end, log.highWatermark), decompress, mayRead);
    return unread[0] === "none" && unread[1] === from ? undefined : unread;
  }
}

/** Chooses, at the owner, the way of one relayed connection's records: the lane, a parcel, or the segment objects. */
import { allocateUnfilled } from "../../base/buffer-pool.ts";
import type { ByteSource } from "../../base/byte-source.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import type { ImageView, TopicView } from "../../metadata/cluster-metadata.ts";
import type { PartitionLog } from "../../partition/partition-log.ts";
import type { TopicRulesCache } from "../../partition/topic-rules.ts";
import { BATCH_HEADER_BYTES, batchBaseOffset, batchSizeBytes } from "../../protocol/record-batch.ts";
import type { CommittedRange, CommittedRangesPort } from "../../storage/ports.ts";
import type { RecordsSlice } from "../../storage/types.ts";
import type { FetchedEnds } from "../parcels/fetched-ends.ts";
import type { TailShipper } from "../parcels/tail-shipper.ts";
import type { FetchedRecords, RelayedWay } from "../relayed-clients.ts";
import type { TopicTraffic } from "../topic-traffic.ts";
import type { WayChoice } from "../way-choice.ts";
import type { Lane } from "./lane.ts";
import type { LanePipe } from "./lane-pipe.ts";
import type { RelayEndOptions } from "./relay-end.ts";
import { findRanges } from "./stored-batches.ts";

export interface RecordWaysOptions extends Pick<RelayEndOptions, "count"> {
  readonly metadata: { readonly image: Pick<ImageView, "getTopicById"> };
  readonly topicRules: Pick<TopicRulesCache, "get">;
  readonly ranges: CommittedRangesPort;
  readonly crc32c: Crc32c;
  readonly way: Pick<WayChoice, "noteFetched" | "usesParcels">;
  readonly shipper: Pick<TailShipper, "ship">;
  readonly fetchedEnds: Pick<FetchedEnds, "advance">;
  readonly topicTraffic: Pick<TopicTraffic, "moveToLane">;
}

/** Records that should take the bucket. Without `ranges`, they take a parcel. */
interface Plan {
  readonly topic: TopicView;
  readonly log: PartitionLog;
  readonly slice: RecordsSlice;
  readonly ranges: readonly CommittedRange[] | undefined;
}

/** The most that one message carries, unless a batch is larger. */
const PART_BYTES_MAX = 1024 * 1024;
/** All connections copy their parts here, because a lane copies what it takes. */
const SCRATCH = allocateUnfilled(PART_BYTES_MAX);

export class RecordWays {
  readonly #options: RecordWaysOptions;
  readonly #relayId: number;
  readonly #lane: Lane;
  readonly #pipe: LanePipe;
  readonly #plans = new WeakMap<ByteSource, Plan>();
  /** The ids of the connection's topics with `weir.zone.parcels=false`. One keeps all others out of parcels, because bytes keep their order. */
  readonly #withoutParcels = new Set<string>();
  /** The unsent bytes of a batch that did not fit into the window. */
  #splitBytes = 0;

  constructor(relayId: number, lane: Lane, pipe: LanePipe, options: RecordWaysOptions) {
    this.#options = options;
    this.#relayId = relayId;
    this.#lane = lane;
    this.#pipe = pipe;
  }

  /** Notes that the connection uses the topic. Returns whether all of its topics allow parcels. */
  noteTopic(topic: TopicView): boolean {
    const { metadata, topicRules } = this.#options;
    if (!topicRules.get(topic).allowsParcels) {
      this.#withoutParcels.add(topic.topicId);
      return false;
    }
    for (const topicId of this.#withoutParcels) {
      const other = metadata.image.getTopicById(topicId);
      if (other !== undefined && !topicRules.get(other).allowsParcels) return false;
      this.#withoutParcels.delete(topicId);
    }
    return true;
  }

  plan(reads: readonly FetchedRecords[]): RelayedWay[] {
    const { ranges: committed, way, fetchedEnds } = this.#options;
    let allowsParcels = true;
    for (const { topic } of reads) if (topic !== undefined) allowsParcels = this.noteTopic(topic);
    return reads.map(({ topic, log, slice, isCold }) => {
      if (topic === undefined || log === undefined || slice === undefined) return "lane";
      // Without parcels, a consumer waits for the bucket only if the owner has not had its records in memory either.
      const ranges = allowsParcels || isCold ? findRanges(committed, log, slice) : undefined;
      if (ranges === undefined && allowsParcels) way.noteFetched(this.#relayId, fetchedEnds.advance(log, this.#relayId, slice));
      if (ranges === undefined && !(allowsParcels && way.usesParcels)) return "lane";
      this.#plans.set(slice, { topic, log, slice, ranges });
      return "bucket";
    });
  }

  /** Sends the next part of `source`, and returns its size. Returns undefined if it is not in memory. The pipe must have room. */
  write(source: ByteSource, from: number): number | undefined {
    const plan = this.#plans.get(source);
    const leftBytes = source.sizeBytes - from;
    const partBytes = Math.min(this.#splitBytes || leftBytes, Math.max(this.#pipe.roomBytes, BATCH_HEADER_BYTES), PART_BYTES_MAX);
    let bytes = plan === undefined ? SCRATCH.subarray(0, partBytes) : allocateUnfilled(partBytes);
    if (!source.tryCopy(from, partBytes, bytes, 0)) return undefined;
    const wholeBytes = this.#splitBytes > 0 ? 0 : measureWholeBatches(bytes);
    if (wholeBytes > 0) bytes = bytes.subarray(0, wholeBytes);
    else {
      // A batch may exceed the window while the lane has room, because only a whole batch can be repeated or named.
      const batchBytes = this.#splitBytes > 0 || partBytes < BATCH_HEADER_BYTES ? 0 : batchSizeBytes(bytes, 0);
      const isBatch = batchBytes >= BATCH_HEADER_BYTES && batchBytes <= leftBytes;
      if (!isBatch || batchBytes > this.#lane.freeBytes / 2) {
        this.#splitBytes = (this.#splitBytes || (isBatch ? batchBytes : leftBytes)) - partBytes;
        return this.#sendOnLane("data", bytes, plan);
      }
      bytes = allocateUnfilled(batchBytes);
      if (!source.tryCopy(from, batchBytes, bytes, 0)) return undefined;
    }
    if (plan === undefined || this.#lane.avoidsBucket) return this.#sendOnLane("records", bytes, plan);
    this.#refer(bytes, plan);
    return bytes.length;
  }

  #sendOnLane(type: "data" | "records", bytes: Uint8Array, plan: Plan | undefined): number {
    this.#pipe.send({ type, bytes });
    if (plan === undefined) this.#options.count("Fetch", "lane", bytes.length);
    else this.#noteFailed(plan, bytes.length);
    return bytes.length;
  }

  #refer(batches: Uint8Array, plan: Plan): void {
    const { shipper, crc32c, count } = this.#options;
    const { log, slice, ranges } = plan;
    if (ranges !== undefined) {
      const offsets = { fromOffset: Math.max(slice.firstOffset, Number(batchBaseOffset(batches, 0))), endOffset: slice.nextOffset };
      const stored = { stream: log, ...offsets, sizeBytes: batches.length, crc: crc32c(batches, 0, batches.length), ranges };
      count("Fetch", "segment", batches.length);
      this.#pipe.refer(batches, Promise.resolve({ type: "stored", ...stored }), () => this.#noteFailed(plan, batches.length));
      return;
    }
    for (const { bytes, place } of shipper.ship(log, batches)) {
      const reference = place.then((found) => {
        if (found !== undefined) count("Fetch", "parcel", bytes.length);
        return found && ({ type: "parcel", ...found } as const);
      });
      this.#pipe.refer(bytes, reference, () => this.#noteFailed(plan, bytes.length));
    }
  }

  #noteFailed({ topic }: Plan, bytes: number): void {
    this.#options.count("Fetch", "peer", bytes);
    this.#options.topicTraffic.moveToLane(topic, bytes);
  }
}

/** Returns the size of the whole batches with which `bytes` begins. */
function measureWholeBatches(bytes: Uint8Array): number {
  let at = 0;
  while (at + BATCH_HEADER_BYTES <= bytes.length) {
    const sizeBytes = batchSizeBytes(bytes, at);
    if (sizeBytes < BATCH_HEADER_BYTES || at + sizeBytes > bytes.length) break;
    at += sizeBytes;
  }
  return at;
}

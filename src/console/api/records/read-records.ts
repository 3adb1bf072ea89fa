/**
 * Reads one page of records for the HTTP API. It fetches repeatedly and merges the partitions by timestamp. It stops when the page is full,
 * when the partitions end, or at a limit of time, bytes or memory.
 * At such a limit, the page can contain a record although another partition may still have one that comes before it. The response then
 * lists that other partition as `incomplete`.
 * No state is kept for the next read. Every read sends at least one Fetch, so the permission to read is always checked.
 */

import { stepBack } from "../../../base/collections/offset-gaps.ts";
import { TimeSlices } from "../../../base/time-slices.ts";
import { Trouble } from "../../../base/trouble.ts";
import { LinkedController } from "../../../base/waits/linked-controller.ts";
import { earlierOf, laterOf } from "../../../client/admin/groups/partition-bounds.ts";
import { readGaps, type TopicGaps } from "../../../client/admin/topics/read-gaps.ts";
import { freeAnswer } from "../../../client/client-connection.ts";
import { expectNone } from "../../../client/client-troubles.ts";
import { byLeader, type ConsumedRecord, type Fetched, fetchFrom, listBatches } from "../../../client/consumer.ts";
import type { KafkaClient } from "../../../client/kafka-client.ts";
import { reading } from "../../../client/plain-errors.ts";
import { hasInternalFormat } from "../../../client/records/internal-decoders.ts";
import type { RecordFilter, RecordSearch } from "../../../client/records/record-filter.ts";
import { decompress } from "../../../protocol/compression.ts";
import { ErrorCodes } from "../../../protocol/error-codes.ts";
import type { RecordBody } from "../../../protocol/records.ts";
import type { RequestMemory } from "../../access/http-memory.ts";
import type { ConsoleServices } from "../../console-services.ts";
import { writeCursor } from "./cursor.ts";
import type { DecodedParts, RecordDecoding } from "./decode-records.ts";
import { findStart, type ReadStart } from "./find-start.ts";
import { showGaps } from "./gap-schema.ts";
import { PartitionScan, type ScanRules } from "./partition-scan.ts";
import { throttled } from "./record-limits.ts";
import type { ReadQuery, RecordPage } from "./record-schemas.ts";
import { SEARCH_JOB } from "./search-job.ts";
import { expectShowable, measureShown, showRecord } from "./show-record.ts";

const MEBIBYTE = 1024 * 1024;
const MAX_BATCH_CONTENT_BYTES = 64 * MEBIBYTE;
const MAX_ANSWER_BYTES = 4 * MEBIBYTE;
const FETCH_BYTES = 2 * MEBIBYTE;
/** A found record is charged twice, because it becomes the text of the response. */
const COPIES = 2;
/** What a read keeps for each partition, even without records: its metadata, its offsets and its scan. */
const PARTITION_BYTES = 1024;
const FIRST_PARTITION_BYTES = 32 * 1024;
/**
 * The maximum number of partitions in one Fetch of a backward search. Each partition then gets 128 KiB of the 2 MiB response, which is
 * large enough to be searched in a background job. With 100 partitions, each would get only 32 KiB, and would be searched on the event
 * loop.
 */
const SEARCHED_PARTITIONS = 16;
/**
 * A backward search counts how often it has fetched each partition, and fetches those with the lowest counts first. A Fetch that returned
 * no records for the partition counts only this much, instead of 1. So a partition whose records were not ready is retried soon, but cannot
 * starve the others.
 */
const EMPTY_VISIT = 1 / 8;
/** The `maxWaitMs` of a Fetch for records that are known to exist. They may have to come from the object store. */
const FETCH_WAIT_MS = 500;
/** How long a read may exceed its time limit (`scanMs`) while it has made no progress. */
const GRACE_MS = 10_000;
/**
 * How long a read that must return records in strict timestamp order (`keepsOrder`) may exceed its time limit (`scanMs`). The extra time
 * applies only while the page is empty, because it is not yet known which partition has the first record.
 */
const ORDER_GRACE_MS = 2_000;

export interface SearchFilter extends RecordFilter {
  /** The search that the filter was compiled from. */
  readonly search: RecordSearch;
}

export interface Reading {
  readonly services: ConsoleServices;
  readonly memory: RequestMemory;
  readonly kafka: KafkaClient;
  readonly openKafka: (signal: AbortSignal) => KafkaClient;
  /** Aborts when nobody waits for the response any more. */
  readonly signal: AbortSignal;
  readonly topic: string;
  readonly filter: SearchFilter | undefined;
  readonly decoding: RecordDecoding;
}

export type RawPage = Omit<RecordPage, "records"> & { readonly records: readonly ConsumedRecord[] };

interface MergeRules {
  readonly maxAnswerBytes?: number;
  /**
   * If true, the page keeps strict timestamp order across partitions. A read may hit its limit of time, bytes or memory before it has read
   * far enough in some partition. The page then ends where that partition might have the next record, unless that would leave the page
   * empty.
   */
  readonly keepsOrder?: boolean;
  /**
   * If true, the caller needs the full `limit` of records. Partitions that were not read far enough are then always reported as
   * `incomplete`, even if the page is only too short and not out of order.
   */
  readonly needsLimit?: boolean;
}

export async function readPage(reading: Reading, query: ReadQuery): Promise<RecordPage> {
  // Only a backward read without a filter returns its records in strict timestamp order across partitions. With strict order, a search
  // would withhold its first match until all partitions are searched, and a forward read would wait for its slowest partition.
  const page = await readRecords(reading, query, { keepsOrder: query.order === "newest" && reading.filter === undefined });
  if (query.cut !== "true") for (const record of page.records) expectShowable(record, reading.memory);
  const decoded = query.decode === "true" ? await reading.decoding.decode(page.records) : [];
  return { ...page, records: page.records.map((record, index) => showRecord(record, query.cut === "true", decoded[index])) };
}

/**
 * Reads the last `limit` records of a topic. It first reads backwards to find the offsets at which they start, and then reads forwards from
 * there. Without a filter, the backward read gets extra time, because no later page would return a record that it misses.
 */
async function readLast(reading: Reading, query: ReadQuery, limit: number): Promise<RawPage> {
  const scanMs = query.scanMs + (reading.filter === undefined ? GRACE_MS : 0);
  const backwards: ReadQuery = { ...query, last: undefined, order: "newest", limit, scanMs };
  // The records of the backward read are dropped at once, because the forward read takes over their share of the memory.
  const start = await readRecords(reading, backwards, { maxAnswerBytes: Number.POSITIVE_INFINITY, needsLimit: true }).then(
    ({ cursor, incomplete }) => ({ cursor, incomplete }),
  );
  const page = await readRecords(reading, { ...query, cursor: start.cursor });
  return { ...page, ...showIncomplete(new Set([...(start.incomplete ?? []), ...(page.incomplete ?? [])])) };
}

function showIncomplete(partitions: ReadonlySet<number>): Pick<RecordPage, "incomplete"> {
  return partitions.size === 0 ? {} : { incomplete: [...partitions].sort((left, right) => left - right) };
}

export async function readRecords(reading: Reading, query: ReadQuery, merge: MergeRules = {}): Promise<RawPage> {
  if (query.last !== undefined && query.cursor === undefined) return readLast(reading, query, query.last);
  const waitEndMs = reading.services.clock.monotonicMs() + query.waitMs;
  let start: ReadStart | undefined;
  return reading.kafka.retrying(async () => {
    // A retry keeps the start offsets of the first attempt. A read from the end would otherwise skip the records that have arrived
    // meanwhile.
    const cursor = start === undefined ? query.cursor : cursorAt(start, start.places);
    const partitionCount = reading.services.metadata.image.getTopic(reading.topic)?.partitionCount ?? 0;
    await reading.memory.reserve("partitions", PARTITION_BYTES * partitionCount);
    start = await findStart(reading.kafka, reading.topic, { ...query, cursor });
    reading.memory.hold("partitions", PARTITION_BYTES * start.places.length);
    const ends = new Map(start.places.map(({ partition, logEnd }) => [partition, logEnd]));
    const gaps = await readGaps(reading.kafka, start.topic, (partition) => ends.get(partition));
    reading.memory.hold("records", 0);
    using read = new RecordRead(reading, query, { ...start, gaps }, merge);
    return await read.run(waitEndMs);
  });
}

function cursorAt({ topic, isOfAll }: ReadStart, places: readonly { partition: number; position: bigint }[]): string {
  return writeCursor({ topicId: topic.topicId, isOfAll, offsets: new Map(places.map(({ partition, position }) => [partition, position])) });
}

type GappedStart = ReadStart & { readonly gaps: TopicGaps };

class RecordRead {
  readonly #reading: Reading;
  readonly #query: ReadQuery;
  readonly #start: GappedStart;
  readonly #merge: MergeRules;
  readonly #rules: ScanRules;
  readonly #scans = new Map<number, PartitionScan>();
  /** The preferred read replica of each partition (KIP-392). */
  readonly #replicas = new Map<number, number>();
  /**
   * How many times each partition was fetched in this read. A Fetch that returned no records for the partition adds only the fraction
   * `EMPTY_VISIT`.
   */
  readonly #visits = new Map<number, number>();
  readonly #records: ConsumedRecord[] = [];
  readonly #incomplete = new Set<number>();
  #answerRoomBytes: number;
  #partitionBytes = FIRST_PARTITION_BYTES;
  #endMs: number;
  #throttleMs = 0;
  #hasFetched = false;
  #hasDecoded = false;
  #hasMoved = false;
  /** The memory that the found records refer to, and their objects. */
  #keptBytes = 0;
  /** The decompressed size of the batch that is being scanned, until one of its records is found. */
  #contentBytes = 0;
  /** What `#keptBytes` may reach in that batch, without its content. */
  #reservedBytes = 0;

  constructor(reading: Reading, query: ReadQuery, start: GappedStart, merge: MergeRules) {
    const { clock, blockCodecs, jobs } = reading.services;
    const [search, decodes] = [reading.filter?.search, query.decode === "true"];
    const decodesAll = hasInternalFormat(reading.topic) || reading.filter?.parts.some((part) => reading.decoding.hasSubject(part)) === true;
    this.#reading = reading;
    this.#query = query;
    this.#start = start;
    this.#merge = merge;
    this.#answerRoomBytes = merge.maxAnswerBytes ?? MAX_ANSWER_BYTES;
    this.#endMs = clock.monotonicMs() + query.scanMs;
    this.#rules = {
      isBackwards: query.order === "newest",
      limit: query.limit,
      filter: reading.filter,
      decode: decodes && reading.filter !== undefined ? this.#decode : undefined,
      decodesAll,
      job: search === undefined || (decodes && decodesAll) ? undefined : jobs.start(SEARCH_JOB, { search, decodes }),
      slices: new TimeSlices(clock, search === undefined ? "a read of records over HTTP" : "a search"),
      scanned: { records: 0, bytes: 0, partly: 0 },
      skipped: [],
      expand: (codec, payload) => {
        const content = decompress(codec, payload, MAX_BATCH_CONTENT_BYTES, blockCodecs);
        this.#rules.scanned.bytes += content.length;
        this.#contentBytes = content.length;
        this.#charge();
        return content;
      },
      hold: (bytes) => {
        this.#keptBytes += bytes + this.#contentBytes;
        this.#contentBytes = 0;
        this.#charge();
      },
      reserve: (bytes) => {
        this.#contentBytes = 0;
        this.#reservedBytes = this.#keptBytes + bytes;
        return reading.memory.reserve("records", COPIES * this.#reservedBytes);
      },
      noteProgress: () => {
        this.#hasMoved = true;
      },
      isSpent: () => this.#hasMoved && (this.#rules.scanned.bytes >= query.scanBytes + FETCH_BYTES || !this.#hasMemory),
      isLate: () => reading.signal.aborted || clock.monotonicMs() >= this.#endMs + this.#graceMs,
    };
    for (const { partition, start: first, end, position } of start.places) {
      const gaps = start.gaps.get(partition);
      const skipsTo = query.maxLag === undefined ? position : laterOf(first, stepBack(end, BigInt(query.maxLag), gaps));
      const from = this.#rules.isBackwards ? earlierOf(position, end) : laterOf(position, skipsTo);
      if (from > position)
        this.#rules.skipped.push({ partition, start: `${position}`, end: `${from}`, ...showGaps(gaps), reason: "behind" });
      this.#scans.set(partition, new PartitionScan(this.#rules, partition, first, end, from));
    }
  }

  async run(waitEndMs: number): Promise<RawPage> {
    const { clock } = this.#reading.services;
    const { isBackwards, scanned, skipped } = this.#rules;
    const scans = [...this.#scans.values()];
    await this.#collect(scans);
    while (!isBackwards && this.#records.length === 0 && skipped.length === 0 && this.#mayFetch) {
      const waitMs = Math.max(0, Math.ceil(waitEndMs - clock.monotonicMs()));
      if (waitMs === 0 && this.#hasFetched) break;
      await this.#waitForRecords(scans, waitMs);
      await this.#collect(scans);
    }
    if (!this.#hasFetched) await this.#fetch(this.#reading.kafka, scans.slice(0, 1), 0)[0]?.then(this.#check);
    if (this.#throttleMs > 0 && !this.#hasMoved) throw throttled(this.#throttleMs);
    const remaining = scans.reduce((sum, scan) => sum + scan.countRemaining(this.#start.gaps.get(scan.partition)), 0n);
    const uncommitted = this.#start.places.flatMap(({ partition, logEnd }) => {
      const { end } = this.#scans.get(partition)!;
      return end < logEnd ? [{ partition, start: `${end}`, end: `${logEnd}`, ...showGaps(this.#start.gaps.get(partition)) }] : [];
    });
    const page = { records: this.#records, cursor: cursorAt(this.#start, scans), remaining: `${remaining}`, scanned, skipped, uncommitted };
    return { ...page, ...showIncomplete(this.#incomplete) };
  }

  [Symbol.dispose](): void {
    this.#rules.job?.close();
  }

  get #graceMs(): number {
    if (!this.#hasMoved) return GRACE_MS;
    return this.#merge.keepsOrder && this.#records.length === 0 ? ORDER_GRACE_MS : 0;
  }

  get #mayFetch(): boolean {
    const { scanned, isSpent, isLate } = this.#rules;
    return this.#throttleMs === 0 && !isSpent() && !isLate() && !(this.#hasMoved && scanned.bytes >= this.#query.scanBytes);
  }

  /**
   * Decodes records for the filter. The time of the first call is added to the read's deadline, because that call waits for the schemas and
   * for the decoder to start.
   */
  readonly #decode = async (records: readonly RecordBody[]): Promise<readonly DecodedParts[]> => {
    const { services, decoding } = this.#reading;
    const beganMs = services.clock.monotonicMs();
    const decoded = await decoding.decode(records);
    if (!this.#hasDecoded) this.#endMs += services.clock.monotonicMs() - beganMs;
    this.#hasDecoded = true;
    return decoded;
  };

  #charge(): void {
    this.#reading.memory.hold("records", COPIES * (Math.max(this.#keptBytes, this.#reservedBytes) + this.#contentBytes));
  }

  get #hasMemory(): boolean {
    return this.#keptBytes < this.#reading.memory.shareBytes;
  }

  /**
   * Fills the page with records in timestamp order, and fetches more when needed. A record is added once no other partition can have a
   * record that comes before it. If a limit forbids further fetches, records are added without that certainty.
   */
  async #collect(scans: readonly PartitionScan[]): Promise<void> {
    const { isBackwards, limit, slices } = this.#rules;
    while (this.#records.length < limit && this.#answerRoomBytes > 0) {
      if (slices.isOver) await slices.next();
      const empty = scans.filter((scan) => scan.needsFetch);
      if (empty.length > 0 && this.#mayFetch) {
        await this.#take(await Promise.all(this.#fetch(this.#reading.kafka, empty, FETCH_WAIT_MS)));
        continue;
      }
      let best: ConsumedRecord[] | undefined;
      for (const { found } of scans) {
        if (found.length === 0) continue;
        if (best === undefined || (isBackwards ? found[0]!.timestamp >= best[0]!.timestamp : found[0]!.timestamp < best[0]!.timestamp))
          best = found;
      }
      const isInOrder = this.#incomplete.size === 0;
      if (empty.length > 0 && this.#merge.keepsOrder && isInOrder && this.#records.length > 0) return;
      const record = best?.shift();
      if (record !== undefined || this.#merge.needsLimit) for (const { partition } of empty) this.#incomplete.add(partition);
      if (record === undefined) return;
      this.#records.push(record);
      this.#answerRoomBytes -= measureShown(record, this.#query.cut === "true");
    }
  }

  /**
   * Sends a long-polling Fetch to the leaders of all partitions, and waits for the first response. The connections to the other leaders are
   * then closed, because their pending fetches would block later requests on them.
   */
  async #waitForRecords(scans: readonly PartitionScan[], waitMs: number): Promise<void> {
    const { services, kafka, openKafka, signal } = this.#reading;
    const answered = new LinkedController(signal);
    this.#reading.memory.hold("kafka", 0);
    const isAlone = byLeader(this.#start.topic).size === 1 && this.#replicas.size === 0;
    const beganMs = services.clock.monotonicMs();
    const fetches = this.#fetch(isAlone ? kafka : openKafka(answered.signal), scans, waitMs);
    const first = await Promise.race(fetches).finally(() => answered.abort());
    this.#endMs += services.clock.monotonicMs() - beganMs;
    this.#check(first);
    for (const { partitionIndex, lastStableOffset, highWatermark } of first.partitions) {
      const scan = this.#scans.get(partitionIndex)!;
      scan.end = laterOf(scan.end, this.#query.isolation === "read_committed" ? lastStableOffset : highWatermark);
    }
    await this.#take([first]);
  }

  /** Orders the partitions of a Fetch, starting at a random one, because the first partitions can fill the whole response. */
  #choosePartitions(wanted: readonly number[]): number[] {
    const first = this.#reading.services.random.nextInt(wanted.length);
    const rotated = [...wanted.slice(first), ...wanted.slice(0, first)];
    if (!this.#rules.isBackwards || this.#rules.filter === undefined) return rotated;
    const getVisits = (partition: number): number => this.#visits.get(partition) ?? 0;
    return rotated.sort((left, right) => getVisits(left) - getVisits(right)).slice(0, SEARCHED_PARTITIONS);
  }

  #fetch(kafka: KafkaClient, scans: readonly PartitionScan[], maxWaitMs: number): Promise<Fetched>[] {
    this.#hasFetched = true;
    const { topic } = this.#start;
    const wanted = new Set(scans.map(({ partition }) => partition));
    const partitions = topic.partitions.map((each) => ({ ...each, leaderId: this.#replicas.get(each.partition) ?? each.leaderId }));
    return [...byLeader({ ...topic, partitions }, (partition) => wanted.has(partition))].map(([nodeId, ofBroker]) => {
      const indexes = this.#choosePartitions(ofBroker);
      return fetchFrom(kafka, nodeId, {
        topic: topic.name,
        offsets: indexes.map((index) => [index, this.#scans.get(index)!.fetchOffset]),
        maxWaitMs,
        maxBytes: Math.min(FETCH_BYTES, this.#query.scanBytes),
        partitionMaxBytes: this.#getRoomBytes(indexes.length),
        isCommitted: this.#query.isolation === "read_committed",
      });
    });
  }

  /**
   * Returns `partitionMaxBytes` for a Fetch of this many partitions. A backward read divides the total size limit among them. It needs a
   * whole range of offsets from each partition, and must discard a partition's records if the response has only part of that range.
   */
  #getRoomBytes(partitions: number): number {
    const shareBytes = Math.floor(Math.min(FETCH_BYTES, this.#query.scanBytes) / partitions);
    return this.#rules.isBackwards ? Math.min(this.#partitionBytes, Math.max(FIRST_PARTITION_BYTES, shareBytes)) : this.#partitionBytes;
  }

  readonly #check = ({ partitions, throttleTimeMs }: Fetched): void => {
    this.#throttleMs = Math.max(this.#throttleMs, throttleTimeMs);
    for (const { partitionIndex, errorCode, preferredReadReplica } of partitions) {
      const subject = `partition ${this.#start.topic.name}-${partitionIndex}`;
      // OFFSET_OUT_OF_RANGE means that records were deleted during the read. It becomes a retryable error, because the retry reads the
      // partition's start and end offsets again.
      if (errorCode === ErrorCodes.OFFSET_OUT_OF_RANGE)
        throw new Trouble({ code: "range-changed", message: `${subject}: its records were deleted during the read`, retryable: true });
      expectNone(errorCode, reading(this.#start.topic.name, partitionIndex));
      if (preferredReadReplica >= 0) this.#replicas.set(partitionIndex, preferredReadReplica);
    }
  };

  async #take(answers: readonly Fetched[]): Promise<void> {
    // The Fetch size limit for each partition starts small. A search raises it to the maximum after its first Fetch, because it will
    // probably read a lot. Other reads double it after each Fetch.
    this.#partitionBytes = this.#rules.filter === undefined ? Math.min(2 * this.#partitionBytes, FETCH_BYTES) : FETCH_BYTES;
    answers.forEach(this.#check);
    for (const { partitions } of answers) {
      for (const data of partitions) {
        const batches = listBatches(data);
        const visits = this.#visits.get(data.partitionIndex) ?? 0;
        this.#visits.set(data.partitionIndex, visits + (batches.length > 0 ? 1 : EMPTY_VISIT));
        const scan = this.#scans.get(data.partitionIndex)!;
        await scan.take(batches, this.#getRoomBytes(partitions.length));
        this.#rules.scanned.bytes += batches.reduce((sum, { bytes }) => sum + bytes.length, 0);
        this.#contentBytes = this.#reservedBytes = 0;
      }
      // Free the memory of the Fetch response only if nothing can still refer to it. The records that were found are views into that
      // memory. A slow schema decoder may also still hold records from it.
      const fetched = partitions.flatMap(({ records }) => (records instanceof Uint8Array ? [records] : []));
      const isKept = partitions.some(({ partitionIndex }) => this.#scans.get(partitionIndex)!.found.length > 0);
      this.#rules.hold(isKept ? fetched.reduce((sum, { length }) => sum + length, 0) : 0);
      if (!isKept && !this.#hasDecoded) fetched.forEach(freeAnswer);
    }
  }
}

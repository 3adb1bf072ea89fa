/**
 * Serves, at the leader, the fetches of a relay. It checks them like a consumer's, and returns the records, or where they are stored.
 */

import { messageOf, Trouble } from "../../base/trouble.ts";
import { PlainSignal } from "../../base/waits/plain-signal.ts";
import { DamagedBytes } from "../../metadata/byte-codec.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import type { MemoryLease } from "../../storage/cache/memory-budget.ts";
import type { StreamId } from "../../storage/types.ts";
import type { LaneRelay, RecordsAnswer } from "../../zones/lanes/owner-lane.ts";
import type { Relay } from "../../zones/relay.ts";
import { type FetchRead, type FetchTarget, type LogEnds, releaseRead, type TargetRead, UNKNOWN_ENDS } from "../fetch/fetch-read.ts";
import { type FetchWaitOptions, type FetchWaitServices, readWhenEnough } from "../fetch/fetch-wait.ts";
import { type PartitionResult, SessionPartitions } from "../fetch/session-partitions.ts";
import type { RequestContext } from "../handler.ts";
import { measureRead, type RecordCountServices, RecordCounts } from "../topics/record-counts.ts";
import type { FetchedEnds } from "./fetched-ends.ts";
import { decodePoll, encodePollAnswer, findBytes, type Poll, type PollNews, type PollPosition } from "./poll-messages.ts";
import type { TailShipper } from "./tail-shipper.ts";

export type PollServices = FetchWaitServices & RecordCountServices;

export interface PollServerParts {
  readonly services: PollServices;
  readonly relay: Relay;
  readonly shipper: TailShipper;
  readonly fetchedEnds: FetchedEnds;
}

/** How the records of one response are sent. `direct` is the lane too, at the request of a relay that cannot read the bucket. */
type Way = "parcel" | "lane" | "direct";

interface PolledTarget extends FetchTarget, PollPosition {
  readonly handle: number;
  /** The high watermark, last stable offset and log start offset that were last sent to the relay for this fetch position. */
  told: LogEnds | undefined;
}

/**
 * The maximum size of the records in one response to a relay's fetch. A larger response would need several temporary objects in the
 * bucket, and would gain nothing.
 */
const POLL_BYTES_MAX = 16 * 1024 * 1024;

export class PollServer {
  readonly #services: PollServices;
  readonly #counts: RecordCounts;
  readonly #relay: Relay;
  readonly #shipper: TailShipper;
  readonly #fetchedEnds: FetchedEnds;
  readonly #peer: LaneRelay;
  readonly #streams = new Map<number, StreamId>();
  /** The last records that the relay was told to read from the bucket, by partition handle. */
  readonly #relayed = new Map<number, { readonly fetchOffset: number; readonly bytes: number }>();
  /** The relay's fetch positions by partition handle. */
  readonly #targets = new Map<number, PolledTarget>();
  /**
   * The same positions, of which a poll reads only those that have changed. Their order matters, because only the first
   * partition may exceed its size limit (KIP-74).
   * For fairness, a partition moves to the end once its fetch offset changes. It keeps its place until then, even if the relay was told
   * where its records are. The relay may not have had room for their first batch in its response to the client.
   */
  readonly #partitions = new SessionPartitions(true);
  /** The handles of the partitions with `weir.zone.parcels=false`, as of that revision of the routes. One keeps all others out of parcels. */
  #withoutParcels = { handles: new Set<number>(), revision: -1 };
  #stopWaiting = new PlainSignal();

  constructor({ services, relay, shipper, fetchedEnds }: PollServerParts, peer: LaneRelay) {
    this.#services = services;
    this.#counts = new RecordCounts(services);
    this.#relay = relay;
    this.#shipper = shipper;
    this.#fetchedEnds = fetchedEnds;
    this.#peer = peer;
  }

  endWait(): void {
    this.#stopWaiting.abort();
  }

  close(): void {
    this.#partitions.close();
    this.endWait();
  }

  async answer(body: Uint8Array, maxWaitMs: number, context: RequestContext): Promise<RecordsAnswer> {
    const poll = decodePoll(body);
    this.#apply(poll);
    this.#stopWaiting = new PlainSignal();
    const { isReadCommitted, isDirect, minBytes } = poll;
    const allowsParcels = this.#withoutParcels.handles.size === 0;
    const read = await this.#read(allowsParcels && !isDirect, {
      context,
      usesTopicIds: true,
      isReadCommitted,
      minBytes,
      maxBytes: Math.min(poll.maxBytes, POLL_BYTES_MAX),
      maxWaitMs,
      stopWaiting: this.#stopWaiting,
      namesRanges: (target) => !isDirect && !(target as PolledTarget).ownerReads,
      namesOnlyCold: !allowsParcels,
    });
    try {
      this.#partitions.select(read.reads.map(toResult));
      return await this.#describe(read, this.#chooseWay(read, isDirect, allowsParcels), context);
    } finally {
      releaseRead(read);
    }
  }

  #apply({ changes }: Poll): void {
    const { routes } = this.#relay;
    if (this.#withoutParcels.revision !== routes.revision) {
      const handles = this.#targets.values().flatMap(({ topicId, handle }) => (routes.allowsParcels(topicId) ? [] : [handle]));
      this.#withoutParcels = { handles: new Set(handles), revision: routes.revision };
    }
    for (const { handle, stream: named, position } of changes) {
      if (named !== undefined) this.#streams.set(handle, named);
      const stream = this.#streams.get(handle);
      if (stream === undefined) throw new DamagedBytes(`a relayed fetch names the unknown partition ${handle}`);
      const former = this.#targets.get(handle);
      if (former !== undefined && former.fetchOffset !== position?.fetchOffset) {
        this.#targets.delete(handle);
        this.#partitions.forget(former);
        this.#withoutParcels.handles.delete(handle);
      }
      if (position === undefined) continue;
      const target = { topicName: "", ...stream, ...position, handle, told: undefined };
      this.#targets.set(handle, target);
      this.#partitions.put(target);
      if (!routes.allowsParcels(stream.topicId)) this.#withoutParcels.handles.add(handle);
    }
  }

  async #read(mayUseParcel: boolean, options: FetchWaitOptions): Promise<FetchRead> {
    const services = this.#services;
    const targets = { session: { partitions: this.#partitions, epoch: 0 }, epoch: 0 };
    // The relay may have learned that a partition has moved here before this broker has. So catch up with the metadata log first.
    if (this.#partitions.listAwake().some(({ topicId, partition }) => services.partitions.find(topicId, partition) === "not-owner"))
      await services.metadata.readOn();
    const read = await readWhenEnough(services, targets, options);
    if (!mayUseParcel || read.isUrgent || !this.#relay.way.usesParcels) return read;
    const needsParcel = read.reads.some(
      ({ log, slice }) => log !== undefined && slice !== undefined && !this.#shipper.isShipped(log, slice),
    );
    const closing = needsParcel && this.#relay.writer.whenClosing(read.bytes);
    if (!closing) return read;
    releaseRead(read);
    await closing;
    return readWhenEnough(services, targets, { ...options, maxWaitMs: 0 });
  }

  #chooseWay({ reads }: FetchRead, isDirect: boolean, allowsParcels: boolean): Way {
    const [{ way }, { nodeId }] = [this.#relay, this.#peer];
    if (!allowsParcels) return isDirect ? "direct" : "lane";
    for (const { log, slice } of reads) {
      if (log === undefined || slice === undefined) continue;
      way.noteFetched(nodeId, this.#fetchedEnds.advance(log, nodeId, slice));
    }
    return isDirect ? "direct" : way.usesParcels ? "parcel" : "lane";
  }

  async #describe(read: FetchRead, way: Way, context: RequestContext): Promise<RecordsAnswer> {
    // Capture the log's start and end offsets before any wait, so that they match the records that were read.
    const news = read.reads.flatMap((one) => this.#takeNews(one) ?? []);
    const bytes = read.reads.reduce((sum, { slice }) => sum + (slice?.sizeBytes ?? 0), 0);
    const budget = way === "parcel" ? this.#relay.budgets.shipping : this.#peer.room;
    const lease = bytes === 0 ? undefined : await budget.acquire(bytes, context.connection.closed);
    let handedOn: MemoryLease | undefined;
    try {
      const described = await Promise.all(news.map(([one, said]) => this.#addRecords(one, said, way)));
      for (const [at, [one]] of news.entries()) this.#count(one, described[at]!.records, context);
      const answer = encodePollAnswer(described);
      if (way !== "parcel") handedOn = lease;
      return { bytes: answer.bytes, batches: answer.batches, lease: handedOn };
    } finally {
      if (handedOn === undefined) lease?.release();
    }
  }

  #count({ log, topic, slice, named, target }: TargetRead, records: PollNews["records"], context: RequestContext): void {
    const bytes = slice?.sizeBytes ?? named?.sizeBytes ?? 0;
    if (records === undefined || bytes === 0) return;
    const { handle, fetchOffset } = target as PolledTarget;
    const isOnLane = findBytes(records) !== undefined;
    // A relay asks for the same offset again if it could not read the bucket. Those records have not come that way after all.
    const before = this.#relayed.get(handle);
    if (isOnLane && topic !== undefined && before?.fetchOffset === fetchOffset)
      this.#services.zoneTraffic.topics.takeBackFetched(topic, before.bytes);
    if (isOnLane) this.#relayed.delete(handle);
    else this.#relayed.set(handle, { fetchOffset, bytes });
    const fetched = slice === undefined ? { bytes, records: 0, readBytes: 0 } : measureRead(slice);
    this.#counts.countFetched({ ...context, relayed: { mayOvertake: false, isOnLane } }, topic, log, fetched);
  }

  #takeNews(one: TargetRead): [[TargetRead, PollNews]] | undefined {
    const { log, errorCode, divergingEpoch, aborted, slice, named } = one;
    const target = one.target as PolledTarget;
    const { handle, told } = target;
    const isAnswered = errorCode === ErrorCodes.NONE && log !== undefined;
    const ends = isAnswered ? copyEnds(log) : undefined;
    const bytes = slice?.sizeBytes ?? named?.sizeBytes ?? 0;
    target.told = ends;
    if (bytes === 0 && divergingEpoch === undefined && ends !== undefined && isSame(ends, told)) return undefined;
    return [[one, { handle, errorCode, ends, divergingEpoch, aborted, records: named?.records }]];
  }

  async #addRecords({ log, slice, target }: TargetRead, news: PollNews, way: Way): Promise<PollNews> {
    if (log === undefined || slice === undefined) return news;
    try {
      const records = await this.#shipper.ship(log, slice, way !== "parcel");
      return { ...news, records: way === "lane" ? { ...records, isChosen: true } : records };
    } catch (error) {
      if (!(error instanceof Trouble)) throw error;
      const { topicName: topic, partition, fetchOffset: offset } = target;
      const message = `records could not be read for a fetch: ${messageOf(error)}`;
      this.#services.logger.warn("fetch.read-failed", message, { topic, partition, offset });
      (target as PolledTarget).told = undefined;
      return { ...news, errorCode: ErrorCodes.KAFKA_STORAGE_ERROR, ends: undefined, aborted: [] };
    }
  }
}

/** The result reports no records, so that the partition keeps its place in the order. */
function toResult({ errorCode, log }: TargetRead): PartitionResult {
  const { highWatermark, logStartOffset } = (errorCode === ErrorCodes.NONE ? log : undefined) ?? UNKNOWN_ENDS;
  return { errorCode, highWatermark, logStartOffset, recordsBytes: 0, isDiverging: false };
}

function copyEnds({ highWatermark, lastStableOffset, logStartOffset }: LogEnds): LogEnds {
  return { highWatermark, lastStableOffset, logStartOffset };
}

function isSame(ends: LogEnds, told: LogEnds | undefined): boolean {
  return (
    ends.highWatermark === told?.highWatermark &&
    ends.lastStableOffset === told.lastStableOffset &&
    ends.logStartOffset === told.logStartOffset
  );
}

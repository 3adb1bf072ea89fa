/**
 * An encoded Fetch response that is reused for all identical requests, as long as their partitions do not change (decision 0059). It exists
 * only in the simple case: this broker leads every partition, none has an error, and each is read from memory up to its end.
 *
 * The response has its own copy of the records, so it need not be released. It holds no reference to the cluster metadata.
 */
import type { PartitionLog } from "../../partition/partition-log.ts";
import { JointLogs } from "../../partition/waiters/joint-logs.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import { type FetchResponse, fetchApi, newFetchResponse } from "../../protocol/messages/fetch.ts";
import { Writer } from "../../protocol/writer.ts";
import type { RequestContext } from "../handler.ts";
import type { ApiServices } from "../services.ts";
import { type Fetched, measureRead, type RecordCounts } from "../topics/record-counts.ts";
import { describePartition, groupByTopic } from "./fetch-answer.ts";
import { type FetchRead, type FetchReadOptions, type FetchTarget, findTargetTopic, mayRead, type TargetRead } from "./fetch-read.ts";

type Services = Pick<ApiServices, "authorizer" | "metadata" | "partitions" | "quotas">;

/**
 * A Fetch response is shared between clients only if its records are at most this large. With more, sharing saves little, because sending
 * the records costs far more than reading and encoding them.
 */
const MAX_RECORDS_BYTES = 32 * 1024;
/**
 * The time for which a response with records is reused. It is limited because log compaction removes records without changing the log's
 * start and end offsets.
 */
const RECORDS_VALID_MS = 100;
/**
 * The size of the field `throttleTimeMs` at the start of a Fetch response. That field is not shared, because it differs from client to
 * client.
 */
const THROTTLE_BYTES = 4;

/** One partition of a shared Fetch response, with the offsets that its log had when the response was built. */
interface Described {
  readonly target: FetchTarget;
  readonly log: PartitionLog;
  readonly highWatermark: number;
  readonly lastStableOffset: number;
  readonly logStartOffset: number;
  readonly fetched: Fetched | undefined;
}

interface ResponseWithBytes extends FetchResponse {
  /** The response's encoded bytes, without the leading field `throttleTimeMs`. It is set only for a shared response. */
  readonly encoded?: Uint8Array;
}

/** Encodes a Fetch response, and reuses the bytes of a shared one. It replaces the codec's `writeResponse`. */
export function writeResponse(writer: Writer, response: ResponseWithBytes, version: number): void {
  if (response.encoded === undefined) fetchApi.writeResponse(writer, response, version);
  else {
    writer.writeInt32(response.throttleTimeMs);
    writer.writePiece(response.encoded);
  }
}

export class SharedResponse {
  readonly logs: JointLogs;
  readonly recordsBytes: number;
  readonly #partitions: readonly Described[];
  readonly #usesTopicIds: boolean;
  readonly #response: FetchResponse;
  readonly #encoded: Uint8Array;
  readonly #validUntilMs: number;

  /**
   * Builds a shared response from a read. Returns undefined if a partition has an error or was not read from memory up to its end, or if
   * the records are too large. The caller releases the read.
   */
  static tryMake(read: FetchRead, options: FetchReadOptions, namePrefix: string, nowMs: number): SharedResponse | undefined {
    const { reads } = read;
    if (reads.length === 0 || read.bytes > MAX_RECORDS_BYTES || !reads.every(isPlain)) return undefined;
    const partitions = reads.map((one) => describePartition(one, options.context.apiVersion, options.isReadCommitted));
    for (const [index, { slice }] of reads.entries()) {
      if (slice === undefined) continue;
      const records = new Uint8Array(slice.sizeBytes);
      if (!slice.tryCopy(0, records.length, records, 0)) return undefined;
      partitions[index]!.records = records;
    }
    const response = newFetchResponse({ responses: groupByTopic(reads, partitions) });
    const writer = Object.assign(new Writer(), { namePrefix });
    fetchApi.writeResponse(writer, response, options.context.apiVersion);
    return new SharedResponse(read, options, response, writer.toBytes().subarray(THROTTLE_BYTES), nowMs);
  }

  private constructor({ reads, bytes }: FetchRead, options: FetchReadOptions, response: FetchResponse, encoded: Uint8Array, nowMs: number) {
    this.logs = new JointLogs(
      reads.map(({ log }) => log!),
      options.isReadCommitted,
    );
    this.recordsBytes = bytes;
    this.#partitions = reads.map(({ target, log, slice }) => {
      const { highWatermark, lastStableOffset, logStartOffset } = log!;
      return { target, log: log!, highWatermark, lastStableOffset, logStartOffset, fetched: slice && measureRead(slice) };
    });
    this.#usesTopicIds = options.usesTopicIds;
    this.#response = response;
    this.#encoded = encoded;
    this.#validUntilMs = bytes === 0 ? Number.POSITIVE_INFINITY : nowMs + RECORDS_VALID_MS;
  }

  copyTargets(): FetchTarget[] {
    return this.#partitions.map(({ target }) => ({ ...target }));
  }

  /** Whether a new read for this client would give the same response. */
  isValid(services: Services, context: RequestContext, nowMs: number): boolean {
    if (nowMs >= this.#validUntilMs) return false;
    let checkedId = "";
    for (const { target, log, highWatermark, lastStableOffset, logStartOffset } of this.#partitions) {
      if (!log.isServing) return false;
      if (log.highWatermark !== highWatermark || log.lastStableOffset !== lastStableOffset || log.logStartOffset !== logStartOffset)
        return false;
      if (log.topicId === checkedId) continue;
      const topic = findTargetTopic(services.metadata.image, target, this.#usesTopicIds);
      if (topic === undefined || services.partitions.findForClient(topic, log.partition) !== log) return false;
      if (!mayRead(services, context, topic, topic.name)) return false;
      checkedId = log.topicId;
    }
    return true;
  }

  /**
   * Returns the shared response with this client's own throttle time. Its records are added to the client's quota and to the fetch
   * statistics.
   */
  deliver(services: Services, counts: RecordCounts, context: RequestContext): ResponseWithBytes {
    for (const { log, fetched } of this.#partitions)
      if (fetched !== undefined) counts.countFetched(context, services.metadata.image.getTopicById(log.topicId), log, fetched);
    const { errorCode, sessionId, responses, nodeEndpoints } = this.#response;
    const throttleTimeMs = services.quotas.countFetched(context, this.recordsBytes);
    return { throttleTimeMs, errorCode, sessionId, responses, nodeEndpoints, encoded: this.#encoded };
  }
}

function isPlain({ log, errorCode, isUrgent, slice, target, seenEnd }: TargetRead): boolean {
  // A request with a last fetched epoch gets no shared response. Its divergence check depends on more than the log's start and end offsets.
  if (log === undefined || errorCode !== ErrorCodes.NONE || isUrgent || target.lastFetchedEpoch >= 0) return false;
  return (slice?.nextOffset ?? target.fetchOffset) === seenEnd;
}

/**
 * Derives tuning hints from what an application has done in about half a minute. A hint names a client setting or behaviour that wastes
 * resources or limits throughput. It needs many requests that all show the same behaviour. A client with default settings and a light load
 * gets no hint.
 */
import { renderBytes } from "../../base/text/render-bytes.ts";
import type { ClientHintFields } from "../../protocol/clients/clients-report.ts";

/** The minimum number of times that a client must show a behaviour before it gets a hint. */
const MIN_COUNT = 20;
/**
 * The values of the producer's `batch.size` at which Weir may advise raising it (the tuning hint `small-batches`). 16,384 is the default of
 * the Java client. Raising it beyond 131,072 gains little.
 */
const BATCH_SIZES = [16_384, 32_768, 65_536, 131_072];
/**
 * The share of `batch.size` from which a batch counts as full. A producer only estimates how well records compress, so its full batches
 * stay a little below `batch.size`.
 */
const FULL_SHARE = 0.85;
/** The maximum number of in-flight requests of an idempotent producer. */
export const MAX_IN_FLIGHT = 5;
/**
 * The minimum mean produce latency at which Weir advises raising `batch.size`. A WAL on a disk responds faster than this, and then five
 * small batches in flight give enough throughput.
 */
const SLOW_MS = 15;
/**
 * A Produce request above this size is ignored when deciding whether to advise a larger `batch.size`. Such a request holds full batches of
 * many partitions, so it is limited by `max.request.size` and not by `batch.size`.
 */
const LARGE_REQUEST_BYTES = 512 * 1024;
/**
 * A consumer gets the tuning hint `busy-polling` if it sends at least this many empty fetches within 30 s. That is 100 a second, the most
 * that a consumer with `fetch.max.wait.ms=10` would send.
 */
const MIN_EMPTY_FETCHES = 3_000;
export const SHORT_WAIT_MS = 10;

export class Habits {
  produceCount = 0;
  produceMs = 0;
  /** The number of connections that have closed after only one or two Produce requests, and the total of those requests. */
  shortConnectionCount = 0;
  shortConnectionRequests = 0;
  /** The number of connections in `shortConnectionCount` whose producer had a new producer id. */
  shortProducerCount = 0;
  /** The number of times that a connection switched to another producer id. */
  producerChangeCount = 0;
  /** The number of Produce responses that became ready while the connection had at least `MAX_IN_FLIGHT` (5) requests in flight. */
  crowdedCount = 0;
  isThrottled = false;
  /** The number of fetches that asked not to wait and returned no records. */
  emptyFetchCount = 0;
  /** The number of full batches for each entry of `BATCH_SIZES`. */
  #fullBatchCounts: number[] | undefined;

  /**
   * Counts a produced batch as full if it seems to have hit a common value of `batch.size` (`BATCH_SIZES`). That is so if it reaches 85 %
   * of that size, or if one more record of average size would not have fitted.
   */
  noteBatch(batchBytes: number, recordCount: number, requestBytes: number): void {
    if (recordCount < 2 || requestBytes > LARGE_REQUEST_BYTES) return;
    const index = BATCH_SIZES.findIndex((size) => batchBytes <= size);
    const size = BATCH_SIZES[index];
    if (size === undefined || (batchBytes < FULL_SHARE * size && batchBytes + batchBytes / recordCount <= size)) return;
    this.#fullBatchCounts ??= BATCH_SIZES.map(() => 0);
    this.#fullBatchCounts[index]!++;
  }

  listHints(): ClientHintFields[] {
    return [this.#findNewClients(), this.#findSmallBatches(), this.#findBusyPolling()].filter((hint) => hint !== undefined);
  }

  #findNewClients(): ClientHintFields | undefined {
    const isUsual = (count: number): boolean => count >= MIN_COUNT && 2 * count >= this.produceCount;
    const isShortLived = this.shortConnectionCount >= MIN_COUNT && isUsual(this.shortConnectionRequests);
    if (isUsual(this.producerChangeCount) || (isShortLived && 2 * this.shortProducerCount >= this.shortConnectionCount)) {
      return {
        name: "producer-per-record",
        text: "The application gets a new producer id for almost every request, and each id takes memory in the brokers for `producer.id.expiration.ms`. Create one producer and keep it. Otherwise set `enable.idempotence=false`, with which a retry can duplicate a record.",
      };
    }
    if (!isShortLived) return undefined;
    return {
      name: "connection-per-record",
      text: "The application opens a new connection for almost every request. Create one producer and keep it. If it does that already, raise its `connections.max.idle.ms`.",
    };
  }

  #findSmallBatches(): ClientHintFields | undefined {
    const { produceCount } = this;
    const meanMs = this.produceMs / produceCount;
    // `crowdedCount` counts the responses that became ready while five requests were in flight. A tenth of all requests is enough for the
    // hint. The five requests often complete together, and then only the first is counted.
    if (produceCount < 5 * MIN_COUNT || this.crowdedCount < produceCount / 10 || meanMs < SLOW_MS || this.isThrottled) return undefined;
    const size = BATCH_SIZES[this.#fullBatchCounts?.findIndex((count) => count >= 0.8 * produceCount) ?? -1];
    if (size === undefined) return undefined;
    return {
      name: "small-batches",
      text: `The producer's batches are full at ${renderBytes(size)}, and each of its ${MAX_IN_FLIGHT} requests in flight waits ${Math.round(meanMs)} ms until it is durable. That limits its throughput. Set \`batch.size=1000000\`.`,
    };
  }

  #findBusyPolling(): ClientHintFields | undefined {
    if (this.emptyFetchCount < MIN_EMPTY_FETCHES) return undefined;
    return {
      name: "busy-polling",
      text: "The consumer sends more than 100 fetches a second that get no records. Set `fetch.max.wait.ms=500` (`fetch.wait.max.ms` in librdkafka) and `fetch.min.bytes=1`. New records still arrive at once.",
    };
  }
}

/**
 * Counts the records that clients produce and fetch at the leader, for the balancer, the console's stats and the cross-zone costs. The
 * append rates for the balancer and the console are counted in `PartitionLog.append` instead, because they must include the appends of
 * coordinators.
 */
import { dropWholeGaps } from "../../base/collections/offset-gaps.ts";
import type { TopicView } from "../../metadata/cluster-metadata.ts";
import type { PartitionLog } from "../../partition/partition-log.ts";
import type { Counter } from "../../telemetry/telemetry.ts";
import type { RelayedWay } from "../../zones/relayed-clients.ts";
import type { RequestContext } from "../handler.ts";
import type { ApiServices } from "../services.ts";

export type RecordCountServices = Pick<ApiServices, "authorizer" | "metrics" | "storeUsage" | "zoneTraffic">;

/** The size and offset range of the records in a response. */
interface Read {
  readonly sizeBytes: number;
  readonly firstOffset: number;
  readonly nextOffset: number;
}

export interface Fetched {
  readonly bytes: number;
  readonly records: number;
  readonly isForShareGroup?: boolean;
}

export function measureRead({ sizeBytes, firstOffset, nextOffset }: Read): Fetched {
  return { bytes: sizeBytes, records: dropWholeGaps(nextOffset - firstOffset) };
}

export class RecordCounts {
  readonly #services: RecordCountServices;
  readonly #producedBytes: Counter;
  readonly #producedBatches: Counter;

  constructor(services: RecordCountServices) {
    this.#services = services;
    this.#producedBytes = services.metrics.counter("weir_produced_bytes_total", "Bytes of record batches appended for clients.");
    this.#producedBatches = services.metrics.counter("weir_produced_batches_total", "Record batches appended for clients.");
  }

  countProduced(request: RequestContext, topic: TopicView, batchBytes: number, hasKeys = false): void {
    this.#producedBytes.add(batchBytes);
    this.#producedBatches.add(1);
    this.#services.zoneTraffic.topics.countProduced(request, topic, batchBytes, hasKeys, request.connection.relayed?.noteProduced(topic));
  }

  /** Counts the records that a fetch has returned from one partition. `topic` is undefined if the topic was deleted meanwhile. */
  countFetched(
    request: RequestContext,
    topic: TopicView | undefined,
    log: PartitionLog | undefined,
    fetched: Fetched,
    way?: RelayedWay,
  ): void {
    const { bytes, records, isForShareGroup } = fetched;
    log?.traffic.countFetch(bytes);
    if (bytes === 0) return;
    log?.flow.countFetched(bytes, records);
    if (topic === undefined) return;
    const { zoneTraffic, storeUsage, authorizer } = this.#services;
    zoneTraffic.topics.countFetched(request, topic, bytes, isForShareGroup, way);
    storeUsage.noteFetch(authorizer.findTenant(request.connection)?.name ?? topic.tenantName, bytes);
  }
}

/**
 * Weir's own request for the offset gaps of a topic's partitions. A gap is a range of offsets that a failover, a restore or a lost WAL has
 * skipped.
 */
import type { Gap } from "../../base/collections/offset-gaps.ts";
import { checked, json, ownCall } from "../own-tags.ts";

export interface GapsRequest {
  /** The request uses the topic's id, because the id, unlike the name, does not depend on a tenant's prefix. */
  readonly topicId: string;
  readonly partitions: readonly number[];
}

export interface GapsReport {
  /** The offset gaps of each requested partition. Partitions without gaps are left out. */
  readonly partitions: readonly (readonly [partition: number, gaps: readonly Gap[]])[];
}

export const GAPS_CALL = ownCall<GapsRequest, GapsReport>(
  10_143,
  checked(({ topicId, partitions }) => ({
    topicId: typeof topicId === "string" ? topicId : "",
    partitions: Array.isArray(partitions) ? partitions.filter(Number.isInteger) : [],
  })),
  json(),
);

/** How a broker reports an open transaction. `transaction/open-transactions.ts` fills in the fields. */
import type { Gap } from "../base/collections/offset-gaps.ts";

/** One open transaction in one partition. */
export interface OpenTransactionFields {
  readonly topic: string;
  readonly partition: number;
  readonly firstOffset: number;
  /** The partition's high watermark. */
  readonly endOffset: number;
  /** The ranges of offsets that the partition has skipped, for example after a restore. Absent if there are none. */
  readonly gaps?: readonly Gap[];
  readonly ageMs: number;
  /**
   * The state of the open transaction:
   * - ongoing: its producer has not ended it.
   * - ending: it is committed or aborted, and its markers are being written.
   * - hanging: no coordinator knows it, so it never times out.
   * - copied: a cluster link copies the topic, and the transaction is open in the source cluster.
   * - unknown: a coordinator has not responded.
   */
  readonly state: "ongoing" | "ending" | "hanging" | "copied" | "unknown";
  /** The transaction's producer. It is null if the user has neither READ on the topic nor DESCRIBE on the transactional id. */
  readonly producer: { readonly id: number; readonly epoch: number; readonly coordinatorEpoch: number } | null;
  /** The transactional id, or null if it is not known or if the user lacks DESCRIBE on it. */
  readonly transactionalId: string | null;
  /** The node id of the transaction's coordinator, if it is known. */
  readonly coordinator: number | null;
  /** The time until the transaction times out. It is null if it has no timeout, or if that is not known. */
  readonly timesOutInMs: number | null;
  /** The transaction's start time, as its coordinator has recorded it. Together with the producer id, it identifies the transaction. */
  readonly startTimestampMs?: number | undefined;
}

/**
 * Applies offset records and transaction markers to the committed offsets. The coordinator and the restore of a topic both use these rules.
 */
import type { TopicPartition } from "../../coordinator/topic-partition.ts";
import type { CommittedOffset } from "../group-types.ts";
import type { OffsetStore } from "./offset-store.ts";
import type { EndedOffset, PendingOffsets } from "./pending-offsets.ts";

export interface OffsetState {
  readonly offsets: Pick<OffsetStore, "put" | "remove">;
  readonly pending: PendingOffsets;
}

/**
 * Applies one offset record of __consumer_offsets. `committed` is undefined for a tombstone. `producerId` is set if the offset is part of a
 * transaction. `isRestated` says that compaction has appended this offset again, so it does not supersede pending transactional offsets.
 */
export function applyOffset(
  { offsets, pending }: OffsetState,
  groupId: string,
  at: TopicPartition,
  committed: CommittedOffset | undefined,
  producerId: number | undefined,
  isRestated: boolean,
): void {
  if (committed === undefined) {
    offsets.remove(groupId, at);
    pending.clear(groupId, at);
  } else if (producerId !== undefined) {
    pending.put(producerId, groupId, at, committed);
  } else {
    offsets.put(groupId, at, committed);
    if (!isRestated) pending.outdate(groupId, at);
  }
}

/** Applies a transaction marker to the producer's pending offsets. Returns the offsets that it has committed. */
export function applyMarker({ offsets, pending }: OffsetState, producerId: number, isCommit: boolean): readonly EndedOffset[] {
  const ended = pending.end(producerId, isCommit);
  for (const { groupId, at, committed } of ended) offsets.put(groupId, at, committed);
  return ended;
}

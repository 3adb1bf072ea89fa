/** Picks the groups that fit into the memory of the lag sampler, in the order of `group/group-rank.ts`. */
import { sortInSlices } from "../../base/collections/in-slices.ts";
import type { TimeSlices } from "../../base/time-slices.ts";
import { estimateWatchedBytes } from "../group-memory.ts";
import { type PlacedGroup, rankGroup } from "../group-rank.ts";

/**
 * The bytes of memory that one read of a share-partition's state takes while it is in flight. A lag measurement reads the states of all
 * share-partitions at once.
 */
const SHARE_CALL_BYTES = 2_000;

function estimate({ shard, group }: PlacedGroup): number {
  const callBytes = group.kind === "share" ? group.stateCount * SHARE_CALL_BYTES : 0;
  return estimateWatchedBytes(group, shard.offsets.getSummary(group.groupId)) + callBytes;
}

/** Picks the groups whose lag is sampled: all groups with members, and as many others as fit into `idleBytes` of memory. */
export async function pickWatched<Placed extends PlacedGroup>(
  all: readonly Placed[],
  idleBytes: number,
  slices: TimeSlices,
): Promise<{ readonly picked: readonly Placed[]; readonly skipped: readonly Placed[] }> {
  const idle: { placed: Placed; rank: number; bytes: number }[] = [];
  const [picked, skipped]: [Placed[], Placed[]] = [[], []];
  let leftBytes = idleBytes;
  for (const placed of all) {
    if (placed.group.size > 0) picked.push(placed);
    else leftBytes -= idle[idle.push({ placed, rank: rankGroup(placed), bytes: estimate(placed) }) - 1]!.bytes;
    if (slices.isOver) await slices.next();
  }
  if (leftBytes >= 0) return { picked: all, skipped };
  leftBytes = idleBytes;
  for (const { placed, bytes } of await sortInSlices(slices, idle, (left, right) => right.rank - left.rank)) {
    (leftBytes > 0 ? picked : skipped).push(placed);
    leftBytes -= bytes;
  }
  return { picked, skipped };
}

/**
 * Decides which groups have priority when there are too many for the lag metrics, or for the memory of the lag sampler.
 *
 * Groups with members come first. Next are groups without members that have committed an offset for some partition more than once, the most
 * recent first. These are consumers that assign their own partitions, and groups whose members have just crashed. Last are groups that have
 * committed only once, such as those of an application that uses a new group id for each run.
 */
import { sortInSlices } from "../../base/collections/in-slices.ts";
import type { TimeSlices } from "../../base/time-slices.ts";
import type { AnyGroup } from "../any-group.ts";
import type { OffsetStore } from "../offsets/offset-store.ts";

export interface PlacedGroup {
  readonly shard: { readonly offsets: Pick<OffsetStore, "getSummary"> };
  readonly group: AnyGroup;
}

/**
 * Bonuses for a group's rank (`rankGroup`), which is otherwise the time of its last commit in milliseconds. REPEATED is for a group that
 * has committed a partition's offset more than once, and HAS_MEMBERS for a group with members. Both exceed any timestamp, so they outweigh
 * it.
 */
const [REPEATED, HAS_MEMBERS] = [2 ** 48, 2 ** 50];

const RECENT_MS = 3_600_000;

/**
 * Returns a group's priority for the lag metrics and the lag sampler. A higher rank comes first. All groups with members have the same
 * rank.
 */
export function rankGroup({ shard, group }: PlacedGroup): number {
  if (group.size > 0) return HAS_MEMBERS;
  const { lastCommitMs, isRepeated } = shard.offsets.getSummary(group.groupId);
  return lastCommitMs + (isRepeated ? REPEATED : 0);
}

/**
 * Lists all groups in three tiers, because a metrics scrape has no time to sort them. Groups with members come first. Next are those that
 * commit offsets repeatedly, and did so in the last hour. The others come last.
 */
export function* listRunningFirst<Shard extends { groups(): Iterable<AnyGroup> } & PlacedGroup["shard"]>(
  shards: readonly Shard[],
  wallMs: number,
): Generator<{ readonly shard: Shard; readonly group: AnyGroup }> {
  const tiers = [HAS_MEMBERS, REPEATED + wallMs - RECENT_MS, Number.NEGATIVE_INFINITY];
  const findTier = (rank: number): number | undefined => tiers.find((least) => rank >= least);
  for (const tier of tiers) {
    for (const shard of shards)
      for (const group of shard.groups()) if (findTier(rankGroup({ shard, group })) === tier) yield { shard, group };
  }
}

const WATCHED_GROUP_BYTES = 600;
const WATCHED_TOPIC_BYTES = 1_000;
const WATCHED_PARTITION_BYTES = 160;
/**
 * The bytes of memory that one read of a share-partition's state takes while it is in flight. A lag measurement reads the states of all
 * share-partitions at once.
 */
const SHARE_CALL_BYTES = 2_000;

/**
 * Estimates the bytes that the lag sampler and the console's history keep for a group. `offsets` is the summary of its committed offsets.
 */
export function estimateWatchedBytes(group: AnyGroup, offsets: { readonly size: number; readonly count: number }): number {
  const [topics, partitions] = group.kind === "share" ? [group.index.initialized.size, group.stateCount] : [offsets.size, offsets.count];
  return WATCHED_GROUP_BYTES + topics * WATCHED_TOPIC_BYTES + partitions * WATCHED_PARTITION_BYTES;
}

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

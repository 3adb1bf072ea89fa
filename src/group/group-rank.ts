/**
 * Decides which groups have priority when there are too many for the lag metrics, or for the memory of the lag sampler.
 *
 * Groups with members come first. Next are groups without members that have committed an offset for some partition more than once, the most
 * recent first. These are consumers that assign their own partitions, and groups whose members have just crashed. Last are groups that have
 * committed only once, such as those of an application that uses a new group id for each run.
 */
import type { AnyGroup } from "./any-group.ts";
import type { OffsetStore } from "./offsets/offset-store.ts";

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

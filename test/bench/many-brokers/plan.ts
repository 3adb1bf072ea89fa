/** The load of the modelled cluster, and the rules by which its brokers cut, merge and page. */
export interface Plan {
  readonly brokerCount: number;
  readonly partitionsPerBroker: number;
  readonly topicCount: number;
  readonly partitionBytesPerSecond: number;
  /** Between two cuts of a broker. */
  readonly cutMs: number;
  /** Between two merges of a broker's uploads. */
  readonly mergeMs: number;
  /** So many ranges of equal depth become a page. */
  readonly pageRanges: number;
  /** So many of a log's first ranges stay in the image. */
  readonly keptRanges: number;
  /** Records are deleted after a day. Otherwise the run is the end of the cluster's first day. */
  readonly hasRetention: boolean;
}

export const DAY_MS = 86_400_000;
/** About one PUT on S3. */
export const SLOT_MS = 50;
export const OBJECT_BYTES = 64 * 1024 * 1024;
export const RECORD_BYTES = 1_000;
/** The wall clock when the measured time begins. */
export const START_MS = 1_800_000_000_000;

/** Where the first run begins that is paged out; -1: there is none. `depths` are those of a log's merged ranges and pages. */
export function findPagedRun(depths: readonly number[], { pageRanges, keptRanges }: Plan): number {
  for (let start = keptRanges, at = keptRanges; at < depths.length; at++) {
    if (depths[at] !== depths[start]) start = at;
    if (at - start + 1 === pageRanges) return start;
  }
  return -1;
}

/**
 * The depths of one log's entries after each of `count` merges that follow its first day. Partitions are given these shapes in turn, as if
 * their rates and ages differed a little.
 */
export function listShapes(plan: Plan, count: number): readonly (readonly number[])[] {
  const dayCount = Math.ceil(DAY_MS / plan.mergeMs);
  const depths: number[] = [];
  const shapes: number[][] = [];
  for (let merges = 1; shapes.length < count; merges++) {
    depths.push(0);
    for (let at = findPagedRun(depths, plan); at >= 0; at = findPagedRun(depths, plan)) depths.splice(at, plan.pageRanges, depths[at]! + 1);
    if (plan.hasRetention && merges > dayCount) {
      depths.shift();
      while (depths[0]! > 0) depths.splice(0, 1, ...new Array<number>(plan.pageRanges).fill(depths[0]! - 1));
    }
    if (merges > (plan.hasRetention ? 2 * dayCount : dayCount - count)) shapes.push([...depths]);
  }
  return shapes;
}

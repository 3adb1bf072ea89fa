/**
 * Compares the offsets of groups. The source's offsets are read until the link has had time to copy the first reading. An offset here must
 * lie within what the source has shown meanwhile, so that of an idle group must be equal.
 */
import type { Clock } from "../../base/clock.ts";
import { forEachAtOnce } from "../../base/collections/lists.ts";
import type { Both, ClusterView, GroupOffset } from "./cluster-view.ts";
import { type Finding, type Findings, settle } from "./findings.ts";

export interface GroupComparison {
  readonly views: Both<ClusterView>;
  readonly clock: Clock;
  readonly groups: readonly string[];
  readonly topics: ReadonlySet<string>;
  readonly findings: Findings;
}

interface Span extends GroupOffset {
  lowest: number;
  highest: number;
}

const GROUPS_AT_ONCE = 16;
const keyOf = ({ topic, partition }: GroupOffset): string => `${topic}:${partition}`;

/** Gives the number of groups that have offsets of the topics. */
export async function compareGroups({ views, clock, groups, topics, findings }: GroupComparison): Promise<number> {
  const read = async (view: ClusterView, group: string) =>
    (await view.readGroupOffsets(group)).offsets.filter(({ topic }) => topics.has(topic));
  const spans = new Map<string, Map<string, Span>>();
  await forEachAtOnce(groups, GROUPS_AT_ONCE, async (group) => {
    const offsets = (await findings.reading({ group }, () => read(views.source, group))) ?? [];
    if (offsets.length > 0)
      spans.set(group, new Map(offsets.map((each) => [keyOf(each), { ...each, lowest: each.offset, highest: each.offset }])));
  });
  const sinceMs = clock.monotonicMs();
  await forEachAtOnce(spans, GROUPS_AT_ONCE, async ([group, open]) => {
    const compare = async (): Promise<readonly Finding[]> => {
      const copied = new Map((await read(views.copy, group)).map((each) => [keyOf(each), each.offset]));
      for (const each of await read(views.source, group)) {
        const span = open.get(keyOf(each));
        if (span !== undefined) [span.lowest, span.highest] = [Math.min(span.lowest, each.offset), Math.max(span.highest, each.offset)];
      }
      for (const [key, { lowest, highest }] of open) {
        const offset = copied.get(key);
        if (offset !== undefined && lowest <= offset && offset <= highest) open.delete(key);
      }
      return [...open].map(([key, { topic, partition, offset }]) => {
        const message = `the group's offset is ${offset} at the source, and ${copied.get(key) ?? "missing"} here`;
        return { code: "group-offset-differs", message, group, topic, partition, offset };
      });
    };
    const differences = await findings.reading({ group }, () => settle(clock, sinceMs, compare, ({ length }) => length === 0));
    for (const difference of differences ?? []) findings.differences.push(difference);
  });
  return spans.size;
}

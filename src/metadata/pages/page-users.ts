/**
 * Finds the forks of a topic that share offset ranges, and decides whether these may move from the image to a metadata page. The controller
 * judges by it, and owners ask it before they write a page. The rules have the names of `README.md`. Pure.
 */
import type { StreamId } from "../../storage/types.ts";
import type { ObjectState, PartitionState, TopicState } from "../entities.ts";
import type { ConfigSource } from "../maps/metadata-map.ts";
import { isSettled } from "../maps/settled-counts.ts";
import type { RangeEntry } from "../range-run.ts";
import { hashMembers } from "./page-members.ts";

/** An image or a draft. */
export interface PageSource extends ConfigSource {
  getObject(key: string): ObjectState | undefined;
  getTopicOrHidden(topicId: string): TopicState | undefined;
  topicsAndHidden(): Iterable<TopicState>;
}

/** `users`: the topics whose partition has the ranges, with the one that was asked about. */
export type RunVerdict = { readonly users: readonly TopicState[] } | { readonly refusal: string };

/** Rules P2, P4 and P5. `run` are consecutive ranges of `stream`, as `source` has them. */
export function judgeRun(source: PageSource, stream: StreamId, run: readonly RangeEntry[]): RunVerdict {
  const states = run.map(({ object }) => source.getObject(object.key)!);
  const users = listCandidates(source, stream, states[0]!).filter(({ partitions }) => hasRun(partitions[stream.partition], run));
  const shared = states.find(({ references }) => references !== users.length);
  if (shared !== undefined) return { refusal: `${shared.object.key} has other references` };
  const isUndoable = users.some(({ partitions }) => overlapsStep(partitions[stream.partition]!, run));
  if (isUndoable) return { refusal: "log compaction of these offsets can still be undone" };
  const unsettled = findUnsettled(source, states);
  return unsettled === undefined ? { users } : { refusal: unsettled };
}

/** Rule P5. Returns why one of the objects must stay in the image. */
export function findUnsettled(source: ConfigSource, states: readonly ObjectState[]): string | undefined {
  const found = states.find(({ object }) => !isSettled(source, object.key));
  return found && `${found.object.key} is not below the settled count of its writer`;
}

/** The topics whose partition has a range in the page, hidden ones too. `baseOffset` is that of its first member. */
export function findPageUsers(source: PageSource, stream: StreamId, page: ObjectState, baseOffset: number): readonly TopicState[] {
  const namesPage = ({ partitions }: TopicState): boolean =>
    partitions[stream.partition]?.ranges.find(baseOffset)?.object.key === page.object.key;
  return listCandidates(source, stream, page).filter(namesPage);
}

/** Most objects have one reference, which saves the walk over all topics. */
function listCandidates(source: PageSource, { topicId }: StreamId, { references }: ObjectState): readonly TopicState[] {
  if (references > 1) return [...source.topicsAndHidden()];
  const topic = source.getTopicOrHidden(topicId);
  return topic === undefined ? [] : [topic];
}

function hasRun(partition: PartitionState | undefined, run: readonly RangeEntry[]): boolean {
  const own = partition?.ranges.findExactly(run[0]!.baseOffset, run.at(-1)!.endOffset);
  return own !== undefined && own[0]!.object.key === run[0]!.object.key && hashMembers(own) === hashMembers(run);
}

function overlapsStep({ uncleaned = [] }: PartitionState, run: readonly RangeEntry[]): boolean {
  return uncleaned.some(({ ranges }) => ranges[0]!.baseOffset < run.at(-1)!.endOffset && run[0]!.baseOffset < ranges.at(-1)!.endOffset);
}

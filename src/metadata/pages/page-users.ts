/**
 * Decides whether the metadata of a partition's old offset ranges may move from memory to a page. It also
 * finds the cloned topics that share those ranges. A partition leader checks this before it writes a page, and the controller checks it
 * again. `README.md` has the rules.
 */
import type { StreamId } from "../../storage/types.ts";
import type { ObjectState, PartitionState, TopicState } from "../entities.ts";
import type { ConfigSource } from "../maps/metadata-map.ts";
import { isSettled } from "../maps/settled-counts.ts";
import type { RangeEntry } from "../range-run.ts";
import { hashMembers } from "./page-members.ts";

/**
 * The metadata lookups that are needed to decide whether a partition's index entries may move from memory to an object in the bucket (a
 * metadata page). Both the committed metadata and the controller's draft of a change implement them.
 */
export interface PageSource extends ConfigSource {
  getObject(key: string): ObjectState | undefined;
  getTopicOrHidden(topicId: string): TopicState | undefined;
  topicsAndHidden(): Iterable<TopicState>;
}

/**
 * Says whether the metadata of a partition's offset ranges may move from memory to a page. If it may,
 * `users` lists the partition's topic and all clones that share the ranges. Otherwise `refusal` gives the reason.
 */
export type RunVerdict = { readonly users: readonly TopicState[] } | { readonly refusal: string };

/**
 * Checks whether the index entries of consecutive offset ranges may move from memory to a page.
 * `README.md` explains the three conditions:
 * - P2: Only this partition, and clones of it with the same ranges, refer to the objects that hold the ranges.
 * - P4: No log compaction of these offsets can still be undone.
 * - P5: The cleanup of uncommitted uploads no longer checks these objects. It would delete one that it does not find in memory.
 */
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

/**
 * Returns an error message if the cleanup of uncommitted uploads has yet to finish with one of these objects. Such an object must stay
 * listed in the in-memory metadata, because the cleanup deletes any object that it does not find there (rule P5 in `README.md`).
 */
export function findUnsettled(source: ConfigSource, states: readonly ObjectState[]): string | undefined {
  const found = states.find(({ object }) => !isSettled(source, object.key));
  return found && `${found.object.key} is not below the settled count of its writer`;
}

/**
 * Lists the topics that refer to `page`. A page is an object in the bucket. It lists the data objects for a range of a partition's
 * offsets, starting at `baseOffset`. Clones of a topic share its pages, and so do the hidden copies from which deleted topics can be
 * restored.
 */
export function findPageUsers(source: PageSource, stream: StreamId, page: ObjectState, baseOffset: number): readonly TopicState[] {
  const namesPage = ({ partitions }: TopicState): boolean =>
    partitions[stream.partition]?.ranges.find(baseOffset)?.object.key === page.object.key;
  return listCandidates(source, stream, page).filter(namesPage);
}

/**
 * Lists the topics that may refer to an object in the bucket. If the object's reference count is 1, the list has only the topic `topicId`.
 * If the count is higher, the list has all topics of the cluster.
 */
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

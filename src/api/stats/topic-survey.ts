/** Counts and sizes of the topics that one client may describe. It is computed again only when the metadata log has changed. */

import type { TimeSlices } from "../../base/time-slices.ts";
import type { TopicView } from "../../metadata/cluster-metadata.ts";
import { isRestoring } from "../../metadata/topics/restoring-topics.ts";
import type { ApiServices } from "../services.ts";

type Surveyed = Pick<ApiServices, "metadata" | "ranges">;

/** The totals of the topics that one client may describe. Internal topics are left out. */
export interface TopicSurvey {
  readonly slot: number;
  readonly topicIds: readonly string[];
  readonly hasHidden: boolean;
  /** The names of the topics that are being restored. */
  readonly restoring: readonly string[];
  readonly uploadedBytes: number;
  /** The number of partitions, by the node id of their leader. */
  readonly partitions: ReadonlyMap<number, number>;
}

/**
 * Caches each partition's uploaded bytes. The key is a token that is replaced whenever the partition's ranges in the object store change.
 */
const bytesOfRanges = new WeakMap<object, number>();
/**
 * Caches the topic totals that were last computed for each connection. An entry is valid until the metadata log changes. ACLs are stored in
 * that log, so an ACL change invalidates it too.
 */
const surveys = new WeakMap<object, TopicSurvey>();

export function countUploadedBytes({ ranges }: Surveyed, { topicId, partitionCount }: TopicView): number {
  let bytes = 0;
  for (let partition = 0; partition < partitionCount; partition++) {
    const id = { topicId, partition };
    const add = (): number => ranges.getRanges(id).reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
    const token = ranges.getRangesToken?.(id);
    bytes += token === undefined ? add() : bytesOfRanges.getOrInsertComputed(token, add);
  }
  return bytes;
}

export async function surveyTopics(
  services: Surveyed,
  connection: object,
  isVisible: (name: string) => boolean,
  slices: TimeSlices,
): Promise<TopicSurvey> {
  const { image } = services.metadata;
  const known = surveys.get(connection);
  if (known?.slot === image.slot) return known;
  const survey = {
    slot: image.slot,
    topicIds: [] as string[],
    restoring: [] as string[],
    hasHidden: false,
    uploadedBytes: 0,
    partitions: new Map<number, number>(),
  };
  for (const topic of image.topics()) {
    if (slices.isOver) await slices.next();
    if (topic.isInternal) continue;
    if (!isVisible(topic.name)) {
      survey.hasHidden = true;
      continue;
    }
    survey.topicIds.push(topic.topicId);
    if (isRestoring(topic)) survey.restoring.push(topic.name);
    survey.uploadedBytes += countUploadedBytes(services, topic);
    for (let partition = 0; partition < topic.partitionCount; partition++) {
      const owner = image.getPartition(topic.topicId, partition)?.ownerNodeId ?? -1;
      survey.partitions.set(owner, (survey.partitions.get(owner) ?? 0) + 1);
    }
  }
  surveys.set(connection, survey);
  return survey;
}

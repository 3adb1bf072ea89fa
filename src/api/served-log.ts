/** Finds or opens the log of a partition that this broker leads, or returns the Kafka error code that says why it cannot. */
import { messageOf } from "../base/trouble.ts";
import type { ClusterMetadata, ImageView, PartitionView, TopicView } from "../metadata/cluster-metadata.ts";
import { PartitionLog } from "../partition/partition-log.ts";
import type { Unavailable } from "../partition/partition-registry.ts";
import { ErrorCodes } from "../protocol/error-codes.ts";
import type { TopicProduceData } from "../protocol/messages/produce.ts";
import { ZERO_UUID } from "../protocol/reader.ts";
import type { RequestContext } from "./handler.ts";
import { visitAll } from "./listings/split-work.ts";
import type { ApiServices } from "./services.ts";

export interface NotServed {
  readonly errorCode: number;
  /** Whether this broker leads the partition, but could not open its log. The cause has been logged. */
  readonly isTrouble: boolean;
}

/**
 * Catches up with the metadata log if a topic is unknown, because another broker may just have created it. A topic's name is used only if
 * it has no id.
 */
export async function readOnIfUnknown(
  metadata: Pick<ClusterMetadata, "image" | "readOn">,
  topics: readonly { readonly name: string | null; readonly topicId?: string }[],
): Promise<void> {
  const { image } = metadata;
  const isUnknown = ({ name, topicId = ZERO_UUID }: (typeof topics)[number]): boolean =>
    (topicId === ZERO_UUID ? image.getTopic(name ?? "") : image.getTopicById(topicId)) === undefined;
  if (topics.some(isUnknown)) await metadata.readOn();
}

/**
 * Catches up with the metadata log if any element names an unknown topic, because another broker may just have created it. The check is
 * spread over event-loop iterations, because a request may name all topics. It stops if the client disconnects, so a request that changes
 * something must not use it. `nameOf` returns undefined for an element that is not a topic.
 */
export async function readOnIfAnyUnknown<Element>(
  { clock, metadata }: Pick<ApiServices, "clock" | "metadata">,
  context: RequestContext,
  elements: readonly Element[],
  nameOf: (element: Element) => string | undefined,
): Promise<void> {
  let isAnyUnknown = false;
  await visitAll(clock, context, elements, (element) => {
    const name = nameOf(element);
    isAnyUnknown ||= name !== undefined && metadata.image.getTopic(name) === undefined;
  });
  if (isAnyUnknown) await metadata.readOn();
}

/**
 * Finds a topic in this broker's metadata. If the topic is unknown, it catches up with the metadata log and looks again, because another
 * broker may just have created it.
 */
export async function findTopic(metadata: Pick<ClusterMetadata, "image" | "readOn">, name: string): Promise<TopicView | undefined> {
  const found = metadata.image.getTopic(name);
  if (found !== undefined) return found;
  await metadata.readOn();
  return metadata.image.getTopic(name);
}

export function findProducedTopic(image: ImageView, { name, topicId }: TopicProduceData, apiVersion: number): TopicView | undefined {
  return apiVersion >= 13 ? image.getTopicById(topicId) : image.getTopic(name);
}

/**
 * Replaces NOT_LEADER_OR_FOLLOWER by UNKNOWN_LEADER_EPOCH if the client's leader epoch is higher than the one that this broker knows. The
 * client then has the newer metadata, and this error makes it retry without discarding that. `requestedEpoch` is -1 if the client sent
 * none.
 */
export function codeForEpoch(errorCode: number, requestedEpoch: number, view: PartitionView | undefined): number {
  const isBehind = errorCode === ErrorCodes.NOT_LEADER_OR_FOLLOWER && view !== undefined && requestedEpoch > view.leaderEpoch;
  return isBehind ? ErrorCodes.UNKNOWN_LEADER_EPOCH : errorCode;
}

export function codeOfUnavailable(why: Unavailable): number {
  return why === "unknown-partition" ? ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION : ErrorCodes.NOT_LEADER_OR_FOLLOWER;
}

/** Works like `findServedLog` for a request that only reads. It returns a promise only if the log has to be opened. */
export function findLogToRead(
  services: Pick<ApiServices, "partitions" | "logger">,
  topic: TopicView | undefined,
  partition: number,
): PartitionLog | NotServed | Promise<PartitionLog | NotServed> {
  if (topic === undefined) return { errorCode: ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION, isTrouble: false };
  const found = services.partitions.findForClient(topic, partition);
  if (found === undefined) return findServedLog(services, topic, partition);
  return found instanceof PartitionLog ? found : { errorCode: codeOfUnavailable(found), isTrouble: false };
}

/**
 * Finds or opens a partition's log. `topic` is undefined if the topic is unknown. With `isAppending`, the call waits while appends are
 * paused because the partition is moving to another leader. If an attempt to open the log is stuck, it returns an error instead of waiting.
 * It never rejects.
 */
export async function findServedLog(
  { partitions, logger }: Pick<ApiServices, "partitions" | "logger">,
  topic: TopicView | undefined,
  partition: number,
  isAppending = false,
): Promise<PartitionLog | NotServed> {
  if (topic === undefined) return { errorCode: ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION, isTrouble: false };
  try {
    const found = partitions.findForClient(topic, partition, isAppending) ?? (await partitions.openForClient(topic.topicId, partition));
    return found instanceof PartitionLog ? found : { errorCode: codeOfUnavailable(found), isTrouble: false };
  } catch (error) {
    logger.warn("partition.open-failed", `a partition log could not be opened: ${messageOf(error)}`, { topic: topic.name, partition });
    return { errorCode: ErrorCodes.NOT_LEADER_OR_FOLLOWER, isTrouble: true };
  }
}

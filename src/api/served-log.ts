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
  /** The partition is this broker's, and its log could not be opened. That is in our log. */
  readonly isTrouble: boolean;
}

/** Before topics are answered as unknown: another broker may have created them a moment ago. A name counts only where there is no id. */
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
 * The same in turns, for a listing that may name all topics. It ends if the client leaves, which a request that changes something must not.
 * `nameOf` returns undefined for an element that is no topic.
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

/** The topic as the image has it. Another broker may have created it a moment ago: the image reads on before the answer is "none". */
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
 * Why a partition is not served here, for a client that gives the leader epoch that it knows (-1: none). One above ours comes from a newer image than this
 * broker has: the client is told to ask again, and keeps what it knows.
 */
export function codeForEpoch(errorCode: number, requestedEpoch: number, view: PartitionView | undefined): number {
  const isBehind = errorCode === ErrorCodes.NOT_LEADER_OR_FOLLOWER && view !== undefined && requestedEpoch > view.leaderEpoch;
  return isBehind ? ErrorCodes.UNKNOWN_LEADER_EPOCH : errorCode;
}

export function codeOfUnavailable(why: Unavailable): number {
  return why === "unknown-partition" ? ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION : ErrorCodes.NOT_LEADER_OR_FOLLOWER;
}

/** As `findServedLog` for a reader, without a promise unless the log has to be opened. */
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
 * `topic`: as the image has it; undefined when it has none. `isAppending`: waits while the partition is frozen. It does not wait for an
 * opening that is stuck. Never rejects.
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

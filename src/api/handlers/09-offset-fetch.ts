/**
 * OffsetFetch (key 9), versions 1-10.
 *
 * Behaviour: only durable offsets are returned; when stable ones are required (KIP-447), a partition that a transaction is about to change is
 * UNSTABLE_OFFSET_COMMIT. Several groups from v8, topic ids from v10. What was never committed, or was committed for a deleted topic of the
 * same name, is -1, never 0 (case B2). From v9 members of consumer groups receive offsets only under their epoch (KIP-848).
 */

import type { FetchedOffset, TopicOffsets } from "../../group/group-coordinator.ts";
import type { GroupError, OffsetFetcher } from "../../group/group-types.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  newOffsetFetchResponse,
  newOffsetFetchResponseGroup,
  newOffsetFetchResponseTopics,
  type OffsetFetchRequest,
  type OffsetFetchRequestGroup,
  type OffsetFetchRequestTopic,
  type OffsetFetchRequestTopics,
  type OffsetFetchResponse,
  type OffsetFetchResponseGroup,
  type OffsetFetchResponseTopics,
  offsetFetchApi,
} from "../../protocol/messages/offset-fetch.ts";
import { ZERO_UUID } from "../../protocol/reader.ts";
import { groupErrorCode, topicIdOf } from "../group-answers.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { isAllowed, PERMISSIONS } from "../permissions.ts";

/** From here on a group's error stands above its topics. */
const FIRST_WITH_TOP_LEVEL_ERROR = 2;
const FIRST_WITH_GROUPS = 8;
const FIRST_WITH_TOPIC_IDS = 10;

export class OffsetFetchHandler extends BaseHandler<OffsetFetchRequest, OffsetFetchResponse> {
  readonly api = offsetFetchApi;
  readonly minVersion = 1;
  readonly maxVersion = 10;

  async handle(request: OffsetFetchRequest, context: RequestContext): Promise<OffsetFetchResponse> {
    if (context.apiVersion < FIRST_WITH_GROUPS) return this.#fetchOld(request, context);
    return newOffsetFetchResponse({
      groups: await Promise.all(request.groups.map((group) => this.#fetchGroup(group, context, request.requireStable))),
    });
  }

  async #fetchGroup(
    { groupId, topics, memberId, memberEpoch }: OffsetFetchRequestGroup,
    context: RequestContext,
    requireStable: boolean,
  ): Promise<OffsetFetchResponseGroup> {
    const { image } = this.services.metadata;
    const byId = context.apiVersion >= FIRST_WITH_TOPIC_IDS;
    if (!this.#mayDescribeGroup(groupId, context)) return newOffsetFetchResponseGroup({ groupId, errorCode: PERMISSIONS[9].group.refusal });
    const refused: OffsetFetchResponseTopics[] = [];
    const wanted = topics?.flatMap((topic) => {
      const known = byId ? image.getTopicById(topic.topicId) : { name: topic.name, topicId: topicIdOf(this.services, topic.name) };
      const mayDescribe = known === undefined || isAllowed(this.services, context, PERMISSIONS[9].topic, known.name);
      if (known === undefined) refused.push(refuseTopic(topic, ErrorCodes.UNKNOWN_TOPIC_ID));
      else if (!mayDescribe) refused.push(refuseTopic(topic, PERMISSIONS[9].topic.refusal));
      return known === undefined || !mayDescribe ? [] : [{ topic: known.name, topicId: known.topicId, partitions: topic.partitionIndexes }];
    });
    const found = await this.services.groups.fetch(groupId, wanted, requireStable, fetcherOf(memberId, memberEpoch));
    if (typeof found === "string") return newOffsetFetchResponseGroup({ groupId, errorCode: fetchErrorCode(found) });
    const shown = wanted === undefined ? this.#listDescribable(found, context) : found;
    return newOffsetFetchResponseGroup({ groupId, topics: [...this.#describe(shown, byId), ...refused] });
  }

  #mayDescribeGroup(groupId: string, context: RequestContext): boolean {
    return isAllowed(this.services, context, PERMISSIONS[9].group, groupId);
  }

  /** Filters the group's topics by the client's ACLs. */
  #listDescribable(found: readonly TopicOffsets[], context: RequestContext): readonly TopicOffsets[] {
    return found.filter(({ topic }) => isAllowed(this.services, context, PERMISSIONS[9].topic, topic, true));
  }

  #describe(found: readonly TopicOffsets[], byId: boolean): OffsetFetchResponseTopics[] {
    return found.flatMap(({ topic, partitions }) => {
      const topicId = topicIdOf(this.services, topic);
      // A topic that is gone has no id to be named by.
      if (byId && topicId === ZERO_UUID) return [];
      const answers = partitions.map(describePartition);
      return [newOffsetFetchResponseTopics(byId ? { topicId, partitions: answers } : { name: topic, partitions: answers })];
    });
  }

  async #fetchOld(request: OffsetFetchRequest, context: RequestContext): Promise<OffsetFetchResponse> {
    const { groupId, topics, requireStable } = request;
    const refuseAll = (errorCode: number): OffsetFetchResponse => refuseOffsetFetch(request, context.apiVersion, errorCode);
    if (!this.#mayDescribeGroup(groupId, context)) return refuseAll(PERMISSIONS[9].group.refusal);
    const mayDescribe = ({ name }: OffsetFetchRequestTopic): boolean => isAllowed(this.services, context, PERMISSIONS[9].topic, name);
    const { allowed = [], refused = [] } = Object.groupBy(topics ?? [], (topic) => (mayDescribe(topic) ? "allowed" : "refused"));
    const wanted = (topics === null ? undefined : allowed)?.map(({ name, partitionIndexes }) => ({
      topic: name,
      topicId: topicIdOf(this.services, name),
      partitions: partitionIndexes,
    }));
    const found = await this.services.groups.fetch(groupId, wanted, requireStable);
    if (typeof found === "string") return refuseAll(fetchErrorCode(found));
    const shown = wanted === undefined ? this.#listDescribable(found, context) : found;
    return newOffsetFetchResponse({ topics: [...describeOld(shown), ...refuseOld(refused, PERMISSIONS[9].topic.refusal)] });
  }
}

export function refuseOffsetFetch({ groups, topics }: OffsetFetchRequest, apiVersion: number, errorCode: number): OffsetFetchResponse {
  if (apiVersion < FIRST_WITH_TOP_LEVEL_ERROR) return newOffsetFetchResponse({ topics: refuseOld(topics ?? [], errorCode) });
  if (apiVersion < FIRST_WITH_GROUPS) return newOffsetFetchResponse({ errorCode });
  return newOffsetFetchResponse({ groups: groups.map(({ groupId }) => newOffsetFetchResponseGroup({ groupId, errorCode })) });
}

/** A client without a member id is an administrator, or one from before KIP-848: it may read. */
function fetcherOf(memberId: string | null, memberEpoch: number): OffsetFetcher | undefined {
  return memberId === null && memberEpoch < 0 ? undefined : { memberId: memberId ?? "", memberEpoch };
}

function refuseOld(topics: readonly OffsetFetchRequestTopic[], errorCode: number) {
  return topics.map(({ name, partitionIndexes }) => ({ name, partitions: refusePartitions(partitionIndexes, errorCode) }));
}

function describeOld(found: readonly TopicOffsets[]) {
  return found.map(({ topic, partitions }) => ({ name: topic, partitions: partitions.map(describePartition) }));
}

/** The fields are the same in all versions. */
function describePartition({ partition, committed, isUnstable }: FetchedOffset) {
  return {
    partitionIndex: partition,
    errorCode: isUnstable ? ErrorCodes.UNSTABLE_OFFSET_COMMIT : ErrorCodes.NONE,
    committedOffset: committed?.offset ?? -1n,
    committedLeaderEpoch: committed?.leaderEpoch ?? -1,
    metadata: committed?.metadata ?? "",
  };
}

function refusePartitions(partitions: readonly number[], errorCode: number) {
  return partitions.map((partition) => ({ ...describePartition({ partition, committed: undefined, isUnstable: false }), errorCode }));
}

/** Names the topic as the client did. */
function refuseTopic({ name, topicId, partitionIndexes }: OffsetFetchRequestTopics, errorCode: number): OffsetFetchResponseTopics {
  return { name, topicId, partitions: refusePartitions(partitionIndexes, errorCode) };
}

/** As Kafka: consumers before 3.9 take COORDINATOR_NOT_AVAILABLE here for fatal. */
function fetchErrorCode(error: GroupError): number {
  return error === "not-available" ? ErrorCodes.NOT_COORDINATOR : groupErrorCode(error);
}

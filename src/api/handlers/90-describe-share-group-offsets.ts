/**
 * DescribeShareGroupOffsets (key 90), versions 0-1 (KIP-932, KIP-1226).
 *
 * It returns the stored start offset of each share-partition, and from v1 its lag. The lag is the number of records between the start
 * offset and the high watermark that are neither acknowledged nor archived. Both are -1 if there is no start offset.
 *
 * Any broker serves a request that names its topics. Only the group's coordinator serves a request for all topics. A partition whose state
 * cannot be read now gets COORDINATOR_NOT_AVAILABLE, whereas Kafka returns -1.
 */
import { isRefusal } from "../../group/members/member-types.ts";
import type { ShareOffset } from "../../group/share/state-calls.ts";
import { getShareLevel } from "../../metadata/features.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import { type Lazy, lazyList } from "../../protocol/lists/lazy-list.ts";
import {
  type DescribeShareGroupOffsetsRequest,
  type DescribeShareGroupOffsetsResponse,
  describeShareGroupOffsetsApi,
  type DescribeShareGroupOffsetsResponseGroup as GroupAnswer,
  type DescribeShareGroupOffsetsRequestGroup as GroupRequest,
  newDescribeShareGroupOffsetsResponse,
  newDescribeShareGroupOffsetsResponseGroup as newGroup,
  newDescribeShareGroupOffsetsResponsePartition as newPartition,
  type DescribeShareGroupOffsetsResponsePartition as PartitionAnswer,
  type DescribeShareGroupOffsetsResponseTopic as TopicAnswer,
} from "../../protocol/messages/describe-share-group-offsets.ts";
import { ZERO_UUID } from "../../protocol/reader.ts";
import { describeCode, describeRefusal, type ErrorFields, UNSERVED } from "../group-answers.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { isAllowed, PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "authorizer" | "groups" | "metadata">;

const FIRST_WITH_LAG = 1;

interface WantedTopic {
  readonly topicName: string;
  readonly partitions: readonly number[];
}

export class DescribeShareGroupOffsetsHandler extends BaseHandler<
  Services,
  DescribeShareGroupOffsetsRequest,
  Lazy<DescribeShareGroupOffsetsResponse>
> {
  readonly api = describeShareGroupOffsetsApi;
  readonly minVersion = 0;
  readonly maxVersion = 1;

  handle(request: DescribeShareGroupOffsetsRequest, context: RequestContext): Lazy<DescribeShareGroupOffsetsResponse> {
    return {
      ...newDescribeShareGroupOffsetsResponse(),
      groups: lazyList(
        request.groups,
        (group) => this.#describe(group, context),
        ({ groupId }) => groupId,
      ),
    };
  }

  async #describe({ groupId, topics }: GroupRequest, context: RequestContext): Promise<GroupAnswer> {
    const { metadata, groups } = this.services;
    if (getShareLevel(metadata.image) === 0) return newGroup({ groupId, ...UNSERVED });
    const { group, topic } = PERMISSIONS[90];
    if (!isAllowed(this.services, context, group, groupId)) return newGroup({ groupId, errorCode: group.refusal });
    if (topics !== null) {
      const { allowed = [], refused = [] } = Object.groupBy(topics, ({ topicName }) =>
        isAllowed(this.services, context, topic, topicName) ? "allowed" : "refused",
      );
      const refusals = refused.map((each) => describeWithoutStart(each, describeCode(topic.refusal)));
      return newGroup({ groupId, topics: [...(await this.#read(groupId, allowed, context)), ...refusals] });
    }
    const initialized = await groups.ask(groupId, ({ share }) => share.listInitialized(groupId));
    if (isRefusal(initialized)) return newGroup({ groupId, ...describeRefusal(initialized) });
    const shown = [...initialized]
      .filter(
        ([topicId, { name }]) => metadata.image.getTopicById(topicId) !== undefined && isAllowed(this.services, context, topic, name, true),
      )
      .map(([, { name, partitions }]) => ({ topicName: name, partitions }));
    return newGroup({ groupId, topics: await this.#read(groupId, shown, context) });
  }

  /** Reads a share group's start offsets in the given topics. Unknown topics come last in the result, as in Kafka. */
  async #read(groupId: string, wanted: readonly WantedTopic[], { apiVersion }: RequestContext): Promise<TopicAnswer[]> {
    const { metadata, groups } = this.services;
    const known: (WantedTopic & { readonly topicId: string })[] = [];
    const unknown: TopicAnswer[] = [];
    for (const topic of wanted) {
      const topicId = metadata.image.getTopic(topic.topicName)?.topicId;
      if (topicId === undefined) unknown.push(describeWithoutStart(topic));
      else known.push({ ...topic, topicId });
    }
    const asked = known.flatMap(({ topicId, partitions }) => partitions.map((partition) => ({ topicId, partition })));
    const offsets = await groups.readShareOffsets(groupId, asked);
    let next = 0;
    const found = known.map(({ topicName, topicId, partitions }) => ({
      topicName,
      topicId,
      partitions: partitions.map((partition) => describePartition(partition, offsets[next++] ?? "not-now", apiVersion)),
    }));
    return [...found, ...unknown];
  }
}

function describeWithoutStart({ topicName, partitions }: WantedTopic, error?: ErrorFields): TopicAnswer {
  return {
    topicName,
    topicId: ZERO_UUID,
    partitions: partitions.map((partitionIndex) => newPartition({ partitionIndex, startOffset: -1n, ...error })),
  };
}

function describePartition(partitionIndex: number, offset: ShareOffset | "no-start" | "not-now", apiVersion: number): PartitionAnswer {
  if (offset === "no-start") return newPartition({ partitionIndex, startOffset: -1n });
  if (offset === "not-now")
    return newPartition({ partitionIndex, startOffset: -1n, ...describeCode(ErrorCodes.COORDINATOR_NOT_AVAILABLE) });
  const start = { partitionIndex, startOffset: BigInt(offset.startOffset), leaderEpoch: Math.max(0, offset.leaderEpoch) };
  if (apiVersion < FIRST_WITH_LAG) return newPartition(start);
  return newPartition({
    ...start,
    ...(offset.lag === undefined ? describeCode(ErrorCodes.LEADER_NOT_AVAILABLE) : { lag: BigInt(offset.lag) }),
  });
}

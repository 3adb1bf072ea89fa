/**
 * OffsetFetch (key 9), versions 1-10.
 *
 * Only durable offsets are returned. If the request requires stable offsets (KIP-447), a partition whose offset a transaction is about to
 * change gets UNSTABLE_OFFSET_COMMIT. The offset is -1, and never 0, if none was committed, or if it was committed for a deleted topic of
 * the same name.
 *
 * If the broker has no memory for a new group, a request that names partitions of an unknown group gets COORDINATOR_LOAD_IN_PROGRESS.
 * So a consumer that never joins waits at its start, and does not read what it could not commit.
 *
 * A request can have several groups from v8, and topic ids from v10. From v9, a member of a consumer group receives offsets only with a
 * valid member epoch (KIP-848).
 */

import type { FetchedOffset, TopicOffsetsWanted } from "../../group/group-coordinator.ts";
import type { GroupError, OffsetFetcher } from "../../group/group-types.ts";
import type { ImageView } from "../../metadata/cluster-metadata.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import { indexedList, type Lazy, type LazyList, lazyList } from "../../protocol/lists/lazy-list.ts";
import {
  newOffsetFetchResponse,
  newOffsetFetchResponseGroup,
  type OffsetFetchRequest,
  type OffsetFetchRequestGroup,
  type OffsetFetchRequestTopic,
  type OffsetFetchResponse,
  type OffsetFetchResponseGroup,
  type OffsetFetchResponseTopics,
  offsetFetchApi,
} from "../../protocol/messages/offset-fetch.ts";
import { ZERO_UUID } from "../../protocol/reader.ts";
import { explainGroupError, groupErrorCode, identifyOwner } from "../group-answers.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { visitAll } from "../listings/split-work.ts";
import { isAllowed, PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "authorizer" | "clientState" | "clock" | "groups" | "metadata">;

/** The first version that has a group's error at the top level, instead of in each partition. */
const FIRST_WITH_TOP_LEVEL_ERROR = 2;
const FIRST_WITH_GROUPS = 8;
const FIRST_WITH_TOPIC_IDS = 10;

/** The next three types describe topics and groups in a form that fits all versions of OffsetFetch. */
type AskedTopic = OffsetFetchRequestTopic & { readonly topicId?: string };
type AskedGroup = Omit<OffsetFetchRequestGroup, "topics"> & { readonly topics: readonly AskedTopic[] | null };
type TopicAnswer = Lazy<OffsetFetchResponseTopics>;
/** The coordinator's error for a whole group, or an error code of this handler. */
type Failure = GroupError | number;
/** Attaches the reason for an error to the part of the response that has its code. */
type Explain = <Part extends object>(part: Part) => Part;

export class OffsetFetchHandler extends BaseHandler<Services, OffsetFetchRequest, Lazy<OffsetFetchResponse>> {
  readonly api = offsetFetchApi;
  readonly minVersion = 1;
  readonly maxVersion = 10;

  async handle(request: OffsetFetchRequest, context: RequestContext): Promise<Lazy<OffsetFetchResponse>> {
    const { image } = this.services.metadata;
    const { groupId, topics, requireStable } = request;
    const explain = <Part extends object>(error: Failure, part: Part): Part =>
      typeof error === "number" ? part : explainGroupError(this.services, context, error, part);
    if (context.apiVersion < FIRST_WITH_GROUPS) {
      const found = await this.#fetch({ groupId, topics, memberId: null, memberEpoch: -1 }, requireStable, image, context);
      if (typeof found === "object") return { ...newOffsetFetchResponse(), topics: found };
      return explain(
        found,
        refuseOffsetFetch(request, context.apiVersion, fetchErrorCode(found), (part) => explain(found, part)),
      );
    }
    const describe = async (group: AskedGroup): Promise<Lazy<OffsetFetchResponseGroup>> => {
      const found = await this.#fetch(group, requireStable, image, context);
      if (typeof found !== "object") return explain(found, { groupId: group.groupId, topics: [], errorCode: fetchErrorCode(found) });
      return { groupId: group.groupId, topics: found, errorCode: ErrorCodes.NONE };
    };
    // A consumer asks for exactly one group. In that case the group is looked up now, which costs less than awaiting it later while the
    // response is encoded.
    const only = request.groups.length === 1 ? await describe(request.groups[0]!) : undefined;
    return {
      ...newOffsetFetchResponse(),
      groups: lazyList(
        request.groups,
        (group) => only ?? describe(group),
        ({ groupId }) => groupId,
      ),
    };
  }

  /**
   * Returns the committed offsets of one group by topic, or the group's error. Topics that are unauthorized or have an unknown id come
   * last.
   */
  async #fetch(
    { groupId, topics, memberId, memberEpoch }: AskedGroup,
    requireStable: boolean,
    image: ImageView,
    context: RequestContext,
  ): Promise<LazyList<TopicAnswer> | Failure> {
    const { services } = this;
    const rights = PERMISSIONS[9];
    const byId = context.apiVersion >= FIRST_WITH_TOPIC_IDS;
    if (!isAllowed(services, context, rights.group, groupId)) return rights.group.refusal;
    const [wanted, refused]: [TopicOffsetsWanted[], TopicAnswer[]] = [[], []];
    const sort = (topic: AskedTopic): void => {
      const known = byId ? image.getTopicById(topic.topicId!) : (image.getTopic(topic.name) ?? { name: topic.name, topicId: ZERO_UUID });
      if (known === undefined) refused.push(refuseTopic(topic, ErrorCodes.UNKNOWN_TOPIC_ID));
      else if (!isAllowed(services, context, rights.topic, known.name)) refused.push(refuseTopic(topic, rights.topic.refusal));
      else wanted.push({ topic: known.name, topicId: known.topicId, partitions: topic.partitionIndexes });
    };
    const sorting = visitAll(services.clock, context, topics ?? [], sort);
    if (sorting !== undefined) await sorting;
    const found = await services.groups.fetch(
      groupId,
      topics === null ? undefined : wanted,
      requireStable,
      fetcherOf(memberId, memberEpoch),
      topics === null ? undefined : identifyOwner(services, context),
    );
    if (typeof found === "string") return found;
    return lazyList([...found, ...refused], (each): TopicAnswer | undefined => {
      if ("name" in each) return each;
      const { topic, partitions } = each;
      if (topics === null && !isAllowed(services, context, rights.topic, topic, true)) return undefined;
      const topicId = byId ? image.getTopic(topic)?.topicId : ZERO_UUID;
      // A deleted topic is left out of a response that names topics by id, because it no longer has one.
      if (topicId === undefined) return undefined;
      return { name: byId ? "" : topic, topicId, partitions: indexedList(partitions.length, (at) => describePartition(partitions[at]!)) };
    });
  }
}

export function refuseOffsetFetch(
  { groups, topics }: OffsetFetchRequest,
  apiVersion: number,
  errorCode: number,
  explain?: Explain,
): Lazy<OffsetFetchResponse> {
  const refuseTopics = () => lazyList(topics ?? [], (topic) => refuseTopic(topic, errorCode, explain));
  if (apiVersion < FIRST_WITH_TOP_LEVEL_ERROR) return { ...newOffsetFetchResponse(), topics: refuseTopics() };
  // aiokafka ignores the top-level error. Without one in each partition, it would begin to read.
  if (apiVersion < FIRST_WITH_GROUPS && errorCode === ErrorCodes.COORDINATOR_LOAD_IN_PROGRESS)
    return { ...newOffsetFetchResponse({ errorCode }), topics: refuseTopics() };
  if (apiVersion < FIRST_WITH_GROUPS) return newOffsetFetchResponse({ errorCode });
  return { ...newOffsetFetchResponse(), groups: lazyList(groups, ({ groupId }) => newOffsetFetchResponseGroup({ groupId, errorCode })) };
}

/**
 * Returns the group member whose epoch must be checked before offsets are returned. Returns undefined if the request has no member id and
 * no epoch. It then comes from an admin client or a consumer from before KIP-848, which may read the offsets without that check.
 */
function fetcherOf(memberId: string | null, memberEpoch: number): OffsetFetcher | undefined {
  return memberId === null && memberEpoch < 0 ? undefined : { memberId: memberId ?? "", memberEpoch };
}

/** Builds the response for one partition. Its fields are the same in all versions. */
function describePartition({ partition, committed, isUnstable }: FetchedOffset) {
  return {
    partitionIndex: partition,
    errorCode: isUnstable ? ErrorCodes.UNSTABLE_OFFSET_COMMIT : ErrorCodes.NONE,
    committedOffset: committed?.offset ?? -1n,
    committedLeaderEpoch: committed?.leaderEpoch ?? -1,
    metadata: committed?.metadata ?? "",
  };
}

function refusePartitions(partitions: readonly number[], errorCode: number, explain: Explain = (part) => part) {
  return indexedList(partitions.length, (at) =>
    explain({ ...describePartition({ partition: partitions[at]!, committed: undefined, isUnstable: false }), errorCode }),
  );
}

/** Builds an error response for all requested partitions of a topic. It repeats the name or id that the client has sent. */
function refuseTopic({ name, topicId = ZERO_UUID, partitionIndexes }: AskedTopic, errorCode: number, explain?: Explain): TopicAnswer {
  return { name, topicId, partitions: refusePartitions(partitionIndexes, errorCode, explain) };
}

/**
 * Returns the error code of a group in an OffsetFetch response. As in Kafka, NOT_COORDINATOR replaces COORDINATOR_NOT_AVAILABLE, because
 * consumers before 3.9 treat that code as fatal in this API.
 */
function fetchErrorCode(error: Failure): number {
  if (typeof error === "number") return error;
  return error === "not-available" ? ErrorCodes.NOT_COORDINATOR : groupErrorCode(error);
}

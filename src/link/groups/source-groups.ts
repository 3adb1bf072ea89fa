/**
 * Reads the consumer groups of a cluster link's source: their members, and their committed offsets that no open transaction can still
 * change.
 */
import { forEachAtOnce, groupBySize } from "../../base/collections/lists.ts";
import { keepTrouble, type Trouble, unlessTrouble } from "../../base/trouble.ts";
import { fetchOffsets } from "../../client/admin/groups/committed-offsets.ts";
import { type Listing, readListings } from "../../client/admin/groups/group-listing.ts";
import { DESCRIBERS, type GroupType, type GroupView, readGroup } from "../../client/admin/groups/group-view.ts";
import { toShareStarts } from "../../client/admin/groups/share-offsets.ts";
import type { ClientConnection } from "../../client/client-connection.ts";
import { expectNone, kafkaTrouble } from "../../client/client-troubles.ts";
import type { KafkaClient } from "../../client/kafka-client.ts";
import { DecodeError } from "../../protocol/codec-error.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import { describeShareGroupOffsetsApi } from "../../protocol/messages/describe-share-group-offsets.ts";
import type { OffsetFetchResponseGroup } from "../../protocol/messages/offset-fetch.ts";

export interface SourceOffset {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
  readonly leaderEpoch: number;
  readonly metadata: string;
}

interface Positions {
  readonly offsets: readonly SourceOffset[];
  /** Topics with an offset that an open transaction is about to change. That offset is not in `offsets`. */
  readonly unstableTopics: readonly string[];
}

interface Members {
  readonly memberCount: number;
  /** The topics that are assigned to its members. This is empty while a classic group rebalances. */
  readonly assignedTopics: readonly string[];
}

export interface SourceGroup extends Positions, Members {
  readonly groupId: string;
  readonly isShare: boolean;
}

const GROUPS_PER_REQUEST = 200;
const BROKERS_AT_ONCE = 4;
const NO_MEMBERS: Members = { memberCount: 0, assignedTopics: [] };
/**
 * The placeholder for a source group whose member assignments cannot be decoded. The group counts as having one member with unknown topics.
 */
const SOME_MEMBERS: Members = { memberCount: 1, assignedTopics: [] };

export function listTopicsOf({ offsets, unstableTopics, assignedTopics }: SourceGroup): string[] {
  return [...new Set([...offsets.map(({ topic }) => topic), ...unstableTopics, ...assignedTopics])].sort();
}

/** Whether the group has members whose topics are unknown. That is so while it rebalances, or if its members are not consumers. */
export function hasUnknownTopics({ memberCount, assignedTopics }: SourceGroup): boolean {
  return memberCount > 0 && assignedTopics.length === 0;
}

/** Returns the topics that the group's members read. */
export function listReadTopics(group: SourceGroup): readonly string[] {
  return hasUnknownTopics(group) ? listTopicsOf(group) : group.assignedTopics;
}

/**
 * Reads one consumer group from the source cluster. A group that the source lacks has neither members nor offsets. The offsets are read
 * after the members, so they are final if the group has no members.
 */
export async function readSourceGroup(source: KafkaClient, groupId: string): Promise<SourceGroup> {
  let view: GroupView | undefined;
  let members: Members;
  try {
    view = await unlessTrouble(readGroup(source, groupId), "group-id-not-found");
    members = toMembers(view);
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    members = SOME_MEMBERS;
  }
  const isShare = view?.type === "share";
  const getPositions = await readPositions(await source.coordinator(groupId), [groupId], isShare);
  return { groupId, isShare, ...members, ...getPositions(groupId) };
}

/**
 * Reads the members and offsets of all groups of the source cluster, by group id. A group that cannot be read is left out, and `onMissing`
 * receives the error.
 */
export async function readSourceGroups(source: KafkaClient, onMissing: (trouble: Trouble) => void): Promise<Map<string, SourceGroup>> {
  const groups = new Map<string, SourceGroup>();
  const byBroker = Map.groupBy(await readListings(source, onMissing), ({ coordinator }) => coordinator);
  await forEachAtOnce(byBroker, BROKERS_AT_ONCE, async ([nodeId, listings]) => {
    try {
      const coordinator = await source.broker(nodeId);
      for (const [type, ofType] of Map.groupBy(listings, typeOf)) {
        for (const some of groupBySize(ofType, GROUPS_PER_REQUEST, () => 1))
          for (const group of await readOfType(coordinator, type, some, onMissing)) groups.set(group.groupId, group);
      }
    } catch (error) {
      onMissing(keepTrouble(error));
    }
  });
  return groups;
}

/** Returns a group's protocol type from a ListGroups response. Brokers before Kafka 3.8 report no type, and have only classic groups. */
function typeOf({ groupType }: Listing): GroupType {
  const type = groupType.toLowerCase();
  return type === "consumer" || type === "share" || type === "streams" ? type : "classic";
}

async function readOfType(coordinator: ClientConnection, type: GroupType, listings: Listing[], onMissing: (trouble: Trouble) => void) {
  const activeIds = listings.filter(({ groupState }) => groupState !== "Empty").map(({ groupId }) => groupId);
  const described = activeIds.length === 0 ? [] : await DESCRIBERS[type](coordinator, activeIds);
  const getViews = new Map(activeIds.map((groupId, index) => [groupId, described[index]]));
  const groupIds = listings.map(({ groupId }) => groupId);
  const isShare = type === "share";
  const getPositions = await readPositions(coordinator, groupIds, isShare);
  return groupIds.flatMap((groupId): SourceGroup[] => {
    try {
      return [{ groupId, isShare, ...getMembers(getViews.get(groupId)), ...getPositions(groupId) }];
    } catch (error) {
      onMissing(keepTrouble(error));
      return [];
    }
  });
}

function getMembers(getView: (() => GroupView | undefined) | undefined): Members {
  try {
    return toMembers(getView?.());
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    return SOME_MEMBERS;
  }
}

function toMembers(view: GroupView | undefined): Members {
  if (view === undefined) return NO_MEMBERS;
  const topics = new Set(view.members.flatMap(({ assigned }) => assigned.map(({ topic }) => topic)));
  return { memberCount: view.members.length, assignedTopics: [...topics] };
}

/**
 * Reads the committed offsets of several groups with one request. The returned function gives those of one group, or throws that group's
 * error.
 */
async function readPositions(coordinator: ClientConnection, groupIds: string[], isShare: boolean): Promise<(groupId: string) => Positions> {
  if (!isShare) {
    const getAnswer = byGroupId(await fetchOffsets(coordinator, groupIds, true));
    return (groupId) => toPositions(getAnswer(groupId));
  }
  const request = { groups: groupIds.map((groupId) => ({ groupId, topics: null })) };
  const getAnswer = byGroupId((await coordinator.request(describeShareGroupOffsetsApi, request)).groups);
  return (groupId) => ({
    offsets: toShareStarts(getAnswer(groupId), undefined).flatMap(({ topic, partition, start }) =>
      isOffset(start ?? -1n) ? [{ topic, partition, offset: Number(start), leaderEpoch: -1, metadata: "" }] : [],
    ),
    unstableTopics: [],
  });
}

function byGroupId<Answer extends { readonly groupId: string }>(answers: readonly Answer[]): (groupId: string) => Answer {
  const byId = new Map(answers.map((answer) => [answer.groupId, answer]));
  return (groupId) => {
    const answer = byId.get(groupId);
    if (answer === undefined) throw kafkaTrouble(ErrorCodes.UNKNOWN_SERVER_ERROR, `offsets of group ${groupId}`, "the response omits them");
    return answer;
  };
}

function toPositions({ groupId, errorCode, topics }: OffsetFetchResponseGroup): Positions {
  if (errorCode !== ErrorCodes.GROUP_ID_NOT_FOUND) expectNone(errorCode, `offsets of group ${groupId}`);
  const offsets: SourceOffset[] = [];
  const unstable = new Set<string>();
  for (const { name: topic, partitions } of topics) {
    for (const { partitionIndex: partition, committedOffset, committedLeaderEpoch, metadata, errorCode: code } of partitions) {
      if (code === ErrorCodes.UNSTABLE_OFFSET_COMMIT) unstable.add(topic);
      else expectNone(code, `offset of group ${groupId} in ${topic}-${partition}`);
      if (code === ErrorCodes.NONE && isOffset(committedOffset))
        offsets.push({ topic, partition, offset: Number(committedOffset), leaderEpoch: committedLeaderEpoch, metadata: metadata ?? "" });
    }
  }
  return { offsets, unstableTopics: [...unstable] };
}

/** Whether a committed offset is usable. A client can commit any int64, but no log has an offset that is negative or above 2^53. */
function isOffset(offset: bigint): boolean {
  return offset >= 0n && offset <= BigInt(Number.MAX_SAFE_INTEGER);
}

/** Throws its argument. Pass it to `readSourceGroups` as `onMissing` to make the call fail if any group cannot be read. */
export function throwTrouble(trouble: Trouble): never {
  throw trouble;
}

/**
 * Code that ShareFetch and ShareAcknowledge have in common. It validates requests, processes acknowledgements, and tells clients about new
 * leaders.
 */
import { getShareLevel } from "../../metadata/features.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import type { AcknowledgementBatch, AcknowledgeTopic, LeaderIdAndEpoch } from "../../protocol/messages/share-acknowledge.ts";
import type { AcknowledgeResult } from "../../share/share-partition.ts";
import type { SessionRefusal } from "../../share/share-sessions.ts";
import { type Acknowledgement, AcknowledgeType } from "../../share/window.ts";
import { type ApiError, listNodeEndpoints, type NodeEndpointFields, toOffset } from "../answers.ts";
import type { RequestContext } from "../handler.ts";
import { isAllowed, mayUseRecords, PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";

export type ShareRequestServices = Pick<
  ApiServices,
  "addresses" | "authorizer" | "config" | "fencing" | "metadata" | "partitions" | "shares"
>;

const MAX_MEMBER_ID_LENGTH = 36;
export const RECORD_LIMIT_MODE = 1;

export interface ShareRequest {
  readonly groupId: string | null;
  readonly memberId: string | null;
  readonly isRenewAck: boolean;
  readonly topics: readonly AcknowledgeTopic[];
}

export interface Member {
  readonly groupId: string;
  readonly memberId: string;
}

export interface PartitionPlace {
  readonly topicId: string;
  readonly partition: number;
}

/** Returns an error without a message, which is how Kafka sends most errors of share requests. */
export const errorOf = (code: number): ApiError => ({ code, message: null });
const NO_ERROR: ApiError = { code: ErrorCodes.NONE, message: null };
export const NOT_LEADER = errorOf(ErrorCodes.NOT_LEADER_OR_FOLLOWER);
const invalid = (message: string): ApiError => ({ code: ErrorCodes.INVALID_REQUEST, message });

export const SESSION_ERRORS: Readonly<Record<SessionRefusal, ApiError>> = {
  "no-session": errorOf(ErrorCodes.SHARE_SESSION_NOT_FOUND),
  "wrong-epoch": errorOf(ErrorCodes.INVALID_SHARE_SESSION_EPOCH),
  "too-many": errorOf(ErrorCodes.SHARE_SESSION_LIMIT_REACHED),
};

const ACKNOWLEDGE_ERRORS: Readonly<Record<AcknowledgeResult, ApiError>> = {
  stored: NO_ERROR,
  unchanged: NO_ERROR,
  unconfirmed: errorOf(ErrorCodes.COORDINATOR_NOT_AVAILABLE),
  ended: NOT_LEADER,
  "not-acquired": { code: ErrorCodes.INVALID_RECORD_STATE, message: "The offset cannot be acknowledged. The offset is not acquired." },
  "other-member": { code: ErrorCodes.INVALID_RECORD_STATE, message: "Member is not the owner of batch record" },
  "begins-beyond": invalid("Batch record not found. The first offset in request is past acquired records."),
  "ends-beyond": invalid("Batch record not found. The last offset in request is past acquired records."),
  "renewal-disabled": { code: ErrorCodes.INVALID_RECORD_STATE, message: "Renewing acquisition locks is not enabled for the group." },
};

/** Validates the group and the member, in Kafka's order of checks. */
export function checkMember(
  services: ShareRequestServices,
  context: RequestContext,
  { groupId, memberId }: ShareRequest,
): Member | ApiError {
  if (getShareLevel(services.metadata.image) < 1) return { code: ErrorCodes.UNSUPPORTED_VERSION, message: null };
  if (groupId === null) return errorOf(ErrorCodes.INVALID_REQUEST);
  if (!isAllowed(services, context, PERMISSIONS[78].group, groupId)) return errorOf(PERMISSIONS[78].group.refusal);
  if (memberId === null || memberId === "" || memberId.length > MAX_MEMBER_ID_LENGTH) return errorOf(ErrorCodes.INVALID_REQUEST);
  return { groupId, memberId };
}

/** Returns the error for a partition of a share request, or undefined if the partition exists and the client may read it. */
export function checkPartition(
  services: Pick<ApiServices, "authorizer" | "metadata">,
  context: RequestContext,
  { topicId, partition }: PartitionPlace,
): ApiError | undefined {
  const topic = services.metadata.image.getTopicById(topicId);
  if (topic === undefined) return errorOf(ErrorCodes.UNKNOWN_TOPIC_ID);
  if (!mayUseRecords(services, context, PERMISSIONS[78], topic.name, topic.isInternal)) return errorOf(PERMISSIONS[78].topic.refusal);
  return partition < 0 || partition >= topic.partitionCount ? errorOf(ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION) : undefined;
}

export interface Acknowledged extends PartitionPlace {
  readonly error: ApiError;
}

/**
 * Applies all acknowledgements of the request synchronously, and resolves when they are stored. Partitions without acknowledgements are
 * left out of the result.
 */
export function acknowledge(
  services: ShareRequestServices,
  context: RequestContext,
  member: Member,
  request: ShareRequest,
): Promise<Acknowledged[]> {
  const answers: Promise<Acknowledged>[] = [];
  for (const { topicId, partitions } of request.topics) {
    for (const { partitionIndex: partition, acknowledgementBatches: batches } of partitions) {
      if (batches.length === 0) continue;
      const place = { topicId, partition };
      const runs = readAcknowledgements(batches, context.apiVersion >= 2 && request.isRenewAck);
      answers.push(acknowledgeOne(services, context, member, place, runs).then((error) => ({ topicId, partition, error })));
    }
  }
  return Promise.all(answers);
}

async function acknowledgeOne(
  services: ShareRequestServices,
  context: RequestContext,
  { groupId, memberId }: Member,
  place: PartitionPlace,
  runs: readonly Acknowledgement[] | undefined,
): Promise<ApiError> {
  const { shares, partitions, fencing } = services;
  const refusal = checkPartition(services, context, place);
  if (runs === undefined) return refusal?.code === ErrorCodes.UNKNOWN_TOPIC_ID ? refusal : errorOf(ErrorCodes.INVALID_REQUEST);
  if (refusal !== undefined) return refusal;
  const shared = shares.find({ groupId, ...place });
  if (shared === undefined) {
    return partitions.find(place.topicId, place.partition) === "not-owner" ? NOT_LEADER : errorOf(ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION);
  }
  const result = await shared.acknowledge(memberId, runs);
  // If the acknowledgement was stored, this broker is still the partition's leader, because the share coordinator rejects writes from a
  // replaced leader. Any other result comes from memory and proves nothing. So return it only while this broker's lease shows that no
  // failover has fenced it.
  return result === "stored" || fencing?.hasLease() !== false ? ACKNOWLEDGE_ERRORS[result] : NOT_LEADER;
}

/**
 * Converts a request's acknowledgement batches to offset ranges that each have a single type, such as ACCEPT. Returns undefined if the
 * batches are malformed.
 */
function readAcknowledgements(batches: readonly AcknowledgementBatch[], mayRenew: boolean): Acknowledgement[] | undefined {
  const maxType = mayRenew ? AcknowledgeType.RENEW : AcknowledgeType.REJECT;
  const runs: Acknowledgement[] = [];
  let previous = -1n;
  for (const { firstOffset: first, lastOffset: last, acknowledgeTypes: types } of batches) {
    if (first > last || first < previous || types.length === 0) return undefined;
    if (types.length > 1 && last - first !== BigInt(types.length - 1)) return undefined;
    previous = last;
    const base = toOffset(first);
    for (let index = 0, from = 0; index < types.length; index++) {
      const type = types[index]!;
      if (type < 0 || type > maxType) return undefined;
      if (type === types[index + 1]) continue;
      runs.push({ firstOffset: base + from, lastOffset: index === types.length - 1 ? toOffset(last) : base + index, type });
      from = index + 1;
    }
  }
  return runs;
}

/**
 * The value of `currentLeader` in a share response when an error has no known leader. It must be set explicitly, because the field defaults
 * to broker 0. With that default, the franz-go client would switch to broker 0 after any error, and stay there.
 */
export const NO_HINT: LeaderIdAndEpoch = { leaderId: -1, leaderEpoch: -1 };

/** Collects the current leaders that a share response names for partitions that this broker does not lead (KIP-951). */
export class LeaderHints {
  readonly #services: ShareRequestServices;
  readonly #context: RequestContext;
  readonly #nodeIds: number[] = [];

  constructor(services: ShareRequestServices, context: RequestContext) {
    this.#services = services;
    this.#context = context;
  }

  /**
   * Returns a partition's current leader. If the metadata names this broker, the result is NO_HINT, because this broker has just been
   * unable to verify its leadership.
   */
  find({ topicId, partition }: PartitionPlace): LeaderIdAndEpoch {
    const { metadata, config } = this.#services;
    const view = metadata.image.getPartition(topicId, partition);
    if (view === undefined || view.ownerNodeId === config.nodeId) return NO_HINT;
    this.#nodeIds.push(view.ownerNodeId);
    return { leaderId: view.ownerNodeId, leaderEpoch: view.leaderEpoch };
  }

  listEndpoints(): NodeEndpointFields[] {
    if (this.#nodeIds.length === 0) return [];
    return listNodeEndpoints(this.#services, this.#nodeIds, this.#context);
  }
}

/** Maps the group coordinator's errors to Kafka's error codes, with other helpers of the group handlers. */
import { toJavaAddress } from "../base/ip-address.ts";
import { type Steps, visitInSteps } from "../base/work/steps.ts";
import { GROUPS_TOPIC } from "../config/topics/topic-names.ts";
import type { BudgetedKind } from "../flow/client-state.ts";
import type { StateOwner } from "../flow/state/state-owners.ts";
import type { Assignment } from "../group/consumer/consumer-group-types.ts";
import type { GroupError } from "../group/group-types.ts";
import type { Refusal } from "../group/members/member-types.ts";
import type { ImageView, TopicView } from "../metadata/cluster-metadata.ts";
import { ErrorCodes, errorInfo } from "../protocol/error-codes.ts";
import type { Assignment as DescribedAssignment } from "../protocol/messages/consumer-group-describe.ts";
import { attachExplanation, markAsBudgetRejection } from "./applications/error-notes.ts";
import type { RequestContext } from "./handler.ts";
import type { ApiServices } from "./services.ts";

const LONGEST_STRING_BYTES = 32_767;

const GROUP_ERROR_CODES: Readonly<Record<GroupError, number>> = {
  "not-coordinator": ErrorCodes.NOT_COORDINATOR,
  loading: ErrorCodes.COORDINATOR_LOAD_IN_PROGRESS,
  "not-available": ErrorCodes.COORDINATOR_NOT_AVAILABLE,
  "unknown-member": ErrorCodes.UNKNOWN_MEMBER_ID,
  "fenced-instance": ErrorCodes.FENCED_INSTANCE_ID,
  "illegal-generation": ErrorCodes.ILLEGAL_GENERATION,
  "rebalance-in-progress": ErrorCodes.REBALANCE_IN_PROGRESS,
  "inconsistent-protocol": ErrorCodes.INCONSISTENT_GROUP_PROTOCOL,
  "group-full": ErrorCodes.GROUP_MAX_SIZE_REACHED,
  // A shortage of memory passes, so it gets a code that clients retry. After GROUP_MAX_SIZE_REACHED, some would never ask again.
  "groups-full": ErrorCodes.COORDINATOR_LOAD_IN_PROGRESS,
  "members-full": ErrorCodes.COORDINATOR_LOAD_IN_PROGRESS,
  "share_state-full": ErrorCodes.COORDINATOR_LOAD_IN_PROGRESS,
  "offsets-full": ErrorCodes.COORDINATOR_LOAD_IN_PROGRESS,
  "member-id-required": ErrorCodes.MEMBER_ID_REQUIRED,
  "group-not-found": ErrorCodes.GROUP_ID_NOT_FOUND,
  "non-empty-group": ErrorCodes.NON_EMPTY_GROUP,
  "subscribed-to-topic": ErrorCodes.GROUP_SUBSCRIBED_TO_TOPIC,
  "metadata-too-large": ErrorCodes.OFFSET_METADATA_TOO_LARGE,
  // Apache Kafka also returns UNKNOWN_SERVER_ERROR if a group's state is too large for `__consumer_offsets` (RECORD_LIST_TOO_LARGE,
  // MESSAGE_TOO_LARGE). No client can do anything about it.
  "record-too-large": ErrorCodes.UNKNOWN_SERVER_ERROR,
  "stale-producer-epoch": ErrorCodes.INVALID_PRODUCER_EPOCH,
  "invalid-transaction-state": ErrorCodes.INVALID_TXN_STATE,
  "fenced-member-epoch": ErrorCodes.FENCED_MEMBER_EPOCH,
  "stale-member-epoch": ErrorCodes.STALE_MEMBER_EPOCH,
  "unreleased-instance": ErrorCodes.UNRELEASED_INSTANCE_ID,
  "invalid-regular-expression": ErrorCodes.INVALID_REGULAR_EXPRESSION,
  "invalid-request": ErrorCodes.INVALID_REQUEST,
  "unsupported-version": ErrorCodes.UNSUPPORTED_VERSION,
};

export function groupErrorCode(error: GroupError | undefined): number {
  return error === undefined ? ErrorCodes.NONE : GROUP_ERROR_CODES[error];
}

/** Returns the error code for OffsetCommit and TxnOffsetCommit. Kafka has a separate code for an offset commit that is too large for its log. */
export function commitErrorCode(error: GroupError | undefined): number {
  return error === "record-too-large" ? ErrorCodes.INVALID_COMMIT_OFFSET_SIZE : groupErrorCode(error);
}

export const isShortage = (error: GroupError | undefined): boolean => error !== undefined && error in FULL_KINDS;

const FULL_KINDS: Readonly<Partial<Record<GroupError, BudgetedKind>>> = {
  "groups-full": "groups",
  "members-full": "members",
  "offsets-full": "offsets",
  "share_state-full": "share_state",
};

const TOO_LARGE = {
  reason: `the group's subscriptions and assignments are too large for one record batch of ${GROUPS_TOPIC}`,
  remedy: `Raise the limit with \`weir config set topic ${GROUPS_TOPIC} max.message.bytes=SIZE\`. The event \`group.not-stored\` has the size. Or use \`group.protocol=consumer\`, which stores each member by itself.`,
};

type StateServices = Pick<ApiServices, "clientState">;

export function identifyOwner({ clientState }: StateServices, { connection, clientId }: RequestContext): StateOwner {
  return clientState.identify(connection, clientId);
}

/**
 * Adds an explanation to a group error whose error code does not name the cause, such as an exhausted memory limit. `part` is the object in
 * the response that has the code, and is returned. Operators always see the explanation. The client sees it if `part` has an error message
 * field.
 */
export function explainGroupError<Part extends object>(
  services: StateServices,
  context: RequestContext,
  error: GroupError | undefined,
  part: Part,
): Part {
  if (error === undefined) return part;
  const kind = FULL_KINDS[error];
  const full = kind && { reason: services.clientState.budgets[kind].explain(identifyOwner(services, context)) };
  const explanation = error === "record-too-large" ? TOO_LARGE : full;
  if (explanation === undefined) return part;
  attachExplanation(part, explanation);
  if (full !== undefined) markAsBudgetRejection(part);
  return "errorMessage" in part ? Object.assign(part, { errorMessage: explanation.reason }) : part;
}

/**
 * Returns whether the consumer group protocol (KIP-848) is enabled. That needs the finalized feature `group.version` 1, and "consumer" in
 * `group.coordinator.rebalance.protocols`.
 */
export function isConsumerProtocolServed({ config, metadata }: Pick<ApiServices, "config" | "metadata">): boolean {
  const isEnabled = config.getList("group.coordinator.rebalance.protocols").includes("consumer");
  return isEnabled && (metadata.image.getFinalizedFeatures().get("group.version") ?? 0) >= 1;
}

/** Returns whether Java's String.trim would leave nothing. It removes control characters and spaces, but no other white space. */
export function isBlank(text: string): boolean {
  for (let at = 0; at < text.length; at++) if (text.charCodeAt(at) > 0x20) return false;
  return true;
}

export interface ErrorFields {
  readonly errorCode: number;
  readonly errorMessage: string | null;
}

/**
 * Returns the error fields with a message. If a name from the request makes the message too long for a protocol string, the result is
 * UNKNOWN_SERVER_ERROR. Kafka fails in that case too.
 */
export function withMessage(errorCode: number, message: string): ErrorFields {
  if (Buffer.byteLength(message) > LONGEST_STRING_BYTES) return { errorCode: ErrorCodes.UNKNOWN_SERVER_ERROR, errorMessage: null };
  return { errorCode, errorMessage: message === "" ? null : message };
}

/** Returns the error fields with `message`, or else with Kafka's default message for the code. */
export function describeCode(errorCode: number, message?: string): ErrorFields {
  return withMessage(errorCode, message ?? errorInfo(errorCode)?.message ?? "");
}

export function describeRefusal({ error, message }: Refusal): ErrorFields {
  return describeCode(groupErrorCode(error), message === "" ? undefined : message);
}

/** The error of a request for a share group or a streams group while that type of group is disabled. */
export const UNSERVED: ErrorFields = { errorCode: ErrorCodes.UNSUPPORTED_VERSION, errorMessage: null };

/** Formats the client's host as Java formats an InetAddress: "/127.0.0.1". */
export function clientHostOf(context: RequestContext): string {
  return `/${toJavaAddress(context.connection.host)}`;
}

export interface NamedTopic {
  readonly name: string;
  readonly topicId: string;
}

/** Looks up a request's topic by its name, or by its id if `byId` is true. Returns undefined if the topic does not exist. */
export function resolveTopic(services: Pick<ApiServices, "metadata">, topic: NamedTopic, byId: boolean): TopicView | undefined {
  const { image } = services.metadata;
  return byId ? image.getTopicById(topic.topicId) : image.getTopic(topic.name);
}

/** Describes a group member's assigned partitions by topic. Deleted topics are left out, because they have no name. */
export function* describeAssignment(image: ImageView, assignment: Assignment): Steps<DescribedAssignment> {
  const topicPartitions: DescribedAssignment["topicPartitions"] = [];
  yield* visitInSteps(assignment, ([topicId, partitions]) => {
    const topic = image.getTopicById(topicId);
    if (topic !== undefined) topicPartitions.push({ topicId, topicName: topic.name, partitions: [...partitions] });
  });
  return { topicPartitions };
}

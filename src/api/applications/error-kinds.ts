/** Sorts the errors of responses by who has to act. Alerts and lists of problems leave the routine ones out. */

import { ErrorCodes } from "../../protocol/error-codes.ts";
import type { WrittenError } from "../../protocol/writer.ts";
import { findCause, isBudgetRejection } from "./error-notes.ts";

/**
 * Who has to act on an error code in a response:
 * - routine: nobody. The error belongs to normal operation, such as a leader change or a rebalance, and clients handle it.
 * - client: the application, its settings or its permissions must change.
 * - broker: the operator. The cluster could not do what a correct request asked for.
 */
export type ErrorKind = "routine" | "client" | "broker";

type ErrorName = keyof typeof ErrorCodes;

const toCodes = (names: readonly ErrorName[]): ReadonlySet<number> => new Set(names.map((name) => ErrorCodes[name]));

const ROUTINE = toCodes([
  // A leader or a coordinator has changed.
  "NOT_LEADER_OR_FOLLOWER",
  "LEADER_NOT_AVAILABLE",
  "REPLICA_NOT_AVAILABLE",
  "FENCED_LEADER_EPOCH",
  "UNKNOWN_LEADER_EPOCH",
  "OFFSET_NOT_AVAILABLE",
  "NOT_CONTROLLER",
  "NOT_COORDINATOR",
  "COORDINATOR_NOT_AVAILABLE",
  "COORDINATOR_LOAD_IN_PROGRESS",
  "REBOOTSTRAP_REQUIRED",
  // A topic was deleted, or created again.
  "UNKNOWN_TOPIC_ID",
  "INCONSISTENT_TOPIC_ID",
  // A fetch session, share session or telemetry subscription must be set up again.
  "FETCH_SESSION_ID_NOT_FOUND",
  "INVALID_FETCH_SESSION_EPOCH",
  "FETCH_SESSION_TOPIC_ID_ERROR",
  "SHARE_SESSION_NOT_FOUND",
  "INVALID_SHARE_SESSION_EPOCH",
  "UNKNOWN_SUBSCRIPTION_ID",
  // A group rebalances.
  "MEMBER_ID_REQUIRED",
  "REBALANCE_IN_PROGRESS",
  "ILLEGAL_GENERATION",
  "STALE_MEMBER_EPOCH",
  "FENCED_MEMBER_EPOCH",
  // A transaction is still open or ending.
  "CONCURRENT_TRANSACTIONS",
  "UNSTABLE_OFFSET_COMMIT",
  // Programs get these errors when they test whether something exists or is enabled, or repeat something that is already done.
  "TOPIC_ALREADY_EXISTS",
  "GROUP_ID_NOT_FOUND",
  "TRANSACTIONAL_ID_NOT_FOUND",
  "RESOURCE_NOT_FOUND",
  "SECURITY_DISABLED",
  "DELEGATION_TOKEN_AUTH_DISABLED",
  "ELECTION_NOT_NEEDED",
  "NO_REASSIGNMENT_IN_PROGRESS",
  "DUPLICATE_SEQUENCE_NUMBER",
  // Another part of the same request has the real error.
  "OPERATION_NOT_ATTEMPTED",
]);

/** The error codes that belong to normal operation only in certain APIs, by API name. In other APIs they indicate a client's mistake. */
const ROUTINE_IN: Readonly<Record<string, ReadonlySet<number>>> = {
  ApiVersions: toCodes(["UNSUPPORTED_VERSION"]),
  LeaveGroup: toCodes(["UNKNOWN_MEMBER_ID"]),
  DescribeTopicPartitions: toCodes(["UNKNOWN_TOPIC_OR_PARTITION"]),
  DescribeConfigs: toCodes(["UNKNOWN_TOPIC_OR_PARTITION"]),
  DeleteTopics: toCodes(["UNKNOWN_TOPIC_OR_PARTITION"]),
};

const BROKER = toCodes([
  "UNKNOWN_SERVER_ERROR",
  "REQUEST_TIMED_OUT",
  "KAFKA_STORAGE_ERROR",
  "BROKER_NOT_AVAILABLE",
  "NETWORK_EXCEPTION",
  "NOT_ENOUGH_REPLICAS",
  "NOT_ENOUGH_REPLICAS_AFTER_APPEND",
]);

/**
 * Returns the error code that decides who has to act on an error. That is normally the code in the response. But Produce returns
 * NOT_ENOUGH_REPLICAS in place of transaction errors that producers must retry. The real code is then read from the cause that the handler
 * has attached to the response.
 */
function findUnderlyingCode({ code, part }: WrittenError): number {
  if (code !== ErrorCodes.NOT_ENOUGH_REPLICAS) return code;
  const cause = findCause(part);
  return cause?.kind === "transaction-unverified" ? (ErrorCodes[cause.underlying as ErrorName] ?? code) : code;
}

export function getErrorKind(apiName: string, error: WrittenError): ErrorKind {
  if (isBudgetRejection(error.part)) return "client";
  const code = findUnderlyingCode(error);
  if (ROUTINE.has(code) || ROUTINE_IN[apiName]?.has(code) === true) return "routine";
  return BROKER.has(code) ? "broker" : "client";
}

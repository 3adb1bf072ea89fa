/**
 * Explains to an operator why a client got an error, and what to change.
 *
 * No text quotes a record, or the value of a setting that a client has sent. The texts are shown to people who may not read the topic, and
 * they appear in bug reports. A text names no topic, group or transactional id other than those of the error itself. So hiding the errors
 * of a resource from a user also hides every mention of its name.
 */

import { renderBytes } from "../../base/text/render-bytes.ts";
import { toShellWord } from "../../base/text/shell-word.ts";
import type { TopicView } from "../../metadata/cluster-metadata.ts";
import type { BatchRules } from "../../partition/batch/batch-validation.ts";
import { getInt32 } from "../../protocol/big-endian.ts";
import { type ErrorCodes, errorInfo } from "../../protocol/error-codes.ts";
import type { ProduceRequest } from "../../protocol/messages/produce.ts";
import { BATCH_HEADER_BYTES, RECORD_COUNT_AT } from "../../protocol/record-batch.ts";
import { AclResource, type Denial, nameOf, Operation } from "../../security/authorizer.ts";
import { findCause, findExplanation, findReasonText } from "./error-notes.ts";
import type { FoundError } from "./error-subjects.ts";
import type { Explanation } from "./explanation.ts";
import { explainUnknownMember, type MemberRequest } from "./member-reasons.ts";
import { explainLostEpoch, type TransactionFacts } from "./transaction-reasons.ts";

export interface Circumstances extends MemberRequest {
  readonly error: FoundError;
  readonly principal: string;
  /** The topic's name, even if the request has only the topic's id. */
  readonly topicName: string | undefined;
  /** The topic that the error is about. It is undefined if that topic does not exist, or if the error is not about a topic. */
  readonly topic: (TopicView & Pick<BatchRules, "maxMessageBytes" | "brokerLimit">) | undefined;
  /** The connection's most recent ACL denial. */
  readonly denial: Denial | undefined;
  /** What is known about the request's transactional id. It is undefined if the request has no transactional id or no producer epoch. */
  readonly transaction: TransactionFacts | undefined;
  /** True if the connection has produced or asked for a producer id, and its application has never acted as a consumer. */
  readonly isProducer: boolean;
  readonly nowMs: number;
}

type Explain = (circumstances: Circumstances) => Explanation;

/** The error messages of these APIs may repeat a password or a URL that the client has sent. */
const APIS_WITH_SECRETS = /^(DescribeCluster|(Incremental)?AlterConfigs|CreateTopics|AlterUserScramCredentials|Sasl.*|.*DelegationToken)$/;

const LOOK_AT_CLUSTER = "Run `weir cluster`, and read the broker's log.";

const fixed =
  (reason: string, remedy?: string): Explain =>
  () => ({ reason, remedy });

const EXPLAINERS: Partial<Record<keyof typeof ErrorCodes, Explain>> = {
  MESSAGE_TOO_LARGE: explainTooLarge,
  INVALID_RECORD: explainInvalidRecord,
  UNKNOWN_TOPIC_OR_PARTITION: explainUnknownTopic,
  INVALID_PRODUCER_EPOCH: fixed("the broker knows a newer epoch of this producer than the request has"),
  TOPIC_AUTHORIZATION_FAILED: (each) => explainDenial(each, AclResource.TOPIC, each.topicName),
  GROUP_AUTHORIZATION_FAILED: (each) => explainDenial(each, AclResource.GROUP, each.error.subject.group),
  CLUSTER_AUTHORIZATION_FAILED: (each) => explainDenial(each, AclResource.CLUSTER, undefined),
  TRANSACTIONAL_ID_AUTHORIZATION_FAILED: (each) => explainDenial(each, AclResource.TRANSACTIONAL_ID, each.error.subject.transactionalId),
  OFFSET_OUT_OF_RANGE: (each) => ({
    reason: findReasonText(each.error.part) ?? "the offset is outside the partition's records",
    remedy:
      "The consumer continues where its `auto.offset.reset` says, and may skip or repeat records. Correct the offset that it seeks to, or that of its group with `weir group reset`. If it was too late for deleted records, raise `retention.ms`.",
  }),
  INVALID_TIMESTAMP: fixed(
    "a record's timestamp is further from the broker's time than the topic allows",
    "Correct the producer's clock, and give timestamps in milliseconds. The limits are `message.timestamp.before.max.ms` and `message.timestamp.after.max.ms`.",
  ),
  UNKNOWN_MEMBER_ID: explainUnknownMember,
  FENCED_INSTANCE_ID: fixed(
    "another member has joined with the same `group.instance.id`",
    "Give each instance its own `group.instance.id`. If that member is this one's replacement, nothing needs to change.",
  ),
  UNRELEASED_INSTANCE_ID: fixed(
    "another member still has the same `group.instance.id`",
    "Give each instance its own `group.instance.id`. After a crash, the id is free when the old member's session has timed out.",
  ),
  INCONSISTENT_GROUP_PROTOCOL: fixed(
    "the member has no assignor in common with its group, or the group is of another type",
    "Give all members a common `partition.assignment.strategy`, or use another `group.id`.",
  ),
  INVALID_SESSION_TIMEOUT: fixed(
    "`session.timeout.ms` is outside the broker's limits",
    "Choose a value between `group.min.session.timeout.ms` and `group.max.session.timeout.ms`.",
  ),
  INVALID_TRANSACTION_TIMEOUT: fixed(
    "`transaction.timeout.ms` is above the broker's `transaction.max.timeout.ms`",
    "Lower the first setting, or raise the second.",
  ),
  OUT_OF_ORDER_SEQUENCE_NUMBER: fixed(
    "a batch arrived without the batch before it, usually because that one was invalid or the producer has given it up",
    "Look for an earlier error of this producer. If there is none, raise its `delivery.timeout.ms`.",
  ),
  THROTTLING_QUOTA_EXCEEDED: fixed(
    "the client is above a quota, such as `controller_mutation_rate`",
    "Send such requests more slowly, or raise the quota.",
  ),
  REQUEST_TIMED_OUT: (each) => ({ reason: describeByMessage(each), remedy: LOOK_AT_CLUSTER }),
  KAFKA_STORAGE_ERROR: fixed("the broker could not read or write its WAL or its bucket", LOOK_AT_CLUSTER),
  NOT_LEADER_OR_FOLLOWER: fixed("the partition has moved, or its leader could not serve it at that moment"),
  NOT_COORDINATOR: fixed("this broker is not the coordinator, usually because the coordinator has moved"),
};

export function explainError(circumstances: Circumstances): Explanation {
  const { error, transaction } = circumstances;
  const attached = findExplanation(error.part);
  if (attached !== undefined) return attached;
  const lost =
    transaction && explainLostEpoch(error.code, transaction, { ...circumstances, plainReason: describeByMessage(circumstances) });
  if (lost !== undefined) return lost;
  const explain = EXPLAINERS[errorInfo(circumstances.error.code)?.name as keyof typeof ErrorCodes];
  return explain?.(circumstances) ?? { reason: describeByMessage(circumstances) };
}

/**
 * Describes an error with the first text that exists: the reason that the handler attached, the error message in the response, or Kafka's
 * default message for the error code.
 */
function describeByMessage({ apiName, error: { code, part } }: Circumstances): string {
  const { errorMessage } = part as { readonly errorMessage?: string | null };
  const told = APIS_WITH_SECRETS.test(apiName) ? undefined : errorMessage;
  return findReasonText(part) ?? (told || errorInfo(code)?.message) ?? `error code ${code}`;
}

function explainTooLarge(circumstances: Circumstances): Explanation {
  const { apiName, request, error, topic } = circumstances;
  if (apiName !== "Produce" || topic === undefined) return { reason: describeByMessage(circumstances) };
  const data = (request as ProduceRequest).topicData.find(({ name, topicId }) => name === topic.name || topicId === topic.topicId);
  const sent = data?.partitionData.find(({ index }) => index === error.subject.partition)?.records;
  const sizeBytes = sent instanceof Uint8Array ? sent.length : 0;
  const [size, limit] = [sizeBytes, topic.maxMessageBytes].map(renderBytes);
  const isOneRecord = sent instanceof Uint8Array && sizeBytes >= BATCH_HEADER_BYTES && getInt32(sent, RECORD_COUNT_AT) === 1;
  const advice = isOneRecord
    ? "The batch has one record. Make it smaller, or compress it."
    : "Lower the producer's `batch.size` below that limit.";
  if (topic.brokerLimit !== undefined) {
    const remedy = `${advice} A higher \`max.message.bytes\` does not raise this limit.`;
    const stored = sizeBytes > topic.maxMessageBytes ? "" : ", once it is stored with the topic's `compression.type`";
    return { reason: `a batch of ${sizeBytes} bytes is above ${topic.brokerLimit}${stored}`, remedy };
  }
  const ofLimit = `\`max.message.bytes\` of ${topic.name}, ${size === limit ? `${topic.maxMessageBytes} bytes` : limit}`;
  return {
    reason:
      sizeBytes > topic.maxMessageBytes
        ? `a batch of ${size === limit ? `${sizeBytes} bytes` : size} is above ${ofLimit}`
        : `a batch of ${size} is above ${ofLimit}, once it is stored with the topic's \`compression.type\``,
    remedy: `${advice} Or raise the limit with \`weir config set topic ${topic.name} max.message.bytes=SIZE\`.`,
  };
}

function explainInvalidRecord(circumstances: Circumstances): Explanation {
  const { topicName, error } = circumstances;
  const cause = findCause(error.part);
  switch (cause?.kind) {
    case "key-missing":
      return {
        reason: `a record has no key, and ${topicName} is compacted`,
        remedy:
          "Give each record a key. If the topic should not be compacted, set its `cleanup.policy` to delete. Retention then deletes its old records.",
      };
    case "value-mismatch": {
      // The response's error message is not used, because it may quote the record's value.
      const { schemaId } = cause;
      const fault = schemaId === null ? "has no schema id, and does not match the latest JSON Schema" : `does not match schema ${schemaId}`;
      return {
        reason: `a value ${fault}, and ${topicName} has \`weir.schema.check=refuse\``,
        remedy: "Correct the values, or register a schema that they match. The producer's own error says which part of a value is wrong.",
      };
    }
    case "schema-rejected":
      return {
        reason: `${topicName} accepts only records with a registered schema. ${cause.detail}`,
        remedy: "Write the records with a serializer for a schema registry, and register the schema under the topic's subject.",
      };
    default:
      return { reason: describeByMessage(circumstances) };
  }
}

function explainUnknownTopic(circumstances: Circumstances): Explanation {
  const { topicName, topic, error } = circumstances;
  const { partition } = error.subject;
  if (topicName === undefined) return { reason: describeByMessage(circumstances) };
  if (topic === undefined) {
    return {
      reason: `the topic ${topicName} does not exist`,
      remedy: `Correct the name in the application, or create the topic with \`weir topic create ${toShellWord(topicName)}\`.`,
    };
  }
  if (partition === undefined || (partition >= 0 && partition < topic.partitionCount)) return { reason: `${topicName} did not exist yet` };
  return {
    reason: `${topicName} has no partition ${partition}, only 0 to ${topic.partitionCount - 1}`,
    remedy: "Let the client choose the partition, or add partitions to the topic.",
  };
}

const RESOURCES: Readonly<Record<number, { readonly noun: string; readonly flag: string }>> = {
  [AclResource.TOPIC]: { noun: "the topic", flag: "--topic" },
  [AclResource.GROUP]: { noun: "the group", flag: "--group" },
  [AclResource.TRANSACTIONAL_ID]: { noun: "the transactional id", flag: "--transactional-id" },
  [AclResource.CLUSTER]: { noun: "the cluster", flag: "--cluster" },
};

function explainDenial(circumstances: Circumstances, type: AclResource, subjectName: string | undefined): Explanation {
  const { principal, denial, apiName } = circumstances;
  // This broker has no record of the ACL denial if it only forwarded the request, and the partition's leader denied it. After a change of
  // ACLs, the two brokers may disagree for a moment.
  if (denial === undefined)
    return { reason: describeByMessage(circumstances), remedy: "Compare `weir acl list` with what the client does." };
  const operation = nameOf(Operation, denial.operation);
  const { noun, flag } = RESOURCES[denial.type] ?? RESOURCES[type]!;
  const isCluster = denial.type === AclResource.CLUSTER;
  const name = denial.type === type ? subjectName : undefined;
  const resource = isCluster ? noun : name === undefined ? `any ${noun.slice("the ".length)}` : `${noun} ${name}`;
  if (denial.isOutsideTenant) {
    const remedy = isCluster
      ? "No ACL can allow it. Turn off that feature of the client, or ask an operator to do it."
      : "Use a name inside the tenant. Weir's commands and the HTTP API need its prefix. A topic of another tenant can be read if its owner shares it.";
    return { reason: `${principal} is a member of a tenant, which does not allow ${operation} on ${resource}`, remedy };
  }
  const target = isCluster ? flag : `${flag} ${name === undefined ? "NAME" : toShellWord(name)}`;
  const grant = (granted: string): string =>
    `\`weir acl add --allow-principal ${toShellWord(principal)} --operation ${granted} ${target}\``;
  const offer = (granted: string): string => `If this user should have access, run ${grant(granted)}.`;
  const reason = `no ACL allows ${principal} the operation ${operation} on ${resource}, or an ACL denies it`;
  // Producers and consumers both begin with Metadata and FindCoordinator, which need DESCRIBE. Granting only DESCRIBE would just lead to
  // the next denial, so the advice is to grant READ or WRITE.
  const isFirstStep = denial.operation === Operation.DESCRIBE && (apiName === "Metadata" || apiName === "FindCoordinator");
  if (!isFirstStep) return { reason, remedy: offer(operation) };
  if (denial.type !== AclResource.TOPIC) return { reason, remedy: offer(denial.type === AclResource.GROUP ? "READ" : "WRITE") };
  if (circumstances.isProducer) return { reason, remedy: `The client is a producer. ${offer("WRITE")} That includes DESCRIBE.` };
  return {
    reason,
    remedy: `The request does not show whether the client reads or writes. If this user should read, run ${grant("READ")}. If it should write, run ${grant("WRITE")}. Each includes DESCRIBE.`,
    consumerRemedy: `The application has only acted as a consumer so far. If this user should read the topic, run ${grant("READ")}. That includes DESCRIBE.`,
  };
}

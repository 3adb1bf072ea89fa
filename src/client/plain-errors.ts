/**
 * Explains Kafka's error codes in plain words, with remedies, for the commands and the console. The `code` of the resulting error is still
 * Kafka's name for it.
 */
import { findUnit } from "../base/units.ts";
import { TOPIC_NAME_RULE } from "../config/topics/topic-names.ts";
import type { ErrorCodeName } from "../protocol/error-codes.ts";
import { AclResource, Operation } from "../security/authorizer.ts";
import { ROLE_NAMES, ROLES } from "./admin/roles.ts";

export interface PlainError {
  /** The text that replaces Kafka's standard message. A broker's own explanation takes priority over it. */
  readonly text?: string;
  readonly remedy?: string;
  /** Advice that names `weir` commands or their options. The CLI shows it instead of `remedy`, and the console does not. */
  readonly commandRemedy?: string;
  /** The permission to ask an administrator for (`WantedAccess.grant`). It is used instead of a remedy. */
  readonly grant?: string;
}

/** What a user who was denied must ask an administrator for. */
export interface WantedAccess {
  /** The text that follows "ask for", such as "READ on topic orders". */
  readonly grant: string;
  /**
   * What a CLUSTER_AUTHORIZATION_FAILED error was about. It selects the advice for a member of a tenant.
   * - "topic": the missing permission is really one on a topic.
   * - "tenant-rule": the broker has said that a rule for tenants forbids the request.
   */
  readonly area?: "topic" | "users-and-acls" | "costs" | "tenant-rule" | undefined;
}

export const ANY_ACL = "an ACL that allows it";

export const askFor = (grant: string, whom = "an administrator"): string => `ask ${whom} for ${grant}`;

const TOO_LARGE = {
  text: "the records are larger than the topic allows",
  remedy: "raise max.message.bytes of the topic, up to the broker's limit, or send smaller records",
};
const NO_BROKER = { remedy: "try again; the cluster's health says what is wrong" };
const NOT_SERVED = { ...NO_BROKER, text: "no broker serves it now", commandRemedy: "try again; `weir cluster` shows what is wrong" };
const HAS_MEMBERS = { text: "the group still has members", remedy: "stop the members of the group first" };
const NO_TOPIC = { remedy: "check the name in the list of topics", commandRemedy: "`weir topic list` shows the existing topics" };

export const PLAIN_ERRORS: Partial<Record<ErrorCodeName, PlainError>> = {
  UNKNOWN_TOPIC_OR_PARTITION: { ...NO_TOPIC, text: "it does not exist" },
  UNKNOWN_TOPIC_ID: { ...NO_TOPIC, text: "the topic was deleted meanwhile" },
  TOPIC_ALREADY_EXISTS: { text: "a topic of this name already exists", remedy: "choose another name, or delete the topic first" },
  INVALID_TOPIC_EXCEPTION: { text: TOPIC_NAME_RULE },
  INVALID_REPLICA_ASSIGNMENT: { commandRemedy: "`weir cluster brokers` shows the brokers that are running" },
  TOPIC_DELETION_DISABLED: { text: "this cluster does not delete topics", remedy: "set delete.topic.enable=true on every broker" },
  THROTTLING_QUOTA_EXCEEDED: { text: "you have created or deleted more partitions than your quota allows", remedy: "try again later" },
  GROUP_ID_NOT_FOUND: {
    text: "it does not exist",
    remedy: "check the name in the list of groups",
    commandRemedy: "`weir group list` shows the existing groups",
  },
  NON_EMPTY_GROUP: HAS_MEMBERS,
  GROUP_SUBSCRIBED_TO_TOPIC: { ...HAS_MEMBERS, text: "members of the group still read this topic" },
  OFFSET_OUT_OF_RANGE: {
    text: "the partition does not have this offset",
    remedy: "the topic's page shows the offsets of each partition",
    commandRemedy: "`weir topic describe` shows the valid offsets; or use --from beginning",
  },
  MESSAGE_TOO_LARGE: TOO_LARGE,
  RECORD_LIST_TOO_LARGE: TOO_LARGE,
  LEADER_NOT_AVAILABLE: NOT_SERVED,
  NOT_LEADER_OR_FOLLOWER: { ...NOT_SERVED, text: "the partition is not served now" },
  COORDINATOR_NOT_AVAILABLE: NOT_SERVED,
  NOT_COORDINATOR: NOT_SERVED,
  COORDINATOR_LOAD_IN_PROGRESS: {
    text: "a broker is still loading it, or waits for the object store or for memory",
    remedy: "try again in a moment; if it lasts, the cluster's health has the cause",
  },
  NOT_CONTROLLER: { ...NOT_SERVED, text: "the cluster has no active controller now" },
  REQUEST_TIMED_OUT: {
    text: "the cluster did not finish in time",
    remedy: "a change can still take effect, so look before you try again",
    commandRemedy:
      "try again; `weir cluster` shows an outage, and `weir doctor` on the broker's machine measures its device and its object store",
  },
  SECURITY_DISABLED: { text: "this cluster has no ACLs", remedy: "set super.users or authorizer.class.name on every broker" },
  SASL_AUTHENTICATION_FAILED: { commandRemedy: "check the name and the password, or the token, in --command-config" },
  UNSUPPORTED_SASL_MECHANISM: { commandRemedy: "set sasl.mechanism to one that the listener has" },
  DELEGATION_TOKEN_AUTH_DISABLED: { remedy: "set delegation.token.secret.key on every broker" },
  DELEGATION_TOKEN_NOT_FOUND: { commandRemedy: "`weir token list` shows the tokens that you can see" },
  DELEGATION_TOKEN_REQUEST_NOT_ALLOWED: { remedy: "authenticate with a password or a certificate" },
  TOPIC_AUTHORIZATION_FAILED: { text: "a permission on the topic is missing", grant: ANY_ACL },
  GROUP_AUTHORIZATION_FAILED: { text: "a permission on the group is missing", grant: ANY_ACL },
  CLUSTER_AUTHORIZATION_FAILED: { text: "a permission on the cluster is missing", grant: ANY_ACL },
  TRANSACTIONAL_ID_AUTHORIZATION_FAILED: { text: "a permission on the transactional id is missing", grant: ANY_ACL },
};

/** Matches the error messages of brokers that say no more than the error's name. */
const EMPTY_SENTENCES = /^(Authorization failed|The topic '.*' does not exist|Topic '.*' already exists|Group .* not found)$/s;

interface Reworded {
  readonly text: string;
  /** The setting whose name or value was rejected. */
  readonly setting?: string;
}

type Rewording = readonly [RegExp, (...parts: string[]) => string | Reworded];

/**
 * Rewordings for the error messages of brokers. Brokers use Apache Kafka's wording, because Kafka's tools and tests expect it. The first
 * match applies.
 */
const SENTENCES: readonly Rewording[] = [
  [/^Invalid value (.*) for configuration ([\w.-]+): (.*)$/s, (value, name, why) => refuseValue(name, value, rewordRule(name, value, why))],
  [/^Unknown topic config name: (.*)$/s, (setting) => ({ text: `topics have no setting ${setting}`, setting })],
  [/^Topic '.*' collides with existing topics?: (.*)$/, (other) => `the name differs from that of topic ${other} only in '.' and '_'`],
  [/^Topic already has (\d+) partition/, (count) => `it already has ${count}, so ask for a higher total`],
  [
    /^The topic .* currently has (\d+) partition\(s\); \d+ would not be an increase/,
    (count) => `it has ${count}, and partitions cannot be removed`,
  ],
  [/^Topic name is invalid: .* contains one or more characters/s, () => TOPIC_NAME_RULE],
  [/Compacted topic cannot accept message without key/, () => "the topic is compacted, so each record needs a key"],
];

export function refuseValue(setting: string, value: string, why: string): Required<Reworded> {
  return { text: `${setting} cannot be ${value === "" ? "empty" : JSON.stringify(value)}: ${why}`, setting };
}

function rewordRule(name: string, value: string, why: string): string {
  const type = /^Not a number of type (\w+)$/.exec(why)?.[1];
  if (type === undefined) {
    return why.replace(/^(Value|String) must be/, "it must be").replace(/^Expected value to be either/, "it must be");
  }
  if (type === "DOUBLE") return "write a number such as 0.5";
  if (/^\d+$/.test(value)) return `it must be at most ${2n ** (type === "LONG" ? 63n : type === "INT" ? 31n : 15n) - 1n}`;
  const unit = findUnit(name);
  if (unit === undefined) return "write a whole number";
  return unit === "bytes" ? 'write a size such as "500 MB"' : 'write a duration such as "3 days" or "2h"';
}

/**
 * Rewrites a broker's error message `said` in plain words, or keeps it if no pattern of `SENTENCES` matches. Returns undefined if the
 * message says no more than the error code does.
 */
export function rewordSentence(said: string): Reworded | undefined {
  if (said === "" || EMPTY_SENTENCES.test(said)) return undefined;
  for (const [pattern, reword] of SENTENCES) {
    const match = pattern.exec(said);
    if (match === null) continue;
    const reworded = reword(...match.slice(1));
    return typeof reworded === "string" ? { text: reworded } : reworded;
  }
  return { text: said };
}

/**
 * Joins the subject of an error and its reason as "SUBJECT: REASON". If the subject is only a topic or group, and the reason begins with
 * "it", they form one sentence instead. For example, "topic orders" and "it does not exist" give "topic orders does not exist".
 */
export function joinPlainly(subject: string, reason: string): string {
  return /^(topic|group) \S+$/.test(subject) && reason.startsWith("it ") ? subject + reason.slice("it".length) : `${subject}: ${reason}`;
}

const RESOURCES = { topic: AclResource.TOPIC, group: AclResource.GROUP, cluster: AclResource.CLUSTER } as const;

/** A required permission: an ACL operation and its resource. */
export type Need = readonly [keyof typeof Operation, "topic" | "group", name: string] | readonly [keyof typeof Operation, "cluster"];

/** Describes the purpose of a request, for its error messages. */
export interface Task {
  /** How the message begins for errors other than a missing permission, such as "topic orders was not deleted". */
  readonly failure: string;
  /** The text that follows "you may not", such as "delete topic orders". */
  readonly action: string;
  readonly needs: readonly Need[];
  readonly area?: WantedAccess["area"];
}

export const task = (failure: string, action: string, ...needs: Need[]): Task => ({ failure, action, needs });

/**
 * Describes a request about users or ACLs, for its error messages. Such a request needs a permission on the cluster. Within a tenant, the
 * tenant's administrators may send it too.
 */
export const accessTask = (failure: string, action: string, operation: "ALTER" | "DESCRIBE"): Task => ({
  ...task(failure, action, [operation, "cluster"]),
  area: "users-and-acls",
});

export const reading = (topic: string, partition: number): Task =>
  task(`partition ${topic}-${partition}`, `read topic ${topic}`, ["READ", "topic", topic]);

export const writing = (topic: string, partition: number): Task =>
  task(`records were not written to ${topic}-${partition}`, `write to topic ${topic}`, ["WRITE", "topic", topic]);

/**
 * Explains an authorization error: what the user may not do, and which permissions and role to ask for. `name` is Kafka's name of the
 * error. Returns undefined unless it is the authorization error for a resource in the task's `needs`.
 */
export function explainRefusal(
  name: string,
  { action, needs }: Task,
): { readonly message: string; readonly grant: string; readonly missing: readonly Need[] } | undefined {
  const missing = needs.filter(([, kind]) => name === `${kind.toUpperCase()}_AUTHORIZATION_FAILED`);
  if (missing.length === 0) return undefined;
  const grants = missing.map(([operation, kind, name]) => `${operation} on ${name === undefined ? "the cluster" : `${kind} ${name}`}`);
  const role = ROLE_NAMES.findLast((role) => missing.every((need) => includes(role, need))) ?? "admin";
  return {
    message: `you may not ${action}`,
    grant: `${grants.join(" and ")}, which the role ${role} includes`,
    missing,
  };
}

function includes(role: keyof typeof ROLES, [operation, kind]: Need): boolean {
  const permissions: ReadonlyMap<number, readonly number[]> = ROLES[role].permissions;
  return permissions.get(RESOURCES[kind])?.includes(Operation[operation]) === true;
}

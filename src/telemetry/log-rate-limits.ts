/**
 * The rate limits of log lines. Lines above the limit are not written, but only counted. Most events have the same default limit, which
 * applies to each distinct message. The events that are listed here can be triggered by clients at will. Their limit applies to each
 * subject, which is the client, topic or group that a line is about. A line that has no subject is counted by its message.
 */
import { hostOf } from "../base/ip-address.ts";
import type { EventName } from "./events.ts";
import type { LogFields } from "./telemetry.ts";

export interface LogRateLimit {
  /** The number of lines that are written in one window. Further ones are counted, and the count is written when the window ends. */
  readonly lines: number;
  readonly windowMs: number;
  readonly isBySubject: boolean;
  /**
   * A log event has a separate rate limit for each subject (such as a client or topic) or message. This is the maximum number of those
   * limits in one time window. Any further subjects or messages share a single limit.
   */
  readonly maxKinds: number;
}

const HOUR_MS = 3_600_000;
const USUAL: LogRateLimit = { lines: 5, windowMs: 10_000, isBySubject: false, maxKinds: 1_000 };
/**
 * The log rate limit for events that keep recurring with the same content. For example, a client retries a failed request, and retention
 * deletes old records of a busy topic at every check.
 */
const ONCE_AN_HOUR: LogRateLimit = { lines: 1, windowMs: HOUR_MS, isBySubject: true, maxKinds: 100 };
/**
 * The log rate limit for failures of a partition: one line an hour for each of up to 1,000 partitions. Other events track fewer subjects.
 * Here operators need the name of every partition, and clients cannot invent partitions to flood the log.
 */
const EACH_PARTITION: LogRateLimit = { ...ONCE_AN_HOUR, maxKinds: 1_000 };
/** The rate limit for log events that a client can cause at will, but whose lines each have new information. */
const OFTEN_AN_HOUR: LogRateLimit = { ...ONCE_AN_HOUR, lines: 20 };

/** The rate limit for log events that many partitions may log at the same time, and whose lines each have new information. */
const OFTEN_EACH_PARTITION: LogRateLimit = { ...OFTEN_AN_HOUR, maxKinds: 1_000 };

/**
 * The limit for events that unauthenticated clients can cause at will. The window is only a minute, because an operator who looks for the
 * cause wants to see the client's next attempt.
 */
const ONCE_A_MINUTE: LogRateLimit = { ...ONCE_AN_HOUR, windowMs: 60_000 };

const REPEATED_EVENTS: readonly EventName[] = [
  "connection.refused",
  "connection.closed-by-broker",
  "request.failed",
  "records.delete-failed",
  "topic.auto-create-failed",
  "topic.create-failed",
  "topic.fork-failed",
  "topic.delete-failed",
  "topic.last-upload-failed",
  "topic.grow-failed",
  "config.alter-failed",
  "quota.alter-failed",
  "feature.update-failed",
  "producer.id-unavailable",
  "group.not-stored",
  "group.topic-not-created",
  "transaction.not-stored",
  "transaction.topic-not-created",
  "registry.topic-not-created",
  "transaction.marker-refused",
  "retention.applied",
  "retention.shortened",
  "retention.odd-timestamps",
];

const PARTITION_TROUBLES: readonly EventName[] = [
  "fetch.read-failed",
  "list-offsets.read-failed",
  "partition.open-failed",
  "transaction.in-doubt",
  "wal.copy-damaged",
  "compaction.failed",
];

const CLIENTS_CHANGES: readonly EventName[] = [
  "server.accept-paused",
  "server.accept-resumed",
  "config.altered",
  "quota.altered",
  "feature.updated",
  "group.rebalanced",
  "group.member-expired",
  "group.member-joined",
  "group.member-left",
  "group.poll-timeout",
  "group.offsets-expired",
  "group.deleted",
  "group.converted",
  "group.zone-rebalance",
  "transaction.timed-out",
];

/**
 * The log rate limit for ACL denials. Up to 1,000 combinations of principal and resource are logged separately, because an audit needs each
 * principal. One line an hour is enough for each, because a denied client keeps repeating the same request.
 */
const REFUSED: LogRateLimit = { ...ONCE_AN_HOUR, maxKinds: 1_000 };
/** The limit for administrative actions, each of which should be logged. It only guards against a runaway program. */
const ADMINISTRATION: LogRateLimit = { lines: 1_000, windowMs: 60_000, isBySubject: true, maxKinds: 1_000 };

const RATE_LIMITS: ReadonlyMap<string, LogRateLimit> = new Map([
  ...REPEATED_EVENTS.map((event) => [event, ONCE_AN_HOUR] as const),
  ...PARTITION_TROUBLES.map((event) => [event, EACH_PARTITION] as const),
  ...CLIENTS_CHANGES.map((event) => [event, OFTEN_AN_HOUR] as const),
  ["compaction.done", OFTEN_EACH_PARTITION],
  ["transaction.reconciled", OFTEN_EACH_PARTITION],
  ["connection.tls-refused", ONCE_A_MINUTE],
  ["connection.throttled", ONCE_A_MINUTE],
  ["schema.value-invalid", ONCE_A_MINUTE],
  ["request.error", ONCE_A_MINUTE],
  ["login.failed", ONCE_A_MINUTE],
  ["console.sso-failed", ONCE_A_MINUTE],
  ["console.login", ADMINISTRATION],
  ["console.logout", ADMINISTRATION],
  ["acl.refused", REFUSED],
  ["login.groups-unknown", REFUSED],
  ["admin.action", ADMINISTRATION],
  ["log.level-changed", ADMINISTRATION],
  ["registry.changed", ADMINISTRATION],
]);

/**
 * Returns whether the line is about a client that was disconnected before it sent a client id. Such a client may be using TLS on a
 * plaintext listener. The line has the same rate limit as a failed login.
 */
const isStranger = (event: string, { client }: LogFields): boolean => event === "connection.closed-by-broker" && client === null;

export function rateLimitOf(event: string, fields: LogFields = {}): LogRateLimit {
  return isStranger(event, fields) ? ONCE_A_MINUTE : (RATE_LIMITS.get(event) ?? USUAL);
}

/** The fields that say what a line is about. Lines that differ only in other fields are repetitions. */
const SUBJECT_FIELDS = [
  "reason",
  "principal",
  "host",
  "operation",
  "client",
  "api",
  "listener",
  "topic",
  "topicId",
  "partition",
  "group",
  "transactionalId",
  "resourceType",
  "resourceName",
];
/** The maximum length of a subject field's value. Clients choose these values, and some may be 32 KiB long. */
const SUBJECT_VALUE_MAX = 256;

/** Returns the fields that say what a log line is about. If the line has no client id, the client's host identifies the client. */
export function subjectOf(fields: LogFields): LogFields {
  const subject: Record<string, string> = {};
  for (const name of SUBJECT_FIELDS) {
    const value = fields[name];
    if (value !== undefined && value !== null) subject[name] = String(value).slice(0, SUBJECT_VALUE_MAX);
  }
  const { remote } = fields;
  if (subject.client === undefined && typeof remote === "string") subject.host = hostOf(remote);
  return subject;
}

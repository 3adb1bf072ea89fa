/**
 * Removes from a bug report what must not leave the cluster. An error message can quote a record, or a response from an object store, a
 * catalog or a link's source cluster. So a message is kept whole only if its code is listed here. Report entries that contain messages are
 * copied field by field.
 */
import { cutBeforeQuote, findFailureSigns } from "../../base/text/failure-signs.ts";
import { showPlace } from "../../config/sources/harmless-values.ts";
import type { BrokerReportFields, WaitingWal } from "../../protocol/broker-report.ts";
import type { ApplicationFields, ClientErrorFields } from "../../protocol/clients/clients-report.ts";
import type { LinkStatus } from "../../protocol/links/link-reports.ts";
import type { TableFields } from "../../protocol/tables/table-report.ts";
import type { Attention } from "../admin/attention.ts";

/** Matches the codes of health findings whose messages contain only names and numbers. These messages go into a bug report unchanged. */
const PLAIN_FINDING =
  /^(?:partitions-(?:offline|held|opening)|figures-partial|findings-partial|takeover|tables-unchecked|table-gap|wal-(?:volatile|filling)|broker-(?:failed|lost|silent|leaving|slow|notice|unwritable|unreadable|unproven|unreachable|keyless|kept-empty)|group-[a-z-]+|topic-(?:uneven|old-timestamps|restoring)|client-(?:only-metadata|old-password)|transaction-(?:old|hanging))(?:-more)?$/;
/**
 * Matches the codes of health findings whose message has a prefix such as "Broker 1 warns: ", followed by the broker's own text. Only the
 * text after the prefix is shortened for a bug report.
 */
const BROKER_FINDING = /^(?:broker-unready|broker-warning|wal-degraded)$/;
/**
 * Matches the Kafka errors whose reason text may go into a bug report, because it contains only names and numbers. The reason text of other
 * errors is dropped. For INVALID_RECORD, for example, it can name a field of a record.
 */
const PLAIN_ERROR =
  /^(?:MESSAGE_TOO_LARGE|OFFSET_OUT_OF_RANGE|THROTTLED|UNKNOWN_TOPIC_OR_PARTITION|PRODUCER_FENCED|[A-Z_]+_AUTHORIZATION_FAILED)$/;

export function showFinding({ severity, code, message, broker, atMs, topic, partition, group }: Attention) {
  const start = BROKER_FINDING.test(code) ? message.indexOf(": ") + 2 : 0;
  const shown = PLAIN_FINDING.test(code) ? message : message.slice(0, start) + cutBeforeQuote(message.slice(start));
  return { severity, code, message: shown, broker, atMs, topic, partition, group };
}

export function showBroker(broker: BrokerReportFields) {
  const { id, rack, state, version, commit, sinceMs, partitions, marks, wal, walId, survives, caveat, degraded, takeover } = broker;
  const waiting = broker.waiting?.map(showWaiting);
  const sides = broker.sides?.map((side) => ("place" in side ? { ...side, place: showPlace(side.place) } : side));
  const ofWal = { wal: showPlace(wal), walId, sides, survives, caveat, degraded: degraded && cutBeforeQuote(degraded), takeover, waiting };
  return { id, rack, state, version, commit, sinceMs, partitions, marks, busyShare: broker.busyShare, ...ofWal };
}

function showWaiting({ wait, ...wal }: WaitingWal) {
  return { ...wal, wait: wait && "trouble" in wait ? { ...wait, trouble: wait.trouble && showProblem(wait.trouble) } : wait };
}

const showProblem = ({ code, message }: { readonly code: string; readonly message: string }) => ({
  code,
  signs: findFailureSigns(message),
});

export function showTable(table: TableFields) {
  const { topic, namespace, name, mode, state, committer, committedAtMs, lagOffsets, lagMs, rows, errorRows, files, bytes, gaps } = table;
  const problem = table.problem && showProblem(table.problem);
  return { topic, namespace, name, mode, state, problem, committer, committedAtMs, lagOffsets, lagMs, rows, errorRows, files, bytes, gaps };
}

export function showLink(link: LinkStatus) {
  const { name, from, sourceClusterId, topicPatterns, excludePatterns, forwards, acls, lagRecords, lagSeconds, bytesPerSecond } = link;
  const topics = link.topics.map(({ topic, partitions, state, problem, lagRecords, lagSeconds, skippedOffsets }) => {
    return { topic, partitions, state, problem: problem && showProblem(problem), lagRecords, lagSeconds, skippedOffsets };
  });
  return {
    ...{ name, from: from && showPlace(from), sourceClusterId, topicPatterns, excludePatterns, forwards, acls },
    ...{ lagRecords, lagSeconds, bytesPerSecond, problems: link.problems.map(showProblem), warnings: link.warnings.map(showProblem) },
    topics: topics.toSorted((left, right) => Number(left.problem === null) - Number(right.problem === null)),
    groups: link.groups.map(({ group, state, membersAtSource }) => ({ group, state, membersAtSource })),
  };
}

export function showApplication(application: ApplicationFields) {
  const { principal, clientId, software, addresses, listeners, zones, connections, firstMs, lastMs, rates, throttledShare } = application;
  return {
    ...{ principal, clientId, software, addresses, listeners, zones, connections, firstMs, lastMs, rates, throttledShare },
    errors: application.errors.map(showError),
    hints: application.hints.map(({ name }) => name),
    topics: application.topics.map(({ name }) => name),
  };
}

function showError({ api, error, topic, group, transactionalId, reason, isRoutine, count, firstMs, lastMs }: ClientErrorFields) {
  return { api, error, topic, group, transactionalId, reason: PLAIN_ERROR.test(error) ? reason : null, isRoutine, count, firstMs, lastMs };
}

/**
 * Reads the problems (findings) that brokers have diagnosed in consumer groups and transactions, such as a stuck group. The brokers detect
 * them in the background, and report only those that the user's ACLs allow.
 */

import { showElapsed } from "../../base/text/elapsed.ts";
import type { HistoryFindingFields } from "../../protocol/groups/history-findings.ts";
import { dropExplained, GROUP_CODES, gradeTransaction } from "../../protocol/lag/finding-grades.ts";
import type { FindingsRequest } from "../../protocol/lag/lag-report.ts";
import {
  countHeldBack,
  type FindingKind,
  type GroupFindingFields,
  groupTransactions,
  LAG_FINDINGS_CALL,
  type LagFindings,
  weighTransaction,
} from "../../protocol/lag/lag-report.ts";
import type { OpenTransactionFields } from "../../protocol/open-transaction.ts";
import type { KafkaClient } from "../kafka-client.ts";
import { askBroker } from "../own-calls.ts";
import { tryInTime } from "./ask-brokers.ts";
import type { Attention } from "./attention.ts";
import { describeGroupFinding } from "./findings/describe-group-findings.ts";
import { describeHistoryFinding } from "./findings/describe-history-findings.ts";
import { countOf, quote } from "./findings/finding-words.ts";
import type { UnnamedFinding } from "./findings/name-applications.ts";
import { shortenFindings } from "./findings/shorten-findings.ts";
import { comparePartitions } from "./groups/group-view.ts";
import { adviseOnTransaction } from "./open-transactions.ts";

const CODES: Readonly<Record<FindingKind, string>> = {
  ...GROUP_CODES,
  transaction: "transaction-old",
  "offsets-expired": "group-offsets-expired",
};

/** Reads the findings of the brokers with the node ids `brokers`. `shown` is the maximum number of findings for each code. */
export async function readLagAttention(
  kafka: KafkaClient,
  brokers: readonly number[],
  filter: FindingsRequest = {},
  shown?: number,
): Promise<UnnamedFinding[]> {
  const ask = async (nodeId: number) => askBroker(await kafka.broker(nodeId), LAG_FINDINGS_CALL, filter);
  const reports = await Promise.all(brokers.map((id) => tryInTime(kafka.options.clock, ask(id))));
  const answered = reports.filter((report) => report !== undefined);
  const findings = judgeLag(answered, shown);
  const unchecked = brokers.filter((_, at) => reports[at] === undefined).sort((left, right) => left - right);
  if (unchecked.length === 0) return findings;
  const message = `The groups and transactions of ${unchecked.length === 1 ? "broker" : "brokers"} ${unchecked.join(", ")} were not checked.`;
  const remedy = "A broker that is busy does not report them.";
  return [...findings, { severity: "info", code: "findings-partial", message, remedy, broker: null }];
}

/** Turns the brokers' reports into findings. */
export function judgeLag(reports: readonly LagFindings[], shown?: number): UnnamedFinding[] {
  // A transaction is reported by the leader of each of its partitions. `groupTransactions` merges those reports below.
  const open = reports
    .flatMap(({ transactions }) => transactions)
    .sort((left, right) => weighTransaction(right) - weighTransaction(left) || comparePartitions(left, right));
  const ofGroups = describeGroups(
    reports.flatMap((report) => report.groups).filter(isKnown),
    reports.flatMap((report) => report.history),
  );
  const omitted = new Map<string, number>();
  for (const report of reports) {
    for (const [kind, code] of Object.entries(CODES))
      omitted.set(code, (omitted.get(code) ?? 0) + (report.omitted[kind as FindingKind] ?? 0));
  }
  return shortenFindings([...groupTransactions(open).map(([first]) => describeTransaction(first!)), ...ofGroups], shown, omitted);
}

/** A broker of a later release may report a kind of problem for which this release has no message. */
const isKnown = (finding: GroupFindingFields): boolean => finding.kind in GROUP_CODES;

function describeGroups(ofOffsets: readonly GroupFindingFields[], ofHistory: readonly HistoryFindingFields[]): UnnamedFinding[] {
  const weightOf = (finding: GroupFindingFields): number => (finding.kind === "deleted" ? finding.records : finding.forMs);
  return [
    ...ofHistory.map((each) => ({ ...describeHistoryFinding(each), clientIds: each.member === null ? [] : [each.member.clientId] })),
    ...dropExplained(ofOffsets, ofHistory)
      .sort((left, right) => weightOf(right) - weightOf(left) || (left.group < right.group ? -1 : 1))
      .map((each) => ({ ...describeGroupFinding(each), clientIds: each.clients?.map(({ clientId }) => clientId) })),
  ];
}

/** Describes an open transaction: its age, the records that it holds back, and its timeout. */
export function describeOpenTransaction(open: OpenTransactionFields): string {
  const { transactionalId, producer, topic, partition, ageMs, timesOutInMs } = open;
  const name = transactionalId === null ? "A transaction" : `Transaction ${quote(transactionalId)}`;
  const who = producer === null ? name : `${name} of producer ${producer.id}`;
  const timeout = timesOutInMs === null ? "" : ` It times out in ${showElapsed(timesOutInMs)}.`;
  const held = `It holds back ${countOf(countHeldBack(open), "record")} of ${topic}, partition ${partition}, from consumers with read_committed.`;
  return `${who} has been open for ${showElapsed(ageMs)}. ${held}${timeout}`;
}

function describeTransaction(open: OpenTransactionFields): Attention {
  const { state, topic, partition, transactionalId } = open;
  const { remedy, command } = adviseOnTransaction(open);
  return {
    ...gradeTransaction(open),
    message: describeOpenTransaction(open),
    remedy: state === "hanging" ? `${remedy} To abort it, run: ${command}` : remedy,
    broker: null,
    topic,
    partition,
    ...(transactionalId === null ? {} : { transactionalId }),
  };
}

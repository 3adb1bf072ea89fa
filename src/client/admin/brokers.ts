/** The brokers of a cluster: their reports, their balance and their marks. */
import { Trouble } from "../../base/trouble.ts";
import {
  askForBalance,
  type BalanceReport,
  type MarkOrder,
  readBalance,
  readMarkOrder,
  tagMarkOrder,
} from "../../protocol/balance-report.ts";
import { askForReports, type BrokerReportFields, readReports } from "../../protocol/broker-report.ts";
import {
  alterPartitionReassignmentsApi,
  newAlterPartitionReassignmentsRequest,
} from "../../protocol/messages/alter-partition-reassignments.ts";
import { describeClusterApi, newDescribeClusterRequest } from "../../protocol/messages/describe-cluster.ts";
import { expectNone } from "../client-troubles.ts";
import type { KafkaClient } from "../kafka-client.ts";

const TIMEOUT_MS = 20_000;

export async function describeBrokers(client: KafkaClient): Promise<readonly BrokerReportFields[]> {
  const request = newDescribeClusterRequest({ unknownTaggedFields: askForReports() });
  const answer = await (await client.any()).request(describeClusterApi, request);
  expectNone(answer.errorCode, "the brokers cannot be described", answer.errorMessage);
  const reports = readReports(answer);
  if (reports === undefined) throw unsupported("report its brokers");
  return reports;
}

export async function describeBalance(client: KafkaClient, isExplained: boolean): Promise<BalanceReport> {
  const report = await client.retrying(async () => {
    const request = newDescribeClusterRequest({ unknownTaggedFields: askForBalance({ isExplained }) });
    const answer = await (await client.any()).request(describeClusterApi, request);
    expectNone(answer.errorCode, "the balance cannot be described", answer.errorMessage);
    return readBalance(answer);
  });
  if (report === undefined) throw unsupported("report its balance");
  return report;
}

export async function orderMark(client: KafkaClient, order: MarkOrder): Promise<void> {
  const answer = await client.retrying(async () => {
    const request = newAlterPartitionReassignmentsRequest({ topics: [], timeoutMs: TIMEOUT_MS, unknownTaggedFields: tagMarkOrder(order) });
    const answered = await (await client.any()).request(alterPartitionReassignmentsApi, request);
    expectNone(answered.errorCode, `the mark of broker ${order.nodeId} cannot be changed`, answered.errorMessage);
    return answered;
  });
  if (readMarkOrder(answer) === undefined) throw unsupported("keep a broker empty");
}

function unsupported(what: string): Trouble {
  return new Trouble({
    code: "server-unsupported",
    message: `the server cannot ${what}: it is an earlier release of Weir, or another product`,
    remedy: "upgrade the brokers",
    retryable: false,
  });
}

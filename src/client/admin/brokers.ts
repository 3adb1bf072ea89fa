/** Admin requests about brokers: their status, their load balance, and cordoning them. */

import { nonRetryable, type Trouble } from "../../base/trouble.ts";
import { BALANCE_CALL, type BalanceReport, MARK_ORDER, type MarkOrder } from "../../protocol/balance-report.ts";
import { BROKERS_CALL, type BrokerReportFields } from "../../protocol/broker-report.ts";
import {
  alterPartitionReassignmentsApi,
  newAlterPartitionReassignmentsRequest,
} from "../../protocol/messages/alter-partition-reassignments.ts";
import { expectSuccess } from "../client-troubles.ts";
import type { KafkaClient } from "../kafka-client.ts";
import { askBroker } from "../own-calls.ts";
import { task } from "../plain-errors.ts";

const TIMEOUT_MS = 20_000;

export async function describeBrokers(client: KafkaClient): Promise<readonly BrokerReportFields[]> {
  const reports = await askBroker(
    await client.any(),
    BROKERS_CALL,
    null,
    task("the brokers cannot be described", "see the brokers", ["DESCRIBE", "cluster"]),
  );
  if (reports === undefined) throw unsupported("report its brokers");
  return reports;
}

export async function describeBalance(client: KafkaClient, isExplained: boolean): Promise<BalanceReport> {
  const failure = "the balance cannot be described";
  const report = await client.retrying(async () => askBroker(await client.any(), BALANCE_CALL, { isExplained }, failure));
  if (report === undefined) throw unsupported("report its balance");
  return report;
}

export async function orderMark(client: KafkaClient, order: MarkOrder): Promise<void> {
  const answer = await client.retrying(async () => {
    const request = newAlterPartitionReassignmentsRequest({
      topics: [],
      timeoutMs: TIMEOUT_MS,
      unknownTaggedFields: MARK_ORDER.write(order),
    });
    const answered = await (await client.any()).request(alterPartitionReassignmentsApi, request);
    expectSuccess(
      answered,
      task(`broker ${order.nodeId} cannot be cordoned or uncordoned`, "drain or undrain brokers", ["ALTER", "cluster"]),
    );
    return answered;
  });
  if (MARK_ORDER.read(answer) === undefined) throw unsupported("keep a broker empty");
}

export function unsupported(what: string): Trouble {
  return nonRetryable("server-unsupported", `the server cannot ${what}`, "only Weir's brokers can, so check --bootstrap-server");
}

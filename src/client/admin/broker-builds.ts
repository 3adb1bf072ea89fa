/**
 * Fills in the brokers' versions in a report during a rolling upgrade. The broker that sent the report may be too old to know them, so an
 * upgraded broker is asked.
 */
import { ignoreTrouble } from "../../base/trouble.ts";
import { BROKERS_CALL, type BrokerReportFields, SOME_EARLY_VERSION } from "../../protocol/broker-report.ts";
import type { KafkaClient } from "../kafka-client.ts";
import { askBroker } from "../own-calls.ts";
import { askBrokersById, tryInTime } from "./ask-brokers.ts";

export async function addBuilds(client: KafkaClient, reports: readonly BrokerReportFields[]): Promise<readonly BrokerReportFields[]> {
  if (reports.some(({ version }) => version !== undefined)) return reports;
  const newer = await tryAskUpgradedBroker(client).catch(ignoreTrouble);
  return reports.map((report) => {
    const guess = { version: report.sinceMs === null ? null : SOME_EARLY_VERSION, commit: null };
    const { version = null, commit = null } = newer?.find(({ id }) => id === report.id) ?? guess;
    return { ...report, version, commit };
  });
}

async function tryAskUpgradedBroker(client: KafkaClient): Promise<readonly BrokerReportFields[] | undefined> {
  const { reports } = await askBrokersById(client, {});
  const [nodeId] = [...reports].find(([, { vitals }]) => vitals?.commit !== undefined) ?? [];
  if (nodeId === undefined) return undefined;
  return tryInTime(
    client.options.clock,
    client.broker(nodeId).then((connection) => askBroker(connection, BROKERS_CALL, null)),
  );
}

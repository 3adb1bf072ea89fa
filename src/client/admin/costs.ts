/** Computes what the object store costs: in total, for each produced GB, for a month at the present rate, and by topic. */

import { COSTS_CALL, type CostReportFields, GIGABYTE, perMonth } from "../../protocol/cost-report.ts";
import type { OwnCall } from "../../protocol/own-tags.ts";
import type { KafkaClient } from "../kafka-client.ts";
import { askBroker } from "../own-calls.ts";
import { type Task, task } from "../plain-errors.ts";
import { unsupported } from "./brokers.ts";
import { type Spent, sumZoneBucketCosts } from "./zones/zone-bucket-costs.ts";
import { sumZoneCosts } from "./zones/zone-costs.ts";

/**
 * Sends the cost request `call` to every broker, and returns their reports. It does not retry, and rejects with a Trouble. `what` names the
 * report in the error for a server that is not Weir.
 */
export async function readFromAllBrokers<Report>(client: KafkaClient, call: OwnCall<null, Report>, what: string): Promise<Report[]> {
  const read = async (nodeId: number): Promise<Report> => {
    const failure: Task = {
      ...task(`the costs of broker ${nodeId} cannot be read`, "see the costs", ["DESCRIBE", "cluster"]),
      area: "costs",
    };
    const report = await askBroker(await client.broker(nodeId), call, null, failure);
    if (report === undefined) throw unsupported(`report ${what}`);
    return report;
  };
  return Promise.all((await client.listBrokers()).map(read));
}

/** Reads the cost report of each broker. It needs DESCRIBE on the cluster. */
export const readCostReports = (client: KafkaClient) => readFromAllBrokers(client, COSTS_CALL, "costs");

/**
 * Sums the brokers' cost reports. With `onlyTopic`, `topics` and the storage cost cover only that topic, and the costs between zones are
 * left out.
 */
export function sumCosts(reports: readonly CostReportFields[], onlyTopic?: string) {
  const sum = (read: (report: CostReportFields) => number): number => reports.reduce((total, report) => total + read(report), 0);
  const spend = (kind: "writes" | "reads", countOf = ({ requests }: CostReportFields): number => requests[kind]): Spent => {
    const dollarsOf = (report: CostReportFields): number => (countOf(report) / 1_000) * report.prices[kind];
    const monthly = sum((report) => perMonth(dollarsOf(report), report));
    return { count: sum(countOf), dollars: sum(dollarsOf), dollarsPerMonth: monthly };
  };
  const walWrites = spend("writes", (report) => report.walWrites ?? 0);
  const requests = { writes: spend("writes"), reads: spend("reads"), ...(walWrites.count === 0 ? {} : { walWrites }) };
  const producedBytes = sum(({ topics }) => topics.reduce((total, topic) => total + topic.producedBytes, 0));
  const zoneBuckets = sumZoneBucketCosts(reports);
  const { walWrites: _, ...ofZoneBuckets } = zoneBuckets ?? {};
  const spent = [requests.writes, requests.reads, ...Object.values<Spent>(ofZoneBuckets)];
  const requestDollars = spent.reduce((total, { dollars }) => total + dollars, 0);
  const monthlyRequests = spent.reduce((total, { dollarsPerMonth }) => total + dollarsPerMonth, 0);
  const topics = new Map<string, { producedBytes: number; objectBytes: number; tableBytes: number; storageDollars: number }>();
  for (const { topics: ofBroker, prices } of reports) {
    for (const { name, producedBytes, objectBytes, tableBytes } of ofBroker) {
      if (name !== (onlyTopic ?? name)) continue;
      const topic = topics.getOrInsertComputed(name, () => ({ producedBytes: 0, objectBytes: 0, tableBytes: 0, storageDollars: 0 }));
      topic.producedBytes += producedBytes;
      topic.objectBytes += Math.round(objectBytes);
      topic.tableBytes += tableBytes;
      topic.storageDollars += ((objectBytes + tableBytes) / GIGABYTE) * prices.storage;
    }
  }
  const rows = [...topics].map(([name, { producedBytes: ofTopic, objectBytes, tableBytes, storageDollars }]) => ({
    name,
    producedBytes: ofTopic,
    objectBytes,
    ...(tableBytes > 0 && { tableBytes }),
    // An object store request carries data of many topics, so the cost of requests is divided among the topics by their produced bytes.
    dollarsPerMonth: storageDollars + (producedBytes === 0 ? 0 : (ofTopic / producedBytes) * monthlyRequests),
  }));
  rows.sort((left, right) => right.dollarsPerMonth - left.dollarsPerMonth || left.name.localeCompare(right.name));
  const storageDollars = [...topics.values()].reduce((total, topic) => total + topic.storageDollars, 0);
  const zones = onlyTopic === undefined ? sumZoneCosts(reports) : undefined;
  const service = reports[0]?.service;
  return {
    ...(service === undefined ? {} : { service }),
    /** The number of seconds that the costs cover. Each broker measures from its start, and this is the shortest of those times. */
    elapsedSeconds: reports.length === 0 ? 0 : Math.round(Math.min(...reports.map(({ elapsedMs }) => elapsedMs)) / 1_000),
    producedBytes,
    sentBytes: sum(({ sentBytes }) => sentBytes),
    requests,
    ...(zoneBuckets === undefined ? {} : { zoneBuckets }),
    requestDollarsPerGigabyte: producedBytes === 0 ? null : requestDollars / (producedBytes / GIGABYTE),
    dollarsPerMonth: { requests: monthlyRequests, storage: storageDollars, total: monthlyRequests + storageDollars },
    topics: rows,
    ...(zones === undefined ? {} : { zones }),
  };
}

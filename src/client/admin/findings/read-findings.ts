/** Asks the brokers for the problems (findings) that they have detected in groups, transactions, topics and client applications. */

import type { FindingsRequest } from "../../../protocol/lag/lag-report.ts";
import type { KafkaClient } from "../../kafka-client.ts";
import { readLagAttention } from "../lag-attention.ts";
import { readClientFindings } from "./client-findings.ts";
import type { Finding } from "./finding.ts";
import { nameApplications } from "./name-applications.ts";
import { shortenFindings } from "./shorten-findings.ts";

/**
 * Reads the problems (findings) that brokers have diagnosed. `brokers` lists the node ids to ask, by default all. If a broker gives no
 * report, an extra finding says so. At most `shown` findings with the same code are returned. Findings with the severity "info" come last.
 */
export async function readFindings(
  kafka: KafkaClient,
  filter: FindingsRequest = {},
  brokers?: readonly number[],
  shown = Number.POSITIVE_INFINITY,
): Promise<Finding[]> {
  const nodeIds = brokers ?? (await kafka.retrying(() => kafka.listBrokers()));
  const [ofGroups, ofClients] = await Promise.all([
    readLagAttention(kafka, nodeIds, filter, shown).then((findings) => nameApplications(kafka, findings)),
    readClientFindings(kafka, filter, nodeIds),
  ]);
  const findings = [...ofGroups, ...shortenFindings(ofClients, shown).map(({ applications = [], ...each }) => ({ applications, ...each }))];
  return findings.sort((left, right) => Number(left.severity === "info") - Number(right.severity === "info"));
}

/**
 * Collects facts from the brokers, from which `attention.ts` derives the cluster's health. The console and `weir cluster` both use this
 * file, so they show the same result.
 */
import type { EventsReport } from "../../protocol/broker-report.ts";
import type { KafkaClient } from "../kafka-client.ts";
import type { BrokerAnswers } from "./ask-brokers.ts";
import { type Attention, type Judgement, judgeCluster } from "./attention.ts";
import { describeBrokers } from "./brokers.ts";
import { addFailures, isMissed, type ListedBroker, listRemoved, readClusterEvents } from "./cluster-events.ts";
import { readFindings } from "./findings/read-findings.ts";
import { OVERVIEW_FINDINGS } from "./findings/shorten-findings.ts";
import { readTableAttention } from "./table-attention.ts";

/** A cluster's health, with the facts behind it. `members` and `history` are undefined if the user lacks DESCRIBE on the cluster. */
export interface ClusterState {
  readonly judgement: Judgement;
  /** The entries of `judgement.attention` that are about applications and tables. */
  readonly findings: readonly Attention[];
  /**
   * The brokers that the cluster should have. That includes failed brokers that have neither come back nor been replaced. It also includes
   * brokers that have left, if the cluster is still waiting for their WAL.
   */
  readonly members: readonly ListedBroker[] | undefined;
  readonly history: EventsReport | undefined;
}

/**
 * Reads the cluster's health and the problems that need an operator's attention. The second argument is the result of `askBrokers`.
 * `eventCount` is the number of the newest cluster events to read too.
 */
export async function readAttention(kafka: KafkaClient, { home, reports, missing }: BrokerAnswers, eventCount = 0): Promise<ClusterState> {
  // Brokers and events are requested only if the report has `vitals`, which shows that the user may describe the cluster. Otherwise the
  // requests would be denied, and each denial is logged.
  const [listed, history, ofApplications, ofTables] = await Promise.all([
    home.vitals && describeBrokers(kafka),
    home.vitals && readClusterEvents(kafka, { limit: eventCount }),
    readFindings(kafka, {}, [...reports.keys()], OVERVIEW_FINDINGS),
    readTableAttention(kafka),
  ]);
  const findings = [...ofApplications, ...ofTables];
  const failures = history?.failures ?? [];
  const members =
    listed &&
    [...addFailures(listed, failures), ...listRemoved(listed, failures)].filter(
      ({ state, waiting, failure }) => state !== "left" || waiting?.length || isMissed(failure),
    );
  const vitals = new Map([...reports].flatMap(([id, report]) => (report.vitals ? [[id, report.vitals] as const] : [])));
  const cluster = members && { brokers: members, vitals, failures };
  const { offlinePartitions = 0, restoring = [] } = home.survey ?? {};
  return { judgement: judgeCluster({ offlinePartitions, restoring, missing, findings, cluster }), findings, members, history };
}

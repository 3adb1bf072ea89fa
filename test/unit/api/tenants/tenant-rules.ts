/** The rule for tenants of each API and of each of Weir's own calls. `boundary.test.ts` fails for one that is served and is missing here. */

import { BALANCE_CALL } from "../../../../src/protocol/balance-report.ts";
import { BROKERS_CALL, EVENTS_CALL, FORMAT_CALL } from "../../../../src/protocol/broker-report.ts";
import { REPORT_CALL } from "../../../../src/protocol/bug-report-call.ts";
import { CLIENT_FINDINGS_CALL } from "../../../../src/protocol/clients/client-findings-report.ts";
import { CLIENTS_CALL } from "../../../../src/protocol/clients/clients-report.ts";
import { COSTS_CALL } from "../../../../src/protocol/cost-report.ts";
import { GROUP_HISTORY_CALL } from "../../../../src/protocol/groups/group-history.ts";
import { LAST_COMMITS_CALL } from "../../../../src/protocol/groups/last-commits-call.ts";
import { GROUP_LAG_CALL, LAG_FINDINGS_CALL, OPEN_TRANSACTIONS_CALL } from "../../../../src/protocol/lag/lag-report.ts";
import { LINK_CALL } from "../../../../src/protocol/links/link-call.ts";
import type { OwnCall } from "../../../../src/protocol/own-tags.ts";
import { PROFILE_CALL } from "../../../../src/protocol/profile-call.ts";
import { SCHEMAS_CALL } from "../../../../src/protocol/registry-request.ts";
import { HISTORY_STEPS, STATS_CALL, STEP_MS } from "../../../../src/protocol/stats-report.ts";
import { DROP_TABLE_CALL, RESUME_TABLE_CALL, TABLES_CALL } from "../../../../src/protocol/tables/table-calls.ts";
import { TENANT_CALL } from "../../../../src/protocol/tenants/tenant-call.ts";
import { TENANT_COSTS_CALL } from "../../../../src/protocol/tenants/tenant-costs.ts";
import { DELETED_TOPICS_CALL } from "../../../../src/protocol/topics/deleted-topics.ts";
import { GAPS_CALL } from "../../../../src/protocol/topics/gaps-call.ts";
import { RESTORE_CALL } from "../../../../src/protocol/topics/restore-call.ts";
import { TRANSACTION_OUTCOME_CALL } from "../../../../src/protocol/transaction-abort.ts";
import { WRITE_FACTS_CALL } from "../../../../src/protocol/writes/write-facts.ts";
import { ManualClock } from "../../support/manual-clock.ts";

const PRESENT_HOUR = { endStep: Math.floor(new ManualClock().wallMs() / STEP_MS) + HISTORY_STEPS / 2, steps: HISTORY_STEPS };

/**
 * Under every rule, a member's answer does not depend on what exists outside its tenant, and nothing changes there.
 * - "operators": it is always refused.
 * - "inside": it is refused if it names something outside.
 * - "filtered": it is answered, with what is inside or with what is the same for all clients.
 */
export type Rule = "operators" | "inside" | "filtered";

const APIS: Readonly<Record<Rule, string>> = {
  operators: `WriteTxnMarkers AlterReplicaLogDirs DescribeLogDirs ElectLeaders AlterPartitionReassignments ListPartitionReassignments
    DescribeClientQuotas AlterClientQuotas DescribeQuorum UpdateFeatures UnregisterBroker UnregisterController ListConfigResources
    AddRaftVoter RemoveRaftVoter InitializeShareGroupState ReadShareGroupState WriteShareGroupState DeleteShareGroupState
    ReadShareGroupStateSummary`,
  inside: `Produce Fetch ListOffsets Metadata OffsetForLeaderEpoch DescribeTopicPartitions DescribeProducers
    CreateTopics DeleteTopics DeleteRecords CreatePartitions DescribeConfigs AlterConfigs IncrementalAlterConfigs
    FindCoordinator JoinGroup SyncGroup Heartbeat LeaveGroup DescribeGroups DeleteGroups OffsetCommit OffsetFetch OffsetDelete
    ConsumerGroupHeartbeat ConsumerGroupDescribe StreamsGroupHeartbeat StreamsGroupDescribe StreamsGroupTopologyDescriptionUpdate
    ShareGroupHeartbeat ShareGroupDescribe ShareFetch ShareAcknowledge DescribeShareGroupOffsets AlterShareGroupOffsets DeleteShareGroupOffsets
    InitProducerId AddPartitionsToTxn AddOffsetsToTxn EndTxn TxnOffsetCommit DescribeTransactions
    CreateAcls DescribeUserScramCredentials AlterUserScramCredentials CreateDelegationToken`,
  filtered: `ListGroups ListTransactions DescribeAcls DeleteAcls DescribeDelegationToken RenewDelegationToken ExpireDelegationToken
    ApiVersions SaslHandshake SaslAuthenticate DescribeCluster GetTelemetrySubscriptions PushTelemetry`,
};

/** By the name of the API. */
export const API_RULES: ReadonlyMap<string, Rule> = new Map(
  Object.entries(APIS).flatMap(([rule, names]) => names.split(/\s+/).map((name) => [name, rule as Rule] as const)),
);

/** `ask` gets the names of a topic and of a group. */
function ofCall<Question>(
  name: string,
  call: OwnCall<Question, unknown>,
  rule: Rule,
  ask: (topic: string, group: string, topicId: string) => Question[],
) {
  return { name, call, rule, write: (topic: string, group: string, topicId: string) => ask(topic, group, topicId).map(call.request.write) };
}

const get = (target: string) => ({ method: "GET", target, body: new Uint8Array() });

export const CALL_RULES = [
  ofCall("brokers", BROKERS_CALL, "operators", () => [null]),
  ofCall("costs", COSTS_CALL, "operators", () => [null]),
  ofCall("balance", BALANCE_CALL, "operators", () => [{ isExplained: true }]),
  ofCall("events", EVENTS_CALL, "operators", () => [{}]),
  ofCall("bug report", REPORT_CALL, "operators", () => ["process", "metrics", "connectors"].map((part) => ({ part }))),
  ofCall("profile", PROFILE_CALL, "operators", () => [{ seconds: 1 }]),
  ofCall("restore of a topic", RESTORE_CALL, "operators", (name, _group, topicId) => [
    { verb: "apply-retention" as const },
    { verb: "describe" as const, name },
    { verb: "begin" as const, name, source: "a point", leaderEpoch: 2, partitionCount: 1, replicationFactor: 1, settings: {} },
    { verb: "append" as const, topicId, pieces: [] },
    { verb: "checkpoint" as const, topicId, pieces: [] },
    { verb: "finish" as const, topicId, endOffsets: [0], settings: {} },
  ]),
  ofCall("links", LINK_CALL, "operators", () => [{ verb: "status", name: null }]),
  ofCall("drop of a table", DROP_TABLE_CALL, "inside", (topic) => [{ topic, isDryRun: false }]),
  ofCall("resumption of a table", RESUME_TABLE_CALL, "inside", (topic) => [{ topic, isDryRun: false }]),
  ofCall("tables", TABLES_CALL, "filtered", (topic) => [null, [topic]].map((topics) => ({ topics, hasDetail: true, isForHealth: false }))),
  ofCall("registry", SCHEMAS_CALL, "filtered", (topic) => [get("/subjects"), get("/schemas"), get(`/subjects/${topic}-value/versions`)]),
  ofCall("format", FORMAT_CALL, "filtered", () => [null]),
  ofCall("deleted topics", DELETED_TOPICS_CALL, "filtered", () => [null]),
  ofCall("figures", STATS_CALL, "filtered", (topic, group) => [
    { topics: "all" as const, isSurveyed: true, hasMoves: true, history: null, span: PRESENT_HOUR },
    { topics: "busiest" as const, isSurveyed: true },
    { topics: [topic], history: topic, span: PRESENT_HOUR },
    { group, span: { endStep: 0, steps: 1 } },
  ]),
  ofCall("lag", GROUP_LAG_CALL, "filtered", (_topic, group) => [{ groups: [group], hasPartitions: true }]),
  ofCall("history of a group", GROUP_HISTORY_CALL, "filtered", (_topic, group) => [{ group }]),
  ofCall("last commits", LAST_COMMITS_CALL, "filtered", () => [null]),
  ofCall("gaps", GAPS_CALL, "filtered", (_topic, _group, topicId) => [{ topicId, partitions: [0] }]),
  ofCall("facts for a write", WRITE_FACTS_CALL, "filtered", (_topic, _group, topicId) => [{ topicId, partitions: [0] }]),
  ofCall("findings of lag", LAG_FINDINGS_CALL, "filtered", (topic, group) => [{}, { topic }, { group }]),
  ofCall("open transactions", OPEN_TRANSACTIONS_CALL, "filtered", (topic) => [{ topics: null }, { topics: [topic] }]),
  ofCall("outcome of a transaction", TRANSACTION_OUTCOME_CALL, "filtered", (topic) => [{ topic, partition: 0, firstOffset: 0 }]),
  ofCall("clients", CLIENTS_CALL, "filtered", (topic) => [
    {},
    { topic },
    { isFailing: true },
    { trends: "all" as const },
    { principal: "User:bank.app" },
  ]),
  ofCall("findings of clients", CLIENT_FINDINGS_CALL, "filtered", (topic) => [
    { candidates: {} },
    { candidates: { topic } },
    { topics: [topic], partitions: [{ topic, partition: 0 }] },
    { applications: [{ principal: "User:bank.app", clientId: "app", addresses: [] }] },
  ]),
  ofCall("costs of tenants", TENANT_COSTS_CALL, "filtered", () => [null]),
  ofCall("tenants", TENANT_CALL, "filtered", () => [
    { verb: "list" as const },
    { verb: "create" as const, name: "plain", settings: {}, adopts: true },
    ...["shop", "bank"].map((name) => ({ verb: "set" as const, name, settings: { addAdmins: ["User:shop.bob"] } })),
  ]),
];

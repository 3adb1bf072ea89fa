/**
 * The list of Weir's own admin requests, which travel as tagged fields of DescribeCluster. If a request has several, the first in this list
 * is served.
 */

import type { ApiServices } from "../services.ts";
import { BALANCE_SERVICE } from "./balance-report.ts";
import { BROKERS_SERVICE } from "./broker-report.ts";
import { BUG_REPORT_SERVICE } from "./bug-report.ts";
import { CLIENT_FINDINGS_SERVICE } from "./client-findings-report.ts";
import { CLIENTS_SERVICE } from "./clients-report.ts";
import { COSTS_SERVICE } from "./cost-report.ts";
import { DELETED_TOPICS_SERVICE } from "./deleted-report.ts";
import { EVENTS_SERVICE } from "./event-report.ts";
import { FORMAT_SERVICE } from "./format-report.ts";
import { GAPS_SERVICE } from "./gaps-report.ts";
import { GROUP_HISTORY_SERVICE } from "./group-history.ts";
import { LAST_COMMITS_SERVICE } from "./lag-progress.ts";
import { GROUP_LAG_SERVICE, LAG_FINDINGS_SERVICE, OPEN_TRANSACTIONS_SERVICE, TRANSACTION_OUTCOME_SERVICE } from "./lag-report.ts";
import { LINK_SERVICE } from "./link-request.ts";
import type { OwnHandler, OwnService } from "./own-service.ts";
import { PROFILE_SERVICE } from "./profile-request.ts";
import { REGISTRY_SERVICE } from "./registry-request.ts";
import { RESTORE_SERVICE } from "./restore-request.ts";
import { STATS_SERVICE } from "./stats-report.ts";
import { DROP_TABLE_SERVICE, RESUME_TABLE_SERVICE, TABLES_SERVICE } from "./table-request.ts";
import { TENANT_COSTS_SERVICE } from "./tenant-costs.ts";
import { TENANT_SERVICE } from "./tenant-request.ts";
import { WRITE_FACTS_SERVICE } from "./write-facts.ts";

// biome-ignore lint/suspicious/noExplicitAny: the list holds calls of every request type; each is checked where it is declared.
export const OWN_SERVICES: readonly OwnService<ApiServices, any, object>[] = [
  REGISTRY_SERVICE,
  STATS_SERVICE,
  BROKERS_SERVICE,
  COSTS_SERVICE,
  BALANCE_SERVICE,
  DELETED_TOPICS_SERVICE,
  LINK_SERVICE,
  GROUP_LAG_SERVICE,
  OPEN_TRANSACTIONS_SERVICE,
  TRANSACTION_OUTCOME_SERVICE,
  LAG_FINDINGS_SERVICE,
  EVENTS_SERVICE,
  TABLES_SERVICE,
  DROP_TABLE_SERVICE,
  RESUME_TABLE_SERVICE,
  FORMAT_SERVICE,
  BUG_REPORT_SERVICE,
  PROFILE_SERVICE,
  TENANT_SERVICE,
  TENANT_COSTS_SERVICE,
  CLIENTS_SERVICE,
  CLIENT_FINDINGS_SERVICE,
  GAPS_SERVICE,
  WRITE_FACTS_SERVICE,
  RESTORE_SERVICE,
  GROUP_HISTORY_SERVICE,
  LAST_COMMITS_SERVICE,
];

export function createOwnHandlers(services: ApiServices): readonly OwnHandler[] {
  return OWN_SERVICES.map((own) => ({ ...own, answer: (request, context) => own.answer(services, request, context) }));
}

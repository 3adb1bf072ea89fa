/** The workloads that a scenario can add to the plain producers and consumers of `logs/`. */
import { SimBacklogs } from "../backlogs/sim-backlogs.ts";
import { SimBackups } from "../backups/sim-backups.ts";
import { SimArchives } from "./archives/sim-archives.ts";
import { SimChangelogs } from "./changelogs/sim-changelogs.ts";
import { SimCommits } from "./commits/sim-commits.ts";
import { SimConsumerGroups } from "./consumer-groups/sim-consumer-group.ts";
import { SimIceberg } from "./iceberg/sim-iceberg.ts";
import type { SimLogs } from "./logs/sim-logs.ts";
import { SimRecovery } from "./recovery/sim-recovery.ts";
import { SimRetention } from "./retention/sim-retention.ts";
import { SimShares } from "./shares/sim-shares.ts";
import { SimTransactions } from "./transactions/sim-transactions.ts";
import type { Workload, WorkloadContext } from "./workload.ts";
import { SimWitnesses } from "./zombies/sim-witnesses.ts";
import { SimZones } from "./zones/sim-zones.ts";

/** The order is part of what a seed does. Add a new workload at the end. */
export function makeWorkloads(context: WorkloadContext, logs: SimLogs): Workload[] {
  const { transactionWorkers, changelogClients = 0, subscribers, mixedSubscribers, nodes, hosts, relays, shares, pages } = context.scenario;
  const workloads: Workload[] = [];
  const transactions = new SimTransactions(context);
  if (transactionWorkers > 0) workloads.push(transactions);
  if (changelogClients > 0) workloads.push(new SimChangelogs(context));
  if (subscribers + mixedSubscribers > 0) workloads.push(new SimConsumerGroups(context));
  if (nodes?.disasters !== undefined) workloads.push(new SimRecovery(context));
  if (hosts !== undefined) workloads.push(new SimWitnesses(context, logs));
  if (relays !== undefined) workloads.push(new SimZones(context, logs, relays));
  if (shares !== undefined) workloads.push(new SimShares(context, shares));
  if (hosts?.strikes["wrong-clock"] !== undefined || nodes?.actions.wrongClock !== undefined) workloads.push(new SimRetention(context));
  if (pages !== undefined && pages.archivists > 0) workloads.push(new SimArchives(context, pages));
  if (context.scenario.lake !== undefined) workloads.push(new SimIceberg(context, context.scenario.lake));
  if (context.scenario.backups !== undefined) workloads.push(new SimBackups(context, context.scenario.backups, transactions.model));
  if (context.scenario.committers !== undefined) workloads.push(new SimCommits(context, context.scenario.committers));
  if (context.scenario.backlogs !== undefined) workloads.push(new SimBacklogs(context, logs));
  return workloads;
}

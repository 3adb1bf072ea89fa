/** Every planted bug. A new list is added here. */

import type { Mutant } from "./mutant.ts";
import { BACKLOG_MUTANTS } from "./sim/backlogs.ts";
import { BACKUP_MUTANTS } from "./sim/backups.ts";
import { BROKER_MUTANTS } from "./sim/broker.ts";
import { CLOCK_MUTANTS } from "./sim/clocks.ts";
import { CLUSTER_MUTANTS } from "./sim/cluster.ts";
import { COMMIT_MUTANTS } from "./sim/commits.ts";
import { COMPACTION_MUTANTS } from "./sim/compaction.ts";
import { CONSUMER_MUTANTS } from "./sim/consumers.ts";
import { FITNESS_MUTANTS } from "./sim/fitness.ts";
import { ICEBERG_MUTANTS } from "./sim/iceberg.ts";
import { LINK_MUTANTS } from "./sim/links.ts";
import { MACHINE_MUTANTS } from "./sim/machines.ts";
import { PAGE_MUTANTS } from "./sim/pages.ts";
import { QUEUE_MUTANTS } from "./sim/queues.ts";
import { RECOVERY_MUTANTS } from "./sim/recovery.ts";
import { RELAY_MUTANTS } from "./sim/relays.ts";
import { REWRITE_MUTANTS } from "./sim/rewrites.ts";
import { TRANSACTION_MUTANTS } from "./sim/transactions.ts";
import { AVRO_RULES } from "./unit/avro.ts";
import { BACKLOG_RULES } from "./unit/backlogs.ts";
import { BUCKET_SIDE_RULES } from "./unit/bucket-sides.ts";
import { BUG_REPORT_RULES } from "./unit/bug-report.ts";
import { CLUSTER_RULES } from "./unit/cluster.ts";
import { DRAFT_RULES } from "./unit/drafts.ts";
import { JOB_RULES } from "./unit/jobs.ts";
import { JSON_SCHEMA_RULES } from "./unit/json-schema.ts";
import { LANE_RULES } from "./unit/lanes.ts";
import { LEAK_RULES } from "./unit/leaks.ts";
import { PAGE_RULES } from "./unit/pages.ts";
import { PAGING_RULES } from "./unit/paging.ts";
import { PROTOBUF_RULES } from "./unit/protobuf.ts";
import { RARE_RULES } from "./unit/rare.ts";
import { REGISTRY_RULES } from "./unit/registry.ts";
import { RELAY_RULES } from "./unit/relays.ts";
import { COPY_RULES } from "./unit/replicas.ts";
import { SUSPICION_RULES } from "./unit/suspicions.ts";
import { TENANT_RULES } from "./unit/tenants.ts";
import { WAL_RULES } from "./unit/wal.ts";

export const MUTANTS: readonly Mutant[] = [
  ...WAL_RULES,
  ...BUCKET_SIDE_RULES,
  ...CLUSTER_RULES,
  ...SUSPICION_RULES,
  ...COPY_RULES,
  ...PROTOBUF_RULES,
  ...RELAY_RULES,
  ...LANE_RULES,
  ...PAGING_RULES,
  ...RARE_RULES,
  ...AVRO_RULES,
  ...REGISTRY_RULES,
  ...JSON_SCHEMA_RULES,
  ...PAGE_RULES,
  ...DRAFT_RULES,
  ...JOB_RULES,
  ...TENANT_RULES,
  ...BUG_REPORT_RULES,
  ...BACKLOG_RULES,
  ...LEAK_RULES,
  ...BROKER_MUTANTS,
  ...TRANSACTION_MUTANTS,
  ...CONSUMER_MUTANTS,
  ...COMMIT_MUTANTS,
  ...REWRITE_MUTANTS,
  ...COMPACTION_MUTANTS,
  ...CLUSTER_MUTANTS,
  ...RECOVERY_MUTANTS,
  ...MACHINE_MUTANTS,
  ...FITNESS_MUTANTS,
  ...RELAY_MUTANTS,
  ...QUEUE_MUTANTS,
  ...CLOCK_MUTANTS,
  ...LINK_MUTANTS,
  ...PAGE_MUTANTS,
  ...ICEBERG_MUTANTS,
  ...BACKUP_MUTANTS,
  ...BACKLOG_MUTANTS,
];

export const UNIT_MUTANTS = MUTANTS.filter(({ tests }) => tests !== undefined);
export const SIM_MUTANTS = MUTANTS.filter(({ tests }) => tests === undefined);

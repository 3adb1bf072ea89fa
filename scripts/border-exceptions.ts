/** The files of the core that still import optional parts (`lib/core-border.ts`). Remove entries, and add none. */
import type { Crossings } from "./lib/core-border.ts";

export const BORDER_EXCEPTIONS: Crossings = {
  "api/handlers/37-create-partitions.ts": ["tables"],
  "api/own/own-calls.ts": ["backups", "findings", "links", "registry", "tables", "tenants"],
  "api/own/topic-usage.ts": ["tables"],
  "api/served-apis.ts": ["findings", "links", "registry", "tenants"],
  "api/services.ts": ["findings", "links", "registry", "tables"],
  "api/topics/registry-topic.ts": ["links"],
  "api/topics/table-topic.ts": ["registry", "tables", "tenants"],
  "api/topics/topic-fork.ts": ["tables"],
  "api/topics/undeleted-table.ts": ["tables", "tenants"],
  "broker/bug-report/read-report-part.ts": ["console"],
  "broker/jobs/job-kinds.ts": ["console", "tables"],
  "broker/parts.ts": ["console"],
  "broker/system-world.ts": ["console", "registry", "tables"],
  "broker/wire-handlers.ts": ["findings", "links", "registry", "relays", "tables"],
  "broker/wire-http.ts": ["console", "tenants"],
  "broker/wire-security.ts": ["tenants"],
  "broker/wire-up.ts": ["console", "findings", "links", "registry", "relays", "tables"],
  "broker/world.ts": ["console", "registry"],
  "config/broker-config.ts": ["tables"],
  "config/weir-settings.ts": ["findings", "tables"],
  "controller/changes.ts": ["links"],
  "controller/evaluate.ts": ["links", "tables", "tenants"],
  "controller/undelete-rules.ts": ["tables"],
  "metadata/undelete/kept-tables.ts": ["tables"],
};

/** The files of the core that still take a service of an optional part from `ApiServices`. Remove entries, and add none. */
export const SERVICE_EXCEPTIONS: Crossings = {
  "api/config-alteration.ts": ["links"],
  "api/handlers/03-metadata.ts": ["links"],
  "api/handlers/19-create-topics.ts": ["links"],
  "api/handlers/33-alter-configs.ts": ["links"],
  "api/handlers/44-incremental-alter-configs.ts": ["links"],
  "api/handlers/88-streams-group-heartbeat.ts": ["links"],
  "api/own/cost-report.ts": ["tables"],
  "api/own/topic-usage.ts": ["tables"],
  "api/produce/produce-answers.ts": ["findings"],
  "api/produce/produce-waits.ts": ["findings"],
  "api/topics/streams-topics.ts": ["links"],
};

/** Every scenario by its name. */
import { BACKLOG_SCENARIOS } from "./backlogs/scenarios.ts";
import { BACKUP_SCENARIOS } from "./backups/scenarios.ts";
import { COMMIT_SCENARIOS } from "./commits/scenarios.ts";
import { EXPRESS_SCENARIOS } from "./express/scenarios.ts";
import { ICEBERG_SCENARIOS } from "./iceberg/scenarios.ts";
import { MACHINE_SCENARIOS, SINGLE_STRIKE_SCENARIOS } from "./machines/scenarios.ts";
import { PAGE_SCENARIOS } from "./pages/scenarios.ts";
import { QUEUE_SCENARIOS } from "./queues/scenarios.ts";
import { SCENARIOS, type Scenario } from "./scenarios.ts";
import { ZONE_SCENARIOS } from "./zones/scenarios.ts";

export const ALL_SCENARIOS: readonly Scenario[] = [
  ...SCENARIOS,
  ...MACHINE_SCENARIOS,
  ...SINGLE_STRIKE_SCENARIOS,
  ...ZONE_SCENARIOS,
  ...QUEUE_SCENARIOS,
  ...PAGE_SCENARIOS,
  ...EXPRESS_SCENARIOS,
  ...ICEBERG_SCENARIOS,
  ...BACKUP_SCENARIOS,
  ...COMMIT_SCENARIOS,
  ...BACKLOG_SCENARIOS,
];

export function getScenario(name: string | undefined): Scenario {
  const found = ALL_SCENARIOS.find((scenario) => scenario.name === (name ?? "mixed"));
  if (found === undefined) throw new Error(`no scenario "${name}"; there is ${ALL_SCENARIOS.map((scenario) => scenario.name).join(", ")}`);
  return found;
}

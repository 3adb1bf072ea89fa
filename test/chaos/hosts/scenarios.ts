/** All scenarios of `../hosts.ts`, by name. */
import { autoscale } from "./scenarios/autoscale.ts";
import { balancing } from "./scenarios/balancing.ts";
import { connectedClients } from "./scenarios/connected-clients.ts";
import { disturbances } from "./scenarios/cuts.ts";
import { leftovers } from "./scenarios/leftovers.ts";
import { longPast } from "./scenarios/long-past.ts";
import { losses } from "./scenarios/losses.ts";
import { machines } from "./scenarios/machines.ts";
import { relayFaults } from "./scenarios/relay-faults.ts";
import { restarts } from "./scenarios/restarts.ts";
import { servedOutage } from "./scenarios/served-outage.ts";
import { spot } from "./scenarios/spot.ts";
import { walChanges } from "./scenarios/wal-changes.ts";
import type { Scenario } from "./stage.ts";

export const scenarios: Readonly<Record<string, Scenario>> = {
  ...losses,
  ...restarts,
  ...disturbances,
  ...leftovers,
  ...balancing,
  ...spot,
  ...machines,
  ...longPast,
  autoscale,
  "relay-faults": relayFaults,
  "served-outage": servedOutage,
  clients: connectedClients(),
  "wal-changes": walChanges,
};

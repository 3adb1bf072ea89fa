/** Constructs what a broker does for links. Each part has a `wire-` file of its own, and one line here. */
import type { LinkPorts, LinkServices } from "../../link/link-services.ts";
import type { FetchWaiters } from "../../partition/fetch-waiters.ts";
import type { Registry } from "../../registry/registry.ts";
import type { ServingParts } from "../parts.ts";
import type { Services } from "../services.ts";
import type { Cluster } from "../wire-cluster.ts";
import type { Coordinators } from "../wire-coordinators.ts";
import type { Security } from "../wire-security.ts";
import { wireCopy } from "./wire-copy.ts";
import { wireForwarder } from "./wire-forward.ts";
import { wireGroups } from "./wire-groups.ts";
import { wireKeeper } from "./wire-keeper.ts";
import { wireResync } from "./wire-resync.ts";
import { wireRights, wireSources } from "./wire-source.ts";

export interface LinkInputs extends ServingParts {
  readonly cluster: Cluster;
  readonly security: Security;
  readonly coordinators: Coordinators;
  readonly registry: Registry;
  readonly waiters: FetchWaiters;
}

/** A part that runs in the background adds itself to `services`. */
export function wireLinks(inputs: LinkInputs, services: Services): LinkServices {
  const sources = wireSources(inputs);
  const ports: LinkPorts = { sources, duties: [] };

  // The records.
  services.add("answered", wireCopy(inputs, ports));

  // The producers.
  ports.forwarder = wireForwarder(inputs, ports, services);

  // The groups.
  wireGroups(inputs, ports, services);

  // The rights and the plan.
  wireRights(inputs, sources, ports);

  // The way back from a failover.
  wireResync(inputs, ports);

  // The keeper and the commands.
  services.add("handed-over", wireKeeper(inputs, ports));
  return ports;
}

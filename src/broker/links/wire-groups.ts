/**
 * Constructs the services that copy consumer groups over cluster links. One part runs in every group coordinator, and the other on the
 * broker that controls the links.
 */
import { LINK_GROUPS } from "../../link/groups/group-call.ts";
import { GroupHolds } from "../../link/groups/group-holds.ts";
import { OrderSender } from "../../link/groups/group-orders.ts";
import { GroupTask } from "../../link/groups/group-task.ts";
import { SourcePool } from "../../link/groups/source-pool.ts";
import type { LinkPorts } from "../../link/link-services.ts";
import { listLinkedGroups, listLinks } from "../../metadata/links/link-maps.ts";
import type { ServingParts } from "../parts.ts";
import type { Services } from "../services.ts";
import type { Coordinators } from "../wire-coordinators.ts";

export function wireGroups(
  inputs: ServingParts & { readonly coordinators: Coordinators },
  { sources, clusterCopies }: Pick<LinkPorts, "sources" | "clusterCopies">,
  services: Services,
): GroupTask {
  const { world, config, metadata, peers } = inputs;
  const { clock, logger, metrics } = world;
  const { groups } = inputs.coordinators;
  const pool = services.add("answered", new SourcePool(sources, clock));
  const holds = new GroupHolds({ clock, logger, metadata, groups, pool, clusterCopies });
  groups.gate = holds;
  peers.handle(LINK_GROUPS, (_, orders) => holds.serve(orders));
  const sender = new OrderSender({ nodeId: config.nodeId, clock, metadata, groups, peers, serveLocally: (orders) => holds.serve(orders) });
  metrics.observedSeries(
    "weir_link_groups",
    "Consumer groups of a cluster link, by state. Every broker reports the same values.",
    ["link", "state"],
    () =>
      listLinks(metadata.image).flatMap(({ name }) => {
        const entries = [...listLinkedGroups(metadata.image, name).values()];
        return ["copying", "moved"].map((state) => ({
          labels: { link: name, state },
          value: entries.filter((each) => each.state === state).length,
        }));
      }),
  );
  return new GroupTask({ clock, config, metadata, sender, clusterCopies });
}

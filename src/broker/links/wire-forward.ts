/** Constructs the forwarding of produced batches to the source clusters of cluster links. */
import { FormerOwners } from "../../link/forward/former-owners.ts";
import { Forwarder } from "../../link/forward/forwarder.ts";
import type { LocalCopies, Sources } from "../../link/link-ports.ts";
import type { ServingParts } from "../parts.ts";
import type { Services } from "../services.ts";

export function wireForwarder(
  { world, config, metadata, owned, peers }: ServingParts,
  sources: Sources,
  copies: LocalCopies,
  services: Services,
): Forwarder {
  const forwarder = new Forwarder({ ...world, metadata, sources, copies });
  new FormerOwners({ ...world, nodeId: config.nodeId, metadata, ownership: owned.ownership, peers, forwarder });
  owned.handOver.beforeFreeze((partitions) => forwarder.holdForMove(partitions));
  return services.add("ended", forwarder);
}

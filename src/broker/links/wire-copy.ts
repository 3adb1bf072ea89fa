/** Constructs the copies of this broker's partitions, and the questions to the other owners. */
import { FollowingTimes } from "../../link/copy/following-times.ts";
import { OwnedCopies } from "../../link/copy/owned-copies.ts";
import { PeerCopies } from "../../link/copy/peer-copies.ts";
import type { LinkPorts } from "../../link/link-services.ts";
import { type ServingParts, toCommonOptions } from "../parts.ts";
import type { Service } from "../services.ts";

export function wireCopy(parts: ServingParts, ports: LinkPorts): Service {
  const options = toCommonOptions(parts);
  const owned = new OwnedCopies({ ...options, sources: ports.sources });
  ports.localCopies = owned;
  ports.clusterCopies = new PeerCopies({ ...options, owned, peers: parts.peers });
  ports.duties.push(new FollowingTimes({ ...options, copies: ports.clusterCopies }));
  return owned;
}

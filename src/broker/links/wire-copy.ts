/** Constructs what copies this broker's partitions over cluster links, and the requests to the leaders of the other partitions. */
import { FollowingTimes } from "../../link/copy/following-times.ts";
import { OwnedCopies } from "../../link/copy/owned-copies.ts";
import { PeerCopies } from "../../link/copy/peer-copies.ts";
import type { Sources } from "../../link/link-ports.ts";
import { type ServingParts, toCommonOptions } from "../parts.ts";
import type { Services } from "../services.ts";

export interface Copies {
  readonly localCopies: OwnedCopies;
  readonly clusterCopies: PeerCopies;
  readonly followingTimes: FollowingTimes;
}

export function wireCopy(parts: ServingParts, sources: Sources, services: Services): Copies {
  const options = toCommonOptions(parts);
  const owned = services.add("answered", new OwnedCopies({ ...options, sources }));
  const clusterCopies = new PeerCopies({ ...options, owned, peers: parts.peers });
  return { localCopies: owned, clusterCopies, followingTimes: new FollowingTimes({ ...options, copies: clusterCopies }) };
}

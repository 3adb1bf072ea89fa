/**
 * Constructs the parts of share groups other than membership: the delivery state of in-flight records, the share coordinator that stores
 * it, and dead-letter queues.
 */
import { makeContentCodecs } from "../api/produce/content-codecs.ts";
import { planOwnTopic } from "../api/topics/topic-creation.ts";
import type { ShareOwnersPort, ShareStatePort } from "../coordinator/share-state-port.ts";
import { DeadLetters } from "../share/dead-letters/dead-letters.ts";
import { ShareOwners } from "../share/share-owners.ts";
import { Shares } from "../share/shares.ts";
import { ClusterShareState } from "../share/state/cluster-share-state.ts";
import { ShareStateCoordinator } from "../share/state/share-state-coordinator.ts";
import type { PeerCalls } from "../transaction/confirmed-peers.ts";
import { type ServingParts, toCommonOptions } from "./parts.ts";

export interface WiredShares {
  /** The share coordinator for the partitions of __share_group_state that this broker leads. */
  readonly shareCoordinator: ShareStateCoordinator;
  /** Reads and writes the state of share-partitions, on whichever broker has that state. */
  readonly shareState: ShareStatePort;
  readonly shares: Shares;
  readonly shareOwners: ShareOwnersPort;
  readonly deadLetters: Pick<DeadLetters, "forwardWith">;
}

/**
 * Constructs this broker's support for share groups. `peers` must reply to other brokers only after confirming that this broker was not
 * failed over (`confirmReplies`).
 */
export function wireShares(parts: ServingParts, peers: PeerCalls): WiredShares {
  const common = toCommonOptions(parts);
  const { config, metadata, tenants, blockCodecs } = common;
  const shareCoordinator = new ShareStateCoordinator(common);
  const shareState = new ClusterShareState({ ...common, local: shareCoordinator, peers });
  const deadLetters = new DeadLetters({
    ...common,
    peers,
    planTopic: (name, configs) => planOwnTopic({ config, metadata, tenants }, name, configs),
    compress: makeContentCodecs(blockCodecs).compress,
  });
  const shares = new Shares({ ...common, state: shareState, deadLetters, getBrokerEpoch: () => metadata.brokerEpoch });
  const shareOwners = new ShareOwners({ ...common, shares, peers });
  return { shares, shareOwners, shareCoordinator, shareState, deadLetters };
}

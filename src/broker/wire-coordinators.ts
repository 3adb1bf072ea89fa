/**
 * Constructs the group and transaction coordinators, and connects them with each other and with the coordinators on other brokers.
 */

import { isWalMissing } from "../cluster/membership.ts";
import { GROUPS_TOPIC } from "../config/topics/topic-names.ts";
import type { MarkerWriter } from "../coordinator/marker-writer.ts";
import { GroupCoordinator, type GroupCoordinatorOptions } from "../group/group-coordinator.ts";
import type { TransactionGate, TransactionMarker } from "../partition/transaction-ports.ts";
import { ClusterGate } from "../transaction/cluster-gate.ts";
import { ClusterMarkerWriter } from "../transaction/cluster-marker-writer.ts";
import { confirmReplies } from "../transaction/confirmed-peers.ts";
import { LocalMarkerWriter } from "../transaction/local-marker-writer.ts";
import { Reconciliation } from "../transaction/reconciliation.ts";
import { TransactionCoordinator, type TransactionCoordinatorOptions } from "../transaction/transaction-coordinator.ts";
import { type ServingParts, toCommonOptions } from "./parts.ts";
import type { Service } from "./services.ts";
import { type WiredShares, wireShares } from "./wire-shares.ts";

export interface Coordinators extends WiredShares, Service {
  readonly groups: GroupCoordinator;
  readonly transactions: TransactionCoordinator;
  /**
   * Verifies with a transaction's coordinator, on whichever broker that is, that a producer may write to a partition in that transaction.
   */
  readonly gate: TransactionGate;
  /** Writes transaction markers to the partitions of this broker. */
  readonly markers: MarkerWriter;
  /** Loads the groups and transactions of the partitions that this broker owns. */
  loadOwned(): void;
}

/** What the coordinators must know about cluster links. */
type LinkQuestions = Pick<GroupCoordinatorOptions, "findMirror"> & Pick<TransactionCoordinatorOptions, "isRetiredProducerId">;

export function wireCoordinators(parts: ServingParts, { findMirror, isRetiredProducerId }: LinkQuestions): Coordinators {
  const { metadata, fencing } = parts;
  const peers = fencing === undefined ? parts.peers : confirmReplies(parts.peers, fencing.confirmations);
  const common = toCommonOptions(parts);
  const { nodeId } = common;
  // The group and transaction coordinators depend on each other. A group verifies transactional offset commits with the transaction
  // coordinator, which in turn writes its markers to groups. So `gate` refers to `clusterGate`, which is constructed below.
  const gate: TransactionGate = { verify: (request) => clusterGate.verify(request) };
  const shareParts = wireShares(parts, peers);
  const groups = new GroupCoordinator({
    ...common,
    gate,
    findMirror,
    shareState: shareParts.shareState,
    shareOwners: shareParts.shareOwners,
    // Normally a broker checks that it has not been failed over before it answers another broker. The group coordinator gets the
    // connections without that check. It uses them only to announce that a group has moved, and the responses reveal no state that this
    // broker owns.
    peers: parts.peers,
    reachSlot: (slot) => metadata.reach(slot),
  });
  const offsetMarkers = {
    topicName: GROUPS_TOPIC,
    writeMarker: (partition: number, marker: TransactionMarker) => groups.writeMarker(partition, marker),
  };
  const markers = new LocalMarkerWriter({ ...common, groups: offsetMarkers });
  const transactions = new TransactionCoordinator({
    ...common,
    markers: new ClusterMarkerWriter({ local: markers, peers, metadata, nodeId }),
    keepsHistory: () => isWalMissing(metadata.image, parts.peers, nodeId),
    isRetiredProducerId,
  });
  const clusterGate = new ClusterGate({ ...common, local: transactions, peers });
  const reconciliation = new Reconciliation({ ...common, peers, transactions, markers });
  return {
    ...shareParts,
    groups,
    transactions,
    gate,
    markers,
    loadOwned() {
      groups.loadOwned();
      transactions.loadOwned();
      shareParts.shareCoordinator.loadOwned();
    },
    // Start the task that ends the transactions that a lost WAL has left open.
    start: () => reconciliation.start(),
    // When a graceful shutdown begins, stop only the cleanup of transactions that a lost WAL has left open (`reconciliation`). The
    // coordinators keep answering while the partitions are handed over.
    beginDrain: () => reconciliation.close(),
    // Closing the coordinators answers the clients that wait for a rebalance, which would otherwise delay the shutdown. They are sent to
    // another coordinator, and later requests are refused.
    close() {
      reconciliation.close();
      groups.close();
      transactions.close();
      shareParts.shares.close();
      shareParts.shareCoordinator.close();
    },
  };
}

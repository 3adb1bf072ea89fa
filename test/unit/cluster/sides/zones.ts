/** The image and the peers of a cluster of mirrors, as the choice of a holder sees them. */
import { ClusterImage } from "../../../../src/metadata/image.ts";
import { NO_TAKEOVERS, type RemoteWal } from "../../../../src/metadata/takeovers/takeover-state.ts";
import type { PeerState } from "../../../../src/peer/peer-network.ts";
import { BUCKET, peer } from "../../storage/wal/sides/mirror-stage.ts";
import { type BrokerPlan, makeImage } from "../../support/make-image.ts";

export class Zones {
  /** Those whose network is full. The first broker is the one that asks. */
  readonly busy = new Set<number>();
  readonly isNetworkBusy = (): boolean => this.busy.has(1);
  readonly brokers: Map<number, BrokerPlan>;
  /** Owner -> holder. */
  readonly holders = new Map<number, number>();
  readonly silentMs = new Map<number, number>();
  readonly suspects = new Set<number>();
  readonly deviceOnly = new Set<number>();

  /** A letter for each broker from node id 1 on. "-": it has no rack, or its machine is unknown. */
  constructor(racks: string, machines = "0123456789") {
    const plans = [...racks].map((rack, index) => ({
      nodeId: index + 1,
      rack: rack === "-" ? undefined : rack,
      member: { machineId: machines[index]!.replace("-", "") },
    }));
    this.brokers = new Map(plans.map((plan) => [plan.nodeId, plan]));
  }

  get image(): ClusterImage {
    const remoteWals = [...this.brokers.keys()].filter((nodeId) => !this.deviceOnly.has(nodeId)).map((nodeId) => this.#remoteWalOf(nodeId));
    const suspicions = [...this.suspects].map((nodeId) => ({ nodeId, brokerEpoch: 1, senderNodeId: 1, reachedCount: 1, slot: 1 }));
    const takeovers = {
      ...NO_TAKEOVERS,
      remoteWals: new Map(remoteWals.map((remoteWal) => [remoteWal.walId, remoteWal])),
      suspicions: new Map(suspicions.map((suspicion) => [suspicion.nodeId, suspicion])),
    };
    return new ClusterImage({ ...makeImage({ brokers: [...this.brokers.values()] }).parts, takeovers });
  }

  getState(nodeId: number): PeerState {
    return {
      isConnected: true,
      silentMs: this.silentMs.get(nodeId) ?? 0,
      loopDelayMs: 0,
      ...(this.busy.has(nodeId) ? { isBusy: true } : {}),
    };
  }

  #remoteWalOf(nodeId: number): RemoteWal {
    const holder = this.holders.get(nodeId);
    const side = { number: 1, place: holder === undefined ? BUCKET : peer(holder) };
    return { walId: `wal-${nodeId}`, side, listedSlot: 1, stores: [], attempt: undefined, retiredSlot: undefined };
  }
}

/**
 * Keeps the connections between brokers in step with the metadata log, which lists the brokers that may connect. A broker that writes a log
 * entry also sends it to the others. If that message is lost, they find the entry at their next poll of the log.
 */
import type { BrokerMetadata } from "../controller/broker-metadata.ts";
import { findPeerListener, hasLeft, isRunning } from "../metadata/broker-status.ts";
import type { ClusterImage } from "../metadata/image.ts";
import { peerCall } from "../peer/peer-call.ts";
import type { PeerNetwork, PeerPlace } from "../peer/peer-network.ts";
import type { Logger } from "../telemetry/telemetry.ts";

export interface MembershipOptions {
  readonly metadata: Pick<BrokerMetadata, "image" | "newestSlot" | "onChange" | "reach" | "accept">;
  readonly peers: PeerNetwork;
  readonly nodeId: number;
  readonly logger: Logger;
}

/**
 * Tells another broker about a new entry of the metadata log. `slot` is the entry's number. Without `bytes`, the receiver reads the entry
 * from the object store.
 */
export const NUDGE = peerCall<{ readonly slot: number; readonly bytes?: Uint8Array }, void>("nudge");

export function followMembers({ metadata, peers, nodeId, logger }: MembershipOptions): void {
  let ended = listEnded(metadata.image);
  const follow = (): void => {
    const { image } = metadata;
    const endedBefore = ended;
    ended = listEnded(image);
    for (const id of ended) {
      if (id !== nodeId && !endedBefore.has(id))
        logger.info("broker.ended", `broker ${id} has left the cluster; other brokers lead its partitions`, { peer: id });
    }
    // Once this broker has left the cluster, the others disconnect from it, so it clears its list of peers. If it is the controller, it
    // first announces the newest metadata log entry to them.
    const isCutOff = ended.has(nodeId);
    if (!isCutOff) peers.setPeers(listPeers(image, nodeId));
    if (image.controllerNodeId === nodeId) tellNewSlot({ metadata, peers, nodeId });
    if (isCutOff) peers.setPeers([]);
  };
  peers.handle(NUDGE, async (_from, { slot, bytes }) => {
    await (bytes === undefined ? metadata.reach(slot) : metadata.accept({ slot, bytes }));
  });
  peers.onRefreshNeeded(() => metadata.reach(metadata.image.slot + 1));
  metadata.onChange(follow);
  follow();
}

interface SlotNews {
  readonly metadata: Pick<BrokerMetadata, "image" | "newestSlot">;
  readonly peers: Pick<PeerNetwork, "tell">;
  readonly nodeId: number;
}

/**
 * Sends the newest entry (slot) of the metadata log to the other brokers, so that they need not wait for their next poll. If this broker
 * does not have the entry's bytes, it sends only the number, and they read the entry from the object store.
 */
export function tellNewSlot({ metadata, peers, nodeId }: SlotNews): void {
  const { image, newestSlot } = metadata;
  const news = newestSlot ?? { slot: image.slot };
  for (const place of listPeers(image, nodeId)) peers.tell(place.nodeId, NUDGE, news);
}

function listEnded(image: ClusterImage): ReadonlySet<number> {
  return new Set(
    image
      .brokers()
      .filter(hasLeft)
      .map(({ nodeId }) => nodeId),
  );
}

/**
 * Returns whether some broker's WAL may be lost. That is the case if another broker is listed as running but is not connected. It is also
 * the case if a broker has registered with a new WAL while partitions are still assigned to its old one.
 */
export function isWalMissing(image: ClusterImage, peers: Pick<PeerNetwork, "getState">, nodeId: number): boolean {
  if (listPeers(image, nodeId).some((peer) => peers.getState(peer.nodeId)?.isConnected !== true)) return true;
  return [...image.wals()].some((wal) => image.getBroker(wal.nodeId)?.walId !== wal.walId && image.hasPartitionsOf(wal.walId));
}

/** The other running brokers that have a peer listener. */
export function listPeers(image: ClusterImage, nodeId: number): readonly PeerPlace[] {
  const places: PeerPlace[] = [];
  for (const broker of image.brokers()) {
    if (broker.nodeId === nodeId || !isRunning(broker)) continue;
    const listener = findPeerListener(image.getMember(broker.nodeId));
    if (listener !== undefined) places.push({ nodeId: broker.nodeId, ...listener });
  }
  return places;
}

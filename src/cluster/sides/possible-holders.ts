/**
 * Finds, from the cluster metadata, the brokers that could store another broker's WAL replica, and the largest replica that they can store.
 */
import { isRunning } from "../../metadata/broker-status.ts";
import type { BrokerState } from "../../metadata/entities.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import { REGION_NOTES } from "../../metadata/maps/broker-notes.ts";
import { isInUse } from "../../metadata/takeovers/remote-wals.ts";

export interface Location {
  readonly nodeId: number;
  readonly rack: string | undefined;
  /** The id is empty if the machine is unknown. */
  readonly machineId: string;
}

export function locate(image: ClusterImage, { nodeId, rack }: BrokerState): Location {
  return { nodeId, rack, machineId: image.getMember(nodeId)?.machineId ?? "" };
}

/** Returns true if the loss of one machine or one zone cannot take both brokers. */
export function areApart(own: Location, other: Location): boolean {
  const haveRacks = own.rack !== undefined && other.rack !== undefined;
  if (own.nodeId === other.nodeId || (haveRacks && own.rack === other.rack)) return false;
  return own.machineId === "" || other.machineId === "" ? haveRacks : own.machineId !== other.machineId;
}

/**
 * Returns the size in bytes of the largest WAL replica that another running broker could store for the broker at `own`. Only brokers in
 * another zone and on another machine qualify. Each reports the size of the replica regions on its device. Returns undefined if no broker
 * qualifies, or if one of them has not reported that size.
 */
export function findLargestRegion(image: ClusterImage, own: Location): number | undefined {
  const sizes = image
    .brokers()
    .filter((other) => isRunning(other) && isInUse(image.getRemoteWal(other.walId)) && areApart(own, locate(image, other)))
    .map(({ nodeId, brokerEpoch }) => {
      const note = REGION_NOTES.get(image, nodeId);
      return note?.brokerEpoch === brokerEpoch ? note.regionBytes : undefined;
    });
  return sizes.length > 0 && sizes.every((size) => size !== undefined) ? Math.max(...sizes) : undefined;
}

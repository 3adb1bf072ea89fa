/**
 * The status of a broker in the metadata log. It is derived from the registration, and is not stored.
 *
 * | Status       | The registration                                           | Receives partitions |
 * |--------------|------------------------------------------------------------|---------------------|
 * | `starting`   | has listeners, and the log has no request under its epoch  | no                  |
 * | `serving`    | has listeners, and the log has a request under its epoch   | yes                 |
 * | `signed-off` | has no listeners                                           | no                  |
 * | `left`       | was ended by the record `broker-ended`                     | no                  |
 *
 * The log does not notice a crash. A killed broker keeps its status until it registers again or another process recovers its WAL.
 */
import type { BrokerView } from "./cluster-metadata.ts";
import type { MemberInfo } from "./record-parts.ts";

export type BrokerStatus =
  /** The broker has registered and is still opening its WAL. This status ends when the broker next sends a request to the controller. */
  | "starting"
  | "serving"
  /**
   * No process serves clients under this node id, and partitions may still depend on the broker's WAL. Either the broker has stopped, or
   * another process has registered in its name, for example to recover its WAL.
   */
  | "signed-off"
  /** The broker has handed over its partitions, because it was drained or because its WAL was recovered after a failure. */
  | "left";

type Registration = Pick<BrokerView, "listeners" | "isFenced" | "lastSequence">;

export function statusOf({ listeners, isFenced, lastSequence }: Registration): BrokerStatus {
  if (isFenced) return "left";
  if (listeners.length === 0) return "signed-off";
  return lastSequence > 0 ? "serving" : "starting";
}

/** Returns whether the broker is starting or serving. */
export function isRunning(broker: Registration): boolean {
  const status = statusOf(broker);
  return status === "starting" || status === "serving";
}

export function isServing(broker: Registration): boolean {
  return statusOf(broker) === "serving";
}

export function hasLeft(broker: Registration): boolean {
  return statusOf(broker) === "left";
}

/** Lists the brokers that may be assigned partitions, in order of node id. */
export function listServing<Broker extends BrokerView>(image: { brokers(): Iterable<Broker> }): readonly Broker[] {
  return [...image.brokers()].filter(isServing).sort((left, right) => left.nodeId - right.nodeId);
}

/** A broker process registers this empty address and certificate fingerprint if it accepts no connections from other brokers. */
export const NO_PEER_LISTENER = { peerHost: "", peerPort: 0, fingerprint: "" } as const;

export interface PeerListener {
  readonly host: string;
  readonly port: number;
  readonly fingerprint: string;
}

/**
 * Returns the address at which other brokers reach a broker's process. Returns undefined if the process has no listener for brokers, or if
 * its registration is too old to name one.
 */
export function findPeerListener(member: MemberInfo | undefined): PeerListener | undefined {
  if (member === undefined || member.peerPort === NO_PEER_LISTENER.peerPort) return undefined;
  return { host: member.peerHost, port: member.peerPort, fingerprint: member.fingerprint };
}

/**
 * After a cluster is restored from a backup, a placeholder registration holds all partitions until a real broker starts. The WAL id of that
 * placeholder begins with this prefix. No such WAL exists.
 */
export const RESTORE_WAL_ID = "restore-";

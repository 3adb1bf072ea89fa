/** The parameters for recovering the WAL of a failed broker. They come from the parent broker as JSON, or from `weir wal evacuate`. */
import type { RecoveringBroker } from "../metadata/takeovers/takeover-state.ts";

export interface EvacuationOrder {
  readonly nodeId: number;
  /**
   * The decision of a running broker that the broker `nodeId` has failed. If it is absent, the recovery process must find that out itself,
   * from the WAL's lock or by asking for a sign of life.
   */
  readonly verdict?: RecoveringBrokerVerdict;
  /**
   * The local location of the failed broker's WAL device, as `block:PATH` or `file:PATH`. It overrides the location in the broker's
   * registration.
   */
  readonly devicePlace?: string;
  /** True if the device at `devicePlace` may be a snapshot of a volume that is still in use, so that its free lock proves nothing. */
  readonly doubtsDevice?: boolean;
  /**
   * Whether the failed broker's partitions may be left without a leader if no other broker is serving. For a WAL with a remote replica they
   * always may.
   */
  readonly mayLeaveUnassigned?: boolean;
  /**
   * Details for the cluster's event history. They name the broker that orders the failover, and when it last heard from the failed one.
   * `heardAtMs` is by this machine's wall clock, and `heardSlot` is the newest metadata log entry at that time.
   */
  readonly witness?: { readonly nodeId: number; readonly heardAtMs?: number; readonly heardSlot?: number | null };
}

/** A running broker's decision to take over a WAL with a remote replica. */
export interface RecoveringBrokerVerdict {
  readonly recoveringBroker: RecoveringBroker;
  /**
   * The broker epoch that the failed broker had when it was found to have failed. The failover is cancelled if it has registered again
   * since.
   */
  readonly brokerEpoch: number;
  /**
   * The number of the metadata log entry that asked the broker for a sign of life. Nothing happens if the broker has responded since. The
   * field is absent if the broker is known to have ended.
   */
  readonly suspicionSlot?: number;
  /**
   * True if the broker that orders the failover only guesses that the other broker's process has ended. The failover then goes ahead only
   * if the lock on that broker's WAL device is free.
   */
  readonly needsFreeLock?: boolean;
  /** The location of the failed broker's WAL replica, if the recovering broker stores it and has closed it to writes. */
  readonly copy?: SealedReplica;
  /** How long the broker that stores the WAL replica has already waited for the failed broker to return. */
  readonly waitedMs?: number;
}

/**
 * The location of a WAL replica that was closed to writes, on the device of the broker that stores it. That region has the same layout as
 * the original WAL, beginning with its two header blocks.
 */
export interface SealedReplica {
  /** The device that has the replica, such as `block:PATH` or `file:PATH`. */
  readonly devicePlace: string;
  readonly offsetBytes: number;
  /**
   * The sequence number of the replica that was closed to writes. It identifies the replica, because its region of the device may since
   * have been given to a later replica of the same WAL, which is still being written.
   */
  readonly sideNumber: number;
}

/**
 * The parameters for recovering the WAL of a failed broker. They come from the command line of `weir wal evacuate`, or as JSON from the
 * broker that has started the recovery as a child process.
 */
import type { RecoveringBroker } from "../metadata/takeovers/takeover-state.ts";

export interface EvacuationOrder {
  readonly nodeId: number;
  /**
   * Set if a running broker has already decided that the broker `nodeId` has failed. Otherwise the recovery process must establish the
   * failure itself, by checking the WAL's lock or by asking the broker to prove that it is alive.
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
   * Whether the failed broker's partitions may be left without a leader if no other broker is serving. That is always allowed if its WAL
   * has a remote replica.
   */
  readonly mayLeaveUnassigned?: boolean;
  /**
   * Details for the cluster's event history. They name the broker that orders the failover, and when it last heard from the failed one.
   * `heardAtMs` is by this machine's wall clock, and `heardSlot` is the newest metadata log entry at that time.
   */
  readonly witness?: { readonly nodeId: number; readonly heardAtMs?: number; readonly heardSlot?: number | null };
}

/**
 * A running broker's decision that another broker has failed, and that its WAL must be recovered. It applies to WALs with a remote replica.
 */
export interface RecoveringBrokerVerdict {
  readonly recoveringBroker: RecoveringBroker;
  /**
   * The failed broker's epoch at the time when its failure was detected. The failover is cancelled if that broker has registered again
   * since.
   */
  readonly brokerEpoch: number;
  /**
   * The number of the metadata log entry that asked the suspected broker to prove that it is alive. The failover is cancelled if that
   * broker has responded since. The field is absent if its process is known to have ended.
   */
  readonly suspicionSlot?: number;
  /**
   * True if the broker that orders the failover is not sure that the failed broker's process has ended. The failover then goes ahead only
   * if the lock on the failed broker's WAL device is free.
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
   * The sequence number of the WAL replica that was closed to writes. The location alone does not identify the replica. Its region of the
   * device may since have been reused for a newer replica of the same WAL, which is still being written.
   */
  readonly sideNumber: number;
}

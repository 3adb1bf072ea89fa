/** The parameters for recovering the WAL of a failed broker. They come from the parent broker as JSON, or from `weir wal evacuate`. */
import type { RecoveringBroker } from "../metadata/takeovers/takeover-state.ts";

export interface EvacuationOrder {
  readonly nodeId: number;
  /** If this is absent, the evacuator must find out for itself that the broker has failed, by a lock or by its own suspicion. */
  readonly verdict?: RecoveringBrokerVerdict;
  /** `block:PATH` or `file:PATH`: the broker's device is here, wherever its registration says that it was. */
  readonly devicePlace?: string;
  /** That device may be a snapshot of a volume that is still in use, so its free lock proves nothing. */
  readonly doubtsDevice?: boolean;
  /** Whether the partitions may stay without a leader if no broker serves. That always holds for a WAL with a remote replica. */
  readonly mayLeaveUnassigned?: boolean;
  /**
   * For the events: the broker that gives the order, and when by this machine's wall clock it last heard the failed one.
   * `heardSlot` is as in `BrokerRegistration.witness`.
   */
  readonly witness?: { readonly nodeId: number; readonly heardAtMs?: number; readonly heardSlot?: number | null };
}

/** A running broker's decision to take over a WAL with a remote replica. */
export interface RecoveringBrokerVerdict {
  readonly recoveringBroker: RecoveringBroker;
  /** The registration that is ended. Nothing happens if the broker has another one by then. */
  readonly brokerEpoch: number;
  /** Nothing happens if this suspicion has been closed. The field is absent if the broker is known to have ended. */
  readonly suspicionSlot?: number;
  /** The recovering broker only guesses that the broker has ended. Nothing happens unless the lock of its device is free. */
  readonly needsFreeLock?: boolean;
  /** Set if the recovering broker holds the listed replica, and has sealed it. */
  readonly copy?: SealedReplica;
  /** How long the replica's holder has already waited for the failed broker. */
  readonly waitedMs?: number;
}

/** A region of the holder's device. It has the layout of the owner's WAL, from its two header blocks on. */
export interface SealedReplica {
  /** As `MemberInfo.walPlace`. */
  readonly devicePlace: string;
  readonly offsetBytes: number;
  /**
   * The number of the replica that was sealed. The region may since have been given to a later replica of the same WAL, which is still
   * being written.
   */
  readonly sideNumber: number;
}

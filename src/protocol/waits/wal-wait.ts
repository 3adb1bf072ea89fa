/**
 * The reasons why partitions have no leader while their newest records are in the WAL of an unavailable broker. Brokers send the reason to
 * each other (`cluster/takeover/wal-waits.ts`), and to clients with the list of brokers. `wal-wait-texts.ts` has the messages for people.
 * Later releases may add causes, so code must handle unknown ones.
 */
import type { TroubleReport } from "../../base/trouble.ts";

/**
 * The reason why a WAL's partitions have no leader. `by` is the node id of the broker that runs, or would run, the failover. If that is the
 * WAL's own broker, it is recovering the WAL during its start. `leftMs` is the time until the next step of the failover.
 */
export type WalWait =
  /** The WAL's broker does not respond to the broker that reports this, but has not been declared failed yet. */
  | { readonly cause: "silent" }
  /** The WAL's broker has registered, and does not serve yet. */
  | { readonly cause: "starting" }
  /** The WAL's broker is suspected to have failed, but still has time to respond through the metadata log. */
  | { readonly cause: "suspicion"; readonly by: number; readonly leftMs: number }
  /** The failover is scheduled, and `by` is the next broker that will attempt it. */
  | { readonly cause: "due"; readonly by: number; readonly leftMs: number }
  /** The recovery is running. `by` is null if a starting broker or a CLI command runs it. */
  | { readonly cause: "recovering"; readonly by: number | null }
  /**
   * The broker `by` has one of the WAL's two copies, and waits for the other copy (`missing`). `isTorn` is true if the available copy ends
   * with a torn or damaged write.
   */
  | {
      readonly cause: "second-side";
      readonly by: number;
      readonly missing: "device" | "replica";
      readonly isTorn: boolean;
      readonly leftMs: number;
    }
  /**
   * An attempt to recover the WAL has failed. Each other field is null if the process that made the attempt has not reported that value.
   */
  | { readonly cause: "failed"; readonly by: number | null; readonly trouble: TroubleReport | null; readonly leftMs: number | null }
  /** The broker `by` is not allowed to fence the unavailable broker's process, and will not try again. `trouble` says why. */
  | { readonly cause: "refused"; readonly by: number; readonly trouble: TroubleReport }
  /** The broker `by` could run the failover, but cannot reach the cluster's bucket. */
  | { readonly cause: "store-unavailable"; readonly by: number }
  /** The broker `by` could run the failover, but is cordoned because it cannot write to the object store. */
  | { readonly cause: "unwritable"; readonly by: number }
  | { readonly cause: "holder-down"; readonly holder: number }
  /** The WAL has no remote replica, and no broker runs on its machine. */
  | { readonly cause: "device-only" }
  /** The WAL has no remote replica, and its broker's process still holds the lock on it. */
  | { readonly cause: "process-alive" }
  /** The WAL's broker has stopped with all records uploaded, and its partitions are not reassigned yet. */
  | { readonly cause: "unassigned" }
  /** The WAL's broker has started again with another WAL. */
  | { readonly cause: "wal-missing" }
  /**
   * Another broker is responsible for the failover, but has not reported its progress. If `by` is null, it is not known which broker that
   * is.
   */
  | { readonly cause: "unreported"; readonly by: number | null };

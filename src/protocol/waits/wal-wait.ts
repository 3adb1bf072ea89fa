/**
 * Why the partitions of a WAL have no leader. Brokers tell each other (`cluster/takeover/wal-waits.ts`), and clients receive it with the
 * list of brokers. `wal-wait-texts.ts` has the words. A reader must expect causes of later releases.
 */
import type { TroubleReport } from "../../base/trouble.ts";

/**
 * The reason why a WAL's partitions have no leader. `by` is the broker that acts. If it is the WAL's own broker, that broker is starting.
 * `leftMs` is the time until the next step of the failover.
 */
export type WalWait =
  /** The WAL's broker does not respond to the broker that was asked, and nobody has decided yet that it has failed. */
  | { readonly cause: "silent" }
  /** The WAL's broker has registered, and does not serve yet. */
  | { readonly cause: "starting" }
  /** The WAL's broker is suspected to have failed, but still has time to respond through the metadata log. */
  | { readonly cause: "suspicion"; readonly by: number; readonly leftMs: number }
  /** The takeover is scheduled, and `by` is the next broker to attempt it. */
  | { readonly cause: "due"; readonly by: number; readonly leftMs: number }
  /** The recovery is running. `by` is null for a starting broker or a command. */
  | { readonly cause: "recovering"; readonly by: number | null }
  /**
   * The broker `by` has one of the WAL's two replicas, and waits for the other. `isTorn` is true if the one that it has ends with a torn or
   * damaged write.
   */
  | {
      readonly cause: "second-side";
      readonly by: number;
      readonly missing: "device" | "replica";
      readonly isTorn: boolean;
      readonly leftMs: number;
    }
  /** An attempt to recover the WAL has failed. A detail is null if the process that made the attempt has not reported it. */
  | { readonly cause: "failed"; readonly by: number | null; readonly trouble: TroubleReport | null; readonly leftMs: number | null }
  /** `by` may not fence the broker's process, and does not try again. */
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
   * The takeover is up to a broker that has not reported its progress, such as one of an earlier release. If `by` is null, it may be any
   * broker.
   */
  | { readonly cause: "unreported"; readonly by: number | null };

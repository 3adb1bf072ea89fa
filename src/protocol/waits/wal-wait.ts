/**
 * Why the partitions of a WAL have no leader. Brokers tell each other (`cluster/takeover/wal-waits.ts`), and clients receive it with the
 * list of brokers. `wal-wait-texts.ts` has the words. A reader must expect causes of later releases.
 */
import type { TroubleReport } from "../../base/trouble.ts";

/** `by` is the broker that acts. If it is the WAL's own broker, then that one is starting. `leftMs` counts to the next step. */
export type WalWait =
  /** Its broker does not respond to the broker that was asked, and nobody has decided yet that it has failed. */
  | { readonly cause: "silent" }
  /** Its broker has registered, and does not serve yet. */
  | { readonly cause: "starting" }
  /** Its broker still has time to respond through the metadata log. */
  | { readonly cause: "suspicion"; readonly by: number; readonly leftMs: number }
  /** The takeover is scheduled, and `by` is the next broker to attempt it. */
  | { readonly cause: "due"; readonly by: number; readonly leftMs: number }
  /** The recovery is running. `by` is null for a starting broker or a command. */
  | { readonly cause: "recovering"; readonly by: number | null }
  /** `by` has one side of a mirror, and waits for the other. `isTorn`: the one that it has ends with a torn or damaged commit. */
  | {
      readonly cause: "second-side";
      readonly by: number;
      readonly missing: "device" | "replica";
      readonly isTorn: boolean;
      readonly leftMs: number;
    }
  /** An attempt has failed. A detail is null if the process that made the attempt has not reported it. */
  | { readonly cause: "failed"; readonly by: number | null; readonly trouble: TroubleReport | null; readonly leftMs: number | null }
  /** `by` may not fence the broker's process, and does not try again. */
  | { readonly cause: "refused"; readonly by: number; readonly trouble: TroubleReport }
  /** `by` could take it over, but cannot reach the cluster's bucket. */
  | { readonly cause: "store-unavailable"; readonly by: number }
  /** `by` could take it over, but has the mark `unwritable`. */
  | { readonly cause: "unwritable"; readonly by: number }
  | { readonly cause: "holder-down"; readonly holder: number }
  /** The WAL has no remote side, and no broker runs on its machine. */
  | { readonly cause: "device-only" }
  /** The WAL has no remote side, and the process of its broker still has its lock. */
  | { readonly cause: "process-alive" }
  /** Its broker has stopped with all records uploaded. */
  | { readonly cause: "unassigned" }
  /** Its broker has started again with another WAL. */
  | { readonly cause: "wal-missing" }
  /**
   * The takeover is up to a broker that has not reported its progress, such as one of an earlier release. If `by` is null, it may be any
   * broker.
   */
  | { readonly cause: "unreported"; readonly by: number | null };

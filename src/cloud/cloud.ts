/** The interface for a cloud's notices that this machine will be interrupted or terminated, the same for all clouds. */

export type CloudName = "aws" | "gcp" | "azure" | "alibaba";

/**
 * | kind          | the cloud                                         | the broker                                        |
 * |---------------|---------------------------------------------------|---------------------------------------------------|
 * | `spot`        | takes the machine back                            | leaves                                            |
 * | `scale-in`    | removes it from service in its autoscaling group  | leaves                                            |
 * | `maintenance` | reboots, moves or deletes it at an announced time | leaves a minute before                            |
 * | `pause`       | freezes it for some seconds at an announced time  | the same, but only if another broker can receive  |
 * | `rebalance`   | thinks that it may soon take it back              | is avoided                                        |
 */
export const NOTICE_KINDS = ["spot", "scale-in", "maintenance", "pause", "rebalance"] as const;
export type NoticeKind = (typeof NOTICE_KINDS)[number];

export interface Notice {
  readonly kind: NoticeKind;
  /** The text for operators. It also identifies the notice, so it must be the same at each read. */
  readonly reason: string;
  /**
   * The time until the machine is terminated, or until a rebalance recommendation expires. Only the value from the notice's first read is
   * used.
   */
  readonly leftMs: number;
}

/** The error code for a notice path that the metadata service does not have. That path is then polled with a backoff. */
export const NO_NOTICES = "cloud-no-notices";

/** Reads one path of a metadata service. It rejects with a Trouble if there is no valid answer in time. */
export type NoticeSource = () => Promise<readonly Notice[]>;

export interface Cloud {
  readonly name: CloudName;
  readonly sources: readonly NoticeSource[];
  /**
   * Reads this machine's zone, as in the label topology.kubernetes.io/zone. It is undefined if the machine is in no zone. Rejects with a
   * Trouble if there is no valid response in time.
   */
  readonly readZone?: () => Promise<string | undefined>;
  /**
   * Reads the id of this machine's zone, such as use1-az4, or rejects with a Trouble. The method is absent if this cloud has no such ids.
   */
  readonly readZoneId?: () => Promise<string>;
}

/** The interface for a cloud's notices that this machine will be interrupted or terminated, the same for all clouds. */

export type CloudName = "aws" | "gcp" | "azure" | "alibaba";

/**
 * The kinds of interruption notices that a cloud gives for this machine, and how the broker reacts to each:
 *
 * - `spot`: the cloud will reclaim this spot instance. The broker leaves the cluster at once.
 * - `scale-in`: the autoscaling group takes the machine out of service. The broker leaves at once.
 * - `maintenance`: the cloud reboots, moves or deletes the machine at an announced time. The broker leaves a minute before.
 * - `pause`: the cloud freezes the machine for some seconds at an announced time. The broker leaves a minute before, but only if another
 *   broker can take its partitions.
 * - `rebalance`: the cloud may soon reclaim the machine. The broker keeps running, but the cluster avoids it.
 */
export const NOTICE_KINDS = ["spot", "scale-in", "maintenance", "pause", "rebalance"] as const;
export type NoticeKind = (typeof NOTICE_KINDS)[number];

export interface Notice {
  readonly kind: NoticeKind;
  /** The description of the notice for operators. It also identifies the notice, so it must be the same each time the cloud is polled. */
  readonly reason: string;
  /**
   * The time until the machine is terminated, or until a rebalance recommendation expires. Every poll of the cloud returns the notice
   * again, but only the value from the first poll is used.
   */
  readonly leftMs: number;
}

/**
 * The error code that says that the cloud's metadata service has no such URL path for interruption notices. The path is then polled with a
 * backoff.
 */
export const NO_NOTICES = "cloud-no-notices";

/**
 * Reads the current notices from one URL path of the cloud's metadata service. Rejects with a Trouble if no valid response arrives in time.
 */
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

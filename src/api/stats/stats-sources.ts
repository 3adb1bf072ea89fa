/** The broker components that supply the web console's stats, in addition to the services that every request handler gets. */

import type { HandOverNote } from "../../partition/hand-over.ts";
import type { PartitionFaults } from "../../partition/partition-faults.ts";
import type { VitalFields } from "../../protocol/stats-report.ts";
import type { StreamId } from "../../storage/types.ts";
import type { LagHistory } from "./lag-history.ts";
import type { OwnershipLog } from "./ownership-log.ts";
import type { RejectedWrites } from "./rejected-writes.ts";
import type { StatsSampler } from "./stats-sampler.ts";

export interface StatsSources {
  readonly sampler: StatsSampler;
  readonly ownershipLog: OwnershipLog;
  readonly lagHistory: LagHistory;
  readonly faults?: Pick<PartitionFaults, "list" | "close">;
  readonly rejectedWrites?: RejectedWrites;
  getVitals(): Omit<VitalFields, "latencies" | "moves">;
  /** Returns how many bytes of a partition are only in the WAL, and not uploaded to the bucket yet. */
  getTailBytes(id: StreamId): number;
  listHandOvers(): readonly HandOverNote[];
  /** Lists the partition moves that clients have requested, and that have not ended yet. */
  listRequestedMoves(): readonly (StreamId & { readonly toNodeId: number })[];
}

/**
 * Reads a consumer group's lag as a time, and the cause of the lag in each partition, such as an open transaction. Both are unknown if the
 * coordinator does not support the Weir-specific request `GROUP_LAG_CALL`.
 */
import { GROUP_LAG_CALL, type GroupLagFields, type PartitionLagFields } from "../../../protocol/lag/lag-report.ts";
import { describeClusterApi } from "../../../protocol/messages/describe-cluster.ts";
import type { ClientConnection } from "../../client-connection.ts";
import type { KafkaClient } from "../../kafka-client.ts";
import { askBroker } from "../../own-calls.ts";
import { type OpenTransaction, readOpenTransactions } from "../open-transactions.ts";
import { type AssignedPartition, keyOf } from "./group-view.ts";
import { noteMissing, type OnMissing } from "./partition-bounds.ts";

/**
 * An open transaction counts as a cause of lag only once it is this old. A healthy producer nearly always has a younger transaction open.
 */
const HOLDS_FROM_MS = 2_000;

export interface LagCause {
  /** For how long the oldest unread record has waited. */
  readonly lagMs: number | null;
  readonly committedAtMs: number | null;
  /** The offset of the oldest unread record. */
  readonly next: number | null;
  /** For how long the group has had members without getting past the record at `next`, in milliseconds. */
  readonly stuckMs: number;
  /** The number of offsets that were deleted from the partition before the group had committed them. */
  readonly deleted: number;
  /** The open transaction that blocks a read_committed consumer. */
  readonly transaction: OpenTransaction | null;
}

export interface LagCauses extends Pick<GroupLagFields, "lagMs" | "committedAtMs"> {
  /** The cause of the lag in each partition, in the order of the `rows` that were passed to `explainLag`. */
  readonly partitions: readonly LagCause[];
}

export async function readGroupLags(
  coordinator: ClientConnection,
  groups: readonly string[],
  hasPartitions = false,
): Promise<ReadonlyMap<string, GroupLagFields>> {
  if (!coordinator.serves(describeClusterApi)) return new Map();
  const answer = await askBroker(coordinator, GROUP_LAG_CALL, { groups, hasPartitions });
  return new Map(answer?.groups.map((each) => [each.group, each]));
}

/**
 * A group's position and lag in one partition. `offset` and `lag` are null if the partition is assigned but has no committed offset yet.
 */
export interface LagRow extends AssignedPartition {
  /** The committed offset, or the start offset of a share group. */
  readonly offset: bigint | string | null;
  readonly lag: bigint | null;
}

/**
 * Makes the coordinator's lag measurement of a partition consistent with `row`, the committed offset and lag that were read earlier. The
 * two can disagree, because the group may have committed offsets in between, or records may have arrived.
 */
export function fitToRow(measured: PartitionLagFields, row: LagRow): PartitionLagFields {
  if (row.lag === 0n) return { ...measured, lagMs: 0, next: null, stuckMs: 0 };
  if (row.offset === null || measured.offset <= Number(row.offset)) return measured;
  // The group has committed since `row` was read, so the coordinator measured a later record. The record at the row's offset has waited at
  // least as long as that one.
  return { ...measured, lagMs: measured.lagMs === null ? null : Math.max(1, measured.lagMs), next: Number(row.offset), stuckMs: 0 };
}

export async function explainLag(client: KafkaClient, groupId: string, rows: readonly LagRow[], onMissing: OnMissing): Promise<LagCauses> {
  const lagging = [...new Set(rows.filter(({ lag }) => lag !== 0n).map(({ topic }) => topic))];
  const [lags, open] = await Promise.all([
    client
      .coordinator(groupId)
      .then((coordinator) => readGroupLags(coordinator, [groupId], true))
      .catch((error: unknown) => noteMissing(error, onMissing)),
    readOpenTransactions(client, lagging, onMissing),
  ]);
  const group = lags?.get(groupId);
  const measured = new Map(group?.partitions.map((each) => [keyOf(each), each]));
  const openIn = Map.groupBy(open, keyOf);
  const partitions = rows.map((row): LagCause => {
    const found = measured.get(keyOf(row));
    const {
      offset = null,
      lagMs = null,
      committedAtMs = null,
      next = null,
      stuckMs = 0,
      deleted = 0,
    } = (found && fitToRow(found, row)) ?? {};
    const [first] = openIn.get(keyOf(row)) ?? [];
    // Returns whether the group is waiting at the transaction's first offset. A group that has committed beyond that offset uses
    // read_uncommitted, and so is not blocked.
    const isReached = (firstOffset: number): boolean =>
      offset === null ? row.lag === null : offset <= firstOffset && next !== null && next >= firstOffset;
    const transaction = first !== undefined && first.ageMs >= HOLDS_FROM_MS && isReached(first.firstOffset) ? first : null;
    return { lagMs, committedAtMs, next, stuckMs, deleted, transaction };
  });
  return { lagMs: group?.lagMs ?? null, committedAtMs: group?.committedAtMs ?? null, partitions };
}

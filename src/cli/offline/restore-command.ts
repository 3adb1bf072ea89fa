/** `weir restore`: restores a cluster from its bucket after its machines were lost. Without --accept-data-loss it only shows the loss. */
import { type ClusterLoss, restoreCluster } from "../../recovery/restoration.ts";
import { lossNotAccepted, renderJson, renderTable } from "../output.ts";
import { writeLine } from "../terminal.ts";
import {
  describeRecoverable,
  describeTransactions,
  RETENTION_PAUSED,
  type RecoveryOptions,
  withRecoveryWorld,
} from "./recovery-session.ts";
import { AFTER_LOST_WAL } from "./skipped-input.ts";

const NOT_PAUSED = "Nothing was changed. With --accept-data-loss, the restore keeps records and offsets that have expired meanwhile.";

/** Runs `weir restore` without a backup, and returns the exit code. Rejects with a Trouble. */
export async function runRestore({ isLossAccepted, isForced, output, ...options }: RecoveryOptions): Promise<number> {
  let hasLoss = false;
  const accept = (loss: ClusterLoss): boolean => {
    hasLoss = loss.wals.length > 0;
    writeLine(1, output === "json" ? renderJson(loss).trimEnd() : describe(loss));
    return isLossAccepted;
  };
  await withRecoveryWorld(options, (config, world) => restoreCluster(config, world, accept, { isForced }));
  if (hasLoss && !isLossAccepted) throw lossNotAccepted("the write-ahead logs are lost for good");
  if (output !== "json") writeLine(1, isLossAccepted ? RETENTION_PAUSED : NOT_PAUSED);
  if (output !== "json") writeLine(1, "everything else is in the object store: continue with `weir start`");
  return 0;
}

function describe(loss: ClusterLoss): string {
  return [...loss.recoverable.map(describeRecoverable), describeLost(loss)].join("\n");
}

function describeLost({ clusterId, wals, recoverable, transactions }: ClusterLoss): string {
  if (wals.length === 0)
    return `cluster ${clusterId}: nothing is lost${recoverable.length === 0 ? ", all brokers were stopped cleanly" : ""}`;
  const rows = wals.flatMap(({ walId, nodeId, partitions }) =>
    partitions.map(({ topic, partition, committedEndOffset }) => [topic, partition, committedEndOffset, nodeId, walId] as const),
  );
  rows.sort(([leftTopic, left], [rightTopic, right]) => leftTopic.localeCompare(rightTopic) || left - right);
  const title = `cluster ${clusterId}: records that were not uploaded are lost with ${wals.length === 1 ? "a write-ahead log" : `${wals.length} write-ahead logs`}`;
  return `${title}\n${renderTable(["topic", "partition", "lost from", "broker", "wal"], rows)}${describeTransactions(transactions)}${AFTER_LOST_WAL}`;
}

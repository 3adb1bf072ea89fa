/** `weir wal abandon ID`: shows which records are lost with a WAL. With --accept-data-loss it brings the WAL's partitions back online. */
import { abandonWal, type Loss } from "../../recovery/abandonment.ts";
import { lossNotAccepted, renderJson, renderTable } from "../output.ts";
import { writeLine } from "../terminal.ts";
import { describeRecoverable, describeTransactions, type RecoveryOptions, withRecoveryWorld } from "./recovery-session.ts";
import { AFTER_LOST_WAL } from "./skipped-input.ts";

/** Runs `weir wal abandon`, and returns the exit code. Rejects with a Trouble. */
export async function runAbandon(walId: string, { isLossAccepted, isForced, output, ...options }: RecoveryOptions): Promise<number> {
  let lostCount = 0;
  const accept = (loss: Loss): boolean => {
    lostCount = loss.partitions.length;
    writeLine(1, output === "json" ? renderJson(loss).trimEnd() : describe(walId, loss));
    return isLossAccepted;
  };
  await withRecoveryWorld(options, (config, world) => abandonWal(config, world, { walId, accept, isForced }));
  if (isLossAccepted || lostCount === 0) return 0;
  throw lossNotAccepted("the WAL is lost for good");
}

function describe(walId: string, { nodeId, partitions, transactions, recoverable }: Loss): string {
  if (recoverable !== undefined) return describeRecoverable(recoverable);
  if (partitions.length === 0) return `no partition depends on WAL ${walId} of broker ${nodeId}: nothing is lost with it`;
  const commits = transactions.filter(({ outcome }) => outcome === "commit");
  const countMarkers = (topic: string, partition: number): number =>
    commits.filter((commit) => commit.topic === topic && commit.partition === partition).length;
  const rows = partitions.map(({ topic, partition, committedEndOffset, skippedOffsets }) => [
    topic,
    partition,
    committedEndOffset,
    committedEndOffset + skippedOffsets + countMarkers(topic, partition),
  ]);
  const table = renderTable(["topic", "partition", "lost from", "continues at"], rows);
  return `WAL ${walId} of broker ${nodeId}: records that were not uploaded are lost\n${table}${describeTransactions(transactions)}${AFTER_LOST_WAL}`;
}

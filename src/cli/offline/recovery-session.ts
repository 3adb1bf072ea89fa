/** Shared by `weir restore` and `weir wal abandon`: their options, their dependencies, and parts of their output. */

import { SystemClock } from "../../base/system/system-clock.ts";
import { makeSystemWorld } from "../../broker/system-world.ts";
import type { World } from "../../broker/world.ts";
import type { Config } from "../../config/config.ts";
import type { TransactionAtGap } from "../../recovery/open-transactions.ts";
import type { RecoverableWal } from "../../recovery/remote-remains.ts";
import { StructuredLogger } from "../../telemetry/logger.ts";
import { type OutputForm, renderTable } from "../output.ts";
import { showWait } from "../progress.ts";
import { readConfig, type StartOptions } from "../read-config.ts";
import { endWithBug, writeLine } from "../terminal.ts";

export interface RecoveryOptions extends StartOptions {
  readonly isLossAccepted: boolean;
  readonly isForced: boolean;
  readonly output: OutputForm;
}

export async function withRecoveryWorld(options: StartOptions, body: (config: Config, world: World) => Promise<void>): Promise<void> {
  const { config } = readConfig(options);
  // `holdsProcess` makes pending timers keep the process alive. Otherwise it could exit while the command sleeps.
  const clock = new SystemClock({ holdsProcess: true });
  const logger = new StructuredLogger({
    clock: new SystemClock(),
    level: "warn",
    format: "text",
    write: (line, level) => writeLine(2, line, level),
  });
  const world = makeSystemWorld(config, logger, (error) => {
    logger.flush();
    return endWithBug(error);
  });
  try {
    using _ = showWait(clock, "working on the cluster's bucket");
    await body(config, { ...world, clock });
  } finally {
    logger.flush();
  }
}

export function describeRecoverable({ walId, nodeId, side }: RecoverableWal): string {
  return `WAL ${walId} of broker ${nodeId} is not lost: a running broker, or \`weir wal evacuate --node ${nodeId}\`, recovers it from ${side}`;
}

/** Formats a table of the transactions that were still open at the first offset that is lost with a WAL. Returns "" if there are none. */
export function describeTransactions(transactions: readonly TransactionAtGap[]): string {
  if (transactions.length === 0) return "";
  const rows = transactions.map(({ transactionalId, producerId, producerEpoch, topic, partition, firstOffset, outcome }) => [
    // The transactional id is escaped, because clients choose it and it may contain control characters.
    transactionalId === null ? null : JSON.stringify(transactionalId).slice(1, -1),
    producerId,
    producerEpoch,
    topic,
    partition,
    firstOffset,
    outcome,
  ]);
  const table = renderTable(["transactional id", "producer id", "epoch", "topic", "partition", "first offset", "outcome"], rows);
  const title = "these transactions are open where the loss begins; each is aborted unless its coordinator proves a commit";
  return `\n${title}\n${table}`;
}

export const RETENTION_PAUSED =
  "Retention is paused for the restored topics and their committed offsets, until you run `weir restore --apply-retention`.";

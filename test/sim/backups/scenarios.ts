/** Three brokers with tiny pages, and a backup that is made, pruned and restored meanwhile. */
import { onNodes, plan, TABLES, withPages } from "../pages/scenarios.ts";
import { pickTransactionSizes } from "../scenario-sizes.ts";
import type { Scenario } from "../scenarios.ts";

export interface BackupsPlan {
  /** That of the brokers. */
  readonly uploadIntervalMs: number;
  /** Between two commands of one operator, and between two restores, on average. */
  readonly everyMs: number;
  /** One broker after the other cannot upload, for so long at most. */
  readonly stallMs?: number;
  /** Of a round of `soak.ts backups`, so many seeds run this. */
  readonly soakShare: number;
}

interface Kind extends Pick<BackupsPlan, "everyMs" | "stallMs" | "soakShare"> {
  readonly archivists: number;
  /** As in `PagesPlan`. */
  readonly slowness: number;
  readonly nodes?: Partial<Scenario["nodes"]>;
}

function withBackups(name: string, { archivists, slowness, nodes = {}, ...rest }: Kind, changes: Partial<Scenario>): Scenario {
  const uploadIntervalMs = 2_000 * slowness;
  return onNodes(name, plan(0, 5 * slowness, { archivists, slowness }), nodes, {
    name,
    backups: { uploadIntervalMs, ...rest },
    transactionWorkers: 2,
    leisure: 10,
    // An object that is damaged on its way twice counts as damaged in the bucket.
    rates: { storeBitFlip: 0.0005, walBitFlip: 0.001, walError: 0.001 },
    pickSizes: withPages(pickTransactionSizes, { uploadIntervalMs }, slowness),
    ...changes,
  });
}

export const BACKUP_SCENARIOS: readonly Scenario[] = [
  withBackups("backups", { archivists: 1, slowness: 1, everyMs: 10_000, soakShare: 1 }, { pauseMs: 400 }),
  withBackups(
    "backups-long",
    { archivists: 1, slowness: 4, everyMs: 60_000, soakShare: 2, nodes: { commandEveryMs: 40_000 } },
    { pauseMs: 2_000, everyMs: 80_000 },
  ),
  withBackups("backups-compaction", { archivists: 0, slowness: 1, everyMs: 15_000, soakShare: 1 }, { ...TABLES, transactionWorkers: 1 }),
  withBackups("backups-stalls", { archivists: 0, slowness: 1, everyMs: 8_000, stallMs: 30_000, soakShare: 1 }, { pauseMs: 150 }),
];

/**
 * `weir object repair`: recovers from missing or damaged pages, the objects that list old segment objects. It puts the listed objects
 * back into the cluster metadata. Brokers may keep running.
 */
import { describeReference } from "../../audit/references.ts";
import { type PlannedRepair, planRepairs } from "../../audit/repair-plan.ts";
import { getAskedId } from "../../broker/start/asked-id-check.ts";
import { repairPages } from "../../recovery/page-repair.ts";
import { lossNotAccepted, type OutputForm, renderJson } from "../output.ts";
import { LOG_EVERY_MS, makeProgress } from "../progress.ts";
import type { StartOptions } from "../read-config.ts";
import { printAll } from "../remote/broker-session.ts";
import { withBucket } from "./bucket-session.ts";
import { withRecoveryWorld } from "./recovery-session.ts";

export interface RepairOptions extends StartOptions {
  /**
   * Whether `--accept-data-loss` was given. The repair then proceeds even if some segment objects were not found, and their records are
   * lost.
   */
  readonly isLossAccepted: boolean;
  readonly isDryRun: boolean;
  readonly output: OutputForm;
}

/**
 * Runs `weir object repair`. Rejects with a `Trouble` error, for example if records would be lost and `--accept-data-loss` was not given.
 */
export async function runRepair({ isLossAccepted, isDryRun, output, ...options }: RepairOptions): Promise<void> {
  const repairs = await withBucket(options, ({ cluster, world }) =>
    planRepairs(cluster, world.crc32c, makeProgress(world.clock, LOG_EVERY_MS)),
  );
  const isRefused = !isLossAccepted && repairs.some(({ lost }) => lost.length > 0);
  const isApplied = repairs.length > 0 && !isDryRun && !isRefused;
  if (isApplied) await withRecoveryWorld(options, (config, world) => repairPages(world, repairs, getAskedId(config)));
  const pages = repairs.map(({ objectKey: key, listedCount, foundCount, lost }) => ({ key, listedCount, foundCount, lost }));
  await printAll(output === "json" ? renderJson({ pages, isApplied }) : render(repairs, isApplied));
  if (!isRefused || isDryRun) return;
  throw lossNotAccepted("the objects that were not found cannot be restored");
}

function render(repairs: readonly PlannedRepair[], isApplied: boolean): string {
  if (repairs.length === 0) return "All pages can be read.\n";
  const lines = repairs.map(({ objectKey, stream, listedCount, foundCount, lost }) => {
    if (stream === undefined)
      return `${objectKey}: nothing uses its ${listedCount} objects; after the repair \`weir audit\` lists them as orphans`;
    const rest = lost.length === 0 ? "" : `; not found: ${lost.map(describeReference).join(", ")}`;
    return `${objectKey}: ${foundCount} of ${listedCount} objects found${rest}`;
  });
  return `${[...lines, ...(isApplied ? [`Pages repaired: ${repairs.length}.`] : [])].join("\n")}\n`;
}

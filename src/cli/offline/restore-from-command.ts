/**
 * `weir restore --from`: creates a cluster from a backup (`backup/restore/`). Without --accept-data-loss it changes nothing, and only shows
 * what would be lost.
 */

import { Backup } from "../../backup/backup.ts";
import { type RestorePlan, restorePoint } from "../../backup/restore/restore-point.ts";
import { showElapsed } from "../../base/text/elapsed.ts";
import { renderBytes } from "../../base/text/render-bytes.ts";
import { renderTime } from "../../base/text/render-time.ts";
import { codeOf } from "../../base/trouble.ts";
import { TABLE_SETTING } from "../../config/tables/topic-table.ts";
import { MemoryStore } from "../../objectstore/memory-store.ts";
import { counted, lossNotAccepted, renderJson, renderLines } from "../output.ts";
import { readConfig } from "../read-config.ts";
import { printAll } from "../remote/broker-session.ts";
import { writeLine } from "../terminal.ts";
import { type BackupPlace, choosePoint, describePartial, refuseOverlap, toJson, warnOfReplacedKey, withBackup } from "./backup-session.ts";
import { refuseMemory } from "./bucket-session.ts";
import { readChosenTime } from "./point-choice.ts";
import { RETENTION_PAUSED, type RecoveryOptions } from "./recovery-session.ts";
import { describeSkippedInput } from "./skipped-input.ts";

const FORCED =
  "consumers skip those offsets; if the end of a transaction was among them, read_committed may show aborted records or hide committed ones";

/** Runs `weir restore --from` for a whole cluster, and returns the exit code. Rejects with a Trouble. */
export function runRestoreFrom(where: BackupPlace, at: string | undefined, options: RecoveryOptions): Promise<number> {
  const { isLossAccepted, isForced, output } = options;
  const { objectStore, nodeId } = readConfig(options).config;
  refuseMemory(objectStore);
  if (objectStore.unfitForCluster !== undefined) throw objectStore.unfitForCluster;
  return withBackup(where, async ({ world, place, openBackup, open }) => {
    refuseOverlap(place, objectStore);
    warnOfReplacedKey(objectStore);
    const nowMs = world.clock.wallMs();
    const choice = choosePoint(at, nowMs);
    const backup = await Backup.open(await openBackup(true), world);
    const atMs = await readChosenTime(choice, backup);
    let json = {};
    const accept = (plan: RestorePlan): boolean => {
      json = {
        sourceClusterId: backup.clusterId,
        ...toJson(plan.point),
        links: plan.links,
        tables: plan.tables,
        tableSettings: plan.tableSettings,
      };
      if (output === "table") writeLine(1, describePlan(backup.clusterId, plan, nowMs));
      return isLossAccepted;
    };
    // Without --accept-data-loss the target is opened read-only, so that no folder is created. A missing folder then counts as empty.
    const target = await open(objectStore, { isReadOnly: !isLossAccepted }).catch((error: unknown) => {
      if (isLossAccepted || codeOf(error) !== "store-no-bucket") throw error;
      return new MemoryStore(world.clock);
    });
    const restored = await restorePoint({ backup, atMs, target, nodeId, isForced, accept }, world);
    if (output === "json") await printAll(renderJson({ ...json, clusterId: null, faults: [], ...restored }));
    if (restored === undefined) throw lossNotAccepted(`this is the right point for object.store ${objectStore.name}`);
    const last = `restored as cluster ${restored.clusterId} in ${target.description}: continue with \`weir start\` and an empty WAL, and restart all clients`;
    if (output === "table")
      await printAll(
        renderLines([...restored.faults.map((fault) => `not restored: ${fault}`), ...(restored.faults.length === 0 ? [] : [FORCED]), last]),
      );
    return 0;
  });
}

function describeTables(topics: readonly string[], settings: RestorePlan["tableSettings"]): readonly string[] {
  const commands = topics.map((topic) => {
    const { [TABLE_SETTING]: mode, ...kept } = settings[topic]!;
    const others = Object.entries(kept).map(([name, value]) => `${name}=${JSON.stringify(value)}`);
    return `    weir config set topic ${topic} ${TABLE_SETTING}=${mode}${others.length === 0 ? "" : `  # it keeps ${others.join(" ")}`}`;
  });
  return [
    `- The tables of these topics are turned off, and their files are not restored: ${topics.join(", ")}`,
    "  Retention does not wait for a table that is off. To rebuild the tables from the topics, run:",
    ...commands,
  ];
}

function describePlan(clusterId: string, { point, links, tables, tableSettings }: RestorePlan, nowMs: number): string {
  const ageMs = nowMs - point.timeMs;
  const lines = [
    `point ${point.number} of cluster ${clusterId}, as of ${renderTime(point.timeMs, "ms")} (${showElapsed(ageMs)} ago): ${counted(point.topics, "topic")}, ${renderBytes(point.bytes)}`,
    "- Records, offsets and schemas that were not uploaded by then are lost. Each partition continues after a gap in its offsets.",
    "- Users, ACLs and records that were deleted later come back, and so do former passwords.",
    "- Kafka Streams keeps the state of later records on its disks. Delete the state.dir of each instance before you restart it.",
    "- The console's history, the cluster's events and rescued records are not restored.",
    "- The cluster gets a new id. Partitions are placed anew: replica assignments, pins and drained brokers are forgotten.",
    ...(links.length === 0 ? [] : [`- These links are failed over and deleted: ${links.join(", ")}`]),
    ...(tables.length === 0 ? [] : describeTables(tables, tableSettings)),
    `- ${RETENTION_PAUSED}`,
  ];
  return (renderLines(lines) + describePartial(point.partialTransactions) + describeSkippedInput(point)).trimEnd();
}

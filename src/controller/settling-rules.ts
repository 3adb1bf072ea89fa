/**
 * The controller's rules for *settled counts* (`metadata/maps/settled-counts.ts`). A broker numbers its object keys. A count of 7 means
 * that its keys below 7 are all committed or marked for deletion.
 */

import { hasLeft } from "../metadata/broker-status.ts";
import { isEmptyWalNoted } from "../metadata/maps/broker-notes.ts";
import { ENDED_EPOCHS, readEndedEpochs } from "../metadata/maps/ended-epochs.ts";
import {
  ALL_SETTLED,
  getSettledCount,
  listUnsweptWriters,
  SETTLED_COUNTS,
  settledCountRecord,
  type Writer,
} from "../metadata/maps/settled-counts.ts";
import type { ChangeOutcome, SweptEpoch } from "./changes.ts";
import type { RecordEditor } from "./removal-rules.ts";

/**
 * Creates a counter for each process that uploads objects, once, when the cluster's format is raised to one that has such counters. All of
 * the process's keys numbered below its counter (the settled count) are committed or marked for deletion. A process that only recovers a
 * WAL gets a counter too, because it uploads objects.
 */
export function beginCounts(editor: RecordEditor): void {
  const { draft } = editor;
  for (const epoch of readEndedEpochs(draft)) if (epoch !== undefined) editor.add(SETTLED_COUNTS.record(epoch, new Map()));
  for (const broker of [...draft.brokers()]) {
    if (!hasLeft(broker) && !isEmptyWalNoted(draft, broker)) editor.add(settledCountRecord(draft, broker, 0));
  }
}

export function raiseCount(editor: RecordEditor, writer: Writer, count: number): ChangeOutcome {
  const before = getSettledCount(editor.draft, writer);
  if (before !== undefined && count > before) editor.add(settledCountRecord(editor.draft, writer, count));
  return { kind: "done" };
}

/**
 * Removes past broker epochs from the metadata, after the last deletion of their uncommitted objects. If a process of such an epoch stopped
 * only after that deletion began, the process stays in the metadata, so that its uncommitted objects are deleted later.
 */
export function forgetEpochs(editor: RecordEditor, swept: readonly SweptEpoch[]): ChangeOutcome {
  for (const { epoch, walParts } of swept) {
    ENDED_EPOCHS.remove(editor, epoch);
    if (epoch === undefined) continue;
    const counts = new Map(SETTLED_COUNTS.get(editor.draft, epoch));
    for (const walPart of listUnsweptWriters(editor.draft, epoch)) if (walParts.includes(walPart)) counts.set(walPart, ALL_SETTLED);
    if (counts.values().every((count) => count === ALL_SETTLED)) SETTLED_COUNTS.remove(editor, epoch);
    else editor.add(SETTLED_COUNTS.record(epoch, counts));
  }
  return { kind: "done" };
}

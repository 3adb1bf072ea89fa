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
 * Starts the settled count of every writer, once, when the cluster reaches the format that has metadata pages. A process that recovers a
 * WAL gets a count too, because it uploads objects although it has no listeners.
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
 * Forgets past broker epochs after the last deletion of their uncommitted objects. A writer that stopped only after that sweep began keeps
 * its settled count, so that it is swept later.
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

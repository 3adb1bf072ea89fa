/**
 * The controller's rules for the brokers' upload counters, called *settled counts* (`metadata/maps/settled-counts.ts`). A broker numbers
 * the objects that it uploads. A counter of 7 means that each of its objects below 7 is either recorded in the metadata log or marked for
 * deletion.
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
 * Gives every broker a settled count of 0. This runs once, in the migration of a cluster below format 11, which has no such counts. A
 * process that only recovers a failed broker's WAL gets a count too, because it also uploads objects.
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
 * Removes the broker epochs in `swept` from the list of epochs that still need a cleanup. After an epoch has ended, the garbage collector
 * deletes the objects that were uploaded in it but never recorded in the metadata. This function runs after that cleanup.
 *
 * Several brokers can share an epoch, and one of them may still have been running when the cleanup began. That broker's upload counter
 * stays in the metadata, so that a later cleanup covers its objects.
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

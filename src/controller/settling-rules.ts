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
 * Each process numbers the objects that it uploads. Its settled count is a number below which all its objects are either recorded in the
 * metadata or marked for deletion. This function gives every broker a settled count of 0. It runs once, when the cluster is upgraded to a
 * storage format that has these counts. A process that only recovers a failed broker's WAL gets one too, because it also uploads objects.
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
 * When a broker epoch has ended, garbage collection deletes the objects that were uploaded in it but never recorded in the metadata. This
 * function is called after that cleanup, and removes the epochs in `swept` from the list of those that still need it. Several brokers can
 * share an epoch. If one of them was still running when the cleanup began, its upload counter stays in the metadata, so that a later
 * cleanup covers its objects.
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

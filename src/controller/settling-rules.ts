/** Rules for the count below which a broker's object keys are all committed or given up (`metadata/maps/settled-counts.ts`). Pure. */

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

/** Once, when the cluster reaches the format that has pages. An evacuator writes too, although it has no listeners. */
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

/** After the last sweep. A writer that has ended since that sweep began keeps its count, and is swept later. */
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

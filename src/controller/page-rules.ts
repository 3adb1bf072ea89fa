/**
 * Decides whether the metadata of old objects may move from memory to a *page* in the bucket, or back (`metadata/pages/README.md`).
 * A page always moves as a whole. The code is deterministic and does no I/O.
 */
import type { BrokerState } from "../metadata/entities.ts";
import { isBelowSettled } from "../metadata/maps/settled-counts.ts";
import { describePage, hashMembers, toReplacedMember } from "../metadata/pages/page-members.ts";
import { findPageUsers, findUnsettled, judgeRun } from "../metadata/pages/page-users.ts";
import type { MetadataRecord } from "../metadata/records.ts";
import { type Change, type ChangeOutcome, type PageRepair, refused } from "./changes.ts";
import type { DraftEditor } from "./registration.ts";

type PageOut = Extract<Change, { kind: "page-out" }>;
type PageReplaced = Extract<Change, { kind: "page-replaced" }>;

const CHANGED = "the image no longer has the entries that it lists";

/**
 * Returns a rejection if an object key was used before, and undefined if it is new. A key counts as used in two cases:
 * - The in-memory metadata has it.
 * - Its broker has reported that all objects up to a higher sequence number are recorded or marked for deletion. Such an object may still
 *   be live, with its metadata moved from memory to the bucket. Treating its key as new could get it deleted.
 */
export function refuseUsedKey({ draft }: DraftEditor, objectKey: string): ChangeOutcome | undefined {
  if (draft.getObject(objectKey) !== undefined) return refused("object-known", `${objectKey} is in the log`);
  return isBelowSettled(draft, objectKey) ? refused("object-settled", `${objectKey} is below the settled count of its writer`) : undefined;
}

export function pageOut(editor: DraftEditor, change: PageOut | PageReplaced, { nodeId, walId }: BrokerState): ChangeOutcome {
  const { objectKey } = change;
  const used = refuseUsedKey(editor, objectKey);
  if (used !== undefined) return used;
  const written = { objectKey, sizeBytes: change.sizeBytes, nodeId, walId };
  const verdict = change.kind === "page-out" ? judgeRanges(editor, change, written) : judgeReplaced(editor, change, written);
  if (typeof verdict === "string") {
    editor.add({ type: "object-written-off", objectKey, nodeId, walId });
    return refused("page-refused", `page ${objectKey} is written off: ${verdict}`);
  }
  editor.add(verdict);
  return { kind: "done" };
}

type Written = Pick<Extract<MetadataRecord, { type: "ranges-paged" }>, "objectKey" | "sizeBytes" | "nodeId" | "walId">;

/**
 * Checks a request to move the list of a partition's data objects from memory to one object in the bucket (a metadata page). Returns the
 * metadata record that does so, or the reason why the request is rejected.
 */
function judgeRanges({ draft }: DraftEditor, { stream, baseOffset, endOffset, hash }: PageOut, written: Written): MetadataRecord | string {
  const run = draft.getTopicOrHidden(stream.topicId)?.partitions[stream.partition]?.ranges.findExactly(baseOffset, endOffset);
  if (run === undefined) return CHANGED;
  const note = describePage(run);
  if (note.hash !== hash) return CHANGED;
  const verdict = judgeRun(draft, stream, run);
  if ("refusal" in verdict) return verdict.refusal;
  const topicIds = verdict.users.map(({ topicId }) => topicId);
  return { type: "ranges-paged", ...written, note, topicIds, partition: stream.partition, baseOffset, endOffset };
}

function judgeReplaced({ draft }: DraftEditor, { memberKeys, hash }: PageReplaced, written: Written): MetadataRecord | string {
  const states = [...new Set(memberKeys)].flatMap((key) => draft.getObject(key) ?? []);
  if (states.length === 0 || states.length !== memberKeys.length || states.some(({ references }) => references > 0)) return CHANGED;
  const note = describePage(states.map(toReplacedMember));
  if (note.hash !== hash) return CHANGED;
  return findUnsettled(draft, states) ?? { type: "replaced-paged", ...written, note, memberKeys };
}

export function pageIn(editor: DraftEditor, { objectKey, stream, members }: Extract<Change, { kind: "page-in" }>): ChangeOutcome {
  const { draft } = editor;
  const state = draft.getObject(objectKey);
  if (state?.object.page === undefined) return refused("page-unknown", `${objectKey} is no page of the image`);
  if (state.object.page.hash !== hashMembers(members)) return refused("page-refused", `${objectKey} has another list`);
  const users = stream === undefined ? [] : findPageUsers(draft, stream, state, members[0]!.baseOffset);
  if (users.length !== state.references) return refused("page-refused", `${objectKey} has other references`);
  editor.add({ type: "paged-in", objectKey, topicIds: users.map(({ topicId }) => topicId), partition: stream?.partition ?? 0, members });
  return { kind: "done" };
}

/**
 * Repairs a lost metadata page. A page is an object in the bucket that lists a partition's data objects or further pages. The rebuilt list
 * (`members`) replaces the page, and cannot be checked against its hash.
 * The page's ancestors (`path`) are loaded into memory first. A failure to load them is ignored, because an earlier repair in the same
 * request may have loaded them already.
 */
export function repairPage(editor: DraftEditor, { objectKey, stream, baseOffset, path, members }: PageRepair): ChangeOutcome {
  const { draft } = editor;
  for (const step of path) pageIn(editor, { kind: "page-in", stream, ...step });
  const state = draft.getObject(objectKey);
  if (state?.object.page === undefined) return refused("page-unknown", `${objectKey} is no page of the image`);
  const known = members.find(({ object }) => draft.getObject(object.key) !== undefined);
  if (known !== undefined) return refused("object-known", `${known.object.key} is in the log`);
  const users = stream === undefined ? [] : findPageUsers(draft, stream, state, baseOffset);
  if (users.length !== state.references) return refused("page-refused", `${objectKey} has other references`);
  const topicIds = users.map(({ topicId }) => topicId);
  editor.add({ type: "page-repaired", objectKey, topicIds, partition: stream?.partition ?? 0, baseOffset, members });
  return { kind: "done" };
}

/**
 * The peer call by which the link controller has group coordinators copy the offsets of a link's consumer groups, or move the groups here.
 */
import type { GroupPresence } from "../../group/group-gate.ts";
import { peerCall } from "../../peer/peer-call.ts";
import type { LinkProblem } from "../../protocol/links/link-reports.ts";
import type { SourceOffset } from "./source-groups.ts";

export interface CopiedOffset extends SourceOffset {
  /**
   * Whether this committed offset from the source may replace a higher one in this cluster. It may if the link controller saw the offset go
   * down at the source, as after a reset, or does not know its previous value.
   */
  readonly mayLower?: true;
}

/**
 * A request ("order") from the link controller to the coordinator of one consumer group.
 *
 * The operation "inspect" does the following:
 * - It records in the metadata that the link copies the group's offsets in `topics`.
 * - It moves the group to this cluster for those of its topics that were promoted or failed over.
 * - It commits `offsets`. These are the group's final offsets at the source, in topics that were promoted before the link knew that the
 *   group reads them.
 *
 * A broker of release 0.1.3 does none of that, and only responds with the group's `presence`.
 */
export type GroupOrder = { readonly groupId: string } & (
  | { readonly op: "inspect"; readonly topics?: readonly string[]; readonly isShare?: boolean; readonly offsets?: readonly SourceOffset[] }
  /**
   * Commits offsets that were read from the source cluster. `revision` is the revision that the group's link state in the metadata had
   * before that read. It reveals offsets that are outdated because the group has moved here since.
   */
  | { readonly op: "copy"; readonly revision: number; readonly isShare: boolean; readonly offsets: readonly CopiedOffset[] }
  /**
   * Reverses a group's move to this cluster, because the group runs at the source again. Its offsets here are replaced by `offsets`, and
   * the link resumes copying them. `topics` defaults to the topics of `offsets`.
   */
  | { readonly op: "give-back"; readonly isShare: boolean; readonly offsets: readonly SourceOffset[]; readonly topics?: readonly string[] }
  /**
   * Deletes the group's copied offsets of these topics. If nothing is left, the group and its metadata entry are deleted too. Without
   * `topics`, it deletes all copied offsets, provided that the source no longer has the group.
   */
  | { readonly op: "forget"; readonly topics?: readonly string[] }
  /** Moves the group to this cluster for its topics that were promoted or failed over. Only release 0.1.3 sends it. */
  | { readonly op: "release"; readonly topics: readonly string[] }
);

export interface OrderResult {
  /** The error code if the group's coordinator did not carry out the link controller's request. */
  readonly refusal?: string;
  readonly presence?: GroupPresence;
  /**
   * True if the link does not copy the group's offsets in some topic. That happens if a group with the same id already consumes the topic
   * in this cluster, independently of the link.
   */
  readonly isTaken?: true;
}

export interface GroupOrders {
  readonly link: string;
  readonly orders: readonly GroupOrder[];
}

export interface GroupResults {
  /** The results, in the order of the request. */
  readonly results: readonly OrderResult[];
  /**
   * One problem for each consumer group whose clients this coordinator has made wait in the last 10 s, because the group could not move
   * here from the source cluster. The normal reason, that it still has members at the source, is not reported.
   */
  readonly holds: readonly LinkProblem[];
}

export const LINK_GROUPS = peerCall<GroupOrders, GroupResults>("link-groups");

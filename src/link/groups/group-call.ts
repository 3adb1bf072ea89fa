/**
 * The peer call by which the link controller has group coordinators copy the offsets of a link's consumer groups, or move the groups here.
 */
import type { GroupPresence } from "../../group/group-gate.ts";
import { peerCall } from "../../peer/peer-call.ts";
import type { LinkProblem } from "../../protocol/links/link-reports.ts";
import type { SourceOffset } from "./source-groups.ts";

export interface CopiedOffset extends SourceOffset {
  /**
   * Whether this offset may replace a higher one here. That is so if the link controller saw the source lower it, or does not know its
   * former value.
   */
  readonly mayLower?: true;
}

/**
 * A request of the link controller to a group's coordinator.
 *
 * "inspect" records that the link copies the group's offsets in `topics`. It also moves the group to this cluster for its topics that were
 * promoted or failed over. Its `offsets` are the source's last offsets in topics that were promoted before the group was recorded for them.
 * A broker of release 0.1.3 only responds with the group's `presence`.
 */
export type GroupOrder = { readonly groupId: string } & (
  | { readonly op: "inspect"; readonly topics?: readonly string[]; readonly isShare?: boolean; readonly offsets?: readonly SourceOffset[] }
  /** Commits offsets that were read from the source. `revision` is that of the group's metadata entry before the offsets were read. */
  | { readonly op: "copy"; readonly revision: number; readonly isShare: boolean; readonly offsets: readonly CopiedOffset[] }
  /** A group that had moved here runs at the source again, with these offsets. `topics` defaults to the topics of `offsets`. */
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
  /** Why the order was not carried out. */
  readonly refusal?: string;
  readonly presence?: GroupPresence;
  /**
   * Whether the group's offsets in some topic are not copied, because a group of that id already uses the topic here, independently of the
   * link.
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
   * The link's groups whose clients this coordinator has recently made wait, for a reason other than that the group has members at the
   * source.
   */
  readonly holds: readonly LinkProblem[];
}

export const LINK_GROUPS = peerCall<GroupOrders, GroupResults>("link-groups");

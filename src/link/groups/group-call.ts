/** The peer call by which the controller has group coordinators copy the offsets of a cluster link's groups, or move the groups. */
import type { GroupPresence } from "../../group/group-gate.ts";
import { peerCall } from "../../peer/peer-call.ts";
import type { LinkProblem } from "../../protocol/links/link-reports.ts";
import type { SourceOffset } from "./source-groups.ts";

export interface CopiedOffset extends SourceOffset {
  /** Whether the offset may be lowered, because the link controller saw the source lower it, or does not know the former offset. */
  readonly mayLower?: true;
}

/**
 * "inspect" notes the copies in `topics`, and moves the group in its switched topics. Its `offsets` are the last ones of topics that were
 * promoted before they were noted. Release 0.1.3 only tells the group's presence.
 */
export type GroupOrder = { readonly groupId: string } & (
  | { readonly op: "inspect"; readonly topics?: readonly string[]; readonly isShare?: boolean; readonly offsets?: readonly SourceOffset[] }
  /** `revision` is that of the group's entry before the offsets were read. */
  | { readonly op: "copy"; readonly revision: number; readonly isShare: boolean; readonly offsets: readonly CopiedOffset[] }
  /** A moved group runs at the source again, with these offsets. Without `topics`, those of the offsets are meant. */
  | { readonly op: "give-back"; readonly isShare: boolean; readonly offsets: readonly SourceOffset[]; readonly topics?: readonly string[] }
  /**
   * Deletes the copied offsets of these topics, and the group with its entry if nothing is left. Without `topics`, it deletes all offsets
   * if the group is gone.
   */
  | { readonly op: "forget"; readonly topics?: readonly string[] }
  /** Moves the group in the topics that were switched. Only release 0.1.3 sends it. */
  | { readonly op: "release"; readonly topics: readonly string[] }
);

export interface OrderResult {
  /** Why the order was not carried out. */
  readonly refusal?: string;
  readonly presence?: GroupPresence;
  /** Whether a topic was not recorded, because the local group reads it independently of the link. */
  readonly isTaken?: true;
}

export interface GroupOrders {
  readonly link: string;
  readonly orders: readonly GroupOrder[];
}

export interface GroupResults {
  /** The results, in the order of the request. */
  readonly results: readonly OrderResult[];
  /** The link's groups that this coordinator has held lately, for another reason than their members at the source. */
  readonly holds: readonly LinkProblem[];
}

export const LINK_GROUPS = peerCall<GroupOrders, GroupResults>("link-groups");

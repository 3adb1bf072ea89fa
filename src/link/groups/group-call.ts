/**
 * The request that the link controller sends to group coordinators. It tells them to copy the offsets of a cluster link's consumer groups,
 * or to move those groups from the source cluster to this one.
 */
import type { GroupPresence } from "../../group/group-gate.ts";
import { peerCall } from "../../peer/peer-call.ts";
import type { LinkProblem } from "../../protocol/links/link-reports.ts";
import type { SourceOffset } from "./source-groups.ts";

export interface CopiedOffset extends SourceOffset {
  /**
   * Whether this offset from the source cluster may overwrite a higher committed offset in this cluster. It may in two cases: the link
   * controller saw the source's offset go down, as after a reset, or it does not know the source's previous offset.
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
 */
export type GroupOrder = { readonly groupId: string } & (
  | { readonly op: "inspect"; readonly topics: readonly string[]; readonly isShare?: boolean; readonly offsets?: readonly SourceOffset[] }
  /**
   * Commits offsets that were read from the source cluster. `revision` is the version number that the group's entry in the link's metadata
   * had before that read. It lets the coordinator reject outdated offsets, for example if the group has moved to this cluster since.
   */
  | { readonly op: "copy"; readonly revision: number; readonly isShare: boolean; readonly offsets: readonly CopiedOffset[] }
  /**
   * Reverses a group's move to this cluster, because the group runs at the source again. Its offsets here are replaced by `offsets`, and
   * the link resumes copying them. `topics` defaults to the topics of `offsets`.
   */
  | { readonly op: "give-back"; readonly isShare: boolean; readonly offsets: readonly SourceOffset[]; readonly topics?: readonly string[] }
  /**
   * Deletes the offsets that the cluster link has copied for this group in `topics`. If the group then has no offsets, it is deleted too,
   * with its metadata entry. Without `topics`, all copied offsets are deleted, but only if the group no longer exists at the source.
   */
  | { readonly op: "forget"; readonly topics?: readonly string[] }
);

export interface OrderResult {
  /** The error code if the group's coordinator did not carry out the link controller's request. */
  readonly refusal?: string;
  readonly presence?: GroupPresence;
  /**
   * True if the cluster link skips this group's offsets for at least one topic. It skips a topic if an unrelated group with the same id
   * already consumes that topic in this cluster.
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
   * Reports each consumer group that could not move here from the source cluster in the last 10 s, so that this coordinator made its
   * clients wait. A group is left out if it only waits for its members at the source to stop, which is normal.
   */
  readonly holds: readonly LinkProblem[];
}

export const LINK_GROUPS = peerCall<GroupOrders, GroupResults>("link-groups");

/** What the keeper asks of the coordinators of a link's groups. */
import type { GroupPresence } from "../../group/group-gate.ts";
import { peerCall } from "../../peer/peer-call.ts";
import type { LinkProblem } from "../../protocol/links/link-reports.ts";
import type { SourceOffset } from "./source-groups.ts";

export interface CopiedOffset extends SourceOffset {
  /** The keeper saw the source lower it, or does not know the former offset. */
  readonly mayLower?: true;
}

export type GroupOrder = { readonly groupId: string } & (
  | { readonly op: "inspect" }
  /** `revision` is that of the group's entry before the offsets were read. */
  | { readonly op: "copy"; readonly revision: number; readonly isShare: boolean; readonly offsets: readonly CopiedOffset[] }
  /** A moved group has members at the source again, with these offsets. */
  | { readonly op: "give-back"; readonly isShare: boolean; readonly offsets: readonly SourceOffset[] }
  /** Deletes a group that the source no longer has, with its entry. */
  | { readonly op: "forget" }
  /** Moves the group if its topics were switched. */
  | { readonly op: "release"; readonly topics: readonly string[] }
);

export interface OrderResult {
  /** Why the order was not carried out. */
  readonly refusal?: string;
  readonly presence?: GroupPresence;
}

export interface GroupOrders {
  readonly link: string;
  readonly orders: readonly GroupOrder[];
}

export interface GroupResults {
  /** In the order of the request. */
  readonly results: readonly OrderResult[];
  /** The link's groups that this coordinator has held lately, for another reason than their members at the source. */
  readonly holds: readonly LinkProblem[];
}

export const LINK_GROUPS = peerCall<GroupOrders, GroupResults>("link-groups");

/**
 * Decides whether a new group may reuse the id of an existing group of another type. The table lists, for each new type, the types that it
 * may replace. The existing group must be empty, and the new group inherits its committed offsets.
 */
import type { GroupType } from "../group-types.ts";

const REPLACES: Readonly<Record<GroupType, readonly GroupType[]>> = {
  classic: ["consumer", "streams"],
  consumer: ["classic"],
  streams: ["classic"],
  share: [],
};

export function mayReplace(kind: GroupType, former: { readonly kind: GroupType; readonly state: string }): boolean {
  return former.state === "Empty" && REPLACES[kind].includes(former.kind);
}

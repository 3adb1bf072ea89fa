/** Decides whether a new group may reuse the id of a group of another type. The former group must be empty, and its offsets stay. */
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

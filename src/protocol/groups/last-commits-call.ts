/** Weir's own request for the times at which groups without members last committed offsets. */
import { EMPTY, json, ownCall } from "../own-tags.ts";

/** A group that has offsets and no members. */
export interface LastCommitFields {
  readonly group: string;
  readonly committedAtMs: number;
}

/**
 * Asks a broker which of its empty consumer groups have committed offsets most recently. The response has the latest commit first. The
 * broker does not measure any lag for this request.
 */
export const LAST_COMMITS_CALL = ownCall<null, { readonly groups: readonly LastCommitFields[] }>(10_149, EMPTY, json());

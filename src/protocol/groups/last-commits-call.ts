/** Weir's own request for the times at which groups without members last committed offsets, and for the groups that stand still. */
import { EMPTY, json, ownCall } from "../own-tags.ts";

/** A group that has offsets and no members. */
export interface LastCommitFields {
  readonly group: string;
  readonly committedAtMs: number;
}

export interface LastCommits {
  readonly groups: readonly LastCommitFields[];
  /** The groups that have lag and make no progress, with or without members. Release 0.7.0 does not send it. */
  readonly standing?: readonly string[];
}

/**
 * Asks a broker which of its empty consumer groups have committed offsets most recently. The response has the latest commit first. The
 * broker does not measure any lag for this request.
 */
export const LAST_COMMITS_CALL = ownCall<null, LastCommits>(10_149, EMPTY, json());

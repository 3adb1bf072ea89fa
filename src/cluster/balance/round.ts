/** The partition moves of one round of the balancer, and the requests by which the planning broker has them carried out. */
import { peerCall } from "../../peer/peer-call.ts";
import type { Held } from "./holdings.ts";

export const MOVE_REASONS = ["join", "load", "coordinators", "assigned", "kept-empty", "zone", "spread"] as const;
export type MoveReason = (typeof MOVE_REASONS)[number];

/** Partitions that pause and move together. */
export interface Batch {
  readonly fromNodeId: number;
  readonly toNodeId: number;
  readonly reason: MoveReason;
  /** The reason for the move, for operators. It names no topic. */
  readonly why: string;
  readonly partitions: readonly Held[];
}

/**
 * The planner's request that a source broker move these groups of partitions. The response comes when each group has moved or was given up.
 * It has the number of moved partitions for each group.
 */
export const GIVE = peerCall<readonly Batch[], readonly number[]>("give");
/** The planner tells a new broker how many partitions it has requested for it. 0 means that the broker has its share. */
export const SHARE = peerCall<{ readonly asked: number }, void>("share");

export function formatUse(use: number): string {
  return `${(use * 100).toFixed(use < 0.1 ? 2 : 0)} %`;
}

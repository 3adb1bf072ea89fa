/**
 * The partition moves of one round of the balancer. One broker plans them, and uses the requests in this file to have the other brokers
 * carry them out.
 */
import { peerCall } from "../../peer/peer-call.ts";
import type { Held } from "./holdings.ts";

export const MOVE_REASONS = ["join", "load", "coordinators", "assigned", "kept-empty", "zone", "spread"] as const;
export type MoveReason = (typeof MOVE_REASONS)[number];

/** A set of partitions that move together from one broker to another. All of them are paused during the move. */
export interface Batch {
  readonly fromNodeId: number;
  readonly toNodeId: number;
  readonly reason: MoveReason;
  /** The reason for the move, for operators. It names no topic. */
  readonly why: string;
  readonly partitions: readonly Held[];
}

/**
 * The request by which the broker that plans partition moves tells another broker to hand over partitions. Each `Batch` is a set of
 * partitions that move together. The response comes when every set has moved or was given up, and says how many partitions of each set have
 * moved.
 */
export const GIVE = peerCall<readonly Batch[], readonly number[]>("give");
/**
 * The request by which the planning broker tells a new broker how many partitions are to move to it in this round. 0 means that the new
 * broker has its fair share of the partitions.
 */
export const SHARE = peerCall<{ readonly asked: number }, void>("share");

export function formatUse(use: number): string {
  return `${(use * 100).toFixed(use < 0.1 ? 2 : 0)} %`;
}

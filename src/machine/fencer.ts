/**
 * The interface by which a failover keeps a suspected broker from writing to its WAL again (fences it). `process-fencer.ts` implements it
 * for brokers on the same machine. A fencer may be wrong without harm, because the recovery takes the WAL's lock before it changes
 * anything.
 */
import type { Trouble } from "../base/trouble.ts";
import type { MemberInfo } from "../metadata/record-parts.ts";

export type FenceVerdict =
  /** The broker's process runs, however busy or cut off it is. It is left alone. */
  | "alive"
  /** The broker's process is suspended, but has not been so for long enough to be killed. */
  | "undecided"
  /** There is no sign that the broker's process is running, so the broker may be fenced. */
  | "fenceable";

export interface Fencer {
  /** Returns whether this broker could fence the broker that `member` describes, and read that broker's WAL. */
  canReach(member: MemberInfo): boolean;
  /**
   * Returns the location at which another broker's WAL was found after a reboot of this machine. Returns undefined if no search has found
   * it, so that the location in its registration applies.
   */
  getFoundPlace(member: MemberInfo): string | undefined;
  /** Returns true if the process of the broker that `member` describes has certainly ended. */
  isGone(member: MemberInfo): boolean;
  /**
   * Observes the process of a broker that is late with its pings. It is called for every other broker at each health check. `member` is
   * undefined while that broker responds in time, or if it has registered no process.
   */
  watch(nodeId: number, member: MemberInfo | undefined): void;
  /** Returns whether the broker that `member` describes can be fenced. It changes nothing. */
  assess(nodeId: number, member: MemberInfo): FenceVerdict;
  /**
   * Makes sure that the process of broker `nodeId` has ended. It is called right after `assess` has returned "fenceable". Resolves with
   * undefined when the recovery of that broker's WAL may begin, or with the reason why that broker must never be failed over. It fences
   * nobody after `signal` has aborted.
   */
  fence(nodeId: number, member: MemberInfo, signal: AbortSignal): Promise<Trouble | undefined>;
}

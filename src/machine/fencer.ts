/**
 * The interface by which a failover keeps a suspected broker from writing to its WAL again. `process-fencer.ts` implements it for brokers
 * of one machine. A fencer need not be sure: the recovery proves the fence before it changes anything, by taking the WAL's lock.
 */
import type { Trouble } from "../base/trouble.ts";
import type { MemberInfo } from "../metadata/record-parts.ts";

export type FenceVerdict =
  /** The broker's process runs, however busy or cut off it is. It is left alone. */
  | "alive"
  /** The broker's process is suspended, but has not been so for long enough to be killed. */
  | "undecided"
  /** Nothing shows that the broker's process runs. */
  | "fenceable";

export interface Fencer {
  /** Whether this broker could fence the member and read its WAL. */
  canReach(member: MemberInfo): boolean;
  /** Returns where the member's WAL was found after a reboot of this machine, or undefined if its registration says where it is. */
  getFoundPlace(member: MemberInfo): string | undefined;
  /** Whether the member's process has certainly ended. */
  isGone(member: MemberInfo): boolean;
  /**
   * Observes the process of a broker that is late with its pings. It is called for every other broker at each health check. `member` is
   * undefined while that broker responds in time, or if it has registered no process.
   */
  watch(nodeId: number, member: MemberInfo | undefined): void;
  /** Returns whether the member can be fenced, without changing anything. */
  assess(nodeId: number, member: MemberInfo): FenceVerdict;
  /**
   * Makes sure that the broker's process has ended. It is called right after `assess` has returned "fenceable". Resolves with undefined
   * when the WAL's recovery may begin, or with the reason why this broker must never be failed over. It fences nobody after `signal` has
   * aborted.
   */
  fence(nodeId: number, member: MemberInfo, signal: AbortSignal): Promise<Trouble | undefined>;
}
